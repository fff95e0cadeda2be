//! Reads patch directories on this machine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use cluster::artifacts::patches::{self, PatchFile, PatchFileName};
use cluster::release::Release;
use host::Observe;
use host::diagnostic::{Diagnostic, Fault};
use kubeadm::config::user_file;
use kubeadm::observed::facts::files_below;
use lifecycle::settings::own_settings::PatchFiles;
use serde::Deserialize;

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
        Self { directory, ..Self::default() }
    }
}

impl Patches {
    /// Reads the files and checks their names and encoding, so that mistakes are found here and not on the hosts.
    pub fn read(&mut self, host: &dyn Observe, release: &'static Release) -> Result<(), Fault> {
        let directory = &self.directory;
        let fault = |name: &str, message: String| Fault::at(directory.join(name).display(), message);
        let found = files_below(host, directory).map_err(|e| fault("", Diagnostic::of(&e).one_line()))?;
        let mut files = BTreeMap::new();
        for PatchFile { path, content } in
            found.ok_or_else(|| fault("", "there is no such directory with patches".into()))?
        {
            let name = Path::new(&path).file_name().unwrap_or_default().to_string_lossy().into_owned();
            match PatchFileName::parse(&name, release).map_err(|e| fault(&path, e.to_string()))? {
                Ok(_) => {
                    let text = user_file::text(&directory.join(&path), &content)?;
                    files.insert(path, text);
                }
                Err(reason) if reason.is_mistake_in(&name) => {
                    return Err(fault(&path, format!("this file would not be applied as a patch: {reason}")));
                }
                // The directory may contain other files, such as a README.
                Err(_) => {}
            }
        }
        if files.is_empty() {
            let message = "no file is a patch; names are like kube-apiserver0+merge.yaml";
            return Err(fault("", message.into()));
        }
        self.files = files;
        Ok(())
    }

    /// Returns warnings about what the hosts would ignore, or the faults for which they would refuse the patches.
    pub(crate) fn check(&self) -> Result<Vec<Fault>, Vec<Fault>> {
        let (mut warnings, mut faults) = (Vec::new(), Vec::new());
        for (name, text) in &self.files {
            let path = self.directory.join(name);
            // The hosts trim each document before they parse it, so their reader decides, and ours only finds the place.
            let file = PatchFile { path: name.clone(), content: text.clone().into() };
            let is_accepted = patches::Patches::parse("", vec![file], Release::newest()).is_ok();
            match user_file::documents(&path, text) {
                Ok(_) if !is_accepted => {
                    faults.push(user_file::fault(
                        &path,
                        None,
                        "kubeadm cannot read a patch that is indented as a whole",
                    ));
                }
                Ok(documents) if documents.is_empty() => warnings.push(user_file::fault(
                    &path,
                    None,
                    "this file is not used as a patch: it is empty",
                )),
                Ok(documents) => warnings.extend(user_file::duplicates(&path, &documents)),
                Err(fault) if is_accepted => warnings.push(fault),
                Err(fault) => faults.push(fault),
            }
        }
        if faults.is_empty() { Ok(warnings) } else { Err(faults) }
    }
}
