//! The table of faults that are injected into upgrades.

/// Something that is wrong while an upgrade runs.
pub struct Fault {
    pub name: &'static str,
    /// The script that causes the fault on the machine.
    pub inject: &'static str,
    /// The script that removes the fault.
    pub repair: &'static str,
    /// Flags of the upgrade.
    pub flags: &'static [&'static str],
    /// Text that the error must contain.
    pub says: &'static [&'static str],
}

const PATCHES: &[&str] = &["--patches", "/root/patches"];

/// After each of these faults, the node must end up on the earlier version without manual help.
pub const FAULTS: &[Fault] = &[
    Fault {
        name: "kube-apiserver exits again and again",
        inject: "mkdir -p /root/patches && echo '[{\"op\":\"add\",\"path\":\"/spec/containers/0/command/-\",\"value\":\
                 \"--audit-policy-file=/nowhere\"}]' >/root/patches/kube-apiserver+json.json",
        repair: "rm -r /root/patches",
        flags: PATCHES,
        says: &["kube-apiserver", "/nowhere"],
    },
    Fault {
        name: "etcd exits again and again",
        inject: "mkdir -p /root/patches && echo '[{\"op\":\"add\",\"path\":\"/spec/containers/0/command/-\",\"value\":\
                 \"--listen-metrics-urls=http://192.0.2.1:2381\"}]' >/root/patches/etcd+json.json",
        repair: "rm -r /root/patches",
        flags: PATCHES,
        says: &["etcd", "192.0.2.1:2381"],
    },
    Fault {
        name: "the new version has removed an argument",
        inject: "mkdir -p /root/patches && echo '[{\"op\":\"add\",\"path\":\"/spec/containers/0/command/-\",\"value\":\
                 \"--gone=1\"}]' >/root/patches/kube-scheduler+json.json",
        repair: "rm -r /root/patches",
        flags: PATCHES,
        says: &["upgrade.arguments", "unknown flag: --gone"],
    },
    Fault {
        name: "an image has no program that runs on this host",
        inject: concat!(
            "ctr -n k8s.io images tag registry.k8s.io/kube-controller-manager:",
            upstream::newest!(),
            " docker.io/library/kept:1 && \
                 ctr -n k8s.io images tag --force registry.k8s.io/pause:3.10.2 registry.k8s.io/kube-controller-manager:",
            upstream::newest!()
        ),
        repair: concat!(
            "ctr -n k8s.io images tag --force docker.io/library/kept:1 registry.k8s.io/kube-controller-manager:",
            upstream::newest!()
        ),
        flags: &[],
        says: &["upgrade.arguments", "kube-controller-manager"],
    },
    Fault {
        name: "the disk is full",
        inject: "mkdir -p /etc/kubernetes/tmp && mount -t tmpfs -o size=4k tmpfs /etc/kubernetes/tmp",
        repair: "umount /etc/kubernetes/tmp",
        flags: &["--ignore-preflight-errors=DiskSpace"],
        says: &["no space left on device"],
    },
];
