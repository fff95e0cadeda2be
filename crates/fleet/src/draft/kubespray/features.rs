//! Converts the variables that belong to the fields `encryption`, `files` and `registries`.

use host::Secret;
use kubeadm::control_plane::hardened;
use lifecycle::encryption::{Cipher, ProviderChoice};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::settings::means;
use super::template::is_true;
use super::variables::{VariableValue, Variables};
use crate::draft::foreign::text;
use crate::draft::{Companion, Draft};
use crate::file::POLICY_ARGUMENT;

const AUDIT: &str = "kubernetes_audit";
const AUDIT_RULES: &str = "audit_policy_custom_rules";
const POLICY_FILE: &str = "audit-policy.yaml";
/// The variables for the rotation of the audit log, each with its argument.
const ROTATION: [(&str, &str); 3] = [
    ("audit_log_maxage", "audit-log-maxage"),
    ("audit_log_maxbackups", "audit-log-maxbackup"),
    ("audit_log_maxsize", "audit-log-maxsize"),
];
const MIRRORS: &str = "containerd_registries_mirrors";
const LOGINS: &str = "containerd_registry_auth";
const ENCRYPTION: &str = "kube_encrypt_secret_data";
/// These variables are converted if the first control-plane node has them, and then count for all hosts.
pub const FOR_ALL_HOSTS: [&str; 4] = [ENCRYPTION, AUDIT, MIRRORS, LOGINS];
const PROXIES: [&str; 3] = ["http_proxy", "https_proxy", "no_proxy"];
const REGISTRIES_FILE: &str = "registries.yaml";

pub fn convert(variables: &Variables, draft: &mut Draft) {
    if variables.is_on(ENCRYPTION) {
        encryption(variables, draft);
    }
    if variables.is_on(AUDIT) {
        audit(variables, draft);
    }
    if variables.text("container_manager").as_deref() == Some("containerd") {
        registries(variables, draft);
    }
    // The values may have a password, which must not get into the cluster file.
    for name in PROXIES {
        if let Some(VariableValue { place, .. }) = variables.own(name).filter(|it| !means(&it.value, "")) {
            draft.note(place, format!("{name} belongs in the field httpProxy"));
        }
    }
}

fn encryption(variables: &Variables, draft: &mut Draft) {
    let mut cipher = Cipher::Secretbox;
    if let Some(VariableValue { value, place }) = variables.own("kube_encryption_algorithm") {
        match Cipher::deserialize(value) {
            Ok(chosen) => cipher = chosen,
            Err(_) => draft.note(
                place,
                "kube_encryption_algorithm has no equivalent, so the field encryption has secretbox",
            ),
        }
    }
    let resources =
        variables.own("kube_encryption_resources").and_then(|found| Vec::deserialize(found.value).ok());
    draft.encryption =
        Some((ProviderChoice::Static(cipher), resources.unwrap_or_else(|| vec!["secrets".into()])));
}

fn audit(variables: &Variables, draft: &mut Draft) {
    let place = variables.take(AUDIT).and_then(|found| found.place);
    // Kubespray inserts the rules into the policy as text.
    let rules = variables.own(AUDIT_RULES).and_then(|found| match found.value {
        Value::String(text) => yaml::parse(&text).ok().map(|document| document.root.to_json()),
        other => Some(other),
    });
    let policy = if let Some(rules) = rules.filter(Value::is_array) {
        yaml::to_string(&json!({ "apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": rules }))
    } else {
        draft.note(
            place.clone(),
            format!(
                "{AUDIT} gets the policy of `init --hardened`, because {AUDIT_RULES} has no list of rules"
            ),
        );
        hardened::POLICY.to_owned()
    };
    let rotation = ROTATION
        .iter()
        .filter_map(|(name, argument)| Some(((*argument).into(), text(&variables.own(name)?.value)?)));
    draft.add_arguments("apiServer", rotation);
    for name in ["audit_log_path", "audit_log_hostpath", "audit_log_name"] {
        match variables.own(name) {
            Some(found) if found.value == "-" => {
                draft.add_arguments("apiServer", [("audit-log-path".into(), "-".into())])
            }
            Some(found) => draft.note(
                found.place,
                format!("{name} is left out: the audit log is in /var/log/kubernetes/audit"),
            ),
            None => {}
        }
    }
    draft.companions.push(Companion {
        name: POLICY_FILE,
        content: Secret::new(policy),
        field: ("files", format!("[{{from: {POLICY_FILE}, flag: {POLICY_ARGUMENT}}}]")),
        source: (AUDIT, place),
    });
}

/// Writes the format of k3s, in which credentials belong to a server, as they do in Kubespray.
fn registries(variables: &Variables, draft: &mut Draft) {
    let (mut mirrors, mut configs, mut source) = (Map::new(), Map::new(), None);
    for name in [MIRRORS, LOGINS] {
        let Some(VariableValue { value, place }) = variables.own(name).filter(|it| !means(&it.value, ""))
        else {
            continue;
        };
        let entries = value.as_array().map_or(std::slice::from_ref(&value), Vec::as_slice);
        for (number, entry) in entries.iter().enumerate() {
            let converted = if name == MIRRORS {
                add_mirrors(entry, &mut mirrors, &mut configs)
            } else {
                add_login(entry, &mut configs)
            };
            let messages = match converted {
                Some(lost) => {
                    lost.iter().map(|field| format!("{name}[{number}]: {field} has no equivalent")).collect()
                }
                None => {
                    vec![format!("{name}[{number}] is incomplete; add it to a file for the field registries")]
                }
            };
            messages.into_iter().for_each(|message| draft.note(place.clone(), message));
        }
        source.get_or_insert((name, place));
    }
    let Some(source) = source.filter(|_| !(mirrors.is_empty() && configs.is_empty())) else { return };
    let content = Secret::new(yaml::to_string(&json!({ "mirrors": mirrors, "configs": configs })));
    draft.companions.push(Companion {
        name: REGISTRIES_FILE,
        content,
        field: ("registries", REGISTRIES_FILE.into()),
        source,
    });
}

/// Returns the fields that are lost, or `None` if the entry cannot be converted.
fn add_mirrors(
    entry: &Value,
    mirrors: &mut Map<String, Value>,
    configs: &mut Map<String, Value>,
) -> Option<Vec<String>> {
    let prefix = text(&entry["prefix"])?;
    let is_on = |value: &Value| text(value).is_some_and(|text| is_true(&text));
    let has_other_server = text(&entry["server"]).is_some_and(|server| server_of(&server) != prefix);
    let (mut lost, mut endpoints) =
        (Vec::from_iter(has_other_server.then(|| "server".to_owned())), Vec::new());
    for mirror in entry["mirrors"].as_array()? {
        let host = text(&mirror["host"])?;
        let url = host.trim_end_matches('/');
        let has_path = url.split_once("://").map_or(url, |(_, rest)| rest).contains('/');
        let lacks_api_root = has_path && !is_on(&mirror["override_path"]) && !url.ends_with("/v2");
        endpoints.push(if lacks_api_root { format!("{url}/v2") } else { url.to_owned() });
        let authorities = mirror["ca"].as_array().map_or(std::slice::from_ref(&mirror["ca"]), Vec::as_slice);
        if let Some(ca) = authorities.first().and_then(text) {
            configs.entry(server_of(url)).or_insert(Value::Null)["tls"] = json!({ "ca_file": ca });
        }
        let is_lost = |(field, value): &(&String, &Value)| match field.as_str() {
            "host" | "capabilities" | "override_path" => false,
            "ca" => authorities.len() > 1,
            "skip_verify" => is_on(value) && !url.starts_with("http://"),
            _ => true,
        };
        lost.extend(mirror.as_object()?.iter().filter(is_lost).map(|(field, _)| field.clone()));
    }
    mirrors.insert(prefix, json!({ "endpoint": endpoints }));
    Some(lost)
}

/// Like [`add_mirrors`], for the credentials of a server.
fn add_login(entry: &Value, configs: &mut Map<String, Value>) -> Option<Vec<String>> {
    let auth = match text(&entry["username"]).zip(text(&entry["password"])) {
        Some((username, password)) => json!({ "username": username, "password": password }),
        None => json!({ "auth": text(&entry["auth"])? }),
    };
    configs.entry(server_of(&text(&entry["registry"])?)).or_insert(Value::Null)["auth"] = auth;
    Some(Vec::new())
}

/// The host and port of an address, which may lack its scheme.
fn server_of(address: &str) -> &str {
    address.split_once("://").map_or(address, |(_, rest)| rest).split('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use lifecycle::machine::prepare::registries::parse_registries;

    use crate::draft::kubespray::tests::{Files, ONE};
    use crate::draft::tests::{notes, read_back};

    const VARIABLES: &str = "\
kube_encrypt_secret_data: true
kube_encryption_algorithm: aescbc
kubernetes_audit: true
audit_log_maxage: 7
audit_policy_custom_rules: |
  - level: Metadata
containerd_registries_mirrors:
- {prefix: docker.io, mirrors: [{host: 'https://m.example/hub', capabilities: [pull], skip_verify: true}]}
containerd_registry_auth: [{registry: m.example, username: a, password: b}, {registry: other.example}]
kube_webhook_token_auth: true
";

    #[test]
    fn registries_audit_and_encryption_are_converted() {
        let mut draft =
            Files::new(&[("hosts", ONE), ("group_vars/all.yml", VARIABLES)]).import("hosts").unwrap();
        let file = read_back(&draft);
        assert_eq!(file.encryption.unwrap().words(), ["enable", "--provider=aescbc", "--resources=secrets"]);
        assert!(file.registries.is_some() && file.files.len() == 1);
        assert_eq!(file.kubeadm[0]["apiServer"]["extraArgs"][0]["value"], "7");
        assert!(draft.companions[0].content.expose().ends_with("rules:\n- level: Metadata\n"));
        let registries =
            parse_registries(Path::new("r"), draft.companions[1].content.expose().as_bytes()).unwrap();
        assert!(
            registries.hosts["docker.io"]
                .expose()
                .contains("hub/v2\".header]\nauthorization = \"Basic YTpi\"")
        );
        draft.leave_out_companions(|companion| {
            (companion.name == "registries.yaml").then(|| "it exists".into())
        });
        assert!(read_back(&draft).registries.is_none());
        let expected = [
            "7:1: containerd_registries_mirrors[0]: skip_verify has no equivalent",
            "9:1: containerd_registry_auth[1] is incomplete",
            "10:1: kube_webhook_token_auth is left out; give the field files a file with the flag authentication-token",
            "7:1: containerd_registries_mirrors belongs in a file for the field registries",
        ];
        let notes = notes(&draft);
        assert!(
            notes.len() == expected.len() && notes.iter().zip(expected).all(|(note, it)| note.contains(it)),
            "{notes:#?}"
        );
    }
}
