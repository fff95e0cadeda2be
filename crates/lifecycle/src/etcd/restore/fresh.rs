//! Restores a cluster on a fresh machine from only a snapshot and its keys.
//!
//! This module installs only the etcd data and the files that cannot be recreated. `init` then does the rest, with the
//! configuration from the snapshot.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::{Source, Unverified};
use host::files::FileSpec;
use host::{HostError, KeepTop, ShellWord};
use kubeadm::Context;
use kubeadm::actions::host::former_copy;
use kubeadm::config::newer_cluster;
use kubeadm::context::finding::CheckName;
use kubeadm::control_plane::hardened;
use kubeadm::observed::restored;
use kubeadm::observed::restored::{CONFIGURATION, Workloads};
use kubeadm::preflight::Check;
use kubeadm::situation::{Operation, Permit};

use super::{
    BackupContents, ControlPlane, EmptyHostPlan, Making, MountSource, RestoreError, RestoreRequest, Restored,
    rebuild,
};
use crate::etcd::restore_notes::RestoreNotes;
use crate::etcd::snapshot::sealed;

/// The certificates and keys that were saved with a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeptKeys {
    /// The encrypted file next to the snapshot.
    pub sealed: PathBuf,
    /// The file with the decryption key.
    pub key: PathBuf,
}

/// The options with which `init` builds the control plane on the restored data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Next {
    /// The file with the cluster's configuration.
    pub configuration: PathBuf,
    /// Whether the cluster was created with `--hardened`.
    pub hardened: bool,
    /// The preflight check that would reject the existing etcd data; `None` if etcd is external.
    pub ignored: Option<CheckName>,
    /// Files that components read but that are missing on this machine.
    pub missing: Vec<PathBuf>,
}

impl Next {
    /// Returns the `init` command for the user to copy.
    pub fn command(&self) -> String {
        let hardened = if self.hardened { " --hardened" } else { "" };
        let ignored =
            self.ignored.as_ref().map(|it| format!(" --ignore-preflight-errors {}", ShellWord::new(&it.0)));
        format!(
            "kubewright init --config {}{hardened}{}",
            ShellWord::of(&self.configuration),
            ignored.unwrap_or_default()
        )
    }
}

pub(super) async fn restore(
    context: Context<'_>,
    request: &RestoreRequest<'_>,
    source: &Source<'_>,
    snapshot: Unverified<'_>,
) -> Result<Restored, RestoreError> {
    let host = context.host;
    let keys = request.keys.as_ref().ok_or(RestoreError::NoKeys)?;
    let files = sealed::open(host, &keys.sealed, &sealed::read_key(host, &keys.key)?)?;
    let backup = BackupContents::new(context, snapshot.contents.clone(), files)?;
    let plan = EmptyHostPlan::decide(context, &backup, source, request.node.clone()).await?;
    newer_cluster::warn(context, &plan.cluster.kubernetes_version);
    plan.ask_kms(context).await?;
    refuse_other_files(context, &plan)?;

    let (permit, revision) = (Permit::on_host(context, Operation::EtcdRestore)?, backup.database.revision);
    let former = match &plan.member {
        None => snapshot.verify().await.map(|_| None)?,
        Some(site) => {
            // Verify the hash while the data is being restored.
            let made = async |made: Making<'_>| {
                let (made, verified) = tokio::join!(made, snapshot.verify());
                verified?;
                made
            };
            rebuild(context, &permit, site, (source, revision), ControlPlane::Planned, made, async || Ok(()))
                .await?
        }
    };
    install_files(context, &backup, &plan)?;
    let data_check = |directory: &Path| Check::DirectoryFree { path: directory.display().to_string() }.name();
    let next = Next {
        configuration: CONFIGURATION.into(),
        hardened: hardened::is_in(&plan.cluster),
        ignored: plan.configured_data.as_deref().map(data_check),
        missing: plan.mounts.0.keys().filter(|path| !host.exists(path)).cloned().collect(),
    };
    let client_url = plan.member.map(|site| site.client_url).unwrap_or_default();
    Ok(Restored { revision, former, client_url, has_other_members: None, next: Some(next) })
}

/// What a reset keeps, such as newer keys, is set aside. A CA or a node belongs to a cluster that may still live.
fn refuse_other_files(context: Context<'_>, plan: &EmptyHostPlan<'_>) -> Result<(), RestoreError> {
    let is_node = context.host.exists(Path::new(KUBELET_KUBECONFIG));
    let authority = Path::new(&plan.cluster.certificates_dir).join("ca.crt");
    for file in plan.files.iter().filter(|file| is_node || file.path == authority) {
        if context.host.read(&file.path)?.is_some_and(|found| found != *file.content().expose()) {
            return Err(RestoreError::OtherFile { path: file.path.clone() });
        }
    }
    Ok(())
}

fn install_files(
    context: Context<'_>,
    backup: &BackupContents<'_>,
    plan: &EmptyHostPlan<'_>,
) -> Result<(), HostError> {
    let host = context.host;
    host.create_directories(context.state_directory, 0o700)?;
    host.remove_tree(&context.state_directory.join(restored::MANIFESTS), KeepTop::Remove)?;
    for file in &plan.files {
        if let Some(directory) = file.path.parent() {
            host.create_directories(directory, 0o755)?;
        }
        former_copy::keep(host, context.reporter, &file.path, file.content().expose())?;
        host.write_file(&FileSpec::new(&file.path, file.mode(), file.content().expose()))?;
    }
    for directory in
        plan.mounts.with_source(MountSource::EmptyDirectory).filter(|directory| !host.exists(directory))
    {
        host.create_directories(directory, 0o700)?;
    }
    for file in plan.mounts.with_source(MountSource::EmptyFile).filter(|file| !host.exists(file)) {
        host.create_directories(file.parent().unwrap_or(file), 0o700)?;
        host.write_file(&FileSpec::new(file, 0o600, &[]))?;
    }
    order_workloads(context)?;
    host.write_file(&FileSpec::new(Path::new(CONFIGURATION), 0o600, plan.configuration.as_bytes()))?;
    if backup.manifest(Component::KubeApiServer).is_some() {
        let path = restored::saved_configuration(context);
        host.write_file(&FileSpec::new(&path, 0o600, plan.stored_cluster.as_bytes()))?;
    }
    Ok(())
}

/// Tells `init` whether to hold the workloads. Only the record of a `cluster restore --practice` asks for that.
fn order_workloads(context: Context<'_>) -> Result<(), HostError> {
    let is_practice = RestoreNotes::observe(context).record.is_some_and(|record| record.is_practice);
    let word = if is_practice { Workloads::Hold } else { Workloads::Start }.word();
    context.host.create_directories(&context.state_directory.join(restored::MANIFESTS), 0o700)?;
    context.host.write_file(&FileSpec::new(&restored::workloads_order(context), 0o600, word.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hardened_cluster_with_other_data_comes_back_by_the_command() {
        let next = Next {
            configuration: CONFIGURATION.into(),
            hardened: true,
            ignored: Some(Check::DirectoryFree { path: "/srv/my etcd".into() }.name()),
            missing: Vec::new(),
        };
        assert_eq!(
            next.command(),
            "kubewright init --config /etc/kubernetes/restored-cluster.yaml --hardened --ignore-preflight-errors \
             'DirAvailable--srv-my etcd'"
        );
    }
}
