//! Which files of the inventory a node needs, and which of those are lost. It reads only the node, and is quick.

use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::certificates::{CA, CertificateSpec, ETCD_CA, ETCD_PEER};
use cluster::artifacts::kubelet_flags::KubeletFlags;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_FLAGS_ENV, KUBELET_KUBECONFIG};
use cluster::artifacts::static_pod::Component;
use cluster::ports::ETCD_CLIENT_PORT;
use host::{HostError, Observe, Secret};
use kubeadm::config::load::own_addresses;
use kubeadm::observed::certificates::files::PairPaths;
use kubeadm::observed::etcd::service::EtcdService;
use kubeadm::observed::manifest::{Manifest, static_pods};
use kubeadm::observed::node_files::{FileRole, NodeFile, NodeFiles, NodeLayout, Reader, document};
use kubeadm::observed::{self_hosted, this_node};
use kubeadm::{Context, preflight};

/// How a file is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// An empty file or a directory counts too, because mounting a missing file into a container leaves one in its place.
    Missing,
    Unparsable,
    /// The user has asked for it.
    Named,
}

/// A file that a node needs and does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostFile {
    pub path: PathBuf,
    pub role: FileRole,
    /// Empty if nothing fails without the file today.
    pub readers: Vec<Reader>,
    pub damage: Damage,
}

/// What kind of node this is.
pub(super) struct NodeShape {
    pub layout: NodeLayout,
    pub has_control_plane: bool,
    /// Whether an etcd member runs here as a static Pod.
    pub has_member: bool,
    is_self_hosted: bool,
    /// A separate host of etcd is none, and needs only what its manifest names.
    is_node: bool,
}

impl LostFile {
    /// Files of a lower stage come back first, because those of a higher one are named by them, or made with them.
    pub(super) fn stage(&self) -> u8 {
        match self.role {
            FileRole::Manifest(_) | FileRole::KubeletConfig => 0,
            FileRole::AuthorityCertificate(_) | FileRole::KubeletFlags | FileRole::KubeletInstanceConfig => 1,
            FileRole::AuthorityKey(_) | FileRole::SigningKey | FileRole::EncryptionKeys => 2,
            FileRole::VerifyingKeys
            | FileRole::Certificate(_)
            | FileRole::CertificateKey(_)
            | FileRole::KubeletCertificate => 3,
            FileRole::Kubeconfig(_)
            | FileRole::RotationState
            | FileRole::KubeletService
            | FileRole::MachineSettings
            | FileRole::EtcdCopy
            | FileRole::Note
            | FileRole::Link
            | FileRole::Other => 4,
        }
    }

    /// Whether people remove this file on purpose, so that it returns only when it is named.
    pub(super) fn must_be_named(&self) -> bool {
        self.role == FileRole::AuthorityKey(&CA)
            || matches!(self.role, FileRole::Kubeconfig(spec) if spec.name == "super-admin")
    }
}

impl NodeShape {
    /// Returns `None` if this machine is no node, and has no manifest.
    pub fn observe(context: Context<'_>) -> Option<Self> {
        let host: &dyn Observe = context.host;
        let has_manifest = |component: Component| this_node::has_manifest(host, component);
        let is_node = this_node::has_kubelet_files(host);
        (is_node || Component::ALL.into_iter().any(has_manifest)).then_some(())?;
        let layout = NodeLayout::observe(host);
        let has_control_plane = this_node::has_control_plane_files(host);
        let has_member = has_manifest(Component::Etcd)
            || has_control_plane
                && host.exists(&PairPaths::of(&layout.certificates, ETCD_PEER.base_name).certificate)
                && !has_other_etcd(host);
        let is_self_hosted = self_hosted::is_in_force(context).unwrap_or(true);
        Some(Self { layout, has_control_plane, has_member, is_self_hosted, is_node })
    }

    /// Whether all of `/etc/kubernetes` seems to be gone, so that no file says what kind of node this is.
    pub fn has_lost_everything(&self, host: &dyn Observe) -> bool {
        [Path::new(KUBELET_KUBECONFIG), &self.layout.certificates.join("ca.crt")]
            .iter()
            .all(|path| matches!(host.info(path), Ok(None)))
    }

    /// The files that are lost. One that cannot be read is not among them.
    pub fn lost_files(&self, host: &dyn Observe) -> Vec<LostFile> {
        let files = NodeFiles::observe(host, &self.layout);
        let lost = |file: &NodeFile| {
            let mut readers = file.readers.clone();
            readers.extend(self.is_read_by_administrator(file).then_some(Reader::Administrator));
            (!readers.is_empty() || self.is_expected(host, &files, file.role)).then_some(())?;
            let damage = damage(host, &file.path, file.role)?;
            Some(LostFile { path: file.path.clone(), role: file.role, readers, damage })
        };
        files.entries().filter_map(lost).collect()
    }

    fn is_control_plane_node(&self) -> bool {
        self.is_node && self.has_control_plane
    }

    fn is_read_by_administrator(&self, file: &NodeFile) -> bool {
        self.is_control_plane_node()
            && match file.role {
                FileRole::AuthorityCertificate(spec)
                | FileRole::Certificate(spec)
                | FileRole::CertificateKey(spec) => self.has_member && is_of_etcd(spec),
                _ => file.path == Path::new(ADMIN_KUBECONFIG),
            }
    }

    /// Whether this kind of node has a file of this role, although nothing that runs today reads it.
    fn is_expected(&self, host: &dyn Observe, files: &NodeFiles<'_>, role: FileRole) -> bool {
        match role {
            FileRole::Manifest(component) => {
                let runs_here = match component {
                    Component::Etcd => self.has_member,
                    _ => self.has_control_plane && !self.is_self_hosted,
                };
                runs_here && !has_manifest_of_other_name(host, component)
            }
            FileRole::AuthorityKey(spec) if self.is_control_plane_node() => {
                // Without `ca.key`, the CAs are external, and their keys are elsewhere on purpose.
                let signing_key = PairPaths::of(&self.layout.certificates, CA.base_name).key;
                (files.is_read(&signing_key) || host.exists(&signing_key))
                    && (self.has_member || !is_of_etcd(spec))
            }
            FileRole::KubeletInstanceConfig if files.is_read(Path::new(KUBELET_FLAGS_ENV)) => {
                // Older releases name the container runtime in a flag instead.
                let flags = host.read(Path::new(KUBELET_FLAGS_ENV)).unwrap_or_default().unwrap_or_default();
                let flags = KubeletFlags::parse(&host::text::lossy(&flags));
                let config = document(host, &self.layout.kubelet.config());
                config["containerRuntimeEndpoint"].as_str().is_some_and(|it| !it.is_empty())
                    && flags.is_some_and(|flags| flags.value("container-runtime-endpoint").is_none())
            }
            _ => false,
        }
    }
}

fn is_of_etcd(spec: &CertificateSpec) -> bool {
    spec.name == ETCD_CA.name || spec.authority == Some(ETCD_CA.name)
}

fn has_manifest_of_other_name(host: &dyn Observe, component: Component) -> bool {
    static_pods(host).iter().any(|(path, pod)| {
        pod["metadata"]["name"] == component.name() && *path != Path::new(&component.manifest())
    })
}

fn damage(host: &dyn Observe, path: &Path, role: FileRole) -> Option<Damage> {
    match host.read_at_most(path, host::TEXT_LIMIT).map(|content| Secret::new(content.unwrap_or_default())) {
        Ok(content) if content.expose().is_empty() => Some(Damage::Missing),
        Ok(content) => (!role.accepts(content.expose())).then_some(Damage::Unparsable),
        Err(HostError::File { source, .. }) if source.kind() == ErrorKind::IsADirectory => {
            Some(Damage::Missing)
        }
        Err(_) => None,
    }
}

/// Whether the API server's etcd is a service, a container or a proxy that somebody else runs.
pub(super) fn has_other_etcd(host: &dyn Observe) -> bool {
    let is_outside_pods = |owner: preflight::Owner| {
        let groups = host.read(Path::new(&format!("/proc/{}/cgroup", owner.process)));
        matches!(groups, Ok(Some(groups)) if !String::from_utf8_lossy(&groups).contains("kubepods"))
    };
    let api_server = Manifest::read(host, Component::KubeApiServer).unwrap_or_default();
    let servers = api_server.as_ref().and_then(|it| it.argument("etcd-servers"));
    let own = own_addresses(&host.network().unwrap_or_default());
    let is_here = |url: &str| {
        url_host(url).is_some_and(|name| {
            name == "localhost"
                || name.parse().is_ok_and(|address: IpAddr| address.is_loopback() || own.contains(&address))
        })
    };
    servers.is_some_and(|servers| !servers.split(',').any(is_here))
        || EtcdService::observe(host).is_some()
        || preflight::listener(host, ETCD_CLIENT_PORT).is_some_and(is_outside_pods)
}

/// The host in a URL that has a port.
pub(super) fn url_host(url: &str) -> Option<String> {
    Some(parse_host_port(url.split_once("://")?.1.trim_end_matches('/')).ok()?.0)
}
