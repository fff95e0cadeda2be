//! Reports newer releases of all that is pinned. Go's module proxy lists the tags of each project.

use std::process::Command;

use upstream::pins;

use crate::commands::answer;
use crate::documents::{in_tree, read};
use crate::error::Error;

const NETWORKS: &str = "crates/kubeadm/src/network/published/manifests.tsv";

/// The Go module of each project in the table of pins. The versions of images follow from Kubernetes.
const OF_PINS: [(&str, &str); 6] = [
    ("containerd", "github.com/containerd/containerd/v2"),
    ("runc", "github.com/opencontainers/runc"),
    ("cni-plugins", "github.com/containernetworking/plugins"),
    ("crictl", "sigs.k8s.io/cri-tools"),
    ("flanneld", "github.com/flannel-io/flannel"),
    ("flannel", "github.com/flannel-io/cni-plugin"),
];
/// The same for the manifests of Pod networks.
const OF_NETWORKS: [(&str, &str); 2] =
    [("flannel", "github.com/flannel-io/flannel"), ("calico", "github.com/projectcalico/calico")];

/// Prints a line for each pinned version. Returns how many are behind, or could not be checked.
pub fn report() -> Result<usize, Error> {
    let mut lines = Vec::new();
    let published = versions("k8s.io/kubernetes");
    for (index, facts) in upstream::RELEASES.iter().enumerate() {
        let (pinned, is_last) = (facts.version(), index + 1 == upstream::RELEASES.len());
        // The last release also stands for the minor versions that have no data yet.
        let counts = |version: &&String| is_last || super::minor_of(version) == super::minor_of(pinned);
        let published: Vec<String> = published.iter().filter(counts).cloned().collect();
        lines.push(("kubernetes".to_owned(), pinned.to_owned(), newest(&published, true)));
    }
    for (project, module) in OF_PINS {
        let latest = newest(&versions(module), false);
        for (_, pinned, architecture) in pins::rows().filter(|(name, ..)| *name == project) {
            let system = if architecture == pins::WINDOWS { " for Windows" } else { "" };
            lines.push((format!("{project}{system}"), format!("v{pinned}"), latest.clone()));
        }
    }
    let networks = read(&in_tree(NETWORKS))?;
    for (network, module) in OF_NETWORKS {
        let pinned = networks.lines().find_map(|row| row.strip_prefix(network)?.split('\t').nth(1));
        let pinned = pinned.unwrap_or_default().to_owned();
        lines.push((format!("manifest of {network}"), pinned, newest(&versions(module), false)));
    }
    lines.dedup();
    let mut open = 0;
    for (name, pinned, latest) in lines {
        let finding = finding(&pinned, latest.as_deref());
        open += usize::from(finding.is_some());
        println!("{name:<26}{pinned:<18}{}", finding.as_deref().unwrap_or("is the newest"));
    }
    Ok(open)
}

fn finding(pinned: &str, latest: Option<&str>) -> Option<String> {
    match latest {
        None => Some("not checked: the module proxy lists no release".to_owned()),
        Some(latest) if order(latest) > order(pinned) => Some(format!("{latest} is newer")),
        Some(_) => None,
    }
}

/// The published versions of a module; none if the proxy does not answer.
fn versions(module: &str) -> Vec<String> {
    let mut list = Command::new("go");
    list.current_dir("/").env("GOWORK", "off").args(["list", "-m", "-versions", module]);
    answer(&mut list).unwrap_or_default().split_whitespace().skip(1).map(str::to_owned).collect()
}

fn newest(versions: &[String], with_candidates: bool) -> Option<String> {
    let is_early = |version: &str| version.contains("-alpha") || version.contains("-beta");
    let counts = |version: &&String| !is_early(version) && (with_candidates || !version.contains("-rc"));
    versions.iter().filter(counts).max_by_key(|version| order(version)).cloned()
}

/// Sorts versions: by their numbers, and a candidate before its release.
fn order(version: &str) -> (Vec<u64>, bool, Vec<u64>) {
    let numbers =
        |text: &str| text.split(|c: char| !c.is_ascii_digit()).filter_map(|it| it.parse().ok()).collect();
    let (base, rest) = version.split_once('-').unwrap_or((version, ""));
    (numbers(base), !rest.starts_with("rc"), numbers(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_is_newer_than_its_candidates() {
        let listed = ["v1.9.0", "v1.10.0", "v1.11.0-rc.2", "v1.12.0-beta.0"].map(String::from);
        assert_eq!(newest(&listed, false).as_deref(), Some("v1.10.0"));
        assert_eq!(newest(&listed, true).as_deref(), Some("v1.11.0-rc.2"));
        assert!(finding("v1.11.0-rc.2", Some("v1.11.0")).is_some());
        assert!(finding("v1.9.1-flannel3", Some("v1.9.1-flannel4")).is_some());
        assert_eq!(finding("v1.10.0", Some("v1.9.0")), None);
        assert!(finding("v1.10.0", None).is_some(), "unknown is not up to date");
    }

    #[test]
    fn every_pinned_program_is_checked() {
        for (project, ..) in pins::rows().filter(|(.., architecture)| *architecture != "any") {
            assert!(OF_PINS.iter().any(|(name, _)| *name == project), "{project}");
        }
    }
}
