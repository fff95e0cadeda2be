# Functions for machines that are like Ubuntu's cloud image, and for the machine `proxy`. The prelude reads them.
# All servers listen on the loopback of `proxy`, so other machines reach them only through its tinyproxy.
# Searches look for what both passwords begin with.
PROXY_PASSWORD=correct-horse.7 LATER_PROXY_PASSWORD=correct-horse.8
BEHIND_PROXY='mirror.example.test downloads.example.test pkgs.k8s.io packages.example.test registry.k8s.io ghcr.io'

# On `proxy`. Its directory `handout` gets what the other machines need to trust the servers.
serve_behind_proxy() {
    echo "127.0.0.2 $BEHIND_PROXY" >>/etc/hosts; mkdir handout
    local key=(-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30) signer
    openssl req -x509 "${key[@]}" -subj /CN=servers -keyout ca.key -out handout/ca.crt
    openssl req -x509 "${key[@]}" -subj /CN=server -CA handout/ca.crt -CAkey ca.key -keyout server.pem.key -out server.pem \
        -addext basicConstraints=CA:FALSE -addext "subjectAltName=DNS:${BEHIND_PROXY// /,DNS:}"
    # The key of Kubernetes was valid for one year, and has been extended.
    gpg --batch --passphrase '' --faked-system-time "$(date -d '2 years ago' +%s)" --quick-generate-key kubernetes rsa2048 sign 1y
    gpg --armor --export =kubernetes | tee handout/expired.asc >expired.asc
    gpg --batch --quick-set-expire "$(fingerprint_of <expired.asc)" 1y; gpg --armor --export =kubernetes >renewed.asc
    for signer in debian stranger; do
        gpg --batch --passphrase '' --quick-generate-key $signer rsa2048 sign never; gpg --armor --export =$signer >$signer.asc
    done
    cp debian.asc handout; sign_kubernetes kubernetes renewed.asc; list_suite bookworm; list_suite bookworm-security

    systemd-run --unit packages busybox httpd -f -p 127.0.0.2:80 -h /srv/www
    echo '{version: 0.1, log: {level: error}, storage: {filesystem: {rootdirectory: /srv/registry}}, http: {addr: "127.0.0.2:5000"}}' >registry.yaml
    systemd-run --unit registry docker-registry serve /root/registry.yaml
    systemd-run --unit sites sh -c 'sleep infinity | /srv/publisher /srv/sites >/srv/sites/url'
    until [ -s /srv/sites/url ]; do systemctl is-active --quiet sites; sleep 1; done
    cp /srv/sites/{trusted_root.json,pins} handout
    # Like the real one, pkgs.k8s.io redirects to another host.
    cat >haproxy.cfg <<END
defaults
 mode http
 timeout connect 10s
 timeout client 5m
 timeout server 5m
listen https
 bind 127.0.0.2:443 ssl crt /root/server.pem
 http-request redirect prefix https://packages.example.test if { ssl_fc_sni pkgs.k8s.io }
 use-server packages if { ssl_fc_sni packages.example.test }
 use-server sites if { ssl_fc_sni downloads.example.test }
 server packages 127.0.0.2:80 weight 0
 server sites 127.0.0.1:$(grep -o '[0-9]*$' /srv/sites/url) ssl verify none weight 0
 server registry 127.0.0.2:5000
END
    systemd-run --unit https haproxy -f /root/haproxy.cfg
    printf '%s\n' '[Service]' 'ExecStart=tinyproxy -d -c /root/tinyproxy.conf' >/etc/systemd/system/tinyproxy.service
    proxy_wants $PROXY_PASSWORD
}
fingerprint_of() { gpg --show-keys --with-colons | awk -F: '$1 == "fpr" { print $10; exit }'; }
# proxy_wants PASSWORD
proxy_wants() {
    printf '%s\n' 'Port 3128' 'Timeout 600' 'LogLevel Connect' 'LogFile "/root/tinyproxy.log"' "BasicAuth alice $1" >tinyproxy.conf
    systemctl stop tinyproxy; [ ! -e tinyproxy.log ] || { cat tinyproxy.log >>earlier.log; rm tinyproxy.log; }
    systemctl start tinyproxy; timeout 30 bash -c 'until ss -Hltn sport 3128 | grep -q .; do sleep 0.2; done'
}
# Prints the host of each request that the proxy has got, also of refused ones.
proxied_hosts() { cat *.log | sed -nE 's|.*Request \(file descriptor [0-9]+\): [A-Z]+ (http://)?([^ /]+) ?.*|\2|p' | sed -E 's/:[0-9]+$//'; }

# list_packages DIRECTORY: prints its index. The paths begin at the working directory.
list_packages() {
    local file
    for file in $(find "$1" -name '*.deb'); do
        dpkg-deb --field "$file"; printf 'Filename: %s\nSize: %s\nSHA256: %.64s\n\n' "$file" "$(stat -c %s "$file")" "$(sha256sum "$file")"
    done
}
# sign_release SIGNER INDEX [FIELD...]: writes InRelease into the working directory.
sign_release() {
    # apt asks whether the file has changed since a certain second.
    [ ! -e InRelease ] || sleep 1
    printf '%s\n' "${@:3}" "Date: $(date -Ru)" SHA256: " $(sha256sum "$2" | cut -c-64) $(stat -c %s "$2") $2" |
        gpg --batch --yes --local-user "=$1" --clearsign --output InRelease
}
# sign_kubernetes SIGNER KEY: the repositories of Kubernetes are signed by this signer, and offer this file as their key.
sign_kubernetes() (
    for repository in /srv/www/core:/stable:/*/deb; do
        cd "$repository"; [ -e Packages ] || list_packages . | sed 's|^Filename: ./|Filename: |' >Packages
        sign_release "$1" Packages; cp "/root/$2" Release.key
    done
)
# list_suite SUITE [FILE...]: adds these files of /srv/later to a suite of the mirror.
list_suite() (
    architecture=$(dpkg --print-architecture); index=main/binary-$architecture/Packages
    cd /srv/www/debian; mkdir -p "pool/$1" "dists/$1/${index%/*}"
    for file in "${@:2}"; do cp /srv/later/$file "pool/$1"; done
    list_packages "pool/$1" >"dists/$1/$index"; cd "dists/$1"
    sign_release debian "$index" 'Origin: Debian' "Codename: $1" 'Components: main' "Architectures: $architecture"
)

# On the operator's machine, while root can log in everywhere.
hand_out() {
    local machine
    scp -qr proxy:handout .; dpkg-deb --fsys-tarfile /srv/www/core:/stable:/"${NEWEST%.*}"/deb/kubectl*.deb | tar -x -C / ./usr/bin/kubectl
    for machine in "$HOSTNAME" "$@"; do
        [ "$machine" = "$HOSTNAME" ] || send "$machine" /root/handout
        ssh "$(address "$machine")" "cp handout/ca.crt /usr/local/share/ca-certificates; update-ca-certificates; echo $(address proxy) proxy.example.test >>/etc/hosts"
    done
}
# Configures a machine as Ubuntu's image and cloud-init do.
become_cloud_image() {
    useradd --create-home --shell /bin/bash --groups adm,sudo --password '*' ubuntu; echo 'ubuntu ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/90-cloud-init-users
    install -D --owner ubuntu -t /home/ubuntu/.ssh .ssh/authorized_keys; rm .ssh/authorized_keys
    echo "\$nrconf{restart} = 'a';" >/etc/needrestart/conf.d/restart.conf
    mkdir -p /etc/apt/mirrors /etc/systemd/resolved.conf.d; rm /etc/apt/sources.list; cp handout/debian.asc /usr/share/keyrings/mirror.asc
    echo http://mirror.example.test/debian >/etc/apt/mirrors/debian.list
    printf '%s\n' 'Types: deb' 'URIs: mirror+file:///etc/apt/mirrors/debian.list' 'Suites: bookworm bookworm-security' 'Components: main' \
        'Signed-By: /usr/share/keyrings/mirror.asc' >/etc/apt/sources.list.d/debian.sources
    apt-mark auto libssl3
    printf '%s\n' '[Resolve]' "DNS=$(awk '/^nameserver/ { print $2 }' /etc/resolv.conf)" FallbackDNS= LLMNR=no MulticastDNS=no >/etc/systemd/resolved.conf.d/cloud.conf
    dpkg --install /srv/resolved/*.deb; sed -i 's/^hosts: .*/hosts: files dns/' /etc/nsswitch.conf
    systemctl restart systemd-resolved
}

# with_proxy COMMAND...: runs it with the variables that a user behind the proxy has.
with_proxy() { local url=http://alice:$PROXY_PASSWORD@proxy.example.test:3128; HTTPS_PROXY=$url http_proxy=$url "$@"; }
# The flags for downloads from the tests' site.
FROM_OWN_SITE='--mirror https://downloads.example.test --trusted-root /root/handout/trusted_root.json --pins /root/handout/pins'
# noted ARGUMENT...: runs Kubewright. The file `printed` gets the output, and `all-printed` collects it.
noted() { kubewright "$@" 2>&1 | tee printed | tee -a all-printed; return "${PIPESTATUS[0]}"; }
# The last command of `noted` has run the smoke test on each node.
function_was_checked() { local node; for node in cp1 w1 w2; do grep -q " $node  *smoke test of Pods, Services and DNS" printed || return; done; }
# The input is not empty, and lacks the password, also as an HTTP header has it.
lacks_password() { tr -cs '[:print:]' '\n' | lacks -e ${PROXY_PASSWORD%.*} -e "$(printf alice:%s $PROXY_PASSWORD | base64 | cut -c-24)"; }
# password_files USER: prints the files with the password that this user can read.
password_files() {
    echo ${PROXY_PASSWORD%.*} | runuser -u "$1" -- grep -rlsF -D skip -f - /etc /home /opt /run /tmp /usr/local /usr/lib/systemd /var || true
}
# Prints what a drain or a restart of a Pod changes.
pods_and_cordons() { k get nodes,pods -A -o 'jsonpath={range .items[*]}{.metadata.uid} {.spec.unschedulable} {.status.containerStatuses[*].containerID}{"\n"}{end}'; }
# Prints the processes that a restart of the node's services or containers changes.
node_processes() { pgrep -lx 'containerd|containerd-shim|kubelet|etcd|kube-.*|coredns|flanneld'; }
# Prints the systemd unit of each process that maps a deleted library.
units_with_replaced_libraries() {
    local maps
    for maps in $(grep -ls '/usr/lib/.*\.so.* (deleted)' /proc/[0-9]*/maps); do ps -o unit= "$(cut -d/ -f3 <<<"$maps")" || true; done | sort -u
}
# open_files NODE: runs a new Pod there whose image must be pulled, and prints its soft limit of open files.
open_files() {
    local image; image=$(ls /srv/registry/docker/registry/v2/repositories/e2e-test-images/agnhost/_manifests/tags | head -1)
    k run limit --image "registry.k8s.io/e2e-test-images/agnhost:$image" --image-pull-policy Always --overrides "{\"spec\": {\"nodeName\": \"$1\"}}" -- netexec >&2
    kubectl wait --for condition=Ready pod/limit --timeout 3m >&2
    ssh "ubuntu@$1" 'cat /proc/$(pgrep -nf "^/agnhost netexec")/limits' | awk '/open files/ { print $4 }'
    k delete pod limit --now >&2
}
