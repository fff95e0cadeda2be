# Functions for the scenarios that give each field of a cluster file a harmful or a harmless value. The prelude reads them.

# file_with [PART=TEXT...]: writes cluster.yaml. The parts are further fields: `top` of the file, `cluster`, `kubelet` and `proxy` of its
# kubeadm documents, `cp1` of that host, and `worker` of each host in `workers`. `hosts` has further items. The file `usual` has defaults.
file_with() {
    local top= cluster= kubelet= proxy= cp1= worker= workers= hosts= network=flannel endpoint= registries= version=$NEWEST name
    . ./usual; [ $# = 0 ] || local "$@"
    cat >cluster.yaml <<END
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: $version
network: $network
${endpoint:+endpoint: $endpoint}
${registries:+registries: $registries}
ignorePreflightErrors: [SystemVerification]
drain: {deleteEmptydirData: true}
$top
kubeadm:
- {apiVersion: kubeadm.k8s.io/v1beta4, kind: ClusterConfiguration${cluster:+, $cluster}}
- {apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, failCgroupV1: false, imageGCHighThresholdPercent: 100,
   imageGCLowThresholdPercent: 99, evictionHard: {nodefs.available: 1Gi, imagefs.available: 1Gi}${kubelet:+, $kubelet}}
- {apiVersion: kubeproxy.config.k8s.io/v1alpha1, kind: KubeProxyConfiguration, conntrack: {maxPerCore: 0}${proxy:+, $proxy}}
hosts:
$(host_item cp1 "role: control-plane${cp1:+, $cp1}"; for name in $workers; do host_item "$name" "$worker"; done)
$hosts
END
}
# host_item MACHINE [FIELDS]: prints an item of `hosts`, and makes its key known.
host_item() { ssh -n "$(address "$1")" true; echo "- {name: $1, ssh: {address: $(address "$1")}${2:+, $2}}"; }
# one_patch TARGET TEXT: the directory `patches` has only this patch.
one_patch() { rm -rf patches; mkdir patches; echo "$2" >"patches/$1+strategic.yaml"; }

# Prints the settings of a node, and the processes that a change of them would restart.
settings_of() {
    ssh -n "$1" 'find /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env /etc/containerd -type f | sort | xargs cksum
        systemctl show --property MainPID kubelet containerd; pgrep -x kube-proxy'
}
# Prints the stored configuration, the templates of the add-ons, and which nodes are cordoned or marked for old settings.
settings_of_cluster() {
    k -n kube-system get configmaps kubeadm-config kubelet-config kube-proxy coredns -o 'jsonpath={range .items[*]}{.data}{"\n"}{end}'
    k -n kube-system get deployment/coredns daemonset/kube-proxy -o 'jsonpath={range .items[*]}{.spec}{"\n"}{end}'
    k get nodes $(<members) -o 'jsonpath={range .items[*]}{.spec.unschedulable} {.metadata.annotations.kubewright\.dev/settings}{"\n"}{end}'
}
# is_stopped PART=TEXT...: `apply` fails with these values, w2 never gets them, and the cluster's settings are as before.
is_stopped() {
    settings_of w2 >of-w2; settings_of_cluster >of-cluster
    file_with "$@"; not printing apply
    settings_of w2 | diff of-w2 -; settings_of_cluster | diff of-cluster -
}
# is_killed_once COMMAND...: starts `apply`, and kills it as soon as the command succeeds.
is_killed_once() {
    kubewright cluster apply cluster.yaml --yes &
    local run=$!
    until "$@"; do kill -0 $run; sleep 0.2; done
    kill -KILL $run; not wait $run
}
# The usual file has nothing to do, nothing has drifted, and a new Pod on each node reaches a new Service and the database.
is_as_before() {
    local probe=new-$(date +%s) deadline=$((SECONDS + 90))
    file_with; printing plan; grep -x 'No changes. All hosts match the file.' printed; kubewright cluster drift cluster.yaml
    until { nodes_are_ready && system_pods_are_ready && new_pods_reach_new_service && no_row_is_lost; } &>checked; do
        [ $SECONDS -lt $deadline ] || { cat checked; return 1; }; sleep 2
    done
    her_kubectl -n shop delete pods,services --selector probe --wait=false
}

# Answers each request to port 5000 with the manifest of the sandbox image, and prints its digest. Nodes have all that it refers to.
serve_manifest() {
    local type digest
    read -r _ type digest _ < <(ctr -n k8s.io images ls | grep -m1 '/pause:')
    ctr -n k8s.io content get "$digest" >manifest
    printf 'HTTP/1.1 200 OK\r\nContent-Type: %s\r\nDocker-Content-Digest: %s\r\nContent-Length: %s\r\nConnection: close\r\n\r\n' \
        "$type" "$digest" "$(wc -c <manifest)" | cat - manifest >manifest-reply
    serve_reply 5000 manifest-reply; echo "$digest"
}
# serve_reply PORT FILE: answers each HTTP request to this machine with the file.
serve_reply() {
    printf '%s\n' '#!/bin/sh' "sed -n '/^.\$/q'; cat /root/$2" >"reply-$1"; chmod +x "reply-$1"
    systemd-run --quiet socat "TCP-LISTEN:$1,fork,reuseaddr" "EXEC:/root/reply-$1"
}

# Gives the cluster a DaemonSet that crashes, a Node without a machine, a LimitRange in kube-system, and a cordon on w1.
add_ordinary_faults() {
    k apply -f - <<END
apiVersion: v1
kind: List
items:
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: crashing}, spec: {selector: {matchLabels: {app: crashing}}, template: {metadata: {labels: {app: crashing}},
   spec: {terminationGracePeriodSeconds: 0, tolerations: [{operator: Exists}], containers: [{name: crashing, image: "localhost/busybox:1", command: [/busybox, "false"]}]}}}}
- {apiVersion: v1, kind: Node, metadata: {name: stale, labels: {kubernetes.io/os: linux}}}
- {apiVersion: v1, kind: LimitRange, metadata: {name: minimum, namespace: kube-system},
   spec: {limits: [{type: Container, min: {cpu: 1m, memory: 4Mi}, defaultRequest: {cpu: 10m, memory: 16Mi}}]}}
END
    k cordon w1
}
