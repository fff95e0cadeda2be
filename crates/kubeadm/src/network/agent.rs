//! Recognizes the DaemonSet of a network plugin, in a manifest or in a cluster.

use serde_json::Value;

use super::known::{COMPANIONS, Known};

/// The end of the path of the CNI configuration directory, whose prefix varies.
const CONFIGURATIONS: &str = "cni/net.d";

/// The annotation with which Helm marks the objects of a release.
pub const HELM_RELEASE: &str = "meta.helm.sh/release-name";
/// The annotation on a DaemonSet whose manifest differs from the one that its project published.
pub(super) const CUSTOMIZED: &str = "kubewright.dev/customized";

/// A DaemonSet that uses the host's network and mounts the CNI configuration directory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Agent<'a>(&'a Value);

/// Whether an object is the DaemonSet of a network plugin.
pub fn is_plugin(object: &Value) -> bool {
    object["kind"] == "DaemonSet" && Agent::of(object).is_some()
}

impl<'a> Agent<'a> {
    pub fn of(daemon_set: &'a Value) -> Option<Self> {
        let agent = Self(daemon_set);
        let is_companion = COMPANIONS.contains(&agent.name());
        let is_of_windows = agent.pod()["nodeSelector"]["kubernetes.io/os"] == "windows";
        let is_agent = agent.pod()["hostNetwork"] == true && agent.installs_configuration();
        (is_agent && !is_companion && !is_of_windows).then_some(agent)
    }

    /// A DaemonSet for Windows nodes. These accompany a plugin, so [`Self::of`] does not accept them.
    pub fn of_windows(daemon_set: &'a Value) -> Self {
        Self(daemon_set)
    }

    fn installs_configuration(self) -> bool {
        let mut volumes = self.pod()["volumes"].as_array().into_iter().flatten();
        let containers = self.containers().filter_map(|it| it["volumeMounts"].as_array()).flatten();
        let read_only: Vec<&Value> =
            containers.filter(|it| it["readOnly"] == true).map(|it| &it["name"]).collect();
        volumes.any(|volume| {
            let path = volume["hostPath"]["path"].as_str().unwrap_or_default().trim_end_matches('/');
            // Weave Net mounts all of `/etc`. Monitoring agents do so too, but only to read it.
            path.ends_with(CONFIGURATIONS)
                || ["/etc", "/etc/cni"].contains(&path) && !read_only.contains(&&volume["name"])
        })
    }

    pub fn object(self) -> &'a Value {
        self.0
    }

    /// The spec of its Pod template.
    pub fn pod(self) -> &'a Value {
        &self.0["spec"]["template"]["spec"]
    }

    pub fn name(self) -> &'a str {
        self.0["metadata"]["name"].as_str().unwrap_or_default()
    }

    pub fn namespace(self) -> &'a str {
        self.0["metadata"]["namespace"].as_str().unwrap_or("default")
    }

    /// The namespace and name, such as `kube-flannel/kube-flannel-ds`.
    pub fn path(self) -> String {
        format!("{}/{}", self.namespace(), self.name())
    }

    /// The kind of its owner, if an operator manages it.
    pub fn owner(self) -> Option<&'a str> {
        self.0["metadata"]["ownerReferences"][0]["kind"].as_str()
    }

    /// Names the Helm release or the operator that manages it.
    pub fn manager(self) -> Option<String> {
        let release = self.0["metadata"]["annotations"][HELM_RELEASE]
            .as_str()
            .map(|name| format!("the Helm release {name}"));
        release.or_else(|| Some(format!("an operator, through its {}", self.owner()?)))
    }

    /// Whether it came from a manifest of the user.
    pub fn is_customized(self) -> bool {
        !self.0["metadata"]["annotations"][CUSTOMIZED].is_null()
    }

    pub fn known(self) -> Option<&'static Known> {
        Known::of_daemon_set(self.name())
    }

    /// The display name of the network.
    pub fn title(self) -> String {
        self.known().map_or_else(|| self.name().to_owned(), |known| known.title.to_owned())
    }

    /// The image tag of its first container.
    pub fn version(self) -> Option<&'a str> {
        let image = self.pod()["containers"][0]["image"].as_str()?;
        let (image, _) = image.split_once('@').unwrap_or((image, ""));
        let (_, name) = image.rsplit_once('/').unwrap_or(("", image));
        name.split_once(':').map(|(_, tag)| tag)
    }

    /// `Flannel v0.28.11`.
    pub fn title_with_version(self) -> String {
        match self.version() {
            Some(version) => format!("{} {version}", self.title()),
            None => self.title(),
        }
    }

    pub fn containers(self) -> impl Iterator<Item = &'a Value> {
        let pod = self.pod();
        [&pod["initContainers"], &pod["containers"]].into_iter().filter_map(Value::as_array).flatten()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn daemon_set(name: &str, path: &str, host_network: bool) -> Value {
        json!({
            "metadata": { "name": name, "namespace": "n" },
            "spec": { "template": { "spec": {
                "hostNetwork": host_network,
                "volumes": [{ "name": "run", "emptyDir": {} }, { "name": "cni", "hostPath": { "path": path } }],
                "containers": [{ "image": "registry:5000/a/node:v1.2.3@sha256:00" }],
            } } },
        })
    }

    #[test]
    fn an_agent_is_known_by_what_it_can_do() {
        let check = |name: &str, path: &str, host_network: bool, expected: Option<&str>| {
            let found = daemon_set(name, path, host_network);
            let title = Agent::of(&found).map(Agent::title_with_version);
            assert_eq!(title.as_deref(), expected, "{name} {path}");
        };
        check("calico-node", "/etc/cni/net.d", true, Some("Calico v1.2.3"));
        check("other", "/var/lib/k/etc/cni/net.d/", true, Some("other v1.2.3"));
        check("other", "/etc/cni/net.d", false, None);
        check("kube-proxy", "/lib/modules", true, None);
        check("kube-multus-ds", "/etc/cni/net.d", true, None);
    }
}
