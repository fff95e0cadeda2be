# Creates or upgrades the cluster with the real kubeadm, by the steps of its guides "Creating Highly Available Clusters with kubeadm"
# and "Upgrading kubeadm clusters". It never sleeps, and logs in to each host once.
. "$SUPPLIES/workstation.sh"
CONNECTIONS=kubeadm-$1
IGNORE=--ignore-preflight-errors=SystemVerification

# The documents of the cluster file, whose last one is the ClusterConfiguration.
configuration() {
    sed '1,/^kubeadm:/d; s/^  //; s/^- /---\n/' "$SUPPLIES/settings.yaml"
    printf '%s\n' "kubernetesVersion: $(version)" "controlPlaneEndpoint: $(address ops):6443"
}

join() { on "$1" "$join_command" $IGNORE "${@:2}"; }

create() {
    configuration | on cp1 "cat >kubeadm.yaml && kubeadm init --config kubeadm.yaml --upload-certs $IGNORE" | tee printed
    join_command=$(grep -m 1 -A 1 'kubeadm join' printed | tr -d '\\\n')
    for host in ${CONTROL_PLANES#cp1}; do join "$host" --control-plane "$(grep -o -- '--certificate-key .*' printed)"; done
    side_by_side join $WORKERS
}

# The load balancer may still choose an API server that restarts.
retry() { for _ in {1..20}; do "$@" && return; done; }
download() { send_release /root/new k8s.io "$1"; }

upgrade() {
    side_by_side download $CONTROL_PLANES $WORKERS
    for host in $CONTROL_PLANES $WORKERS; do
        on "$host" install new/kubeadm /usr/bin
        if [ "$host" = cp1 ]; then
            on "$host" kubeadm upgrade plan "$(version)" $IGNORE
            on "$host" kubeadm upgrade apply "$(version)" --yes $IGNORE
        else
            on "$host" kubeadm upgrade node $IGNORE
        fi
        retry k drain "$host" --ignore-daemonsets
        on "$host" 'install new/kubelet new/kubectl /usr/bin && systemctl daemon-reload && systemctl restart kubelet'
        retry k uncordon "$host"
    done
}

"$1"
