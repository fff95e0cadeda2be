//! Decides how a backup comes back on an empty host, and refuses one that cannot. Changes nothing.
//!
//! A restore carries the plan out. A drill and retention only ask for it, so they accept no backup that a restore would refuse.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use cluster::api::internal::{ClusterConfiguration, Etcd};
use cluster::api::{StoredConfiguration, render_cluster_configuration};
use cluster::artifacts::certificates::CERTIFICATES;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::{self, Protections, Source};
use host::Secret;
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::config::load;
use kubeadm::control_plane::hardened;
use kubeadm::observed::manifest::Manifest;
use pki::{Certificate, PrivateKey};

use super::{BackupContents, RestoreError, belongs, fresh_keys};
use crate::encryption::restore::check_saved;
use crate::etcd::snapshot::{Kept, is_of_machines};

/// Backups leave out what is below this directory.
const LOGS: &str = "/var/log";

/// What a restore puts on an empty host.
pub(crate) struct EmptyHostPlan<'a> {
    pub cluster: ClusterConfiguration,
    /// The ClusterConfiguration as the cluster has stored it.
    pub stored_cluster: String,
    /// The file for `init --config`.
    pub configuration: String,
    /// The new member; `None` with an external etcd, for which only the files are restored.
    pub member: Option<EtcdMemberHost>,
    /// The data directory that the configuration names. The saved manifest may name another.
    pub configured_data: Option<PathBuf>,
    pub files: Vec<&'a Kept>,
    /// The directories for logs without which a component would not start.
    pub log_directories: Vec<PathBuf>,
    /// The other host paths without which a component would not start.
    pub mounts: Vec<PathBuf>,
    /// How the values of the database are encrypted.
    pub protections: Protections,
}

impl<'a> EmptyHostPlan<'a> {
    /// `node` has the name and the address of the new node, if they are not this host's defaults.
    pub async fn decide(
        context: Context<'_>,
        backup: &'a BackupContents<'_>,
        source: &Source<'_>,
        (name, address): (Option<String>, Option<IpAddr>),
    ) -> Result<Self, RestoreError> {
        let (stored_cluster, mut configuration) =
            backup.configuration().ok_or(RestoreError::NoConfiguration)?;
        let stored = StoredConfiguration { cluster: stored_cluster, ..StoredConfiguration::default() };
        let mut config = load::stored_at(context, &stored, address, &mut Vec::new())
            .map_err(RestoreError::Configuration)?;
        config.node_registration.name = name.unwrap_or(config.node_registration.name);
        let mut member = EtcdMemberHost::planned(context.host, &config);
        let configured_data = member.as_ref().map(|member| member.directory.clone());
        if let Some(member) = &mut member {
            belongs::readable(backup.database.storage_version.as_deref(), &member.image())?;
            if let Some(directory) = backup.manifest(Component::Etcd).and_then(|etcd| etcd.file("data-dir")) {
                member.directory = directory;
            }
        }
        let (cluster, api_server) = (config.cluster, backup.manifest(Component::KubeApiServer));
        let authority = api_server.as_ref().and_then(|it| it.file("client-ca-file"));
        check_authority(
            backup,
            &authority.unwrap_or_else(|| Path::new(&cluster.certificates_dir).join("ca.crt")),
        )?;

        let checked = check_encryption(context, backup, source).await;
        if checked.is_err() {
            // The hash may not have been verified yet, and a damaged snapshot can appear to need any key.
            snapshot::verify(source).await?;
        }
        let protections = checked?;
        if api_server.is_none()
            && let Some(named) = fresh_keys::named_in(&cluster, &backup.files, &protections)
        {
            let rendered = render_cluster_configuration(&named);
            configuration = configuration.replacen(stored.cluster.trim_end(), rendered.trim_end(), 1);
        }
        let manifests: Vec<Manifest> =
            Component::CONTROL_PLANE.into_iter().filter_map(|it| backup.manifest(it)).collect();
        let (log_directories, mounts) = required_mounts(&cluster, &manifests);
        Ok(Self {
            files: backup.files.iter().filter(|file| !is_recreated(&file.path, &cluster)).collect(),
            stored_cluster: stored.cluster,
            cluster,
            configuration,
            member,
            configured_data,
            log_directories,
            mounts,
            protections,
        })
    }

    /// The plan for a host at the address of the node that has made the backup.
    pub async fn for_former_address(
        context: Context<'_>,
        backup: &'a BackupContents<'_>,
        source: &Source<'_>,
    ) -> Result<Self, RestoreError> {
        let api_server = backup.manifest(Component::KubeApiServer);
        let address = api_server.and_then(|it| it.argument("advertise-address")?.parse().ok());
        Self::decide(context, backup, source, (None, address)).await
    }

    /// Checks the keys that only a KMS has. Its answer says nothing about the backup, so only a real restore asks.
    pub async fn ask_kms(&self, context: Context<'_>) -> Result<(), RestoreError> {
        if needs_kms(&self.protections) {
            let saved: Vec<Secret<Vec<u8>>> = self.files.iter().map(|file| file.content()).collect();
            check_saved(context, &self.protections, &saved).await?;
        }
        Ok(())
    }

    /// The mounts that neither the backup nor an operating system brings.
    pub fn lacking(&self) -> Vec<&Path> {
        let is_there =
            |path: &Path| is_of_machines(path, path) || self.files.iter().any(|it| it.path.starts_with(path));
        self.mounts.iter().map(PathBuf::as_path).filter(|path| !is_there(path)).collect()
    }
}

fn needs_kms(protections: &Protections) -> bool {
    protections.values().any(|(_, it)| it.key.to_string().starts_with("kms"))
}

async fn check_encryption(
    context: Context<'_>,
    backup: &BackupContents<'_>,
    source: &Source<'_>,
) -> Result<Protections, RestoreError> {
    let protections = Protections::read(source)?;
    if !needs_kms(&protections) {
        check_saved(context, &protections, &backup.files.iter().map(Kept::content).collect::<Vec<_>>())
            .await?;
    }
    Ok(protections)
}

/// With another CA, the restored control plane would turn all nodes away. Without one, `init` would create another.
fn check_authority(backup: &BackupContents<'_>, path: &Path) -> Result<(), RestoreError> {
    let authority = backup.file(path).ok_or_else(|| RestoreError::NoAuthority { authority: path.into() })?;
    belongs::same_cluster(&backup.database, path, authority.expose())
        .map_err(|_| RestoreError::OtherSavedAuthority { authority: path.into() })?;
    let (key_path, certificates) =
        (path.with_file_name("ca.key"), Certificate::parse_all_pem(authority.expose()).unwrap_or_default());
    let fits = |key: PrivateKey| certificates.iter().any(|certificate| certificate.matches_key(&key));
    // The key of an external CA is elsewhere.
    match backup.file(&key_path) {
        Some(key) if !PrivateKey::from_pem(key.expose()).is_ok_and(fits) => {
            Err(RestoreError::OtherAuthorityKey { key: key_path })
        }
        _ => Ok(()),
    }
}

/// Whether the file is a component's certificate or key. These name the lost machine, so `init` recreates them.
fn is_recreated(path: &Path, cluster: &ClusterConfiguration) -> bool {
    let is_etcd_client = match &cluster.etcd {
        Etcd::External(it) => [&it.cert_file, &it.key_file].map(Path::new).contains(&path),
        Etcd::Local(_) => false,
    };
    let Ok(name) = path.strip_prefix(&cluster.certificates_dir) else { return false };
    let mut single = CERTIFICATES.iter().filter(|spec| spec.authority.is_some());
    !is_etcd_client
        && single.any(|spec| {
            ["crt", "key"].iter().any(|end| name == Path::new(spec.base_name).with_extension(end))
        })
}

/// The host paths of volumes without which a Pod would not start: directories for logs, and all others. The saved manifests may
/// have volumes that were added by hand.
fn required_mounts(cluster: &ClusterConfiguration, manifests: &[Manifest]) -> (Vec<PathBuf>, Vec<PathBuf>) {
    let components = [&cluster.api_server.component, &cluster.controller_manager, &cluster.scheduler];
    let is_hardened = hardened::is_in(cluster);
    let configured = components
        .into_iter()
        .flat_map(|component| &component.extra_volumes)
        .map(|volume| (volume.host_path.as_str(), volume.path_type.as_str()))
        .filter(|(path, _)| !(is_hardened && hardened::makes(Path::new(path))));
    let volumes = manifests.iter().filter_map(|it| it.pod()["spec"]["volumes"].as_array()).flatten();
    let saved = volumes
        .filter_map(|it| Some((it["hostPath"]["path"].as_str()?, it["hostPath"]["type"].as_str()?)))
        .filter(|(_, kind)| !kind.is_empty());
    let (mut logs, mut others) = (Vec::new(), Vec::new());
    for (path, kind) in configured.chain(saved).filter(|(_, kind)| !kind.ends_with("OrCreate")) {
        let path = PathBuf::from(path);
        let list = if kind == "Directory" && path.starts_with(LOGS) { &mut logs } else { &mut others };
        if !list.contains(&path) {
            list.push(path);
        }
    }
    (logs, others)
}

#[cfg(test)]
mod tests {
    use cluster::api::internal::HostPathMount;
    use kubeadm::testbed::configuration::init;

    use super::*;

    const CLUSTER: &str =
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n";

    #[test]
    fn only_certificates_of_single_components_are_made_anew() {
        let cluster = init(CLUSTER).cluster;
        let check = |path: &str, expected: bool| {
            assert_eq!(is_recreated(Path::new(path), &cluster), expected, "{path}")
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
    fn a_hardened_cluster_needs_no_file_that_init_makes() {
        let mut config = init(CLUSTER);
        assert!(!hardened::is_in(&config.cluster));
        hardened::add_settings(&mut config);
        assert!(hardened::is_in(&config.cluster));
        assert_eq!(required_mounts(&config.cluster, &[]), (vec![], vec![]));
    }

    #[test]
    fn files_that_were_not_kept_are_named() {
        let mut cluster = init(CLUSTER).cluster;
        let volume = |host_path: &str, path_type: &str| HostPathMount {
            host_path: host_path.into(),
            path_type: path_type.into(),
            ..HostPathMount::default()
        };
        cluster.api_server.component.extra_volumes =
            vec![volume("/srv/a", "File"), volume("/srv/b", "DirectoryOrCreate"), volume("/srv/c", "")];
        cluster.scheduler.extra_volumes =
            vec![volume("/srv/a", "File"), volume("/var/log/audit", "Directory")];
        let (logs, others) = required_mounts(&cluster, &[]);
        assert_eq!(logs, [Path::new("/var/log/audit")]);
        assert_eq!(others, ["/srv/a", "/srv/c"].map(Path::new));
    }
}
