# Makes a repository with a package of a release of Debian, and what it needs, for machines without a network.
# Arguments: the tree of such a machine, the name of the release, the directory that gets the repository, the package.
# With a fifth, `security`, the package comes from the security updates.
set -eu
tree=$1 suite=$2 result=$3 package=$4
command -v dpkg-scanpackages >/dev/null || apt-get install --assume-yes --quiet dpkg-dev >/dev/null
rm -rf "$result"
mkdir -p "$result" "$result.apt/lists/partial" "$result.apt/archives/partial"
# apt reads the keyring as an unprivileged user, who may not reach the tree.
keyring=$(mktemp --suffix .gpg)
trap 'rm -rf "$result.apt" "$keyring"' EXIT
mirror=$(apt-get indextargets --format '$(CREATED_BY) $(COMPONENT) $(RELEASE) $(REPO_URI)' |
    sed -n 's/^Packages main bookworm //p' | head -n 1)
key=$tree/usr/share/keyrings/debian-archive-keyring
[ -e "$key.gpg" ] && key=$key.gpg || key=$key.pgp
install -m 644 "$key" "$keyring"
echo "deb [signed-by=$keyring] ${mirror:-http://deb.debian.org/debian} $suite main" >"$result.apt/sources.list"
[ "${5:-}" != security ] || sed -i "p; s|/* $suite main|-security $suite-security main|" "$result.apt/sources.list"
apt() {
    apt-get --quiet --assume-yes -o Dir::Etc::sourcelist="$result.apt/sources.list" -o Dir::Etc::sourceparts=- \
        -o Dir::State::lists="$result.apt/lists" -o Dir::State::status="$tree/var/lib/dpkg/status" \
        -o Dir::Cache::archives="$result.apt/archives" -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= "$@" >&2
}
apt update
apt install --download-only --no-install-recommends "$package"
cp "$result.apt"/archives/*.deb "$result"
cd "$result"
dpkg-scanpackages --multiversion . >Packages 2>/dev/null
