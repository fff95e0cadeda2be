//! The test cases: machines on which a container runtime is already installed.

/// A machine with a runtime.
pub struct Case {
    /// Its name on the command line.
    pub name: &'static str,
    /// The Debian packages that install the runtime.
    pub packages: &'static [&'static str],
    /// The script that configures the runtime as its administrator might have.
    pub base: &'static str,
    /// Whether the node uses a second runtime.
    pub has_second: bool,
}

pub const CASES: [Case; 4] = [
    Case {
        name: "containerd",
        packages: &["containerd"],
        base: "systemctl is-active containerd",
        has_second: false,
    },
    // Image-based systems keep the configuration in a read-only place.
    Case {
        name: "image",
        packages: &["containerd"],
        base: "set -e; mkdir -p /usr/share/containerd /etc/systemd/system/containerd.service.d
               printf 'version = 2\\noom_score = -999\\n' >/usr/share/containerd/config.toml
               printf '[Service]\\nEnvironment=CONTAINERD_CONFIG=/usr/share/containerd/config.toml\\nExecStart=\\n\
                       ExecStart=/usr/bin/containerd --config ${CONTAINERD_CONFIG}\\n' \
                   >/etc/systemd/system/containerd.service.d/10-image.conf
               systemctl daemon-reload; systemctl restart containerd",
        has_second: false,
    },
    // Docker's own packages disable containerd's CRI plugin.
    Case {
        name: "docker",
        packages: &["docker.io"],
        base: "mkdir -p /etc/containerd && echo 'disabled_plugins = [\"cri\"]' >/etc/containerd/config.toml && \
               systemctl restart containerd docker && docker info",
        has_second: false,
    },
    Case {
        name: "second",
        packages: &["containerd"],
        base: "systemctl is-active containerd",
        has_second: true,
    },
];
