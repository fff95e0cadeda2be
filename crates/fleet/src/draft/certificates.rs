//! Rewrites arguments that name certificates and keys of the old cluster. The new cluster has its own in a different
//! directory, which is the only one that its components can see.

use std::path::Path;

use cluster::artifacts::layout::{CERTIFICATES_DIR, FILES, Root, join};
use serde_json::Value;

use super::Draft;

const COMPONENTS: [&str; 3] = ["apiServer", "controllerManager", "scheduler"];

impl Draft {
    /// Rewrites the arguments that point into `directory` to name the files of the new cluster. `place` returns the
    /// position of an argument in the source.
    pub(super) fn use_own_certificates(&mut self, directory: &str, place: &dyn Fn(&str) -> Option<String>) {
        let mut others = Vec::new();
        let cluster = self.kubeadm.iter_mut().find(|document| document["kind"] == "ClusterConfiguration");
        let parts = cluster.and_then(Value::as_object_mut).into_iter().flatten();
        for (_, component) in parts.filter(|(name, _)| COMPONENTS.contains(&name.as_str())) {
            let mounted = mounts(component);
            let arguments = component.get_mut("extraArgs").and_then(Value::as_array_mut);
            for argument in arguments.into_iter().flatten() {
                let old = argument["value"].as_str().unwrap_or_default().to_owned();
                let below = |directory: &str| Path::new(&old).strip_prefix(directory).ok()?.to_str();
                let name = below(directory).or_else(|| below(CERTIFICATES_DIR));
                let Some(name) = name.filter(|name| !name.is_empty()) else { continue };
                if mounted.iter().any(|mount| Path::new(&old).starts_with(mount)) {
                    continue;
                }
                let new = join(CERTIFICATES_DIR, name);
                if !FILES.iter().any(|file| file.root == Root::Certificates && file.name == name) {
                    others.push((argument["name"].as_str().unwrap_or_default().to_owned(), old, new.clone()));
                }
                argument["value"] = new.into();
            }
        }
        for (argument, old, new) in others {
            let copy = if old == new { format!("copy it to {new}") } else { format!("copy {old} to {new}") };
            let message = format!("{argument} needs a file: {copy} on every control-plane node");
            self.note(place(&argument), message);
        }
    }
}

/// Returns the mount paths of a component's extra volumes.
fn mounts(component: &Value) -> Vec<String> {
    let volumes = component["extraVolumes"].as_array().into_iter().flatten();
    volumes.filter_map(|volume| Some(volume["mountPath"].as_str()?.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::draft::host;
    use crate::draft::tests::{check_notes, read_back};
    use crate::file::Role;

    #[test]
    fn components_use_the_certificates_of_the_new_cluster() {
        let mut draft = Draft::new("a test".into());
        draft.hosts.push(host("cp1", Role::ControlPlane));
        let arguments = [
            ("service-account-signing-key-file", "/old/ssl/sa.key"),
            ("oidc-ca-file", "/old/ssl/idp.pem"),
            ("audit-webhook-config-file", "/old/ssl/audit/a.conf"),
            ("tls-cert-file", "/etc/kubernetes/pki/own.crt"),
            ("event-ttl", "2h"),
        ];
        draft.add_arguments("apiServer", arguments.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let volume = json!({ "name": "audit", "hostPath": "/a", "mountPath": "/old/ssl/audit" });
        draft.set("ClusterConfiguration", &["apiServer", "extraVolumes"], json!([volume]));
        draft.use_own_certificates("/old/ssl/", &|argument| Some(format!("x:{argument}")));
        let file = read_back(&draft);
        let found = file.kubeadm[0]["apiServer"]["extraArgs"].as_array().unwrap();
        let found: Vec<&str> = found.iter().map(|argument| argument["value"].as_str().unwrap()).collect();
        let new = "/etc/kubernetes/pki";
        let own = ["sa.key", "idp.pem"].map(|name| format!("{new}/{name}"));
        assert_eq!(found, [&own[0], &own[1], "/old/ssl/audit/a.conf", &format!("{new}/own.crt"), "2h"]);
        check_notes(
            &draft,
            &[
                "x:oidc-ca-file: oidc-ca-file needs a file: copy /old/ssl/idp.pem to /etc/kubernetes/pki/idp.pem",
                "x:tls-cert-file: tls-cert-file needs a file: copy it to /etc/kubernetes/pki/own.crt on every",
            ],
        );
    }
}
