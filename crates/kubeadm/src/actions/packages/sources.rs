//! The files in which apt and dnf list their repositories, and the edit that leads to the repository of another minor version.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::api::login::has_login;
use host::files::FileSpec;
use host::packages::PackageManager;
use host::{Host, HostError, Observe};
use pki::OpenPgpKey;

use super::source_entry::{SourceEntry, plain};
use crate::Context;
use crate::actions::bundled::doing;
use crate::actions::host::replacement::{in_place_of, is_private, place};
use crate::observed::packages::EXCLUDED;

const APT_LIST: &str = "/etc/apt/sources.list";
const APT_DIRECTORY: &str = "/etc/apt/sources.list.d";
const DNF_DIRECTORY: &str = "/etc/yum.repos.d";

/// The source files of a package manager. They may contain passwords.
#[derive(Clone)]
pub(super) struct Sources {
    manager: PackageManager,
    files: Vec<SourceFile>,
    /// The positions of the entries that have offered a kubelet. They outlast a switch to another minor version.
    with_kubelet: BTreeSet<usize>,
}

#[derive(Clone)]
struct SourceFile {
    path: PathBuf,
    /// One character for each byte, so that comments in any encoding survive an edit.
    text: String,
    is_changed: bool,
}

impl SourceFile {
    fn bytes(&self) -> Vec<u8> {
        self.text.chars().filter_map(|character| u8::try_from(character).ok()).collect()
    }

    fn edit(&mut self, edit: impl FnMut(&str) -> String) {
        let edited: String = self.text.split_inclusive('\n').map(edit).collect();
        self.is_changed |= edited != self.text;
        self.text = edited;
    }
}

impl Sources {
    pub fn load(host: &dyn Observe, manager: PackageManager) -> Result<Self, HostError> {
        let (mut paths, directory, extensions): (Vec<PathBuf>, _, &[&str]) = match manager {
            PackageManager::Apt => (vec![APT_LIST.into()], Path::new(APT_DIRECTORY), &["list", "sources"]),
            _ => (Vec::new(), Path::new(DNF_DIRECTORY), &["repo"]),
        };
        let listed = host.list(directory)?.unwrap_or_default().into_iter().map(|name| directory.join(name));
        paths.extend(listed.filter(|path| extensions.iter().any(|it| path.extension() == Some(it.as_ref()))));
        let mut files = Vec::new();
        for path in paths {
            let text = host.read(&path)?.map(|bytes| bytes.into_iter().map(char::from).collect());
            files.extend(text.map(|text| SourceFile { path, text, is_changed: false }));
        }
        Ok(Self { manager, files, with_kubelet: BTreeSet::new() })
    }

    fn entries(&self) -> impl Iterator<Item = SourceEntry> {
        self.files.iter().flat_map(|file| SourceEntry::parse_all(&file.path, &file.text))
    }

    /// The entries that the package manager reads.
    pub fn enabled(&self) -> Vec<SourceEntry> {
        self.entries().filter(|entry| entry.switched_off.is_none()).collect()
    }

    /// The entries of the Kubernetes repository, including disabled ones.
    pub fn of_kubernetes(&self) -> Vec<SourceEntry> {
        let is_meant = |(position, entry): &(usize, SourceEntry)| {
            !entry.is_source_code && (self.with_kubelet.contains(position) || entry.names_kubernetes())
        };
        self.entries().enumerate().filter(is_meant).map(|(_, entry)| entry).collect()
    }

    /// Notes that the repository which the package manager knows by this name offers a kubelet.
    pub fn mark_as_kubernetes(&mut self, repository: &str) {
        let named = self.entries().enumerate().filter(|(_, entry)| entry.is_named(self.manager, repository));
        let positions: Vec<usize> = named.map(|(position, _)| position).collect();
        self.with_kubelet.extend(positions);
    }

    /// The sources without all others than this entry.
    pub fn only(&self, entry: &SourceEntry) -> Self {
        let part = |file: &SourceFile| {
            let text = file.text.get(entry.span.clone()).filter(|_| file.path == entry.file)?.into();
            Some(SourceFile { path: file.path.clone(), text, is_changed: false })
        };
        let files = self.files.iter().filter_map(part).collect();
        Self { manager: self.manager, files, with_kubelet: BTreeSet::new() }
    }

    /// A copy in which each entry of apt with one of these values of `Signed-By` names the keyring beside that value.
    pub fn with_keyrings(&self, keyrings: &[(String, PathBuf)]) -> Self {
        let mut copy = self.clone();
        for file in &mut copy.files {
            let mut entries = SourceEntry::parse_all(&file.path, &file.text);
            entries.dedup_by_key(|entry| entry.span.clone());
            for entry in entries.iter().rev().filter(|entry| entry.switched_off.is_none()) {
                if let Some((_, keyring)) = keyrings.iter().find(|(keys, _)| *keys == entry.keys) {
                    let text = entry.signed_by(&file.text[entry.span.clone()], keyring);
                    file.text.replace_range(entry.span.clone(), &text);
                }
            }
        }
        copy
    }

    /// Follows the renewal of a key that stands in a source file, so that [`Self::save`] does not undo it.
    pub fn renew_inline(&mut self, renewed: &OpenPgpKey) {
        for file in &mut self.files {
            file.text = renewed.replace_in(&file.bytes()).into_iter().map(char::from).collect();
        }
    }

    /// Replaces the minor version in the address of one repository. Others, such as CRI-O's, have such versions too, and stay.
    /// Returns whether anything has changed.
    pub fn switch(&mut self, repository: &str, from: u64, to: u64) -> bool {
        let switched = |text: &str| with_minor(text, from, to);
        if self.manager == PackageManager::Apt {
            // apt names a repository by its address and its suite: `https://mirror v1.36/main amd64 Packages`.
            let mut words = repository.split(' ');
            let address = plain(words.next().unwrap_or_default());
            let suite = words.next().unwrap_or_default();
            let is_suite = |word: &str| {
                suite
                    .strip_prefix(word.trim_end_matches('/'))
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
            };
            let is_listed =
                |file: &&mut SourceFile| file.text.split_whitespace().any(|word| plain(word) == address);
            for file in self.files.iter_mut().filter(is_listed) {
                file.edit(|line| {
                    edit_words(line, |word| {
                        (plain(word) == address || is_suite(word)).then(|| switched(word))
                    })
                });
            }
        } else {
            // A key on the host keeps its name.
            self.edit_section(repository, |line| {
                let is_key = line.trim_start().starts_with("gpgkey");
                edit_words(line, |word| {
                    (word.contains("://") && !(is_key && word.contains("file://"))).then(|| switched(word))
                })
            });
        }
        self.files.iter().any(|file| file.is_changed)
    }

    /// Adds the Kubernetes packages to those that dnf excludes in a repository.
    pub fn exclude(&mut self, repository: &str) {
        let mut has_line = false;
        self.edit_section(repository, |line| {
            let is_it =
                ["exclude", "excludepkgs"].contains(&line.split('=').next().unwrap_or_default().trim());
            has_line |= is_it;
            if is_it { format!("{} {EXCLUDED}\n", line.trim_end()) } else { line.into() }
        });
        if !has_line {
            self.edit_section(repository, |line| {
                if line.starts_with('[') {
                    format!("{}\nexclude={EXCLUDED}\n", line.trim_end())
                } else {
                    line.into()
                }
            });
        }
    }

    /// Edits the lines of one of dnf's repositories, from its header on.
    fn edit_section(&mut self, repository: &str, mut edit: impl FnMut(&str) -> String) {
        let header = format!("[{repository}]");
        for file in &mut self.files {
            let mut is_inside = false;
            file.edit(|line| {
                if line.starts_with('[') {
                    is_inside = line.starts_with(&header);
                }
                if is_inside { edit(line) } else { line.into() }
            });
        }
    }

    /// Writes all files into one new directory, from which the package manager can read them in place of its own.
    pub fn copy_to(&self, host: &dyn Host, directory: &Path) -> Result<(), HostError> {
        host.create_directories(directory, 0o700)?;
        for file in &self.files {
            let name = if file.path == Path::new(APT_LIST) {
                Some("00-main.list".as_ref())
            } else {
                file.path.file_name()
            };
            host.write_file(&FileSpec::new(&directory.join(name.unwrap_or_default()), 0o600, &file.bytes()))?;
        }
        Ok(())
    }

    /// Writes the changed files to their places. Of a link, its target is written. A file that names the Kubernetes repository
    /// and has a login in a URL becomes private.
    pub fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        let (host, of_kubernetes) = (context.host, self.of_kubernetes());
        for file in &self.files {
            let path = place(host, &file.path)?;
            let is_exposed = of_kubernetes.iter().any(|entry| entry.file == file.path)
                && file.text.split_whitespace().any(has_login)
                && host.info(&path)?.is_some_and(|found| !is_private(found.mode));
            if file.is_changed || is_exposed {
                context.tell(doing(&format!("write {}", file.path.display())));
                let content = file.bytes();
                let new = FileSpec::new(&path, if is_exposed { 0o600 } else { 0o644 }, &content);
                host.write_file(&if is_exposed { new } else { in_place_of(host, new)? })?;
            }
        }
        Ok(())
    }
}

/// Replaces the words of a line for which `edit` has a replacement. Comments stay.
fn edit_words(line: &str, edit: impl Fn(&str) -> Option<String>) -> String {
    if line.trim_start().starts_with('#') {
        return line.into();
    }
    let piece = |piece: &str| {
        let word = piece.trim_end();
        edit(word).map_or_else(|| piece.into(), |edited| piece.replacen(word, &edited, 1))
    };
    line.split_inclusive([' ', '\t']).map(piece).collect()
}

/// Replaces `1.FROM` where it is a minor version, and no part of a longer number or of an IP address.
pub(super) fn with_minor(text: &str, from: u64, to: u64) -> String {
    let former = format!("1.{from}");
    let (mut switched, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once(&former) {
        switched.push_str(before);
        let is_part = switched.ends_with(|c: char| c.is_ascii_digit() || c == '.')
            || after.strip_prefix('.').unwrap_or(after).starts_with(|c: char| c.is_ascii_digit());
        switched.push_str(&format!("1.{}", if is_part { from } else { to }));
        rest = after;
    }
    switched + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    /// `NEW` in the text stands for the version that is switched.
    fn check(manager: PackageManager, path: &str, repository: &str, text: &str) {
        let mut host = FakeHost::ready();
        host.file(path, [b"# \xe4\n", text.replace("NEW", "1.35").as_bytes()].concat());
        let mut sources = Sources::load(&host, manager).unwrap();
        assert_eq!(sources.switch(repository, 35, 36), text.contains("NEW"), "{text}");
        assert_eq!(
            sources.files[0].bytes(),
            [b"# \xe4\n", text.replace("NEW", "1.36").as_bytes()].concat(),
            "{text}"
        );
    }

    #[test]
    fn only_the_source_of_the_kubelet_is_switched_for_apt() {
        let list =
            |repository, text| check(PackageManager::Apt, "/etc/apt/sources.list.d/k.list", repository, text);
        list(
            "https://pkgs.k8s.io/core:/stable:/v1.35/deb  Packages",
            "deb [signed-by=/etc/apt/keyrings/1.35.gpg] https://pkgs.k8s.io/core:/stable:/vNEW/deb/ /\r\n\
             # deb https://pkgs.k8s.io/core:/stable:/v1.35/deb/ /\n\
             deb https://pkgs.k8s.io/addons:/cri-o:/stable:/v1.35/deb/ /\n",
        );
        list("http://10.1.35.1/k8s-1.35  Packages", "deb\thttp://me:secret@10.1.35.1/k8s-NEW /");
        list("file:/srv/v1.35/deb ./ Packages", "deb file:///srv/vNEW/deb ./\n");
        list(
            "https://m/k8s kube-1.35/main amd64 Packages",
            "deb https://m/k8s kube-NEW main\ndeb https://m/k8s crio-1.35 main\n",
        );
        list("https://m/all  Packages", "deb https://m/all /\n");
        check(
            PackageManager::Apt,
            "/etc/apt/sources.list.d/k.sources",
            "https://m/v1.35/deb  Packages",
            "Types: deb\nURIs: https://m/cri-o/v1.35/deb/\n https://m/vNEW/deb/\nSuites: /\nSigned-By: /k/1.35.asc\n",
        );
    }

    #[test]
    fn only_the_section_of_the_kubelet_is_switched_for_dnf() {
        check(
            PackageManager::Dnf,
            "/etc/yum.repos.d/k.repo",
            "k8s-1.35",
            "[k8s-1.35]\nbaseurl = https://m/vNEW/rpm/\ngpgkey=https://m/vNEW/rpm/key file:///k/1.35\n\n[cri-o]\nbaseurl=https://m/c/v1.35/\n",
        );
    }

    #[test]
    fn a_list_of_kubernetes_with_a_password_becomes_private() {
        let mode = |name: &str, login: &str| {
            let (path, mut host) = (format!("{APT_DIRECTORY}/{name}.list"), FakeHost::ready());
            host.file(&path, format!("deb https://{login}m/ /\n")).owned(&path, 0, 0, 0o644);
            let testbed = crate::testbed::Testbed::new(host);
            let (mode, _) = testbed.run(async |context| {
                Sources::load(context.host, PackageManager::Apt).unwrap().save(context).unwrap();
                context.host.info(Path::new(&path)).unwrap().unwrap().mode
            });
            mode
        };
        assert_eq!(mode("kubernetes", "ann:hunter2@"), 0o600);
        assert_eq!([mode("kubernetes", ""), mode("other", "ann:hunter2@")], [0o644; 2]);
    }

    #[test]
    fn exclusions_are_added_to_those_that_exist() {
        let excluded = |text: &str| {
            let mut sources =
                Sources::load(FakeHost::ready().file("/etc/yum.repos.d/k.repo", text), PackageManager::Dnf)
                    .unwrap();
            sources.exclude("k");
            sources.files[0].text.replace(EXCLUDED, "ALL")
        };
        assert_eq!(
            excluded("[a]\nexclude=b\n[k]\nenabled=1\n"),
            "[a]\nexclude=b\n[k]\nexclude=ALL\nenabled=1\n"
        );
        assert_eq!(excluded("[k]\nexcludepkgs = b"), "[k]\nexcludepkgs = b ALL\n");
    }
}
