//! The rules that choose the kubeadm release that Kubewright acts as.

use std::fmt;

/// The file in which an administrator can pin the kubeadm release for this host, such as `1.36`.
pub const PIN: &str = "/etc/kubewright/kubeadm-version";

/// A source of the kubeadm release, in order of priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// `--kubeadm-version`.
    Option,
    /// `KUBEWRIGHT_KUBEADM_VERSION`.
    Variable,
    /// The name that the program was called by, such as `kubeadm-1.36`.
    Name,
    /// The file [`PIN`].
    Pin,
    /// `kubernetesVersion` of the configuration file.
    Configuration,
    /// `--kubernetes-version`.
    Flag,
    /// The installed kubelet. Only `kubewright` uses this rule, because a new kubeadm is run with the old kubelet during an
    /// upgrade.
    Kubelet,
    /// No other rule applies, so the newest release is used.
    Newest,
}

impl Rule {
    /// Whether the user chose the release, so that the cluster's version does not override it.
    pub fn is_choice(self) -> bool {
        !matches!(self, Self::Kubelet | Self::Newest)
    }
}

/// The reason, as a clause.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Option => "--kubeadm-version selects it",
            Self::Variable => "the environment variable KUBEWRIGHT_KUBEADM_VERSION selects it",
            Self::Name => "the program was called by that name",
            Self::Pin => return write!(f, "the file {PIN} selects it"),
            Self::Configuration => "kubernetesVersion in the configuration file selects it",
            Self::Flag => "--kubernetes-version selects it",
            Self::Kubelet => "the version of the installed kubelet selects it",
            Self::Newest => "it is the newest release that the program knows",
        })
    }
}
