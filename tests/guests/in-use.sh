# Functions that make the cluster in use, and act as its administrator. The prelude reads them.
# On cp1, the file `members` names the nodes. The first worker has the database's volume, and cp1 has the record of its client.

ENDPOINT_NAME=api.shop.test
ACKNOWLEDGED_ROWS=/srv/writer/acknowledged

# as_alice COMMAND...: runs it as the administrator, in her home directory and without the variables of root.
as_alice() {
    runuser --user alice -- env --ignore-environment --chdir /home/alice HOME=/home/alice USER=alice LOGNAME=alice PATH=/usr/local/bin:/usr/bin:/bin "$@"
}
# `kubectl` with the administrator's own ~/.kube/config.
her_kubectl() { as_alice kubectl --request-timeout=20s "$@"; }
# printing COMMAND...: runs it, and keeps its output in the file `printed`.
printing() { local status=0; "$@" &>printed || status=$?; cat printed; return $status; }
# as_printed PATTERN [WORD...]: the first command in the file `printed` that matches, with further words.
as_printed() { local command; command=$(grep -om1 "kubewright $1" printed) && echo "$command" "${@:2}"; }

# Gives this machine the administrator, and takes away the Pod network of test machines.
add_administrator() {
    dpkg --install sudo.deb >/dev/null; useradd --create-home --shell /bin/bash --password '*' alice
    echo 'alice ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/alice; as_alice mkdir -m 700 .ssh
    rm -f /etc/cni/net.d/*
}
# enlist MACHINE...: from cp1, lets the administrator log in there, and gives them the endpoint's name. Also for a spare or new machine.
enlist() {
    local machine
    if ! id alice &>/dev/null; then
        add_administrator; as_alice ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
        echo "$(address cp1) $ENDPOINT_NAME" >>/etc/hosts
    fi
    for machine; do
        [ "$machine" = cp1 ] || ssh "$machine" 'set -e; cat >/etc/hosts; . ./in-use.sh; add_administrator' </etc/hosts
        ssh "$machine" 'install -o alice -m 600 /dev/stdin ~alice/.ssh/authorized_keys' <~alice/.ssh/id_ed25519.pub
        ssh-keyscan "$machine" "$(address "$machine")" 2>/dev/null | as_alice tee -a .ssh/known_hosts >/dev/null
    done
}

# copy_kubeconfig NODE FILE: the administrator runs there the three commands that kubeadm has printed for a regular user.
copy_kubeconfig() {
    local commands=$(grep -F '$HOME/.kube' "$2")
    [ "$(wc -l <<<"$commands")" = 3 ] && as_alice ssh -n "$1" "set -e; $commands"
}
# The administrator runs `kubeadm init`, and does what it prints.
init_with_kubeadm() {
    sed -i "s/^controlPlaneEndpoint: .*/controlPlaneEndpoint: $ENDPOINT_NAME:6443/" kubeadm.yaml
    printing as_alice sudo kubeadm init --config /root/kubeadm.yaml --upload-certs; mv printed printed-by-init
    copy_kubeconfig cp1 printed-by-init; her_kubectl apply -f - <kube-flannel.yml
}
# join_with_kubeadm MACHINE...: by the commands that `init` has printed.
join_with_kubeadm() {
    local machine commands=$(sed -z 's/\\\n//g' printed-by-init | grep -o 'kubeadm join .*')
    for machine; do
        case $machine in
        cp*)
            printing as_alice ssh -n "$machine" sudo $(grep -e --control-plane <<<"$commands") $IGNORE
            copy_kubeconfig "$machine" printed ;;
        *) as_alice ssh -n "$machine" sudo $(grep -v -e --control-plane <<<"$commands") $IGNORE ;;
        esac
    done
}

# Installs the admission webhook, which has a certificate of its own.
deploy_policy() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=webhook -addext subjectAltName=DNS:webhook.policy.svc \
        -keyout webhook.key -out webhook.crt 2>/dev/null
    sed "s|AGNHOST_IMAGE|$(ctr -n k8s.io images ls -q | grep -m1 agnhost:)|; s|CERTIFICATE|$(base64 -w0 webhook.crt)|; s|PRIVATE_KEY|$(base64 -w0 webhook.key)|" \
        in-use-policy.yaml | her_kubectl apply -f -
}
# Installs the workloads.
deploy_shop() {
    local worker=$(grep -m1 ^w members)
    install -d -o 999 "${ACKNOWLEDGED_ROWS%/*}"; ssh "$worker" install -d -o 999 /srv/postgresql
    sed "s/FIRST_WORKER/$worker/; s/RANDOM_PASSWORD/$(openssl rand -hex 16)/" in-use-shop.yaml | her_kubectl apply -f -
}
# sql STATEMENT: runs it in the client's Pod, through the Service.
sql() { her_kubectl -n shop exec deployment/writer -- psql --no-align --tuples-only --command "$1"; }

# The administrator writes a cluster file in her home directory.
write_cluster_file() {
    as_alice kubewright cluster init --from-host alice@cp1
    echo 'ignorePreflightErrors: [SystemVerification]' >>~alice/cluster.yaml
}
# move_addresses_in FILE [FROM TO]: changes the address that ends in .FROM to .TO. By default, .11 to .19 become .21 to .29.
move_addresses_in() { sed -i -E "s/\b${NET//./\\.}\.${2:-1([1-9])}\b/$NET.${3:-2\\1}/g" "$1"; }
# Gives her cluster file the addresses that /etc/hosts has now. `ssh` knows the hosts' keys by their names.
move_cluster_file() {
    local node
    move_addresses_in ~alice/cluster.yaml
    (cd ~alice; for node in $(</root/members); do moved "$node=$(address "$node")"; done; sed -i 's/user: root/user: alice/' cluster.yaml)
}
# hand_over MACHINE: makes a spare machine the administrator's workstation, with her key, her cluster file and the bundle.
hand_over() {
    enlist "$1"; write_cluster_file
    send "$1" ~alice/{.ssh,cluster.yaml}; ssh "$1" install -o alice /dev/stdin ~alice/bundle <bundle
}
# her_cluster COMMAND [ARGUMENT...]: the administrator runs `kubewright cluster` on her file. The output stays in the file `printed`.
her_cluster() { printing as_alice kubewright cluster "$1" cluster.yaml "${@:2}"; }
# edit_her_file SED-ARGUMENTS
edit_her_file() { as_alice sed -i "$@" cluster.yaml; }
# On cp1, prints what a refused run must leave as it is: this node, all nodes' versions and cordons, and the Pods of the workloads.
cluster_fingerprint() {
    fingerprint
    k get nodes -o 'jsonpath={range .items[*]}{.metadata.name} {.spec.unschedulable} {.status.nodeInfo.kubeletVersion}{"\n"}{end}'
    k -n shop get pods --selector 'app in (postgresql,writer,cache)' -o 'jsonpath={.items[*].metadata.uid}'
}
# Edits her file for an upgrade to the newest release.
choose_newest_release() { edit_her_file "/^bundle:/d; s/^kubernetesVersion: .*/kubernetesVersion: $NEWEST\nbundle: bundle/"; }
# Adds to her file the line that the last command has advised.
add_advised_drain_line() { grep -om1 'drain: {.*}' printed >>~alice/cluster.yaml; }
# replace_in_her_file FORMER NEW: one worker leaves, and another one joins.
replace_in_her_file() {
    as_alice ssh "$(address "$2")" true
    edit_her_file "s/^- name: $1\$/- {name: $2, ssh: {address: $(address "$2"), user: alice}}\n&\n  state: absent/"
}
