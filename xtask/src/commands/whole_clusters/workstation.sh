# What the campaign does on the workstation. It sets SUPPLIES, NEWEST, and OFF, the name of the host that is off.
set -euo pipefail
cd /root
CONTROL_PLANES='cp1 cp2 cp3' WORKERS='w1 w2'
# The exit status of a command that has left out a host.
LEFT_OUT=10

# on HOST COMMAND...: all commands for a host share one connection.
on() { ssh -o ControlMaster=auto -o ControlPersist=1h -o "ControlPath=/run/${CONNECTIONS:-campaign}-%n" "$@"; }
# call HOST FUNCTION...: runs a function of host.sh.
call() { on "$1" bash "$SUPPLIES/host.sh" "${@:2}"; }
k() { on cp1 kubectl --kubeconfig /etc/kubernetes/admin.conf "${@@Q}"; }
# side_by_side FUNCTION HOST...
side_by_side() {
    local host job jobs=()
    for host in "${@:2}"; do "$1" "$host" & jobs+=($!); done
    for job in "${jobs[@]}"; do wait "$job"; done
}
address() { getent ahostsv4 "$1" | awk 'NR == 1 { print $1 }'; }
apply() { kubewright cluster apply cluster.yaml --yes; }
plan() { kubewright cluster plan cluster.yaml; }

## The cluster file. It also tells the script for kubeadm which version is wanted.

add_field() { sed -i "/^kind: Cluster$/a $1" cluster.yaml; }
choose_version() { sed -i '/^kubernetesVersion:/d; /^bundle:/d' cluster.yaml; add_field "kubernetesVersion: $1\nbundle: $SUPPLIES/$1/bundle"; }
version() { sed -n 's/^kubernetesVersion: //p' cluster.yaml; }
present_hosts() { sed -n '/state: absent/d; s/^- {name: \([^,]*\),.*/\1/p' cluster.yaml; }
list_host() {
    local role=worker
    [[ $1 != cp* ]] || role=control-plane
    echo "- {name: $1, role: $role, ssh: {address: $(address "$1")}}" >>cluster.yaml
}

## Untimed work

# set_up VERSION DELAY
set_up() {
    install "$SUPPLIES/kubewright" /usr/bin
    install -m 600 "$SUPPLIES/key" .ssh/id_ed25519
    [ "$2" = 0 ] || echo "ProxyCommand perl $SUPPLIES/delay.pl %h %p $2" >.ssh/config
    printf '%s\n' 'apiVersion: kubewright.dev/v1alpha1' 'kind: Cluster' "$(<"$SUPPLIES/settings.yaml")" hosts: >cluster.yaml
    choose_version "$1"
    for host in $CONTROL_PLANES $WORKERS; do list_host "$host"; done
    prepare_hosts $(present_hosts)
}

# Forgets what the workstation knew of earlier machines at these addresses, and learns the keys of the new ones.
meet() {
    ip neighbour flush all
    for host; do
        on "$host" -O exit 2>/dev/null || true
        for name in "$host" "$(address "$host")"; do ssh-keygen -R "$name" &>/dev/null || true; done
        echo "$host,$(address "$host") $(ssh-keyscan -t ed25519 "$host" 2>/dev/null | cut -d' ' -f2-)" >>.ssh/known_hosts
    done
}

prepare_host() { on "$1" "$SUPPLIES/kubewright" node prepare --bundle "$SUPPLIES/$(version)/bundle"; }
prepare_hosts() { meet "$@"; side_by_side prepare_host "$@"; }

# Gives the hosts the real kubeadm, and runs the load balancer of kubeadm's guide to high availability.
set_up_kubeadm() {
    for host in $(present_hosts); do on "$host" install "$SUPPLIES/$(version)/kubeadm" /usr/bin; done
    cat >haproxy.cfg <<END
listen api-servers
    bind :6443
    mode tcp
    timeout connect 5s
    timeout client 35s
    timeout server 35s
    retries 1
    option redispatch
    option httpchk GET /healthz
    balance roundrobin
$(for host in $CONTROL_PLANES; do echo "    server $host $(address "$host"):6443 check check-ssl verify none"; done)
END
    systemd-run haproxy -f /root/haproxy.cfg
}

# Packets for a host that is off get no response, as behind a router.
drop_packets() { ip neighbour replace "$(address "$1")" lladdr 02:00:00:00:00:01 dev eth0; }
pass_packets() { ip neighbour delete "$(address "$1")" dev eth0; }

pause_image() { on cp1 ctr --namespace k8s.io images list --quiet | grep /pause: | sort -V | tail -n 1; }
deploy() { k create deployment six --replicas 6 --image "$(pause_image)"; }

# Exactly the hosts that should run are Ready, with the version of the cluster file.
nodes_are_ready() {
    diff <(present_hosts | grep -vxF "$OFF" | sed "s/$/ $(version)/" | sort) <(k get nodes --no-headers | awk '$2 == "Ready" { print $1, $5 }')
}

# The nodes are Ready, and so are the Pods of all hosts that run.
is_at_rest() {
    nodes_are_ready
    k get pods --all-namespaces --no-headers --field-selector "spec.nodeName!=${OFF:-none}" |
        awk '$4 != "Completed" && ($3 != "1/1" || $4 != "Running") { print; is_busy = 1 } END { exit is_busy }'
}

begin_writes() { call cp1 begin_writes; }
end_writes() { call cp1 end_writes >writes; }
# Prints the numbers of the acknowledged writes that the cluster lacks.
lost_writes() {
    call cp1 stored_writes | sort >stored
    awk '$2 == 200 { print $1 }' writes | sort | comm -23 - stored
}

# The workstation gets a backup that has some acknowledged writes.
send_backup() {
    begin_writes; end_writes
    mkdir /srv/backups
    [ -e backup.key ] || (umask 077; kubewright certs certificate-key >backup.key)
    ssh-keyscan "$(address ops)" >backup.trust
    add_field "backup: {to: \"sftp://root@$(address ops)/srv/backups\", key: backup.key, credentials: .ssh/id_ed25519, trust: backup.trust}"
    apply
    until compgen -G '/srv/backups/*/*.age'; do sleep 1; done
}

## The parts of floors. Each function prints one or more times, in microseconds.

. "$SUPPLIES/timed.sh"
log_in() { ssh "$1" true; }
time_login() { for _ in 1 2 3; do timed side_by_side log_in $(present_hosts); done; }
time_query() { for _ in 1 2 3; do timed k get nodes,pods --all-namespaces; done; }
time_api_server() { for host in $CONTROL_PLANES; do call "$host" time_restart kube-apiserver; done; }
time_etcd() { for host in $CONTROL_PLANES; do call "$host" time_restart etcd; done; }
time_kubelet() { for host in $WORKERS; do call "$host" timed restart_kubelet; done; }
time_drain() { for host in $(present_hosts); do call cp1 timed drain "$host"; done; }
time_pod() { for _ in 1 2 3; do call cp1 time_pod "$(pause_image)"; done; }

# send_release DIRECTORY NAMESPACE HOST: copies the programs to a directory, and imports the images that the host's role needs.
send_release() (
    cd "$SUPPLIES/$(version)"
    tar --create kubeadm kubelet kubectl | on "$3" "mkdir -p $1 && tar --extract --directory $1"
    images=(*.tar)
    [[ $3 == cp* ]] || images=(coredns.tar kube-proxy.tar pause.tar)
    for image in "${images[@]}"; do on "$3" ctr --namespace "$2" images import --local - <"$image"; done
)
send_spare_release() { send_release /root/floor floor "$1"; }
time_copy() { timed side_by_side send_spare_release $(present_hosts); }
