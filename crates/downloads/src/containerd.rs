//! Downloads containerd, and verifies it by the provenance that its release workflow has signed.

use std::path::Path;

use sigstore_verify::types::intoto::Statement;
use sigstore_verify::types::{Bundle, SignatureContent};
use upstream::containerd::ContainerdVersion;

use crate::evidence::form;
use crate::pinned::{self, CONTAINERD};
use crate::trust::Signer;
use crate::{DownloadError, KnownFile, Refusal, Source, Trust};

const REPOSITORY: &str = "https://github.com/containerd/containerd";
/// The OIDC issuer that vouches for workflows of GitHub Actions.
const GITHUB_ACTIONS: &str = "https://token.actions.githubusercontent.com";
const PROVENANCE_TYPE: &str = "https://slsa.dev/provenance/v1";
const LARGEST_PROVENANCE: u64 = 1 << 20;
/// At most this many later patch releases are looked for.
const MOST_LATER_RELEASES: u64 = 100;

/// The release of containerd to download.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContainerdChoice {
    Exactly(ContainerdVersion),
    /// This release, or the newest later patch release of its line whose provenance verifies.
    AtLeast(ContainerdVersion),
}

/// A release of containerd that has been downloaded and verified.
#[derive(Debug)]
pub struct VerifiedContainerd {
    pub version: ContainerdVersion,
    pub programs: Vec<KnownFile>,
    /// Why the newest release was not taken, if this is an earlier one.
    pub refusal_of_newest: Option<DownloadError>,
}

/// Fetches containerd. The provenance is verified first, and names the digest that the archive must have.
pub async fn fetch_containerd(
    source: &Source<'_>,
    trust: &Trust,
    store: &Path,
    choice: ContainerdChoice,
    architecture: &str,
) -> Result<VerifiedContainerd, DownloadError> {
    let (first, later_count) = match choice {
        ContainerdChoice::Exactly(version) => (version, 0),
        ContainerdChoice::AtLeast(version) => (version, MOST_LATER_RELEASES),
    };
    let provenance = read_provenance(source, first).await.map_err(|error| match error {
        DownloadError::TooLarge { .. } => error,
        error => DownloadError::NoProvenance { version: first, source: Box::new(error) },
    })?;
    let mut chosen = verify_release(trust, first, &provenance, architecture).map(|sha256| (first, sha256));
    let mut refusal_of_newest = None;
    // The project publishes no list of releases that a mirror would have, so each next patch release is asked for until one
    // is missing.
    for distance in 1..=later_count {
        let next = ContainerdVersion { patch: first.patch.saturating_add(distance), ..first };
        let verified = match read_provenance(source, next).await {
            Ok(provenance) => verify_release(trust, next, &provenance, architecture),
            Err(error @ DownloadError::TooLarge { .. }) => Err(error),
            // Some mirrors answer with 403 for a file that they lack.
            Err(error @ DownloadError::Status { .. }) if !error.is_passing() => break,
            Err(error) => return Err(error),
        };
        match verified {
            Ok(sha256) => (chosen, refusal_of_newest) = (Ok((next, sha256)), None),
            Err(error) => refusal_of_newest = Some(error),
        }
    }
    let (version, sha256) = chosen?;
    let programs =
        pinned::fetch_known(source, store, &CONTAINERD, (&version.to_string(), &sha256), architecture)
            .await?;
    Ok(VerifiedContainerd { version, programs, refusal_of_newest })
}

async fn read_provenance(source: &Source<'_>, version: ContainerdVersion) -> Result<Vec<u8>, DownloadError> {
    let url =
        format!("{REPOSITORY}/releases/download/v{version}/containerd-{version}-attestation.intoto.jsonl");
    source.read(&source.mirrors.place(&url), LARGEST_PROVENANCE).await
}

/// Verifies the provenance of a release, and returns the SHA-256 of its archive for an architecture.
fn verify_release(
    trust: &Trust,
    version: ContainerdVersion,
    provenance: &[u8],
    architecture: &str,
) -> Result<String, DownloadError> {
    let url = CONTAINERD.url(&version.to_string(), architecture)?;
    let archive = url.rsplit('/').next().unwrap_or_default();
    let workflow = format!("{REPOSITORY}/.github/workflows/release.yml@refs/tags/v{version}");
    let what = format!("the provenance of containerd {version}");
    verify_provenance(trust, provenance, archive, &workflow)
        .map_err(|source| DownloadError::Unproven { what, source })?
        .ok_or_else(|| DownloadError::NotPublished {
            what: "containerd",
            architecture: architecture.to_owned(),
        })
}

/// Verifies that a workflow of GitHub Actions has signed a provenance, and returns the SHA-256 that it states for `file`, if it
/// names that file. The text has one Sigstore bundle in each line.
fn verify_provenance(
    trust: &Trust,
    text: &[u8],
    file: &str,
    workflow: &str,
) -> Result<Option<String>, Refusal> {
    let mut is_signed = false;
    for bundle in serde_json::Deserializer::from_slice(text).into_iter::<Bundle>() {
        let bundle = bundle.map_err(form)?;
        let SignatureContent::DsseEnvelope(envelope) = &bundle.content else {
            return Err(form("it contains no statement"));
        };
        let statement: Statement = serde_json::from_slice(envelope.payload.as_bytes()).map_err(form)?;
        if statement.predicate_type != PROVENANCE_TYPE {
            return Err(form(format!("its statement is of the type {}", statement.predicate_type)));
        }
        let wanted = statement.subject.iter().find(|subject| subject.name == file);
        let digest = wanted.or(statement.subject.first()).and_then(|subject| subject.digest.sha256.as_ref());
        let sha256 = digest.ok_or_else(|| form("its statement names no SHA-256"))?.to_hex();
        trust.check(&bundle, &sha256, Signer { identity: workflow, issuer: GITHUB_ACTIONS })?;
        if wanted.is_some() {
            return Ok(Some(sha256));
        }
        is_signed = true;
    }
    if is_signed { Ok(None) } else { Err(Refusal::Unsigned) }
}
