//! Removes the settings that the components of the new cluster would reject. Other tools install other versions, which
//! accept other settings. Each removal gets a note, and `cluster plan` accepts what `cluster init` writes.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::api::version::KubernetesVersion;
use cluster::release::{
    Release, etcd_takes_argument, half_of_oidc, has_admission_plugin, refuses_gate, takes_argument,
};
use serde_json::{Map, Value};
use yaml::Node;

use super::{Draft, notes};
use crate::document;
use crate::file::ClusterFile;

const CLUSTER: &str = "ClusterConfiguration";
const KUBELET: &str = "kubelet";
/// The argument lists in `ClusterConfiguration`, each with the program that gets it.
const PROGRAMS: [(&str, &str); 4] = [
    ("/apiServer/extraArgs", "kube-apiserver"),
    ("/controllerManager/extraArgs", "kube-controller-manager"),
    ("/scheduler/extraArgs", "kube-scheduler"),
    ("/etcd/local/extraArgs", "etcd"),
];
/// The other kinds of documents that have feature gates.
const GATED: [&str; 2] = ["KubeletConfiguration", "KubeProxyConfiguration"];
const GATES: &str = "feature-gates";
const PLUGINS: [&str; 2] = ["enable-admission-plugins", "disable-admission-plugins"];
/// Values with which no cluster works: program, argument, value, and why.
const USELESS: [(&str, &str, &str, &str); 1] = [(
    "kube-apiserver",
    "anonymous-auth",
    "false",
    "the kubelet could not ask whether the API server is well",
)];
/// `kube-controller-manager` has no cloud providers of its own any more.
const CLOUDS: (&str, &str, [&str; 2]) = ("kube-controller-manager", "cloud-provider", ["", "external"]);
/// The limit on the number of malformed fields that are removed. No real file has that many.
const MAX_REMOVED_FIELDS: usize = 100;

/// Checks settings against one Kubernetes version, and collects those that are removed.
struct Judge<'a> {
    minor: u64,
    version: &'a str,
    /// The tag of the etcd image.
    etcd: &'static str,
    /// The name of each removed setting, with the note about it.
    refused: BTreeSet<(String, String)>,
}

impl Judge<'_> {
    fn refuse(&mut self, name: &str, reason: String) {
        self.refused.insert((name.to_owned(), reason));
    }

    /// Whether a feature gate accepts this value. Records a note if it does not.
    fn takes_gate(&mut self, name: &str, value: bool) -> bool {
        let is_taken = refuses_gate(self.minor, name, value).is_none();
        if !is_taken {
            let version = self.version;
            self.refuse(
                name,
                format!("the feature gate {name} is left out, because Kubernetes {version} refuses it"),
            );
        }
        is_taken
    }

    /// Returns the value that an argument can keep, or `None` if the argument is removed.
    fn argument(&mut self, program: &str, name: &str, value: &str) -> Option<String> {
        let is_known = if program == "etcd" {
            etcd_takes_argument(self.etcd, name)
        } else {
            takes_argument(program, self.minor, name)
        };
        if !is_known {
            let version = self.version;
            self.refuse(
                name,
                format!("{program} of Kubernetes {version} has no argument {name}, so it is left out"),
            );
            return None;
        }
        let useless = USELESS.iter().find(|(owner, argument, useless, _)| {
            (*owner, *argument) == (program, name) && useless.eq_ignore_ascii_case(value)
        });
        if let Some((.., reason)) = useless {
            self.refuse(name, format!("{name}={value} is left out, because {reason}"));
            return None;
        }
        if (program, name) == (CLOUDS.0, CLOUDS.1) && !CLOUDS.2.contains(&value) {
            let message = format!(
                "the cloud provider {value} is not built in any more; set {name} to external, and install its own program"
            );
            self.refuse(name, message);
            return None;
        }
        let mut takes = |item: &str| match item.split_once('=') {
            Some((gate, value)) if name == GATES => {
                // A value that is not a boolean stays, and `plan` reports it.
                value.trim().to_lowercase().parse().map_or(true, |value| self.takes_gate(gate.trim(), value))
            }
            _ if PLUGINS.contains(&name) => {
                let is_known = has_admission_plugin(self.minor, item.trim());
                if !is_known {
                    let message = format!(
                        "the admission plugin {item} is left out, because it does not exist any more"
                    );
                    self.refuse(item.trim(), message);
                }
                is_known
            }
            _ => true,
        };
        if name != GATES && !PLUGINS.contains(&name) {
            return Some(value.to_owned());
        }
        let left: Vec<&str> = value.split(',').filter(|item| !item.is_empty() && takes(item)).collect();
        (!left.is_empty()).then(|| left.join(","))
    }

    /// Filters a list of arguments in the form of kubeadm's `extraArgs`.
    fn arguments(&mut self, program: &str, arguments: &mut Vec<Value>) {
        arguments.retain_mut(|argument| {
            let text = |field: &str| argument[field].as_str().unwrap_or_default().to_owned();
            let left = self.argument(program, &text("name"), &text("value"));
            let is_left = left.is_some();
            argument["value"] = left.into();
            is_left
        });
    }

    /// Removes all `oidc-*` arguments if one that the others require is missing.
    fn sign_in(&mut self, arguments: &mut Vec<Value>) {
        let text = |argument: &Value, field: &str| argument[field].as_str().unwrap_or_default().to_owned();
        let all: Vec<_> = arguments.iter().map(|it| (text(it, "name"), text(it, "value"))).collect();
        let all = all.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let Some((first, missing)) = half_of_oidc(all) else { return };
        let message = format!(
            "{first} and all other arguments oidc-* are left out, because kube-apiserver also needs {missing}"
        );
        self.refuse(first, message);
        arguments.retain(|argument| !text(argument, "name").replace('_', "-").starts_with("oidc-"));
    }

    fn gates(&mut self, gates: &mut Map<String, Value>) {
        gates.retain(|name, value| value.as_bool().is_none_or(|value| self.takes_gate(name, value)));
    }
}

impl Draft {
    /// Removes the settings that components would reject. `place` returns the position of a name in the source.
    pub(super) fn leave_out_refused(&mut self, place: &dyn Fn(&str) -> Option<String>) {
        let version = self.kubernetes_version.clone();
        let minor = version.parse().map_or(u64::MAX, |version: KubernetesVersion| version.minor);
        let release = Release::of_minor(minor).unwrap_or(Release::newest());
        let etcd = release.etcd_for(&version);
        let mut judge = Judge { minor, version: &version, etcd, refused: BTreeSet::new() };
        for host in &mut self.hosts {
            host.kubelet_extra_args.retain_mut(|argument| {
                let left = judge.argument(KUBELET, &argument.name, &argument.value);
                left.map(|value| argument.value = value).is_some()
            });
        }
        for document in &mut self.kubeadm {
            let kind = document["kind"].as_str().unwrap_or_default().to_owned();
            for (path, program) in PROGRAMS.iter().filter(|_| kind == CLUSTER) {
                if let Some(Value::Array(arguments)) = document.pointer_mut(path) {
                    judge.arguments(program, arguments);
                    judge.sign_in(arguments);
                }
            }
            if let Some(Value::Object(gates)) =
                document.get_mut("featureGates").filter(|_| GATED.contains(&kind.as_str()))
            {
                judge.gates(gates);
            }
        }
        for (name, message) in judge.refused {
            self.note(place(&name), message);
        }
        self.leave_out_misshapen(release, place);
        self.kubeadm.iter_mut().for_each(prune);
        // Drop the documents that have only `apiVersion` and `kind` left.
        self.kubeadm.retain(|document| document.as_object().is_none_or(|fields| fields.len() > 2));
    }

    /// Removes unknown fields, and fields with values of the wrong type.
    fn leave_out_misshapen(&mut self, release: &'static Release, place: &dyn Fn(&str) -> Option<String>) {
        let path = Path::new("new");
        for _ in 0..MAX_REMOVED_FIELDS {
            let text = self.to_yaml("");
            let (Ok(document), Ok(file)) = (document::read(path, &text), ClusterFile::parse(path, &text))
            else {
                return;
            };
            let Some(fault) = file.misshapen(path, &document.root, release).into_iter().next() else {
                return;
            };
            let (_, position) = notes::position(fault.place.as_deref().unwrap_or_default());
            let documents = document.root.get("kubeadm");
            let (Some(documents), [line, column, ..]) = (documents, position.as_slice()) else { return };
            let mut all = Value::Array(std::mem::take(&mut self.kubeadm));
            let field = remove(documents, &mut all, (*line, *column));
            if let Value::Array(all) = all {
                self.kubeadm = all;
            }
            let Some(field) = field else { return };
            let message = format!("{field} is left out, because kubeadm would refuse it: {}", fault.message);
            self.note(place(&field), message);
        }
    }
}

/// Removes the field at this line and column, and returns its name.
fn remove(node: &Node, value: &mut Value, place: (usize, usize)) -> Option<String> {
    match (&node.value, value) {
        (yaml::Value::Sequence(items), Value::Array(values)) => {
            items.iter().zip(values).find_map(|(item, value)| remove(item, value, place))
        }
        (yaml::Value::Mapping(entries), Value::Object(values)) => entries.iter().find_map(|entry| {
            let inner = values.get_mut(&entry.key).and_then(|value| remove(&entry.value, value, place));
            let is_here = [entry.key_span, entry.value.span].iter().any(|it| (it.line, it.column) == place);
            inner.or_else(|| is_here.then(|| values.remove(&entry.key).map(|_| entry.key.clone())).flatten())
        }),
        _ => None,
    }
}

/// Removes the fields in `EMPTIED` that have become empty.
fn prune(value: &mut Value) {
    if let Value::Object(fields) = value {
        fields.values_mut().for_each(prune);
        let is_empty = |value: &Value| match value {
            Value::Array(items) => items.is_empty(),
            Value::Object(fields) => fields.is_empty(),
            _ => false,
        };
        fields.retain(|name, value| !is_empty(value) || !EMPTIED.contains(&name.as_str()));
    }
}

/// The fields that this module can leave empty. In other fields, an empty value may have a meaning.
const EMPTIED: [&str; 8] =
    ["apiServer", "controllerManager", "etcd", "extraArgs", "featureGates", "local", "scheduler", "proxy"];

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::draft::host;
    use crate::draft::tests::{check_notes, read_back};
    use crate::file::{Argument, Role};

    #[test]
    fn what_the_new_cluster_would_refuse_becomes_a_note() {
        let mut draft = Draft::new("a test".into());
        draft.kubernetes_version = "v1.37.0".into();
        draft.hosts.push(host("cp1", Role::ControlPlane));
        let argument = |name: &str, value: &str| Argument { name: name.into(), value: value.into() };
        draft.hosts[0].kubelet_extra_args =
            vec![argument("network-plugin", "cni"), argument("max-pods", "200")];
        let arguments = |all: &[(&str, &str)]| {
            all.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect::<Vec<_>>()
        };
        draft.add_arguments(
            "apiServer",
            arguments(&[
                ("insecure-port", "0"),
                ("anonymous-auth", "false"),
                ("event-ttl", "2h"),
                ("oidc-client-id", "kubernetes"),
                ("oidc-groups-claim", "groups"),
                ("enable-admission-plugins", "NodeRestriction,PodSecurityPolicy"),
                ("feature-gates", "SidecarContainers=true,NodeSwap=true"),
            ]),
        );
        draft.add_arguments("controllerManager", arguments(&[("cloud-provider", "aws")]));
        draft.set("KubeletConfiguration", &["featureGates"], json!({ "SidecarContainers": true }));
        draft.set("KubeletConfiguration", &["maxPods"], json!("many"));
        draft.set("KubeletConfiguration", &["nonsense"], json!({ "a": 1 }));
        draft.set("KubeletConfiguration", &["podPidsLimit"], json!(100));
        draft.set("KubeProxyConfiguration", &["featureGates"], json!({ "SidecarContainers": true }));
        draft.leave_out_refused(&|word| Some(format!("x:{word}")));
        draft.notes.sort_by_key(|note| note.place.clone());
        let file = read_back(&draft);
        assert_eq!(file.hosts[0].kubelet_extra_args, [argument("max-pods", "200")]);
        let [cluster, kubelet] = file.kubeadm.as_slice() else { panic!("{:?}", file.kubeadm) };
        let left = json!({ "extraArgs": [
            { "name": "event-ttl", "value": "2h" },
            { "name": "enable-admission-plugins", "value": "NodeRestriction" },
            { "name": "feature-gates", "value": "NodeSwap=true" },
        ] });
        assert_eq!((&cluster["apiServer"], &cluster["controllerManager"]), (&left, &Value::Null));
        assert_eq!((kubelet.as_object().unwrap().len(), &kubelet["podPidsLimit"]), (3, &json!(100)));
        check_notes(
            &draft,
            &[
                "x:PodSecurityPolicy: the admission plugin PodSecurityPolicy is left out",
                "x:SidecarContainers: the feature gate SidecarContainers is left out",
                "x:anonymous-auth: anonymous-auth=false is left out, because the kubelet",
                "x:cloud-provider: the cloud provider aws is not built in any more",
                "x:insecure-port: kube-apiserver of Kubernetes v1.37.0 has no argument insecure-port",
                "x:maxPods: maxPods is left out, because kubeadm would refuse it",
                "x:network-plugin: kubelet of Kubernetes v1.37.0 has no argument network-plugin",
                "x:nonsense: nonsense is left out, because kubeadm would refuse it",
                "x:oidc-client-id: oidc-client-id and all other arguments oidc-* are left out, because kube-apiserver also \
                 needs oidc-issuer-url",
            ],
        );
    }
}
