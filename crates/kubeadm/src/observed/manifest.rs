//! Reads a static Pod's manifest on this host, which the administrator may have edited.
//!
//! This is the one place that knows how arguments can be spelled, and where the files that they name are on the host.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::image_reference;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::layout::{CERTIFICATES_DIR, MANIFESTS_DIR};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use host::FileKind;
use host::{HostError, Observe};
use serde_json::Value;

/// A static Pod on disk.
#[derive(Clone, Debug)]
pub struct Manifest {
    component: Component,
    pod: Value,
    arguments: Vec<(String, String)>,
}

impl Manifest {
    /// Returns `None` if the manifest is missing or cannot be parsed.
    pub fn read(host: &dyn Observe, component: Component) -> Result<Option<Self>, HostError> {
        let text = host.read_lossy(Path::new(&component.manifest()))?;
        Ok(text.and_then(|text| Self::parse(&text, component)))
    }

    /// Parses a manifest from text.
    pub fn parse(text: &str, component: Component) -> Option<Self> {
        Some(Self::of(yaml::parse(text).ok()?.root.to_json(), component))
    }

    /// The manifest of a Pod.
    pub fn of(mut pod: Value, component: Component) -> Self {
        component.normalize(&mut pod);
        Self { component, arguments: component.arguments_in(&pod), pod }
    }

    /// The component that the Pod runs.
    pub fn component(&self) -> Component {
        self.component
    }

    /// The Pod, with its arguments in their usual spelling.
    pub fn pod(&self) -> &Value {
        &self.pod
    }

    /// The value of an argument. If it is repeated, the last one wins, as in the component.
    pub fn argument(&self, name: &str) -> Option<&str> {
        self.values(name).pop()
    }

    /// All values of an argument that may be repeated.
    pub fn values(&self, name: &str) -> Vec<&str> {
        self.arguments.iter().filter(|(known, _)| known == name).map(|(_, value)| value.as_str()).collect()
    }

    /// Where the file or directory that an argument names is on this host.
    pub fn file(&self, argument: &str) -> Option<PathBuf> {
        let path = self.argument(argument).filter(|path| !path.is_empty())?;
        Some(self.on_host(path).unwrap_or_else(|| path.into()))
    }

    /// The prefix of an API server's keys in etcd.
    pub fn etcd_prefix(&self) -> String {
        let prefix = self.argument("etcd-prefix").unwrap_or("registry");
        format!("/{}", prefix.trim_matches('/')).trim_end_matches('/').to_owned()
    }

    /// The version of the component, by the tag of its image.
    pub fn version(&self) -> Option<KubernetesVersion> {
        // A tag cannot have a plus sign.
        image_reference::tag(self.image()?).replace('_', "+").parse().ok()
    }

    /// Names and values of all arguments of the component.
    pub fn arguments(&self) -> Vec<(&str, &str)> {
        self.arguments.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }

    /// Renders the manifest with these arguments replaced or added. They are inserted in order of name, like the existing ones.
    pub fn with_arguments(self, arguments: &[(&str, &str)]) -> String {
        yaml::to_string(&self.pod_with_arguments(arguments))
    }

    /// Like [`Self::with_arguments`], but returns the Pod as JSON.
    pub fn pod_with_arguments(mut self, arguments: &[(&str, &str)]) -> Value {
        arguments.iter().for_each(|(name, value)| self.set(name, &[value]));
        self.pod
    }

    /// Gives an argument these values. Without a value, it is removed.
    pub fn set(&mut self, name: &str, values: &[&str]) {
        let Some(container) = self.container_mut() else { return };
        let field = if container["command"].is_array() { "command" } else { "args" };
        let Some(words) = container.get_mut(field).and_then(Value::as_array_mut) else { return };
        words.retain(|word| argument_name(word) != Some(name));
        let place = words.iter().position(|word| argument_name(word) > Some(name)).unwrap_or(words.len());
        words.splice(place..place, values.iter().map(|value| format!("--{name}={value}").into()));
        self.arguments = self.component.arguments_in(&self.pod);
    }

    /// Lets a path in the container lead to the same place on the host as in another manifest.
    pub fn mount_like(&mut self, other: &Self, path: &str) {
        let Some((mount, volume)) =
            other.mount_of(path).filter(|_| self.on_host(path) != other.on_host(path))
        else {
            return;
        };
        let put = |list: &mut Value, item: &Value, is_replaced: &dyn Fn(&Value) -> bool| {
            let others = list.as_array().into_iter().flatten().filter(|it| !is_replaced(it));
            *list = others.chain([item]).cloned().collect();
        };
        let has_name = |it: &Value| it["name"] == volume["name"];
        let keeps_volume = self.pod["spec"]["volumes"].as_array().is_some_and(|all| all.contains(volume));
        let is_in_the_way =
            |it: &Value| it["mountPath"] == mount["mountPath"] || (has_name(it) && !keeps_volume);
        let Some(container) = self.container_mut() else { return };
        put(&mut container["volumeMounts"], mount, &is_in_the_way);
        put(&mut self.pod["spec"]["volumes"], volume, &has_name);
    }

    /// The component's container.
    pub fn container(&self) -> &Value {
        self.component
            .container_in(&self.pod)
            .and_then(|place| self.pod.pointer(&place))
            .unwrap_or(&Value::Null)
    }

    fn container_mut(&mut self) -> Option<&mut Value> {
        let place = self.component.container_in(&self.pod)?;
        self.pod.pointer_mut(&place)
    }

    /// The image of the component.
    pub fn image(&self) -> Option<&str> {
        let containers = self.pod.pointer("/spec/containers")?.as_array()?;
        containers.iter().find(|container| container["name"] == self.component.name())?.get("image")?.as_str()
    }

    /// How long the startup probe lets the component start before the kubelet kills it.
    pub fn startup_limit(&self) -> Option<Duration> {
        let containers = self.pod.pointer("/spec/containers")?.as_array()?;
        let container = containers.iter().find(|container| container["name"] == self.component.name())?;
        let probe = container.get("startupProbe")?;
        // Omitted fields have Kubernetes' defaults.
        let field = |name: &str, default| probe.get(name).map_or(Some(default), Value::as_u64);
        let (delay, period) = (field("initialDelaySeconds", 0)?, field("periodSeconds", 10)?);
        let seconds = field("failureThreshold", 3)?.checked_mul(period)?.checked_add(delay)?;
        Some(Duration::from_secs(seconds))
    }

    /// The paths of the Pod's `hostPath` volumes.
    pub fn host_paths(&self) -> Vec<&Path> {
        let volumes = self.pod.pointer("/spec/volumes").and_then(Value::as_array);
        let paths =
            volumes.into_iter().flatten().filter_map(|volume| volume.pointer("/hostPath/path")?.as_str());
        paths.map(Path::new).collect()
    }

    /// Where a path inside the container is on this host.
    pub fn on_host(&self, path: &str) -> Option<PathBuf> {
        let (mount, volume) = self.mount_of(path)?;
        let below = Path::new(path).strip_prefix(mount["mountPath"].as_str()?).ok()?;
        let source = Path::new(volume.pointer("/hostPath/path")?.as_str()?);
        let part = mount["subPath"].as_str().unwrap_or_default();
        // Joining an empty path appends a slash, which is wrong for a mounted file.
        Some(source.join(part).join(below).components().collect())
    }

    /// The innermost mount that contains a path, and its volume.
    pub fn mount_of(&self, path: &str) -> Option<(&Value, &Value)> {
        let container = self.component.container_in(&self.pod).unwrap_or_else(|| "/spec/containers/0".into());
        let mounts = self.pod.pointer(&container)?["volumeMounts"].as_array()?.iter();
        let within = |mount: &&Value| Path::new(path).starts_with(mount["mountPath"].as_str().unwrap_or("-"));
        let mount = mounts.filter(within).max_by_key(|mount| mount["mountPath"].as_str().map(str::len))?;
        let volumes = self.pod.pointer("/spec/volumes")?.as_array()?;
        Some((mount, volumes.iter().find(|volume| volume["name"] == mount["name"])?))
    }
}

/// The name in `--name=value`; `None` for other words, such as the program's name.
fn argument_name(word: &Value) -> Option<&str> {
    word.as_str()?.strip_prefix("--")?.split('=').next()
}

/// The directory in which this node's API server finds its certificates, or else the default.
pub fn certificates_dir(host: &dyn Observe) -> PathBuf {
    let api_server = Manifest::read(host, Component::KubeApiServer).ok().flatten();
    let authority = api_server.and_then(|manifest| manifest.file("client-ca-file"));
    authority.as_deref().and_then(Path::parent).unwrap_or(Path::new(CERTIFICATES_DIR)).into()
}

/// All static Pods of this host, each with its file. The kubelet reads files with any extension.
pub fn static_pods(host: &dyn Observe) -> Vec<(PathBuf, Value)> {
    let directory = Path::new(MANIFESTS_DIR);
    let names = host.list(directory).ok().flatten().unwrap_or_default();
    let files =
        names.iter().filter(|name| !name.to_string_lossy().starts_with('.')).map(|name| directory.join(name));
    let read = |path: PathBuf| {
        host.info(&path).ok()?.filter(|info| matches!(info.kind, FileKind::File | FileKind::Link))?;
        let pod = yaml::parse(&host.read_lossy(&path).ok()??).ok()?.root.to_json();
        Some((path, pod))
    };
    files.filter_map(read).collect()
}

/// Second manifests of components, such as backup copies.
pub fn copies(host: &dyn Observe) -> Vec<(Component, PathBuf)> {
    let copy = |(path, pod): (PathBuf, Value)| {
        let component = Component::ALL.into_iter().find(|it| pod["metadata"]["name"] == it.name())?;
        // The only manifest of a component is no copy, whatever its file is called.
        let usual = PathBuf::from(component.manifest());
        (path != usual && host.exists(&usual) && pod["metadata"]["namespace"] == KUBE_SYSTEM)
            .then_some((component, path))
    };
    static_pods(host).into_iter().filter_map(copy).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn arguments_take_the_place_of_those_of_the_same_name() {
        let pod = json!({"spec": {"containers": [{"command": ["etcd", "--name=a", "--name-x=b"]}]}});
        let manifest = Manifest::of(pod, Component::Etcd);
        let changed =
            yaml::parse(&manifest.with_arguments(&[("name", "c"), ("new", "d")])).unwrap().root.to_json();
        let command = &changed["spec"]["containers"][0]["command"];
        assert_eq!(command, &json!(["etcd", "--name=c", "--name-x=b", "--new=d"]));
    }

    #[test]
    fn a_startup_probe_says_how_long_a_start_may_take() {
        let check = |probe: Value, expected: Option<u64>| {
            let pod = json!({"spec": {"containers": [{"name": "etcd", "startupProbe": probe}]}});
            let manifest = Manifest::of(pod, Component::Etcd);
            assert_eq!(manifest.startup_limit(), expected.map(Duration::from_secs));
        };
        check(json!({"initialDelaySeconds": 10, "periodSeconds": 10, "failureThreshold": 24}), Some(250));
        check(json!({}), Some(30));
        check(json!({"failureThreshold": u64::MAX}), None);
    }

    #[test]
    fn paths_are_found_through_the_longest_mount() {
        let pod = json!({"spec": {
            "containers": [{"name": "etcd", "volumeMounts": [
                {"name": "a", "mountPath": "/etc"},
                {"name": "b", "mountPath": "/etc/keys"},
                {"name": "c", "mountPath": "/etc/one.yaml"},
            ]}],
            "volumes": [
                {"name": "a", "hostPath": {"path": "/etc"}},
                {"name": "b", "hostPath": {"path": "/srv/keys"}},
                {"name": "c", "hostPath": {"path": "/srv/1.yaml"}},
            ],
        }});
        let manifest = Manifest::of(pod, Component::Etcd);
        let check = |path: &str, expected: Option<&str>| {
            assert_eq!(manifest.on_host(path), expected.map(PathBuf::from), "{path}");
        };
        check("/etc/x", Some("/etc/x"));
        check("/etc/keys/x", Some("/srv/keys/x"));
        check("/etc/one.yaml", Some("/srv/1.yaml"));
        check("/var/x", None);
    }
}
