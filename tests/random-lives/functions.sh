# What the scripts of rules.toml can use, besides the functions of the fixture. They run on cp1, with these variables:
#   FACTS, NEXT  the facts before and after the step
#   N            the number of the step
#   SNAPSHOT     the file that the step saves or restores. Its key stays beside it, because `key` may change

is() { [[ " $FACTS " = *" $1 "* ]]; }
will() { [[ " $NEXT " = *" $1 "* ]]; }
running() { for node; do if is "$node" && ! is "$node-off"; then echo "$node"; fi; done; }
OTHER_PLANES=$(running cp2 cp3) WORKERS=$(running w1)
KEY=$SNAPSHOT.key
PLANES="cp1 $OTHER_PLANES" NODES="cp1 $OTHER_PLANES $WORKERS"
if is external; then STORE=etcd1; else STORE=cp1; fi
if is other-certificates; then PKI=/var/lib/certs KEYS=/var/lib/certs/${KEYS##*/}; fi
# version is|will
version() { if $1 v1.33; then echo v1.33.4; elif $1 v1.34; then echo v1.34.3; else echo $NEWEST; fi; }

# on MACHINE SCRIPT: runs it there, with the same functions and variables.
on() {
    local script shell=(ssh -o ControlMaster=auto -o ControlPath=/run/ssh-%h -o ControlPersist=20 -o ServerAliveInterval=5 "$1" bash -e)
    [ "$1" != "$HOSTNAME" ] || shell=(bash -e)
    script="$(declare -f; NEXT=$NEXT; declare -p KUBECONFIG MANIFESTS API PKI KEYS KEY IGNORE FACTS NEXT N); { ${*:2}; } </dev/null"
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
# A timer may be running a drill, whose etcd and API server are not the node's.
pgrep() { command pgrep "$@" --ns 1 --nslist net; }
pkill() { command pkill "$@" --ns 1 --nslist net; }
# kill_when CONDITION: kills the last background command as soon as this succeeds.
kill_when() { local job=$!; until "$@" &>/dev/null; do kill -0 $job; sleep 0.1; done; kill -KILL $job; }

begin() {
    mkdir -p alias; ln -s /usr/bin/kubewright alias/kubeadm
    if is guest; then
        ./shape $(running etcd-service linked-certificates other-certificates own-config own-drop-in admin-pod no-kube-proxy)
        on w1 ./shape follow-certificates $(running own-config own-drop-in | xargs)
    fi
    pull_etcdutl; make_target; new_key key; soon k get --raw /readyz; schedule_all
}
# A node with a registry would pull this image, which has etcdutl.
pull_etcdutl() {
    if is v1.33; then image=$(ctr -n k8s.io images ls -q | grep etcd:3.5); ctr -n k8s.io images tag "$image" "${image%:*}:3.5.24-0"; fi
}
# Installs the kubelet and the kubeadm of the version that the cluster has after the step.
packages() {
    local version; version=$(version will)
    if [ -e "kubelet-$version" ] && ! cmp -s "kubelet-$version" /usr/bin/kubelet; then install "kubeadm-$version" /usr/bin/kubeadm; use_kubelet "$version"; fi
}
# Gives a node of 1.33 its kubelet as a package, from a repository with a directory for each minor version.
install_from_repository() {
    local version
    for version in 1.33.4 1.34.3; do
        install -D "kubelet-v$version" package/usr/bin/kubelet; mkdir -p package/DEBIAN "/srv/v${version%.*}"
        printf 'Package: kubelet\nVersion: %s-1.1\nArchitecture: all\nMaintainer: tests\nDescription: for tests\n' $version >package/DEBIAN/control
        dpkg-deb -Znone --build package "/srv/v${version%.*}/kubelet.deb"
        (cd "/srv/v${version%.*}"; dpkg-deb --field kubelet.deb; echo "Filename: ./kubelet.deb"; stat -c 'Size: %s' kubelet.deb
            echo "SHA256: $(sha256sum <kubelet.deb | cut -c-64)") >"/srv/v${version%.*}/Packages"
    done
    rm -f /etc/apt/sources.list.d/*; echo 'deb [trusted=yes] file:/srv/v1.33 ./' >/etc/apt/sources.list
    apt-get update -qq; apt-get install -qq --reinstall --allow-downgrades --allow-change-held-packages kubelet; apt-mark hold kubelet
    systemctl restart kubelet
}
# The later containerd is the present one with another version number.
change_containerd() {
    local present=$(containerd --version | cut -d' ' -f3)
    if [ "${present##*.}" = 9 ]; then kubewright node runtime rollback --delete-unmanaged; containerd --version | lacks "$present"; return; fi
    mkdir -p later/images later/root/usr/local/bin; cp /usr/local/bin/{containerd,containerd-shim-runc-v2,ctr,runc} later/root/usr/local/bin
    LC_ALL=C sed -i "s/${present//./\\.}/${present%.*}.9/g" later/root/usr/local/bin/containerd*
    kubewright bundle create --source dir:later --output later.bundle; rm -r later
    kubewright node runtime upgrade --bundle later.bundle --delete-unmanaged; containerd --version | grep "${present%.*}.9"
}
there_and_back() {
    local first other; first=$(address "$HOSTNAME") other=${first%.*}.$((${first##*.} + 100))
    ip address replace "$other/24" dev eth0; kubewright node readdress "$other" --yes
    KUBECONFIG=/etc/kubernetes/kubelet.conf k get node "$HOSTNAME" -o wide | grep -wF "$other"
    kubewright node readdress "$first" --yes; ip address del "$other/24" dev eth0; kubewright node readdress "$first" --yes
}
# join MACHINE [PROGRAM]
join() {
    invite "$1"; on "$1" "packages; ${2:-kubewright} join \$(cat invitation)" &>printed || { cat printed; false; }
    cat printed; soon k wait --for=condition=Ready --timeout=200s "node/$1"
}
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
describe() {
    rm -f cluster.yaml; adopt $NODES; cat >>cluster.yaml <<END
ignorePreflightErrors: [SystemVerification]
drain: {force: true}
options: {manifestEdits: keep}
backup: {to: "$TARGET", credentials: sftp.key, trust: known_hosts, key: key, every: ${EVERY}s, keep: $KEEP, drillEvery: $DRILL_EVERY}
END
}
# After a restore, does what it asks for on the other nodes, and removes those that have left since the snapshot.
gather() {
    each $OTHER_PLANES -- kubewright etcd rejoin "https://$(address cp1):2379" --force --yes
    each $WORKERS -- kubewright etcd reconcile
    forget_absent
}
forget_absent() { for node in cp2 cp3 w1; do if ! will $node && k get node $node; then kubewright node remove $node --stopped; fi; done; }
# full DIRECTORY COMMAND: the command must fail while the directory has no room.
full() { mkdir -p "$1"; mount -t tmpfs -o size=4k,mode=700 tmpfs "$1"; trap "umount $1" EXIT; not "${@:2}"; }

# Backups. The machine w2 never joins: it is their target, and has the administrator's safe.

FOLDER=/srv/sftp/prod EVERY=40 KEEP=3 DRILL_EVERY=8m
TARGET=sftp://keeper@w2$FOLDER IDENTITY=/var/lib/kubewright/backup/age-identity.txt
make_target() {
    # The timers connect often, and the default key exchange is ten times as expensive.
    on w2 'echo KexAlgorithms curve25519-sha256 >/etc/ssh/sshd_config.d/cheap.conf; systemctl reload ssh'
    # Its files must survive a power loss.
    on w2 "systemctl disable --now kubelet containerd; ./storage sftp; umount /srv/sftp; install -d -o keeper $FOLDER; touch kept"
    on w2 tar -c sftp.key known_hosts | tar -x
}
# give_files NODE: what a schedule needs. The key is `backup.key` there.
give_files() { install -m 600 key backup.key; [ "$1" = cp1 ] || send "$1" backup.key sftp.key known_hosts; }
# schedule NODE [FLAG]
schedule() {
    give_files "$1"
    on "$1" kubewright etcd snapshot schedule --to $TARGET --credentials sftp.key --trust known_hosts --key-file backup.key \
        --every ${EVERY}s --keep $KEEP --drill-every $DRILL_EVERY "${@:2}"
}
schedule_all() { for node in $PLANES; do schedule "$node"; done; }
# schedule_as_printed NODE [FLAG]: runs the command in the file `printed`, with the names of the files.
schedule_as_printed() {
    local command; command=$(grep -om1 'kubewright etcd snapshot schedule .*' printed)
    give_files "$1"; command=${command/ FILE --trust FILE/ sftp.key --trust known_hosts}
    on "$1" "${command/ KEY*/ backup.key}" "${@:2}"
}
has_no_drill() { [ "$(systemctl show --property ActiveState --value kubewright-etcd-drill.service)" != activating ]; }
# doctor_says TEXT: as a cause, which it leaves in the file `printed`.
doctor_says() { not kubewright doctor >printed && grep -Fe "$1" printed; }

cluster_uid() { k get namespace kube-system -o 'jsonpath={.metadata.uid}'; }
# backups UID: their names, the oldest first. The target's files say that, and not the program under test.
backups() { on w2 "cd $FOLDER; ls $1/etcd-*.tar.age"; }
# time_of BACKUP: when it was begun, in seconds.
time_of() { date -ud "$(sed -E 's/.*etcd-(.{8})T(..)(..)(..)Z.*/\1 \2:\3:\4/' <<<"$1")" +%s; }
# has_backup UID SECONDS: whether one was begun after this time.
has_backup() { local all; all=$(backups "$1") && [ "$(time_of "${all##*$'\n'}")" -gt "$2" ]; }
await_backup() { soon has_backup "$(cluster_uid)" "$(date +%s)"; }
# keep_forever BACKUP...: from now on, no timer may delete these.
keep_forever() { on w2 "printf '%s\n' $(echo "$@") >>kept"; }
# note_newest UID: tells the model when the newest backup was begun, and when it had arrived.
note_newest() {
    NEWEST_BACKUP=$(backups "$1" | tail -n 1)
    echo "$(time_of "$NEWEST_BACKUP")000 $(on w2 date -r "$FOLDER/$NEWEST_BACKUP" +%s)999" >newest-backup
}
# Lets the only member start without data, as if its disk were not mounted, and waits until the timer has sent the empty cluster.
empty_etcd() {
    local uid directory good; uid=$(cluster_uid) directory=$(grep -om1 '/srv/etcd.*' $MANIFESTS/etcd.yaml || echo /var/lib/etcd)
    stop_etcd; pkill -KILL '^kube-(apiserver|controller|scheduler)'; rm -r "$directory/member"
    # A restore has written this protection, and an upgrade by kubeadm would remove it.
    edit etcd /--initial-cluster-state=/d; systemctl start kubelet
    soon k get --raw /readyz; good=$(backups "$uid")
    soon has_other_cluster "$uid"; soon has_backup "$(stored_uid)" 0
    [ "$(backups "$uid")" = "$good" ]
}
# The empty cluster has forgotten that admin.conf may read it.
stored_uid() { etcdctl get /registry/namespaces/kube-system | grep -aoEm1 '[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'; }
has_other_cluster() { local uid; uid=$(stored_uid) && [ "$uid" != "$1" ]; }
# Puts into the safe what the guide says to keep.
fill_safe() {
    describe; kubewright cluster apply cluster.yaml --yes; grep "clusterUID: .*$(cluster_uid)" cluster.yaml
    tar -c cluster.yaml key sftp.key known_hosts | ssh w2 'cat >safe.tar'
}
# All hosts are empty, and have only the packages.
open_safe() {
    on w2 cat safe.tar | tar -x; note_newest "$(sed -n 's/^clusterUID: *//p' cluster.yaml | tr -d '"')"
    for node in $NODES; do ssh "$(address "$node")" true; done; each $NODES -- packages; pull_etcdutl
}
# restore_all [FLAGS]
restore_all() {
    kubewright cluster restore cluster.yaml --yes "$@"
    # Of several nodes, another one may have sent the backup, with its own manifests.
    is cp2 || not is flag || runs kube-apiserver event-ttl=2h
    await_backup
}

# The checks after every step.

backups_go_on() {
    each $PLANES -- systemctl is-active kubewright-etcd-{backup,drill}.timer
    if is target-off; then return; fi
    local uid; uid=$(cluster_uid)
    has_backup "$uid" $(($(date +%s) - 2 * EVERY))
    # One more backup may have passed a drill, and one may just have arrived.
    on w2 "cd $FOLDER; xargs -r ls <~/kept; [ \$(ls $uid/etcd-*.tar.age | grep -cvxFf ~/kept) -le $((KEEP + 2)) ]"
}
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
