# Two ways from a bare host to a Ready node. The publisher's files are in /root/sites.
set -euo pipefail
cd /root
export SSL_CERT_FILE=/root/sites/ca.pem KUBECONFIG=/etc/kubernetes/admin.conf
URL=$(<sites/url)

# The bytes that both must download.
size() { cat $(find sites/files sites/images -type f) | wc -c; }

# Prints its peak memory in KiB.
prepare_by_kubewright() {
    kubewright node prepare --mirror "$URL" --trusted-root sites/trusted_root.json --pins sites/pins >&2 &
    while found=$(grep -s VmHWM /proc/$!/status); do peak=$found; sleep 0.1; done
    wait $!; echo "${peak//[^0-9]/}"
}

# As the documentation of Kubernetes and containerd says. The units and the settings are on the host already, and nothing is verified.
prepare_by_curl() {
    get() { curl --fail --silent --show-error --cacert $SSL_CERT_FILE "$URL/$(find sites/files -type f -name "$1" -printf %P)"; }
    mkdir -p /opt/cni/bin /etc/containerd/{conf.d,certs.d/registry.k8s.io}
    get 'containerd-*' | tar -xzC /usr/local
    get 'cni-plugins-*' | tar -xzC /opt/cni/bin
    get 'runc.*' >/usr/local/bin/runc
    get kubelet >/usr/bin/kubelet
    get kubectl >/usr/bin/kubectl
    chmod +x /usr/local/bin/runc /usr/bin/{kubelet,kubectl}
    printf '%s\n' "server = '$URL/v2/registry.k8s.io'" 'override_path = true' "ca = '$SSL_CERT_FILE'" >/etc/containerd/certs.d/registry.k8s.io/hosts.toml
    # Test machines may lack the capability to lower an OOM score.
    printf '%s\n' 'version = 3' "plugins.'io.containerd.cri.v1.runtime'.restrict_oom_score_adj = true" >/etc/containerd/conf.d/oom.toml
    sysctl --quiet net.ipv4.ip_forward=1
    systemctl daemon-reload; systemctl enable --now containerd kubelet
}

# create kubeadm|kubewright
create() {
    "$1" init --config kubeadm.yaml
    kubectl wait --for=condition=Ready --timeout=2m "node/$HOSTNAME"
}
