# Creates thin hosts: each has only a network namespace, an overlay of this machine, and sshd.
# hosts.sh NUMBER
set -e
cd "$(dirname "$0")"
ip link add hosts type bridge
ip address add 10.99.0.1/16 dev hosts
ip link set hosts up
for number in $(seq "$1"); do
    name=t$number
    ip netns add "$name"
    ip link add "v$number" type veth peer name eth0 netns "$name"
    ip link set "v$number" master hosts up
    ip -n "$name" link set lo up
    ip -n "$name" link set eth0 up
    ip -n "$name" address add "10.99.1.$number/16" dev eth0
    ip -n "$name" route add default via 10.99.0.1
    mkdir -p "$name/upper/etc" "$name/work" "$name/root"
    printf '%032x\n' "$number" >"$name/upper/etc/machine-id"
    ip netns exec "$name" unshare --mount --uts sh host.sh "$name" >"$name/log" 2>&1 &
done
