# `conformance node` on a machine that is a node already. $1 is the program, and $2 the bundle.
set -eu
node() { "$1" conformance node --bundle "$2" --results "$(mktemp --directory)" "${@:3}"; }
fails_with() { ! node "${@:2}" >/root/said 2>&1 && grep -q -- "$1" /root/said || { cat /root/said; exit 1; }; }
state() { ctr --namespace k8s.io images list --quiet; ctr --namespace k8s.io containers list --quiet; pgrep -x kubelet; }
ONE=(--mode full --focus 'Pods should be submitted and removed')
state >/root/before

echo "a good machine passes"
node "$@" "${ONE[@]}"

echo "only conformance tests can be selected"
fails_with conformance.selection "$@" --mode full --focus 'Serial.*Disruptive.*Eviction'

echo "a machine without containerd is refused"
mv /etc/containerd/config.toml /root/
fails_with conformance.runtime "$@" "${ONE[@]}"

echo "a machine whose runtime cannot start containers fails"
sed "s|BinaryName = .*|BinaryName = '/bin/false'|" /root/config.toml >/etc/containerd/config.toml
fails_with 'failed' "$@" "${ONE[@]}"
mv /root/config.toml /etc/containerd/

echo "images, containers and the kubelet of the node are as before"
state | diff /root/before -
