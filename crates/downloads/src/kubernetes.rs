//! Downloads and verifies the Kubernetes programs.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::Path;

use cluster::api::version::KubernetesVersion;
use cluster::kube::Question;
use serde_json::json;
use sigstore_verify::rekor::entry::LogEntry;

use crate::archive::make_executable;
use crate::concurrency::on_thread;
use crate::evidence::{certificate, form, join, proposed_entry};
use crate::transfer::{beside, sha256, sha256_of};
use crate::trust::{Signer, require_signature};
use crate::version_text::says;
use crate::{DownloadError, Evidence, FileRequest, KnownFile, Refusal, Signed, Source, Trust};

const SERVER: &str = "https://dl.k8s.io/release";
/// The identity that signs the files of a release.
const SIGNER: Signer<'static> = Signer {
    identity: "krel-staging@k8s-releng-prod.iam.gserviceaccount.com",
    issuer: "https://accounts.google.com",
};
/// The one program that contains no version. Its name takes the place of it, so that no other signed file passes for it.
const LOG_RUNNER: &str = "kube-log-runner";
const LARGEST_PROGRAM: u64 = 512 << 20;
const LARGEST_TEXT: u64 = 1 << 20;

/// A program that has been downloaded and checked.
#[derive(Clone, Debug)]
pub struct Program {
    pub file: KnownFile,
    /// `None` if the signature was not checked.
    pub proof: Option<(Evidence, Signed)>,
}

/// Fetches a program such as `kubelet` of a release such as `v1.37.0`. Without `trust`, only its published digest is checked.
/// The architecture of a program for Windows is `windows-amd64`.
pub async fn fetch_program(
    source: &Source<'_>,
    trust: Option<&Trust>,
    store: &Path,
    name: &str,
    (version, architecture): (&str, &str),
) -> Result<Program, DownloadError> {
    let url = source.mirrors.place(&address(name, version, architecture));
    let path = store.join("dl.k8s.io").join(version).join(architecture).join(name);
    let kept = beside(&path, ".evidence");
    if let Some(trust) = trust
        && let Some(program) = proven_before(trust, &path, &kept, (name, version)).await
    {
        return Ok(program);
    }
    // The digest distinguishes a corrupted file from an unsigned one. On its own it proves nothing.
    let published = source.read(&format!("{url}.sha256"), LARGEST_TEXT).await?;
    let published = host::text::lossy(&published).to_lowercase();
    let sha256 = published.split_whitespace().next().unwrap_or_default();
    let wanted = FileRequest {
        what: name,
        url: &url,
        sha256: Some(sha256),
        largest: LARGEST_PROGRAM,
        authorization: None,
    };
    let file = KnownFile { sha256: source.save(&wanted, &path).await?, path };
    make_executable(&file.path)?;
    let Some(trust) = trust else { return Ok(Program { file, proof: None }) };
    let proof = prove(source, trust, &url, &file, (name, version)).await;
    if proof.as_ref().is_err_and(|e| !e.is_passing()) {
        fs::remove_file(&file.path).map_err(|e| DownloadError::file(&file.path, e))?;
    }
    let (evidence, signed) = proof?;
    let text = evidence.to_json().map_err(|source| DownloadError::Unproven { what: url, source })?;
    fs::write(&kept, text).map_err(|e| DownloadError::file(&kept, e))?;
    Ok(Program { file, proof: Some((evidence, signed)) })
}

fn address(name: &str, version: &str, architecture: &str) -> String {
    let (system, processor) = architecture.split_once('-').unwrap_or(("linux", architecture));
    format!("{SERVER}/{version}/bin/{system}/{processor}/{name}")
}

/// The text that a program of this release contains.
fn mark<'a>(name: &str, version: &'a str) -> &'a str {
    if name.trim_end_matches(".exe") == LOG_RUNNER { LOG_RUNNER } else { version }
}

/// Verifies evidence against a program, and that the program is of this release, which signatures do not cover.
pub fn proven_program(
    trust: &Trust,
    evidence: &Evidence,
    content: &[u8],
    (name, version): (&str, &str),
) -> Result<Signed, Refusal> {
    let signed = signed_program(trust, evidence, &sha256(content))?;
    if says(content, mark(name, version)).map_err(form)? {
        Ok(signed)
    } else {
        Err(Refusal::Release { wanted: format!("Kubernetes {version}") })
    }
}

/// Verifies evidence against a program's SHA-256, without checking the release.
fn signed_program(trust: &Trust, evidence: &Evidence, sha256: &str) -> Result<Signed, Refusal> {
    Ok(Signed { at: trust.check(&evidence.bundle, sha256, SIGNER)? })
}

/// The cached program, if its stored evidence is still valid.
async fn proven_before(trust: &Trust, path: &Path, kept: &Path, wanted: (&str, &str)) -> Option<Program> {
    let evidence = Evidence::from_json(&fs::read(kept).ok()?).ok()?;
    let file = KnownFile { path: path.to_owned(), sha256: sha256_of(path).await.ok()? };
    let signed = signed_program(trust, &evidence, &file.sha256).ok()?;
    is_of_release(path, wanted).await.ok()?.then_some(Program { file, proof: Some((evidence, signed)) })
}

async fn is_of_release(path: &Path, (name, version): (&str, &str)) -> Result<bool, DownloadError> {
    let file = File::open(path);
    let mark = mark(name, version).to_owned();
    on_thread(move || says(file?, &mark)).await.map_err(|e| DownloadError::file(path, e))
}

/// The newest patch release of a minor version such as `1.37`. Fails if the server names an older one than
/// this program knows, because the server is then withholding releases.
pub async fn newest_patch(source: &Source<'_>, minor: &str) -> Result<String, DownloadError> {
    let url = source.mirrors.place(&format!("{SERVER}/stable-{minor}.txt"));
    let text = source.read(&url, LARGEST_TEXT).await?;
    let named = host::text::lossy(&text).trim().to_owned();
    match newer(minor, &named) {
        Some(known) => Err(DownloadError::Outdated { url, named, known: format!("v{known}") }),
        None => Ok(named),
    }
}

/// No server may name an earlier patch release as the newest. These do not move with upstream: a mirror that has worked
/// must go on working.
const OLDEST_NEWEST: [KubernetesVersion; 3] =
    [KubernetesVersion::new(1, 34, 4), KubernetesVersion::new(1, 35, 4), KubernetesVersion::new(1, 36, 3)];

/// A release of a minor version that is newer than `named`, and that every server has.
fn newer(minor: &str, named: &str) -> Option<KubernetesVersion> {
    let named: KubernetesVersion = named.parse().ok()?;
    let is_it = |version: &KubernetesVersion| format!("{}.{}", version.major, version.minor) == minor;
    let first = format!("{minor}.0").parse().ok();
    OLDEST_NEWEST.into_iter().find(is_it).or(first).filter(|known| named.is_older_than(known))
}

/// Verifies that the release team signed a program, and that the program has this version, which signatures
/// do not cover.
async fn prove(
    source: &Source<'_>,
    trust: &Trust,
    url: &str,
    file: &KnownFile,
    (name, version): (&str, &str),
) -> Result<(Evidence, Signed), DownloadError> {
    let unproven = |source| DownloadError::Unproven { what: url.to_owned(), source };
    let published = async |suffix: &str| match source.read(&format!("{url}{suffix}"), LARGEST_TEXT).await {
        Err(e) if e.is_missing() => Err(unproven(Refusal::Unsigned)),
        other => other,
    };
    let signature = String::from_utf8(published(".sig").await?).map_err(|e| unproven(form(e)))?;
    let certificate = certificate(&published(".cert").await?).map_err(unproven)?;
    // Check the signature locally first, because the log rejects a bad one without saying why.
    require_signature(&signature, &certificate, &file.sha256).map_err(unproven)?;
    let log = source.mirrors.place(&format!("{}/api/v1/log/entries/retrieve", trust.log));
    let entries = json!({ "entries": [proposed_entry(&file.sha256, &signature, &certificate)] });
    let question = Question { json: Some(entries.to_string()), ..Question::get(&log) };
    let answer = match source.answer(&question, LARGEST_TEXT).await {
        Err(DownloadError::Status { status: 400, .. }) => {
            return Err(unproven(Refusal::Log("it rejects the signature".into())));
        }
        other => other?,
    };
    let found: Vec<BTreeMap<String, LogEntry>> =
        serde_json::from_slice(&answer).map_err(|e| unproven(form(e)))?;
    let mut refused = Refusal::Log("it has no such entry".into());
    for entry in found.iter().flat_map(BTreeMap::values) {
        let evidence =
            Evidence { bundle: join(&signature, &certificate, entry).map_err(unproven)?, image: None };
        match signed_program(trust, &evidence, &file.sha256) {
            Ok(signed) => {
                return if is_of_release(&file.path, (name, version)).await? {
                    Ok((evidence, signed))
                } else {
                    Err(unproven(Refusal::Release { wanted: format!("Kubernetes {version}") }))
                };
            }
            Err(e) => refused = e,
        }
    }
    Err(unproven(refused))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_for_windows_are_in_a_directory_of_their_own() {
        let linux = "https://dl.k8s.io/release/v1.37.0/bin/linux/arm64/kubelet";
        assert_eq!(address("kubelet", "v1.37.0", "arm64"), linux);
        let windows = "https://dl.k8s.io/release/v1.37.0/bin/windows/amd64/kubelet.exe";
        assert_eq!(address("kubelet.exe", "v1.37.0", "windows-amd64"), windows);
    }

    #[test]
    fn only_the_log_runner_need_not_contain_the_version() {
        let content = b"k8s.io/component-base/logs/kube-log-runner/kube-log-runner.go".as_slice();
        assert!(says(content, mark("kube-log-runner.exe", "v1.37.0")).unwrap());
        assert!(!says(content, mark("kubelet.exe", "v1.37.0")).unwrap());
        assert!(!says(b"kubectl v1.37.0".as_slice(), mark("kube-log-runner.exe", "v1.37.0")).unwrap());
    }
}
