//! Describes what a run leaves on a machine's disk: names, types, modes, owners, contents without secrets, and private keys.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use super::mask;
use crate::private_keys;

/// A directory that is compared.
struct Tree {
    path: &'static str,
    /// The directories whose contents belong to the kubelet or etcd, and are not compared.
    not_entered: &'static [&'static str],
}

const TREES: [Tree; 4] = [
    Tree { path: "/etc/kubernetes", not_entered: &[] },
    Tree {
        path: "/var/lib/kubelet",
        not_entered: &[
            "checkpoints",
            "device-plugins",
            "image_manager",
            "plugins",
            "plugins_registry",
            "pod-resources",
            "pods",
            "pods-api",
        ],
    },
    Tree { path: "/var/lib/kubewright", not_entered: &[] },
    Tree { path: "/var/lib/etcd", not_entered: &["member"] },
];

/// The suffixes of files that the kubelet writes, or that always differ between runs. Only their existence is compared.
const OPAQUE: [&str; 2] = ["_state", ".jsonl"];
/// The kubelet replaces the key in this file with its own as soon as it runs.
const REPLACED: &str = "/etc/kubernetes/kubelet.conf";
/// The marker in the name of an incomplete temporary file.
const TEMPORARY: &str = ".kubewright-";

/// Describes the files of a machine, a line each, sorted. `root` is the machine's root directory.
pub fn describe(root: &Path) -> io::Result<Vec<String>> {
    let mut lines = Vec::new();
    for tree in &TREES {
        visit(root, Path::new(tree.path), tree.not_entered, &mut |path, metadata| {
            lines.push(describe_file(root, path, metadata)?);
            Ok(())
        })?;
    }
    lines.sort();
    Ok(lines)
}

/// The private keys on a machine, except those in temporary files.
pub fn keys(root: &Path) -> io::Result<BTreeSet<String>> {
    let mut keys = BTreeSet::new();
    for tree in &TREES {
        visit(root, Path::new(tree.path), tree.not_entered, &mut |path, metadata| {
            let counts = metadata.is_file()
                && path != Path::new(REPLACED)
                && !path.to_string_lossy().contains(TEMPORARY);
            if counts {
                let content = fs::read(below(root, path))?;
                keys.extend(private_keys::find(&String::from_utf8_lossy(&content)));
            }
            Ok(())
        })?;
    }
    Ok(keys)
}

/// Whether this is the temporary file of a kubelet that was stopped while it wrote a checkpoint. Its name is a dot and a number.
fn is_cut_checkpoint(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let number = name.strip_prefix('.').unwrap_or_default();
    path.starts_with("/var/lib/kubelet") && !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit())
}

fn visit(
    root: &Path,
    path: &Path,
    not_entered: &[&str],
    each: &mut dyn FnMut(&Path, &fs::Metadata) -> io::Result<()>,
) -> io::Result<()> {
    let metadata = match fs::symlink_metadata(below(root, path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        metadata => metadata?,
    };
    if is_cut_checkpoint(path) {
        return Ok(());
    }
    each(path, &metadata)?;
    let name = path.file_name().unwrap_or_default();
    if !metadata.is_dir() || not_entered.iter().any(|other| name == *other) {
        return Ok(());
    }
    for entry in fs::read_dir(below(root, path))? {
        visit(root, &path.join(entry?.file_name()), not_entered, each)?;
    }
    Ok(())
}

fn describe_file(root: &Path, path: &Path, metadata: &fs::Metadata) -> io::Result<String> {
    let name = mask::dates(&path.display().to_string());
    let mode = metadata.permissions().mode();
    let kind = metadata.file_type();
    let content = if kind.is_symlink() {
        format!("-> {}", mask::dates(&fs::read_link(below(root, path))?.display().to_string()))
    } else if !kind.is_file() || OPAQUE.iter().any(|end| name.ends_with(end)) {
        String::new()
    } else {
        mask::text(&String::from_utf8_lossy(&fs::read(below(root, path))?))
    };
    Ok(format!("{name} {mode:o} {}:{} {content}", metadata.uid(), metadata.gid()))
}

fn below(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoints_that_were_cut_are_the_kubelet_s() {
        let check = |path: &str, expected: bool| {
            assert_eq!(is_cut_checkpoint(Path::new(path)), expected, "{path}");
        };
        check("/var/lib/kubelet/.791541490", true);
        check("/var/lib/kubelet/.kubewright-7-0", false);
        check("/var/lib/kubelet/config.yaml", false);
        check("/etc/kubernetes/.79", false);
    }

    #[test]
    fn a_file_that_was_not_completed_is_described_and_its_key_is_none() {
        let root = std::env::temp_dir().join(format!("kill-campaign-files-{}", std::process::id()));
        let pki = root.join("etc/kubernetes/pki");
        fs::create_dir_all(&pki).unwrap();
        let key =
            |body: &str| format!("-----BEGIN RSA PRIVATE KEY-----\n{body}\n-----END RSA PRIVATE KEY-----\n");
        fs::write(pki.join("ca.key"), key("AAAA")).unwrap();
        fs::write(pki.join(".sa.key.kubewright-7-0"), key("BBBB")).unwrap();
        let (lines, keys) = (describe(&root).unwrap(), keys(&root).unwrap());
        fs::remove_dir_all(&root).unwrap();
        assert_eq!(lines.iter().filter(|line| line.contains(".sa.key.kubewright-7-0")).count(), 1);
        assert!(lines.iter().all(|line| !line.contains("AAAA") && !line.contains("BBBB")), "{lines:?}");
        assert_eq!(keys.into_iter().collect::<Vec<_>>(), ["AAAA"]);
    }
}
