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
use pki::{Certificate, PrivateKey};

use super::mounts::{MountSource, Mounts};
use super::{BackupContents, RestoreError, belongs, fresh_keys};
use crate::encryption::restore::check_saved;
use crate::etcd::snapshot::Kept;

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
    pub mounts: Mounts,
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
        let mounts = Mounts::of(&cluster, backup);
        Ok(Self {
            files: backup.files.iter().filter(|file| !is_recreated(&file.path, &cluster)).collect(),
            stored_cluster: stored.cluster,
            cluster,
            configuration,
            member,
            configured_data,
            mounts,
            protections,
        })
    }

    /// The plan for a host at the address of the node that has made the backup. Nobody is there to bring what the backup lacks.
    pub async fn for_former_address(
        context: Context<'_>,
        backup: &'a BackupContents<'_>,
        source: &Source<'_>,
    ) -> Result<Self, RestoreError> {
        let api_server = backup.manifest(Component::KubeApiServer);
        let address = api_server.and_then(|it| it.argument("advertise-address")?.parse().ok());
        let plan = Self::decide(context, backup, source, (None, address)).await?;
        let paths: Vec<String> =
            plan.mounts.with_source(MountSource::Lacking).map(|path| path.display().to_string()).collect();
        if paths.is_empty() { Ok(plan) } else { Err(RestoreError::LacksMounts { paths }) }
    }

    /// Checks the keys that only a KMS has. Its answer says nothing about the backup, so only a real restore asks.
    pub async fn ask_kms(&self, context: Context<'_>) -> Result<(), RestoreError> {
        if needs_kms(&self.protections) {
            let saved: Vec<Secret<Vec<u8>>> = self.files.iter().map(|file| file.content()).collect();
            check_saved(context, &self.protections, &saved).await?;
        }
        Ok(())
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

#[cfg(test)]
mod tests {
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
}
