//! The field `packages`: the repository from which new hosts are installed.

use super::described::described;
use super::named_file::NamedFile;

described! {
    /// The repository of the Kubernetes packages, for new hosts. Nodes are upgraded from the repository that they have.
    pub struct Packages {
        /// A mirror of the repository, with a directory for each minor version.
        #[changes(ThisRun)]
        #[serde(default)]
        pub repository: Option<String>,
        /// A file beside this one with the key that signs the packages. By default, the key in the repository.
        #[changes(ThisRun)]
        #[serde(default)]
        pub repository_key: Option<NamedFile>,
    }
}
