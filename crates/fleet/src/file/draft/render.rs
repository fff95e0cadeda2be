//! Writes a draft as a cluster file, with comments for a first-time user.

use kubeadm::network::Source;
use serde_json::{Map, Value, json};

use super::Draft;
use crate::file::schema::SCHEMA_FILE;
use crate::file::{API_VERSION, Endpoint, HostSpec, KIND, PROXY, Role, Ssh, State};

impl Draft {
    /// Returns the text of the file.
    pub fn to_yaml(&self) -> String {
        let origin = self.origin.replace(char::is_control, " ");
        let mut file = format!("# yaml-language-server: $schema={SCHEMA_FILE}\n");
        file.push_str(&format!("# A Kubernetes cluster, described from {origin}.\n"));
        file.push_str("# To see every field: kubewright cluster example\n");
        file.push_str(&format!("apiVersion: {API_VERSION}\nkind: {KIND}\n"));
        let version = &self.kubernetes_version;
        let mut section = |comment: &str, line: String| {
            file.push('\n');
            comment.lines().for_each(|line| file.push_str(&format!("# {line}\n")));
            file.push_str(&line);
            file.push('\n');
        };
        section(
            "All nodes get this Kubernetes version. To upgrade the cluster, change it, and apply this file.",
            format!("kubernetesVersion: {version}"),
        );
        let known = self.network.as_deref().filter(|name| matches!(Source::parse(name), Source::Known(..)));
        let network = known.map(|name| format!(" --network {name}")).unwrap_or_default();
        if let Some(containerd) = self.containerd {
            section(
                "To upgrade containerd on all nodes, name its version.",
                format!("# containerdVersion: {containerd}"),
            );
        }
        section(
            "To install new hosts from packages of apt or dnf, in place of downloads.",
            "# packages: {}".into(),
        );
        let example = format!("kubernetes-{version}.bundle");
        section(
            &format!(
                "Without Internet access, hosts are installed and upgraded from a bundle. To make one:\n\
                 kubewright bundle create --kubernetes-version {version}{network} --output {example}"
            ),
            self.bundle
                .as_ref()
                .map_or_else(|| format!("# bundle: {example}"), |it| format!("bundle: {}", scalar(it))),
        );
        match self.endpoint.as_deref().map(Endpoint::from) {
            Some(Endpoint::Elsewhere(endpoint)) => section(
                "The address at which nodes reach the API servers.",
                format!("endpoint: {}", scalar(&endpoint)),
            ),
            None if self.control_planes().count() < 2 => {}
            _ => section(
                "Every node reaches the API servers by a proxy of its own. Instead, they can use a virtual address of the control-plane\n\
                 nodes, {virtualAddress: 10.0.0.100}, or a load balancer: api.example.org:6443",
                format!("endpoint: {PROXY}"),
            ),
        }
        if let Some(network) = &self.network {
            section(
                "The network between Pods: flannel, calico, or the file or URL of a manifest.",
                format!("network: {}", scalar(network)),
            );
        }
        if !self.exists {
            section(
                "Secrets are encrypted in etcd, with a key on the control-plane nodes.",
                "encryption: true".into(),
            );
        }
        let hosts: String = self.hosts.iter().map(|host| format!("\n{}", item(host))).collect();
        section(
            "The machines. Control-plane nodes run the API server and etcd: have one, or three. Add workers as you like.\n\
             To remove a host from the cluster, add state: absent, and run: kubewright cluster apply",
            format!("hosts:{hosts}"),
        );
        if !self.kubeadm.is_empty() {
            let documents = yaml::to_string(&json!({ "kubeadm": self.kubeadm }));
            section("Settings for all nodes, in the documents of kubeadm.", documents.trim_end().to_owned());
        }
        file
    }
}

/// Formats a host as an item of the `hosts` list, without the fields that have default values.
pub fn item(host: &HostSpec) -> String {
    let text = |text: &Option<String>| text.as_ref().map(|text| json!(text));
    let listed = |value: Value, is_empty: bool| (!is_empty).then_some(value);
    let fields = [
        ("name", Some(json!(host.name))),
        ("group", text(&host.group)),
        ("role", (host.role == Role::ControlPlane).then(|| json!("control-plane"))),
        ("state", (host.state == State::Absent).then(|| json!("absent"))),
        ("zone", text(&host.zone)),
        ("region", text(&host.region)),
        ("ssh", ssh(&host.ssh)),
        ("internalAddress", host.internal_address.map(|address| json!(address))),
        ("labels", listed(json!(host.labels), host.labels.is_empty())),
        ("taints", host.taints.as_ref().map(|taints| json!(taints))),
        ("kubeletExtraArgs", listed(json!(host.kubelet_extra_args), host.kubelet_extra_args.is_empty())),
    ];
    let lines = fields.into_iter().filter_map(|(name, value)| Some(format!("{name}: {}", flow(&value?))));
    format!("- {}", lines.collect::<Vec<_>>().join("\n  "))
}

fn ssh(ssh: &Ssh) -> Option<Value> {
    let texts = [("address", &ssh.address), ("user", &ssh.user), ("key", &ssh.key), ("jump", &ssh.jump)];
    let texts = texts.into_iter().filter_map(|(name, text)| Some((name, json!(text.as_ref()?))));
    let port = ssh.port.map(|port| ("port", json!(port)));
    let options = (!ssh.options.is_empty()).then(|| ("options", json!(ssh.options)));
    let fields: Map<String, Value> =
        texts.chain(port).chain(options).map(|(name, value)| (name.to_owned(), value)).collect();
    (!fields.is_empty()).then_some(Value::Object(fields))
}

/// Formats a value in YAML's flow style, on one line.
fn flow(value: &Value) -> String {
    match value {
        Value::Array(items) => format!("[{}]", items.iter().map(flow).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| format!("{}: {}", scalar(name), flow(value)));
            format!("{{{}}}", fields.collect::<Vec<_>>().join(", "))
        }
        Value::String(text) => scalar(text),
        other => other.to_string(),
    }
}

/// Formats a string as YAML, with quotes if it would otherwise be parsed as something else.
fn scalar(text: &str) -> String {
    let plain = yaml::to_string(&json!(text));
    let plain = plain.trim_end();
    // A JSON string is valid YAML, also in flow style.
    if plain != text || text.contains([',', '[', ']', '{', '}']) {
        json!(text).to_string()
    } else {
        plain.into()
    }
}
