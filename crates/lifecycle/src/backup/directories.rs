//! The note of the user's directories that have backups or snapshots of this node. A reset keeps the keys that they may need.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use host::HostError;
use kubeadm::Context;
use kubeadm::actions::etcd::space;
use kubeadm::notes::{Note, NoteError};
use kubeadm::observed::manifest::certificates_dir;
use pki::Certificate;
use serde_json::{Value, json};

/// The value of a directory has the mount point of its `disk`, and what a schedule of snapshots has noted about it.
type Directories = BTreeMap<PathBuf, Value>;

fn load(context: Context<'_>) -> Result<Directories, HostError> {
    Ok(Note::SnapshotOwners
        .of(context)
        .load(context.host)
        .map_err(NoteError::into_refusal)?
        .unwrap_or_default())
}

/// All that was noted.
pub(super) fn all(context: Context<'_>) -> Result<Vec<PathBuf>, HostError> {
    Ok(load(context)?.into_keys().collect())
}

/// Notes a directory, or the file of a single backup.
pub fn add(context: Context<'_>, directory: &Path) -> Result<(), HostError> {
    let mut directories = load(context)?;
    let former = directories.clone();
    let noted = directories.entry(directory.into()).or_insert_with(|| json!({}));
    if let Some((fields, disk)) = noted.as_object_mut().zip(space::own_disk(context.host, directory)?) {
        fields.insert("disk".into(), disk.display().to_string().into());
    }
    if directories == former {
        return Ok(());
    }
    Note::SnapshotOwners.of(context).save(context.host, &directories)
}

/// The cluster that a schedule of snapshots was for. `None` if this node has another CA by now, because it was reset.
pub(super) fn cluster_of_snapshots(
    context: Context<'_>,
    directory: &Path,
) -> Result<Option<String>, HostError> {
    let noted = load(context)?.remove(directory).unwrap_or_default();
    let text = context.host.read(&certificates_dir(context.host).join("ca.crt"))?.unwrap_or_default();
    let own = Certificate::parse_all_pem(&text).unwrap_or_default();
    let is_own = |hash: &Value| own.iter().any(|ca| *hash == ca.public_key().pin().to_string());
    let hashes = noted["watched"]["authorities"].as_array().filter(|all| !all.is_empty());
    let cluster = noted["watched"]["cluster"].as_str().or(noted["own"].as_str());
    let is_known = |cluster: &&str| !cluster.is_empty() && hashes.is_none_or(|all| all.iter().any(is_own));
    Ok(cluster.filter(is_known).map(String::from))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::damaged_notes::damage_in_turn;
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, stored};

    use super::*;

    #[test]
    fn notes_of_each_version_name_their_cluster_unless_the_ca_is_another() {
        for (file, is_known) in [("snapshots.json", true), ("../v2/snapshots.json", false)] {
            let mut machine = FakeHost::ready();
            machine.file("/var/lib/kubewright/snapshots.json", stored(file));
            Testbed::new(machine).run(async |context| {
                let (directory, noted) = load(context).unwrap().pop_first().unwrap();
                add(context, "/srv/other".as_ref()).unwrap();
                assert_eq!(load(context).unwrap()[&directory], noted);
                let cluster = cluster_of_snapshots(context, &directory).unwrap();
                assert_eq!(cluster.as_deref(), noted["own"].as_str().filter(|_| is_known));
            });
        }
    }

    #[test]
    fn a_damaged_note_means_what_the_table_says() {
        damage_in_turn(Note::SnapshotOwners, &stored("snapshots.json"), async |context| {
            load(context).map(|notes| !notes.is_empty())
        });
    }
}
