//! The test cases: machines on which a container runtime is already installed.

/// A machine with a runtime.
pub struct Case {
    /// Its name on the command line.
    pub name: &'static str,
    /// The Debian packages that install the runtime.
    pub packages: &'static [&'static str],
    /// The programs that Debian has no package for.
    pub programs: &'static [&'static str],
    /// The script that configures the runtime as its administrator might have.
    pub base: &'static str,
    /// Succeeds if the runtime is the one that was there before.
    pub is_kept: &'static str,
    /// Whether the node uses a second runtime.
    pub has_second: bool,
    /// The socket to name in the configuration, if several runtimes are listening.
    pub socket: Option<&'static str>,
    /// The commands that must work on the node.
    pub talk: &'static str,
}

const CONTAINERD: &str = "test \"$(readlink /proc/$(systemctl show --property MainPID --value containerd)/exe)\" = \
                          /usr/bin/containerd";

const LOGS: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf --namespace kube-system logs etcd-node | \
                    grep --quiet 'ready to serve client requests'";
/// Reads a Pod's log, and executes a command in it.
const TALK: &str = "set -e; export KUBECONFIG=/etc/kubernetes/admin.conf
    kubectl --namespace kube-system logs etcd-node | grep --quiet 'ready to serve client requests'
    kubectl --namespace kube-system exec etcd-node -- etcdctl version";

pub const CASES: [Case; 6] = [
    Case {
        name: "containerd",
        packages: &["containerd"],
        programs: &[],
        base: "systemctl is-active containerd",
        is_kept: CONTAINERD,
        has_second: false,
        socket: None,
        talk: TALK,
    },
    // Image-based systems keep the configuration in a read-only place.
    Case {
        name: "image",
        packages: &["containerd"],
        programs: &[],
        base: "set -e; mkdir -p /usr/share/containerd /etc/systemd/system/containerd.service.d
               printf 'version = 2\\noom_score = -999\\n' >/usr/share/containerd/config.toml
               printf '[Service]\\nEnvironment=CONTAINERD_CONFIG=/usr/share/containerd/config.toml\\nExecStart=\\n\
                       ExecStart=/usr/bin/containerd --config ${CONTAINERD_CONFIG}\\n' \
                   >/etc/systemd/system/containerd.service.d/10-image.conf
               systemctl daemon-reload; systemctl restart containerd",
        is_kept: CONTAINERD,
        has_second: false,
        socket: None,
        talk: TALK,
    },
    // Docker's own packages disable containerd's CRI plugin.
    Case {
        name: "docker",
        packages: &["docker.io"],
        programs: &[],
        base: "mkdir -p /etc/containerd && echo 'disabled_plugins = [\"cri\"]' >/etc/containerd/config.toml && \
               systemctl restart containerd docker && docker info",
        is_kept: CONTAINERD,
        has_second: false,
        socket: None,
        talk: TALK,
    },
    Case {
        name: "second",
        packages: &["containerd"],
        programs: &[],
        base: "systemctl is-active containerd",
        is_kept: CONTAINERD,
        has_second: true,
        socket: None,
        talk: TALK,
    },
    // Podman loads the images for CRI-O, because both use the same image store.
    Case {
        name: "cri-o",
        packages: &["netavark", "podman", "runc"],
        programs: &["crio", "pinns"],
        base: include_str!("cri-o.sh"),
        is_kept: "systemctl is-active crio",
        has_second: false,
        socket: None,
        talk: TALK,
    },
    Case {
        name: "cri-dockerd",
        packages: &["docker.io"],
        programs: &["cri-dockerd"],
        base: include_str!("cri-dockerd.sh"),
        // Docker leaves a mount behind for the containers in the host's network.
        is_kept: "umount /run/docker/netns/default; systemctl is-active docker cri-docker",
        has_second: false,
        socket: Some("unix:///var/run/cri-dockerd.sock"),
        // `exec` is not tested: cri-dockerd's URLs for it lack the `http:` that current kubelets need.
        talk: LOGS,
    },
];
