# Functions for the scenarios of add-ons and Pod networks, on the operator's machine. The prelude reads them.

# repack BUNDLE VERSION: adds the images of all add-ons in /srv to a bundle, and the manifests of Pod networks.
repack() {
    mkdir unpacked; tar -xf "$1" -C unpacked; rm "$1"
    for images in /srv/*/images; do cp "$images"/* unpacked/images; done
    for network in calico cilium; do
        [ ! -e /srv/$network ] || install -Dm644 /srv/$network/$network.yaml -t unpacked/root/opt/kubewright/networks
    done
    kubewright bundle create --source dir:unpacked --kubernetes-version "$2" --output "$1"
    install unpacked/root/usr/bin/kubectl /usr/bin; rm -r unpacked
}
# Lets `k` and `helm` on this machine reach the cluster of cluster.yaml.
administer() { mkdir -p /etc/kubernetes; kubewright cluster kubeconfig cluster.yaml >$KUBECONFIG; }
apply() { kubewright cluster apply cluster.yaml --yes; }
plan() { kubewright cluster plan cluster.yaml; }
# only_entries ENTRY...: cluster.yaml is the file `base`, with these entries under manifests.
only_entries() { (cat base; IFS=,; echo "manifests: [$*]") >cluster.yaml; }

# Serves the directory /srv/www at https://ops and http://ops.
serve_www() {
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout ca.key -out ca.crt 2>/dev/null; cat ca.crt >>/etc/ssl/certs/ca-certificates.crt
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ops -addext subjectAltName=DNS:ops -addext basicConstraints=CA:false -CA ca.crt -CAkey ca.key \
        -keyout www.key -out www.crt 2>/dev/null
    systemd-run busybox httpd -f -h /srv/www
    systemd-run socat OPENSSL-LISTEN:443,fork,verify=0,cert=/root/www.crt,key=/root/www.key TCP:127.0.0.1:80
}

# A DaemonSet whose Pods serve a page on all nodes, and a Pod that a NetworkPolicy closes.
workloads() {
    local container='{name: web, image: "localhost/busybox:1", command: [/busybox, httpd, -f, -p, "8080", -h, /www]}'
    local pod="terminationGracePeriodSeconds: 0, tolerations: [{operator: Exists}], containers: [$container]"
    k apply -f - <<END
apiVersion: v1
kind: List
items:
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {$pod}}}}
- {apiVersion: v1, kind: Namespace, metadata: {name: closed}}
- {apiVersion: apps/v1, kind: Deployment, metadata: {name: closed, namespace: closed}, spec: {selector: {matchLabels: {app: closed}}, template: {metadata: {labels: {app: closed}}, spec: {$pod}}}}
- {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed, namespace: closed}, spec: {podSelector: {}, policyTypes: [Ingress]}}
END
}
# fetch POD HOST...: each host serves its page to that Pod.
fetch() { k exec "$1" -- /busybox sh -ec "for host in ${*:2}; do /busybox timeout 3 /busybox wget -qO- http://\$host:8080; done"; }
# connected NODES: so many Pods of `workloads` reach each other, and by its name a Service that is made now.
connected() {
    local addresses=$(k get pods -l app=web -o 'jsonpath={..status.podIP}') service=new-$RANDOM pod
    [ "$(wc -w <<<"$addresses")" = "$1" ] && healthy && k create service clusterip $service --tcp 8080 --dry-run=client -o yaml | sed "s/app: $service/app: web/" | k create -f - || return
    for pod in $(k get pods -l app=web -o name); do fetch "$pod" "$addresses" $service || return; done
}
# The Pod behind the NetworkPolicy serves its page, but not to another Pod.
blocked() {
    local address=$(k -n closed get pods -o 'jsonpath={.items[0].status.podIP}')
    k -n closed exec deployment/closed -- /busybox wget -qO- http://127.0.0.1:8080 && [ "$address" ] && not fetch daemonset/web "$address"
}
# file_for_four_nodes NETWORK: writes cluster.yaml for the earlier version, with backups at the server of `storage sftp` on this machine.
file_for_four_nodes() {
    file_for_one_node; for node in cp2 cp3; do echo "- {name: $node, role: control-plane, ssh: {address: 10.0.0.1}}"; done >>cluster.yaml
    sed -i "s/^network: .*/network: $1/; s/^endpoint: .*/endpoint: proxy/; s/^bundle: .*/bundle: bundle-earlier/; s/^kubernetesVersion: .*/kubernetesVersion: $(<version-earlier)/" cluster.yaml
    place cp1=cp1 cp2=cp2 cp3=cp3
}
