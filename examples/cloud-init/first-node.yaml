#cloud-config
# The first control-plane node of a cluster. Set url and sha256.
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
    # Everything that is printed here goes to a log, so no token is.
    kubewright init --network flannel --skip-token-print
