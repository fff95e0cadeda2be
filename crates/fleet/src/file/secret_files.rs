//! The files with secrets that the cluster file names. They are kept out of Git, so a checkout may lack them.

use std::path::Path;

use host::diagnostic::Fault;

use super::ClusterFile;
use crate::FleetError;

impl ClusterFile {
    /// The secret files that [`Self::read_features`] has not found, each with its field.
    pub(crate) fn missing_secrets(&self) -> Vec<(String, &Path)> {
        let of_backup = self.backup.iter().flat_map(|backup| backup.missing_files());
        let of_hosts = self.missing_secrets_of_hosts().map(|(field, path)| (field.to_owned(), path));
        of_backup.map(|(field, path)| (format!("backup.{field}"), path)).chain(of_hosts).collect()
    }

    /// Fails if a secret file is missing that all hosts get. Only a command that changes nothing can do without it.
    pub fn require_secrets_of_hosts(&self, path: &Path) -> Result<(), FleetError> {
        let fault = |(field, missing): (&str, &Path)| {
            Fault::at(missing.display(), format!("there is no such file, and the hosts need it as {field}"))
        };
        let faults: Vec<Fault> = self.missing_secrets_of_hosts().map(fault).collect();
        if faults.is_empty() { Ok(()) } else { Err(FleetError::File { path: path.into(), faults }) }
    }

    fn missing_secrets_of_hosts(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let password = self.http_proxy.as_ref().and_then(|fields| fields.password_file.as_ref());
        let registries = self.registries.as_ref().map(|registries| &registries.file);
        [("httpProxy.passwordFile", password), ("registries", registries)]
            .into_iter()
            .filter_map(|(field, file)| Some((field, file.filter(|it| it.is_missing)?.path.as_path())))
    }
}
