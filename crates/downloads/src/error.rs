//! Errors of downloads.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::kube::{Answer, FetchError};
use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use http::{HeaderMap, header};
use jiff::fmt::rfc2822;
use upstream::containerd::ContainerdVersion;

use crate::Refusal;

/// Why a download failed or was refused.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    /// The server was not reached.
    #[error(transparent)]
    Unreachable(#[from] FetchError),
    /// The server returned a failure status.
    #[error("{url} cannot be downloaded: the server answers with status {status}")]
    Status {
        url: String,
        status: u16,
        /// The delay from the `Retry-After` header.
        retry_after: Option<Duration>,
    },
    /// The connection broke repeatedly.
    #[error("the download of {url} was interrupted: {reason}")]
    Broken { url: String, reason: String },
    /// The transfer is too slow.
    #[error("the download of {url} was given up: the server sends next to nothing")]
    Slow { url: String },
    /// The file exceeds the size limit for its kind.
    #[error("{url} was refused: it has more than {largest} bytes")]
    TooLarge { url: String, largest: u64 },
    /// The file does not have the expected digest.
    #[error("{url} was refused: its SHA-256 is {found}, not {expected}")]
    Content { url: String, expected: String, found: String },
    /// The content is malformed.
    #[error("{url} was refused: {reason}")]
    Form { url: String, reason: String },
    /// The server names an old release as the newest.
    #[error("{url} was refused: it says that {named} is the newest release, but there is {known}")]
    Outdated { url: String, named: String, known: String },
    /// The signature is missing or invalid.
    #[error("{what} was refused")]
    Unproven { what: String, source: Refusal },
    /// The provenance of a containerd release cannot be downloaded, so the release cannot be verified.
    #[error("the provenance of containerd {version} cannot be downloaded")]
    NoProvenance { version: ContainerdVersion, source: Box<DownloadError> },
    /// The project publishes nothing for this architecture.
    #[error("there is no {what} for {architecture}")]
    NotPublished { what: &'static str, architecture: String },
    /// The cache cannot be used.
    #[error("{path} cannot be read or written")]
    File { path: PathBuf, source: io::Error },
}

impl DownloadError {
    pub(crate) fn file(path: &Path, source: io::Error) -> Self {
        Self::File { path: path.to_owned(), source }
    }

    pub(crate) fn status(answer: &Answer) -> Self {
        let (url, status) = (answer.url.clone(), answer.status.as_u16());
        Self::Status { url, status, retry_after: retry_after(&answer.headers) }
    }

    /// Whether the error is transient, so that a retry may succeed.
    pub fn is_passing(&self) -> bool {
        match self {
            Self::Broken { .. } | Self::Slow { .. } => true,
            Self::Unreachable(e) => {
                matches!(
                    e,
                    FetchError::Connection { .. } | FetchError::TimedOut { .. } | FetchError::Status { .. }
                )
            }
            Self::Status { status, .. } => matches!(status, 429 | 500..),
            _ => false,
        }
    }

    /// Whether the server asks for a valid token.
    pub(crate) fn is_unauthorized(&self) -> bool {
        matches!(self, Self::Status { status: 401, .. })
    }

    /// Whether the server has no such file.
    pub(crate) fn is_missing(&self) -> bool {
        matches!(self, Self::Status { status: 404, .. })
    }

    /// Whether the project's servers cannot be reached at all, so that something else has to be tried.
    pub fn is_offline(&self) -> bool {
        matches!(self, Self::Unreachable(FetchError::Connection { .. } | FetchError::TimedOut { .. }))
    }
}

/// Parses `Retry-After`: seconds, or a date, which is compared with the server's own `Date` header.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = |name| headers.get(name)?.to_str().ok().map(str::trim);
    let wanted = text(header::RETRY_AFTER)?;
    if let Ok(seconds) = wanted.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let date = |text: &str| rfc2822::parse(text).ok().map(|date| date.timestamp());
    // A date in the past means no delay.
    Some(date(wanted)?.duration_since(date(text(header::DATE)?)?).try_into().unwrap_or_default())
}

impl Explain for DownloadError {
    fn code(&self) -> Code {
        Code(match self {
            Self::NoProvenance { source, .. } => source.code().0,
            Self::Status { .. } if self.is_passing() => "download.interrupted",
            Self::Unreachable(_) | Self::Broken { .. } | Self::Slow { .. } => "download.interrupted",
            Self::Status { .. } | Self::NotPublished { .. } => "download.missing",
            Self::TooLarge { .. }
            | Self::Content { .. }
            | Self::Form { .. }
            | Self::Outdated { .. }
            | Self::Unproven { .. } => "download.refused",
            Self::File { .. } => "download.cache",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::NoProvenance { source, .. } if source.is_passing() => source.help()?,
            Self::NoProvenance { .. } => {
                "check that containerd has released this version, and that your mirror has its file ending in -attestation.intoto.jsonl. Or name the version and its digest in a file for --pins".into()
            }
            Self::Unreachable(e) => e.help().unwrap_or_else(|| {
                "check the network and HTTPS_PROXY, or name a server that this machine reaches: --mirror https://MIRROR".into()
            }),
            Self::Broken { .. } | Self::Slow { .. } => "run the same command again: it resumes where it stopped".into(),
            Self::Status { retry_after: Some(pause), .. } if self.is_passing() => format!(
                "the server asks for a pause of {} s; run the same command again after that, or name another server: --mirror \
                 https://MIRROR",
                pause.as_secs()
            ),
            Self::Status { .. } if self.is_passing() => {
                "the server is overloaded or out of order; run the same command again later, or name another server: --mirror https://MIRROR".into()
            }
            Self::Status { .. } => "check the version, and the mirror if one is set".into(),
            Self::Unproven { source, .. } => return source.help(),
            Self::TooLarge { .. } | Self::Content { .. } | Self::Form { .. } => {
                "nothing of it was kept; try another network or mirror, and tell the operator of the mirror".into()
            }
            Self::Outdated { named, .. } => format!(
                "try another network or mirror, and tell the operator of the mirror; to install the old release all the same, add \
                 --kubernetes-version {named}"
            ),
            Self::NotPublished { .. } => "compile it: --source modules".into(),
            Self::File { .. } => return None,
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::TooLarge { .. }
            | Self::Content { .. }
            | Self::Form { .. }
            | Self::Outdated { .. }
            | Self::Unproven { .. } => ExitStatus::Trust,
            _ => ExitStatus::General,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_say_in_seconds_or_by_a_date_how_long_they_want_to_be_left_alone() {
        let check = |headers: &[(header::HeaderName, &str)], expected: Option<u64>| {
            let headers =
                headers.iter().map(|(name, value)| (name.clone(), value.parse().unwrap())).collect();
            assert_eq!(retry_after(&headers), expected.map(Duration::from_secs), "{headers:?}");
        };
        let date = (header::DATE, "Tue, 22 Dec 2026 06:59:30 GMT");
        check(&[], None);
        check(&[(header::RETRY_AFTER, "30")], Some(30));
        check(&[(header::RETRY_AFTER, "soon")], None);
        check(&[date.clone(), (header::RETRY_AFTER, "Tue, 22 Dec 2026 07:00:00 GMT")], Some(30));
        check(&[date, (header::RETRY_AFTER, "Tue, 22 Dec 2026 06:00:00 GMT")], Some(0));
        check(&[(header::RETRY_AFTER, "Tue, 22 Dec 2026 07:00:00 GMT")], None);
    }
}
