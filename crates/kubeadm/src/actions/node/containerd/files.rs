//! The files that containerd reads: its configuration, and everything that this imports. Corresponds to `LoadConfig` of containerd's
//! `cmd/containerd/server/config`.

use std::collections::{BTreeSet, VecDeque};
use std::path::{Component, Path, PathBuf};

use host::{HostError, Observe};
use toml_edit::{DocumentMut, Item};

use super::{Unfit, parse, version};

/// The first containerd release that migrates each file before it merges them.
const CONVERTS_EACH: [u32; 3] = [2, 3, 5];

/// A file that containerd reads.
#[derive(Clone, Debug)]
pub struct File {
    pub path: PathBuf,
    pub document: DocumentMut,
}

/// Parses `config`, which is at `place`, and all files that it imports. Later files override earlier ones. The inner error
/// is an import that keeps containerd from starting.
pub fn read(host: &dyn Observe, place: &Path, config: &str) -> Result<Result<Vec<File>, Unfit>, HostError> {
    let mut files = Vec::new();
    let mut known = BTreeSet::new();
    let mut pending = VecDeque::from([place.to_owned()]);
    while let Some(path) = pending.pop_front() {
        if !known.insert(path.clone()) {
            continue;
        }
        let document = if files.is_empty() { parse(config) } else { imported(host, &path)? };
        let document = match document {
            Ok(document) => document,
            Err(e) => return Ok(Err(e)),
        };
        let imports = document.get("imports").and_then(Item::as_array);
        for import in imports.into_iter().flatten().filter_map(|import| import.as_str()) {
            pending.extend(resolve(host, &path, import)?);
        }
        files.push(File { path, document });
    }
    Ok(Ok(files))
}

/// Fails if an imported file has a higher version than the main configuration. Most containerd releases then do not start,
/// or drop the main configuration's settings. `release` is containerd's version, if it is known.
pub fn refuse_newer(files: &[File], release: Option<&str>) -> Result<(), Unfit> {
    let Some((config, imported)) = files.split_first() else { return Ok(()) };
    if release.is_some_and(converts_each) {
        return Ok(());
    }
    let own = version(&config.document);
    match imported.iter().find(|file| version(&file.document) > own) {
        None => Ok(()),
        Some(File { path, document }) => {
            let reason = format!("has version {} instead of {own}", version(document));
            Err(Unfit::Import { path: path.clone(), reason })
        }
    }
}

fn converts_each(release: &str) -> bool {
    let numbers = release.trim_start_matches('v').split(|c: char| !c.is_ascii_digit());
    let numbers: Vec<u32> = numbers.map_while(|number| number.parse().ok()).collect();
    numbers.as_slice() >= CONVERTS_EACH.as_slice()
}

fn imported(host: &dyn Observe, path: &Path) -> Result<Result<DocumentMut, Unfit>, HostError> {
    let unfit = |reason: String| Unfit::Import { path: path.to_owned(), reason };
    let Some(text) = host.read(path)? else { return Ok(Err(unfit("does not exist".into()))) };
    Ok(parse(&host::text::lossy(&text)).map_err(|e| unfit(format!("is damaged: {e}"))))
}

/// The files that an import names. It may be relative to the importing file, and may contain `*`.
fn resolve(host: &dyn Observe, parent: &Path, import: &str) -> Result<Vec<PathBuf>, HostError> {
    let import = clean(&parent.parent().unwrap_or(parent).join(import));
    if !import.as_os_str().as_encoded_bytes().contains(&b'*') {
        return Ok(vec![import]);
    }
    let mut found = vec![PathBuf::new()];
    for component in import.components() {
        let mut next = Vec::new();
        for directory in found {
            match component {
                Component::Normal(pattern) if pattern.as_encoded_bytes().contains(&b'*') => {
                    let mut names = host.list(&directory).ok().flatten().unwrap_or_default();
                    names.retain(|name| matches(pattern.as_encoded_bytes(), name.as_encoded_bytes()));
                    names.sort();
                    next.extend(names.iter().map(|name| directory.join(name)));
                }
                component => next.push(directory.join(component)),
            }
        }
        found = next;
    }
    found.retain(|path| host.info(path).is_ok_and(|info| info.is_some()));
    Ok(found)
}

/// Resolves `..` in a path. Otherwise a file that imports itself would get a longer name each time.
fn clean(path: &Path) -> PathBuf {
    let mut cleaned = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => _ = cleaned.pop(),
            component => cleaned.push(component),
        }
    }
    cleaned
}

/// Whether a name fits a pattern in which `*` stands for anything.
fn matches(pattern: &[u8], name: &[u8]) -> bool {
    let mut parts = pattern.split(|byte| *byte == b'*');
    let first = parts.next().unwrap_or_default();
    let Some(last) = parts.next_back() else { return first == name };
    let Some(mut rest) = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else {
        return false;
    };
    parts.all(|part| {
        let found = (0..=rest.len()).find(|start| rest[*start..].starts_with(part));
        found.inspect(|start| rest = &rest[start + part.len()..]).is_some()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn imports_are_read_after_what_imports_them() {
        let mut host = FakeHost::ready();
        host.file(
            "/etc/containerd/conf.d/a.toml",
            "imports = ['/srv/c.toml', '../config.toml', '../conf.d/a.toml']\n",
        )
        .file("/etc/containerd/conf.d/b.toml", "")
        .file("/srv/c.toml", "");
        let config = "imports = ['conf.d/*.toml']\n";
        let files = read(&host, Path::new("/etc/containerd/config.toml"), config).unwrap().unwrap();
        let paths: Vec<_> = files.iter().map(|file| file.path.display().to_string()).collect();
        let expected = [
            "/etc/containerd/config.toml",
            "/etc/containerd/conf.d/a.toml",
            "/etc/containerd/conf.d/b.toml",
            "/srv/c.toml",
        ];
        assert_eq!(paths, expected);
    }

    #[test]
    fn only_newer_releases_take_files_of_different_versions() {
        let check = |release: &str, expected: bool| assert_eq!(converts_each(release), expected, "{release}");
        check("1.7.28~ds1", false);
        check("v2.2.7", false);
        check("v2.3.4", false);
        check("v2.3.5", true);
        check("v2.4.0", true);
        check("", false);
    }

    #[test]
    fn patterns_fit_as_in_a_shell() {
        let check = |pattern: &str, name: &str, expected| {
            assert_eq!(matches(pattern.as_bytes(), name.as_bytes()), expected, "{pattern} {name}");
        };
        check("*.toml", "a.toml", true);
        check("*.toml", "a.toml~", false);
        check("a*b*c", "a-b-b-c", true);
        check("a*b*c", "ac", false);
        check("a*a", "a", false);
        check("a", "a", true);
    }
}
