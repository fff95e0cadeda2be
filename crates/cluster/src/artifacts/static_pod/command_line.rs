//! The command line of a static Pod, as its component reads it.

use std::net::SocketAddr;

use serde_json::Value;

use super::{API_SERVER_ENDPOINT, Component};

impl Component {
    /// The JSON pointer of the container that runs the component. Its command may name the program by a path.
    pub fn container_in(self, pod: &Value) -> Option<String> {
        let containers = pod.pointer("/spec/containers")?.as_array()?;
        let runs_it = |container: &Value| match container["command"][0].as_str() {
            Some(program) => program.rsplit('/').next() == Some(self.name()),
            None => container["name"] == self.name(),
        };
        containers.iter().position(runs_it).map(|index| format!("/spec/containers/{index}"))
    }

    /// Gives each argument its usual spelling, without changing its meaning: one word `--name=value` in `command`.
    pub fn normalize(self, pod: &mut Value) {
        let container = self.container_in(pod).and_then(|place| pod.pointer_mut(&place)?.as_object_mut());
        let Some(container) = container else { return };
        // Without `command`, the entry point of the image gets `args`.
        let field = if container.contains_key("command") { "command" } else { "args" };
        let lists = [container.remove("command"), container.remove("args")];
        let mut words: Vec<String> = Vec::new();
        for word in lists.iter().flatten().filter_map(Value::as_array).flatten() {
            let word = word.as_str().map_or_else(|| word.to_string(), str::to_owned);
            let is_flag =
                word.starts_with('-') && word.trim_start_matches('-').starts_with(char::is_alphabetic);
            match words.last_mut() {
                _ if is_flag => words.push(usual_spelling(&word)),
                // No component takes other words than flags and their values.
                Some(flag) if flag.starts_with('-') && !flag.contains('=') => {
                    *flag = format!("{flag}={word}")
                }
                _ => words.push(word),
            }
        }
        if !words.is_empty() {
            container.insert(field.into(), words.into());
        }
    }

    /// Names and values of the arguments in a normalized Pod, in order. A switch has the value `true`.
    pub fn arguments_in(self, pod: &Value) -> Vec<(String, String)> {
        let Some(container) = self.container_in(pod).and_then(|place| pod.pointer(&place)) else {
            return Vec::new();
        };
        let list = |field: &str| container[field].as_array().into_iter().flatten();
        let variables = list("env").filter_map(|it| Some((it["name"].as_str()?, it["value"].as_str()?)));
        // etcd also takes each argument from a variable.
        let from_variables = variables.filter(|_| self == Self::Etcd).filter_map(|(name, value)| {
            Some((name.strip_prefix("ETCD_")?.to_lowercase().replace('_', "-"), value.to_owned()))
        });
        let words = list("command").chain(list("args")).filter_map(Value::as_str);
        let flags = words.map(|word| expand_variables(pod, container, word)).filter_map(|word| {
            let flag = word.strip_prefix("--")?;
            let (name, value) = flag.split_once('=').unwrap_or((flag, "true"));
            Some((name.to_owned(), value.to_owned()))
        });
        from_variables.chain(flags).collect()
    }
}

/// Replaces each `$(NAME)` by the value of that variable of the Pod's container. Unknown references stay as they are.
///
/// Only the kubelet knows the node's address. In `--advertise-address`, the address in the API server's annotation stands for it,
/// because the server answers there too. That would not hold for `--bind-address`.
pub fn expand_variables(pod: &Value, container: &Value, word: &str) -> String {
    let endpoint = pod["metadata"]["annotations"][API_SERVER_ENDPOINT].as_str();
    let endpoint = endpoint.filter(|_| word.starts_with("--advertise-address="));
    let address = endpoint.and_then(|it| it.parse::<SocketAddr>().ok()).map(|it| it.ip().to_string());
    let expand = |text: String, variable: &Value| {
        let field = variable["valueFrom"]["fieldRef"]["fieldPath"].as_str();
        let is_address = matches!(field, Some("status.hostIP" | "status.podIP"));
        let value = if is_address { address.as_deref() } else { variable["value"].as_str() };
        match variable["name"].as_str().zip(value) {
            Some((name, value)) => text.replace(&format!("$({name})"), value),
            None => text,
        }
    };
    // A value may refer to the variables before it.
    container["env"].as_array().into_iter().flatten().rfold(word.to_owned(), expand)
}

/// Kubernetes accepts `_` for `-` in names, and etcd accepts one leading dash. `-v4` is a short flag with its value.
fn usual_spelling(flag: &str) -> String {
    if let Some(level) = flag.strip_prefix("-v").filter(|level| level.parse::<u8>().is_ok()) {
        return format!("--v={level}");
    }
    let (name, value) = flag.split_at(flag.find('=').unwrap_or(flag.len()));
    format!("--{}{value}", name.trim_start_matches('-').replace('_', "-"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_spelling_of_an_argument_means_the_same() {
        let variable = |name| json!([{ "name": name, "value": "/a_b" }]);
        for container in [
            json!({ "command": ["etcd", "--data-dir=/a_b"] }),
            json!({ "command": ["/usr/local/bin/etcd", "--data-dir", "/a_b"] }),
            json!({ "command": ["etcd", "-data_dir"], "args": ["/a_b"] }),
            json!({ "name": "etcd", "args": ["--data-dir", "/a_b"] }),
            json!({ "command": ["etcd", "--data-dir=$(D)"], "env": variable("D") }),
            json!({ "command": ["etcd"], "env": variable("ETCD_DATA_DIR") }),
        ] {
            let mut pod = json!({ "spec": { "containers": [{ "command": ["other", "--a=b"] }, container] } });
            Component::Etcd.normalize(&mut pod);
            assert_eq!(Component::Etcd.arguments_in(&pod), [("data-dir".into(), "/a_b".into())], "{pod}");
        }
    }

    #[test]
    fn only_the_advertised_address_is_taken_from_the_annotation() {
        let taken =
            |name, field| json!({ "name": name, "valueFrom": { "fieldRef": { "fieldPath": field } } });
        let container = json!({ "env": [taken("OWN", "status.hostIP"), taken("NODE", "spec.nodeName")] });
        let server = json!({ "metadata": { "annotations": { API_SERVER_ENDPOINT: "[fd00::1]:6443" } } });
        let expand = |pod, word| expand_variables(pod, &container, word);
        assert_eq!(expand(&server, "--advertise-address=$(OWN)"), "--advertise-address=fd00::1");
        for word in ["--advertise-address=$(NODE)", "--bind-address=$(OWN)"] {
            assert_eq!(expand(&server, word), word);
        }
        assert_eq!(expand(&Value::Null, "--advertise-address=$(OWN)"), "--advertise-address=$(OWN)");
    }

    #[test]
    fn a_switch_takes_no_flag_as_its_value() {
        let mut pod =
            json!({ "spec": { "containers": [{ "command": ["etcd", "--a", "--b", "-1", "-v4"] }] } });
        Component::Etcd.normalize(&mut pod);
        assert_eq!(pod["spec"]["containers"][0]["command"], json!(["etcd", "--a", "--b=-1", "--v=4"]));
    }
}
