//! Reports newer releases of all that is pinned. Go's module proxy or git lists the tags of each project.

use std::process::Command;

use upstream::containerd::LONG_TERM;
use upstream::pins;

use crate::commands::answer;
use crate::documents::{in_tree, read};
use crate::error::Error;

const NETWORKS: &str = "crates/kubeadm/src/network/published/manifests.tsv";

const CONTAINERD: &str = "github.com/containerd/containerd/v2";

/// The Go module of each project in the table of pins. The versions of images follow from Kubernetes.
const OF_PINS: [(&str, &str); 6] = [
    ("containerd", CONTAINERD),
    ("runc", "github.com/opencontainers/runc"),
    ("cni-plugins", "github.com/containernetworking/plugins"),
    ("crictl", "sigs.k8s.io/cri-tools"),
    ("flanneld", "github.com/flannel-io/flannel"),
    ("flannel", "github.com/flannel-io/cni-plugin"),
];
/// The same for the manifests of Pod networks. Go lists no tags of Calico, whose module lacks `/v3`, so git asks its repository.
const OF_NETWORKS: [(&str, &str); 3] = [
    ("flannel", "github.com/flannel-io/flannel"),
    ("cilium", "github.com/cilium/cilium"),
    ("calico", "https://github.com/projectcalico/calico"),
];

const NO_DIGESTS: &str = "its published digests are not recorded yet";
const UNTESTED: &str = "it has not been tested yet";
/// The newer releases that are known and not taken yet, so that only news fails the check. A row has a name from the report, a
/// release or a whole minor version, and the reason.
const HELD_BACK: [(&str, &str, &str); 12] = [
    ("containerd", "v2.4.3", "it lacks the same fixes as the pinned release"),
    ("containerd for Windows", "v2.3.9", NO_DIGESTS),
    ("containerd for Windows", "v2.4", "it has no long-term support"),
    ("runc", "v1.6", UNTESTED),
    ("cni-plugins", "v1.10", UNTESTED),
    ("cni-plugins for Windows", "v1.10", UNTESTED),
    ("crictl", "v1.38", UNTESTED),
    ("flanneld for Windows", "v0.28.11", NO_DIGESTS),
    ("flanneld for Windows", "v0.29", UNTESTED),
    ("manifest of flannel", "v0.28.11", UNTESTED),
    ("manifest of flannel", "v0.29", UNTESTED),
    ("manifest of calico", "v3.33", UNTESTED),
];

/// A version that Kubewright installs, with the releases that could replace it.
#[derive(PartialEq)]
struct Pinned {
    name: String,
    version: String,
    published: Vec<String>,
}

/// A remark on a pinned version.
struct Finding {
    text: String,
    is_held_back: bool,
}

/// Prints a line for each pinned version. Returns how many have a newer release that is not held back, or could not be checked.
pub fn report() -> Result<usize, Error> {
    let mut open = 0;
    for pinned in all_pinned()? {
        let findings = pinned.findings(&HELD_BACK);
        open += usize::from(findings.iter().any(|finding| !finding.is_held_back));
        let texts: Vec<&str> = findings.iter().map(|finding| finding.text.as_str()).collect();
        let text = if texts.is_empty() { "is the newest".to_owned() } else { texts.join("; ") };
        println!("{:<26}{:<18}{text}", pinned.name, pinned.version);
    }
    Ok(open)
}

fn all_pinned() -> Result<Vec<Pinned>, Error> {
    let mut all = Vec::new();
    let mut add = |name: &str, version: &str, published: &[String], with_later_lines: bool| {
        let counts = |other: &&String| with_later_lines || line_of(other) == line_of(version);
        let published = published.iter().filter(counts).cloned().collect();
        all.push(Pinned { name: name.to_owned(), version: version.to_owned(), published });
    };
    let published = versions("k8s.io/kubernetes", true);
    for (index, facts) in upstream::RELEASES.iter().enumerate() {
        // The last release also stands for the minor versions that have no data yet.
        add("kubernetes", facts.version(), &published, index + 1 == upstream::RELEASES.len());
    }
    add("containerd for new hosts", &format!("v{LONG_TERM}"), &versions(CONTAINERD, false), false);
    for (project, module) in OF_PINS {
        let published = versions(module, false);
        for (_, pinned, architecture) in pins::rows().filter(|(name, ..)| *name == project) {
            let system = if architecture == pins::WINDOWS { " for Windows" } else { "" };
            add(&format!("{project}{system}"), &format!("v{pinned}"), &published, true);
        }
    }
    let networks = read(&in_tree(NETWORKS))?;
    for (network, source) in OF_NETWORKS {
        let pinned = networks.lines().find_map(|row| row.strip_prefix(network)?.split('\t').nth(1));
        add(&format!("manifest of {network}"), pinned.unwrap_or_default(), &versions(source, false), true);
    }
    all.dedup();
    Ok(all)
}

impl Pinned {
    /// Names the newest patch release and the newest release of all, so that a held back minor version hides no patch release.
    fn findings(&self, held_back: &[(&str, &str, &str)]) -> Vec<Finding> {
        if self.published.is_empty() {
            return vec![Finding {
                text: "not checked: no release is listed".to_owned(),
                is_held_back: false,
            }];
        }
        let newest = |is_same_line: bool| {
            let newer = self.published.iter().filter(|version| order(version) > order(&self.version));
            newer
                .filter(|version| (line_of(version) == line_of(&self.version)) == is_same_line)
                .max_by_key(|version| order(version))
        };
        let finding = |version: &String| {
            let row = held_back.iter().find(|(name, held, _)| {
                *name == self.name && [version.as_str(), line_of(version)].contains(held)
            });
            let text = match row {
                Some((.., reason)) => format!("{version} is held back ({reason})"),
                None => format!("{version} is newer"),
            };
            Finding { text, is_held_back: row.is_some() }
        };
        [newest(true), newest(false)].into_iter().flatten().map(finding).collect()
    }
}

/// The releases of a Go module, or of the repository at a URL; none if the server does not respond.
fn versions(source: &str, with_candidates: bool) -> Vec<String> {
    let is_repository = source.contains("://");
    let mut list = Command::new(if is_repository { "git" } else { "go" });
    let arguments =
        if is_repository { ["ls-remote", "--tags", "--refs"] } else { ["list", "-m", "-versions"] };
    list.current_dir("/").env("GOWORK", "off").args(arguments).arg(source);
    parse_versions(&answer(&mut list).unwrap_or_default(), with_candidates)
}

/// The releases among the words that Go or git prints.
fn parse_versions(list: &str, with_candidates: bool) -> Vec<String> {
    let is_version =
        |tag: &&str| tag.strip_prefix('v').is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    let is_early = |tag: &str| ["-alpha", "-beta", "-pre", "dev"].iter().any(|mark| tag.contains(mark));
    let tags = list.split_whitespace().map(|word| word.trim_start_matches("refs/tags/")).filter(is_version);
    tags.filter(|tag| !is_early(tag) && (with_candidates || !tag.contains("-rc")))
        .map(str::to_owned)
        .collect()
}

/// `v1.5` of `v1.5.3`.
fn line_of(version: &str) -> &str {
    version.match_indices('.').nth(1).map_or(version, |(end, _)| &version[..end])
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

    /// The findings for a version of runc, of which v1.5.4 and all of v1.6 are held back. Open findings begin with `!`.
    fn findings(version: &str, published: &str) -> Vec<String> {
        let pinned = Pinned {
            name: "runc".into(),
            version: version.into(),
            published: parse_versions(published, true),
        };
        let held_back = [("runc", "v1.5.4", "a"), ("runc", "v1.6", "b"), ("other", "v1.7", "c")];
        let shown =
            |finding: Finding| format!("{}{}", if finding.is_held_back { "" } else { "!" }, finding.text);
        pinned.findings(&held_back).into_iter().map(shown).collect()
    }

    #[test]
    fn a_release_is_newer_than_its_candidates() {
        assert_eq!(findings("v1.11.0-rc.2", "v1.11.0 v1.11.0-rc.3"), ["!v1.11.0 is newer"]);
        assert_eq!(findings("v1.9.1-flannel3", "v1.9.1-flannel4"), ["!v1.9.1-flannel4 is newer"]);
        assert!(findings("v1.10.0", "v1.9.0").is_empty());
        assert_eq!(
            findings("v1.10.0", ""),
            ["!not checked: no release is listed"],
            "unknown is not up to date"
        );
    }

    #[test]
    fn a_release_that_is_held_back_hides_no_other() {
        let check = |published, expected: [&str; 2]| assert_eq!(findings("v1.5.3", published), expected);
        check("v1.5.3 v1.5.4 v1.6.2", ["v1.5.4 is held back (a)", "v1.6.2 is held back (b)"]);
        check("v1.5.4 v1.5.5 v1.6.2", ["!v1.5.5 is newer", "v1.6.2 is held back (b)"]);
        check("v1.5.4 v1.6.2 v1.7.0", ["v1.5.4 is held back (a)", "!v1.7.0 is newer"]);
    }

    #[test]
    fn the_lists_of_go_and_git_are_read() {
        let of_go = "example.org/a/v2 v1.9.0 v1.11.0-rc.2 v1.12.0-beta.0 v1.12.0-pre.4\n";
        assert_eq!(parse_versions(of_go, false), ["v1.9.0"]);
        assert_eq!(parse_versions(of_go, true), ["v1.9.0", "v1.11.0-rc.2"]);
        let of_git = "0a\trefs/tags/api/v4.0.0\n1b\trefs/tags/v3.32.2\n2c\trefs/tags/v3.34.0-0.dev\n3d\trefs/tags/vpp\n";
        assert_eq!(parse_versions(of_git, false), ["v3.32.2"]);
    }

    #[test]
    fn every_pod_network_is_checked() {
        for row in read(&in_tree(NETWORKS)).unwrap().lines() {
            assert!(OF_NETWORKS.iter().any(|(name, _)| row.split('\t').next() == Some(name)), "{row}");
        }
    }

    #[test]
    fn every_pinned_program_is_checked() {
        for (project, ..) in pins::rows().filter(|(.., architecture)| *architecture != "any") {
            assert!(OF_PINS.iter().any(|(name, _)| *name == project), "{project}");
        }
    }
}
