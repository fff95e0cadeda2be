//! The arguments and volumes with which an API server uses the keys: in its manifest, and in the stored configuration, from which
//! `upgrade` and `join` render manifests.

use std::path::{Component as Part, Path};

use cluster::artifacts::upload::{CLUSTER_CONFIGURATION_KEY, KUBEADM_CONFIG};
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::artifacts::upload_certs::ENCRYPTION_RELOAD_ARGUMENT;
use cluster::etcd::kms::Socket;
use kubeadm::observed::encryption::hash;
use kubeadm::observed::manifest::Manifest;
use serde_json::{Value, json};

use super::EncryptionError;
use super::keyring::Keyring;
use super::site::{Site, system_object};

const VOLUME_TYPE: &str = "DirectoryOrCreate";
/// Directories that many programs share. Mounting one would hide the API server's own files, or expose other programs'
/// sockets to it.
const SHARED: [&str; 8] = ["", "etc", "etc/kubernetes", "run", "tmp", "var", "var/lib", "var/run"];

/// The arguments and volumes that an API server needs for a keyring.
pub(super) struct Wiring {
    file: String,
    /// The sockets of KMS plugins. Their directories are mounted, because a plugin replaces its socket when it restarts.
    sockets: Vec<String>,
}

impl Wiring {
    pub fn new(file: &Path, keyring: &Keyring) -> Self {
        let socket =
            |socket| if let Socket::File(path) = socket { Some(path.display().to_string()) } else { None };
        let plugins = keyring.providers().filter_map(|provider| provider.plugin());
        Self {
            file: file.display().to_string(),
            sockets: plugins.filter_map(|it| socket(it.socket)).collect(),
        }
    }

    fn arguments(&self) -> [(&str, &str); 2] {
        [(ENCRYPTION_ARGUMENT, &self.file), (ENCRYPTION_RELOAD_ARGUMENT, "true")]
    }

    /// Returns the manifest with the arguments and volumes added, or `None` if it already has them.
    pub fn manifest(&self, manifest: &Manifest) -> Result<Option<String>, EncryptionError> {
        let mut unmounted = Vec::new();
        for socket in self.sockets.iter().filter(|socket| manifest.on_host(socket).is_none()) {
            let volume =
                volume(socket).ok_or_else(|| EncryptionError::SharedDirectory { socket: socket.into() })?;
            unmounted.push(volume);
        }
        let has_arguments =
            self.arguments().iter().all(|(name, value)| manifest.argument(name) == Some(value));
        if has_arguments && unmounted.is_empty() {
            return Ok(None);
        }
        let mut pod = manifest.clone().pod_with_arguments(&self.arguments());
        if pod["spec"]["securityContext"]["runAsUser"].as_u64().is_some_and(|user| user != 0) {
            return Err(EncryptionError::Unsupported {
                reason: "the API server does not run as root".into(),
                help: "edit the key file by hand, or run the API server as root",
            });
        }
        // As for all certificates, the path is the same on the host and in the container.
        if manifest.on_host(&self.file).is_none_or(|path| path != Path::new(&self.file)) {
            let reason =
                format!("the API server does not mount the directory of {} at the same path", self.file);
            return Err(EncryptionError::Unsupported {
                reason,
                help: "mount it there in the manifest of kube-apiserver",
            });
        }
        for (name, directory) in unmounted {
            let volume = json!({ "name": name, "hostPath": { "path": directory, "type": VOLUME_TYPE } });
            insert(pod.pointer_mut("/spec/volumes"), volume);
            let containers = pod.pointer_mut("/spec/containers").and_then(Value::as_array_mut);
            let container = containers.into_iter().flatten().find(|it| it["name"] == "kube-apiserver");
            let mount = json!({ "name": name, "mountPath": directory, "readOnly": true });
            insert(container.and_then(|it| it.get_mut("volumeMounts")), mount);
        }
        Ok(Some(yaml::to_string(&pod)))
    }

    /// Adds the arguments and volumes to the stored ClusterConfiguration.
    pub async fn store(&self, site: &Site<'_>) -> Result<(), EncryptionError> {
        let (path, manifest) = (system_object("ConfigMap", KUBEADM_CONFIG)?, site.manifest()?);
        loop {
            let mut stored = site.ask(async || site.client.get(&path).await).await?;
            let mut configuration = configuration(&stored)?;
            let before = configuration.clone();
            self.configure(&mut configuration, &manifest);
            if configuration == before {
                return Ok(());
            }
            stored["data"][CLUSTER_CONFIGURATION_KEY] = yaml::to_string(&configuration).into();
            match site.ask(async || site.client.replace(&stored).await).await {
                Err(e) if e.is_conflict() => {}
                settled => return Ok(settled.map(drop)?),
            }
        }
    }

    fn configure(&self, configuration: &mut Value, manifest: &Manifest) {
        let has_map = configuration["apiVersion"] == "kubeadm.k8s.io/v1beta3";
        let server = &mut configuration["apiServer"];
        if !server.is_object() {
            *server = json!({});
        }
        for (name, value) in self.arguments() {
            if has_map {
                let mut arguments = server["extraArgs"].as_object().cloned().unwrap_or_default();
                arguments.insert(name.into(), value.into());
                server["extraArgs"] = arguments.into();
                continue;
            }
            let (mut arguments, wanted) =
                (list(&server["extraArgs"]), json!({ "name": name, "value": value }));
            arguments.retain(|argument| argument["name"] != name || *argument == wanted);
            if !arguments.contains(&wanted) {
                arguments.push(wanted);
            }
            server["extraArgs"] = arguments.into();
        }
        let mounted = list(&manifest.clone().pod_with_arguments(&[])["spec"]["volumes"]);
        for socket in &self.sockets {
            // A socket that a patch mounts needs no second volume.
            let is_needed = |(name, _): &(String, String)| {
                manifest.on_host(socket).is_none() || mounted.iter().any(|volume| volume["name"] == *name)
            };
            let mut volumes = list(&server["extraVolumes"]);
            let shows =
                |it: &Value| it["mountPath"].as_str().is_some_and(|it| Path::new(socket).starts_with(it));
            if let Some((name, path)) =
                volume(socket).filter(is_needed).filter(|_| !volumes.iter().any(shows))
            {
                volumes.push(
                    json!({ "name": name, "hostPath": path, "mountPath": path, "readOnly": true, "pathType": VOLUME_TYPE }),
                );
                server["extraVolumes"] = volumes.into();
            }
        }
    }
}

/// Whether the stored configuration sets the encryption argument. If only the manifest does, a patch may set it again.
pub(super) async fn is_configured(site: &Site<'_>) -> Result<bool, EncryptionError> {
    let path = system_object("ConfigMap", KUBEADM_CONFIG)?;
    let stored = configuration(&site.ask(async || site.client.get(&path).await).await?)?;
    let arguments = &stored["apiServer"]["extraArgs"];
    Ok(arguments.get(ENCRYPTION_ARGUMENT).is_some()
        || list(arguments).iter().any(|it| it["name"] == ENCRYPTION_ARGUMENT))
}

fn configuration(config_map: &Value) -> Result<Value, EncryptionError> {
    let text = config_map["data"][CLUSTER_CONFIGURATION_KEY].as_str().unwrap_or_default();
    let document = yaml::parse(text).ok().map(|document| document.root.to_json()).filter(Value::is_object);
    let reason = || format!("the ConfigMap {KUBEADM_CONFIG} has no valid {CLUSTER_CONFIGURATION_KEY}");
    document.ok_or_else(|| EncryptionError::Unsupported {
        reason: reason(),
        help: "store it again: kubewright init phase upload-config kubeadm --config FILE",
    })
}

/// Name and directory of the volume for a socket; `None` if the directory is shared.
fn volume(socket: &str) -> Option<(String, String)> {
    let directory = Path::new(socket).parent()?;
    let is_own = !SHARED.iter().any(|shared| directory == Path::new("/").join(shared))
        && !directory.components().any(|part| part == Part::ParentDir);
    let directory = directory.display().to_string();
    let digits: String = hash(directory.as_bytes()).chars().rev().take(8).collect();
    is_own.then(|| (format!("kms-{digits}"), directory))
}

fn list(value: &Value) -> Vec<Value> {
    value.as_array().cloned().unwrap_or_default()
}

/// Inserts an item in the order of names, as in a rendered manifest.
fn insert(items: Option<&mut Value>, item: Value) {
    if let Some(Value::Array(items)) = items
        && !items.contains(&item)
    {
        let place = items.iter().position(|it| it["name"].as_str() > item["name"].as_str());
        items.insert(place.unwrap_or(items.len()), item);
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::static_pod::Component;

    use super::*;

    const POD: &str = "spec: {containers: [{name: kube-apiserver, command: [kube-apiserver, --encryption-provider-config=/own],
        volumeMounts: [{name: k8s-certs, mountPath: /pki}]}], volumes: [{name: k8s-certs, hostPath: {path: /pki}}]}";

    fn wiring(socket: &str) -> Wiring {
        Wiring { file: "/pki/keys.yaml".into(), sockets: vec![socket.into()] }
    }

    fn parse(text: &str) -> Manifest {
        Manifest::parse(text, Component::KubeApiServer).unwrap()
    }

    #[test]
    fn a_manifest_is_changed_once() {
        let wiring = wiring("/run/kms/kms.sock");
        let wired = parse(&wiring.manifest(&parse(POD)).unwrap().unwrap());
        assert_eq!(wired.arguments(), wiring.arguments());
        assert_eq!(wired.on_host("/run/kms/kms.sock"), Some("/run/kms/kms.sock".into()));
        assert_eq!(wiring.manifest(&wired).unwrap(), None);
    }

    #[test]
    fn a_shared_directory_is_not_mounted() {
        for socket in ["/kms.sock", "/run/kms.sock", "/var/run//kms.sock", "/run/kms/../kms.sock"] {
            let refused = wiring(socket).manifest(&parse(POD));
            assert!(matches!(refused, Err(EncryptionError::SharedDirectory { .. })), "{socket}");
        }
    }

    #[test]
    fn the_configuration_keeps_what_else_it_has() {
        let wiring = wiring("/run/kms/kms.sock");
        let own = json!([{ "name": ENCRYPTION_ARGUMENT, "value": "/own" }, { "name": "v", "value": "2" }]);
        let mut configuration = json!({ "apiServer": { "extraArgs": own } });
        wiring.configure(&mut configuration, &parse(POD));
        let once = configuration.clone();
        wiring.configure(&mut configuration, &parse(POD));
        assert_eq!(configuration, once);
        let values: Vec<Value> =
            list(&once["apiServer"]["extraArgs"]).iter().map(|it| it["value"].clone()).collect();
        assert_eq!(values, ["2", "/pki/keys.yaml", "true"]);
        assert_eq!(once["apiServer"]["extraVolumes"][0]["hostPath"], "/run/kms");

        let mut old = json!({ "apiVersion": "kubeadm.k8s.io/v1beta3", "apiServer": null });
        wiring.configure(&mut old, &parse(POD));
        assert_eq!(old["apiServer"]["extraArgs"][ENCRYPTION_RELOAD_ARGUMENT], "true");

        let mut patched = json!({});
        self::wiring("/pki/kms/kms.sock").configure(&mut patched, &parse(POD));
        assert_eq!(patched["apiServer"]["extraVolumes"], Value::Null);
    }
}
