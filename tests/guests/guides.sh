# Functions for the scenarios that follow a guide. The prelude reads them.

# instead EXAMPLE VALUE: from now on, `follow` replaces this on this machine.
instead() { echo "s|$1|$2|g" >>values.sed; }
# follow BLOCK [ANSWER]: runs a block of a guide in a terminal, with real values and with the flags that only test machines need.
# With an answer, it must ask a question. The output stays in the file `followed`.
follow() {
    local n status=0 question='\[y/N\]: |To continue, type "'
    touch values.sed; : >terminal
    sed -E -f values.sed -f <(for n in 1 2 3; do echo "s/10\.0\.0\.1$n/$(address cp$n)/g"; done) \
        -e 's|kubewright node prepare|& --bundle /root/bundle|' \
        -e "s/kubewright (join|init --network \S+|upgrade (plan|apply|node))/& $IGNORE/" <<<"$1" >block
    { until grep -qE "$question|^Script done" terminal; do sleep 0.2; done; echo "$2"; } |
        env -u KUBECONFIG script -qefc 'bash -e block' terminal >/dev/null || status=$?
    sed '/^Script \(started\|done\)/d; s/\r//g' terminal | tee followed
    [ -z "$2" ] || grep -qE "$question" followed || { echo 'It has asked nothing.'; return 1; }
    return $status
}
# meet MACHINE...: learns their SSH keys.
meet() { for node; do ssh "$(address "$node")" true; done; }

# job BLOCK...: runs these files of the directory `blocks` as one script, in a fresh copy of `repository` with the artifact plan.json, if there is one.
# Each file in `store` becomes a variable, as in a CI's store.
job() {
    rm -rf checkout; cp -al repository checkout; [ ! -e plan.json ] || cp plan.json checkout; (cd blocks; cat "$@") >job.sh
    (for file in store/*; do export "${file#*/}=$(<"$file")"$'\n'; done; cd checkout; env -u KUBECONFIG sh -e ../job.sh </dev/null)
}
# Test machines have no SOPS. This stand-in takes the same words, and only encodes the file.
imitate_sops() {
    install /dev/stdin /usr/local/bin/sops <<'END'
#!/bin/bash -eu
case $1 in encrypt) base64 "${!#}" ;; decrypt) : "$SOPS_AGE_KEY"; base64 -d "$2" ;; *) exit 1 ;; esac
END
}

# Lets no timer send a backup or run a drill between the steps.
halt_timers() { halt_timer drill; halt_timer; }

# Gives this node an apt repository for each of its two kubelets, and installs and holds the package of the running one.
package_kubelet() {
    local program version directory
    for program in kubelet-later /usr/bin/kubelet; do
        install -D $program package/usr/bin/kubelet; version=$(package/usr/bin/kubelet --version | sed 's/.* v//')
        directory=/srv/apt/v${version%.*}; install -d package/DEBIAN "$directory"
        printf '%s\n' 'Package: kubelet' "Version: $version-1.1" 'Architecture: all' 'Maintainer: tests' 'Description: for tests' >package/DEBIAN/control
        dpkg-deb -Znone --build package "$directory/kubelet.deb"
        printf 'Filename: ./kubelet.deb\nSize: %s\nSHA256: %.64s\n' "$(stat -c %s "$directory/kubelet.deb")" "$(sha256sum "$directory/kubelet.deb")" |
            cat package/DEBIAN/control - >"$directory/Packages"
    done
    rm -r package; echo "deb [trusted=yes] file:$directory/ /" >/etc/apt/sources.list
    apt-get update -qq; apt-get install -qq kubelet; apt-mark hold kubelet; systemctl restart kubelet
}
# guard NODE: runs a Pod there whose PodDisruptionBudget allows no eviction.
guard() {
    k create deployment guarded --replicas 0 --image "$(ctr -n k8s.io images ls -q | grep -m1 /pause:)"
    k patch deployment guarded --patch "spec: {replicas: 1, template: {spec: {nodeSelector: {kubernetes.io/hostname: $1}}}}"
    k create poddisruptionbudget guarded --selector app=guarded --min-available 1
}

# Lets kubeadm give this control-plane node certificates and kubeconfigs that expire after a minute.
shorten_certificates() {
    printf '%s\n' 'apiVersion: kubeadm.k8s.io/v1beta4' 'kind: ClusterConfiguration' "kubernetesVersion: $NEWEST" 'certificateValidityPeriod: 1m' >short.yaml
    kubeadm certs renew all --config short.yaml
}
# expire_kubelet WORKER: restarts its kubelet with a certificate that has expired.
expire_kubelet() {
    local file=/var/lib/kubelet/pki/kubelet-client-current.pem
    ssh "$1" "systemctl stop kubelet; cat $file" >valid.pem
    openssl x509 -in valid.pem -signkey valid.pem -x509toreq | openssl x509 -req -CA $PKI/ca.crt -CAkey $PKI/ca.key -days -1 >expired.pem; sed -n '/BEGIN.*KEY/,/END/p' valid.pem >>expired.pem
    ssh "$1" "cat >$file; systemctl start kubelet" <expired.pem
}
