# Functions for the scenarios of backups. The prelude reads them.

# s3 ARGUMENTS: rclone, whose remote `:s3:` is the server in s3.env.
s3() { (set -a; . ./s3.env; rclone -q --config '' --s3-provider Other --s3-env-auth --s3-endpoint "$AWS_ENDPOINT_URL" "$@"); }
# The names of the copies at the target of the schedule, the oldest first.
copies() { kubewright etcd snapshot list "$@" -o 'jsonpath={range .copies[*]}{.name}{"\n"}{end}'; }
# exits STATUS COMMAND...
exits() { local status=0; "${@:2}" || status=$?; [ $status = "$1" ]; }
# unpack COPY, and pack FILE: a copy as the directory `tree`, by `age` and `tar`.
unpack() { rm -rf tree; mkdir tree; age -d -i backup.key "$1" | tar -xC tree; }
pack() { (cd tree; find README* files etcd.db -type f | tar -cT-) | age -e -i backup.key >"$1"; }
# cut_sends SECONDS FETCH...: sends 20 copies, and each time w1 cuts the way a little later, every other time for so long. It also ends SFTP.
# FETCH prints a file of the target.
cut_sends() {
    local rule="INPUT -s $(address cp1) -p tcp -j REJECT --reject-with tcp-reset" begin whole cut=0 name moment
    systemctl stop kubewright-etcd-backup.{timer,service}; kubewright etcd snapshot send
    begin=$(date +%s%3N); kubewright etcd snapshot send; whole=$(($(date +%s%3N) - begin)); copies >intact
    for moment in $(seq 20); do
        rm -rf /var/lib/kubewright/unsent
        ssh w1 "echo begun; sleep $((whole * moment / 20))e-3; iptables -I $rule; pkill -KILL -u keeper; sleep $((moment % 2 ? 2 : $1)); iptables -D $rule" |
            { read -r; kubewright etcd snapshot send; } || cut=$((cut + 1))
        until ssh w1 true; do sleep 1; done
        # Only a newer copy displaces one of the two.
        copies >listed; [ "$(tail -n 2 listed)" = "$(sort -u intact listed | tail -n 2)" ]
        for name in $(grep -vxFf intact listed); do "${@:2}$name" >fetched; age -d -i backup.key fetched >/dev/null; echo "$name" >>intact; done
    done
    echo "$cut of 20 runs have failed"; [ $cut -gt 0 ]
}
# Leaves this host nothing of its cluster.
# What `node prepare` has written stays, and so do its notes.
lose_control_plane() { wipe; rm -rf $PKI /srv/etcd /var/lib/etcd; find /var/lib -maxdepth 2 -path '/var/lib/kubewright/*' -not -name earlier -exec rm -rf {} +; }
# The commands in "Without Kubewright" of the guide on backups.
by_the_guide() {
    local NODE=$HOSTNAME ADDRESS=$(address "$HOSTNAME")
    kubeadm() { /root/kubeadm-later "$@" $IGNORE; }
    age --decrypt --identity backup.key etcd-TIME-STATE.tar.age | tar --extract
    etcdutl snapshot restore etcd.db --data-dir /var/lib/etcd --bump-revision 1000000000 --mark-compacted \
      --name $NODE --initial-cluster $NODE=https://$ADDRESS:2380 --initial-advertise-peer-urls https://$ADDRESS:2380
    cp -a files/etc/kubernetes /etc
    kubeadm init --config files/var/lib/kubewright/restored-manifests/cluster.yaml --ignore-preflight-errors DirAvailable--var-lib-etcd
}
# measured NAME COMMAND...: runs it, and keeps the seconds in the file NAME.seconds.
measured() { local begin=$SECONDS; "${@:2}"; echo $((SECONDS - begin)) | tee "$1.seconds"; }
# peak COMMAND...: runs it, and keeps the most memory that it has had in the file peak.kb.
peak() { "$@" & while most=$(grep VmHWM /proc/$!/status 2>/dev/null); do echo "${most//[^0-9]/}" >peak.kb; sleep 0.2; done; wait $!; }
# at MACHINE SCRIPT: runs it with the administrator's credentials there.
at() { ssh -o UserKnownHostsFile=/dev/null -o LogLevel=error "$1" "export KUBECONFIG=/etc/kubernetes/admin.conf; $2"; }
# limit_memory SIZE: for this whole machine.
limit_memory() { echo "$1" >"$(ls /sys/fs/cgroup/{memory.max,memory/memory.limit_in_bytes} 2>/dev/null)"; }

# What a cluster file needs on test machines.
for_test_machines() {
    cat <<END
ignorePreflightErrors: [SystemVerification]
kubeadm:
- {apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, failCgroupV1: false, imageGCHighThresholdPercent: 100,
   imageGCLowThresholdPercent: 99, evictionHard: {nodefs.available: 1Gi, imagefs.available: 1Gi}}
- {apiVersion: kubeproxy.config.k8s.io/v1alpha1, kind: KubeProxyConfiguration, conntrack: {maxPerCore: 0}}
END
}
# place HOST=MACHINE...: gives hosts of cluster.yaml the addresses of machines, and learns their keys.
place() {
    for pair; do
        set -- "${pair%=*}" "$(address "${pair#*=}")"
        sed -i "/name: $1,/s/address: [0-9.]*/address: $2/" cluster.yaml; ssh-keygen -R "$2" &>/dev/null || true; ssh "$2" true
    done
}
# Writes cluster.yaml for the host cp1, whose backups go to the server of `storage sftp` on ops.
file_for_one_node() {
    grep -E '^(apiVersion|kind|kubernetesVersion|endpoint|network):' example/cluster.yaml >cluster.yaml; for_test_machines >>cluster.yaml
    cat >>cluster.yaml <<END
bundle: bundle
backup: {to: "sftp://keeper@ops/srv/sftp/prod", key: backup.key, credentials: sftp.key, trust: known_hosts}
hosts:
- {name: cp1, role: control-plane, ssh: {address: 10.0.0.1}}
END
}
# The same for three control-plane nodes, on the machines of their names.
file_for_three_nodes() {
    file_for_one_node; for node in cp2 cp3; do echo "- {name: $node, role: control-plane, ssh: {address: 10.0.0.1}}"; done >>cluster.yaml
    place cp1=cp1 cp2=cp2 cp3=cp3
}
# kill_restore_when MACHINE SCRIPT [FLAGS]: starts a forced `cluster restore`, and kills it as soon as the script succeeds there.
kill_restore_when() {
    kubewright cluster restore cluster.yaml --yes --force "${@:3}" &
    at "$1" "timeout 600 sh -c 'until $2 2>/dev/null; do sleep 0.05; done'"; kill -KILL $!
}
# Leaves 64 MiB free beside the data of this node's member, which keeps running.
shrink_etcd_disk() {
    mount -m --bind /var/lib/etcd/member /srv/member; mount -t tmpfs -o size=64m tmpfs /var/lib/etcd; mount -m --bind /srv/member /var/lib/etcd/member
}
unshrink_etcd_disk() { umount /var/lib/etcd/member /var/lib/etcd /srv/member; }
# The processes of the members and their kubelets on cp1 and cp2, and the files of a restore there.
restore_traces() {
    local node
    for node in cp1 cp2; do
        at $node 'pgrep -x "etcd|kubelet"; find /var/lib/kubewright /var/lib/etcd* -name "copy.*" -o -name halted -o -name cluster-restore.json -o -name "*restoring"'
    done
}
# Notes the time if the member on cp1 has quorum. It needs etcd's certificates for health checks in this directory.
note_quorum() {
    curl -fs -m 5 --cacert ca.crt --cert healthcheck-client.crt --key healthcheck-client.key "https://$(address cp1):2379/health" |
        grep -q '"health":"true"' && date +%s%3N >>quorum.times
}
# outage_of NAME COMMAND...: runs it, and keeps the longest time without quorum, in milliseconds, in the file NAME.outage.
outage_of() {
    : >quorum.times; note_quorum; INTERVAL=0.2 repeat note_quorum
    "${@:2}"; enough; note_quorum
    awk 'NR > 1 && $1 - last > longest { longest = $1 - last } { last = $1 } END { print longest }' quorum.times | tee "$1.outage"
}
api_server_files() {
    cat >oidc.yaml <<END
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt: [{issuer: {url: "https://127.0.0.1:1", audiences: [cluster]}, claimMappings: {username: {claim: sub, prefix: "oidc:"}}}]
END
    cat >admission.yaml <<END
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: PodSecurity
  configuration: {apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, defaults: {warn: baseline}}
END
}
# The processes of the three API servers.
servers() { for node in cp1 cp2 cp3; do at $node 'echo $HOSTNAME $(pgrep -x kube-apiserver)'; done; }
# One request as this node, through the endpoint, which is not tried again.
ask_endpoint() {
    curl -fsS -m 10 -o /dev/null --cacert $PKI/ca.crt --cert /var/lib/kubelet/pki/kubelet-client-current.pem \
        "$(sed -n 's/ *server: //p' /etc/kubernetes/kubelet.conf)/api/v1/nodes/$HOSTNAME"
}

# The first step of the guide.
new_key() { (set -C; kubewright certs certificate-key >"$1"); }
key_fingerprint() { kubewright etcd snapshot list --key-file "$1" -o 'jsonpath={.keyFingerprint}'; }
# schedule_sftp KEY [FLAGS]: to the server of `storage sftp` on cp2.
schedule_sftp() {
    kubewright etcd snapshot schedule --to sftp://keeper@cp2/srv/sftp/prod --credentials sftp.key --trust known_hosts --every 1h --keep 2 --key-file "$@"
}
# schedule_program KEY [FLAGS]: to the program of `storage program`.
schedule_program() { kubewright etcd snapshot schedule --to exec:/usr/local/bin/copies --every 1h --keep 2 --key-file "$@"; }
# mount_into_api_server PATH,TYPE[,IS-READ-ONLY]...: by the stored configuration.
mount_into_api_server() {
    local volume path type is_read_only volumes=
    for volume; do
        IFS=, read -r path type is_read_only <<<"$volume"
        volumes+="{name: own-${path##*/}, hostPath: $path, mountPath: $path, pathType: '$type', readOnly: ${is_read_only:-false}},"
    done
    configure -e 's/^apiServer: {}/apiServer:/' -e "/^apiServer:/a\\  extraVolumes: [$volumes]"; kubewright upgrade node $IGNORE
}
# A name has the time in seconds.
send_times() { for _ in $(seq "$1"); do sleep 1; kubewright etcd snapshot send; done; }
# Gives this node's schedule, and the backups of `storage program`, the form of version 1.
as_version_1() {
    local name
    sed -i '/"\(cluster\|keyFingerprint\|decided\)"/d' /var/lib/kubewright/backup/settings.json; rm /var/lib/kubewright/backup/key-*
    for name in /srv/copies/*/etcd-*; do mv "$name" "${name%????????????.tar.age}.tar.age"; done
    k -n kube-system delete configmap kubewright-backups
}
# halt_timer [drill]: lets the timer wait for a day, because `doctor` fails for a stopped one. Its former file stays in /root.
# A running service may finish, because it would otherwise keep its Lease.
halt_timer() {
    local unit=kubewright-etcd-${1:-backup}
    cp /etc/systemd/system/$unit.timer /root; sed -i 's/ActiveSec=.*/ActiveSec=1d/' /etc/systemd/system/$unit.timer
    systemctl daemon-reload; systemctl restart $unit.timer
    while [ "$(systemctl is-active $unit.service)" = activating ]; do sleep 1; done
}

LOCAL_BACKUPS=/var/lib/kubewright/local-backups
# fill MOUNT: leaves a tmpfs only a little more room than its files take.
fill() { mount -o remount,size=$(($(du -sk "$1" | cut -f1) + 200))k "$1"; }
# schedule_directory [FLAGS]: the command of release 0.5.0 for encrypted snapshots.
schedule_directory() { kubewright etcd snapshot schedule --directory /srv/b --every 1h --keep 2 --encrypt --with-pki --key-file backup.key "$@"; }
