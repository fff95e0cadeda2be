//! The text of a cluster file as the user wrote it. Commands edit it without touching anything else.

use std::path::{Path, PathBuf};

use host::{Code, HostError};
use kubeadm::{Context, config_file};

use crate::FleetError;
use crate::file::gitignore::ignore_secrets;
use crate::file::{Hosts, document, schema};

/// Writes what belongs beside a new cluster file: the patterns in `.gitignore`, and the schema for editors.
pub fn prepare_directory(context: Context<'_>, cluster_file: &Path) -> Result<(), HostError> {
    ignore_secrets(context.host, cluster_file)?;
    schema::save_beside(context.host, cluster_file, context.release)
}

/// A cluster file that a command may edit.
#[derive(Debug)]
pub struct FileRecord {
    /// The path of the file.
    pub path: PathBuf,
    /// The text as last read or saved.
    pub text: String,
}

impl FileRecord {
    /// Reads a file. Returns `None` if it does not exist.
    pub fn read(context: Context<'_>, path: &Path) -> Result<Option<Self>, FleetError> {
        Ok(document::load(context.host, path)?.map(|text| Self { path: path.into(), text }))
    }

    /// Reads the file again, because someone may have changed it.
    pub fn reload(&mut self, context: Context<'_>) -> Result<(), FleetError> {
        if let Some(current) = Self::read(context, &self.path)? {
            *self = current;
        }
        Ok(())
    }

    /// Parses the text for editing its hosts.
    pub fn hosts(&self) -> Result<Hosts<'_>, FleetError> {
        Hosts::read(&self.text).ok_or_else(|| by_hand(&self.path, "change", &[]))
    }

    /// Replaces the file, and fails if someone has changed it since it was read. The permissions stay the same, because
    /// settings can contain passwords.
    pub fn save(&mut self, context: Context<'_>, text: String) -> Result<(), FleetError> {
        if text != self.text {
            if Self::read(context, &self.path)?.is_some_and(|current| current.text != self.text) {
                return Err(FleetError::Refused {
                    code: Code("cluster.stale"),
                    reason: format!("{} has changed meanwhile", self.path.display()),
                    help: "run the command again".into(),
                });
            }
            if self.text.is_empty() {
                prepare_directory(context, &self.path).map_err(FleetError::Host)?;
            }
            // A bare file name has no parent directory, which is needed for the temporary file.
            let place = Path::new(".").join(&self.path);
            config_file::write(context, &place, 0o600, &text).map_err(FleetError::Write)?;
            self.text = text;
        }
        Ok(())
    }
}

/// Returns the error for a list of hosts whose layout cannot be edited safely.
pub fn by_hand(path: &Path, verb: &str, hosts: &[&str]) -> FleetError {
    FleetError::Usage {
        reason: format!("the hosts of {} do not stand in lines of their own", path.display()),
        help: format!(
            "{verb} these hosts yourself, then run: kubewright cluster apply: {}",
            hosts.join(", ")
        ),
    }
}
