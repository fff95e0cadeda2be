//! The fields `hardened`, `files` and `registries`: what they add to the kubeadm documents, and what each node gets of them.

use std::collections::BTreeMap;
use std::path::{Component, Path};

use cluster::artifacts::layout::CERTIFICATES_DIR;
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use host::diagnostic::Fault;
use host::{Host, Secret};
use kubeadm::config::user_file;
use kubeadm::control_plane::hardened::{VOLUMES, settings};
use kubeadm::situation::names::FILES;
use lifecycle::machine::prepare::registries::{HOSTS, parse_registries};
use lifecycle::settings::features::{ApiServerFiles, Features, RegistryFiles};
use serde::Deserialize;
use serde_json::{Value, json};

use super::described::{Described, described};
use super::named_file::{NamedFile, SIZE_LIMIT};
use super::{Backup, ClusterFile, HostSpec, Role, State};
use crate::FleetError;

pub(super) const CLUSTER: (&str, &str) = ("kubeadm.k8s.io/v1beta4", "ClusterConfiguration");
const KUBELET: (&str, &str) = ("kubelet.config.k8s.io/v1beta1", "KubeletConfiguration");
const VOLUME: &str = "kubewright-files";

described! {
    /// A file for the API server.
    pub struct ApiServerFile {
        /// The file, beside this one. The API server finds it under the same name in /etc/kubernetes/files.
        #[changes(Rolling)]
        pub from: NamedFile,
        /// The argument of the API server that names it, such as audit-policy-file. Without one, another file may name it.
        #[changes(Rolling)]
        #[serde(default)]
        pub flag: Option<String>,
    }
}

impl ApiServerFile {
    /// What the nodes get. The API server reads text only as UTF-8 without a byte-order mark. A binary file stays as it is.
    fn content(&self) -> Secret<Vec<u8>> {
        let content = self.from.content.expose();
        Secret::new(
            host::text::decode(&self.from.path, content).map_or_else(|_| content.clone(), String::into_bytes),
        )
    }
}

/// A file of registries, as `node prepare --registries` takes it.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "NamedFile")]
pub struct Registries {
    pub(super) file: NamedFile,
    rendered: RegistryFiles,
}

impl From<NamedFile> for Registries {
    fn from(file: NamedFile) -> Self {
        Self { file, rendered: RegistryFiles::new() }
    }
}

impl Described for Registries {
    fn schema() -> Value {
        NamedFile::schema()
    }
}

impl Registries {
    /// Returns the warnings. A `ca` with a relative path lies beside the file, and containerd looks for it beside `hosts.toml`.
    fn read(&mut self, host: &dyn Host, beside: &Path) -> Result<Vec<Fault>, Vec<Fault>> {
        self.file.read_if_present(host, beside).map_err(|fault| vec![fault])?;
        if self.file.is_missing {
            return Ok(Vec::new());
        }
        let mut found = parse_registries(&self.file.path, self.file.content.expose())?;
        self.rendered = found
            .hosts
            .iter()
            .map(|(name, text)| (Path::new(name).join(HOSTS), text.expose().clone()))
            .collect();
        for (name, path) in found.authorities.into_iter().filter(|(_, path)| path.is_relative()) {
            if path.components().any(|part| part == Component::ParentDir) {
                return Err(vec![self.file.fault(format!("the ca of {name} must lie beside this file or below it, or have its absolute path on the hosts"))]);
            }
            let mut authority = NamedFile::from(path.clone());
            authority.read(host, &self.file.path).map_err(|fault| vec![fault])?;
            if !authority.text().contains("-----BEGIN CERTIFICATE-----") {
                let help = "convert it: openssl x509 -inform der -in FILE";
                found.warnings.push(authority.fault(format!(
                    "it has no certificate in PEM format, so containerd cannot use {name}; {help}"
                )));
            }
            self.rendered.insert(Path::new(&name).join(path).components().collect(), authority.text());
        }
        Ok(found.warnings)
    }
}

impl ApiServerFile {
    pub(super) fn name(&self) -> &str {
        self.from.path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
    }

    pub(super) fn flag(&self) -> Option<&str> {
        self.flag.as_deref().map(|flag| flag.trim_start_matches('-'))
    }
}

impl ClusterFile {
    /// Returns the faults of the entries in `files`, each with its number and field.
    pub(super) fn faults_of_files(&self) -> Vec<(usize, &'static str, String)> {
        let arguments =
            self.kubeadm.iter().map(|document| &document["apiServer"]["extraArgs"]).find(|it| !it.is_null());
        let mut faults = Vec::new();
        for (number, file) in self.files.iter().enumerate() {
            let (name, mut earlier) = (file.name(), self.files.iter().take(number));
            if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)) {
                faults.push((
                    number,
                    "from",
                    "the name of the file may have only letters, digits, -, . and _".into(),
                ));
            } else if earlier.clone().any(|other| other.name() == name) {
                faults.push((
                    number,
                    "from",
                    format!("an earlier file is called {name} too, and all lie in one directory"),
                ));
            }
            let message = match file.flag() {
                Some(flag)
                    if flag.is_empty()
                        || !flag
                            .chars()
                            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-') =>
                {
                    format!("{flag:?} is no argument of the API server; write it like audit-policy-file")
                }
                Some(ENCRYPTION_ARGUMENT) => {
                    "keys need care when they change, so they belong to the field encryption".into()
                }
                Some(flag) if earlier.any(|other| other.flag() == Some(flag)) => {
                    format!("an earlier file is for {flag} too")
                }
                Some(flag) if arguments.is_some_and(|all| has(all, flag)) => {
                    format!("{flag} is also in extraArgs; remove it there")
                }
                _ => continue,
            };
            faults.push((number, "flag", message));
        }
        faults
    }

    /// Reads the files that `backup`, `httpProxy`, `registries` and `files` name, and adds to the kubeadm documents what `files` and `hardened` set.
    /// Also checks the patches and the manifest of the Pod network. Files with secrets may be missing. Returns warnings.
    pub fn read_features(&mut self, path: &Path, host: &dyn Host) -> Result<Vec<String>, FleetError> {
        let mut faults: Vec<Fault> =
            self.files.iter_mut().filter_map(|file| file.from.read(host, path).err()).collect();
        if self.files.iter().map(|file| file.content().expose().len() as u64).sum::<u64>() > SIZE_LIMIT {
            let message =
                format!("the files for the API server have more than {} MiB together", SIZE_LIMIT >> 20);
            faults.push(Fault::at(path.display(), message));
        }
        faults.extend(self.backup.as_mut().and_then(|backup| backup.read(host, path).err()));
        faults.extend(self.read_http_proxy(host, path).err());
        let key = self.packages.as_mut().and_then(|packages| packages.repository_key.as_mut());
        faults.extend(key.and_then(|key| key.read(host, path).err()));
        let mut checked = Vec::from_iter(self.registries.as_mut().map(|it| it.read(host, path)));
        checked.extend(self.network.iter().map(|network| network.check_manifest(host)));
        // Several hosts can inherit the same patches from a group.
        let present = self.hosts.iter().filter(|host| host.state == State::Present);
        let patches: BTreeMap<_, _> =
            present.filter_map(|host| host.patches.as_ref()).map(|it| (&it.directory, it)).collect();
        checked.extend(patches.values().map(|patches| patches.check()));
        let mut warnings = Vec::new();
        for result in checked {
            match result {
                Ok(found) => warnings.extend(found),
                Err(found) => faults.extend(found),
            }
        }
        if !faults.is_empty() {
            return Err(FleetError::File { path: path.into(), faults });
        }
        if let Some(directory) = self.api_server_files().map(|files| files.directory()) {
            let arguments: Vec<(String, String)> = self
                .files
                .iter()
                .filter_map(|it| Some((it.flag()?.into(), format!("{FILES}/{}", it.name()))))
                .collect();
            let cluster = self.kubeadm.document(CLUSTER);
            arguments.iter().for_each(|(name, value)| add_argument(cluster, "apiServer", name, value));
            // A file that `cluster init` has written has the volume of its day.
            if let Some(Value::Array(volumes)) = cluster.pointer_mut("/apiServer/extraVolumes") {
                volumes.retain(|volume| volume["name"] != VOLUME);
            }
            add_volume(
                cluster,
                json!({ "name": VOLUME, "hostPath": directory, "mountPath": FILES, "pathType": "Directory", "readOnly": true }),
            );
        }
        if self.hardened {
            self.add_hardened_settings();
        }
        self.add_audit_log();
        warnings.extend(self.check_component_settings(path));
        Ok(warnings.into_iter().map(user_file::as_warning).collect())
    }

    /// Settings that the documents have are kept.
    fn add_hardened_settings(&mut self) {
        let cluster = self.kubeadm.document(CLUSTER);
        let authority = format!("{}/ca.crt", cluster["certificatesDir"].as_str().unwrap_or(CERTIFICATES_DIR));
        let components = [
            ("apiServer", settings::API_SERVER),
            ("apiServer", &[("kubelet-certificate-authority", &*authority)]),
            ("controllerManager", settings::CONTROLLER_MANAGER),
            ("scheduler", settings::SCHEDULER),
        ];
        for (component, arguments) in components {
            arguments.iter().for_each(|(name, value)| add_argument(cluster, component, name, value));
        }
        for (name, path, kind, is_read_only) in VOLUMES {
            add_volume(
                cluster,
                json!({ "name": name, "hostPath": path, "mountPath": path, "pathType": kind, "readOnly": is_read_only }),
            );
        }
        let kubelet = self.kubeadm.document(KUBELET);
        for (name, value) in settings::kubelet() {
            if kubelet[name].is_null() || kubelet[name] == "0s" {
                kubelet[name] = value;
            }
        }
    }

    pub(crate) fn api_server_files(&self) -> Option<ApiServerFiles> {
        let mut files = ApiServerFiles::default();
        self.files.iter().for_each(|file| files.add(file.name(), file.content().expose()));
        (!self.files.is_empty()).then_some(files)
    }

    /// What the fields want of one host.
    pub(crate) fn features(&self, host: &HostSpec) -> Features {
        let is_control_plane = host.role == Role::ControlPlane;
        Features {
            is_hardened: self.hardened,
            files: is_control_plane.then(|| self.api_server_files()).flatten(),
            registries: self
                .registries
                .as_ref()
                .filter(|it| !it.file.is_missing)
                .map(|it| it.rendered.clone()),
            backups: self.backup.as_ref().filter(|_| is_control_plane).map(Backup::order),
            local_backups: (is_control_plane && !self.backup.as_ref().is_some_and(Backup::is_local))
                .then_some(self.local_backups.unwrap_or(true)),
            http_proxy: self.http_proxy_setting(),
        }
    }
}

/// Whether a list of named things, or the map that older API versions have for arguments, has this name.
fn has(all: &Value, name: &str) -> bool {
    all.get(name).is_some() || all.as_array().is_some_and(|all| all.iter().any(|it| it["name"] == name))
}

/// A field of a component, unless the document is malformed, which is reported elsewhere.
fn field<'a>(cluster: &'a mut Value, component: &str, name: &str, empty: Value) -> Option<&'a mut Value> {
    let component = cluster.as_object_mut()?.entry(component).or_insert(Value::Null);
    let field = (component.is_null() || component.is_object()).then(|| &mut component[name])?;
    if field.is_null() {
        *field = empty;
    }
    Some(field)
}

pub(crate) fn add_argument(cluster: &mut Value, component: &str, name: &str, value: &str) {
    let empty = if cluster["apiVersion"].as_str().is_some_and(|it| it.ends_with("v1beta3")) {
        json!({})
    } else {
        json!([])
    };
    match field(cluster, component, "extraArgs", empty).filter(|all| !has(all, name)) {
        Some(Value::Array(all)) => all.push(json!({ "name": name, "value": value })),
        Some(Value::Object(all)) => drop(all.insert(name.into(), value.into())),
        _ => {}
    }
}

pub(super) fn add_volume(cluster: &mut Value, volume: Value) {
    if let Some(Value::Array(all)) = field(cluster, "apiServer", "extraVolumes", json!([]))
        && all.iter().all(|other| other["name"] != volume["name"])
    {
        all.push(volume);
    }
}
