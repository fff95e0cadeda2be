//! Names the settings that a node has beyond what its cluster stores, and that a drafted file therefore lacks. Values may be secret, and
//! stay on the host.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::artifacts::layout::KUBELET_FLAGS_ENV;
use cluster::artifacts::static_pod::{Component, Edit};
use host::{Diagnostic, HostError, Observe};
use kubeadm::actions::node::containerd::{CONFIG, REGISTRIES, open_files};
use kubeadm::actions::unit;
use kubeadm::control_plane::kept_patches;
use kubeadm::observed::facts::files_below;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::manifest::static_pods;
use kubeadm::observed::this_node;
use kubeadm::upgrade::{manual_edits, own_kubelet_fields};
use lifecycle::protocol::{Agent, Refusal, Request};
use serde::{Deserialize, Serialize};

use super::Objects;

/// The kubelet's flags that `init` and `join` set, by themselves or from the name, labels and taints of a host.
const USUAL_FLAGS: [&str; 8] = [
    "--bootstrap-kubeconfig",
    "--config",
    "--container-runtime-endpoint",
    "--hostname-override",
    "--kubeconfig",
    "--node-labels",
    "--pod-infra-container-image",
    "--register-with-taints",
];
/// The file has a field of its own for this flag of the kubelet.
const NODE_IP: &str = "--node-ip";

/// Has a node describe its own settings, in one sentence for each place.
#[derive(Serialize, Deserialize)]
pub struct ListNodeSettings {
    /// The KubeletConfiguration that the cluster stores, or null.
    kubelet: serde_json::Value,
}

impl ListNodeSettings {
    /// The request for the nodes of this cluster.
    pub fn new(objects: &Objects) -> Self {
        let kubelet = objects.parsed_documents().find(|it| it["kind"] == "KubeletConfiguration");
        Self { kubelet: kubelet.unwrap_or_default() }
    }
}

impl Request for ListNodeSettings {
    type Answer = Vec<String>;
    const NAME: &str = "nodeSettings";
    const DOING: &str = "comparing the node with the configuration of its cluster";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let mut notes = Vec::new();
        if this_node::has_control_plane(agent.context.host) {
            match manual_edits(agent.context).await {
                Ok(edits) => notes.extend(edits.iter().filter_map(|(it, edits)| of_manifest(*it, edits))),
                Err(e) => {
                    notes.push(format!("the manifests were not checked: {}", Diagnostic::of(&e).one_line()))
                }
            }
        }
        notes.extend(self.of_files(agent.context.host)?);
        Ok(notes)
    }
}

impl ListNodeSettings {
    fn of_files(&self, host: &dyn Observe) -> Result<Vec<String>, HostError> {
        let service = KubeletService::observe(host);
        let mut flags = kubelet_flags(host, &service)?;
        let node_ip = flags.take(NODE_IP);
        let fields = own_kubelet_fields(host, &service.config(), &self.kubelet)?;
        let patches = files_below(host, &kept_patches::path())?.into_iter().flatten().map(|it| it.path);
        let pods = static_pods(host).into_iter().map(|(path, _)| path.display().to_string());
        let pods = pods.filter(|path| Component::ALL.iter().all(|it| it.manifest() != *path));
        let config = host.read_lossy(Path::new(CONFIG))?.unwrap_or_default();
        let has_registries =
            ["registry.mirrors.", "registry.configs."].iter().any(|table| config.contains(table));
        let notes = [
            note("flags of the kubelet", flags, "add them to kubeletExtraArgs"),
            note("flags of the kubelet", node_ip, "set internalAddress"),
            note(
                &format!("fields of {}", service.config().display()),
                fields,
                "add them to the KubeletConfiguration under kubeadm, or to patches",
            ),
            note(
                &format!("patches in {}", kept_patches::path().display()),
                patches,
                "copy them, and set patches",
            ),
            note(
                "registry settings of containerd",
                [
                    own_files(host, Path::new(REGISTRIES))?,
                    Vec::from_iter(has_registries.then(|| CONFIG.into())),
                ]
                .concat(),
                "describe them for registries",
            ),
            note(
                "drop-ins of containerd",
                own_files(host, &Path::new(unit::DIRECTORY).join("containerd.service.d"))?,
                "set httpProxy for a proxy, and copy other settings to each new host",
            ),
            note("static Pods", pods, "copy them to each new host that needs them"),
        ];
        Ok(notes.into_iter().flatten().collect())
    }
}

/// The paths of the files below a directory, except those that Kubewright would write on a new host too.
fn own_files(host: &dyn Observe, directory: &Path) -> Result<Vec<String>, HostError> {
    let files = files_below(host, directory)?.into_iter().flatten();
    let only_limit = format!("[Service]\n{}\n", open_files::SETTING);
    let files =
        files.filter(|it| !it.path.contains("kubewright") && !it.content.ends_with(only_limit.as_bytes()));
    Ok(files.map(|file| directory.join(file.path).display().to_string()).collect())
}

fn of_manifest(component: Component, edits: &[Edit]) -> Option<String> {
    let name = |edit: &Edit| match edit.place.last() {
        Some(flag) if edit.is_argument() => flag.clone(),
        _ => edit.place.join("."),
    };
    let advice = "add them to extraArgs under kubeadm, or to patches";
    note(&format!("edits of {}", component.manifest()), edits.iter().map(name), advice)
}

/// The names of the kubelet's flags, without the usual ones.
fn kubelet_flags(host: &dyn Observe, service: &KubeletService) -> Result<BTreeSet<String>, HostError> {
    let line = match &service.0 {
        Some(service) => service.words().join(" "),
        None => host.read_lossy(Path::new(KUBELET_FLAGS_ENV))?.unwrap_or_default(),
    };
    let words = line.split(|c: char| c.is_whitespace() || c == '"').filter(|word| word.starts_with("--"));
    let names = words.filter_map(|word| word.split('=').next()).map(|name| name.replace('_', "-"));
    Ok(names.filter(|name| !USUAL_FLAGS.contains(&name.as_str())).collect())
}

fn note(what: &str, names: impl IntoIterator<Item = String>, advice: &str) -> Option<String> {
    let names = Vec::from_iter(names).join(", ");
    (!names.is_empty())
        .then(|| format!("the file lacks these {what}, so new hosts do not get them: {names}; {advice}"))
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::KUBELET_CONFIG;
    use kubeadm::testbed::fake_host::FakeHost;
    use serde_json::json;

    use super::*;

    fn notes(flags: &str, config: &str, pod: &str) -> Vec<String> {
        let mut host = FakeHost::ready();
        host.file(KUBELET_FLAGS_ENV, format!("KUBELET_KUBEADM_ARGS=\"{flags}\"\n"));
        host.file(KUBELET_CONFIG, config);
        host.file(&format!("/etc/kubernetes/manifests/{pod}.yaml"), "kind: Pod");
        ListNodeSettings { kubelet: json!({ "maxPods": 110 }) }.of_files(&host).unwrap()
    }

    #[test]
    fn a_node_as_kubeadm_has_made_it_has_no_notes() {
        let config =
            "maxPods: 110\ncontainerRuntimeEndpoint: unix:///a\nresolvConf: /run/systemd/resolve/resolv.conf";
        assert_eq!(notes("--hostname-override=w1 --node-labels=a=b", config, "etcd"), [""; 0]);
    }

    #[test]
    fn mirrors_and_a_proxy_of_containerd_are_named() {
        let (mirror, drop_ins) =
            ("/etc/containerd/certs.d/a/hosts.toml", "/etc/systemd/system/containerd.service.d");
        let mut host = FakeHost::ready();
        host.file(mirror, "").file(CONFIG, "[plugins.cri.registry.mirrors.b]");
        for name in ["http-proxy.conf", "kubewright-http-proxy.conf"] {
            host.file(&format!("{drop_ins}/{name}"), "");
        }
        host.file(&format!("{drop_ins}/limit.conf"), "[Service]\nLimitNOFILE=1048576\n");
        let found = ListNodeSettings { kubelet: json!({}) }.of_files(&host).unwrap().join("\n");
        assert!(found.contains(&format!(": {mirror}, {CONFIG}; ")), "{found}");
        assert!(found.contains(&format!(": {drop_ins}/http-proxy.conf; ")), "{found}");
    }

    #[test]
    fn each_setting_is_named_without_its_value() {
        let found = notes("--max_pods=hunter2 --node-ip 10.0.0.1", "maxPods: 7", "kube-vip");
        let expected = [
            ": --max-pods; add",
            ": --node-ip; set internalAddress",
            ": maxPods; add",
            "/kube-vip.yaml; copy",
        ];
        assert_eq!(found.len(), expected.len(), "{found:#?}");
        found.iter().zip(expected).for_each(|(found, part)| assert!(found.contains(part), "{found}"));
        let place = ["spec", "containers", "a", "command", "--token"].map(String::from).into();
        let edit =
            of_manifest(Component::KubeApiServer, &[Edit { place, found: Some("--token=hunter2".into()) }]);
        assert!(
            edit.as_ref().is_some_and(|it| it.contains("kube-apiserver.yaml") && it.contains(": --token; "))
        );
        assert!(found.iter().chain(&edit).all(|note| !note.contains("hunter2")));
    }
}
