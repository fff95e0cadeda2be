//! The steps of a reset, in order.

use std::path::{Path, PathBuf};

use cluster::api::System;
use cluster::api::internal::ResetConfiguration;
use cluster::artifacts::ca_rotation::{FORMER_ROOTS_FILE, SIGNER_FILE, STATE_FILE};
use cluster::artifacts::layout::{CERTIFICATES_DIR, KUBELET_DIR, KUBERNETES_DIR};

use super::change::ResetChange;
use super::facts::{EtcdData, ResetFacts};
use super::{unmount, warning};
use crate::context::event::{Notice, WarningPrefix};
use crate::plan::{Plan, Step};

/// The kubeconfigs, in the order in which kubeadm lists them.
const FILES: [&str; 6] = [
    "admin.conf",
    "super-admin.conf",
    "kubelet.conf",
    "bootstrap-kubelet.conf",
    "controller-manager.conf",
    "scheduler.conf",
];

/// What `init`, `join` and a rotation of CAs put into a certificate directory.
const CERTIFICATE_NAMES: &[&str] = &[
    "apiserver-etcd-client.crt",
    "apiserver-etcd-client.key",
    "apiserver-kubelet-client.crt",
    "apiserver-kubelet-client.key",
    "apiserver.crt",
    "apiserver.key",
    STATE_FILE,
    SIGNER_FILE,
    "ca.crt",
    "ca.key",
    "etcd",
    FORMER_ROOTS_FILE,
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
    "front-proxy-client.crt",
    "front-proxy-client.key",
    "sa.key",
    "sa.pub",
];

/// The manifests of `init` and `join`.
const MANIFEST_NAMES: &[&str] =
    &["etcd.yaml", "kube-apiserver.yaml", "kube-controller-manager.yaml", "kube-scheduler.yaml"];

/// The entries that the kubelet, `init`, `join` and `cluster apply` create in the kubelet's directory.
const KUBELET_NAMES: &[&str] = &[
    "*_state",
    "checkpoints",
    "config.yaml",
    "device-plugins",
    "image_manager",
    "instance-config.yaml",
    "kubeadm-flags.env",
    "kubewright",
    "pki",
    "plugins",
    "plugins_registry",
    "pod-resources",
    "pods",
    "pods-api",
    "usernamespaces",
];

/// Plans a reset. `copies` are the further files with data or keys, and `phases` returns whether a phase is selected.
pub(super) fn plan_reset(
    config: &ResetConfiguration,
    facts: &ResetFacts,
    copies: Vec<PathBuf>,
    phases: &dyn Fn(&str) -> bool,
) -> Plan<ResetChange> {
    let mut steps = Vec::new();
    if phases("remove-etcd-member") && facts.etcd_data != EtcdData::None {
        steps.push(remove_etcd(facts));
    }
    if phases("cleanup-node") {
        steps.extend(cleanup_node(config, facts, copies));
    }
    Plan { operation: "reset", steps }
}

fn remove_etcd(facts: &ResetFacts) -> Step<ResetChange> {
    let mut changes = Vec::new();
    if matches!(facts.etcd_data, EtcdData::Guessed(_) | EtcdData::Unknown) {
        changes.push(no_configuration());
    }
    match facts.etcd_data.directory() {
        None => changes.push(ResetChange::Tell(Notice::NoEtcdConfiguration.into())),
        Some(directory) => {
            if facts.cluster_known {
                changes.push(ResetChange::RemoveEtcdMember { data: directory.into() });
            }
            changes.push(ResetChange::EmptyEtcd { directory: directory.into() });
        }
    }
    if let EtcdData::Moved { configured, .. } = &facts.etcd_data {
        changes.push(ResetChange::EmptyEtcd { directory: configured.clone() });
    }
    Step { id: "remove-etcd-member/member".into(), phase: "remove-etcd-member", changes }
}

fn no_configuration() -> ResetChange {
    let message = "No kubeadm config, using etcd pod spec to get data directory";
    ResetChange::Tell(warning("removeetcdmember.go:105", message).into())
}

fn cleanup_node(
    config: &ResetConfiguration,
    facts: &ResetFacts,
    copies: Vec<PathBuf>,
) -> Vec<Step<ResetChange>> {
    const PHASE: &str = "cleanup-node";
    let inside = |name: &str| PathBuf::from(format!("{KUBERNETES_DIR}/{name}"));
    let changes =
        vec![ResetChange::WaitForStarts { cri_socket: facts.cri_socket.clone() }, ResetChange::StopKubelet];
    let mut steps = vec![Step { id: "cleanup-node/kubelet".into(), phase: PHASE, changes }];
    // DIFFERS: `kubewright` removes only what init, join and their components have created. kubeadm empties whole
    // directories, including an administrator's files.
    let of_ours = |names: &'static [&'static str]| facts.careful.then_some(names);
    let mut directories = vec![(inside("manifests"), of_ours(MANIFEST_NAMES))];
    let mut mounts = Vec::new();
    match &facts.kubelet_directory {
        // A dry run does not check whether the directory exists.
        _ if config.dry_run => mounts.push(ResetChange::Say(Notice::Unmounting(KUBELET_DIR.into()))),
        None => {
            let message = format!(
                "Skipping unmount of directories in {KUBELET_DIR:?}: lstat {KUBELET_DIR}: no such file or directory"
            );
            mounts.push(ResetChange::Tell(warning("cleanupnode.go:87", message).into()));
        }
        Some(directory) => {
            let flags = unmount::flags(&config.unmount_flags);
            mounts.push(ResetChange::Say(Notice::Unmounting(KUBELET_DIR.into())));
            mounts.push(ResetChange::UnmountBelow { directory: directory.clone(), flags });
            directories.push((directory.clone(), of_ours(KUBELET_NAMES)));
        }
    }
    steps.push(Step { id: "cleanup-node/mounts".into(), phase: PHASE, changes: mounts });
    let pods = ResetChange::RemovePods { cri_socket: facts.cri_socket.clone() };
    steps.push(Step::one("cleanup-node/pods", PHASE, pods));
    // Some copies are recognized by the CA and by `admin.conf`, so they go first: a killed reset finds them again.
    if !copies.is_empty() {
        let changes = copies.into_iter().map(ResetChange::RemoveCopy).collect();
        steps.push(Step { id: "cleanup-node/copies".into(), phase: PHASE, changes });
    }
    let certificates = &facts.certificates_directory;
    let chosen = certificates != Path::new(CERTIFICATES_DIR);
    let mut changes = Vec::new();
    if chosen {
        let message = format!("Cleaning a non-default certificates directory: {certificates:?}");
        let warning = warning("cleanupnode.go:113", message).prefixed(WarningPrefix::PhaseWarning("reset"));
        changes.push(ResetChange::Tell(warning.into()));
    }
    // DIFFERS: a non-default certificate directory may hold other files, so only those of init and join are removed.
    directories.push((certificates.clone(), (chosen || facts.careful).then_some(CERTIFICATE_NAMES)));
    if config.cleanup_tmp_dir {
        directories.push((inside("tmp"), None));
    }
    let listed = directories.iter().map(|(directory, _)| directory.clone()).collect();
    changes.push(ResetChange::Say(Notice::DeletingDirectories(listed)));
    changes.extend(directories.into_iter().map(|(directory, only)| ResetChange::Empty { directory, only }));
    steps.push(Step { id: "cleanup-node/directories".into(), phase: PHASE, changes });
    let files: Vec<PathBuf> = FILES.map(inside).into();
    let mut changes = vec![ResetChange::Say(Notice::DeletingFiles(files.clone()))];
    changes.extend(files.into_iter().map(ResetChange::Remove));
    changes.push(ResetChange::Sweep(KUBERNETES_DIR.into()));
    steps.push(Step { id: "cleanup-node/files".into(), phase: PHASE, changes });
    if facts.system == System::Windows {
        steps.push(Step::one("cleanup-node/service", PHASE, ResetChange::DefineService));
        if facts.careful {
            steps.push(Step::one("cleanup-node/earlier", PHASE, ResetChange::BringBack));
            steps.push(Step::one("cleanup-node/networks", PHASE, ResetChange::NameNetworks));
        }
        return steps;
    }
    if facts.rootless {
        steps.push(Step::one("cleanup-node/users", PHASE, ResetChange::RemoveUsers));
    }
    if facts.careful {
        steps.push(Step::one("cleanup-node/hardened", PHASE, ResetChange::RemoveAdditions));
        steps.push(Step::one("cleanup-node/rules", PHASE, ResetChange::RemoveRules));
        steps.push(Step::one("cleanup-node/cgroups", PHASE, ResetChange::RemoveCgroups));
        steps.push(Step::one("cleanup-node/earlier", PHASE, ResetChange::BringBack));
    }
    steps
}
