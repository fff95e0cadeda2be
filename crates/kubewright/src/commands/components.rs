//! What `bundle create` and `dev` share about the components that they compile or download.

use dev::components::{ComponentsError, HostPackagesError, tree_archive_name};
use host::facts::architecture;
use host::{Code, Explain};

use super::Failure;
use crate::render::Progress;

/// The code of every [`ComponentsError`].
pub const CODE: Code = Code("dev.components");

#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct Explained(ComponentsError);

impl Explain for Explained {
    fn code(&self) -> Code {
        CODE
    }

    fn help(&self) -> Option<String> {
        help(&self.0)
    }
}

/// The failure of a command that cannot get components.
pub fn unavailable(error: impl Into<ComponentsError>) -> Failure {
    Failure::of(&Explained(error.into()))
}

pub fn help(error: &ComponentsError) -> Option<String> {
    match error {
        ComponentsError::HostPackages(HostPackagesError::NoTree) | ComponentsError::OtherTree { .. } => {
            Some(format!(
                "get {} from the release of Kubewright, and run: kubewright dev up --machine-tree FILE-OR-URL",
                tree_archive_name(architecture())
            ))
        }
        ComponentsError::HostPackages(HostPackagesError::Missing { command, .. }) => {
            Some(command.clone().unwrap_or_else(|| "install them, and run the same command again".into()))
        }
        ComponentsError::HostPackages(HostPackagesError::NoCompilers) => {
            Some("download them instead: add --source release, and --mirror if you have one".into())
        }
        _ => None,
    }
}

impl dev::progress::Progress for Progress {
    fn tell(&mut self, line: &str) {
        Progress::tell(self, line);
    }

    fn announce(&mut self, line: &str) {
        Progress::announce(self, line);
    }

    fn advance(&mut self, line: &str) {
        Progress::advance(self, line);
    }
}
