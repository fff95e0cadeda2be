//! Restores a cluster on a fresh machine from only a snapshot and its keys.
//!
//! This module installs only the etcd data and the files that cannot be recreated. `init` then does the rest, with the
//! configuration from the snapshot.

use std::path::{Path, PathBuf};

use cluster::api::StoredConfiguration;
use cluster::api::internal::ClusterConfiguration;
use cluster::artifacts::certificates::CERTIFICATES;
use cluster::etcd::snapshot::{Source, Unverified};
use host::files::FileSpec;
use host::{HostError, Observe, ShellWord};
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::config::load;
use kubeadm::context::finding::CheckName;
use kubeadm::context::lock;
use kubeadm::control_plane::hardened;
use kubeadm::observed::restored::CONFIGURATION;
use kubeadm::preflight::Check;

use super::{ControlPlane, Making, RestoreError, RestoreRequest, Restored, belongs, rebuild};
use crate::etcd::snapshot::{Kept, sealed};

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
    /// The preflight check that would reject the existing etcd data.
    pub ignored: CheckName,
    /// Files that components read but that are missing on this machine.
    pub missing: Vec<PathBuf>,
}

impl Next {
    /// Returns the `init` command for the user to copy.
    pub fn command(&self) -> String {
        let hardened = if self.hardened { " --hardened" } else { "" };
        let (configuration, ignored) = (ShellWord::of(&self.configuration), ShellWord::new(&self.ignored.0));
        format!("kubewright init --config {configuration}{hardened} --ignore-preflight-errors {ignored}")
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
    let kept = sealed::open(host, &keys.sealed, &sealed::read_key(host, &keys.key)?)?;
    let cluster = snapshot.contents.cluster_configuration().ok_or(RestoreError::NoConfiguration)?.to_owned();
    let configuration = snapshot.contents.configuration().ok_or(RestoreError::NoConfiguration)?;
    let stored = StoredConfiguration { cluster, ..StoredConfiguration::default() };
    let config = load::stored(context, &stored, &mut Vec::new()).map_err(RestoreError::Configuration)?;
    let site = EtcdMemberHost::planned(host, &config).ok_or(RestoreError::NoMember)?;
    belongs::readable(snapshot.contents.storage_version.as_deref(), &site.image)?;

    let certificates = Path::new(&config.cluster.certificates_dir);
    let needed: Vec<&Kept> = kept.iter().filter(|file| !is_made_anew(&file.path, certificates)).collect();
    if let Some(authority) = needed.iter().find(|file| file.path == certificates.join("ca.crt")) {
        belongs::same_cluster(&snapshot.contents, &authority.path, authority.content().expose())?;
    }
    for file in &needed {
        if host.read(&file.path)?.is_some_and(|found| found != *file.content().expose()) {
            return Err(RestoreError::OtherFile { path: file.path.clone() });
        }
    }
    super::keys::check_saved(context, source, &kept).await?;
    let _lock = lock::host_wide(context, "etcd restore")?;
    let (revision, configuration) = (snapshot.contents.revision, configuration.to_owned());
    // Verify the hash while the data is being restored.
    let made = async |made: Making<'_>| {
        let (made, verified) = tokio::join!(made, snapshot.verify());
        verified?;
        made
    };
    let former = rebuild(context, &site, source, ControlPlane::Planned, made, async || Ok(())).await?;
    for file in needed {
        if let Some(directory) = file.path.parent() {
            host.create_directories(directory, 0o755)?;
        }
        host.write_file(&FileSpec::new(&file.path, file.mode(), file.content().expose()))?;
    }
    host.write_file(&FileSpec::new(Path::new(CONFIGURATION), 0o600, configuration.as_bytes()))?;
    let next = next(host, &config.cluster, &site.directory)?;
    Ok(Restored { revision, former, client_url: site.client_url, next: Some(next) })
}

fn next(host: &dyn Observe, cluster: &ClusterConfiguration, data: &Path) -> Result<Next, HostError> {
    let hardened = hardened::is_in(cluster);
    Ok(Next {
        configuration: CONFIGURATION.into(),
        hardened,
        ignored: Check::DirectoryFree { path: data.display().to_string() }.name(),
        missing: missing(host, cluster, hardened)?,
    })
}

/// Whether the file is a component's certificate or key. These name the lost machine, so `init` recreates them.
fn is_made_anew(path: &Path, certificates: &Path) -> bool {
    let Ok(name) = path.strip_prefix(certificates) else { return false };
    let mut single = CERTIFICATES.iter().filter(|spec| spec.authority.is_some());
    single.any(|spec| ["crt", "key"].iter().any(|end| name == Path::new(spec.base_name).with_extension(end)))
}

/// Returns the missing host paths of volumes without which a Pod would not start.
fn missing(
    host: &dyn Observe,
    cluster: &ClusterConfiguration,
    hardened: bool,
) -> Result<Vec<PathBuf>, HostError> {
    let components = [&cluster.api_server.component, &cluster.controller_manager, &cluster.scheduler];
    let mut missing = Vec::new();
    for volume in components.into_iter().flat_map(|component| &component.extra_volumes) {
        let path = PathBuf::from(&volume.host_path);
        let is_made = volume.path_type.ends_with("OrCreate") || hardened && hardened::makes(&path);
        if !is_made && !missing.contains(&path) && host.canonical(&path)?.is_none() {
            missing.push(path);
        }
    }
    Ok(missing)
}

#[cfg(test)]
mod tests {
    use cluster::api::internal::HostPathMount;
    use kubeadm::testbed::configuration::init;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const CLUSTER: &str =
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n";

    #[test]
    fn only_certificates_of_single_components_are_made_anew() {
        let check = |path: &str, expected: bool| {
            assert_eq!(is_made_anew(Path::new(path), Path::new("/etc/kubernetes/pki")), expected, "{path}");
        };
        check("/etc/kubernetes/pki/apiserver.key", true);
        check("/etc/kubernetes/pki/etcd/server.crt", true);
        check("/etc/kubernetes/pki/ca.key", false);
        check("/etc/kubernetes/pki/etcd/ca.crt", false);
        check("/etc/kubernetes/pki/sa.pub", false);
        check("/etc/kubernetes/pki/encryption.yaml", false);
        check("/srv/apiserver.key", false);
    }

    #[test]
    fn a_hardened_cluster_with_other_data_comes_back_by_the_command() {
        let mut config = init(CLUSTER);
        assert!(!hardened::is_in(&config.cluster));
        hardened::add_settings(&mut config);
        assert!(hardened::is_in(&config.cluster));
        let next = next(&FakeHost::ready(), &config.cluster, Path::new("/srv/my etcd")).unwrap();
        assert_eq!(next.missing, [] as [PathBuf; 0]);
        assert_eq!(
            next.command(),
            "kubewright init --config /etc/kubernetes/restored-cluster.yaml --hardened --ignore-preflight-errors \
             'DirAvailable--srv-my etcd'"
        );
    }

    #[test]
    fn files_that_were_not_kept_are_named() {
        let mut config = init(CLUSTER);
        let volume = |host_path: &str, path_type: &str| HostPathMount {
            host_path: host_path.into(),
            path_type: path_type.into(),
            ..HostPathMount::default()
        };
        config.cluster.api_server.component.extra_volumes =
            vec![volume("/srv/a", "File"), volume("/srv/b", "DirectoryOrCreate"), volume("/srv/c", "")];
        config.cluster.scheduler.extra_volumes = vec![volume("/srv/a", "File")];
        let mut machine = FakeHost::ready();
        machine.file("/srv/c", "");
        let next = next(&machine, &config.cluster, Path::new("/var/lib/etcd")).unwrap();
        assert_eq!(next.missing, [Path::new("/srv/a")]);
    }
}
