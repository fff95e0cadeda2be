# Functions for the scripts in faults.toml, which run with these arguments: the command of a decision, and that of an alternative.
ADVISED=$1
ALTERNATIVE=$2
MANIFESTS=/etc/kubernetes/manifests

# as_printed COMMAND [WORD=VALUE]...: fills in the placeholders, and runs the command as after a normal login. It agrees to questions.
as_printed() (
    line=${1:?the advice has no such command}
    shift
    for blank; do line=$(printf '%s\n' "$line" | sed "s,\b${blank%%=*}\b,${blank#*=},"); done
    unset KUBECONFIG
    yes | sh -c "$line"
)
advised() { as_printed "$ADVISED" "$@"; }
alternative() { as_printed "$ALTERNATIVE" "$@"; }

# keep PATH..., put_back PATH...: the copies stand for what a person remembers, or installs again.
keep() { mkdir -p /root/kept; (cd /; cp -a --parents --remove-destination "$@" /root/kept); }
put_back() { for path; do cp -a "/root/kept$path" /root/kept/new; mv /root/kept/new "$path"; done; }

# add_argument COMPONENT ARGUMENT: the kubelet would also read the temporary file of `sed -i`.
add_argument() { edit "$1" "s/^    - $1\$/&\\n    - $2/"; }
edit() { keep "$MANIFESTS/$1.yaml"; sed "$2" "$MANIFESTS/$1.yaml" >/root/edited.yaml; mv /root/edited.yaml "$MANIFESTS/$1.yaml"; }

# crash COMPONENT: kills its container, so that the next one has to read the files again.
crash() {
    for id in $(ctr -n k8s.io containers ls -q "labels.\"io.kubernetes.container.name\"==$1"); do
        ctr -n k8s.io tasks kill --signal KILL "$id" 2>/dev/null || true
    done
}
# soon COMMAND...: repeats the command until it succeeds, for two minutes or more.
soon() { for _ in $(seq 120); do "$@" && return; sleep 1; done; false; }
is_closed() { ! ss -tln | grep -q ":$1 "; }

# works: the API server is ready, the add-ons are, and each node starts a new Pod with an address.
works() {
    kubectl get --raw /readyz &&
        kubectl wait node --all --for condition=Ready --timeout 20s &&
        kubectl -n kube-system rollout status deployment coredns --timeout 20s &&
        kubectl -n kube-system rollout status daemonset kube-proxy --timeout 20s &&
        kubectl rollout restart daemonset witness &&
        kubectl rollout status daemonset witness --timeout 60s
}

# prepare: keeps CoreDNS on cp1, where the faults are, and creates the Pods for `works`.
prepare() {
    kubectl taint node w1 --overwrite example.org/diagnoses=:NoSchedule &&
        kubectl -n kube-system delete pod -l k8s-app=kube-dns --field-selector spec.nodeName=w1 --wait=false &&
        kubectl apply -f - <<END
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: witness}, spec: {
  selector: {matchLabels: {app: witness}}, updateStrategy: {rollingUpdate: {maxUnavailable: 100%}},
  template: {metadata: {labels: {app: witness}}, spec: {terminationGracePeriodSeconds: 0, tolerations: [{operator: Exists}],
    containers: [{name: pause, image: "$(ctr -n k8s.io images ls -q | grep -m1 /pause:)"}]}}}}
END
}
