//! Feature gates of Kubernetes components that were removed or locked. A component fails to start if such a
//! gate is set wrongly.

use upstream::Gate;

use super::Release;

/// With this argument a component has the gates of an earlier version, so those of its own version say nothing.
pub const EMULATED_VERSION: &str = "emulated-version";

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

/// Why the components of a minor version fail to start with this gate setting. `None` if they accept it, or if this
/// program does not know the version.
pub fn refuses_gate(minor: u64, name: &str, value: bool) -> Option<GateRefusal> {
    let find = |release: &Release| release.facts.gates().find(|gate| gate.name == name);
    if let Some(Gate { default, locked_since, .. }) = find(Release::of_minor(minor)?) {
        return locked_since.filter(|_| value != default).map(|since| GateRefusal::Fixed(since, default));
    }
    let last =
        Release::all().iter().rfind(|release| release.version.minor < minor && find(release).is_some());
    Some(last.map_or(GateRefusal::Unknown, |last| GateRefusal::Gone(last.version.minor + 1)))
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
        check(99, "Unheard", true, None);
        check(37, "DRADeviceTaints", false, None);
        check(38, "DRADeviceTaints", false, Some(GateRefusal::Fixed(38, true)));
        check(35, "CustomCPUCFSQuotaPeriod", true, None);
        check(35, "RuntimeClassInImageCriApi", true, None);
        check(38, "NodeSwap", true, Some(GateRefusal::Gone(38)));
        check(36, "AtomicFIFO", true, None);
        check(35, "AtomicFIFO", true, Some(GateRefusal::Unknown));
        check(37, "AllAlpha", true, None);
    }
}
