# Functions for the scenarios in which machines get other addresses. The prelude reads them.

# The first three numbers of the machines' own network.
NET=$(ip -4 route show default | awk '{ sub(/\.[0-9]*$/, "", $3); print $3; exit }')

add_address() { ip address add "$1/24" dev eth0; }
# after_boot ADDRESS: the machine has only this address from its next boot on.
after_boot() {
    echo "ip -4 address flush dev eth0; ip address add $1/24 dev eth0; ip route replace default via $NET.1 dev eth0 onlink" >/root/renumber
    printf '[Unit]\nBefore=containerd.service kubelet.service\n[Service]\nType=oneshot\nExecStart=sh /root/renumber\n[Install]\nWantedBy=multi-user.target\n' \
        >/etc/systemd/system/renumber.service
    systemctl enable --quiet renumber; sync
}
only_address() { after_boot "$1"; sh /root/renumber; }
# moved NODE=ADDRESS...: changes the addresses in cluster.yaml. `ssh` knows the hosts' keys by their names.
moved() {
    for pair; do sed -i "/^- name: ${pair%=*}\$/,/ssh:/s/ssh: .*/ssh: {address: ${pair#*=}, user: root, options: {HostKeyAlias: ${pair%=*}}}/" cluster.yaml; done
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
# nodes_work NODES: on so many nodes, `kubectl logs` works, and a Pod reaches all others, and a Service by its name.
nodes_work() {
    local pod target targets=$(k get pods -l app=web -o 'jsonpath={..status.podIP}')
    [ "$(wc -w <<<"$targets")" = "$1" ] && healthy || return
    for pod in $(k get pods -l app=web -o name); do
        k logs --tail=1 "$pod" >/dev/null || return
        for target in $targets web; do k exec "$pod" -- /agnhost connect --timeout 3s "$target:8080" || return; done
    done
}
# A client that writes. `written` fails unless the cluster has all that it has acknowledged.
write() { k --request-timeout=3s ${SERVER:+--server $SERVER} create secret generic "written-$1" --from-literal=a=b; }
written() { k get secrets -o name | sed 's/.*written-//' >found; [ -s passed ] && not grep -vxFf found passed && k get secrets -o name | grep written- | xargs kubectl delete >/dev/null; }

# forgotten ADDRESS...: no file or certificate of this node has one, nor, on a control-plane node, the member list or an object.
forgotten() {
    {
        find /etc/kubernetes /var/lib/kubelet/*.{env,yaml} -type f -not -path '*/tmp/*' -exec cat {} +
        find $PKI -name '*.crt' -exec openssl x509 -noout -ext subjectAltName -in {} \; 2>&1
        [ ! -e $API ] || { etcdctl member list && k get nodes,pods,configmaps,endpoints,endpointslices,daemonsets -A -o yaml; }
    } >everything && not grep -wF "${@/#/-e}" everything
}
