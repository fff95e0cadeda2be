//! Validates the kubeadm documents in the cluster file. They are read as `init` reads them on a host, so that a mistake
//! is reported with its line, and before anything is changed.

mod running_cluster;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::path::Path;

use cluster::api::endpoint::{explain_host_port, parse_host_port};
use cluster::api::internal::{Arg, InitConfiguration, NodeRegistration};
use cluster::api::version::KubernetesVersion;
use cluster::api::{
    ConfigDocument, ConfigError, CriSockets, Documents, Experimental, GroupVersionKind, InitDraft, Old,
    Policy, ResolveFacts, Strictness, check_known,
};
use cluster::release::Release;
use host::Observe;
use host::diagnostic::{Explain, Fault};
use kubeadm::CalledAs;
use kubeadm::context::finding::Severity;
use kubeadm::preflight::runtime::RuntimeAnswers;
use kubeadm::preflight::{Check, IgnoredChecks, View, refused, run, unworkable};
use pki::BootstrapToken;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use yaml::{Entry, Node, Span, Value};

use super::described::Described;
use super::{ClusterFile, HostSpec, Role, State, groups};
use crate::FleetError;
use crate::file::document;

/// The API version of the documents that this module adds.
const API_VERSION: &str = "kubeadm.k8s.io/v1beta4";
const CLUSTER: &str = "ClusterConfiguration";
/// A placeholder for the address that the first host will detect.
const OWN_ADDRESS: &str = "192.0.2.1";

/// The kubeadm documents of the cluster file, and their faults.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "Vec<Json>")]
pub struct KubeadmDocuments {
    all: Vec<Json>,
    /// The faults that `init` would reject. A running cluster may have been created with them anyway.
    faults: Vec<Fault>,
    /// Unknown fields, and values of the wrong type.
    misshapen: Vec<Fault>,
    /// The arguments that would keep a host's kubelet from starting, by host name. A running node may have them anyway.
    refused: BTreeMap<String, Vec<Fault>>,
    /// The version that the user's file names. A stage of an upgrade has an earlier one in `kubernetesVersion`.
    pub(super) last_version: String,
}

impl From<Vec<Json>> for KubeadmDocuments {
    fn from(all: Vec<Json>) -> Self {
        Self { all, ..Self::default() }
    }
}

impl KubeadmDocuments {
    /// The document of a kind. If there is none, one is added in this API version.
    pub(super) fn document(&mut self, (api_version, kind): (&str, &str)) -> &mut Json {
        let place = self.all.iter().position(|document| document["kind"] == kind).unwrap_or_else(|| {
            self.all.push(json!({ "apiVersion": api_version, "kind": kind }));
            self.all.len() - 1
        });
        &mut self.all[place]
    }
}

impl Deref for KubeadmDocuments {
    type Target = Vec<Json>;

    fn deref(&self) -> &Vec<Json> {
        &self.all
    }
}

/// Compares only the documents, not the faults.
impl<T> PartialEq<T> for KubeadmDocuments
where
    Vec<Json>: PartialEq<T>,
{
    fn eq(&self, other: &T) -> bool {
        self.all == *other
    }
}

impl Described for KubeadmDocuments {
    fn schema() -> Json {
        Vec::<Json>::schema()
    }
}

impl ClusterFile {
    /// Validates the kubeadm documents and the values that they get from other fields, and stores the faults.
    pub fn read_documents(
        &mut self,
        path: &Path,
        text: &str,
        host: &dyn Observe,
        release: &'static Release,
    ) -> Result<(), FleetError> {
        let mut root = document::read(path, text)?.root;
        groups::spread(&mut root);
        let documents = self.documents(path, &root);
        let unworkable = |message| Fault { place: Some(documents.source.clone()), message, suggestion: None };
        self.kubeadm.last_version = self.kubernetes_version.clone();
        self.kubeadm.faults = match interpret(&documents, &self.kubernetes_version, release) {
            Ok(config) => self.objections_to(&config, host).into_iter().map(unworkable).collect(),
            Err(e) => e.faults(),
        };
        let endpoint = self.endpoint_address().filter(|endpoint| parse_host_port(endpoint).is_err());
        self.kubeadm.faults.extend(endpoint.map(|endpoint| Fault {
            place: root.get("endpoint").map(|endpoint| document::place(path, endpoint.span)),
            message: explain_host_port(&endpoint).unwrap_or_else(|| {
                format!("endpoint: {endpoint:?} is neither an address nor a name, with or without a port")
            }),
            suggestion: None,
        }));
        self.kubeadm.refused = self.refused_arguments(path, &root, host);
        let network = self.find_network(path, &root, host);
        self.kubeadm.faults.extend(network);
        // Accept old API versions here: a running cluster stores its settings in the newest version, whatever the file
        // uses.
        let policy = Policy { old: Old::Read, ..policy(release) };
        let read = InitDraft::load(&documents, policy, &mut Vec::new());
        self.kubeadm.misshapen = read.err().map(|e| e.faults()).unwrap_or_default();
        Ok(())
    }

    /// Fails if no cluster can be created with these settings.
    pub fn check_new_cluster(&self, path: &Path) -> Result<(), FleetError> {
        let hosts = self.hosts.iter().filter(|host| host.state == State::Present);
        refuse(path, &[self.kubeadm.faults.clone(), self.refused_by(hosts)].concat())
    }

    /// Fails if a component would reject the documents, now that they have what `files` and `hardened` add.
    pub(crate) fn check_completed_documents(
        &self,
        path: &Path,
        host: &dyn Observe,
    ) -> Result<(), FleetError> {
        let version = self.kubernetes_version.as_str();
        let root = json!({ "kubeadm": self.kubeadm.all, "kubernetesVersion": version });
        let documents = self.documents(path, &node(&root, Span { line: 1, column: 1 }));
        let objections = match interpret(&documents, version, release_of(version)) {
            Ok(config) => self.objections_to(&config, host),
            Err(error) => error.faults().into_iter().map(|fault| fault.message).collect(),
        };
        refuse(
            path,
            &Vec::from_iter(objections.into_iter().map(|message| Fault::at(path.display(), message))),
        )
    }

    /// Returns the faults that would keep the kubelets of these hosts from starting.
    pub(crate) fn refused_by<'a>(&self, hosts: impl Iterator<Item = &'a HostSpec>) -> Vec<Fault> {
        let mut faults = Vec::new();
        for fault in hosts.filter_map(|host| self.kubeadm.refused.get(&host.name)).flatten() {
            // Several hosts can inherit the same fault from a group.
            if !faults.contains(fault) {
                faults.push(fault.clone());
            }
        }
        faults
    }

    /// Fails if the documents are malformed, and so cannot be applied to a running cluster either.
    pub fn check_new_settings(&self, path: &Path) -> Result<(), FleetError> {
        refuse(path, &self.kubeadm.misshapen)
    }

    /// Returns the documents with which the first host creates the cluster. A value from another field keeps the
    /// position of that field.
    fn documents(&self, path: &Path, root: &Node) -> Documents {
        let given = match root.get("kubeadm").map(|all| &all.value) {
            Some(Value::Sequence(all)) => all.clone(),
            _ => Vec::new(),
        };
        let mut all: Vec<ConfigDocument> = given.into_iter().map(document_of).collect();
        if !all.iter().any(|document| document.gvk.kind == CLUSTER) {
            all.push(document_of(node(&json!({ "apiVersion": API_VERSION, "kind": CLUSTER }), root.span)));
        }
        // An invalid endpoint is left out, because it is reported separately.
        let endpoint = self.endpoint_address().filter(|endpoint| parse_host_port(endpoint).is_ok());
        let place = root.get("endpoint").map_or(root.span, |endpoint| endpoint.span);
        let endpoint = endpoint.map(|endpoint| node(&json!(endpoint), place));
        let fields = [
            ("kubernetesVersion", root.get("kubernetesVersion").cloned()),
            ("controlPlaneEndpoint", endpoint),
        ];
        for document in all.iter_mut().filter(|document| document.gvk.kind == CLUSTER) {
            for (field, value) in &fields {
                if let Some(value) = value {
                    set(&mut document.yaml.root, field, value.clone());
                }
            }
        }
        if let Some(founder) = self.present(Role::ControlPlane).next() {
            let number = self.hosts.iter().position(|host| host.name == founder.name).unwrap_or_default();
            let place = root.at(&format!("hosts[{number}]")).map_or(root.span, |host| host.span);
            let mut creating = founder.creating();
            if creating.get("localAPIEndpoint").is_none() {
                creating["localAPIEndpoint"] = json!({ "advertiseAddress": OWN_ADDRESS });
            }
            if let Some(patches) = &founder.patches {
                creating["patches"] = json!({ "directory": patches.directory.display().to_string() });
            }
            all.push(document_of(node(&creating, place)));
        }
        all.sort_by_key(|document| document.gvk.to_string());
        Documents { source: path.display().to_string(), documents: all }
    }

    /// Returns the reasons why a configuration cannot work on any host.
    fn objections_to(&self, config: &InitConfiguration, host: &dyn Observe) -> Vec<String> {
        self.objections(&[unworkable::checks(config), refused::checks(config)].concat(), host)
    }

    /// Returns the reasons why a kubelet of this version would not start with these arguments.
    fn objections_of_kubelet<'a>(
        &self,
        arguments: impl Iterator<Item = (&'a String, &'a String)>,
        version: &KubernetesVersion,
        host: &dyn Observe,
    ) -> Vec<String> {
        let arguments =
            arguments.map(|(name, value)| Arg { name: name.clone(), value: value.clone(), ..Arg::default() });
        let registration =
            NodeRegistration { kubelet_extra_args: arguments.collect(), ..NodeRegistration::default() };
        self.objections(&refused::checks_of_node(&registration, version), host)
    }

    /// Finds the kubelet arguments that `init` and `join` would reject on each host.
    fn refused_arguments(
        &self,
        path: &Path,
        root: &Node,
        host: &dyn Observe,
    ) -> BTreeMap<String, Vec<Fault>> {
        let Ok(version) = self.kubernetes_version.parse::<KubernetesVersion>() else {
            return BTreeMap::new();
        };
        let judge = |(number, spec): (usize, &HostSpec)| {
            let arguments = spec.kubelet_extra_args.iter().map(|it| (&it.name, &it.value));
            let place = root.at(&format!("hosts[{number}].kubeletExtraArgs"));
            let place = place.map(|arguments| document::place(path, arguments.span));
            let found = self.objections_of_kubelet(arguments, &version, host);
            let fault = |message| Fault { place: place.clone(), message, suggestion: None };
            (spec.name.clone(), found.into_iter().map(fault).collect())
        };
        self.hosts.iter().enumerate().map(judge).collect()
    }

    /// Runs the checks and returns their errors, except those that the cluster file ignores.
    pub(super) fn objections(&self, checks: &[Check], host: &dyn Observe) -> Vec<String> {
        let runtime = RuntimeAnswers::unasked();
        let mut view = View::new(host, &runtime);
        view.called_as = CalledAs::Kubewright;
        let found = run(checks, &view, &IgnoredChecks::new(&self.ignore_preflight_errors)).findings;
        let errors = found.into_iter().filter(|finding| finding.severity == Severity::Error);
        errors.map(|finding| finding.message).collect()
    }
}

/// Reads the documents as `init` does.
fn interpret(
    documents: &Documents,
    version: &str,
    release: &'static Release,
) -> Result<InitConfiguration, ConfigError> {
    check_known(documents, release)?;
    let draft = InitDraft::load(documents, policy(release), &mut Vec::new())?;
    draft.check_brackets()?;
    let tokens = (0..draft.tokens_wanted()).filter_map(|_| BootstrapToken::generate().ok());
    let facts = ResolveFacts {
        system: cluster::api::System::Linux,
        host_name: String::new(),
        network: None,
        cri_sockets: CriSockets::NotLookedFor,
        new_tokens: tokens.map(Into::into).collect(),
        kubernetes_version: Some(version.into()),
        discovery_file_exists: false,
    };
    let mut config = draft.complete(&facts, &mut Vec::new())?.into_internal()?;
    // `refused_arguments` checks the settings of each host separately.
    config.node_registration = NodeRegistration::default();
    Ok(config)
}

fn release_of(version: &str) -> &'static Release {
    version.parse().map_or(Release::newest(), |it: KubernetesVersion| Release::nearest(it.minor))
}

/// Returns the policy with which `kubewright init` reads its configuration.
fn policy(release: &'static Release) -> Policy {
    Policy::new(Strictness::Refuse, Experimental::Refused, release)
}

pub(super) fn refuse(path: &Path, faults: &[Fault]) -> Result<(), FleetError> {
    match faults {
        [] => Ok(()),
        faults => Err(FleetError::File { path: path.into(), faults: faults.to_vec() }),
    }
}

fn document_of(root: Node) -> ConfigDocument {
    let text = |field: &str| root.get(field).and_then(Node::as_str).unwrap_or_default().to_owned();
    let api_version = text("apiVersion");
    let (group, version) = api_version.split_once('/').unwrap_or(("", &api_version));
    let gvk = GroupVersionKind { group: group.into(), version: version.into(), kind: text("kind") };
    let yaml =
        yaml::Document { first_line: root.span.line, root, text: String::new(), duplicates: Vec::new() };
    ConfigDocument { gvk, yaml }
}

/// Converts a JSON value into a YAML node that has the position `span`.
fn node(value: &Json, span: Span) -> Node {
    let value = match value {
        Json::Null => Value::Null,
        Json::Bool(value) => Value::Bool(*value),
        Json::Number(number) => number.as_i64().map_or(Value::Null, Value::Int),
        Json::String(text) => Value::String(text.clone()),
        Json::Array(items) => Value::Sequence(items.iter().map(|item| node(item, span)).collect()),
        Json::Object(fields) => Value::Mapping(
            fields
                .iter()
                .map(|(key, value)| Entry { key: key.clone(), key_span: span, value: node(value, span) })
                .collect(),
        ),
    };
    Node { value, span }
}

fn set(document: &mut Node, field: &str, value: Node) {
    if let Value::Mapping(entries) = &mut document.value {
        entries.retain(|entry| entry.key != field);
        entries.push(Entry { key: field.into(), key_span: value.span, value });
    }
}
