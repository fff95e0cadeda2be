//! Decides under which name of the program, and in which releases, a command or flag exists.

use cluster::release::Release;

use super::CalledAs;

/// The program's name and the kubeadm release that it acts as. Together they decide which commands and flags exist.
#[derive(Clone, Copy, Debug)]
pub struct Edition {
    pub called_as: CalledAs,
    pub release: &'static Release,
}

#[cfg(test)]
impl Edition {
    /// The newest release under a name.
    pub fn newest(called_as: CalledAs) -> Self {
        Self { called_as, release: Release::newest() }
    }
}

/// The editions in which a command or flag exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offered {
    Always,
    /// Only under this name of the program.
    Only(CalledAs),
    /// Only in releases from this minor version on.
    Since(u64),
    /// Only in releases up to this minor version.
    Until(u64),
}

impl Offered {
    /// Whether the command or flag exists in `edition`.
    pub fn to(self, edition: Edition) -> bool {
        let minor = edition.release.version.minor;
        match self {
            Offered::Always => true,
            Offered::Only(only) => only == edition.called_as,
            Offered::Since(first) => minor >= first,
            Offered::Until(last) => minor <= last,
        }
    }
}
