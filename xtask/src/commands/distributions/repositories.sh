# Creates repositories like those of a distribution and of Kubernetes. Their packages have the real names and contents.
# Arguments: nfpm, the output directory, the formats, crictl or an empty word, and then for each release of Kubernetes its version
# without the "v", the root file system of its nodes, and its kubeadm.
set -eu
nfpm=$1 result=$2 formats=$3 crictl=$4
drop_in=usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf
shift 4
command -v rpmsign dpkg-scanpackages gpg >/dev/null || apt-get install --assume-yes --quiet rpm dpkg-dev gpg >/dev/null
mkdir -p "$result"
export GNUPGHOME="$result/.keys"
mkdir -m 700 "$GNUPGHOME"
trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME" "$result"/*.yaml "$result"/containerd.*' EXIT
gpg --batch --quiet --passphrase '' --quick-generate-key 'Packages <packages@example.com>' rsa3072 sign never
gpg --armor --export >"$result/key.asc"

# Builds one package. Arguments: its name, its directory, its format. The list of contents comes from standard input.
package() {
    mkdir -p "$result/$2"
    { printf 'name: %s\nversion: %s\nrelease: 1.1\narch: amd64\nmaintainer: Packages <packages@example.com>\n' "$1" "$version"
      printf 'description: %s, for tests\ndeb: {compression: zstd}\nrpm: {compression: zstd}\n' "$1"; cat; } >"$result/$1.yaml"
    "$nfpm" package --packager "$3" --config "$result/$1.yaml" --target "$result/$2" >/dev/null
}

# Builds the packages of one release in one format.
kubernetes() {
    place=kubernetes/v${version%.*}/$format
    package kubelet "$place" "$format" <<END
contents:
  - {src: $layer/usr/bin/kubelet, dst: /usr/bin/kubelet}
  - {src: $layer/usr/lib/systemd/system/kubelet.service, dst: /usr/lib/systemd/system/kubelet.service}
END
    package kubectl "$place" "$format" <<END
contents:
  - {src: $layer/usr/bin/kubectl, dst: /usr/bin/kubectl}
END
    package kubeadm "$place" "$format" <<END
contents:
  - {src: $kubeadm, dst: /usr/bin/kubeadm}
  - {src: $layer/$drop_in, dst: /$drop_in}
END
    [ -z "$crictl" ] || package cri-tools "$place" "$format" <<END
contents:
  - {src: $crictl, dst: /usr/bin/crictl}
END
    package kubernetes-cni "$place" "$format" <<END
contents:
  - {src: $layer/opt/cni/bin/, dst: /opt/cni/bin, type: tree}
END
}

while [ $# -gt 0 ]; do
    version=$1 layer=$2 kubeadm=$3
    shift 3
    for format in $formats; do kubernetes; done
done

# The container runtime is that of the last release.
sed 's|/usr/local/bin|/usr/bin|' "$layer/usr/lib/systemd/system/containerd.service" >"$result/containerd.service"
# These are the containerd configurations of Debian's package and of Docker's.
printf 'version = 2\n\n[plugins]\n  [plugins."io.containerd.grpc.v1.cri"]\n    [plugins."io.containerd.grpc.v1.cri".cni]\n      bin_dir = "/usr/lib/cni"\n      conf_dir = "/etc/cni/net.d"\n' >"$result/containerd.deb.toml"
printf '# Configured by Docker.\n\ndisabled_plugins = ["cri"]\n\n#root = "/var/lib/containerd"\n' >"$result/containerd.rpm.toml"
printf '#!/bin/sh\nsystemctl daemon-reload\nsystemctl enable --now containerd\n' >"$result/containerd.start"
printf '#!/bin/sh\nsystemctl disable --now containerd || true\n' >"$result/containerd.stop"

for format in $formats; do
    name=containerd
    [ "$format" = deb ] || name=containerd.io
    {
        echo contents:
        for program in containerd containerd-shim-runc-v2 ctr runc; do
            echo "  - {src: $layer/usr/local/bin/$program, dst: /usr/bin/$program}"
        done
        echo "  - {src: $result/containerd.service, dst: /usr/lib/systemd/system/containerd.service}"
        echo "  - {src: $result/containerd.$format.toml, dst: /etc/containerd/config.toml, type: config}"
        # Debian and its derivatives start a service when its package is installed.
        [ "$format" = rpm ] || echo "scripts: {postinstall: $result/containerd.start, preremove: $result/containerd.stop}"
    } | package "$name" "distribution/$format" "$format"
done

for directory in "$result"/kubernetes/*/deb "$result/distribution/deb"; do
    cd "$directory"
    dpkg-scanpackages --multiversion . >Packages 2>/dev/null
    {
        printf 'Origin: Tests\nSuite: stable\nDate: %s\nSHA256:\n' "$(LC_ALL=C date -u '+%a, %d %b %Y %H:%M:%S UTC')"
        printf ' %s %s Packages\n' "$(sha256sum Packages | cut -d' ' -f1)" "$(stat -c%s Packages)"
    } >Release
    gpg --batch --quiet --clearsign --output InRelease Release
    cp "$result/key.asc" Release.key
done
[ "$formats" = deb ] ||
    rpmsign --define "__gpg $(command -v gpg)" --define '_gpg_name packages@example.com' --addsign "$result"/kubernetes/*/rpm/*.rpm >/dev/null
