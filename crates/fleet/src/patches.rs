//! Reads patch directories on this machine and uploads them to the hosts, which keep them.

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
    /// The path on this machine.
    pub directory: PathBuf,
    /// The patch files by relative path. Empty until [`Self::read`] is called.
    pub(crate) files: PatchFiles,
}

impl From<PathBuf> for Patches {
    fn from(directory: PathBuf) -> Self {
        Self { directory, files: BTreeMap::new() }
    }
}

impl Patches {
    /// Reads the files and checks their names and encoding, so that mistakes are found here and not on the hosts.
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
            // The directory may contain other files, such as a README.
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

    /// Uploads the patches and returns their directory on the host.
    pub fn send(&self, connection: &Connection) -> Result<String, FleetError> {
        let files = json!(self.files).to_string();
        Ok(connection.ask(&["cluster", "patches"], files.as_bytes())?.trim().to_owned())
    }
}
