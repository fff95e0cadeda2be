//! Finds the files that the kubelet and the components read, by following the names in their settings.

use std::path::Path;

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::{BOOTSTRAP_KUBECONFIG, KUBELET_FLAGS_ENV, KUBELET_KUBECONFIG};
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use host::Observe;
use serde_json::Value;

use super::NodeFiles;
use super::role::{FileOwner, FileRole, NodeFile, Reader};
use crate::observed::manifest::Manifest;
use crate::observed::this_node;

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

impl NodeFiles<'_> {
    /// Notes a reader of a file, and returns the file's role.
    fn add_reader(&mut self, path: impl AsRef<Path>, reader: Reader) -> &mut FileRole {
        let (path, layout) = (path.as_ref(), self.layout);
        let owner = match reader {
            Reader::Component(component) if component != Component::Etcd => FileOwner::Cluster,
            _ => FileOwner::Node,
        };
        let entry = self
            .entries
            .entry(path.into())
            .or_insert_with(|| NodeFile::new(path, layout.role_of(path), owner));
        if !entry.readers.contains(&reader) {
            entry.readers.push(reader);
        }
        &mut entry.role
    }

    pub(super) fn add_files_of_kubelet(&mut self) {
        let (host, service) = (self.host, &self.layout.kubelet);
        if !this_node::has_kubelet_files(host) {
            return;
        }
        self.add_reader(service.config(), Reader::Kubelet);
        let config = document(host, &service.config());
        let served =
            ["tlsCertFile", "tlsPrivateKeyFile"].into_iter().filter_map(|field| config[field].as_str());
        for path in served.chain(client_ca_file(&config)).filter(|path| path.starts_with('/')) {
            self.add_reader(path, Reader::Kubelet);
        }
        // The kubelet of a separate etcd host has no cluster, and a joining one is about to write its kubeconfig.
        let has_cluster = service.is_bare()
            || service.0.as_ref().is_none_or(|it| it.flag(&["--kubeconfig"]) == Some(KUBELET_KUBECONFIG));
        if !has_cluster || !matches!(host.info(Path::new(BOOTSTRAP_KUBECONFIG)), Ok(None)) {
            return;
        }
        self.add_reader(KUBELET_KUBECONFIG, Reader::Kubelet);
        if let Some(user) = kubeconfig(host, KUBELET_KUBECONFIG).as_ref().and_then(Kubeconfig::current_user) {
            for path in
                [user.certificate_file(), user.key_file()].into_iter().filter(|path| path.starts_with('/'))
            {
                self.add_reader(path, Reader::Kubelet);
            }
        }
        if service.require_flags().is_ok() && service.require_config().is_ok() {
            self.add_reader(KUBELET_FLAGS_ENV, Reader::Kubelet);
        }
    }

    pub(super) fn add_files_of_components(&mut self) {
        for component in Component::ALL {
            let manifest = Manifest::read(self.host, component).unwrap_or_default();
            if let Some(manifest) = manifest.filter(|it| it.image().is_some()) {
                self.add_files_of(&manifest);
            }
        }
    }

    fn add_files_of(&mut self, manifest: &Manifest) {
        for (name, path) in
            file_arguments(manifest).filter_map(|(name, path)| Some((name, manifest.on_host(path)?)))
        {
            let role = self.add_reader(&path, Reader::Component(manifest.component()));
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
            self.add_reader(&path, Reader::Component(manifest.component()));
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

/// The CA that a KubeletConfiguration names.
pub(super) fn client_ca_file(config: &Value) -> Option<&str> {
    config["authentication"]["x509"]["clientCAFile"].as_str().filter(|path| path.starts_with('/'))
}

/// A YAML file; null if it cannot be read.
pub fn document(host: &dyn Observe, path: &Path) -> Value {
    let content = host.read_at_most(path, host::SMALL_FILE_LIMIT).unwrap_or_default().unwrap_or_default();
    yaml::parse(&host::text::lossy(&content)).map(|it| it.root.to_json()).unwrap_or_default()
}

/// A kubeconfig; `None` if it cannot be read.
pub fn kubeconfig(host: &dyn Observe, path: impl AsRef<Path>) -> Option<Kubeconfig> {
    Kubeconfig::parse(&host.read_lossy(path.as_ref()).ok()??).ok()
}
