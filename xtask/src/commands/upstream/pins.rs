//! Fills in the table of pins from what the projects publish. This needs a network, or a mirror.

use std::path::{Path, PathBuf};
use std::process::Command;

use upstream::{Facts, pins};

use crate::commands::answer;
use crate::commands::digest_of;
use crate::documents::{read, write};
use crate::error::Error;

const REGISTRY: &str = "https://registry.k8s.io";
/// One digest of these covers an image for all architectures.
const LISTS: &str = "Accept: application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json";
const COMPUTED: &str = "# Digests that `cargo xtask upstream` has computed from the projects' own downloads.";

/// Pins another version of a project, for all architectures that have a pin.
pub fn move_to(project: &str, version: &str, mirror: Option<&str>) -> Result<(), Error> {
    let mut rows = Vec::new();
    for (_, _, architecture) in pins::rows().filter(|(name, ..)| *name == project) {
        let Some(url) = pins::url(project, version, architecture) else { continue };
        rows.push([project, version, architecture, &digest(&url, mirror, &[])?].join("\t"));
    }
    if rows.is_empty() {
        return Err(Error::UnexpectedWord { word: project.to_owned() });
    }
    store(&rows, |row| row.split('\t').next() == Some(project))
}

/// Pins the images of a release that have no pin yet.
pub fn add_images(facts: &Facts, mirror: Option<&str>) -> Result<(), Error> {
    let etcd = facts.section("etcd").filter_map(|row| Some(("etcd", "etcd", row.split_once(' ')?.1)));
    let mut images: Vec<_> = etcd.chain([("coredns", "coredns/coredns", facts.value("coredns"))]).collect();
    images.dedup();
    let mut rows = Vec::new();
    for (name, repository, tag) in images {
        let version = tag.trim_start_matches('v');
        if !pins::rows().any(|row| row == (name, version, "any")) {
            let url = format!("{REGISTRY}/v2/{repository}/manifests/{tag}");
            rows.push([name, version, "any", &digest(&url, mirror, &["--header", LISTS])?].join("\t"));
        }
    }
    store(&rows, |_| false)
}

fn table() -> PathBuf {
    Path::new(upstream::DIRECTORY).join("pins.tsv")
}

fn store(rows: &[String], is_replaced: impl Fn(&str) -> bool) -> Result<(), Error> {
    rows.iter().for_each(|row| println!("{row}"));
    write(&table(), &with_rows(&read(&table())?, rows, is_replaced))
}

/// Adds rows at the end, under the comment that names their source. A comment that has lost all its rows goes.
fn with_rows(table: &str, rows: &[String], is_replaced: impl Fn(&str) -> bool) -> String {
    let mut lines: Vec<&str> = table.lines().filter(|line| !is_replaced(line)).collect();
    lines.extend((!lines.contains(&COMPUTED)).then_some(COMPUTED));
    lines.extend(rows.iter().map(String::as_str));
    let has_rows = |index: usize| lines.get(index + 1).is_some_and(|next| !next.starts_with('#'));
    let kept = lines
        .iter()
        .enumerate()
        .filter(|(index, line)| *index == 0 || !line.starts_with('#') || has_rows(*index));
    kept.flat_map(|(_, line)| [*line, "\n"]).collect()
}

/// Downloads a file, and returns its SHA-256. A mirror takes the place of scheme and host.
fn digest(url: &str, mirror: Option<&str>, options: &[&str]) -> Result<String, Error> {
    let path = url.splitn(4, '/').last().unwrap_or_default();
    let url =
        mirror.map_or_else(|| url.to_owned(), |mirror| format!("{}/{path}", mirror.trim_end_matches('/')));
    let file = table().with_extension("download");
    let mut curl = Command::new("curl");
    curl.args(["--fail", "--silent", "--show-error", "--location"]).args(options).arg("--output").arg(&file);
    let digest = answer(curl.arg(url)).and_then(|_| digest_of(&file));
    _ = std::fs::remove_file(&file);
    digest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_row_stands_under_its_source() {
        let table = "# head\n# first\na\t1\n# second\nb\t1\n";
        assert_eq!(with_rows(table, &[], |_| false), table);
        let moved = with_rows(table, &["a\t2".into()], |row| row.starts_with('a'));
        assert_eq!(moved, format!("# head\n# second\nb\t1\n{COMPUTED}\na\t2\n"));
        assert_eq!(with_rows(&moved, &["c\t1".into()], |_| false), format!("{moved}c\t1\n"));
    }
}
