# Functions for files that others have put on a host. Their names contain `canary`. The prelude reads them.

# canary FILE...
canary() { for file; do mkdir -p "${file%/*}"; echo $RANDOM >"$file"; done; }
# hold FILE: keeps it open, until `systemctl stop 'holder-*'`.
hold() { systemd-run --unit "holder-$RANDOM" --property "StandardInput=file:$1" --property Type=exec sleep infinity; }
# The files with their contents, and those that are open.
canaries() {
    find /etc/kubernetes /var/lib/kubelet/ /var/lib/etcd /srv -name '*canary*' -printf '%p %y %m %U:%G %l %T@\n' -type f -exec cksum {} \; 2>/dev/null | sort
    readlink /proc/[0-9]*/fd/0 | sed -n /canary/p
}
# containerd can leave the mount of a container behind if the kubelet stops while it starts that container.
await_containers() { timeout 240 sh -c 'until pgrep -x kube-proxy && { ! pgrep -x etcd || [ $(pgrep -cx coredns) = 2 ]; }; do sleep 1; done' >/dev/null; }
# leaves_alone SCRIPT PATH...: after the script has made a node, `undo` and `reset` name these paths, keep all canaries, and restore the rest.
leaves_alone() {
    for verb in undo reset; do
        (host_state; canaries) >before; eval "$1"; await_containers; canaries >kept
        kubewright $verb --force &>printed || { cat printed; return 1; }
        says printed "${@:2}"; canaries | diff kept -
        find /etc/kubernetes /var/lib -name late-canary -delete; (host_state; canaries) | diff before -
    done
}
