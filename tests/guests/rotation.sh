# Follows the private keys of all nodes through a rotation of CAs. Each function that takes a DIRECTORY and NODES runs on cp1.

public_key() { case $1 in *.key) openssl pkey -pubout -in "$1" ;; *) openssl x509 -noout -pubkey -in "$1" ;; esac | sha256sum | cut -c1-32; }
# public_keys FILE...: prints each file's public key and name. A file without one is a failure.
public_keys() { (set -o pipefail; for file; do key=$(public_key "$file") || exit; echo "$key $file"; done); }

# Writes the keys and certificates that this node uses to its standard output, as an archive.
own_credentials() {
    local to file name; to=$(mktemp -d)
    for file in $(find $PKI /var/lib/kubelet/pki -name '*.key' -o -name '*.crt'); do cp "$file" "$to/$HOSTNAME${file//\//-}"; done
    for file in /var/lib/kubelet/pki/*-current.pem /etc/kubernetes/*.conf /root/.kube/config /home/admin/.kube/config; do
        [ -e "$file" ] || continue
        name=$to/$HOSTNAME${file//\//-}
        case $file in
            *.pem) cp "$file" "$name.key"; cp "$file" "$name.crt" ;;
            *) if grep -q client-key-data "$file"; then
                   sed -n 's/.*client-key-data: //p' "$file" | base64 -d >"$name.key"
                   sed -n 's/.*client-certificate-data: //p' "$file" | base64 -d >"$name.crt"
               fi ;;
        esac
    done
    tar -C "$to" -c .; rm -r "$to"
}
# collect DIRECTORY NODES: copies the credentials of these nodes, and the certificates that their servers show.
collect() {
    local to=$1 node port; shift; mkdir "$to"
    for node; do
        ssh "$node" "PKI=$PKI; . ./rotation.sh; own_credentials" | tar -C "$to" -x
        for port in 10250 $([[ $node != cp* ]] || echo 6443 2379 2380); do
            { timeout 20 openssl s_client -connect "$(address "$node"):$port" </dev/null 2>/dev/null || true; } | openssl x509 >"$to/$node-shows-$port.crt"
        done
    done
    public_keys "$to"/*.key "$to"/*.crt >"$to/list"
}
# shared_keys DIRECTORY DIRECTORY: prints the files of the second that have a public key of the first.
shared_keys() { awk 'NR == FNR { known[$1]; next } $1 in known { print $2 }' "$1/list" "$2/list"; }

# admits NODE CERTIFICATE KEY: whether the node's etcd or API server lets this client in.
admits() {
    local client=(curl --silent --fail --insecure --noproxy '*' --max-time 20 --output /dev/null --cert "$2" --key "$3")
    "${client[@]}" "https://$(address "$1"):2379/version" || "${client[@]}" "https://$(address "$1"):6443/api"
}
# admitted NODE OLD DIRECTORY...: tries each key in OLD with each certificate for it in all these directories, and prints the outcomes.
admitted() {
    local node=$1 id key certificate; shift
    grep '\.key$' "$1/list" | while read -r id key; do
        for certificate in $(for directory; do sed -n "s/^$id \(.*\.crt\)\$/\1/p" "$directory/list"; done); do
            if admits "$node" "$certificate" "$key"; then echo "admitted $key $certificate"; else echo "refused $key $certificate"; fi
        done
    done
}
