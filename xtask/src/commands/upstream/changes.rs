//! Lists the files of kubeadm that a release has changed, beside ours. A person gives each a verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use dev::components::Module;
use lab::components::Project;
use serde::{Deserialize, Serialize};

use super::minor_of;
use crate::documents::{in_tree, read, read_toml, write};
use crate::error::Error;

/// The list in the folder of each minor version.
pub const FILE: &str = "changes.toml";
const KUBEADM: &str = "cmd/kubeadm";
const HEAD: &str = "# The files of cmd/kubeadm that differ between two releases. Give each exactly one verdict:\n\
    # followed = \"the test function or file of tests that shows it\", differs = \"why\", or no-effect = \"why\".\n";

#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
struct Changes {
    from: String,
    to: String,
    files: BTreeMap<String, Change>,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct Change {
    /// Our files that say that they correspond to it.
    ours: Vec<String>,
    followed: Option<String>,
    differs: Option<String>,
    no_effect: Option<String>,
}

impl Change {
    fn has_one_verdict(&self) -> bool {
        let verdicts = [&self.followed, &self.differs, &self.no_effect];
        verdicts.into_iter().flatten().filter(|text| !text.is_empty()).count() == 1
    }
}

/// Compares a release with the one that came before it in our data. Returns how many files lack a verdict.
pub fn write_list(folder: &Path, version: &str, source: &Module) -> Result<usize, Error> {
    let mut changes: Changes = read_toml(&folder.join(FILE))?;
    if changes.to != version {
        let mut earlier = upstream::RELEASES.iter().map(upstream::Facts::version);
        let from = earlier.rfind(|known| minor_of(known) <= minor_of(version)).unwrap_or(version);
        let (old, new) =
            (Project::Kubernetes.download(from)?.directory.join(KUBEADM), source.directory.join(KUBEADM));
        let headers = headers()?;
        let mut files = BTreeMap::new();
        for file in sources(&old, "", "go")?.union(&sources(&new, "", "go")?) {
            if read(&old.join(file))? != read(&new.join(file))? {
                let ours = headers.iter().filter(|(_, header)| corresponds(header, file));
                let ours = ours.map(|(path, _)| path.clone()).collect();
                files.insert(file.clone(), Change { ours, ..Change::default() });
            }
        }
        changes = Changes { from: from.to_owned(), to: version.to_owned(), files };
        write(&folder.join(FILE), &format!("{HEAD}{}", toml::to_string(&changes).unwrap_or_default()))?;
        println!("diff -ru {} {}", old.display(), new.display());
    }
    Ok(changes.files.values().filter(|change| !change.has_one_verdict()).count())
}

/// The files with an extension below a directory, without those of Go's tests. Each path begins with `prefix`.
fn sources(directory: &Path, prefix: &str, extension: &str) -> Result<BTreeSet<String>, Error> {
    let failed = |source| Error::File { path: directory.to_owned(), source };
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(directory).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        let name = format!("{prefix}{}", path.file_name().unwrap_or_default().to_string_lossy());
        if path.is_dir() && name != "test" {
            found.extend(sources(&path, &format!("{name}/"), extension)?);
        } else if path.extension().is_some_and(|ending| ending == extension) && !name.ends_with("_test.go") {
            found.insert(name);
        }
    }
    Ok(found)
}

/// Each of our files that names its counterpart, with its leading comment from there on.
fn headers() -> Result<Vec<(String, String)>, Error> {
    let mut headers = Vec::new();
    for path in sources(&in_tree("crates"), "crates/", "rs")? {
        let text = read(&in_tree(&path))?;
        let comment = text.split("\n\n").next().unwrap_or_default();
        headers.extend(comment.split_once("Corresponds to").map(|(_, rest)| (path, rest.to_owned())));
    }
    Ok(headers)
}

/// Whether a comment quotes the file, or its directory, by the end of its path.
fn corresponds(header: &str, file: &str) -> bool {
    let file = Path::new(KUBEADM).join(file);
    let mut quoted = header.split('`').skip(1).step_by(2);
    quoted.any(|name| file.ancestors().take(2).any(|path| path.ends_with(name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::upstream::folder_of;

    #[test]
    fn a_file_is_found_by_its_name_or_its_directory() {
        let file = "app/phases/certs/renewal/manager.go";
        assert!(corresponds(" upstream's `renewal/manager.go`.", file));
        assert!(corresponds(" `x` and `cmd/kubeadm/app/phases/certs/renewal`", file));
        assert!(!corresponds(" `phases/certs` and `nager.go`, not manager.go", file));
    }

    #[test]
    fn every_changed_file_of_kubeadm_has_a_verdict() {
        let files = sources(&in_tree("crates"), "crates/", "rs").unwrap();
        let code: String = files.iter().map(|file| read(&in_tree(file)).unwrap()).collect();
        for facts in upstream::RELEASES {
            let path = folder_of(minor_of(facts.version()).unwrap()).join(FILE);
            let changes: Changes = read_toml(&path).unwrap();
            assert_eq!(changes.to, facts.version(), "{}", path.display());
            for (file, change) in &changes.files {
                assert!(change.has_one_verdict(), "{}: {file} needs one verdict", path.display());
                let Some(test) = &change.followed else { continue };
                assert!(
                    in_tree(test).is_file() || code.contains(&format!("fn {test}(")),
                    "{}: there is no test {test}",
                    path.display()
                );
            }
        }
    }
}
