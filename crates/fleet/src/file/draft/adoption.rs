//! Drafts a cluster file from a running cluster that kubeadm or this program created. The cluster is only read.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use cluster::api::ip::Subnet;
use cluster::api::{image_reference, print};
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::node::{CONTROL_PLANE_LABEL, CONTROL_PLANE_LABELS};
use cluster::artifacts::node_labels::{REGION, ZONE};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Connection, ObjectPath};
use cluster::release::Release;
use lifecycle::protocol::{Agent, Refusal, Request};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use upstream::containerd::ContainerdVersion;

use super::{Draft, Login, host};
use crate::file::labels::is_settable;
use crate::file::{DOCUMENTS, Effect, HostSpec, Role, Taint};

/// The ConfigMaps that hold kubeadm documents, each with the key of its document.
const CONFIG_MAPS: [(&str, &str); 3] = [
    ("kubeadm-config", "ClusterConfiguration"),
    ("kubelet-config", "kubelet"),
    ("kube-proxy", "config.conf"),
];
/// Labels that are not copied: the kubelet sets them by itself, or they are set again from other sources.
const OWN_LABELS: [&str; 9] = [
    ZONE,
    REGION,
    "kubernetes.io/hostname",
    "kubernetes.io/os",
    "kubernetes.io/arch",
    "beta.kubernetes.io/os",
    "beta.kubernetes.io/arch",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
];
/// The prefix of the taints that report the condition of a node. They are temporary, so they are not copied.
const CONDITIONS: &str = "node.kubernetes.io/";
/// Fields that the cluster file has in another place, or that are derived from other fields.
const ELSEWHERE: [&str; 5] =
    ["kubernetesVersion", "controlPlaneEndpoint", "clusterCIDR", "clusterDNS", "clusterDomain"];

/// The number of the address in the Service range that kubeadm gives to DNS.
const DNS_INDEX: u32 = 10;

/// What was read from the API server of a cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Objects {
    /// The version of the API server, such as `v1.37.0`.
    pub version: String,
    /// All Nodes of the cluster.
    pub nodes: Vec<Value>,
    /// The kubeadm documents, as the cluster stores them.
    pub documents: Vec<String>,
}

impl Objects {
    /// Reads the version, the Nodes and the kubeadm documents from the API server.
    pub async fn read(client: &Client) -> Result<Self, ApiError> {
        let version = client.get_raw("/version").await?;
        // The lists of images are most of a Node, and those of a large cluster would not fit into an agent's answer.
        let without_images = |mut node: Value| {
            node.pointer_mut("/status/images").map(Value::take);
            Some(node)
        };
        let nodes =
            client.summarize(&ObjectPath::collection("v1", "Node", "")?, None, without_images).await?;
        let mut documents = Vec::new();
        for (name, entry) in CONFIG_MAPS {
            let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(name);
            let found = client.find(&path).await?;
            documents.extend(found.and_then(|map| map["data"][entry].as_str().map(str::to_owned)));
        }
        let version = version["gitVersion"].as_str().unwrap_or_default().to_owned();
        Ok(Self { version, nodes, documents })
    }

    pub(super) fn parsed_documents(&self) -> impl Iterator<Item = Value> {
        self.documents.iter().filter_map(|text| Some(yaml::parse(text).ok()?.root.to_json()))
    }
}

/// Has a control-plane node read the [`Objects`] of its cluster.
#[derive(Serialize, Deserialize)]
pub struct ReadClusterObjects;

impl Request for ReadClusterObjects {
    type Answer = Objects;
    const NAME: &str = "clusterObjects";
    const DOING: &str = "reading the Nodes and the configuration of the cluster";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let client =
            Client::open(agent.context.host, Path::new(ADMIN_KUBECONFIG), &Connection::default()).await?;
        Ok(Objects::read(&client).await?)
    }
}

/// Describes a running cluster so that the plan for the new file is empty. Apart from addresses, nothing that the cluster says
/// decides how this machine reaches hosts, or which programs and files it uses.
pub fn from_cluster(objects: &Objects, login: &Login) -> Draft {
    let mut draft = Draft::new("a running cluster".into());
    // The version goes into the file unquoted, so keep only the characters that a version can have.
    let is_of_version = |c: &char| c.is_ascii_alphanumeric() || ".+-".contains(*c);
    (draft.exists, draft.kubernetes_version) =
        (true, objects.version.chars().filter(is_of_version).collect());
    draft.containerd =
        objects.nodes.iter().filter_map(containerd).max().map(ContainerdVersion::usual_successor);
    let documents: Vec<Value> = objects.parsed_documents().collect();
    let services =
        documents.iter().find_map(|it| it["networking"]["serviceSubnet"].as_str()?.split(',').next());
    let usual_dns = services.and_then(|range| Some(Subnet::parse(range)?.nth(DNS_INDEX)?.to_string()));
    for document in documents {
        let endpoint = document["controlPlaneEndpoint"].as_str().filter(|endpoint| !endpoint.is_empty());
        draft.endpoint = endpoint.map(str::to_owned).or(draft.endpoint);
        draft.kubeadm.extend(unusual(&document, &objects.version, usual_dns.as_deref()));
    }
    for node in &objects.nodes {
        add_node(node, login, &mut draft);
    }
    // List the control-plane nodes first.
    draft.hosts.sort_by_key(|host| host.role != Role::ControlPlane);
    note_own_certificate(&mut draft);
    draft
}

fn containerd(node: &Value) -> Option<ContainerdVersion> {
    let runtime = node["status"]["nodeInfo"]["containerRuntimeVersion"].as_str()?;
    ContainerdVersion::parse(runtime.strip_prefix("containerd://")?)
}

/// Warns if the stored configuration names a certificate for external etcd that only one node seems to have.
fn note_own_certificate(draft: &mut Draft) {
    let certificate = draft.kubeadm.iter().find_map(|it| it["etcd"]["external"]["certFile"].as_str());
    if let Some(path) = certificate.filter(|path| draft.hosts.iter().any(|host| path.contains(&host.name))) {
        let message = format!("{path} is named after one node, but every control-plane host needs this file");
        draft.note(None, message);
    }
}

fn add_node(node: &Value, login: &Login, draft: &mut Draft) {
    let name = node["metadata"]["name"].as_str().unwrap_or_default();
    let labels: BTreeMap<String, String> =
        serde_json::from_value(node["metadata"]["labels"].clone()).unwrap_or_default();
    let addresses = node["status"]["addresses"].as_array().into_iter().flatten();
    let mut internal = addresses.filter(|address| address["type"] == "InternalIP");
    let address =
        internal.next().and_then(|it| it["address"].as_str()).filter(|it| it.parse::<IpAddr>().is_ok());
    let role = if labels.contains_key(CONTROL_PLANE_LABEL) { Role::ControlPlane } else { Role::Worker };
    let info = &node["status"]["nodeInfo"];
    if info["operatingSystem"] == "windows" {
        draft.note(None, format!("{name} runs Windows, and is left out"));
        return;
    }
    if address.is_none() {
        // On this machine, the node's name may resolve to a different host.
        let message = format!(
            "the cluster does not tell the IP address of {name}: make sure that `ssh {name}` leads there"
        );
        draft.note(None, message);
    }
    let version = info["kubeletVersion"].as_str().unwrap_or_default();
    if version != draft.kubernetes_version {
        let message = format!("the kubelet of {name} has {version}: `cluster apply` would upgrade it");
        draft.note(None, message);
    }
    let is_own = |label: &str| OWN_LABELS.contains(&label) || CONTROL_PLANE_LABELS.contains(&label);
    let others: BTreeMap<String, String> =
        labels.iter().filter(|(label, _)| !is_own(label)).map(|(a, b)| (a.clone(), b.clone())).collect();
    for label in others.keys().filter(|label| !is_settable(label)) {
        let message = format!("the label {label} of {name} is not in the file: Kubernetes reserves it");
        draft.note(None, message);
    }
    draft.hosts.push(HostSpec {
        ssh: login.at(address.unwrap_or(name)),
        zone: labels.get(ZONE).cloned(),
        region: labels.get(REGION).cloned(),
        labels: others.into_iter().filter(|(label, _)| is_settable(label)).collect(),
        taints: taints(node, role),
        ..host(name, role)
    });
}

/// Returns the permanent taints of a node, or `None` if they are the default for its role.
fn taints(node: &Value, role: Role) -> Option<Vec<Taint>> {
    let all = node["spec"]["taints"].as_array().into_iter().flatten();
    let all = all.filter_map(|taint| {
        let mut taint = taint.clone();
        taint.as_object_mut()?.remove("timeAdded");
        serde_json::from_value::<Taint>(taint).ok()
    });
    let lasting: Vec<Taint> = all.filter(|taint| !taint.key.starts_with(CONDITIONS)).collect();
    let is_usual = match (role, lasting.as_slice()) {
        (Role::ControlPlane, [taint]) => {
            taint.key == CONTROL_PLANE_LABEL && taint.effect == Effect::NoSchedule
        }
        (Role::Worker, []) => true,
        _ => false,
    };
    (!is_usual).then_some(lasting)
}

/// Returns the part of a document that differs from kubeadm's defaults.
fn unusual(document: &Value, version: &str, usual_dns: Option<&str>) -> Option<Value> {
    let kind = document["kind"].as_str().filter(|kind| DOCUMENTS.contains(kind))?;
    let minor = version.parse::<cluster::api::version::KubernetesVersion>().map_or(u64::MAX, |it| it.minor);
    let components: Vec<_> = print::find_component(kind).into_iter().collect();
    let (system, published) = (cluster::api::System::Linux, cluster::api::PublishedSecrets::LeftOut);
    let defaults = print::init_defaults(Release::nearest(minor), &components, system, published);
    let defaults = yaml::parse_documents(&defaults).unwrap_or_default();
    let usual = defaults.iter().map(|usual| usual.root.to_json()).find(|usual| usual["kind"] == kind)?;
    let Value::Object(mut fields) = difference(document, &usual)? else { return None };
    let is_chosen = |name: &str, value: &Value| {
        name == "clusterDNS" && usual_dns.is_some_and(|it| *value != Value::from([it]))
    };
    fields.retain(|name, value| !ELSEWHERE.contains(&name.as_str()) || is_chosen(name, value));
    if fields.is_empty() {
        return None;
    }
    for name in ["apiVersion", "kind"] {
        fields.insert(name.into(), document[name].clone());
    }
    Some(Value::Object(fields))
}

/// Returns the parts of `value` that differ from `usual`.
fn difference(value: &Value, usual: &Value) -> Option<Value> {
    match (value, usual) {
        (Value::Object(fields), Value::Object(usual)) => {
            let differing = fields.iter().filter_map(|(name, value)| {
                let usual = usual.get(name).unwrap_or(&Value::Null);
                Some((name.clone(), difference(value, usual)?))
            });
            let differing: Map<String, Value> = differing.collect();
            (!differing.is_empty()).then_some(Value::Object(differing))
        }
        // An empty mapping is the same as a missing one.
        (Value::Object(fields), Value::Null) if fields.is_empty() => None,
        // The next upgrade replaces the frozen registry, and the file must not bring it back.
        (Value::String(text), _) if image_reference::successor(text).is_some() => None,
        _ => (value != usual).then(|| value.clone()),
    }
}
