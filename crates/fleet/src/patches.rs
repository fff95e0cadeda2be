//! Directories with patches: read on this machine, kept on the hosts that get them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cluster::artifacts::patches::{PatchFile, PatchFileName};
use cluster::release::Release;
use host::Observe;
use host::diagnostic::{Diagnostic, Fault};
use kubeadm::observed::facts::files_below;
use lifecycle::node::own_settings::PatchFiles;
use serde::Deserialize;
use serde_json::json;

use crate::FleetError;
use crate::connection::Connection;

/// A directory with patches for kubeadm.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "PathBuf")]
pub struct Patches {
    /// Where it is on this machine.
    pub directory: PathBuf,
    /// Its files, by their path in it; none before it is read.
    pub(crate) files: PatchFiles,
}

impl From<PathBuf> for Patches {
    fn from(directory: PathBuf) -> Self {
        Self { directory, files: BTreeMap::new() }
    }
}

impl Patches {
    /// Reads the files. What is wrong would otherwise come up on the hosts.
    pub fn read(&mut self, host: &dyn Observe, release: &'static Release) -> Result<(), Fault> {
        let directory = &self.directory;
        let fault = |name: &str, message: String| Fault {
            place: Some(directory.join(name).display().to_string()),
            message,
            suggestion: None,
        };
        let found = files_below(host, directory).map_err(|e| fault("", Diagnostic::of(&e).one_line()))?;
        let mut files = BTreeMap::new();
        for PatchFile { path, content } in
            found.ok_or_else(|| fault("", "there is no such directory with patches".into()))?
        {
            let name = Path::new(&path).file_name().unwrap_or_default().to_string_lossy().into_owned();
            // A directory may have other files, such as a description.
            if PatchFileName::parse(&name, release).map_err(|e| fault(&path, e.to_string()))?.is_ok() {
                let text = String::from_utf8(content);
                let text = text.map_err(|_| fault(&path, "save the file as UTF-8".into()))?;
                files.insert(path, text);
            }
        }
        if files.is_empty() {
            let message = "no file is a patch; names are like kube-apiserver0+merge.yaml";
            return Err(fault("", message.into()));
        }
        self.files = files;
        Ok(())
    }

    /// Sends them to a host, and returns where they are there.
    pub fn send(&self, connection: &Connection) -> Result<String, FleetError> {
        let files = json!(self.files).to_string();
        Ok(connection.ask(&["cluster", "patches"], files.as_bytes())?.trim().to_owned())
    }
}
