//! Recognizes the copies that people and their editors leave beside a node's files, such as `admin.conf.bak` and `pki.old`.
//!
//! A name alone proves nothing: `sa.pub.old` may verify tokens, and `ca.key.bak` may be the last copy of a key. So a file is a
//! personal copy only while its original is intact, and while nothing on the node mentions it. In doubt it is the node's file.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::MANIFESTS_DIR;
use cluster::artifacts::static_pod::Component;
use host::{FileKind, HostError, Secret};

use super::NodeFiles;
use super::layout::CRIO_SETTINGS;
use super::named::document;
use super::role::{FileOwner, FileRole};
use super::search::{FileSearch, SearchScope};
use crate::observed::etcd::service::EtcdService;
use crate::observed::manifest::Manifest;

/// The words that people, editors and package managers append to the name of a copy.
const COPY_WORDS: [&str; 19] = [
    "back", "backup", "bak", "bck", "bk", "bkp", "copy", "dist", "dpkg", "old", "orig", "original", "rpmnew",
    "rpmorig", "rpmsave", "save", "saved", "swo", "swp",
];
/// What stands between a name and the words and numbers that follow it.
const SEPARATORS: [char; 6] = ['.', '-', '_', '~', '@', ':'];
/// An appended number with this many digits is a date. A shorter one may count keys or versions.
const DATE_DIGITS: usize = 8;
/// Larger files are no settings, and mention nothing.
const SETTINGS_SIZE_LIMIT: u64 = 1 << 20;
/// How many bytes below one path are searched for mentions.
const SEARCH_LIMIT: u64 = 64 << 20;

/// A file that is a personal copy unless something mentions it.
struct Candidate<'p> {
    path: &'p Path,
    /// The part of the path that looks like a copy: the file's name, or that of a directory.
    name: &'p str,
}

/// Whether a file is called like a copy, and lies where it can override its original. The kubelet reads every manifest that is not
/// hidden, and CRI-O every file in its directory.
pub fn is_overriding_copy(path: &Path) -> bool {
    let is_hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
    let is_in = |directory| path.parent() == Some(Path::new(directory));
    has_name_of_copy(path) && (is_in(CRIO_SETTINGS) || is_in(MANIFESTS_DIR) && !is_hidden)
}

fn has_name_of_copy(path: &Path) -> bool {
    path.file_name().and_then(OsStr::to_str).is_some_and(|name| original_names(name).next().is_some())
}

impl NodeFiles<'_> {
    /// Returns those of `paths` that are people's own copies, or were before they were deleted.
    pub fn personal_copies<'p>(
        &self,
        paths: impl IntoIterator<Item = &'p Path>,
    ) -> Result<BTreeSet<PathBuf>, HostError> {
        let mut candidates = Vec::new();
        for path in paths.into_iter().filter(|path| !self.entries.contains_key(*path)) {
            candidates.extend(self.candidate(path)?);
        }
        if !candidates.is_empty() {
            self.drop_mentioned(&mut candidates)?;
        }
        Ok(candidates.into_iter().map(|candidate| candidate.path.into()).collect())
    }

    fn candidate<'p>(&self, path: &'p Path) -> Result<Option<Candidate<'p>>, HostError> {
        for part in path.ancestors() {
            let Some(name) = part.file_name().and_then(OsStr::to_str) else { continue };
            for original_name in original_names(name) {
                let mut original = part.with_file_name(original_name);
                original.extend(path.strip_prefix(part).into_iter().flatten());
                if self.makes_spare(&original, path)? && !self.is_other_pod(path, &original) {
                    return Ok(Some(Candidate { path, name }));
                }
                // Another copy, such as `keys.yaml.bak` for `keys.yaml.bak.old`, cannot stand in for the node's own file.
                if self.entries.contains_key(&original) {
                    return Ok(None);
                }
            }
        }
        Ok(None)
    }

    /// Whether the original is intact. Older encryption keys are never spare, because etcd may still have data for them.
    fn makes_spare(&self, original: &Path, copy: &Path) -> Result<bool, HostError> {
        let Some(real_path) = self.host.canonical(original)? else { return Ok(false) };
        if !self.host.info(&real_path)?.is_some_and(|info| info.kind == FileKind::File && info.size > 0) {
            return Ok(false);
        }
        let read = |path| Ok::<_, HostError>(Secret::new(self.host.read(path)?.unwrap_or_default()));
        Ok(match self.entries.get(original).map_or(FileRole::Other, |entry| entry.role) {
            FileRole::Other => true,
            FileRole::EncryptionKeys => read(original)? == read(copy)?,
            role => role.accepts(read(original)?.expose()),
        })
    }

    /// The kubelet runs manifests of any name, so one with a Pod of its own is in use.
    fn is_other_pod(&self, path: &Path, original: &Path) -> bool {
        let pod = |path| {
            let manifest = document(self.host, path);
            ["name", "namespace"].map(|field| manifest["metadata"][field].as_str().map(str::to_owned))
        };
        path.parent() == Some(Path::new(MANIFESTS_DIR))
            && pod(path)[0].is_some()
            && pod(path) != pod(original)
    }

    /// Drops the candidates whose name occurs in a file, a link or a command line of the node. A search for the bare name also finds
    /// relative paths, and names in formats that only their readers know.
    fn drop_mentioned(&self, candidates: &mut Vec<Candidate<'_>>) -> Result<(), HostError> {
        let etcd = EtcdService::observe(self.host);
        let of_etcd = etcd.iter().flat_map(|it| it.settings.arguments()).map(|(_, value)| value);
        let of_kubelet = self.layout.kubelet.0.iter().flat_map(|it| it.planned.iter().chain(&it.running));
        for word in of_etcd.chain(of_kubelet.map(String::as_str)) {
            candidates.retain(|candidate| !word.contains(candidate.name));
        }
        for (root, scope) in self.places_of_settings()? {
            let search =
                FileSearch::of_small_files(self.host, &root, SEARCH_LIMIT, SETTINGS_SIZE_LIMIT, scope)?;
            if search.is_too_large() && search.found.iter().any(|file| file.path != root) {
                // The rest of the directory may mention any candidate.
                candidates.clear();
            }
            for file in search.found {
                let has_part = |path: &Path, name: &str| path.iter().any(|part| part == name);
                candidates.retain(|it| has_part(&file.path, it.name) || !has_part(&file.real_path, it.name));
                if !candidates.is_empty() && file.info.size <= SETTINGS_SIZE_LIMIT {
                    let content = Secret::new(self.host.read(&file.real_path)?.unwrap_or_default());
                    let text = Secret::new(host::text::lossy(content.expose()));
                    candidates.retain(|candidate| !text.expose().contains(candidate.name));
                }
            }
        }
        Ok(())
    }

    /// The node's files without the notes of commands, which also list copies, and the volumes of the control plane.
    fn places_of_settings(&self) -> Result<Vec<(PathBuf, SearchScope)>, HostError> {
        let roots = self.search_roots()?.into_iter().filter(|root| root.owner != FileOwner::Command);
        let mut places: Vec<_> = roots.map(|root| (root.path, SearchScope::Everything)).collect();
        for component in Component::CONTROL_PLANE {
            let manifest = Manifest::read(self.host, component)?;
            let volumes = manifest.iter().flat_map(Manifest::host_paths);
            places.extend(volumes.map(|volume| (volume.into(), SearchScope::NotOfMachines)));
        }
        Ok(places)
    }
}

/// The names of which `name` may be a copy.
fn original_names(name: &str) -> impl Iterator<Item = &str> {
    let of_emacs = name.strip_prefix('#').and_then(|inner| inner.strip_suffix('#'));
    let splits = name.match_indices(SEPARATORS).filter_map(|(place, _)| name.split_at_checked(place));
    let stems = splits.filter(|(_, ending)| is_ending_of_copy(ending)).map(|(stem, _)| stem);
    // Vim hides its files behind a leading dot, and so do people who keep a manifest from the kubelet.
    let names = stems.map(|stem| stem.trim_start_matches('.')).chain(of_emacs);
    names.filter(|original| !original.is_empty())
}

/// Whether an ending has only numbers and [`COPY_WORDS`], and is more than a counter: `.bak2`, `-2026-01-31` or `~`, but not `.1`.
fn is_ending_of_copy(ending: &str) -> bool {
    let ending = ending.to_lowercase();
    let parts = ending.split(|letter: char| SEPARATORS.contains(&letter) || letter.is_ascii_digit());
    let words: Vec<&str> = parts.filter(|word| !word.is_empty()).collect();
    let is_dated = ending.chars().filter(char::is_ascii_digit).count() >= DATE_DIGITS;
    words.iter().all(|word| COPY_WORDS.contains(word))
        && (!words.is_empty() || is_dated || ending.ends_with('~'))
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use super::*;
    use crate::observed::node_files::NodeLayout;
    use crate::testbed::fake_host::FakeHost;

    const KEY_COPY: &str = "/etc/kubernetes/pki/own.key.old";

    fn is_copy(path: &str, change: impl FnOnce(&mut FakeHost) -> &mut FakeHost) -> Result<bool, HostError> {
        let mut machine = FakeHost::ready();
        change(machine.file("/etc/kubernetes/pki/own.key", "key").file(path, "key"));
        let layout = NodeLayout::observe(&machine);
        Ok(!NodeFiles::observe(&machine, &layout).personal_copies([Path::new(path)])?.is_empty())
    }

    #[test]
    fn copies_are_called_as_people_and_editors_call_them() {
        for name in [
            "a.conf.bak",
            "a.conf.BAK2",
            "a.conf-old",
            "a.conf_backup_2026",
            "a.conf.2026-01-31",
            "a.conf.4711.2026-01-31@10:00:00~",
            "a.conf.dpkg-old",
            "a.conf~",
            ".a.conf.swp",
            "#a.conf#",
        ] {
            assert!(original_names(name).any(|original| original == "a.conf"), "{name}");
        }
        for name in [
            "a.conf",
            "key.1",
            "a.key.former-1",
            "a.key.new",
            "ca-old.crt",
            "etcd-backup.yaml",
            ".bak",
            "#",
            "é~é",
        ] {
            assert!(!has_name_of_copy(Path::new(name)), "{name}");
        }
    }

    #[test]
    fn the_last_copy_of_a_file_is_no_personal_copy() {
        for path in [KEY_COPY, "/etc/kubernetes/pki.old/own.key"] {
            assert!(is_copy(path, |machine| machine).unwrap());
            assert!(!is_copy(path, |machine| machine.without_file("/etc/kubernetes/pki/own.key")).unwrap());
            assert!(!is_copy(path, |machine| machine.file("/etc/kubernetes/pki/own.key", "")).unwrap());
        }
    }

    #[test]
    fn a_file_that_anything_names_is_no_personal_copy() {
        const API_SERVER: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
        let uses: [fn(&mut FakeHost) -> &mut FakeHost; 6] = [
            |it| it.file(API_SERVER, format!("args: [--unknown={KEY_COPY}]")),
            |it| it.file("/etc/kubernetes/manifests/vip.yaml", format!("hostPath: {KEY_COPY}")),
            |it| it.file("/etc/kubernetes/pki/webhook.conf", "client-key: own.key.old"),
            |it| {
                it.file(API_SERVER, "spec: {volumes: [{hostPath: {path: /srv}}]}")
                    .file("/srv/a.ini", KEY_COPY)
            },
            |it| it.link("/etc/kubernetes/present.key", KEY_COPY),
            |it| it.unit("kubelet", &format!("/usr/bin/kubelet --tls-private-key-file={KEY_COPY}"), ""),
        ];
        for (number, usage) in uses.into_iter().enumerate() {
            assert!(!is_copy(KEY_COPY, usage).unwrap(), "{number}");
        }
        assert!(is_copy(KEY_COPY, |it| it.file("/var/lib/kubewright/settled.json", KEY_COPY)).unwrap());
        assert!(is_copy(KEY_COPY, |it| it.unreadable("/etc/kubernetes/a.conf", ErrorKind::Other)).is_err());
    }

    #[test]
    fn a_manifest_with_a_pod_of_its_own_is_no_personal_copy() {
        const COPY: &str = "/etc/kubernetes/manifests/vip.yaml.old";
        for (name, expected) in [("vip", true), ("other", false)] {
            let found = is_copy(COPY, |machine| {
                machine.file("/etc/kubernetes/manifests/vip.yaml", "metadata: {name: vip}");
                machine.file(COPY, format!("metadata: {{name: {name}}}"))
            });
            assert_eq!(found.unwrap(), expected, "{name}");
        }
    }

    #[test]
    fn a_copy_with_a_key_that_the_original_lacks_is_no_personal_copy() {
        let is_copy_of = |original: &str, content: &str| {
            let copy = format!("{original}.bak.20270104");
            is_copy(&copy, |machine| {
                let command = "[kube-apiserver, --encryption-provider-config=/etc/kubernetes/keys.yaml]";
                let container = format!("{{name: kube-apiserver, image: a, command: {command}, volumeMounts: [{{name: a, mountPath: /etc/kubernetes}}]}}");
let manifest = format!("spec: {{containers: [{container}], volumes: [{{name: a, hostPath: {{path: /etc/kubernetes}}}}]}}");
                machine
                    .file("/etc/kubernetes/manifests/kube-apiserver.yaml", manifest)
                    .file(&format!("{original}.bak"), content)
                    .file(original, content)
            })
            .unwrap()
        };
        assert!(is_copy_of("/etc/kubernetes/keys.yaml", "key"));
        assert!(!is_copy_of("/etc/kubernetes/keys.yaml", "another key"));
        assert!(!is_copy_of("/etc/kubernetes/pki/ca.key", "-----BEGIN RSA PRIVATE KEY-----\nMII"));
    }

    #[test]
    fn a_large_file_does_not_end_the_search_for_mentions() {
        let snapshot = vec![0; usize::try_from(SEARCH_LIMIT).unwrap()];
        assert!(
            is_copy(KEY_COPY, |machine| machine.file("/etc/kubernetes/snapshots/a.db", snapshot)).unwrap()
        );
    }

    #[test]
    fn the_kubelet_and_crio_read_copies_too() {
        for (path, expected) in [
            ("/etc/kubernetes/manifests/etcd.yaml.bak", true),
            ("/etc/kubernetes/manifests/.etcd.yaml.swp", false),
            ("/etc/kubernetes/manifests/etcd.yaml", false),
            ("/etc/crio/crio.conf.d/10-crio.conf.rpmnew", true),
            ("/etc/kubernetes/admin.conf.bak", false),
        ] {
            assert_eq!(is_overriding_copy(Path::new(path)), expected, "{path}");
        }
    }
}
