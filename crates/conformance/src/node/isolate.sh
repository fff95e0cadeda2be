# Sets up a second node beside any that runs on this machine, and runs a command in it. The script runs in its own mount,
# network and PID namespaces, so nothing is left when it exits.
# Arguments: the scratch directory, and the command. `$places` lists the directories to hide behind empty ones.
set -eu
cd "$1"
shift
mount --make-rprivate /
# Mount the scratch directory elsewhere, because it may be below a hidden one.
mkdir -p /run/kubewright-conformance
mount --bind . /run/kubewright-conformance
cd /run/kubewright-conformance
for path in $places; do
    mkdir -p "hidden$path" "$path"
    mount --bind "hidden$path" "$path"
done

# A kubelet needs an address and a default route. Pods can reach only each other and this node.
ip link set lo up
ip link add eth0 type veth peer name gateway
ip address add 10.99.0.1/24 dev eth0
ip link set eth0 up
ip link set gateway up
ip route add default via 10.99.0.2 dev eth0
cp cni.conflist /etc/cni/net.d/10-conformance.conflist

# The cgroups of Pods are created below a separate one.
for mount in $(awk '$3 ~ /^cgroup2?$/ { print $2 }' /proc/mounts); do
    mkdir -p "$mount/kubewright-conformance"
done

# With systemd-run the tests would start their kubelet outside of these namespaces.
mkdir bin
for program in /usr/local/sbin/* /usr/local/bin/* /usr/sbin/* /usr/bin/* /sbin/* /bin/* /opt/bin/*; do
    name=${program##*/}
    case $name in systemd-run | '*') ;; *) [ -e "bin/$name" ] || ln -s "$program" "bin/$name" ;; esac
done
for program in kubelet e2e_node.test; do
    ln -f -s "$PWD/programs/$program" "bin/$program"
done

# Use the cgroupfs driver, because systemd does not know the cgroups that are created here.
if [ -e /etc/containerd/config.toml ]; then
    sed 's/\(SystemdCgroup *= *\)true/\1false/' /etc/containerd/config.toml
else
    echo 'version = 2'
fi >containerd.toml
containerd --config containerd.toml >containerd.log 2>&1 &
tries=0
until ctr version >/dev/null 2>&1; do
    tries=$((tries + 1))
    [ $tries -lt 300 ] || { tail -n 3 containerd.log >&2; exit 3; }
    sleep 0.1
done
for archive in images/*; do
    ctr --namespace k8s.io images import --no-unpack "$archive" >>images.log 2>&1
done
exec "$@"
