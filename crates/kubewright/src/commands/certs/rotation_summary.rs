//! What a finished rotation of CAs has achieved, and what somebody who has stolen keys or a backup still has.

use lifecycle::rotation::{Replacement, Root};
use serde_json::{Value, json};

/// Why a rotation that an earlier release has begun is not enough after a theft.
pub const CERTIFIED_OLD_KEYS: &str = "An earlier Kubewright began this rotation, and had the new CAs sign the old keys. Whoever has an old \
    key, and has seen its new certificate, can use both until that certificate expires. The API server and etcd have shown theirs to everybody";

/// The text and the JSON fields that end a rotation.
pub struct RotationSummary {
    replacement: Replacement,
    exposures: Vec<Exposure>,
}

/// Something that a rotation does not take from a thief.
struct Exposure {
    /// The name in JSON.
    name: &'static str,
    description: String,
    command: Option<String>,
}

impl RotationSummary {
    /// `file` is the cluster file as a word of the shell, if the user works with one.
    pub fn new(replacement: Replacement, file: Option<&str>) -> Self {
        let either = |with_file: &str, on_node: &str| {
            file.map_or_else(
                || format!("kubewright {on_node}"),
                |file| format!("kubewright cluster {with_file} {file}"),
            )
        };
        let start = either("rotate-ca", "certs rotate-ca") + " start";
        let (replaced, kept): (Vec<Root>, Vec<Root>) =
            Root::ALL.into_iter().partition(|root| replacement.roots.contains(root));
        let names = |roots: &[Root]| roots.iter().map(|root| root.name()).collect::<Vec<_>>().join(" ");
        let exposure =
            |name, description: &str, command| Exposure { name, description: description.into(), command };
        let exposures = [
            replacement.certified_old_keys.then(|| {
                let description = format!("Access with the old keys. {CERTIFIED_OLD_KEYS}. Rotate once more");
                exposure("certified-old-keys", &description, Some(format!("{start} {}", names(&replaced))))
            }),
            (!kept.is_empty()).then(|| {
                let description = format!("The keys that this rotation has left out ({}). Replace them too", titles(&kept));
                exposure("other-roots", &description, Some(format!("{start} {}", names(&kept))))
            }),
            Some(exposure(
                "secrets",
                "The values of Secrets, and credentials in the nodes' own files. Change each where it was issued",
                None,
            )),
            Some(exposure(
                "encryption-key",
                "The key that encrypts Secrets, if you use one. Replace it",
                Some(either("rotate-key", "encryption rotate")),
            )),
            Some(exposure(
                "backup-key",
                "The backup key, unless you changed it before the start. It opens the backups that have the new keys. If the thief can reach \
                 those, schedule backups with a new key, and rotate once more. To generate the key",
                Some("(umask 077; set -C; kubewright certs certificate-key >new-backup.key)".into()),
            )),
            Some(exposure(
                "own-access",
                "Whatever the thief has created until now, such as permissions, workloads, tokens or certificates of the new CA. Look for it",
                Some("kubectl get clusterrolebindings,rolebindings,csr,secrets,pods -A --sort-by=.metadata.creationTimestamp".into()),
            )),
            replaced.contains(&Root::Cluster).then(|| {
                exposure(
                    "old-trust",
                    "A way to pose as the API server to clients that still trust the old CA. Reset worker nodes that have not followed, and \
                     replace kubeconfigs on other machines, also those from during the rotation",
                    file.map(|file| format!("kubewright cluster kubeconfig {file}")),
                )
            }),
        ];
        Self { replacement, exposures: exposures.into_iter().flatten().collect() }
    }

    pub fn text(&self) -> String {
        let entry = |Exposure { description, command, .. }: &Exposure| match command {
            Some(command) => format!("  - {description}:\n        {command}\n"),
            None => format!("  - {description}.\n"),
        };
        format!(
            "The rotation is finished. Replaced: {}. Take a new snapshot of etcd.\n\n\
             If keys or a backup were stolen, the thief may still have:\n{}\n",
            titles(&self.replacement.roots),
            self.exposures.iter().map(entry).collect::<String>()
        )
    }

    /// Adds the fields to a report.
    pub fn add_to(&self, report: &mut Value) {
        let entry =
            |it: &Exposure| json!({ "name": it.name, "description": it.description, "command": it.command });
        report["replaced"] = self.replacement.roots.iter().map(|root| root.name()).collect();
        report["stillExposed"] = self.exposures.iter().map(entry).collect();
    }
}

fn titles(roots: &[Root]) -> String {
    roots.iter().map(|root| root.title()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(roots: &[Root], certified_old_keys: bool, file: Option<&str>) -> String {
        RotationSummary::new(Replacement { roots: roots.into(), certified_old_keys }, file).text()
    }

    #[test]
    fn another_rotation_is_advised_only_if_old_keys_still_open_something() {
        let whole = text(&Root::ALL, false, None);
        assert!(!whole.contains("rotate-ca"), "{whole}");
        assert!(
            whole.contains("values of Secrets") && whole.contains("kubewright encryption rotate\n"),
            "{whole}"
        );
        let partial = text(&[Root::Cluster, Root::FrontProxy], false, Some("c.yaml"));
        assert!(
            partial.contains("kubewright cluster rotate-ca c.yaml start etcd service-accounts\n"),
            "{partial}"
        );
        assert!(partial.contains("kubewright cluster rotate-key c.yaml\n"), "{partial}");
        let taken_over = text(&Root::ALL, true, None);
        assert!(
            taken_over.contains("Rotate once more:\n        kubewright certs rotate-ca start cluster"),
            "{taken_over}"
        );
    }
}
