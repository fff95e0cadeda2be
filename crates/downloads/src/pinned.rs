//! Archives and images of other projects, whose digests are known in advance.

use std::path::Path;

use upstream::pins;

use crate::archive::make_executable;
use crate::{DownloadError, FileRequest, KnownFile, Source, unpack};

const LARGEST: u64 = 512 << 20;

/// An archive, or a single program, of another project.
#[derive(Debug)]
pub struct Project {
    name: &'static str,
    /// The paths of the programs to extract. Empty if the download is the program itself.
    programs: &'static [&'static str],
}

impl Project {
    /// Where the project publishes a version.
    pub(crate) fn url(&self, version: &str, architecture: &str) -> Result<String, DownloadError> {
        pins::url(self.name, version, architecture).ok_or_else(|| self.not_published(architecture))
    }

    fn not_published(&self, architecture: &str) -> DownloadError {
        DownloadError::NotPublished { what: self.name, architecture: architecture.to_owned() }
    }
}

/// The CNI plugins that Pod networks and Multus can name, besides those that every node needs. An archive may lack them.
const FURTHER_CNI_PLUGINS: [&str; 11] = [
    "bandwidth",
    "dhcp",
    "firewall",
    "host-device",
    "ipvlan",
    "macvlan",
    "sbr",
    "static",
    "tuning",
    "vlan",
    "vrf",
];

/// The container runtime, as a static build: it starts on any distribution.
pub const CONTAINERD: Project =
    Project { name: "containerd", programs: &["bin/containerd", "bin/containerd-shim-runc-v2", "bin/ctr"] };
/// The OCI runtime that starts containers.
pub const RUNC: Project = Project { name: "runc", programs: &[] };
/// kubeadm CNI plugins for Pod networking.
pub const CNI_PLUGINS: Project =
    Project { name: "cni-plugins", programs: &["bridge", "host-local", "loopback", "portmap", "ptp"] };
/// The command-line client for the CRI.
pub const CRICTL: Project = Project { name: "crictl", programs: &["crictl"] };

/// What Windows nodes need of other projects. Their architecture is `windows-amd64`. A single program is stored under
/// the name of its project.
pub const OF_WINDOWS: [&Project; 4] = [
    &Project {
        name: CONTAINERD.name,
        programs: &["bin/containerd.exe", "bin/containerd-shim-runhcs-v1.exe", "bin/ctr.exe"],
    },
    &Project { name: CNI_PLUGINS.name, programs: &["host-local.exe", "win-overlay.exe"] },
    &FLANNELD,
    &FLANNEL_PLUGIN,
];
const FLANNELD: Project = Project { name: "flanneld", programs: &[] };
const FLANNEL_PLUGIN: Project = Project { name: "flannel", programs: &[] };

const PROJECTS: [&Project; 6] = [&CONTAINERD, &RUNC, &CNI_PLUGINS, &CRICTL, &FLANNELD, &FLANNEL_PLUGIN];

/// Images that have to be pinned: their signatures do not cover the version, and their programs do not state
/// it reliably.
pub const IMAGES: [&str; 2] = ["coredns", "etcd"];
/// The architecture of an image's pin. One digest covers the image for all architectures.
pub const ANY_ARCHITECTURE: &str = "any";

/// The version of each project that is fetched, with its digest.
#[derive(Clone, Debug)]
pub struct Pins(Vec<Pin>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Pin {
    project: String,
    version: String,
    architecture: String,
    sha256: String,
    /// Whether the user has given the pin.
    is_given: bool,
}

/// An invalid line in a list of pins.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not \"PROJECT VERSION ARCHITECTURE SHA256\", with one of the projects {}", names())]
pub struct BadPin {
    pub line: usize,
}

fn names() -> String {
    [PROJECTS.map(|project| project.name).as_slice(), &IMAGES].concat().join(", ")
}

impl Default for Pins {
    /// The pins that are built into this release.
    fn default() -> Self {
        Self::parse(pins::TABLE).unwrap_or(Self(Vec::new()))
    }
}

impl Pins {
    fn parse(text: &str) -> Result<Self, BadPin> {
        let lines = text.lines().enumerate().map(|(number, line)| (number + 1, line.trim()));
        let lines = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        lines.map(|(line, text)| Pin::parse(text).ok_or(BadPin { line })).collect::<Result<_, _>>().map(Self)
    }

    /// Adds the pins in a text. They take precedence over the existing ones.
    pub fn with(self, text: &str) -> Result<Self, BadPin> {
        let mut pins = Self::parse(text)?;
        pins.0.iter_mut().for_each(|pin| pin.is_given = true);
        pins.0.extend(self.0);
        Ok(pins)
    }

    fn find(&self, project: &Project, architecture: &str) -> Option<&Pin> {
        self.0.iter().find(|pin| pin.project == project.name && pin.architecture == architecture)
    }

    /// The pinned version of a project, and whether the user has given the pin.
    pub fn version(&self, project: &Project, architecture: &str) -> Option<(&str, bool)> {
        self.find(project, architecture).map(|pin| (pin.version.as_str(), pin.is_given))
    }

    /// The pinned SHA-256 of the image with this tag, if there is one.
    pub(crate) fn image(&self, name: &str, tag: &str) -> Option<&str> {
        let version = tag.trim_start_matches('v');
        let is_it = |pin: &&Pin| {
            pin.project == name && pin.version == version && pin.architecture == ANY_ARCHITECTURE
        };
        self.0.iter().find(is_it).map(|pin| pin.sha256.as_str())
    }
}

impl Pin {
    fn parse(line: &str) -> Option<Self> {
        let [project, version, architecture, sha256] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            return None;
        };
        let sha256 = sha256.trim_start_matches("sha256:").to_lowercase();
        let is_plain = |text: &str| text.chars().all(|c| c.is_ascii_alphanumeric() || ".-+".contains(c));
        let is_digest = sha256.len() == 64 && sha256.chars().all(|c| c.is_ascii_hexdigit());
        let is_known = PROJECTS.iter().any(|known| known.name == project) || IMAGES.contains(&project);
        let version = version.trim_start_matches('v');
        (is_known && is_digest && is_plain(version) && is_plain(architecture)).then(|| Self {
            project: project.to_owned(),
            version: version.to_owned(),
            architecture: architecture.to_owned(),
            sha256,
            is_given: false,
        })
    }
}

/// Fetches the programs of a project.
pub async fn fetch(
    source: &Source<'_>,
    store: &Path,
    project: &Project,
    pins: &Pins,
    architecture: &str,
) -> Result<Vec<KnownFile>, DownloadError> {
    let pin = pins.find(project, architecture).ok_or_else(|| project.not_published(architecture))?;
    fetch_known(source, store, project, (&pin.version, &pin.sha256), architecture).await
}

/// Fetches the programs of a version whose download has this SHA-256.
pub(crate) async fn fetch_known(
    source: &Source<'_>,
    store: &Path,
    project: &Project,
    (version, sha256): (&str, &str),
    architecture: &str,
) -> Result<Vec<KnownFile>, DownloadError> {
    let url = source.mirrors.place(&project.url(version, architecture)?);
    let directory = store.join(project.name).join(version).join(architecture);
    let programs = directory.join("programs");
    let file = match project.programs {
        [] => programs.join(project.name),
        _ => directory.join("archive"),
    };
    let wanted = FileRequest {
        what: project.name,
        url: &url,
        sha256: Some(sha256),
        largest: LARGEST,
        authorization: None,
    };
    source.save(&wanted, &file).await?;
    if project.programs.is_empty() {
        make_executable(&file)?;
        return Ok(vec![KnownFile { path: file, sha256: sha256.to_owned() }]);
    }
    let further = FURTHER_CNI_PLUGINS.into_iter().filter(|_| project.name == CNI_PLUGINS.name);
    let names: Vec<&str> = project.programs.iter().copied().chain(further).collect();
    let found = unpack(&file, &names, &programs).await?;
    match project.programs.iter().find(|wanted| found.iter().all(|(found, _)| found != *wanted)) {
        Some(missing) => Err(DownloadError::Form { url, reason: format!("it has no {missing}") }),
        None => Ok(found.into_iter().map(|(_, file)| file).collect()),
    }
}

#[cfg(test)]
mod tests {
    use cluster::release::Release;

    use super::*;

    #[test]
    fn every_project_is_pinned_for_the_usual_machines() {
        for project in [&CONTAINERD, &RUNC, &CNI_PLUGINS, &CRICTL] {
            for architecture in ["amd64", "arm64"] {
                assert!(
                    Pins::default().find(project, architecture).is_some(),
                    "{} {architecture}",
                    project.name
                );
            }
            assert_eq!(Pins::default().find(project, "sparc"), None);
        }
    }

    #[test]
    fn everything_for_windows_is_pinned() {
        let pins = Pins::default();
        let versions =
            OF_WINDOWS.map(|project| pins.find(project, "windows-amd64").unwrap().version.as_str());
        assert_eq!(versions, ["2.3.4", "1.9.1", "0.28.9", "1.9.1-flannel3"]);
    }

    #[test]
    fn the_images_of_every_release_are_pinned() {
        let pins = Pins::default();
        for release in Release::all().iter().filter(|release| !release.is_candidate()) {
            assert!(pins.image("coredns", release.coredns).is_some(), "{}", release.coredns);
            for minor in 0..=release.version.minor {
                let etcd = release.etcd_for(&format!("v1.{minor}.0"));
                assert!(pins.image("etcd", etcd).is_some(), "{etcd}");
            }
        }
        assert_eq!(pins.image("etcd", "3.6.4-0"), None);
    }

    #[test]
    fn other_versions_take_the_place_of_the_usual_ones() {
        let digest = "0123456789abcdef".repeat(4);
        let text = format!("\u{feff}# ours\r\n\r\nrunc\tv1.5.0  amd64 SHA256:{}\r\n", digest.to_uppercase());
        let text = text.replace("SHA256:", "sha256:").trim_start_matches('\u{feff}').to_owned();
        let pins = Pins::default().with(&text).unwrap();
        let runc = pins.find(&RUNC, "amd64").unwrap();
        assert_eq!((runc.version.as_str(), runc.sha256.as_str()), ("1.5.0", digest.as_str()));
        assert_eq!(pins.find(&RUNC, "arm64"), Pins::default().find(&RUNC, "arm64"));
        for bad in
            ["runc 1.5.0 amd64", "runk 1.5.0 amd64 {digest}", "runc ../1 amd64 {digest}", "runc 1 amd64 12"]
        {
            let text = format!("# ours\n{}", bad.replace("{digest}", &digest));
            assert_eq!(Pins::default().with(&text).unwrap_err(), BadPin { line: 2 }, "{bad}");
        }
    }
}
