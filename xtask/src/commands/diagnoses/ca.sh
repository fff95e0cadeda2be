# sign NAME BEGIN END: reissues a certificate of the cluster with the same names and key, for another validity period.
sign() {
    cd /etc/kubernetes/pki
    authority=ca
    case $1 in *etcd*) authority=etcd/ca ;; esac
    work=$(mktemp -d)
    touch "$work/db"
    date +%s >"$work/serial"
    names=$(openssl x509 -in "$1.crt" -noout -ext subjectAltName 2>/dev/null | sed -n 's/IP Address/IP/g; 2p')
    cat >"$work/config" <<END
[ca]
default_ca = a
[a]
database = $work/db
serial = $work/serial
new_certs_dir = $work
default_md = sha256
policy = p
unique_subject = no
[p]
organizationName = optional
commonName = supplied
[e]
keyUsage = critical, digitalSignature, keyEncipherment
extendedKeyUsage = serverAuth, clientAuth
${names:+subjectAltName = $names}
END
    openssl x509 -x509toreq -in "$1.crt" -signkey "$1.key" -out "$work/request"
    openssl ca -batch -config "$work/config" -keyfile "$authority.key" -cert "$authority.crt" -in "$work/request" \
        -extensions e -startdate "$2" -enddate "$3" -notext -out "$1.crt"
}
