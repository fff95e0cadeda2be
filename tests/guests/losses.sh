# Functions for the scenarios of lost files. The prelude reads them.

# Lets kubeadm make the cluster again, with nothing at its default. An administrator then edits it by hand.
unusual_cluster() {
    kubeadm reset --force >/dev/null; mkdir -p /etc/kubernetes/own; key_file /etc/kubernetes/own/keys.yaml
    printf 'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]\n' >/etc/kubernetes/own/audit.yaml
    echo $'---\n{apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, defaults: {warn: baseline}}' >/etc/kubernetes/own/pods.yaml
    echo $'---\n{apiVersion: apiserver.config.k8s.io/v1, kind: AdmissionConfiguration, plugins: [{name: PodSecurity, path: /own/pods.yaml}]}' >/etc/kubernetes/own/admission.yaml
    sed -i -e 's|10.96.0.0/12"|10.112.0.0/16"\n  dnsDomain: own.test|' -e 's|10.244.0.0/16|10.244.0.0/18|' \
        -e "s|^  name: cp1|&\n  kubeletExtraArgs: [{name: node-ip, value: $(address cp1)}]|" -e '/^kind: ClusterConfiguration/r /dev/stdin' kubeadm.yaml <<END
etcd: {local: {dataDir: /data/etcd, serverCertSANs: [etcd.own.test]}}
apiServer:
  certSANs: [api.own.test]
  extraArgs: [{name: audit-policy-file, value: /own/audit.yaml}, {name: audit-log-path, value: "-"}, {name: admission-control-config-file, value: /own/admission.yaml}]
  extraVolumes: [{name: own, hostPath: /etc/kubernetes/own, mountPath: /own, readOnly: true, pathType: DirectoryOrCreate}]
END
    kubeadm init --config kubeadm.yaml >/dev/null
    add kube-apiserver --encryption-provider-config=/own/keys.yaml; add kube-controller-manager --node-monitor-period=6s
    add kube-scheduler --kube-api-burst=111; add etcd --heartbeat-interval=120
    echo 'maxPods: 123' >>/var/lib/kubelet/config.yaml; systemctl restart kubelet
}
# Notes what has to be the same after every repair.
remember() { secret kept; k create token default --duration 24h >old.token; picture >picture; files >files; }
node_files() { find /etc/kubernetes /var/lib/kubelet/{config.yaml,instance-config.yaml,kubeadm-flags.env} -type f -not -path '*/tmp/*' | sort; }
files() { node_files | xargs sha256sum; }
# The arguments, names and keys of the node, however its files spell them. A member with data ignores its initial cluster.
picture() {
    local name
    grep -h -e '^    - --' -e ' path: /[dev]' $MANIFESTS/*.yaml | grep -v -e --initial-cluster; sha256sum $PKI/{,etcd/,front-proxy-}ca.{crt,key} $PKI/sa.{key,pub}
    for name in $(find $PKI -name '*.crt' | sort); do openssl x509 -noout -subject -ext subjectAltName -in "$name" 2>/dev/null | tr , '\n' | sort; done
    grep -h server: /etc/kubernetes/{admin,kubelet,scheduler,controller-manager}.conf; cat /var/lib/kubelet/{instance-config.yaml,kubeadm-flags.env}
}
# Whether the cluster works, and still knows its Secrets and an old token.
works() {
    readable kept; KUBECONFIG=/dev/null k --server "https://$(address "$HOSTNAME"):6443" --certificate-authority $PKI/ca.crt --token "$(<old.token)" auth whoami >/dev/null
    pgrep -x etcd; pgrep kube-controller; pgrep kube-scheduler; kubewright doctor -o 'jsonpath=causes: {.causes[*].code}' | lacks file-missing
}
# eventually COMMAND...: repeats it until it succeeds. In the condition of a loop, `set -e` would not apply to it.
eventually() {
    local end=$((SECONDS + 200))
    while [ $SECONDS -lt $end ]; do
        (set -e; "$@") &>attempt &
        if wait $!; then return; fi; sleep 1
    done
    cat attempt; return 1
}
# Runs the first repair that `doctor` prints. On an overloaded machine, the components may need longer than it waits.
follow_advice() {
    (kubewright doctor || true) >printed; cat printed
    $(grep -om1 'kubewright doctor --fix.*' printed) --yes &>repaired || sed 1,/^Afterwards/d repaired | grep -q doctor.overloaded || { cat repaired; return 1; }
    cat repaired
}
# The processes that have read the files are gone, as after a boot.
restart_all() { systemctl stop kubelet; pkill -KILL '^(etcd|kube-(apiserver|controller|scheduler))' || true; systemctl start kubelet; }
# repairs_each CHECK DAMAGE PATH...: damages one path at a time, follows the advice, and compares `files` or `picture` with before.
repairs_each() {
    local path
    for path in "${@:3}"; do
        echo "== $2 $path"; $2 "$path"; follow_advice &>"repair.log" || { cat repair.log; false; }
        grep '^  - ' repair.log; [ -e /etc/kubernetes/super-admin.conf -o "$1" != files ] || kubewright doctor --fix --yes --file super-admin.conf &>/dev/null
        eventually works; $1 | diff $1 -
    done
    echo "$(($# - 2)) repaired"
}
delete() { rm -r "$1"; case $1 in $MANIFESTS/*) sleep 3 ;; esac; }
empty() { : >"$1"; }
delete_and_restart() { rm -r "$1"; restart_all; sleep 3; }
