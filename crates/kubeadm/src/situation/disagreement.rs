//! Where a control-plane node, the stored configuration and the data in etcd do not fit each other.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::api::version::KubernetesVersion;
use cluster::artifacts::layout::ETCD_DATA_DIR;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cluster::artifacts::upload::{CLUSTER_CONFIGURATION_KEY, KUBEADM_CONFIG};
use cluster::artifacts::upload_certs::ENCRYPTION_ARGUMENT;
use cluster::kube::{ApiError, Client, ObjectPath};
use host::Observe;
use serde_json::Value;

use super::StoredVersion;
use super::condition::with_command;
use crate::observed::encryption::providers_of;
use crate::observed::etcd::access;
use crate::observed::manifest::Manifest;

const EDIT: &str = "kubectl -n kube-system edit configmap kubeadm-config";

/// Two places that should say the same, and do not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disagreement {
    pub message: String,
    /// What to do about it, as an imperative phrase.
    pub advice: &'static str,
    /// The command for that.
    pub command: Option<&'static str>,
    /// Whether something fails now, and not only after a later command.
    pub is_failure: bool,
    /// The names of the arguments of components that differ.
    pub arguments: Vec<String>,
}

impl Disagreement {
    /// The advice with its command.
    pub fn help(&self) -> String {
        with_command(self.advice, self.command)
    }
}

/// The stored ClusterConfiguration, undecoded. `None` if the cluster has none that is YAML.
pub(super) async fn stored_configuration(client: &Client) -> Result<Option<Value>, ApiError> {
    let map =
        client.find(&ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(KUBEADM_CONFIG)).await?;
    Ok(map.and_then(|map| {
        Some(yaml::parse(map["data"][CLUSTER_CONFIGURATION_KEY].as_str()?).ok()?.root.to_json())
    }))
}

/// Compares this node's manifests with the stored configuration. `None` if they cannot be read.
pub(super) fn with_configuration(host: &dyn Observe, stored: &Value) -> Option<Vec<Disagreement>> {
    let manifest = |component| Manifest::read(host, component).ok().flatten();
    let api_server = manifest(Component::KubeApiServer)?;
    let mut found = Vec::new();
    let mut note = |message, (advice, command), names: &[&str]| {
        let arguments = names.iter().map(|name| name.replace('_', "-")).collect();
        found.push(Disagreement { message, advice, command: Some(command), is_failure: false, arguments });
    };
    let configured = arguments(&stored["apiServer"]);
    for name in [ENCRYPTION_ARGUMENT, "etcd-prefix"] {
        if let Some(value) = api_server.argument(name).filter(|value| !configured.contains(&(name, value))) {
            let message = format!(
                "the API server has --{name}={value}, but the cluster configuration has not, so a \
                 control-plane node that joins or that kubeadm upgrades cannot read the data"
            );
            note(message, ("unless a patch sets it, add it to apiServer.extraArgs", EDIT), &[name]);
        }
    }
    let directory = Path::new(stored["etcd"]["local"]["dataDir"].as_str().unwrap_or(ETCD_DATA_DIR));
    if let Some(real) = manifest(Component::Etcd).and_then(|etcd| etcd.file("data-dir"))
        && host.canonical(&real).ok() != host.canonical(directory).ok()
    {
        let (real, directory) = (real.display(), directory.display());
        let message =
            format!("etcd has its data in {real}, but an upgrade by kubeadm would start it on {directory}");
        note(message, ("upgrade with kubewright, or set etcd.local.dataDir", EDIT), &["data-dir"]);
    }
    for (component, field) in
        Component::CONTROL_PLANE.into_iter().zip(["apiServer", "controllerManager", "scheduler"])
    {
        let Some(manifest) = manifest(component) else { continue };
        let missing = arguments(&stored[field])
            .into_iter()
            .filter(|(name, _)| manifest.argument(&name.replace('_', "-")).is_none());
        let missing: Vec<&str> = missing.map(|(name, _)| name).collect();
        if !missing.is_empty() {
            note(
                format!(
                    "{} lacks arguments of the cluster configuration: {}",
                    component.name(),
                    missing.join(", ")
                ),
                ("apply them", "kubewright upgrade node"),
                &missing,
            );
        }
    }
    Some(found)
}

/// The `extraArgs` of a component: a list, or in v1beta3 a map.
fn arguments(component: &Value) -> Vec<(&str, &str)> {
    match &component["extraArgs"] {
        Value::Array(list) => {
            list.iter().filter_map(|it| Some((it["name"].as_str()?, it["value"].as_str()?))).collect()
        }
        Value::Object(map) => {
            map.iter().filter_map(|(name, value)| Some((name.as_str(), value.as_str()?))).collect()
        }
        _ => Vec::new(),
    }
}

/// Compares the stored version with those of the API servers.
pub(super) async fn with_version(
    host: &dyn Observe,
    client: &Client,
    stored: &KubernetesVersion,
) -> Result<Option<Disagreement>, ApiError> {
    let own = Manifest::read(host, Component::KubeApiServer).ok().flatten().and_then(|it| it.version());
    let Some(own) = own else { return Ok(None) };
    let found = StoredVersion::observe(host, client, &own, stored).await?;
    Ok(found.doubt().map(|doubt| Disagreement {
        message: format!("the cluster configuration names v{stored}, which {doubt}"),
        advice: found.advice(),
        command: Some("kubewright etcd reconcile"),
        is_failure: false,
        arguments: Vec::new(),
    }))
}

/// Compares the keys of this node's API server with those that a sample of Secrets in etcd needs.
pub(super) async fn with_etcd(host: &dyn Observe) -> Result<Option<Disagreement>, String> {
    let Some(api_server) = Manifest::read(host, Component::KubeApiServer).map_err(|e| e.to_string())? else {
        return Ok(None);
    };
    let providers = providers_of(host, &api_server).ok_or("its encryption configuration cannot be read")?;
    let known: Vec<_> = providers.into_iter().flat_map(|(_, all)| all).collect();
    let client = access::client(host).map_err(|e| e.to_string())?;
    let sample =
        client.sample(&format!("{}/secrets", api_server.etcd_prefix())).await.map_err(|e| e.to_string())?;
    let lacking: BTreeSet<String> = sample
        .iter()
        .filter(|(name, ciphertext)| !known.iter().any(|provider| provider.opens(name, ciphertext)))
        .map(|(name, _)| name.to_string())
        .collect();
    Ok((!lacking.is_empty()).then(|| Disagreement {
        message: format!(
            "the API server of this node cannot read Secrets: it lacks {}",
            Vec::from_iter(lacking).join(", ")
        ),
        advice: "if `kubewright encryption` made the key: kubewright encryption enable. After a restore: \
             kubewright etcd reconcile --pki FILE --key-file FILE. Otherwise name your own file in \
             --encryption-provider-config again",
        command: None,
        is_failure: true,
        arguments: vec![ENCRYPTION_ARGUMENT.into()],
    }))
}
