//! `bundle create --os windows`: the programs of a Windows node. The node pulls its images, which depend on its version of Windows.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use bundle::windows::{ARCHITECTURE, programs};
use bundle::{Content, ROOT, Source, files_below};

use super::{DIRECTORY, RELEASE, finish, named_version, published, usage};
use crate::cli::names;
use crate::commands::{Command, Failure};

/// The programs that the Kubernetes release team publishes and signs.
const OF_KUBERNETES: [&str; 2] = ["kubelet.exe", "kube-log-runner.exe"];
/// Windows has no permission bits, so all programs get these.
const MODE: u32 = 0o755;

pub(super) fn create(command: &Command<'_>) -> Result<(), Failure> {
    let flags = &command.invocation.flags;
    if let Some(name) = flags
        .typed()
        .find(|name| [names::NETWORK.text(), names::MANIFESTS_OF.text(), names::WITH.text()].contains(name))
    {
        return Err(usage(format!("--{name} cannot be used with --os windows: such a bundle has no images")));
    }
    let (source, named) = (flags.string(names::SOURCE), flags.string(names::KUBERNETES_VERSION));
    let contents = match source.strip_prefix(DIRECTORY) {
        Some(directory) => {
            let contents = files_below(ROOT, &Path::new(directory).join(ROOT));
            if let Ok(contents) = &contents {
                require_programs(directory, contents)?;
            }
            (named_version(named), contents, None)
        }
        None if ["", RELEASE].contains(&source) => {
            let published = published::fetch_for_windows(command, named, &OF_KUBERNETES)?;
            let contents = [downloaded(&published.digests), published.signatures()?].concat();
            require_programs("the download", &contents)?;
            (published.version.clone(), Ok(contents), Some(published))
        }
        None => {
            return Err(usage(format!(
                "--source {source:?} cannot be used with --os windows; choose {RELEASE} or {DIRECTORY}PATH"
            )));
        }
    };
    finish(command, ARCHITECTURE, contents)
}

/// Gives each downloaded program its path in the bundle. `digests` has the SHA-256 with which each was verified.
fn downloaded(digests: &BTreeMap<PathBuf, String>) -> Vec<Content> {
    let content = |program: &str| {
        let (path, sha256) =
            digests.iter().find(|(path, _)| path.file_stem() == Path::new(program).file_stem())?;
        let source = Source::Verified { path: path.clone(), sha256: sha256.clone() };
        Some(Content { path: format!("{ROOT}{program}"), mode: MODE, source })
    };
    programs().filter_map(content).collect()
}

/// Refuses contents with which `node prepare` would fail.
fn require_programs(origin: &str, contents: &[Content]) -> Result<(), Failure> {
    let paths = programs().map(|program| format!("{ROOT}{program}"));
    let missing: Vec<String> =
        paths.filter(|path| contents.iter().all(|content| content.path != *path)).collect();
    if missing.is_empty() { Ok(()) } else { Err(usage(format!("{origin} lacks {}", missing.join(", ")))) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CACHED: [&str; 9] = [
        "containerd.exe",
        "containerd-shim-runhcs-v1.exe",
        "ctr.exe",
        "kubelet.exe",
        "kube-log-runner.exe",
        "flanneld",
        "flannel",
        "host-local.exe",
        "win-overlay.exe",
    ];

    fn packed(names: &[&str]) -> Vec<Content> {
        downloaded(&names.iter().map(|name| (Path::new("/cache").join(name), format!("of {name}"))).collect())
    }

    #[test]
    fn every_download_gets_its_place_and_keeps_its_digest() {
        let contents = packed(&CACHED);
        assert!(require_programs("it", &contents).is_ok());
        for (place, name) in
            [("root/k/flanneld.exe", "flanneld"), ("root/opt/cni/bin/flannel.exe", "flannel")]
        {
            let content = contents.iter().find(|content| content.path == place).unwrap();
            let Source::Verified { path, sha256 } = content.source.clone() else { panic!("{content:?}") };
            assert_eq!((path, sha256), (Path::new("/cache").join(name), format!("of {name}")));
        }
    }

    #[test]
    fn all_missing_programs_are_named() {
        let refused = require_programs("/srv", &packed(&CACHED[2..])).unwrap_err();
        let expected = "/srv lacks root/k/containerd.exe, root/k/containerd-shim-runhcs-v1.exe";
        assert_eq!(refused.diagnostic.message, expected);
    }
}
