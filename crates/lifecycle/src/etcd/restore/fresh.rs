//! Restores a cluster on a fresh machine from only a snapshot and its keys.
//!
//! This module installs only the etcd data and the files that cannot be recreated. `init` then does the rest, with the
//! configuration from the snapshot.

use std::path::{Path, PathBuf};

use cluster::api::StoredConfiguration;
use cluster::api::internal::ClusterConfiguration;
use cluster::api::internal::Etcd;
use cluster::api::render_cluster_configuration;
use cluster::artifacts::certificates::CERTIFICATES;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::snapshot::Protections;
use cluster::etcd::snapshot::{Source, Unverified};
use host::KeepTop;
use host::files::FileSpec;
use host::{HostError, Observe, ShellWord};
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::host::former_copy;
use kubeadm::config::load;
use kubeadm::config::newer_cluster;
use kubeadm::context::finding::CheckName;
use kubeadm::control_plane::hardened;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::restored;
use kubeadm::observed::restored::CONFIGURATION;
use kubeadm::preflight::Check;
use kubeadm::situation::{Operation, Permit};

use super::fresh_keys;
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
    let kept = sealed::open(host, &keys.sealed, &sealed::read_key(host, &keys.key)?)?;
    let cluster = snapshot.contents.cluster_configuration().ok_or(RestoreError::NoConfiguration)?.to_owned();
    let configuration = snapshot.contents.configuration().ok_or(RestoreError::NoConfiguration)?;
    let stored = StoredConfiguration { cluster, ..StoredConfiguration::default() };
    let mut config = load::stored(context, &stored, &mut Vec::new()).map_err(RestoreError::Configuration)?;
    let (name, address) = request.node.clone();
    config.node_registration.name = name.unwrap_or(config.node_registration.name);
    let endpoint = &mut config.local_api_endpoint.advertise_address;
    *endpoint = address.map_or_else(|| endpoint.clone(), |address| address.to_string());
    newer_cluster::warn(context, &config.cluster.kubernetes_version);
    let saved = |component| {
        let file = kept.iter().find(|file| file.path == restored::manifest(context, component))?;
        Manifest::parse(&String::from_utf8_lossy(file.content().expose()), component)
    };
    // With an external etcd, only the files are restored here.
    let mut site = EtcdMemberHost::planned(host, &config);
    let configured = site.as_ref().map(|site| site.directory.clone());
    if let Some(site) = &mut site {
        belongs::readable(snapshot.contents.storage_version.as_deref(), &site.image())?;
        if let Some(directory) = saved(Component::Etcd).and_then(|etcd| etcd.file("data-dir")) {
            site.directory = directory;
        }
    }

    let certificates = Path::new(&config.cluster.certificates_dir);
    let is_client = |path: &Path| match &config.cluster.etcd {
        Etcd::External(it) => [&it.cert_file, &it.key_file].map(Path::new).contains(&path),
        Etcd::Local(_) => false,
    };
    let needed: Vec<&Kept> =
        kept.iter().filter(|file| is_client(&file.path) || !is_made_anew(&file.path, certificates)).collect();
    if let Some(authority) = needed.iter().find(|file| file.path == certificates.join("ca.crt")) {
        belongs::same_cluster(&snapshot.contents, &authority.path, authority.content().expose())?;
    }
    // What a reset keeps, such as newer keys, is set aside. A CA or a node belongs to a cluster that may still live.
    let is_node = host.exists(Path::new(KUBELET_KUBECONFIG));
    for file in needed.iter().filter(|file| is_node || file.path == certificates.join("ca.crt")) {
        if host.read(&file.path)?.is_some_and(|found| found != *file.content().expose()) {
            return Err(RestoreError::OtherFile { path: file.path.clone() });
        }
    }
    super::keys::check_saved(context, source, &kept).await?;
    let named = match saved(Component::KubeApiServer) {
        None => fresh_keys::named_in(&config.cluster, &kept, &Protections::read(source)?),
        Some(_) => None,
    };
    let configuration = match named {
        Some(named) => configuration.replacen(
            stored.cluster.trim_end(),
            render_cluster_configuration(&named).trim_end(),
            1,
        ),
        None => configuration,
    };
    let (permit, revision) = (Permit::on_host(context, Operation::EtcdRestore)?, snapshot.contents.revision);
    let former = match &site {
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
    host.create_directories(context.state_directory, 0o700)?;
    host.remove_tree(&context.state_directory.join(restored::MANIFESTS), KeepTop::Remove)?;
    for file in needed {
        if let Some(directory) = file.path.parent() {
            host.create_directories(directory, 0o755)?;
        }
        former_copy::keep(host, context.reporter, &file.path, file.content().expose())?;
        host.write_file(&FileSpec::new(&file.path, file.mode(), file.content().expose()))?;
    }
    host.write_file(&FileSpec::new(Path::new(CONFIGURATION), 0o600, configuration.as_bytes()))?;
    if saved(Component::KubeApiServer).is_some() {
        host.write_file(&FileSpec::new(
            &restored::saved_configuration(context),
            0o600,
            stored.cluster.as_bytes(),
        ))?;
    }
    let mut next = next(host, &config.cluster, configured.as_deref())?;
    for manifest in Component::CONTROL_PLANE.into_iter().filter_map(saved) {
        next.missing.extend(
            missing_for(host, &manifest).filter(|path| !next.missing.contains(path)).collect::<Vec<_>>(),
        );
    }
    Ok(Restored {
        revision,
        former,
        client_url: site.map(|site| site.client_url).unwrap_or_default(),
        has_other_members: None,
        next: Some(next),
    })
}

fn next(host: &dyn Observe, cluster: &ClusterConfiguration, data: Option<&Path>) -> Result<Next, HostError> {
    let hardened = hardened::is_in(cluster);
    Ok(Next {
        configuration: CONFIGURATION.into(),
        hardened,
        ignored: data.map(|data| Check::DirectoryFree { path: data.display().to_string() }.name()),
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

/// The same for the volumes of a saved manifest, which may have been added by hand.
fn missing_for(host: &dyn Observe, manifest: &Manifest) -> impl Iterator<Item = PathBuf> {
    let volumes =
        manifest.pod()["spec"]["volumes"].as_array().into_iter().flatten().map(|volume| &volume["hostPath"]);
    let required = volumes
        .filter(|it| it["type"].as_str().is_some_and(|kind| !kind.is_empty() && !kind.ends_with("OrCreate")));
    required.filter_map(|it| it["path"].as_str()).map(PathBuf::from).filter(|path| !host.exists(path))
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
        let next = next(&FakeHost::ready(), &config.cluster, Some(Path::new("/srv/my etcd"))).unwrap();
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
        let next = next(&machine, &config.cluster, Some(Path::new("/var/lib/etcd"))).unwrap();
        assert_eq!(next.missing, [Path::new("/srv/a")]);
    }
}
