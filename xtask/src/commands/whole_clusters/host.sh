# What the campaign does on hosts. The arguments are a function and its arguments.
set -euo pipefail
cd /root
export KUBECONFIG=/etc/kubernetes/admin.conf
. "${0%/*}/timed.sh"

await() { until "$@" &>/dev/null; do sleep 0.1; done; }
get() { curl --fail --silent --insecure --max-time 2 "$1"; }

## The client. Each write adds a key to a ConfigMap, so that the loss of any write shows.

# The writes are spread over this many ConfigMaps, which keeps each one small.
CONFIG_MAPS=50
# One process and one connection make this many writes.
BATCH=20

# Prints curl's configuration for the writes from a number on. A request reports its number and its HTTP status.
batch() {
    for ((number = $1; number < $1 + BATCH; number++)); do
        ((number == $1)) || echo next
        printf '%s\n' "url = $server/api/v1/namespaces/default/configmaps/writes-$((number % CONFIG_MAPS))" \
            'request = PATCH' 'header = Content-Type:application/merge-patch+json' "data = {\"data\":{\"$number\":\"\"}}" \
            'cacert = certificate-authority' 'cert = client-certificate' 'key = client-key' 'max-time = 2' 'output = /dev/null' \
            "write-out = \"%{stderr}$number %{http_code}\\n\""
    done
}

# Follows the node's admin.conf, which a rotation replaces.
load_credentials() {
    [ "$(<$KUBECONFIG)" != "${loaded:-}" ] || return 0
    loaded=$(<$KUBECONFIG)
    server=$(sed -n 's/.* server: //p' <<<"$loaded")
    for part in certificate-authority client-certificate client-key; do sed -n "s/.* $part-data: //p" <<<"$loaded" | base64 -d >$part; done
}

# Writes ten times a second. Prints the number of each write, its HTTP status, and the time in milliseconds.
write() {
    for ((first = 1; ; first += BATCH)); do
        load_credentials
        batch $first | curl --silent --rate 10/s --config - 2>&1 || true
    done | while read -r line; do echo "$line $((${EPOCHREALTIME/./} / 1000))"; done >writes
}

last_write_succeeded() { tail -n 1 writes | grep ' 200 '; }
await_write() { sleep 0.2; await last_write_succeeded; }

begin_writes() {
    kubectl delete --raw '/api/v1/namespaces/default/configmaps?labelSelector=writes' >/dev/null
    for ((number = 0; number < CONFIG_MAPS; number++)); do
        printf '%s\n' --- "{apiVersion: v1, kind: ConfigMap, metadata: {name: writes-$number, labels: {writes: ''}}}"
    done | kubectl create --validate=false --filename - >/dev/null
    rm -f writes
    systemd-run --quiet --collect --unit client bash "$0" write
    await_write
}

end_writes() { await_write; systemctl stop client; cat writes; }
stored_writes() { kubectl get configmaps --selector writes --output 'go-template={{range .items}}{{range $key, $_ := .data}}{{println $key}}{{end}}{{end}}'; }

## The parts of floors

restart_kubelet() { systemctl restart kubelet; await get http://127.0.0.1:10248/healthz; }
drain() { kubectl drain "$1" --ignore-daemonsets; kubectl uncordon "$1"; }

# restart_container NAME URL: kills the container of a static Pod, and waits until its successor is ready.
restart_container() {
    local id
    id=$(ctr --namespace k8s.io containers list --quiet "labels.\"io.kubernetes.container.name\"==$1" |
        grep -Ff <(ctr --namespace k8s.io tasks list --quiet))
    ctr --namespace k8s.io tasks kill --signal KILL "$id"
    while get "$2" >/dev/null; do :; done
    await get "$2"
}

# A kubelet that has just started delays no restart of a container, neither this one nor that of a later row.
time_restart() {
    local -A urls=([etcd]=http://127.0.0.1:2381/readyz [kube-apiserver]=https://127.0.0.1:6443/readyz)
    restart_kubelet; sleep 3
    timed restart_container "$1" "${urls[$1]}"
    restart_kubelet
    await get "${urls[kube-apiserver]}"
}

start_pod() { kubectl run floor --image "$1"; kubectl wait --for condition=Ready --timeout 2m pod/floor; }
time_pod() { timed start_pod "$1"; kubectl delete pod floor >&2; }

"$@"
