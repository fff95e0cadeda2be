//! How users write where a target is.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use crate::StorageError;

/// Where a target is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Address {
    /// `s3://BUCKET/FOLDER`.
    S3 {
        bucket: String,
        /// Empty, or with a slash at its end.
        prefix: String,
    },
    /// `sftp://USER@HOST:PORT/DIRECTORY`. `/~/` stands for the user's home directory.
    Sftp {
        /// The destination argument of `sftp`.
        login: String,
        port: Option<u16>,
        directory: String,
    },
    /// `exec:PATH`.
    Program(PathBuf),
    /// An absolute path on this machine.
    Directory(PathBuf),
}

impl FromStr for Address {
    type Err = StorageError;

    fn from_str(text: &str) -> Result<Self, StorageError> {
        if text.starts_with('/') && !text.contains(char::is_control) {
            return Ok(Self::Directory(Path::new(text).components().collect()));
        }
        let parsed = match text.trim().split_once(':').filter(|_| !text.trim().contains(char::is_control)) {
            Some((scheme, rest)) => match (scheme.to_lowercase().as_str(), rest.strip_prefix("//")) {
                ("s3", Some(rest)) => s3(rest),
                ("sftp", Some(rest)) => sftp(rest),
                ("exec", path) => program(path.unwrap_or(rest)),
                _ => Err(FORMS),
            },
            None => Err(FORMS),
        };
        parsed.map_err(StorageError::Address)
    }
}

const FORMS: &str = "it does not begin with s3://, sftp://, exec: or /";
const PASSWORD: &str = "a password cannot stand in it; name a file with credentials instead";

fn s3(text: &str) -> Result<Address, &'static str> {
    let (bucket, folder) = text.split_once('/').unwrap_or((text, ""));
    if text.contains('@') && bucket.contains([':', '@']) {
        return Err(PASSWORD);
    }
    if bucket.is_empty() || !bucket.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c)) {
        return Err(
            "the name of the bucket must follow s3://; the server belongs into the credentials, as AWS_ENDPOINT_URL",
        );
    }
    let parts = folder.split('/').filter(|part| !part.is_empty());
    if parts.clone().any(|part| matches!(part, "." | "..")) {
        return Err("a folder of a bucket cannot be called . or ..");
    }
    Ok(Address::S3 { bucket: bucket.into(), prefix: parts.map(|part| format!("{part}/")).collect() })
}

fn sftp(text: &str) -> Result<Address, &'static str> {
    let (server, directory) =
        text.split_once('/').ok_or("a directory must follow the host, as in sftp://host/srv/backups")?;
    if server.rsplit_once('@').is_some_and(|(user, _)| user.contains(':')) {
        return Err(PASSWORD);
    }
    let (login, port) = match server.rsplit_once(':').filter(|_| !server.ends_with(']')) {
        Some((login, port)) => {
            (login, Some(port.parse().map_err(|_| "its port is no number; the directory follows a slash")?))
        }
        None => (server, None),
    };
    if login.is_empty() || login.starts_with('-') || login.contains(char::is_whitespace) {
        return Err("it has no valid host");
    }
    let directory = match directory.trim_matches('/') {
        "~" => ".".into(),
        directory => {
            directory.strip_prefix("~/").map_or_else(|| format!("/{directory}"), |below| format!("./{below}"))
        }
    };
    Ok(Address::Sftp { login: login.into(), port, directory })
}

fn program(path: &str) -> Result<Address, &'static str> {
    path.starts_with('/')
        .then(|| Address::Program(path.into()))
        .ok_or("the path of a program must be absolute")
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::S3 { bucket, prefix } => {
                f.write_str(format!("s3://{bucket}/{prefix}").trim_end_matches('/'))
            }
            Self::Sftp { login, port, directory } => {
                let port = port.map(|port| format!(":{port}")).unwrap_or_default();
                let directory = directory
                    .strip_prefix('.')
                    .map_or_else(|| directory.clone(), |below| format!("/~{below}"));
                write!(f, "sftp://{login}{port}{directory}")
            }
            Self::Program(path) => write!(f, "exec:{}", path.display()),
            Self::Directory(path) => path.display().fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_one_spelling() {
        let cases = [
            ("S3://backups", "s3://backups"),
            (" s3://backups//prod/eu 1/\r", "s3://backups/prod/eu 1"),
            ("sftp://b@host:2222/srv/b/", "sftp://b@host:2222/srv/b"),
            ("sftp://[fd00::1]/~/b", "sftp://[fd00::1]/~/b"),
            ("sftp://host/~", "sftp://host/~"),
            ("sftp://host/", "sftp://host/"),
            ("exec:///usr/bin/store", "exec:/usr/bin/store"),
            ("/srv//my backups/", "/srv/my backups"),
        ];
        for (text, expected) in cases {
            let address: Address = text.parse().unwrap();
            assert_eq!(
                (address.to_string().as_str(), expected.parse().ok()),
                (expected, Some(address.clone()))
            );
        }
    }

    #[test]
    fn a_refusal_shows_no_password() {
        let texts = [
            "s3://id:hunter2@b/x",
            "sftp://me:hunter2@h/d",
            "srv",
            "s3://",
            "s3://h:9000/b",
            "sftp://h",
            "sftp://-oX/d",
        ];
        for text in texts.into_iter().chain(["sftp://h:/d", "sftp://h/a\nrm b", "exec:store", "s3://b/../c"])
        {
            assert!(!text.parse::<Address>().unwrap_err().to_string().contains("hunter2"), "{text}");
        }
    }
}
