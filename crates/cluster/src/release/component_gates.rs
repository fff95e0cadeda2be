//! Feature gates of Kubernetes components that were removed or locked. A component fails to start if such a
//! gate is set wrongly.
//!
//! Corresponds to `pkg/features`, `apiserver/pkg/features` and `client-go/features` of each release, and to
//! the list that is generated from them:
//! `test/compatibility_lifecycle/reference/versioned_feature_list.yaml`.

/// Why a component rejects a feature gate setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GateRefusal {
    /// The gate was removed in this minor version.
    Gone(u64),
    /// The gate has been locked to this value since this minor version.
    Fixed(u64, bool),
    /// The gate was removed long ago, or never existed.
    Unknown,
}

impl GateRefusal {
    /// The reason, as a clause that follows the name of the gate.
    pub fn reason(self) -> String {
        match self {
            Self::Gone(since) => format!("which was removed in v1.{since}"),
            Self::Fixed(since, fixed) => format!("which is always {fixed} since v1.{since}"),
            Self::Unknown => "which does not exist".into(),
        }
    }
}

/// The removed gates, by the minor version that removed them.
const GONE: [(u64, &[&str]); 3] = [
    (
        35,
        &[
            "AllowServiceLBStatusOnNonLB",
            "ComponentSLIs",
            "CronJobsScheduledAnnotation",
            "LoadBalancerIPMode",
            "PodIndexLabel",
            "ProbeHostPodSecurityStandards",
            "SizeMemoryBackedVolumes",
            "StatefulSetAutoDeletePVC",
            "StrictCostEnforcementForVAP",
            "StrictCostEnforcementForWebhooks",
            "UserNamespacesPodSecurityStandards",
        ],
    ),
    (
        36,
        &[
            "CSIMigrationPortworx",
            "HonorPVReclaimPolicy",
            "InPlacePodVerticalScalingAllocatedStatus",
            "InTreePluginPortworxUnregister",
            "MemoryManager",
            "ServiceTrafficDistribution",
            "StructuredAuthorizationConfiguration",
            "TopologyAwareHints",
            "WatchFromStorageWithoutResourceVersion",
        ],
    ),
    (
        37,
        &[
            "APIServerTracing",
            "AnonymousAuthConfigurableEndpoints",
            "AnyVolumeDataSource",
            "AuthorizeNodeWithSelectors",
            "AuthorizeWithSelectors",
            "BtreeWatchCache",
            "ConsistentListFromCache",
            "GangScheduling",
            "JobBackoffLimitPerIndex",
            "JobPodReplacementPolicy",
            "JobSuccessPolicy",
            "LogarithmicScaleDown",
            "OrderedNamespaceDeletion",
            "PodLifecycleSleepAction",
            "PodLifecycleSleepActionAllowZero",
            "PreventStaticPodAPIReferences",
            "RelaxedDNSSearchValidation",
            "ResilientWatchCacheInitialization",
            "RetryGenerateName",
            "SchedulerQueueingHints",
            "SidecarContainers",
            "StreamingCollectionEncodingToJSON",
            "StreamingCollectionEncodingToProtobuf",
            "StructuredAuthenticationConfiguration",
            "WorkloadAwarePreemption",
        ],
    ),
];

/// The locked gates, by the minor version that locked them. They are locked to true unless `OFF` lists them.
const FIXED: [(u64, &[&str]); 3] = [
    (
        35,
        &[
            "AggregatedDiscoveryRemoveBetaType",
            "AllowOverwriteTerminationGracePeriodSeconds",
            "DisableAllocatorDualWrite",
            "DynamicResourceAllocation",
            "ExecProbeTimeout",
            "ImageMaximumGCAge",
            "InPlacePodVerticalScaling",
            "JobManagedBy",
            "PodObservedGenerationTracking",
            "PreferSameTrafficDistribution",
            "SupplementalGroupsPolicy",
            "SystemdWatchdog",
        ],
    ),
    (
        36,
        &[
            "CSIServiceAccountTokenSecrets",
            "DRAAdminAccess",
            "DeclarativeValidation",
            "DisableNodeKubeProxyVersion",
            "ExternalServiceAccountTokenSigner",
            "GitRepoVolumeDriver",
            "ImageVolume",
            "InOrderInformers",
            "KubeletFineGrainedAuthz",
            "KubeletPSI",
            "KubeletPodResourcesDynamicResources",
            "KubeletPodResourcesGet",
            "MutableCSINodeAllocatableCount",
            "NodeLogQuery",
            "ProcMountType",
            "SELinuxChangePolicy",
            "SELinuxMountReadWriteOncePod",
            "SeparateCacheWatchRPC",
            "UserNamespacesSupport",
            "VolumeAttributesClass",
        ],
    ),
    (
        37,
        &[
            "DRADeviceTaintRules",
            "DRADeviceTaints",
            "DRAExtendedResource",
            "DRAPrioritizedList",
            "DRAResourceClaimDeviceStatus",
            "DeclarativeValidationTakeover",
            "DisableCPUQuotaWithExclusiveCPUs",
            "HPAConfigurableTolerance",
            "HostnameOverride",
            "InPlacePodVerticalScalingInitContainers",
            "NodeDeclaredFeatures",
            "PLEGOnDemandRelist",
            "PodReadyToStartContainersCondition",
            "RelaxedServiceNameValidation",
            "WatchCacheInitializationPostStartHook",
        ],
    ),
];
const OFF: [&str; 4] = [
    "AllowOverwriteTerminationGracePeriodSeconds",
    "DeclarativeValidationTakeover",
    "GitRepoVolumeDriver",
    "SeparateCacheWatchRPC",
];

/// All known gates, listed under the minor version that introduced them, or under the oldest supported version.
const KNOWN: &str = include_str!("component_gates.txt");

/// Whether a minor version has or once had a feature gate. `None` if the list does not cover the version.
fn is_known(minor: u64, name: &str) -> Option<bool> {
    let (mut since, mut has_release, mut found) = (0, false, false);
    for line in KNOWN.lines() {
        match line.strip_suffix(':').and_then(|minor| minor.parse().ok()) {
            Some(version) => (since, has_release) = (version, has_release || version == minor),
            None => found |= since <= minor && line.split_whitespace().any(|known| known == name),
        }
    }
    has_release.then_some(found)
}

/// Why the components of a minor version fail to start with this gate setting; `None` if they accept it.
pub fn refuses_gate(minor: u64, name: &str, value: bool) -> Option<GateRefusal> {
    let since = |table: &[(u64, &[&str])]| {
        let row = table.iter().find(|(since, names)| *since <= minor && names.contains(&name));
        row.map(|(since, _)| *since)
    };
    let fixed = !OFF.contains(&name);
    let gone = since(&GONE).map(GateRefusal::Gone);
    let unknown = || (is_known(minor, name) == Some(false)).then_some(GateRefusal::Unknown);
    let fixed = || since(&FIXED).filter(|_| value != fixed).map(|since| GateRefusal::Fixed(since, fixed));
    gone.or_else(fixed).or_else(unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gates_are_refused_from_the_release_that_settled_them() {
        let check =
            |minor, name: &str, value, expected| assert_eq!(refuses_gate(minor, name, value), expected);
        check(36, "SidecarContainers", true, None);
        check(37, "SidecarContainers", true, Some(GateRefusal::Gone(37)));
        check(36, "HostnameOverride", false, None);
        check(37, "HostnameOverride", false, Some(GateRefusal::Fixed(37, true)));
        check(37, "HostnameOverride", true, None);
        check(37, "GitRepoVolumeDriver", true, Some(GateRefusal::Fixed(36, false)));
        check(37, "Unheard", true, Some(GateRefusal::Unknown));
        check(37, "IPv6DualStack", true, Some(GateRefusal::Unknown));
        check(38, "Unheard", true, None);
        check(36, "AtomicFIFO", true, None);
        check(35, "AtomicFIFO", true, Some(GateRefusal::Unknown));
        check(37, "AllAlpha", true, None);
    }
}
