//! Why the key of a package repository cannot be used, and how an administrator replaces it.

use std::path::{Path, PathBuf};

use host::diagnostic::ExitStatus;
use host::packages::{PackageAction, PackageManager};
use host::{Code, Explain, HostError, ShellWord};
use thiserror::Error;

/// The file into which the advice downloads a key.
const DOWNLOADED: &str = "Release.key";
/// Where the advice puts a key that has no file of its own yet.
const OWN_KEYRING: &str = "/etc/apt/keyrings/kubernetes-release.asc";

/// Why the key of a package repository cannot be used.
#[derive(Debug, Error)]
#[error("{trouble}")]
pub struct KeyError {
    pub(super) trouble: KeyTrouble,
    pub(super) place: KeyPlace,
    /// Where the repository publishes its key.
    pub(super) address: String,
    /// The file that names the repository.
    pub(super) source_file: PathBuf,
    /// What the package manager has said.
    pub(super) source: Option<HostError>,
}

#[derive(Debug, Error)]
pub(super) enum KeyTrouble {
    #[error(
        "the key of the Kubernetes repository expired on {day}, and no renewed copy was found there, or in a later minor version"
    )]
    NotRenewed { day: String },
    #[error(
        "the key of the Kubernetes repository expired on {day}, and apt rejects the repository with the published copy too"
    )]
    Rejected { day: String },
    #[error(
        "the key of the Kubernetes repository expired on {day}, and cannot be renewed: {reason}. Its fingerprint is {fingerprint}"
    )]
    NotRenewable { day: String, fingerprint: String, reason: String },
    #[error("the Kubernetes repository publishes another key, {published}; this host trusts only {trusted}")]
    OtherKey { published: String, trusted: String },
    #[error("the key of the package source {address} expired on {day}")]
    OfOtherSource { day: String, address: String },
}

/// Where a host keeps the key of a source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum KeyPlace {
    /// A keyring of apt with no other key.
    Own(PathBuf),
    /// A keyring of apt with other keys, or a source file.
    Shared,
    /// The database of rpm, with the name of the key's package, and the file from which dnf imports the key.
    Rpm { package: Option<String>, file: Option<PathBuf> },
}

impl KeyError {
    /// Whether the repository has a key that nobody has accepted.
    pub(super) fn is_other_key(&self) -> bool {
        matches!(self.trouble, KeyTrouble::OtherKey { .. })
    }

    /// Whether the key is that of the Kubernetes repository.
    pub(super) fn is_of_kubernetes(&self) -> bool {
        !matches!(self.trouble, KeyTrouble::OfOtherSource { .. })
    }

    /// apt may have a proxy that curl does not know. It would continue an existing file.
    fn download(&self) -> String {
        if matches!(self.place, KeyPlace::Rpm { .. }) {
            return format!("curl -fsSLo {DOWNLOADED} {}", ShellWord::new(&self.address));
        }
        let fetch = PackageManager::Apt
            .invocation(PackageAction::Fetch { url: &self.address, to: Path::new(DOWNLOADED) });
        let words = [&fetch.program].into_iter().chain(&fetch.arguments).map(String::as_str);
        format!("rm -f {DOWNLOADED} && {}", ShellWord::line(words))
    }

    /// How to put the repository's key in the place of the host's. No command needs gpg, which many hosts lack.
    fn replacement(&self) -> String {
        let before = match self.place {
            KeyPlace::Shared => {
                format!("set Signed-By to {OWN_KEYRING} in {}, and ", self.source_file.display())
            }
            _ => String::new(),
        };
        let copy = |file: &PathBuf| format!("install -D -m 644 {DOWNLOADED} {}", ShellWord::of(file));
        let commands: Vec<String> = match &self.place {
            KeyPlace::Own(file) if file.extension().is_some_and(|extension| extension == "asc") => {
                vec![copy(file)]
            }
            KeyPlace::Own(file) => {
                vec![format!("grep -v '[:-]\\|^=' {DOWNLOADED} | base64 -di >{}", ShellWord::of(file))]
            }
            KeyPlace::Shared => vec![copy(&OWN_KEYRING.into())],
            KeyPlace::Rpm { package, file } => {
                let erase = package.iter().map(|package| format!("rpm --erase --allmatches {package}"));
                file.iter().map(copy).chain(erase).chain([format!("rpm --import {DOWNLOADED}")]).collect()
            }
        };
        let commands = commands.join(" && ");
        if self.address.starts_with("https://") {
            format!("{before}run: {} && {commands}", self.download())
        } else {
            format!("get the key as {DOWNLOADED} in a way that you trust, {before}then run: {commands}")
        }
    }
}

impl Explain for KeyError {
    fn code(&self) -> Code {
        Code("packages.key")
    }

    fn help(&self) -> Option<String> {
        let file = self.source_file.display();
        Some(match self.trouble {
            KeyTrouble::NotRenewed { .. } | KeyTrouble::Rejected { .. } => format!(
                "run the command again when {}, or that file of a later minor version, has a valid copy; on a mirror, add the \
                 file of the newest minor version. Until then, you can upgrade from a bundle, and patch with the source disabled \
                 in {file}",
                self.address
            ),
            KeyTrouble::NotRenewable { .. } => format!(
                "the newest minor version gets a renewed copy first. To renew the key yourself, {}",
                self.replacement()
            ),
            KeyTrouble::OtherKey { .. } => format!(
                "compare the fingerprint with the one that the repository's owner has announced. To accept the key, {}",
                self.replacement()
            ),
            KeyTrouble::OfOtherSource { .. } => {
                format!("get the renewed key from the owner of that source, or disable the source in {file}")
            }
        })
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Preflight
    }
}
