//! Reads a static Pod's manifest on this host, which the administrator may have edited.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::static_pod::Component;
use host::{HostError, Observe};
use serde_json::Value;

/// A static Pod on disk.
#[derive(Clone, Debug)]
pub struct Manifest {
    component: Component,
    pod: Value,
}

impl Manifest {
    /// Returns `None` if the manifest is missing or cannot be parsed.
    pub fn read(host: &dyn Observe, component: Component) -> Result<Option<Self>, HostError> {
        let text = host.read(Path::new(&component.manifest()))?;
        Ok(text.and_then(|text| Self::parse(&String::from_utf8_lossy(&text), component)))
    }

    /// Parses a manifest from text.
    pub fn parse(text: &str, component: Component) -> Option<Self> {
        Some(Self { component, pod: yaml::parse(text).ok()?.root.to_json() })
    }

    /// The value of an argument of the component.
    pub fn argument(&self, name: &str) -> Option<&str> {
        argument(&command(&self.pod, self.component)?, name)
    }

    /// Names and values of all arguments of the component that have one.
    pub fn arguments(&self) -> Vec<(&str, &str)> {
        let words = command(&self.pod, self.component).unwrap_or_default().into_iter();
        words.filter_map(|word| word.trim_start_matches('-').split_once('=')).collect()
    }

    /// Renders the manifest with these arguments replaced or added. They are inserted in order of name, like the existing ones.
    pub fn with_arguments(self, arguments: &[(&str, &str)]) -> String {
        yaml::to_string(&self.pod_with_arguments(arguments))
    }

    /// Like [`Self::with_arguments`], but returns the Pod as JSON.
    pub fn pod_with_arguments(mut self, arguments: &[(&str, &str)]) -> Value {
        let containers = self.pod.pointer_mut("/spec/containers").and_then(Value::as_array_mut);
        let commands =
            containers.into_iter().flatten().filter_map(|it| it.get_mut("command")?.as_array_mut());
        for command in commands.filter(|command| command.first() == Some(&self.component.name().into())) {
            for (name, value) in arguments {
                let begin = format!("--{name}=");
                command.retain(|word| !word.as_str().is_some_and(|word| word.starts_with(&begin)));
                let is_later = |word: &Value| argument_name(word) > Some(*name);
                let place = command.iter().position(is_later).unwrap_or(command.len());
                command.insert(place, format!("{begin}{value}").into());
            }
        }
        self.pod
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
        let containers = self.pod.pointer("/spec/containers")?.as_array()?;
        let mounts =
            containers.iter().filter_map(|container| container.get("volumeMounts")?.as_array()).flatten();
        let within = |mount: &&Value| Path::new(path).starts_with(mount["mountPath"].as_str().unwrap_or("-"));
        let mount = mounts.filter(within).max_by_key(|mount| mount["mountPath"].as_str().map(str::len))?;
        let volumes = self.pod.pointer("/spec/volumes")?.as_array()?;
        let volume = volumes.iter().find(|volume| volume["name"] == mount["name"])?;
        let below = Path::new(path).strip_prefix(mount["mountPath"].as_str()?).ok()?;
        let source = Path::new(volume.pointer("/hostPath/path")?.as_str()?);
        // Joining an empty path would append a slash, which is wrong for a mounted file.
        Some(if below.as_os_str().is_empty() { source.into() } else { source.join(below) })
    }
}

/// The name in `--name=value`; `None` for other words, such as the program's name.
fn argument_name(word: &Value) -> Option<&str> {
    word.as_str()?.strip_prefix("--")?.split('=').next()
}

/// The command line of a component.
pub(crate) fn command(pod: &Value, component: Component) -> Option<Vec<&str>> {
    let containers = pod.pointer("/spec/containers")?.as_array()?;
    let commands = containers.iter().filter_map(|container| container.get("command")?.as_array());
    commands
        .map(|command| command.iter().filter_map(Value::as_str).collect::<Vec<_>>())
        .find(|words| words.first() == Some(&component.name()))
}

/// The value of an argument. If it is repeated, the last one wins, as in the component.
pub(crate) fn argument<'p>(command: &[&'p str], name: &str) -> Option<&'p str> {
    command.iter().rev().find_map(|word| word.trim_start_matches('-').strip_prefix(name)?.strip_prefix('='))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn arguments_take_the_place_of_those_of_the_same_name() {
        let pod = json!({"spec": {"containers": [{"command": ["etcd", "--name=a", "--name-x=b"]}]}});
        let manifest = Manifest { component: Component::Etcd, pod };
        let changed =
            yaml::parse(&manifest.with_arguments(&[("name", "c"), ("new", "d")])).unwrap().root.to_json();
        let command = &changed["spec"]["containers"][0]["command"];
        assert_eq!(command, &json!(["etcd", "--name=c", "--name-x=b", "--new=d"]));
    }

    #[test]
    fn a_startup_probe_says_how_long_a_start_may_take() {
        let check = |probe: Value, expected: Option<u64>| {
            let pod = json!({"spec": {"containers": [{"name": "etcd", "startupProbe": probe}]}});
            let manifest = Manifest { component: Component::Etcd, pod };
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
        let manifest = Manifest { component: Component::Etcd, pod };
        let check = |path: &str, expected: Option<&str>| {
            assert_eq!(manifest.on_host(path), expected.map(PathBuf::from), "{path}");
        };
        check("/etc/x", Some("/etc/x"));
        check("/etc/keys/x", Some("/srv/keys/x"));
        check("/etc/one.yaml", Some("/srv/1.yaml"));
        check("/var/x", None);
    }
}
