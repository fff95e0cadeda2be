//! The resources that a cluster stores, and where in etcd their objects are.

use cluster::artifacts::static_pod::Component;
use cluster::etcd;
use cluster::kube::{ApiError, ObjectPath, ServedKind};
use kubeadm::observed::encryption::includes;
use kubeadm::observed::etcd::access;
use kubeadm::observed::manifest::Manifest;

use super::EncryptionError;
use super::site::Site;

const REGISTRATION: &str = "apiregistration.k8s.io";
/// Built-in groups whose objects are stored under the group name, like custom resources.
const BELOW_GROUP: [&str; 2] = [REGISTRATION, "apiextensions.k8s.io"];
/// This group is a second view of the core group's events.
const EVENTS: &str = "events.k8s.io";
/// `SpecialDefaultResourcePrefixes` of upstream `pkg/kubeapiserver`.
const SPECIAL: [(&str, &str); 5] = [
    ("replicationcontrollers", "controllers"),
    ("endpoints", "services/endpoints"),
    ("nodes", "minions"),
    ("services", "services/specs"),
    ("ingresses.networking.k8s.io", "ingress"),
];

/// A resource whose objects are in etcd.
pub(super) struct Resource {
    /// As an `EncryptionConfiguration` names it: `secrets`, `deployments.apps`.
    pub name: String,
    pub api_version: String,
    pub kind: ServedKind,
    pub is_custom: bool,
    /// The etcd key prefix of the resource's objects.
    pub directory: String,
}

impl Resource {
    /// Returns the namespace and name of the object stored under an etcd key.
    pub fn object<'k>(&self, key: &'k str) -> (&'k str, &'k str) {
        let rest = key.get(self.directory.len() + 1..).unwrap_or_default();
        rest.split_once('/').filter(|_| self.kind.namespaced).unwrap_or(("", rest))
    }
}

/// A cluster's etcd, and a selection of the resources stored in it.
pub(super) struct Storage {
    pub etcd: etcd::Client,
    /// The etcd key prefix of all objects.
    pub root: String,
    pub resources: Vec<Resource>,
}

impl Storage {
    /// Connects to etcd, and finds the resources that match `names`, which may contain wildcards.
    pub async fn observe(site: &Site<'_>, names: &[String]) -> Result<Self, EncryptionError> {
        let manifest = site.manifest()?;
        let root = manifest.etcd_prefix();
        let resources = site.ask(async || discover(site, &root, names).await).await?;
        Ok(Self { etcd: access::connect(site.context).await?, root, resources })
    }
}

/// Fails if a resource that `covers` accepts is stored in a separate etcd. Only the main etcd is scanned for objects
/// that need an old key.
pub(super) fn refuse_elsewhere(
    manifest: &Manifest,
    covers: impl Fn(&str) -> bool,
) -> Result<(), EncryptionError> {
    let overrides = manifest.argument("etcd-servers-overrides").unwrap_or_default().split(',');
    let mut names =
        overrides.filter_map(|it| it.split('#').next()?.split_once('/')).map(|(group, it)| name(it, group));
    match names.find(|name| covers(name)) {
        None => Ok(()),
        Some(name) => Err(EncryptionError::Unsupported {
            reason: format!(
                "{} stores {name} in a separate etcd (--etcd-servers-overrides)",
                Component::KubeApiServer.name()
            ),
            help: "leave this resource out of those to encrypt",
        }),
    }
}

/// Finds the resources through APIService objects. An APIService shows whether the API server stores a group itself,
/// and whether the group is built in.
async fn discover(site: &Site<'_>, root: &str, names: &[String]) -> Result<Vec<Resource>, ApiError> {
    let path = ObjectPath::collection(&format!("{REGISTRATION}/v1"), "APIService", "")?;
    let services = site.client.list(&path, None).await?;
    let local = services.iter().filter(|service| service["spec"]["service"].is_null());
    let versions = local.map(|service| {
        let text = |field: &str| service["spec"][field].as_str().unwrap_or_default();
        let is_custom =
            service["metadata"]["labels"]["kube-aggregator.kubernetes.io/automanaged"] != "onstart";
        (text("group"), text("version"), is_custom)
    });
    let mut found: Vec<Resource> = Vec::new();
    for (group, version, is_custom) in versions.chain([(REGISTRATION, "v1", false)]) {
        let is_of_group =
            |it: &String| it == "*.*" || it.split_once('.').map_or("", |(_, group)| group) == group;
        if group == EVENTS || !names.iter().any(is_of_group) {
            continue;
        }
        let api_version = if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") };
        for kind in site.client.served_kinds(&api_version).await?.into_iter().filter(|kind| kind.is_stored) {
            let collection = ObjectPath::served_collection(&api_version, &kind, "");
            let plural = collection.collection_path().rsplit('/').next().unwrap_or_default();
            let name = name(plural, group);
            if names.iter().any(|it| includes(it, &name)) && found.iter().all(|known| known.name != name) {
                let directory = format!("{root}/{}", directory(plural, group, is_custom));
                found.push(Resource { name, api_version: api_version.clone(), kind, is_custom, directory });
            }
        }
    }
    Ok(found)
}

fn name(plural: &str, group: &str) -> String {
    if group.is_empty() { plural.to_owned() } else { format!("{plural}.{group}") }
}

fn directory(plural: &str, group: &str, is_custom: bool) -> String {
    if is_custom || BELOW_GROUP.contains(&group) {
        return format!("{group}/{plural}");
    }
    let special = SPECIAL.iter().find(|(resource, _)| *resource == name(plural, group));
    special.map_or(plural, |(_, directory)| directory).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_where_the_api_server_stores_them() {
        assert_eq!(directory("secrets", "", false), "secrets");
        assert_eq!(directory("services", "", false), "services/specs");
        assert_eq!(directory("leases", "coordination.k8s.io", false), "leases");
        assert_eq!(directory("apiservices", REGISTRATION, false), "apiregistration.k8s.io/apiservices");
        assert_eq!(directory("secrets", "example.com", true), "example.com/secrets");
    }

    #[test]
    fn the_arguments_say_where_objects_are() {
        let manifest = |argument: &str| {
            let text = format!("spec: {{containers: [{{command: [kube-apiserver, '{argument}']}}]}}");
            Manifest::parse(&text, Component::KubeApiServer).unwrap()
        };
        assert_eq!(manifest("--v=2").etcd_prefix(), "/registry");
        assert_eq!(manifest("--etcd-prefix=one/two/").etcd_prefix(), "/one/two");
        assert_eq!(manifest("--etcd-prefix=/").etcd_prefix(), "");
        let split =
            manifest("--etcd-servers-overrides=/events#https://a:1;https://b:1,apps/deployments#https://c:1");
        assert!(refuse_elsewhere(&split, |name| name == "secrets").is_ok());
        assert!(refuse_elsewhere(&split, |name| name == "deployments.apps").is_err());
    }
}
