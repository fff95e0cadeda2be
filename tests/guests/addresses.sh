# Functions for the scenarios in which machines get other addresses. The prelude reads them.

# The first three numbers of the machines' own network.
NET=$(ip -4 route show default | awk '{ sub(/\.[0-9]*$/, "", $3); print $3; exit }')
# Their IPv6 network, up to the last group.
NET6=$(ip -6 route show default | awk '{ sub(/[^:]*$/, "", $3); print $3; exit }')
if grep -qsF '[::1]:2379' $MANIFESTS/etcd.yaml; then export ETCDCTL_ENDPOINTS='https://[::1]:2379'; fi

add_address() { case $1 in *:*) ip address add "$1/64" dev eth0 nodad ;; *) ip address add "$1/24" dev eth0 ;; esac; }
only_ipv6() { ip -6 address flush dev eth0 scope global; add_address "$1"; }
# after_boot ADDRESS: the machine has only this address from its next boot on.
after_boot() {
    echo "ip -4 address flush dev eth0; ip address add $1/24 dev eth0; ip route replace default via $NET.1 dev eth0 onlink" >/root/renumber
    [ ! -e /root/pod-routes ] || echo 'sh /root/pod-routes' >>/root/renumber
    printf '[Unit]\nBefore=containerd.service kubelet.service\n[Service]\nType=oneshot\nExecStart=sh /root/renumber\n[Install]\nWantedBy=multi-user.target\n' \
        >/etc/systemd/system/renumber.service
    systemctl enable --quiet renumber; sync
}
only_address() { after_boot "$1"; sh /root/renumber; }
# The Pod network of test machines cannot follow a move, because their switch knows only their first addresses. If all machines run this,
# they reach each other's Pods by link-local addresses, which stay.
keep_pod_routes() {
    local other own=$(grep -oPm1 '10[.:]244[.:]\K\d+' /etc/cni/net.d/10-pods.conflist)
    echo "ip address replace fe80::$own/64 dev eth0 nodad" >pod-routes
    for other in $(seq 9 | grep -vx "$own"); do
        echo "ip route replace 10.244.$other.0/24 via inet6 fe80::$other dev eth0; ip route replace fd00:10:244:$other::/64 via fe80::$other dev eth0"
    done >>pod-routes
    after_boot "$(address "$HOSTNAME")"; sh -e pod-routes
}
# moved NODE=ADDRESS...: changes the addresses in cluster.yaml. `ssh` knows the hosts' keys by their names.
moved() {
    ip neighbour flush all
    for pair; do sed -i "/^- name: ${pair%=*}\$/,/ssh:/s/ssh: .*/ssh: {address: ${pair#*=}, user: root, options: {HostKeyAlias: ${pair%=*}}}/" cluster.yaml; done
}
# internal NODE=ADDRESS...: sets internalAddress in cluster.yaml.
internal() {
    for pair; do
        sed -i "/^- name: ${pair%=*}\$/,/^- name:/{/^  internalAddress:/d}" cluster.yaml
        sed -i "/^- name: ${pair%=*}\$/a\  internalAddress: '${pair#*=}'" cluster.yaml
    done
}

# What makes the program die after the first change that no earlier run has made.
ARMED='KUBEWRIGHT_TRACE=/root/trace KUBEWRIGHT_KILL=after-new:/root/killed-at'
# killed_at_each_change COMMAND...: runs it until it survives.
killed_at_each_change() {
    local status=137; : >killed-at
    while [ $status = 137 ]; do env $ARMED "$@" &>printed && status=0 || status=$?; done 2>/dev/null
    cat printed; wc -l killed-at; [ $status = 0 ] && [ -s killed-at ]
}
# Closes the connections that `cluster` commands share. They keep the environment with which they began.
close_ssh() { local socket; for socket in $(find .ssh -type s); do ssh -S "$socket" -O exit any; done; }
# apply_killed_at_each_change NODE...: the agents on these nodes die, until `cluster apply` succeeds, or fails for another reason.
apply_killed_at_each_change() {
    local status=1 kills=0 earlier=-1 node
    for node; do ssh "$node" ": >killed-at; printf '%s\n' $ARMED >/etc/environment"; done; close_ssh
    while [ $status != 0 ] && [ $kills != $earlier ]; do
        kubewright cluster apply cluster.yaml --yes &>printed && status=0 || status=$?
        earlier=$kills kills=$(for node; do ssh "$node" cat killed-at; done | wc -l)
    done
    for node; do ssh "$node" ': >/etc/environment; test -s killed-at'; done; close_ssh
    cat printed; echo "$kills kills"; [ $status = 0 ] && [ $kills != 0 ]
}
# Signs the CSRs in /root/k8s with the keys that were moved to /root/signer.
sign_requests() {
    local request ca
    for request in $(find k8s -name '*.csr'); do
        ca=ca; [[ $request != */etcd/* ]] || ca=etcd/ca
        openssl x509 -req -in "$request" -CA $PKI/$ca.crt -CAkey signer/$ca.key -copy_extensions copy -extfile <(echo extendedKeyUsage=serverAuth,clientAuth) -out "${request%csr}crt"
    done
}

# Gives a cluster of the fixture Flannel, encryption, and a Pod behind a Service on each node. Run `rm /etc/cni/net.d/*` on all nodes first.
furnish() {
    local image=$(ctr -n k8s.io images ls -q | grep -m1 agnhost:)
    kubewright network apply flannel & sleep 5; k -n kube-system delete pods -l k8s-app=kube-dns --wait=false; wait $!
    k apply -f - <<END
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}},
  spec: {terminationGracePeriodSeconds: 0, tolerations: [{operator: Exists}], containers: [{name: web, image: "$image", args: [netexec]}]}}}}
END
    k create service clusterip web --tcp 8080
}
# Two Pods on the network of the workers, of which a budget keeps one.
serve_on_hosts() {
    k create poddisruptionbudget hosts --selector app=hosts --min-available 1
    k apply -f - <<END
{apiVersion: apps/v1, kind: Deployment, metadata: {name: hosts}, spec: {replicas: 2, selector: {matchLabels: {app: hosts}}, template: {metadata: {labels: {app: hosts}},
  spec: {hostNetwork: true, terminationGracePeriodSeconds: 0, containers: [{name: web, image: "$(ctr -n k8s.io images ls -q | grep -m1 agnhost:)", args: [netexec], ports: [{containerPort: 8080}]}]}}}}
END
    kubectl rollout status deployment hosts --timeout=2m
}
is_served() { curl -sf --noproxy '*' -m 2 "http://$NET.14:8080" || curl -sf --noproxy '*' -m 2 "http://$NET.15:8080"; }
# nodes_work NODES: on so many nodes, `kubectl logs` works, and a Pod reaches all others, and a Service by its name.
nodes_work() {
    local pod target targets=$(k get pods -l app=web -o 'jsonpath={..status.podIP}')
    [ "$(wc -w <<<"$targets")" = "$1" ] && healthy || return
    for pod in $(k get pods -l app=web -o name); do
        k logs --tail=1 "$pod" >/dev/null || return
        for target in $targets web; do k exec "$pod" -- /agnhost connect --timeout 3s "$target:8080" || return; done
    done
}
# Whether all is healthy, and `kubectl logs` works on each node. It needs no Pod network.
kubelets_work() { healthy && for pod in $(k -n kube-system get pods -l k8s-app=kube-proxy -o name); do k -n kube-system logs --tail=1 "$pod" >/dev/null || return; done; }
# A client that writes. `written` fails unless the cluster has all that it has acknowledged.
write() { k --request-timeout=3s ${SERVER:+--server $SERVER} create secret generic "written-$1" --from-literal=a=b; }
written() { k get secrets -o name | sed 's/.*written-//' >found; [ -s passed ] && not grep -vxFf found passed && k get secrets -o name | grep written- | xargs kubectl delete >/dev/null; }

# forgotten ADDRESS...: no file or certificate of this node has one, nor, on a control-plane node, the member list or an object. The issuer
# of tokens is a name, and stays.
forgotten() {
    {
        find /etc/kubernetes /var/lib/kubelet/*.{env,yaml} -type f -not -path '*/tmp/*' -exec cat {} +
        find $PKI -name '*.crt' -exec openssl x509 -noout -ext subjectAltName -in {} \; 2>&1
        [ ! -e $API ] || { etcdctl member list && k get nodes,pods,configmaps,endpoints,endpointslices,daemonsets -A -o yaml; }
    } >everything && grep -v service-account-issuer= everything | not grep -wF "${@/#/-e}"
}
