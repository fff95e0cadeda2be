//! Restores a cluster on a fresh machine from only a snapshot and its keys.
//!
//! This module installs etcd's data and the saved files. `init` then starts the saved manifests (`kubeadm/src/init/restored`).

use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::{Source, Unverified};
use host::ShellWord;
use kubeadm::Context;
use kubeadm::config::newer_cluster;
use kubeadm::context::finding::CheckName;
use kubeadm::control_plane::hardened;
use kubeadm::observed::restored::CONFIGURATION;
use kubeadm::preflight::Check;
use kubeadm::situation::{Operation, Permit};

use super::{
    BackupContents, ControlPlane, EmptyHostPlan, Making, RestoreError, RestoreRequest, Restored, rebuild,
};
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
    /// Whether `init` needs `--hardened`. It does only for a backup without manifests, as those of the first release.
    pub hardened: bool,
    /// The preflight check that would reject the existing etcd data; `None` if etcd is external.
    pub ignored: Option<CheckName>,
    /// Files that components read but that are missing on this machine.
    pub missing: Vec<PathBuf>,
    /// The new endpoint, as `host:port`, if the former one was the lost node's own address.
    pub moved_endpoint: Option<String>,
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
    let files = sealed::open_with_node_files(host, &keys.sealed, &sealed::read_key(host, &keys.key)?)?;
    let backup = BackupContents::new(context, snapshot.contents.clone(), files)?;
    let plan = EmptyHostPlan::decide(context, &backup, source, request.node.clone()).await?;
    newer_cluster::warn(context, &plan.config.cluster.kubernetes_version);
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
    plan.install(context, &backup)?;
    let data_check = |directory: &Path| Check::DirectoryFree { path: directory.display().to_string() }.name();
    let next = Next {
        configuration: CONFIGURATION.into(),
        hardened: backup.manifest(Component::KubeApiServer).is_none()
            && hardened::is_in(&plan.config.cluster),
        ignored: plan.configured_data.as_deref().map(data_check),
        missing: plan.mounts.0.keys().filter(|path| !host.exists(path)).cloned().collect(),
        moved_endpoint: plan.moved_endpoint,
    };
    let client_url = plan.member.map(|site| site.client_url).unwrap_or_default();
    Ok(Restored { revision, former, client_url, has_other_members: None, next: Some(next) })
}

/// What a reset keeps, such as newer keys, is set aside. A CA or a node belongs to a cluster that may still live.
fn refuse_other_files(context: Context<'_>, plan: &EmptyHostPlan<'_>) -> Result<(), RestoreError> {
    let is_node = context.host.exists(Path::new(KUBELET_KUBECONFIG));
    let authority = Path::new(&plan.config.cluster.certificates_dir).join("ca.crt");
    for file in plan.files.iter().filter(|file| is_node || file.path == authority) {
        if context.host.read(&file.path)?.is_some_and(|found| found != *file.content().expose()) {
            return Err(RestoreError::OtherFile { path: file.path.clone() });
        }
    }
    Ok(())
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
            moved_endpoint: None,
        };
        assert_eq!(
            next.command(),
            "kubewright init --config /etc/kubernetes/restored-cluster.yaml --hardened --ignore-preflight-errors \
             'DirAvailable--srv-my etcd'"
        );
    }
}
