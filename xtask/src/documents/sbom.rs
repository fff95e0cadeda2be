//! Generates the data for `kubewright version --sbom`: the packages that are linked into the program.

use std::collections::{BTreeMap, BTreeSet};
use std::process::{Command, Stdio};

use super::{Generated, in_tree, read};
use crate::error::Error;

const PATH: &str = "crates/kubewright/src/commands/version/linked.tsv";
/// The arguments of `cargo tree`. The target is fixed, so that the list is the same on every machine.
const TREE: [&str; 13] = [
    "tree",
    "--locked",
    "--package=kubewright",
    "--edges=normal,no-proc-macro",
    "--target=x86_64-unknown-linux-musl",
    "--prefix=none",
    "--no-dedupe",
    "--format",
    "{p}\t{l}",
    "--color=never",
    "--quiet",
    "--manifest-path",
    concat!(env!("CARGO_MANIFEST_DIR"), "/../Cargo.toml"),
];

/// Generates a line for each package: name, version, SHA-256 and license. The crates of this repository are left out.
pub fn generate() -> Result<Generated, Error> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let command = || format!("cargo {}", TREE.join(" "));
    let failed = |source| Error::Build { command: command(), source };
    let output = Command::new(cargo).args(TREE).stderr(Stdio::inherit()).output().map_err(failed)?;
    if !output.status.success() {
        return Err(Error::BuildFailed { command: command() });
    }
    let digests = parse_lock(&read(&in_tree("Cargo.lock"))?);
    let tree = String::from_utf8_lossy(&output.stdout);
    let lines: BTreeSet<String> = tree.lines().filter_map(|line| describe(line, &digests)).collect();
    Ok(Generated { path: PATH.to_owned(), text: lines.into_iter().collect() })
}

/// The digests of packages, by name and version.
fn parse_lock(lock: &str) -> BTreeMap<(String, String), String> {
    let lock: toml::Table = lock.parse().unwrap_or_default();
    let packages = lock.get("package").and_then(toml::Value::as_array).into_iter().flatten();
    let text = |package: &toml::Value, key: &str| Some(package.get(key)?.as_str()?.to_owned());
    packages
        .filter_map(|package| {
            Some(((text(package, "name")?, text(package, "version")?), text(package, "checksum")?))
        })
        .collect()
}

/// The line of a package such as `rustls v0.23.1`, if it has a digest.
fn describe(line: &str, digests: &BTreeMap<(String, String), String>) -> Option<String> {
    let (package, license) = line.split_once('\t')?;
    let (name, version) = package.split_once(" v")?;
    let sha256 = digests.get(&(name.to_owned(), version.to_owned()))?;
    // A slash is the older notation for a choice of licenses.
    let license = license.replace('/', " OR ");
    Some(format!("{name}\t{version}\t{sha256}\t{license}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_from_elsewhere_are_described() {
        let digests = parse_lock(
            "[[package]]\nname = \"bytes\"\nversion = \"1.2.3\"\nchecksum = \"ab\"\n\
             [[package]]\nname = \"kubeadm\"\nversion = \"0.1.0\"\n",
        );
        let check = |line, expected: Option<&str>| assert_eq!(describe(line, &digests).as_deref(), expected);
        check("bytes v1.2.3\tMIT/Apache-2.0", Some("bytes\t1.2.3\tab\tMIT OR Apache-2.0\n"));
        check("kubeadm v0.1.0 (/tree/crates/kubeadm)\tApache-2.0", None);
    }
}
