//! `cargo xtask network-manifest`: updates the version of a Pod network's manifest that the program knows.

use std::process::{Command, ExitCode};

use super::go_tool::download;
use super::packages::answer;
use crate::arguments::{Arguments, Flag};
use crate::commands::digest_of;
use crate::documents::{in_tree, read, write};
use crate::error::Error;
use crate::fixture::Tool;

pub const FLAGS: &[Flag] = &[];

const DIRECTORY: &str = "crates/kubeadm/src/network/published";
const MODULE: &str = "github.com/flannel-io/flannel";
const MANIFEST: &str = "Documentation/kube-flannel.yml";
/// Hubble would need certificates in the manifest. The agent runs Envoy itself, and users can choose another patch release by its tag.
pub const CILIUM_VALUES: &str = "ipam.mode=kubernetes,hubble.enabled=false,envoy.enabled=false,operator.replicas=1,image.useDigest=false,\
                             operator.image.useDigest=false";

/// The arguments are the network, its version, and the manifest file unless it comes from a Go module.
pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let words: Vec<&str> = arguments.words.iter().map(String::as_str).collect();
    let (network, version, file) = match words[..] {
        ["flannel", version] => {
            let file = format!("{}/{MANIFEST}", download(MODULE, version)?);
            write(&in_tree(DIRECTORY).join("kube-flannel.yml"), &read(file.as_ref())?)?;
            ("flannel", version, file)
        }
        ["cilium", version] => {
            let mut helm = Command::new(Tool::Helm.ensure()?);
            helm.args([
                "template",
                "cilium",
                "--namespace=kube-system",
                "--kube-version=1.37.0",
                "--set",
                CILIUM_VALUES,
            ]);
            let file = in_tree(DIRECTORY).join("cilium.yaml");
            write(
                &file,
                &answer(helm.arg(format!(
                    "{}/install/kubernetes/cilium",
                    download("github.com/cilium/cilium", version)?
                )))?,
            )?;
            ("cilium", version, file.display().to_string())
        }
        ["calico", version, file] => ("calico", version, file.to_owned()),
        _ => return Err(Error::UnexpectedWord { word: words.join(" ") }),
    };
    let digest = digest_of(&file)?;
    let table = in_tree(DIRECTORY).join("manifests.tsv");
    let text: String =
        read(&table)?.lines().map(|row| with_version(row, network, version, &digest) + "\n").collect();
    write(&table, &text)?;
    println!("{network} {version} {digest}");
    if network == "flannel" {
        println!("the images for tests have their versions in crates/dev/src/components");
    }
    Ok(ExitCode::SUCCESS)
}

/// Replaces the version and digest in the row of this network. The version is also part of the URL.
fn with_version(row: &str, network: &str, version: &str, digest: &str) -> String {
    match row.split('\t').collect::<Vec<_>>()[..] {
        [name, earlier, _, url] if name == network => {
            [name, version, digest, &url.replace(earlier, version)].join("\t")
        }
        [name, _, _] if name == network => [name, version, digest].join("\t"),
        _ => row.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_row_of_the_network_changes() {
        let row = "flannel\tv1\t00\thttps://a/v1/b.yml";
        assert_eq!(with_version(row, "flannel", "v2", "ff"), "flannel\tv2\tff\thttps://a/v2/b.yml");
        assert_eq!(with_version(row, "calico", "v2", "ff"), row);
    }
}
