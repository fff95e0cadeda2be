//! The files that a node needs, and which of them are lost. It reads only the node, and is quick.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::certificates::{CA, CERTIFICATES, CertificateSpec, ETCD_CA, ETCD_PEER};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::kubeconfig_files::{KUBECONFIG_FILES, KubeconfigSpec};
use cluster::artifacts::kubelet_flags::KubeletFlags;
use cluster::artifacts::layout::{
    ADMIN_KUBECONFIG, BOOTSTRAP_KUBECONFIG, CERTIFICATES_DIR, CONTROLLER_MANAGER_KUBECONFIG, KUBELET_CONFIG,
    KUBELET_DIR, KUBELET_FLAGS_ENV, KUBELET_INSTANCE_CONFIG, KUBELET_KUBECONFIG, KUBERNETES_DIR,
    SCHEDULER_KUBECONFIG,
};
use cluster::artifacts::static_pod::{Component, ETCD_CERTIFICATES};
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::ports::ETCD_CLIENT_PORT;
use host::{HostError, Observe, Secret};
use kubeadm::config::cluster_records::{KUBELET_CERTIFICATE, kubeconfig};
use kubeadm::config::load::own_addresses;
use kubeadm::observed::certificates::files::PairPaths;
use kubeadm::observed::encryption::providers_by_resource;
use kubeadm::observed::etcd::service::EtcdService;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::manifest::{Manifest, static_pods};
use kubeadm::observed::self_hosted;
use kubeadm::{Context, preflight};
use pki::{Certificate, PrivateKey, PublicKey};
use serde_json::Value;

/// An argument whose name ends in one of these is a file that the component reads.
const FILE_ARGUMENT_ENDINGS: [&str; 4] = ["file", "certificate", "key", "config"];
/// The fields by which a configuration file of the API server names further files.
const FILE_FIELDS: [&str; 8] = [
    "path",
    "kubeConfigFile",
    "certificate-authority",
    "client-certificate",
    "client-key",
    "caBundle",
    "clientCert",
    "clientKey",
];
/// An admission configuration names a plugin's file, which names a kubeconfig, which names a certificate.
const NESTING_LIMIT: usize = 3;
/// The arguments that say what a file is, whatever it is called.
const ROLES_OF_ARGUMENTS: [(&str, FileRole); 4] = [
    ("service-account-signing-key-file", FileRole::SigningKey),
    ("service-account-private-key-file", FileRole::SigningKey),
    ("service-account-key-file", FileRole::VerifyingKeys),
    (ENCRYPTION_ARGUMENT, FileRole::EncryptionKeys),
];

/// What a file is to its node. That decides where it may come from, and what it has to match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileRole {
    Manifest(Component),
    AuthorityCertificate(&'static CertificateSpec),
    AuthorityKey(&'static CertificateSpec),
    /// A certificate that a CA has signed.
    Certificate(&'static CertificateSpec),
    /// The key of such a certificate.
    CertificateKey(&'static CertificateSpec),
    /// The key that signs the tokens of service accounts.
    SigningKey,
    /// The keys that verify these tokens.
    VerifyingKeys,
    EncryptionKeys,
    Kubeconfig(&'static KubeconfigSpec),
    /// The kubelet's client certificate, with its key.
    KubeletCertificate,
    KubeletConfig,
    KubeletFlags,
    KubeletInstanceConfig,
    /// The copy of a certificate or key for an etcd that does not run as root.
    EtcdCopy,
    /// A symbolic link. Its content is its target.
    Link,
    Other,
}

/// Who cannot work without a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    Kubelet,
    Component(Component),
    /// `kubectl`, and the commands of kubeadm and Kubewright.
    Administrator,
}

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
    pub service: KubeletService,
    pub certificates: PathBuf,
    pub has_control_plane: bool,
    /// Whether an etcd member runs here as a static Pod.
    pub has_member: bool,
    is_self_hosted: bool,
    /// A separate host of etcd is none, and needs only what its manifest names.
    is_node: bool,
}

impl FileRole {
    /// Whether a content can serve in this role.
    pub(crate) fn accepts(self, content: &[u8]) -> bool {
        let text = Secret::new(String::from_utf8_lossy(content).into_owned());
        let document = || yaml::parse(text.expose()).map(|it| it.root.to_json()).unwrap_or_default();
        match self {
            Self::Manifest(component) => {
                Manifest::parse(text.expose(), component).is_some_and(|it| it.image().is_some())
            }
            Self::AuthorityCertificate(_) | Self::Certificate(_) => {
                Certificate::parse_all_pem(content).is_ok()
            }
            Self::AuthorityKey(_) | Self::CertificateKey(_) | Self::SigningKey => PrivateKey::is_in(content),
            Self::VerifyingKeys => PublicKey::parse_all_pem(content).is_ok(),
            Self::EncryptionKeys => providers_by_resource(content).is_ok(),
            Self::Kubeconfig(_) => {
                Kubeconfig::parse(text.expose()).is_ok_and(|it| it.current_cluster().is_some())
            }
            Self::KubeletCertificate => {
                Certificate::parse_all_pem(content).is_ok() && PrivateKey::is_in(content)
            }
            Self::KubeletConfig => document()["kind"] == "KubeletConfiguration",
            Self::KubeletFlags | Self::KubeletInstanceConfig | Self::EtcdCopy | Self::Link | Self::Other => {
                !content.is_empty()
            }
        }
    }

    /// Files of a lower stage come back first, because those of a higher one are named by them, or made with them.
    pub(super) fn stage(self) -> u8 {
        match self {
            Self::Manifest(_) | Self::KubeletConfig => 0,
            Self::AuthorityCertificate(_) | Self::KubeletFlags | Self::KubeletInstanceConfig => 1,
            Self::AuthorityKey(_) | Self::SigningKey | Self::EncryptionKeys => 2,
            Self::VerifyingKeys
            | Self::Certificate(_)
            | Self::CertificateKey(_)
            | Self::KubeletCertificate => 3,
            Self::Kubeconfig(_) | Self::EtcdCopy | Self::Link | Self::Other => 4,
        }
    }

    /// Whether people remove this file on purpose, so that it returns only when it is named.
    pub(super) fn must_be_named(self) -> bool {
        self == Self::AuthorityKey(&CA)
            || matches!(self, Self::Kubeconfig(spec) if spec.name == "super-admin")
    }
}

impl NodeShape {
    /// Returns `None` if this machine is no node, and has no manifest.
    pub fn observe(context: Context<'_>) -> Option<Self> {
        let host: &dyn Observe = context.host;
        let is_there = |path: &Path| matches!(host.info(path), Ok(Some(_)));
        let client_certificate = Path::new(KUBELET_DIR).join(KUBELET_CERTIFICATE);
        let signs_of_node = [Path::new(KUBELET_KUBECONFIG), Path::new(KUBELET_CONFIG), &client_certificate];
        let is_node = signs_of_node.into_iter().any(is_there);
        (is_node || Component::ALL.iter().any(|it| is_there(it.manifest().as_ref()))).then_some(())?;
        let service = KubeletService::observe(host);
        let manifest = |component| Manifest::read(host, component).ok().flatten();
        let authority =
            Component::CONTROL_PLANE.into_iter().find_map(|it| manifest(it)?.file("client-ca-file"));
        let authority =
            authority.or_else(|| Some(client_ca_file(&document(host, &service.config()))?.into()));
        let certificates: PathBuf =
            authority.as_deref().and_then(Path::parent).unwrap_or(Path::new(CERTIFICATES_DIR)).into();
        let has_control_plane = Component::CONTROL_PLANE.iter().any(|it| is_there(it.manifest().as_ref()))
            || [SCHEDULER_KUBECONFIG, CONTROLLER_MANAGER_KUBECONFIG]
                .iter()
                .any(|path| is_there(path.as_ref()));
        let has_member = is_there(Component::Etcd.manifest().as_ref())
            || has_control_plane
                && is_there(&PairPaths::of(&certificates, ETCD_PEER.base_name).certificate)
                && !has_other_etcd(host);
        let is_self_hosted = self_hosted::is_in_force(context).unwrap_or(true);
        Some(Self { service, certificates, has_control_plane, has_member, is_self_hosted, is_node })
    }

    /// Whether all of `/etc/kubernetes` seems to be gone, so that no file says what kind of node this is.
    pub fn has_lost_everything(&self, host: &dyn Observe) -> bool {
        [Path::new(KUBELET_KUBECONFIG), &self.certificates.join("ca.crt")]
            .iter()
            .all(|path| matches!(host.info(path), Ok(None)))
    }

    /// The files that are lost. One that cannot be read is not among them.
    pub fn lost_files(&self, host: &dyn Observe) -> Vec<LostFile> {
        let mut needed = Needed { shape: self, host, files: BTreeMap::new() };
        if self.is_node {
            needed.add_kubelet();
        }
        needed.add_control_plane();
        let lost = |(path, (role, readers)): (PathBuf, (FileRole, Vec<Reader>))| {
            Some(LostFile { damage: damage(host, &path, role)?, path, role, readers })
        };
        needed.files.into_iter().filter_map(lost).collect()
    }

    /// The role that a path has by its name.
    pub fn role_of(&self, path: &Path) -> FileRole {
        let is = |other: &str| path == Path::new(other);
        let of_pair = |spec: &'static CertificateSpec| {
            let PairPaths { certificate, key } = PairPaths::of(&self.certificates, spec.base_name);
            let roles = if spec.is_authority() {
                [FileRole::AuthorityCertificate(spec), FileRole::AuthorityKey(spec)]
            } else {
                [FileRole::Certificate(spec), FileRole::CertificateKey(spec)]
            };
            [certificate, key].iter().zip(roles).find(|(known, _)| *known == path).map(|(_, role)| role)
        };
        let others = [
            (self.service.config(), FileRole::KubeletConfig),
            (KUBELET_FLAGS_ENV.into(), FileRole::KubeletFlags),
            (KUBELET_INSTANCE_CONFIG.into(), FileRole::KubeletInstanceConfig),
            (self.certificates.join("sa.key"), FileRole::SigningKey),
            (self.certificates.join("sa.pub"), FileRole::VerifyingKeys),
        ];
        let kubeconfig =
            KUBECONFIG_FILES.iter().find(|spec| path == Path::new(KUBERNETES_DIR).join(spec.file));
        (Component::ALL.into_iter().find(|it| is(&it.manifest())).map(FileRole::Manifest))
            .or_else(|| CERTIFICATES.iter().find_map(of_pair))
            .or(kubeconfig.map(FileRole::Kubeconfig))
            .or_else(|| others.into_iter().find(|(known, _)| known == path).map(|(_, role)| role))
            .or((path.file_name() == Path::new(KUBELET_CERTIFICATE).file_name())
                .then_some(FileRole::KubeletCertificate))
            .unwrap_or(if path.starts_with(ETCD_CERTIFICATES) { FileRole::EtcdCopy } else { FileRole::Other })
    }
}

/// Collects the files that a node needs.
struct Needed<'a> {
    shape: &'a NodeShape,
    host: &'a dyn Observe,
    files: BTreeMap<PathBuf, (FileRole, Vec<Reader>)>,
}

impl Needed<'_> {
    fn add(&mut self, path: impl AsRef<Path>, reader: Option<Reader>) -> &mut FileRole {
        let path = path.as_ref();
        let (role, readers) =
            self.files.entry(path.into()).or_insert_with(|| (self.shape.role_of(path), Vec::new()));
        readers.extend(reader.filter(|reader| !readers.contains(reader)));
        role
    }

    fn add_kubelet(&mut self) {
        let (host, service, reader) = (self.host, &self.shape.service, Some(Reader::Kubelet));
        self.add(service.config(), reader);
        let config = document(host, &service.config());
        let served =
            ["tlsCertFile", "tlsPrivateKeyFile"].into_iter().filter_map(|field| config[field].as_str());
        for path in served.chain(client_ca_file(&config)).filter(|path| path.starts_with('/')) {
            self.add(path, reader);
        }
        // The kubelet of a separate etcd host has no cluster, and a joining one is about to write its kubeconfig.
        let has_cluster = service.is_bare()
            || service.0.as_ref().is_none_or(|it| it.flag(&["--kubeconfig"]) == Some(KUBELET_KUBECONFIG));
        if !has_cluster || !matches!(host.info(Path::new(BOOTSTRAP_KUBECONFIG)), Ok(None)) {
            return;
        }
        self.add(KUBELET_KUBECONFIG, reader);
        if let Some(user) = kubeconfig(host, KUBELET_KUBECONFIG).as_ref().and_then(Kubeconfig::current_user) {
            for path in
                [user.certificate_file(), user.key_file()].into_iter().filter(|path| path.starts_with('/'))
            {
                self.add(path, reader);
            }
        }
        if service.require_flags().is_ok() && service.require_config().is_ok() {
            self.add(KUBELET_FLAGS_ENV, reader);
            // Older releases name the container runtime in a flag instead.
            let flags = host.read(Path::new(KUBELET_FLAGS_ENV)).unwrap_or_default().unwrap_or_default();
            let flags = KubeletFlags::parse(&String::from_utf8_lossy(&flags));
            if config["containerRuntimeEndpoint"].as_str().is_some_and(|it| !it.is_empty())
                && flags.is_some_and(|flags| flags.value("container-runtime-endpoint").is_none())
            {
                self.add(KUBELET_INSTANCE_CONFIG, None);
            }
        }
    }

    fn add_control_plane(&mut self) {
        let (host, shape) = (self.host, self.shape);
        let has_file_of_other_name = |component: Component| {
            static_pods(host).iter().any(|(path, pod)| {
                pod["metadata"]["name"] == component.name() && *path != Path::new(&component.manifest())
            })
        };
        for component in Component::ALL {
            let is_expected = if component == Component::Etcd {
                shape.has_member
            } else {
                shape.has_control_plane && !shape.is_self_hosted
            };
            match Manifest::read(host, component).unwrap_or_default().filter(|it| it.image().is_some()) {
                Some(manifest) => self.add_files_of(&manifest),
                None if is_expected && !has_file_of_other_name(component) => {
                    _ = self.add(component.manifest(), None)
                }
                None => {}
            }
        }
        if !shape.has_control_plane || !shape.is_node {
            return;
        }
        self.add(ADMIN_KUBECONFIG, Some(Reader::Administrator));
        // Without `ca.key`, the CAs are external, and their keys are elsewhere on purpose.
        let signing_key = PairPaths::of(&shape.certificates, CA.base_name).key;
        let has_keys =
            self.files.contains_key(&signing_key) || matches!(host.info(&signing_key), Ok(Some(_)));
        for spec in &CERTIFICATES {
            let PairPaths { certificate, key } = PairPaths::of(&shape.certificates, spec.base_name);
            let is_of_etcd = spec.name == ETCD_CA.name || spec.authority == Some(ETCD_CA.name);
            if is_of_etcd && shape.has_member {
                self.add(certificate, Some(Reader::Administrator));
                if !spec.is_authority() {
                    self.add(&key, Some(Reader::Administrator));
                }
            }
            if spec.is_authority() && has_keys && (shape.has_member || !is_of_etcd) {
                self.add(key, None);
            }
        }
    }

    fn add_files_of(&mut self, manifest: &Manifest) {
        let reader = Some(Reader::Component(manifest.component()));
        for (name, path) in
            file_arguments(manifest).filter_map(|(name, path)| Some((name, manifest.on_host(path)?)))
        {
            let role = self.add(&path, reader);
            if let Some((_, known)) = ROLES_OF_ARGUMENTS.iter().find(|(argument, _)| *argument == name) {
                // One file can have the private key and serve as the public one too.
                *role = if *role == FileRole::SigningKey { *role } else { *known };
            } else if *role == FileRole::Other {
                self.add_files_named_in(manifest, &path, NESTING_LIMIT);
            }
        }
    }

    fn add_files_named_in(&mut self, manifest: &Manifest, file: &Path, levels: usize) {
        let mut named = Vec::new();
        collect_paths(&document(self.host, file), &mut named);
        for path in named.iter().filter(|_| levels > 0).filter_map(|path| manifest.on_host(path)) {
            self.add(&path, Some(Reader::Component(manifest.component())));
            self.add_files_named_in(manifest, &path, levels - 1);
        }
    }
}

/// The arguments of a component that name files which it reads, with their paths in its container.
pub fn file_arguments(manifest: &Manifest) -> impl Iterator<Item = (&str, &str)> {
    let is_read =
        |name: &str| name != "log-file" && FILE_ARGUMENT_ENDINGS.iter().any(|ending| name.ends_with(ending));
    let arguments = manifest.arguments().into_iter().filter(move |(name, _)| is_read(name));
    // `--tls-sni-cert-key` has the form `CERTIFICATE,KEY:NAMES`.
    let paths = arguments.flat_map(|(name, value)| {
        value
            .split(move |c| name == "tls-sni-cert-key" && matches!(c, ',' | ':'))
            .map(move |path| (name, path))
    });
    paths.filter(|(_, path)| path.starts_with('/'))
}

fn collect_paths(value: &Value, paths: &mut Vec<String>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| collect_paths(item, paths)),
        Value::Object(fields) => {
            for (name, value) in fields {
                paths.extend(
                    value.as_str().filter(|_| FILE_FIELDS.contains(&name.as_str())).map(String::from),
                );
                collect_paths(value, paths);
            }
        }
        _ => {}
    }
}

fn damage(host: &dyn Observe, path: &Path, role: FileRole) -> Option<Damage> {
    match host.read_text(path).map(|content| Secret::new(content.unwrap_or_default())) {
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

fn client_ca_file(config: &Value) -> Option<&str> {
    config["authentication"]["x509"]["clientCAFile"].as_str().filter(|path| path.starts_with('/'))
}

/// A YAML file; null if it cannot be read.
pub(super) fn document(host: &dyn Observe, path: &Path) -> Value {
    let text = host.read_small_text(path).unwrap_or_default().unwrap_or_default();
    yaml::parse(&String::from_utf8_lossy(&text)).map(|it| it.root.to_json()).unwrap_or_default()
}
