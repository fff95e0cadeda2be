//! Drafts a cluster file from the files of k0sctl and Kubespray, for `cluster init`. Only the hosts are read.

mod k0sctl;
mod kubespray;
mod ssh_arguments;

use fleet::file::draft::Draft;
use serde_json::Value;

pub use k0sctl::from_k0sctl;
pub use kubespray::from_kubespray;

const ONLY_HOSTS: &str = "only the hosts are imported: names, addresses, roles and SSH settings. Everything else is Kubewright's default, also the \
                          Kubernetes version, the address ranges and the Pod network, Flannel";
/// The note for a host that another tool reaches without SSH, because the tool runs on that host.
const RUNS_HERE: &str = "this host is the machine itself, which must be reached over SSH, too; write its address instead of localhost";

/// Begins the draft of a new cluster on the hosts of another tool.
fn new_draft(origin: String) -> Draft {
    let mut draft = Draft::with_defaults(origin);
    draft.note(None, ONLY_HOSTS);
    draft
}

/// Returns a scalar as text, because other tools treat `22` and `"22"` alike.
fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use fleet::file::ClusterFile;

    use super::Draft;

    /// Checks how the notes of a draft begin, and parses its file.
    #[track_caller]
    pub(super) fn read_back(draft: &Draft, notes: &[&str]) -> ClusterFile {
        assert_eq!(draft.notes.len(), notes.len(), "{:#?}", draft.notes);
        for (note, expected) in draft.notes.iter().zip(notes) {
            let found = format!("{}: {}", note.place.as_deref().unwrap_or_default(), note.message);
            assert!(found.starts_with(expected), "{found}");
        }
        let file = ClusterFile::parse(Path::new("c.yaml"), &draft.to_yaml()).unwrap();
        assert_eq!(file.hosts.len(), draft.hosts.len());
        assert_eq!(file.kubeadm, draft.kubeadm);
        for (found, host) in file.hosts.iter().zip(&draft.hosts) {
            assert_eq!((&found.name, &found.ssh), (&host.name, &host.ssh));
            assert_eq!((&found.taints, found.role), (&host.taints, host.role));
        }
        file
    }
}
