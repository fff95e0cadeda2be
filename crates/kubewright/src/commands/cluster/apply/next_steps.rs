//! The last lines of the run that has created a cluster: how to use it, and what it lacks for production.

use std::path::Path;

use fleet::file::{ClusterFile, Encryption, Role};

use crate::commands::cluster::arguments::file_argument;

/// The smallest number of control-plane nodes that survives the loss of one.
const HIGHLY_AVAILABLE: usize = 3;

pub(super) fn text(file: &ClusterFile, path: &Path) -> String {
    let control_planes = file.present(Role::ControlPlane).count();
    let is_encrypted = matches!(file.encryption, Some(Encryption::On(_)));
    let needs = [
        (file.network.is_some() || file.manifests.is_some(), "a Pod network: set network"),
        (control_planes >= HIGHLY_AVAILABLE, "high availability: have three control-plane hosts"),
        (file.backup.is_some(), "remote backups: set backup"),
        (is_encrypted, "encryption of Secrets: set encryption to true"),
        (file.hardened, "hardening and an audit log: set hardened to true"),
        (false, "alerts: run kubewright doctor schedule on the nodes, or collect their metrics"),
    ];
    let lacking: String =
        needs.iter().filter(|(has, _)| !has).flat_map(|(_, need)| ["  ", *need, "\n"]).collect();
    format!(
        "\nTo use the cluster:\n\n  kubewright cluster kubeconfig{} >admin.conf\n  kubectl --kubeconfig admin.conf get nodes\n\n\
         For production, it still lacks the following. See the guide 'Production checklist'.\n\n{lacking}",
        file_argument(path)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_the_file_lacks_is_listed() {
        let said = |name: &str, fields: &str| {
            let head = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.3";
            let file = format!("{head}\nhosts: [{{name: a, role: control-plane}}]\n{fields}");
            text(&ClusterFile::parse(Path::new(name), &file).unwrap(), Path::new(name))
        };
        let parts = ["a Pod network", "high availability", "remote backups", "encryption of", "hardening"];
        let bare = said("cluster.yaml", "encryption: false");
        assert!(
            bare.contains("kubeconfig >admin.conf") && parts.iter().all(|it| bare.contains(it)),
            "{bare}"
        );
        let better = said("my prod.yaml", "network: flannel\nencryption: true\nhardened: true");
        assert!(better.contains("kubeconfig 'my prod.yaml' >admin.conf"), "{better}");
        assert_eq!(parts.map(|it| better.contains(it)), [false, true, true, false, false]);
    }
}
