# What the components alone need. Each function is timed on a machine where all files of a node are in place.
set -eu
PKI=/etc/kubernetes/pki
FILES=/root/node-files.tar

keep_files() { tar -cPf $FILES /etc/kubernetes /var/lib/kubelet/{*.yaml,*.env,pki}; }
restore_files() { systemctl stop kubelet; tar -xPf $FILES; }

await() { until "$@" >/dev/null 2>&1; do sleep 0.1; done; }
get() { curl --fail --silent --insecure --max-time 2 "$@"; }
etcd() { etcdctl --cacert $PKI/etcd/ca.crt --cert $PKI/etcd/peer.crt --key $PKI/etcd/peer.key "$@"; }
own_server() { grep -oP 'advertise-address.endpoint: \K.*' /etc/kubernetes/manifests/kube-apiserver.yaml; }
own_member() { grep -oP 'initial-advertise-peer-urls=\K.*' /etc/kubernetes/manifests/etcd.yaml; }
member_id() { etcd --endpoints "$1" member list | grep -F "$(own_member)" | cut -d, -f1; }

kubelet() { systemctl start kubelet; await get http://127.0.0.1:10248/healthz; }

components() {
    await get "https://$(own_server)/livez"
    await get https://127.0.0.1:10257/healthz
    await get https://127.0.0.1:10259/livez
}

# All components are healthy, and the node has registered.
control_plane() {
    kubelet
    components
    await get --cert /var/lib/kubelet/pki/kubelet-client-current.pem "https://$(own_server)/api/v1/nodes/$HOSTNAME"
}

# worker SERVER TOKEN: the cluster signs a certificate, while the kubelet starts.
worker() {
    kubelet &
    local request name=floor-$RANDOM$RANDOM requests=https://$1/apis/certificates.k8s.io/v1/certificatesigningrequests
    request=$(openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout /dev/null \
        -subj "/O=system:nodes/CN=system:node:$HOSTNAME" 2>/dev/null | base64 -w0)
    await get --oauth2-bearer "$2" "$requests" --header 'Content-Type: application/yaml' --data-binary "{metadata: {name: $name}, spec: {
        request: $request, signerName: kubernetes.io/kube-apiserver-client-kubelet, usages: [digital signature, client auth]}}"
    is_signed() { get --oauth2-bearer "$1" "$requests/$name" | grep '"certificate"'; }
    await is_signed "$2"
    wait
}

# further_control_plane ETCD: the member is added as a learner, and gets its vote. The kubelet's pauses between its attempts
# to register are left out, because an installer can cut them short.
further_control_plane() {
    await etcd --endpoints "$1" member add "$HOSTNAME" --learner --peer-urls "$(own_member)"
    kubelet
    await etcd --endpoints "$1" member promote "$(member_id "$1")"
    components
}

# stop [ETCD]: the member leaves, and the kubelet and all containers end.
stop() {
    [ $# = 0 ] || await etcd --endpoints "$1" member remove "$(member_id "$1")"
    systemctl stop kubelet
    while pkill -KILL -x 'etcd|kube-apiserver|kube-controller|kube-scheduler|kube-proxy|coredns|pause'; do sleep 0.02; done
}

restart() { stop; control_plane; }
