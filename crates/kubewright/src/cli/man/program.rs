//! The sections of the program's main manual page that are not in the help.

use kubeadm::{CalledAs, Difference};

/// The environment variables that the program reads.
pub const ENVIRONMENT: [(&str, &str); 5] = [
    (
        "KUBEWRIGHT_KUBEADM_VERSION",
        "kubeadm release to act as, such as 1.36. The flag --kubeadm-version takes precedence.",
    ),
    ("KUBECONFIG", "Kubeconfig files, separated by colons, for commands without --kubeconfig."),
    ("KUBEADM_INIT_DRYRUN_DIR", "Directory in which init --dry-run saves its files."),
    ("KUBEADM_JOIN_DRYRUN_DIR", "Directory in which join --dry-run saves its files."),
    (
        "HTTP_PROXY, HTTPS_PROXY, NO_PROXY",
        "Proxy settings, also passed on to the control plane. Lower-case names work as well.",
    ),
];

/// Exit statuses and what they mean.
pub fn exit_statuses(called_as: CalledAs) -> &'static [(&'static str, &'static str)] {
    if !called_as.does(Difference::HasExitStatuses) {
        return &[("0", "Success."), ("1", "The command failed.")];
    }
    &[
        ("0", "Success."),
        ("1", "The command failed for a reason that is not in this list."),
        ("2", "A preflight check failed; nothing was changed."),
        ("3", "The command line or the configuration is not valid; nothing was changed."),
        ("4", "The run was interrupted. Run the same command again to resume it."),
        ("5", "Another run is active on this host."),
        ("6", "A certificate, signature or digest could not be verified."),
        ("7", "Refused, because data or the quorum of etcd could be lost."),
        ("8", "A timeout expired."),
        ("9", "Nothing is wrong, but something is still to be done."),
        ("10", "Some hosts are done, and the others are named."),
        ("11", "'cluster plan --exit-code' has found changes or drift."),
    ]
}
