//! Behaviours that differ between kubeadm releases.

use std::ops::RangeInclusive;

/// A behaviour that only some releases have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Practice {
    /// The kubelet gets the sandbox image as a flag, so that it never garbage-collects the image.
    NamesPauseImageToKubelet,
    /// An upgrade removes the sandbox image flag, which the kubelet no longer accepts.
    RemovesPauseImageFlag,
    /// An upgrade moves the CRI socket from the kubelet's flags to its instance configuration.
    MovesRuntimeSocket,
    /// The controller manager mounts the directory of FlexVolume drivers.
    MountsFlexVolumes,
    /// A cluster may lack the binding for the API server's kubelet client, because early patch releases made none.
    MayLackKubeletBinding,
    /// kube-proxy's DaemonSet can be patched.
    PatchesKubeProxy,
    /// Preflight warns about container runtimes that cannot report their cgroup driver.
    ChecksRuntimeVersion,
    /// That warning announces the demand for 1.37. 1.35 and 1.37 say 1.38.
    AnnouncesRuntimeDemandEarly,
    /// That warning names no release.
    LeavesRuntimeDemandOpen,
    /// The kube-proxy mode is always set explicitly, and the deprecated mode causes a warning.
    WritesProxyMode,
    /// kube-proxy may bind to all addresses of either family, whatever the family of the API server.
    TakesAnyProxyAddress,
    /// Port checks use the addresses that the components bind to.
    ChecksPortsByAddress,
    /// An empty entry in the list of authorization modes is skipped instead of being reported as unknown.
    SkipsEmptyAuthorizationModes,
    /// An external etcd can have HTTP endpoints that differ from its client endpoints.
    KnowsHttpEndpoints,
    /// The system check takes the kubelet's version into account for cgroup v1, and the cgroup version for
    /// the required kernel options.
    JudgesCgroupsByKubelet,
    /// An unreachable container runtime fails a check instead of only being logged.
    ChecksUnreachableRuntime,
    /// Field paths in Go's decoding errors include the names of embedded structs.
    NamesEmbeddedStructs,
    /// The names of service checks have the service name capitalized.
    CapitalizesServices,
    /// In a dry run, the simulated Node has the CRI socket annotation.
    RehearsesSocketAnnotation,
    /// Only certificates with RSA keys may be used to encipher keys.
    EnciphersOnlyWithRsa,
    /// `encryptionAlgorithm` may name ML-DSA.
    KnowsMlDsa,
    /// `dns.imageTag` is the version that a Corefile is migrated to and that a plan shows. So the plan checks CoreDNS
    /// after it has read the configuration, and a version that the tables lack does not fail the add-on.
    MigratesToConfiguredCoreDns,
    /// `upgrade diff` shows the manifest of etcd, unless it would go back to an older version.
    ComparesEtcd,
    /// Preflight warns if `getent` is missing.
    LooksForGetent,
    /// The refusal of too old a version names the oldest supported one, instead of the cluster's.
    NamesMinimumVersion,
    /// Some errors of `upgrade` begin with a capital letter.
    CapitalizesUpgradeErrors,
    /// The kubelet does not start if its range of subordinate IDs reaches the highest ID.
    LimitsSubordinateIds,
}

impl Practice {
    /// The minor versions that have the behaviour.
    pub(super) fn span(self) -> RangeInclusive<u64> {
        const EVER: u64 = u64::MAX;
        match self {
            Self::NamesPauseImageToKubelet | Self::CapitalizesServices | Self::RehearsesSocketAnnotation => {
                0..=34
            }
            Self::RemovesPauseImageFlag => 35..=35,
            Self::AnnouncesRuntimeDemandEarly => 36..=36,
            Self::MovesRuntimeSocket => 0..=36,
            Self::MountsFlexVolumes | Self::MayLackKubeletBinding => 0..=35,
            Self::ChecksRuntimeVersion
            | Self::KnowsHttpEndpoints
            | Self::JudgesCgroupsByKubelet
            | Self::ChecksUnreachableRuntime
            | Self::NamesEmbeddedStructs => 35..=EVER,
            Self::PatchesKubeProxy
            | Self::WritesProxyMode
            | Self::TakesAnyProxyAddress
            | Self::ChecksPortsByAddress
            | Self::SkipsEmptyAuthorizationModes => 37..=EVER,
            Self::CapitalizesUpgradeErrors => 0..=37,
            Self::EnciphersOnlyWithRsa
            | Self::KnowsMlDsa
            | Self::MigratesToConfiguredCoreDns
            | Self::ComparesEtcd
            | Self::LooksForGetent
            | Self::LeavesRuntimeDemandOpen
            | Self::NamesMinimumVersion
            | Self::LimitsSubordinateIds => 38..=EVER,
        }
    }
}
