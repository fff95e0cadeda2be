//! Chooses and downloads containerd: for a bundle of Kubernetes, or into a bundle of its own for `node runtime upgrade`.

use std::path::{Path, PathBuf};

use bundle::{Content, ROOT, Source};
use downloads::pinned::{self, CONTAINERD, RUNC};
use downloads::{ContainerdChoice, DownloadError, KnownFile, VerifiedContainerd, fetch_containerd};
use host::Diagnostic;
use kubeadm::Event;
use kubeadm::actions::bundled::Pin;
use upstream::containerd::{ContainerdVersion, LONG_TERM};
use upstream::node_files::RUNTIME_DIRECTORY;

use super::downloader::Downloader;
use super::write;
use crate::commands::{Command, Failure};

/// Downloads containerd and runc into a bundle in this machine's cache, and returns its path and digest.
pub fn fetch_runtime(
    command: &Command<'_>,
    choice: ContainerdChoice,
    architecture: &str,
) -> Result<(PathBuf, Pin), Failure> {
    Downloader::run(command, async |downloader| {
        let (store, failed) = (downloader.open_store()?, |e: DownloadError| Failure::of(&e));
        let VerifiedContainerd { version, programs, .. } =
            fetch(downloader, store.root(), choice, architecture).await.map_err(failed)?;
        let runc =
            pinned::fetch(&downloader.source, store.root(), &RUNC, &downloader.pins, architecture).await;
        let content = |KnownFile { path, sha256 }: KnownFile| Content {
            path: format!("{ROOT}{RUNTIME_DIRECTORY}/{}", path.file_name().unwrap_or_default().display()),
            mode: 0o755,
            source: Source::Verified { path, sha256 },
        };
        let contents = programs.into_iter().chain(runc.map_err(failed)?).map(content).collect();
        let path = store.root().join(format!("containerd-{version}-{architecture}.bundle"));
        let digest = write(&path, "", architecture, Ok(contents))?;
        Ok((path, Pin::Digest(digest)))
    })
}

/// Downloads the containerd of a bundle of Kubernetes. If no version is `named`, a pin of the user chooses it.
pub(super) async fn for_bundle(
    downloader: &Downloader<'_>,
    store: &Path,
    named: Option<ContainerdVersion>,
    architecture: &str,
) -> Result<Vec<KnownFile>, Failure> {
    let Downloader { source, pins, .. } = downloader;
    let is_pinned = pins.version(&CONTAINERD, architecture).is_some_and(|(_, is_given)| is_given);
    let fetched = if is_pinned && named.is_none() {
        pinned::fetch(source, store, &CONTAINERD, pins, architecture).await
    } else {
        let choice = named.map_or(ContainerdChoice::AtLeast(LONG_TERM), ContainerdChoice::Exactly);
        fetch(downloader, store, choice, architecture).await.map(|verified| verified.programs)
    };
    fetched.map_err(|e| Failure::of(&e))
}

/// Downloads a release that its provenance verifies, or the user's pin of exactly that release.
async fn fetch(
    downloader: &Downloader<'_>,
    store: &Path,
    choice: ContainerdChoice,
    architecture: &str,
) -> Result<VerifiedContainerd, DownloadError> {
    let Downloader { source, pins, trust, tell, .. } = downloader;
    if let ContainerdChoice::Exactly(version) = choice
        && pins.version(&CONTAINERD, architecture) == Some((&version.to_string(), true))
    {
        let programs = pinned::fetch(source, store, &CONTAINERD, pins, architecture).await?;
        return Ok(VerifiedContainerd { version, programs, refusal_of_newest: None });
    }
    let verified = fetch_containerd(source, trust, store, choice, architecture).await?;
    if let Some(refusal) = &verified.refusal_of_newest {
        downloader.context.tell(Event::warning(earlier_release_warning(refusal, verified.version)));
    }
    tell(&format!("containerd {} is there, built by the project's release workflow", verified.version));
    Ok(verified)
}

fn earlier_release_warning(refusal: &DownloadError, taken: ContainerdVersion) -> String {
    let diagnostic = Diagnostic::of(refusal);
    let help =
        diagnostic.help.as_ref().map(|help| format!(". For the later release: {help}")).unwrap_or_default();
    format!(
        "{}. Kubewright takes containerd {taken}, the newest release that it can verify{help}",
        diagnostic.one_line()
    )
}

#[cfg(test)]
mod tests {
    use downloads::Refusal;

    use super::*;

    #[test]
    fn the_warning_names_both_releases_and_the_way_to_the_later_one() {
        let what = "the provenance of containerd 2.3.99".into();
        let refusal = DownloadError::Unproven { what, source: Refusal::UnknownKey("a log".into()) };
        let warning = earlier_release_warning(&refusal, ContainerdVersion::new(2, 3, 10));
        for part in ["2.3.99 was refused", "takes containerd 2.3.10,", "a newer Kubewright", "--trusted-root"]
        {
            assert_eq!(warning.matches(part).count(), 1, "{part}: {warning}");
        }
    }
}
