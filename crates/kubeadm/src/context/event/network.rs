//! Notices about installing the Pod network.

use super::Notice;

#[derive(Clone, Debug, PartialEq)]
pub enum NetworkNotice {
    /// The objects of the network are applied.
    Applying {
        /// The network's name and version, such as `Flannel v0.28.11`.
        title: String,
        /// The cluster's Pod address range.
        range: String,
    },
}

impl From<NetworkNotice> for Notice {
    fn from(notice: NetworkNotice) -> Self {
        Self::Network(notice)
    }
}
