# Functions for commands that must not end with status 0.

# ends_with STATUS COMMAND...: the command ends with this status. Its output is also in the file `printed`.
ends_with() { local status=0; "${@:2}" &>printed || status=$?; cat printed; echo "status $status"; [ $status = "$1" ]; }

PROXY_DROP_IN=/etc/systemd/system/kubelet.service.d/proxy.conf
# Nothing listens at this proxy.
give_kubelet_a_proxy() {
    mkdir -p ${PROXY_DROP_IN%/*}
    printf '[Service]\nEnvironment="HTTPS_PROXY=http://ann:hunter2@127.0.0.1:9" "NO_PROXY=localhost"\n' >$PROXY_DROP_IN
    systemctl daemon-reload
}
remove_proxy() { rm $PROXY_DROP_IN; systemctl daemon-reload; }
# Does what the error in `printed` advises.
follow_proxy_advice() {
    sed -i "s/NO_PROXY=/&$(grep -oP 'add \K\S+(?= to NO_PROXY)' printed),/" $PROXY_DROP_IN
    eval "$(grep -o 'systemctl daemon-reload.*' printed)"
}
# The configuration of a cluster of this machine alone, with the KubeletConfiguration that the test machines need.
own_cluster() {
    echo "{apiVersion: kubeadm.k8s.io/v1beta4, kind: InitConfiguration, timeouts: {kubernetesAPICall: 20s}}"
    echo ---
    echo "{apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration, kubernetesVersion: $NEWEST}"
    echo ---
    cat kubelet.yaml
}
with_other_service_range() { sed -E '/serviceSubnet:/d; s|^( *)podSubnet:.*|&\n\1serviceSubnet: 10.112.0.0/12|' cluster.yaml; }
# A webhook for Secrets that nobody serves.
dead_webhook() {
    echo '{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: dead}, webhooks: [{
        name: dead.example.org, admissionReviewVersions: [v1], sideEffects: None, clientConfig: {url: "https://127.0.0.1:9"},
        rules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [secrets]}]}]}'
}
