//! The field `packages`: the repository from which new hosts are installed.

use lifecycle::machine::prepare::RepositoryAddress;

use super::described::described;
use super::named_file::NamedFile;

described! {
    /// The repository of the Kubernetes packages, for new hosts. Nodes are upgraded from the repository that they have.
    pub struct Packages {
        /// A mirror of the repository, with a directory for each minor version. A login in the URL, as in
        /// https://USER:PASSWORD@mirror.example.com, is stored on the hosts where only root can read it.
        #[changes(ThisRun)]
        #[serde(default)]
        pub repository: Option<String>,
        /// A file beside this one with the key that signs the packages. By default, the key in the repository.
        #[changes(ThisRun)]
        #[serde(default)]
        pub repository_key: Option<NamedFile>,
    }
}

impl Packages {
    /// The mirror, or why its URL is not valid.
    pub(crate) fn address(&self) -> Option<Result<RepositoryAddress, &'static str>> {
        self.repository.as_deref().map(|url| RepositoryAddress::parse(url, None))
    }
}
