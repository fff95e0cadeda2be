# Functions that give the program secrets, and later search for them. The prelude reads them.
# Each kind of secret has a marker in $SWEEP/markers. Scripts never spell one out, because their own command lines are recorded too.
SWEEP=/root/sweep
# The directory of the cluster file: a checkout that every user can read.
CHECKOUT=/srv/checkout
if [ -d $SWEEP ]; then exec > >(tee -a $SWEEP/output) 2> >(tee -a $SWEEP/output >&2); fi

# From now on, the output of all steps and the command lines of all processes are recorded.
start_recording() {
    mkdir -p $SWEEP/markers
    systemd-run --quiet --unit record sh -c \
        "while sleep 0.2; do cat /proc/[0-9]*/cmdline; done 2>/dev/null | tr '\0' '\n' | awk -W interactive '!seen[\$0]++' >$SWEEP/command-lines"
    # These two can end between two samples.
    for program in ssh helm; do
        [ ! -e /usr/bin/$program ] || printf '%s\n' '#!/bin/sh' "echo \"$program \$*\" >>$SWEEP/calls" "exec /usr/bin/$program \"\$@\"" |
            install /dev/stdin /usr/local/bin/$program
    done
    touch $SWEEP/calls
}
# marker KIND: prints the secret of this kind.
marker() { [ -e $SWEEP/markers/$1 ] || openssl rand -hex 12 >$SWEEP/markers/$1; cat $SWEEP/markers/$1; }
# mark KIND: notes a secret that the program has generated.
mark() { grep . >$SWEEP/markers/$1; }
# Saves the input in a file that only root can read, as people do with their secrets.
private() { install -m 600 /dev/stdin "$1"; }

# The variables of a login behind a proxy that exempts the cluster.
export_login_proxy() {
    export HTTPS_PROXY=http://alice:$(marker login-proxy)@127.0.0.1:3128 NO_PROXY=localhost,127.0.0.0/8,10.0.0.0/8,$NET.0/24,.svc,.cluster.local
}

# A proxy for this host alone, which forwards nothing.
serve_proxy() {
    printf '%s\n' 'Listen 127.0.0.1' 'Port 3128' 'MaxClients 10' 'LogLevel Critical' 'Filter "/dev/null"' 'FilterDefaultDeny Yes' >$SWEEP/proxy.conf
    systemd-run --quiet tinyproxy -d -c $SWEEP/proxy.conf
}
# Serves a chart, which puts a value into a Secret, at /repository and /url. Each wants its own password.
serve_chart() {
    mkdir -p chart/templates /srv/www/{repository,url}
    printf '%s\n' 'apiVersion: v2' 'name: shop' 'version: 1.0.0' >chart/Chart.yaml
    printf '%s\n' 'apiVersion: v1' 'kind: Secret' 'metadata: {name: "{{ .Release.Name }}"}' 'stringData: {value: "{{ .Values.password }}"}' >chart/templates/secret.yaml
    for place in repository url; do
        helm package chart --destination /srv/www/$place; helm repo index /srv/www/$place
        echo "/$place:alice:$(marker chart-$place)"
    done | grep ^/ >$SWEEP/httpd.conf
    systemd-run --quiet busybox httpd -f -p 127.0.0.1:8080 -h /srv/www -c $SWEEP/httpd.conf
}

# Adds each field that can have a secret to the cluster file in this directory.
give_secrets() {
    marker proxy | private proxy-password
    echo "registry.test: {username: alice, password: $(marker registry)}" | private registries.yaml
    echo "password: $(marker value-of-chart)" | private /root/values.yaml
    echo "{apiVersion: v1, kind: Secret, metadata: {name: listed, namespace: default}, stringData: {value: $(marker value-of-manifest)}}" |
        sed '1i ---' | private /root/secret.yaml
    cat >>cluster.yaml <<END
httpProxy: {url: "http://alice@127.0.0.1:3128", passwordFile: proxy-password}
registries: registries.yaml
packages: {repository: "http://alice:$(marker in-file-packages)@127.0.0.1:8080/packages"}
manifests:
- {name: listed, from: /root/secret.yaml}
- {name: by-repository, chart: shop, version: 1.0.0, repository: "http://alice:$(marker chart-repository)@127.0.0.1:8080/repository", valuesFiles: [/root/values.yaml]}
- {name: by-url, version: 1.0.0, chart: "http://alice:$(marker chart-url)@127.0.0.1:8080/url/shop-1.0.0.tgz", valuesFiles: [/root/values.yaml]}
END
}

# Notes the keys and tokens that exist now.
mark_keys() {
    local name
    for name in ca sa apiserver etcd/ca etcd/server; do sed -n 3p $PKI/$name.key | mark "key-of-${name/\//-}"; done
    awk '/client-key-data/ { print $2 }' $KUBECONFIG | base64 -d | sed -n 3p | mark key-of-administrator
    grep -o '[A-Za-z0-9+/]\{43\}=' $KEYS | head -1 | mark key-of-encryption
}

# spellings KIND: the marker, and its three forms within base64.
spellings() {
    local shift
    cat $SWEEP/markers/$1
    for shift in '' a aa; do echo "$shift$(<$SWEEP/markers/$1)" | base64 -w0 | sed 's/^....//; s/........$/\n/'; done
}
# search PLACE EXCEPTED COMMAND...: runs the command with a file of patterns as its input, for each kind of secret that does not match EXCEPTED.
# The command prints where it finds one, and that is noted as a leak.
search() {
    local place=$1 excepted=$2 kind; shift 2
    for kind in $(ls $SWEEP/markers | grep -Ev "$excepted"); do
        spellings $kind | { "$@" || true; } | sed "s|^|$kind is in $place: |" >>$SWEEP/leaks
    done
}
# search_text PLACE EXCEPTED: searches the input, which must not be empty.
search_text() { cat >$SWEEP/text; [ -s $SWEEP/text ]; search "$1" "$2" grep -aFom1 -f - $SWEEP/text; }

# Searches all that a user without root can read on this host, and all that was recorded here.
sweep_host() {
    setpriv --reuid=65534 --regid=65534 --clear-groups find /etc /var /run /tmp /opt /srv /home /usr/local -type f -readable -size -20M -print0 \
        2>/dev/null >$SWEEP/readable || true
    grep -qz /etc/passwd $SWEEP/readable
    search 'a readable file' '^$' search_files $SWEEP/readable
    { systemctl show '*'; journalctl --no-pager --output cat; find /var/log -type f -exec cat {} +; } | search_text 'a unit or a log' '^$'
    cat $SWEEP/command-lines $SWEEP/calls | search_text 'a command line' '^$'
    search_text 'the output' '^$' <$SWEEP/output
}
# search_files LIST: prints those of the listed files that have a pattern of the input.
search_files() { cat >$SWEEP/patterns; xargs -0 grep -aFlsf $SWEEP/patterns <"$1"; }
sweep_objects() {
    k get -A -o yaml "$(k api-resources --verbs=list -o name | grep -vx secrets | paste -sd,)" | search_text 'an object' '^$'
    k get -A -o yaml secrets | search_text 'a Secret' '^value-|^token$'
}
# The user has written some passwords into the cluster file itself.
sweep_git() { git init -q --template= .; git add -A; git ls-files -z | xargs -0 cat | search_text Git '^chart-|^in-file-'; }
# Searches a host that has left its cluster, as root. People's own files are in /root and in the checkout.
sweep_removed_host() {
    find /etc /var /run /tmp /opt /srv /usr/local -type f -not -path '/var/lib/containerd/*' -not -path "$CHECKOUT/*" -print0 >$SWEEP/all 2>/dev/null || true
    grep -qz /etc/shadow $SWEEP/all
    search 'a file of the removed host' '^$' search_files $SWEEP/all
    printf '%s\n' /registry/secrets/default/ 'BEGIN RSA PRIVATE KEY-----' 'BEGIN EC PRIVATE KEY-----' client-key-data: |
        { search_files $SWEEP/all || true; } | grep -Ev '/kubewright(-[0-9a-f]{64})?$' | sed 's/^/a key or a copy of etcd is in /' >>$SWEEP/leaks
}
nothing_leaks() { cat $SWEEP/leaks; [ ! -s $SWEEP/leaks ]; }
