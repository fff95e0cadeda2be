# Functions for an etcd on the machines w1, w2 and w3. The prelude reads them.

members() { for host in w1 w2 w3; do echo "$host=$(address $host)"; done; }
# urls PORT
urls() { members | sed "s|.*=\(.*\)|https://\1:$1|" | paste -sd,; }
# on_hosts ARGUMENTS: etcdctl, with the API server's certificate in $CLIENT.
on_hosts() {
    local pair=${CLIENT:-$PKI}/apiserver-etcd-client
    command etcdctl --endpoints "$(urls 2379)" --cacert "${CA:-$PKI/etcd/ca.crt}" --cert $pair.crt --key $pair.key "$@"
}
stores_event() {
    local name=probe-$RANDOM
    echo "{apiVersion: v1, kind: Event, metadata: {name: $name}, involvedObject: {namespace: default}}" | k create --validate=false -f -
    on_hosts get --keys-only /registry/events/default/$name | grep .
}
# The API server's process, and since when it and the nodes are Ready.
readiness() {
    pgrep -x kube-apiserver
    k -n kube-system get node/cp1 node/w4 pod/kube-apiserver-cp1 -o 'jsonpath={range .items[*].status.conditions[?(@.type=="Ready")]}{.status} {.lastTransitionTime}{"\n"}{end}'
}
is_ready_without_events() { k get --raw '/readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0'; }
# with_etcd_hosts [FIELD]: prints kubeadm.yaml for this etcd.
with_etcd_hosts() {
    with_fields ClusterConfiguration "etcd: {external: {endpoints: [$(urls 2379)], caFile: $PKI/etcd/ca.crt, certFile: $PKI/apiserver-etcd-client.crt, keyFile: $PKI/apiserver-etcd-client.key, $1}}"
}
# member_config HOST: as in "Set up a High Availability etcd Cluster with kubeadm".
member_config() {
    local own=$(address "$1")
    cat <<END
---
{apiVersion: kubeadm.k8s.io/v1beta4, kind: InitConfiguration, nodeRegistration: {name: $1}, localAPIEndpoint: {advertiseAddress: $own}}
---
{apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration, kubernetesVersion: $NEWEST, etcd: {local: {serverCertSANs: [$own], peerCertSANs: [$own], extraArgs: [
  {name: initial-cluster, value: "$(members | sed 's|=\(.*\)|=https://\1:2380|' | paste -sd,)"}, {name: initial-cluster-state, value: new}, {name: name, value: $1},
  {name: listen-peer-urls, value: "https://$own:2380"}, {name: initial-advertise-peer-urls, value: "https://$own:2380"},
  {name: listen-client-urls, value: "https://$own:2379"}, {name: advertise-client-urls, value: "https://$own:2379"}]}}}
END
}
# Lets the kubelet run static Pods without a cluster.
standalone_kubelet() {
    cat >kubelet.yaml <<END
---
{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, authentication: {anonymous: {enabled: false}, webhook: {enabled: false}},
 authorization: {mode: AlwaysAllow}, cgroupDriver: systemd, address: 127.0.0.1, staticPodPath: $MANIFESTS, failCgroupV1: false, failSwapOn: false,
 imageGCHighThresholdPercent: 100, evictionHard: {nodefs.available: 1Gi}}
END
    mkdir -p /etc/systemd/system/kubelet.service.d
    printf '%s\n' '[Service]' ExecStart= 'ExecStart=/usr/bin/kubelet --config=/root/kubelet.yaml' >/etc/systemd/system/kubelet.service.d/20-etcd-service-manager.conf
    systemctl daemon-reload; systemctl restart kubelet
}
