#cloud-config
# A further node of a cluster. Set url and sha256, and replace the line that begins with "kubewright join".
runcmd:
  - |
    set -eu
    # Where you keep the archive with the program, and its line in SHA256SUMS.
    url=''
    sha256=''
    test -n "$url" && test -n "$sha256"
    curl --fail --silent --show-error --location --retry 5 --output /tmp/kubewright.tar.gz "$url"
    echo "$sha256  /tmp/kubewright.tar.gz" | sha256sum --check --quiet
    tar --extract --file /tmp/kubewright.tar.gz --directory /usr/local/bin --strip-components 1 --wildcards '*/kubewright'
    kubewright node prepare --kubernetes-version v1.38.0
    kubewright join 10.0.0.11:6443 --token abcdef.SECRET --discovery-token-ca-cert-hash sha256:...
