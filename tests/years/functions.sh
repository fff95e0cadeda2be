# What the scripts of rules.toml can use, besides the functions of the fixture. They run on cp1, with these variables:
#   FACTS, NEXT  the facts before and after the step
#   N            the number of the step
#   SNAPSHOT     the file that the step saves or restores

is() { [[ " $FACTS " = *" $1 "* ]]; }
will() { [[ " $NEXT " = *" $1 "* ]]; }
running() { for node; do if is "$node" && ! is "$node-off"; then echo "$node"; fi; done; }
OTHER_PLANES=$(running cp2 cp3) WORKERS=$(running w1)
PLANES="cp1 $OTHER_PLANES" NODES="cp1 $OTHER_PLANES $WORKERS"
if is external; then STORE=etcd1; else STORE=cp1; fi
if is other-certificates; then PKI=/var/lib/certs KEYS=/var/lib/certs/${KEYS##*/}; fi
# version is|will
version() { if $1 v1.33; then echo v1.33.4; elif $1 v1.34; then echo v1.34.3; else echo $NEWEST; fi; }

# on MACHINE SCRIPT: runs it there, with the same functions and variables.
on() {
    local script shell=(ssh -o ControlMaster=auto -o ControlPath=/run/ssh-%h -o ControlPersist=20 -o ServerAliveInterval=5 "$1" bash -e)
    [ "$1" != "$HOSTNAME" ] || shell=(bash -e)
    script="$(declare -f; NEXT=$NEXT; declare -p KUBECONFIG MANIFESTS API PKI KEYS IGNORE FACTS NEXT N); { ${*:2}; } </dev/null"
    "${shell[@]}" <<<"$script"
}
# each MACHINES -- SCRIPT: one after the other.
each() { local all="$*" node; for node in ${all%%-- *}; do on "$node" "${all#*-- }"; done; }
# at_once MACHINES -- SCRIPT
at_once() {
    local all="$*" node job jobs=()
    for node in ${all%%-- *}; do on "$node" "${all#*-- }" & jobs+=($!); done
    for job in "${jobs[@]}"; do wait "$job"; done
}
soon() { local end=$((SECONDS + 240)); until "$@"; do [ $SECONDS -lt $end ] || return; sleep 1; done; }
# kill_when CONDITION: kills the last background command as soon as this succeeds.
kill_when() { local job=$!; until "$@" &>/dev/null; do kill -0 $job; sleep 0.1; done; kill -KILL $job; }

begin() {
    mkdir -p alias; ln -s /usr/bin/kubewright alias/kubeadm
    if is guest; then
        ./shape $(running etcd-service linked-certificates other-certificates own-config own-drop-in admin-pod no-kube-proxy)
        on w1 ./shape follow-certificates $(running own-config own-drop-in | xargs)
    fi
    # A node with a registry would pull this image, which has etcdutl.
    if is v1.33; then each cp1 -- 'image=$(ctr -n k8s.io images ls -q | grep etcd:3.5); ctr -n k8s.io images tag $image ${image%:*}:3.5.24-0'; fi
}
# Installs the kubelet and the kubeadm of the version that the cluster has after the step.
packages() {
    local version; version=$(version will)
    if [ -e "kubelet-$version" ] && ! cmp -s "kubelet-$version" /usr/bin/kubelet; then install "kubeadm-$version" /usr/bin/kubeadm; use_kubelet "$version"; fi
}
# join MACHINE [PROGRAM]
join() { invite "$1"; on "$1" "packages; ${2:-kubewright} join \$(cat invitation)"; soon k wait --for=condition=Ready --timeout=200s "node/$1"; }
# Follows the guide: drain, reset, remove.
leave() {
    kubectl drain "$1" --ignore-daemonsets --force --timeout=200s
    on "$1" kubewright reset --yes
    kubewright node remove "$1" --stopped
}
# Waits until the cluster knows that a node is off. Until then, it gives the node Pods, such as the health check of an upgrade.
missed() { soon kubectl wait --for=condition=Ready=Unknown --timeout=100s "node/$1"; }
# Changes a flag of the scheduler in the stored configuration, and sets FLAG to it.
change_setting() {
    FLAG=--kube-api-burst=$((101 + N))
    configure -e '/^scheduler:/,/^[^ ]/{/^ /d}' -e "s/^scheduler:.*/scheduler: {extraArgs: [{name: kube-api-burst, value: '${FLAG#*=}'}]}/"
}
has_setting() { grep -e "$FLAG" $MANIFESTS/kube-scheduler.yaml; }
upgrade_node() { kubewright upgrade node --manifest-edits=keep $IGNORE; }
encryption() {
    kubewright encryption "$@" --yes
    finish_encryption
}
finish_encryption() { if k -n kube-system get configmap kubewright-encryption; then at_once $PLANES -- kubewright encryption continue --wait 10m; fi; }
# Takes all nodes through the steps of a rotation of CAs that are due.
continue_rotation() {
    for _ in 1 2 3; do each $OTHER_PLANES -- kubewright certs rotate-ca continue "$@"; each $WORKERS cp1 -- kubewright certs rotate-ca continue; done
}
finish_rotation() {
    at_once $PLANES -- kubewright certs rotate-ca finish --yes --trial 0s --restart-workloads --accept-loss
    each $NODES -- kubewright certs rotate-ca continue
}
# A new file for the cluster as it is now.
describe() { rm -f cluster.yaml; adopt $NODES; printf 'ignorePreflightErrors: [SystemVerification]\ndrain: {force: true}\n' >>cluster.yaml; }
# After a restore, does what it asks for on the other nodes, and removes those that have left since the snapshot.
gather() {
    each $OTHER_PLANES -- kubewright etcd rejoin "https://$(address cp1):2379" --force --yes
    each $WORKERS -- kubewright etcd reconcile
    forget_absent
}
forget_absent() { for node in cp2 cp3 w1; do if ! will $node && k get node $node; then kubewright node remove $node --stopped; fi; done; }
TARGET=exec:/usr/local/bin/copies
make_target() { [ -e /usr/local/bin/copies ] || ./storage program; }
# Prints the name of the new copy.
send_copy() {
    make_target; [ -e key ] || (umask 077; kubewright certs certificate-key >key)
    kubewright etcd snapshot send --to $TARGET --key-file key --take-over | tee /dev/stderr | sed -n "s|^$TARGET/\([^ ]*\) .*|\1|p"
}
# full DIRECTORY COMMAND: the command must fail while the directory has no room.
full() { mkdir -p "$1"; mount -t tmpfs -o size=4k,mode=700 tmpfs "$1"; trap "umount $1" EXIT; not "${@:2}"; }

# The checks after every step.

# Prints a line for each API server, with the values of these Secrets. Each is read alone, because a list may come from a cache.
read_on_each_server() {
    for node in $PLANES; do
        k --server "https://$(address "$node"):6443" get secrets none "$@" --ignore-not-found -o 'go-template={{range .items}}{{base64decode .data.value}} {{end}}'
        echo
    done
}
# serves NAME: all nodes are ready, and a new Pod answers through a Service.
serves() {
    k wait --for=condition=Ready --timeout=0 nodes $NODES
    k apply --server-side --validate=false -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {probe: $1}}
spec:
  nodeSelector: {kubernetes.io/hostname: $(echo $NODES | awk "{ print \$($N % NF + 1) }")}
  tolerations: [{key: node-role.kubernetes.io/control-plane}]
  terminationGracePeriodSeconds: 0
  containers: [{name: probe, image: "$(ctr -n k8s.io images ls -q | grep -m1 agnhost:)", imagePullPolicy: Never, args: [netexec]}]
---
apiVersion: v1
kind: Service
metadata: {name: $1, labels: {probe: $1}}
spec: {selector: {probe: $1}, ports: [{port: 8080}]}
END
    local url; url=http://$(k get service "$1" -o 'jsonpath={.spec.clusterIP}'):8080/hostname
    [ "$(curl --silent --noproxy '*' --max-time 2 --retry 15 --retry-delay 1 --retry-all-errors "$url")" = "$1" ]
    k delete pods,services --selector probe --wait=false
}
# Notes are advice, such as to schedule backups.
doctor_is_silent() { local causes; causes=$(kubewright doctor -o 'jsonpath={.causes[?(@.severity!="note")].code}') && [ -z "$causes" ] || { kubewright doctor; false; }; }
