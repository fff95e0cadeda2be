# Functions for workers that are made without `join`. The prelude reads them.

# make_worker NAME [FLAGS]: runs the steps that are possible on this machine.
make_worker() { kubewright hard-way worker all "$1" --directory "/root/$1" --address "$(address "$1")" --config /root/kubeadm.yaml --bundle /root/bundle "${@:2}"; }
# A worker's files without names, addresses, keys and dates.
worker_files() {
    for file in $(find /var/lib/kube{let,-proxy,rnetes} -maxdepth 1 -type f -not -name '*_state' | sort) /usr/local/bin/kube{let,-proxy,ctl} \
        $(find /etc/systemd/system /etc/init.d -maxdepth 1 -type f -name 'kube*' | sort); do
        stat -c '%n %a %U:%G' "$file"
        case $file in
            *.key) openssl pkey -in "$file" -noout -text | head -1 ;;
            */ca.crt | /usr/*) cksum <"$file" ;;
            *.crt) openssl x509 -in "$file" -noout -issuer -subject -ext keyUsage,extendedKeyUsage,basicConstraints,subjectAltName,authorityKeyIdentifier | sort ;;
            *) grep -ve -data: "$file" ;;
        esac
    done | sed "s/$HOSTNAME/NAME/g; s/$(address "$HOSTNAME")/ADDRESS/g"
    readlink /etc/systemd/system/kubelet.service.d/10-kubeadm.conf || true
}
# authority NAME DAYS
authority() {
    openssl req -newkey rsa:2048 -nodes -keyout "$1.key" -subj /CN=kubernetes -addext basicConstraints=critical,CA:TRUE -out request
    openssl x509 -req -in request -signkey "$1.key" -days "$2" -copy_extensions copyall -out "$1.crt"
}
# use_foreign_certificate NODE-NAME
use_foreign_certificate() {
    authority foreign 10
    openssl req -new -key "$HOSTNAME/$HOSTNAME.key" -subj "/O=system:nodes/CN=system:node:$1" | openssl x509 -req -CA foreign.crt -CAkey foreign.key -out other.crt
    kubectl --kubeconfig /var/lib/kubelet/kubeconfig config set-credentials "system:node:$HOSTNAME" --client-certificate other.crt --embed-certs
}
# openrc_service NAME LINE...
openrc_service() {
    printf '%s\n' '#!/sbin/openrc-run' supervisor=supervise-daemon respawn_delay=1 respawn_max=0 {output,error}_log="/var/log/$1.log" "${@:2}" >"/etc/init.d/$1"
    chmod +x "/etc/init.d/$1"; rc-update add "$1" default
}
# runs_pod NODE
runs_pod() {
    eventually k wait --for=condition=Ready "node/$1"
    k run probe --image "$(ctr -n k8s.io images ls -q | grep -m1 /agnhost:)" --overrides "{\"spec\": {\"nodeName\": \"$1\"}}" -- netexec
    eventually k exec probe -- /agnhost help; k delete pod probe --now
}
