//! Warnings about a configuration that is accepted.

use std::fmt;

/// The stable reason for a warning. [`WarningCode::source`] is the line of kubeadm's source that logs the same warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WarningCode {
    /// Unknown, duplicate or badly typed fields of a document read by `init`.
    StrictInit,
    /// Schema problems in a document read by `join`.
    StrictJoin,
    /// Schema problems in a document read by `reset`.
    StrictReset,
    /// Schema problems in a document read by `upgrade`.
    StrictUpgrade,
    /// Schema problems in the configuration stored in the cluster.
    StrictCluster,
    /// Schema problems in a component configuration.
    StrictComponent,
    /// A document that `init` has no use for.
    IgnoredByInit,
    /// A document that `join` has no use for.
    IgnoredByJoin,
    /// A document that `reset` has no use for.
    IgnoredByReset,
    /// A document that `upgrade` has no use for.
    IgnoredByUpgrade,
    /// A runtime socket without `unix://`.
    SocketWithoutScheme,
    /// A runtime socket without `unix://`, during `reset`.
    SocketWithoutSchemeAtReset,
    /// No default route, so no address to advertise.
    NoDefaultRoute,
    /// The release server could not be reached.
    VersionNotFetched,
    /// The program's own version is used because a label could not be resolved.
    VersionFallback,
    /// The newest release is newer than this program.
    RemoteVersionNewer,
    /// The cluster stores no configuration of a component.
    NoComponentConfig,
    /// The kubelet's instance configuration is missing.
    NoInstanceConfig,
    /// The container runtime could not be detected.
    SocketNotDetected,
    /// A value of a component that differs from the recommended one.
    NotRecommended,
    /// kube-proxy's `bindAddress` is not an IP address.
    BindAddressNotAnAddress,
    /// kube-proxy in mode `ipvs`.
    IpvsDeprecated,
    /// Whether systemd-resolved runs is unknown.
    ResolverUnknown,
    /// A certificate validity period is longer than recommended.
    CertificateValidity,
    /// A subnet in deprecated address space.
    SiteLocalSubnet,
    /// `controlPlaneEndpoint` and `bindPort` name different ports.
    EndpointPort,
    /// The ports differ because `controlPlaneEndpoint` is Kubewright's proxy on each node.
    ProxyPort,
    /// A feature gate that will be removed.
    DeprecatedFeatureGate,
    /// A version of the configuration API that later releases do not read.
    DeprecatedVersion,
    /// An obsolete field or value in a file whose API version is no longer supported.
    OldFile,
    /// A token or a key from the documentation of Kubernetes.
    PublishedSecret,
}

/// What kubeadm prints before the sentence of a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WarningPrefix {
    None,
    /// `[reset] `
    Phase(&'static str),
    /// `[reset] WARNING: `
    PhaseWarning(&'static str),
    /// `WARNING: `
    Warning,
    /// `Warning: `
    CapitalizedWarning,
}

/// A warning about a configuration. It is displayed as kubeadm prints it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    pub code: WarningCode,
    /// The sentence, without the prefix that belongs to the code.
    pub text: String,
}

impl Warning {
    pub fn new(code: WarningCode, text: impl Into<String>) -> Self {
        Self { code, text: text.into() }
    }

    /// The severity letter kubeadm's log puts in front.
    pub fn letter(&self) -> char {
        match self.code {
            WarningCode::RemoteVersionNewer => 'I',
            _ => 'W',
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.code.prefix(), self.text)
    }
}

impl fmt::Display for WarningPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => Ok(()),
            Self::Phase(phase) => write!(f, "[{phase}] "),
            Self::PhaseWarning(phase) => write!(f, "[{phase}] WARNING: "),
            Self::Warning => f.write_str("WARNING: "),
            Self::CapitalizedWarning => f.write_str("Warning: "),
        }
    }
}

impl WarningCode {
    /// Whether it names a document that a command has no use for.
    pub fn is_about_ignored_document(self) -> bool {
        matches!(
            self,
            Self::IgnoredByInit | Self::IgnoredByJoin | Self::IgnoredByReset | Self::IgnoredByUpgrade
        )
    }

    /// What kubeadm prints before the sentence.
    pub fn prefix(self) -> WarningPrefix {
        match self {
            _ if self.is_about_ignored_document() => WarningPrefix::PhaseWarning("config"),
            Self::EndpointPort | Self::ProxyPort => WarningPrefix::PhaseWarning("endpoint"),
            Self::NoDefaultRoute | Self::CertificateValidity => WarningPrefix::Warning,
            Self::NoComponentConfig => WarningPrefix::CapitalizedWarning,
            _ => WarningPrefix::None,
        }
    }

    /// The source position that kubeadm's log shows for this warning.
    pub fn source(self) -> &'static str {
        match self {
            Self::StrictInit => "initconfiguration.go:334",
            Self::StrictJoin => "joinconfiguration.go:124",
            Self::StrictReset => "resetconfiguration.go:128",
            Self::StrictUpgrade => "upgradeconfiguration.go:54",
            Self::StrictCluster => "cluster.go:130",
            Self::StrictComponent => "configset.go:176",
            Self::IgnoredByInit => "initconfiguration.go:363",
            Self::IgnoredByJoin => "joinconfiguration.go:112",
            Self::IgnoredByReset => "resetconfiguration.go:116",
            Self::IgnoredByUpgrade => "upgradeconfiguration.go:42",
            Self::SocketWithoutScheme => "initconfiguration.go:127",
            Self::SocketWithoutSchemeAtReset => "resetconfiguration.go:53",
            Self::NoDefaultRoute => "common.go:200",
            Self::VersionNotFetched => "version.go:108",
            Self::VersionFallback => "version.go:109",
            Self::RemoteVersionNewer => "version.go:260",
            Self::NoComponentConfig => "configset.go:77",
            Self::NoInstanceConfig => "cluster.go:208",
            Self::SocketNotDetected => "cluster.go:212",
            Self::NotRecommended => "utils.go:69",
            Self::BindAddressNotAnAddress => "kubeproxy.go:123",
            Self::IpvsDeprecated => "kubeproxy.go:144",
            Self::ResolverUnknown => "kubelet_unix.go:41",
            Self::CertificateValidity => "validation.go:79",
            Self::SiteLocalSubnet => "validation.go:465",
            Self::EndpointPort | Self::ProxyPort => "endpoint.go:56",
            Self::DeprecatedFeatureGate => "features.go:141",
            Self::DeprecatedVersion => "common.go:102",
            Self::OldFile | Self::PublishedSecret => "kubewright:0",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_is_displayed_with_the_prefix_of_its_code() {
        let check = |code: WarningCode, expected: &str| {
            assert_eq!(Warning::new(code, "so it is").to_string(), expected);
        };
        check(WarningCode::StrictInit, "so it is");
        check(WarningCode::IgnoredByJoin, "[config] WARNING: so it is");
        check(WarningCode::EndpointPort, "[endpoint] WARNING: so it is");
        check(WarningCode::NoDefaultRoute, "WARNING: so it is");
        check(WarningCode::NoComponentConfig, "Warning: so it is");
    }
}
