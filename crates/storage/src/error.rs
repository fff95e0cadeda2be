//! The errors of targets.

use std::path::PathBuf;

use cluster::kube::FetchError;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError};
use thiserror::Error;

#[derive(Debug, Error)]
pub enum StorageError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// The text is not repeated, because it may have a password.
    #[error("the target of the backups is not valid: {0}")]
    Address(&'static str),
    #[error("an S3 target needs credentials")]
    NoCredentials,
    #[error("{path} cannot be used: {reason}")]
    Unusable { path: PathBuf, reason: String },
    #[error("cannot reach {server}: {reason}")]
    Unreachable { server: String, reason: String },
    #[error("{server} is not trusted: {reason}")]
    Untrusted { server: String, reason: String },
    /// The answer of an S3 server.
    #[error("{place} refuses to {action}: {} ({}status {status})", message.trim_end_matches('.'), if code.is_empty() { String::new() } else { format!("{code}, ") })]
    Refused {
        place: String,
        action: &'static str,
        status: u16,
        code: String,
        message: String,
        /// The bucket's region, if the request has named another one.
        region: Option<String>,
    },
    #[error("{place} does not answer as expected: {reason}")]
    Answer { place: String, reason: String },
    #[error("cannot {action} by SFTP at {login}: {said}")]
    Sftp { login: String, action: &'static str, said: String, is_unattended: bool },
    #[error("{name} has arrived with {size} of {expected} bytes")]
    Incomplete { name: String, size: u64, expected: u64 },
}

/// The codes with which S3 servers reject credentials.
const UNKNOWN_CALLER: [&str; 5] = [
    "InvalidAccessKeyId",
    "SignatureDoesNotMatch",
    "InvalidToken",
    "InvalidSecurity",
    "TokenRefreshRequired",
];

impl StorageError {
    pub(crate) fn of_request(server: &str, error: FetchError) -> Self {
        match error {
            FetchError::Untrusted { reason, .. } => Self::Untrusted { server: server.into(), reason },
            FetchError::Connection { reason, .. } => Self::Unreachable { server: server.into(), reason },
            other => Self::Unreachable { server: server.into(), reason: other.to_string() },
        }
    }

    /// Whether the same request may succeed in a moment.
    pub(crate) fn may_pass(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Incomplete { .. } => true,
            Self::Refused { status, code, .. } => {
                matches!(status, 408 | 429 | 500 | 502 | 503 | 504)
                    || matches!(code.as_str(), "RequestTimeout" | "InternalError" | "SlowDown" | "BadDigest")
            }
            _ => false,
        }
    }
}

impl Explain for StorageError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::Host(_) => return self.inner_code(),
            Self::Address(_) | Self::NoCredentials | Self::Unusable { .. } => "backup.settings",
            Self::Unreachable { .. } | Self::Untrusted { .. } | Self::Incomplete { .. } => {
                "backup.unreachable"
            }
            Self::Refused { .. } | Self::Answer { .. } | Self::Sftp { .. } => "backup.refused",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Host(e) => return e.help(),
            Self::Address(_) => "write it like s3://BUCKET/FOLDER, sftp://USER@HOST/DIRECTORY or exec:/PATH/OF/PROGRAM".into(),
            Self::NoCredentials | Self::Unusable { .. } => {
                "credentials for S3 are a file with the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=..., and for a server \
                 other than Amazon's AWS_ENDPOINT_URL=https://..."
                    .into()
            }
            Self::Unreachable { .. } | Self::Incomplete { .. } => "check the address and the network, then run the command again".into(),
            Self::Untrusted { .. } => "if it is the right server, name the certificate of its CA: --trust FILE, or backup.trust".into(),
            Self::Refused { region: Some(region), .. } => format!("add this line to the credentials: AWS_REGION={region}"),
            Self::Refused { code, .. } if UNKNOWN_CALLER.contains(&code.as_str()) => {
                "the server does not accept the credentials: check the key ID and the secret key".into()
            }
            Self::Refused { code, .. } if code == "ExpiredToken" => "write new credentials into the same file; each run reads it".into(),
            Self::Refused { code, .. } if code == "NoSuchBucket" => "create the bucket, or correct its name".into(),
            Self::Refused { status: 401 | 403, .. } => {
                "check that the credentials may list, get, put and delete objects there, and that the bucket's quota is not used up".into()
            }
            Self::Refused { .. } => "check whether the target is full or broken, then run the command again".into(),
            Self::Answer { .. } => "check that the address is that of the right service".into(),
            Self::Sftp { said, is_unattended: true, .. } if said.contains("Permission denied (") => {
                "a timer has no SSH agent: name a private key without a passphrase that the server accepts, with --credentials FILE \
                 or backup.credentials"
                    .into()
            }
            Self::Sftp { .. } => "check that the directory exists and has room, that the server accepts the key without a question, \
                 and that its host key is known: --trust FILE, or backup.trust"
                .into(),
        })
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Address(_) | Self::NoCredentials | Self::Unusable { .. } => ExitStatus::Validation,
            Self::Untrusted { .. } => ExitStatus::Trust,
            _ => ExitStatus::General,
        }
    }
}
