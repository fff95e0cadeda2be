//! The errors of targets.

use std::path::PathBuf;

use cluster::kube::FetchError;
use host::diagnostic::ExitStatus;
use host::{Code, Explain, HostError, ShellWord};
use thiserror::Error;

use crate::KeyFault;
use crate::sftp::LOGIN_REFUSED;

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
    #[error(
        "the name of the bucket, {bucket}, stands twice: in the target, and in the address of the server in the credentials"
    )]
    BucketTwice { bucket: String },
    /// The address of an S3 server has the wrong one of `http` and `https`.
    #[error("{server} {}", if *is_tls_wanted { "requires TLS" } else { "does not respond with TLS" })]
    Scheme { server: String, is_tls_wanted: bool },
    #[error("cannot reach {server}{}: {reason}", proxy.as_ref().map(|it| format!(" through the proxy {it}")).unwrap_or_default())]
    Unreachable { server: String, proxy: Option<String>, reason: String },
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
    #[error("{place} does not respond as expected: {reason}")]
    Answer { place: String, reason: String },
    #[error("cannot {action} by SFTP at {login}: {said}")]
    Sftp { login: String, action: &'static str, said: String, is_unattended: bool },
    #[error("{login} has no directory {directory}")]
    NoDirectory {
        login: String,
        directory: String,
        /// The address of a directory with the same name below the user's home directory, if there is one.
        in_home: Option<String>,
    },
    #[error("the directory {0} does not exist")]
    NoLocalDirectory(PathBuf),
    #[error("cannot log in at {login}: {path} {}", match fault {
        KeyFault::Passphrase => "has a passphrase",
        KeyFault::Public => "is a public key",
        KeyFault::Putty => "is a key in the format of PuTTY",
        KeyFault::NoKey => "is not a private SSH key",
        KeyFault::Exposed => "can be read by other users, so ssh ignores it",
    })]
    Key { login: String, path: PathBuf, fault: KeyFault },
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
    pub(crate) fn of_request(server: &str, proxy: Option<&str>, error: FetchError) -> Self {
        let unreachable =
            |reason| Self::Unreachable { server: server.into(), proxy: proxy.map(String::from), reason };
        match error {
            FetchError::Untrusted { reason, .. } => Self::Untrusted { server: server.into(), reason },
            // The TLS library has met the beginning of a plain HTTP response.
            FetchError::Connection { reason, .. }
                if reason.contains("InvalidContentType") && server.starts_with("https:") =>
            {
                Self::Scheme { server: server.into(), is_tls_wanted: false }
            }
            FetchError::Connection { reason, .. } => unreachable(reason),
            other => unreachable(other.to_string()),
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
            Self::Address(_) | Self::NoCredentials | Self::Unusable { .. } | Self::BucketTwice { .. } => {
                "backup.settings"
            }
            Self::Unreachable { .. }
            | Self::Scheme { .. }
            | Self::Untrusted { .. }
            | Self::Incomplete { .. } => "backup.unreachable",
            Self::Refused { .. }
            | Self::Answer { .. }
            | Self::Sftp { .. }
            | Self::NoDirectory { .. }
            | Self::NoLocalDirectory(_)
            | Self::Key { .. } => "backup.refused",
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
            Self::BucketTwice { .. } => "remove the bucket, and any folder, from the address of the server in the credentials".into(),
            Self::Scheme { server, is_tls_wanted: true } => {
                format!("write the server in the credentials as {}", server.replacen("http:", "https:", 1))
            }
            Self::Scheme { server, .. } => {
                format!("if it is a server without TLS, write it in the credentials as {}", server.replacen("https:", "http:", 1))
            }
            Self::Unreachable { proxy: Some(_), .. } => {
                "check the proxy, its user and password, and the address of the server. To reach the server directly, add NO_PROXY=* \
                 to the credentials"
                    .into()
            }
            Self::Unreachable { server, .. } => format!(
                "check the address and the network, then run the command again. Behind a proxy, add {}=http://HOST:PORT to the credentials",
                if server.starts_with("https:") { "HTTPS_PROXY" } else { "HTTP_PROXY" }
            ),
            Self::Incomplete { .. } => "check the network, then run the command again".into(),
            Self::NoDirectory { in_home: Some(address), .. } => {
                format!("the home directory has one of that name; to use it, write the target as {address}")
            }
            Self::NoDirectory { .. } => {
                "create the directory, or correct the target. Its path begins at the root of the server; write \
                 sftp://USER@HOST/~/DIRECTORY for one in the home directory"
                    .into()
            }
            Self::NoLocalDirectory(_) => "mount its disk, or create the directory".into(),
            Self::Key { path, fault, .. } => {
                let path = ShellWord::of(path);
                match fault {
                    KeyFault::Passphrase => format!(
                        "nobody can type a passphrase for a backup, and a timer has no SSH agent. Use a separate key without one, or \
                         remove the passphrase: ssh-keygen -p -N '' -f {path}"
                    ),
                    KeyFault::Public => "name the private key, which usually has the same name without .pub".into(),
                    KeyFault::Putty => "export it from PuTTYgen as an OpenSSH key, and name that file".into(),
                    KeyFault::NoKey => "credentials for SFTP are a private key, as `ssh-keygen` writes it".into(),
                    KeyFault::Exposed => format!("run: chmod 600 {path}"),
                }
            }
            Self::Untrusted { .. } => "if it is the right server, name the certificate of its CA: --trust FILE, or backup.trust".into(),
            Self::Refused { region: Some(region), .. } => format!("add this line to the credentials: AWS_REGION={region}"),
            Self::Refused { status: 301 | 307, .. } => {
                "the bucket is on another server: correct the server in the credentials. For Amazon, name only the region".into()
            }
            Self::Refused { code, .. } if UNKNOWN_CALLER.contains(&code.as_str()) => {
                "the server does not accept the credentials: check the key ID and the secret key".into()
            }
            Self::Refused { code, .. } if code == "ExpiredToken" => "write new credentials into the same file; each run reads it".into(),
            Self::Refused { code, .. } if code == "NoSuchBucket" => "create the bucket, or correct its name".into(),
            Self::Refused { status: 401 | 403, .. } => {
                "check that the credentials may list, get, put and delete objects there, and that the bucket's quota is not used up".into()
            }
            Self::Refused { code, message, .. } if code == "NoSuchKey" || message.contains("API port") => {
                "check that the credentials name the S3 API of the server, without a bucket, and that the object still exists".into()
            }
            Self::Refused { .. } => "check whether the target is full or broken, then run the command again".into(),
            Self::Answer { .. } => "check that the address is that of the right service".into(),
            Self::Sftp { said, is_unattended: true, .. } if said.contains(LOGIN_REFUSED) => {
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
            Self::Host(e) if e.is_too_large() => ExitStatus::Validation,
            Self::Address(_) | Self::NoCredentials | Self::Unusable { .. } | Self::BucketTwice { .. } => {
                ExitStatus::Validation
            }
            Self::Untrusted { .. } => ExitStatus::Trust,
            _ => ExitStatus::General,
        }
    }
}
