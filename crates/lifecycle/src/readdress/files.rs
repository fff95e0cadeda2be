//! The files of a host that have a former address. Those of Kubernetes and Kubewright are changed; all others are only named.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::api::address_moves::AddressMoves;
use cluster::artifacts::layout::{KUBERNETES_DIR, MANIFESTS_DIR, TEMP_DIR};
use host::files::{FileSpec, Staging};
use host::{FileKind, HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::node::settled_notes;
use kubeadm::config::remembered::NODE_MEMORY;
use kubeadm::notes::Note;
use kubeadm::observed::node_files::{FileOwner, NodeFiles, NodeLayout, is_overriding_copy};
use kubeadm::situation::names::FILE_VERSIONS;
use sha2::{Digest, Sha256};

use super::note::MoveNote;
use crate::endpoint::proxy;
use crate::node::NodeError;

/// Larger files are no settings.
const SIZE_LIMIT: u64 = 1 << 20;
/// Where other programs' settings are looked for.
const OF_OTHERS: &str = "/etc";

/// The files that a move changes.
pub(super) fn own(context: Context<'_>, moves: &AddressMoves) -> Result<BTreeSet<PathBuf>, HostError> {
    let layout = NodeLayout::observe(context.host);
    let of_node = layout.places().filter(|place| place.owner == FileOwner::Node).map(|place| place.path);
    let notes = [NODE_MEMORY.into(), Note::Manifests.of(context).path()];
    let mut files = BTreeSet::new();
    for place in of_node.chain(notes).chain(proxy::files(context)) {
        let Some(place) = context.host.canonical(&place)? else { continue };
        search(context.host, &place, moves, &mut files)?;
    }
    // These are the cluster file's, which names each version by its content.
    files.retain(|path| !path.starts_with(FILE_VERSIONS));
    // People keep their copies to look back, or to go back. But a copy that the kubelet runs has to move.
    let copies =
        NodeFiles::observe(context.host, &layout).personal_copies(files.iter().map(PathBuf::as_path))?;
    files.retain(|path| !copies.contains(path) || is_overriding_copy(path));
    // An address of another length would damage an archive or a database.
    for path in files.clone() {
        if context.host.read(&path)?.is_some_and(|content| content.contains(&0)) {
            files.remove(&path);
        }
    }
    Ok(files)
}

/// The files of others that have an address that no node has afterwards.
pub(super) fn of_others(host: &dyn Observe, moves: &AddressMoves, own: &BTreeSet<PathBuf>) -> Vec<PathBuf> {
    let mut files = BTreeSet::new();
    // What was found up to a failure is still a hint.
    let _ = host
        .failed_reads()
        .ignore_for_hint(|| search(host, Path::new(OF_OTHERS), &moves.given_up(), &mut files));
    files.difference(own).cloned().collect()
}

fn search(
    host: &dyn Observe,
    path: &Path,
    moves: &AddressMoves,
    found: &mut BTreeSet<PathBuf>,
) -> Result<(), HostError> {
    let Some(info) = host.info(path)?.filter(|_| path != Path::new(TEMP_DIR)) else { return Ok(()) };
    if info.kind == FileKind::Directory {
        return host
            .list(path)?
            .unwrap_or_default()
            .iter()
            .try_for_each(|name| search(host, &path.join(name), moves, found));
    }
    // The kubelet follows links to manifests and kubeconfigs.
    if info.kind == FileKind::Link && path.starts_with(KUBERNETES_DIR) {
        let target = host
            .canonical(path)?
            .filter(|it| host.info(it).is_ok_and(|it| it.is_some_and(|it| it.kind == FileKind::File)));
        return target.map_or(Ok(()), |target| search(host, &target, moves, found));
    }
    if info.kind == FileKind::File
        && info.size <= SIZE_LIMIT
        && let Some(content) = host.read(path)?
        && moved(&content, moves) != content
    {
        found.insert(path.into());
    }
    Ok(())
}

/// Replaces the addresses.
fn moved(content: &[u8], moves: &AddressMoves) -> Vec<u8> {
    host::text::edit(content, |part| moves.apply(part))
}

fn digest(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

/// Replaces the addresses in the files of a note, unless an earlier run has.
pub(super) fn rewrite(context: Context<'_>, note: &mut MoveNote) -> Result<(), NodeError> {
    let (host, moves) = (context.host, &note.relocation.moves.clone());
    for path in &note.files.clone() {
        let Some((content, info)) = host.read(path)?.zip(host.info(path)?) else { continue };
        let new = moved(&content, moves);
        let is_done =
            |(last, result): &(PathBuf, String)| path < last || (path == last && digest(&content) == *result);
        if new == content || note.last_rewritten.as_ref().is_some_and(is_done) {
            continue;
        }
        if moves.reuses_address() {
            note.last_rewritten = Some((path.clone(), digest(&new)));
            note.save(context)?;
        }
        let staging = if path.starts_with(MANIFESTS_DIR) {
            Staging::In(Path::new(KUBERNETES_DIR))
        } else {
            Staging::Beside
        };
        let file = FileSpec { staging, keeps_access_list: true, ..FileSpec::new(path, info.mode, &new) };
        host.write_file(&file.owned_by(info.uid, info.gid))?;
        settled_notes::follow(context, &path.to_string_lossy(), |text| Some(moves.apply(text)))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::super::Relocation;
    use super::*;

    #[test]
    fn personal_copies_are_only_named() {
        let moves = [("10.0.0.1".parse().unwrap(), "10.0.0.2".parse().unwrap())].into_iter().collect();
        let in_directory = |name| Path::new(KUBERNETES_DIR).join(name);
        let used = ["manifests/vip.yaml", "manifests/vip.yaml.orig", "webhook.conf"].map(in_directory);
        let copies = ["manifests.bak/vip.yaml", "webhook.conf.bak"].map(in_directory);
        let mut machine = FakeHost::ready();
        for path in used.iter().chain(&copies) {
            machine.file(path.to_str().unwrap(), "server: 10.0.0.1");
        }
        Testbed::new(machine).run(async |context| {
            let files = own(context, &moves).unwrap();
            assert_eq!(of_others(context.host, &moves, &files), copies);
            assert_eq!(files, used.into());
        });
    }

    #[test]
    fn a_repeated_swap_changes_only_the_files_of_the_node_once() {
        let [first, second, third] =
            ["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(|address| address.parse().unwrap());
        let moves = [(first, second), (second, third)].into_iter().collect();
        let mut machine = FakeHost::ready();
        let paths = [
            "/etc/kubernetes/patches/etcd.yaml",
            "/etc/default/kubelet",
            "/etc/kubernetes/tmp/old.yaml",
            "/etc/haproxy.cfg",
        ];
        for path in paths {
            machine.file(path, b"# \xe9\r\n10.0.0.1");
        }
        machine.file("/etc/kubernetes/saved.tar", b"\0 10.0.0.1");
        Testbed::new(machine).run(async |context| {
            let files = own(context, &moves).unwrap();
            assert_eq!(
                of_others(context.host, &moves, &files),
                ["/etc/haproxy.cfg", "/etc/kubernetes/saved.tar"].map(PathBuf::from)
            );
            let mut note = MoveNote::begin(Relocation { run: String::new(), moves, address: None }, files);
            rewrite(context, &mut note).unwrap();
            rewrite(context, &mut MoveNote::load(context).unwrap().unwrap()).unwrap();
            let last_digits = paths.map(|path| {
                context
                    .host
                    .read(Path::new(path))
                    .unwrap()
                    .unwrap()
                    .strip_prefix(b"# \xe9\r\n10.0.0.")
                    .unwrap()
                    .to_vec()
            });
            assert_eq!(last_digits, [b"2", b"2", b"1", b"1"]);
        });
    }
}
