//! Decides how a backup comes back on an empty host, and refuses one that cannot. Changes nothing.
//!
//! A restore carries the plan out. A drill and retention only ask for it, so they accept no backup that a restore would refuse.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use cluster::api::address_moves::AddressMoves;
use cluster::api::endpoint::control_plane_url;
use cluster::api::internal::{ApiEndpoint, ClusterConfiguration, Etcd, InitConfiguration};
use cluster::api::{StoredConfiguration, render_cluster_configuration};
use cluster::artifacts::certificates::CERTIFICATES;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::{self, Protections, Source};
use host::{HostError, Observe, Secret};
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::{EtcdMemberHost, Runner};
use kubeadm::actions::etcd::separate_log::SeparateLog;
use kubeadm::actions::kubelet::fields::with_fields;
use kubeadm::config::load;
use kubeadm::observed::{api_servers, restored};
use pki::{Certificate, PrivateKey};

use super::mounts::{MountSource, Mounts};
use super::node_files::NodeFiles;
use super::{BackupContents, RestoreError, belongs, fresh_keys};
use crate::encryption::restore::check_saved;
use crate::etcd::snapshot::Kept;

/// What a restore puts on an empty host.
pub(crate) struct EmptyHostPlan<'a> {
    /// The configuration of the cluster, with the name and the address of the new node.
    pub config: InitConfiguration,
    /// The ClusterConfiguration as the cluster has stored it.
    pub stored_cluster: String,
    /// The file for `init --config`.
    pub configuration: String,
    /// The new member; `None` with an external etcd, for which only the files are restored.
    pub member: Option<EtcdMemberHost>,
    /// The data directory that the configuration names. The saved manifest may name another.
    pub configured_data: Option<PathBuf>,
    /// The new endpoint, if it has to follow the node to another address.
    pub moved_endpoint: Option<String>,
    /// The files of the cluster, which replace those of the host.
    pub files: Vec<&'a Kept>,
    pub(super) node_files: NodeFiles,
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
            if let Some(etcd) = backup.manifest(Component::Etcd) {
                member.directory = etcd.file("data-dir").unwrap_or_else(|| member.directory.clone());
                member.log = SeparateLog::of(&etcd);
                member.runner = Runner::Pod(etcd.image().map_or_else(|| member.image(), String::from));
            }
            belongs::readable(backup.database.storage_version.as_deref(), &member.image())?;
        }
        let (cluster, api_server) = (&config.cluster, backup.manifest(Component::KubeApiServer));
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
            && let Some(named) = fresh_keys::named_in(cluster, &backup.files, &protections)
        {
            let rendered = render_cluster_configuration(&named);
            configuration = configuration.replacen(stored.cluster.trim_end(), rendered.trim_end(), 1);
        }
        let former = api_server.and_then(|it| api_servers::server(it.pod())).unwrap_or_default();
        let moves =
            AddressMoves::between(&former.advertise_address, &config.local_api_endpoint.advertise_address);
        let moved_endpoint = moved_endpoint(context.host, &config, &former, &moves)?;
        if let Some(endpoint) =
            moved_endpoint.as_deref().filter(|_| !cluster.control_plane_endpoint.is_empty())
            && let Ok(Some(moved)) =
                with_fields(&stored.cluster, &[("controlPlaneEndpoint", endpoint.into())])
        {
            configuration = configuration.replacen(stored.cluster.trim_end(), moved.trim_end(), 1);
        }
        let mounts = Mounts::of(cluster, backup);
        Ok(Self {
            files: backup.files.iter().filter(|file| signer_of(&file.path, cluster).is_none()).collect(),
            node_files: choose_node_files(context, backup, cluster, &moves),
            moved_endpoint,
            stored_cluster: stored.cluster,
            config,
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

/// The base name of the CA that signs a component's certificate or key. These name the lost machine, so `init` recreates them.
fn signer_of(path: &Path, cluster: &ClusterConfiguration) -> Option<&'static str> {
    if let Etcd::External(it) = &cluster.etcd
        && [&it.cert_file, &it.key_file].map(Path::new).contains(&path)
    {
        return None;
    }
    let name = path.strip_prefix(&cluster.certificates_dir).ok()?;
    let has_name = |base: &str| ["crt", "key"].iter().any(|end| name == Path::new(base).with_extension(end));
    let signer = CERTIFICATES.iter().find(|spec| has_name(spec.base_name))?.authority?;
    Some(CERTIFICATES.iter().find(|spec| spec.name == signer)?.base_name)
}

/// The node's own files, with what `init` needs of the certificates that it would recreate.
fn choose_node_files(
    context: Context<'_>,
    backup: &BackupContents<'_>,
    cluster: &ClusterConfiguration,
    moves: &AddressMoves,
) -> NodeFiles {
    let (mut chosen, directory) =
        (NodeFiles::choose(context, backup, moves), Path::new(&cluster.certificates_dir));
    for file in &backup.files {
        let Some(signer) = signer_of(&file.path, cluster) else { continue };
        // An external CA cannot sign here, and at the former address it need not.
        if moves.is_empty() && backup.file(&directory.join(signer).with_extension("key")).is_none() {
            chosen.add(file.path.clone(), file);
        }
        if file.path == directory.join("apiserver.crt") {
            chosen.add(restored::api_server_certificate(context), file);
        }
    }
    if moves.is_empty() && backup.file(&directory.join("ca.key")).is_none() {
        chosen.add_credentials(context.host, backup);
    }
    chosen
}

/// The endpoint at the new address, if the former one was the lost node's own address, and this host lacks that address.
fn moved_endpoint(
    host: &dyn Observe,
    config: &InitConfiguration,
    former: &ApiEndpoint,
    moves: &AddressMoves,
) -> Result<Option<String>, HostError> {
    let Ok((url, _)) = control_plane_url(&config.cluster.control_plane_endpoint, former) else {
        return Ok(None);
    };
    let endpoint = url.trim_start_matches("https://");
    if !moves.concerns(endpoint) {
        return Ok(None);
    }
    let own = load::own_addresses(&host.network()?);
    Ok(moves.pairs().all(|(from, _)| !own.contains(&from)).then(|| moves.apply(endpoint)))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::configuration::init;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const CLUSTER: &str =
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n";

    #[test]
    fn only_certificates_of_single_components_are_made_anew() {
        let cluster = init(CLUSTER).cluster;
        let check = |path: &str, expected: bool| {
            assert_eq!(signer_of(Path::new(path), &cluster).is_some(), expected, "{path}")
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
    fn an_endpoint_follows_only_if_it_was_the_lost_nodes_address() {
        let former = ApiEndpoint { advertise_address: "10.7.7.1".into(), bind_port: 8443 };
        let moved = |endpoint: &str, address: &str| {
            let mut config = init(CLUSTER);
            config.cluster.control_plane_endpoint = endpoint.into();
            let moves = AddressMoves::between(&former.advertise_address, address);
            moved_endpoint(&FakeHost::ready(), &config, &former, &moves).unwrap()
        };
        assert_eq!(moved("10.7.7.1:6443", "10.7.7.2").as_deref(), Some("10.7.7.2:6443"));
        assert_eq!(moved("", "10.7.7.2").as_deref(), Some("10.7.7.2:8443"));
        assert_eq!([moved("api:6443", "10.7.7.2"), moved("10.7.7.1:6443", "10.7.7.1")], [None, None]);
    }
}
