//! The version skew policy for upgrades, as pure functions.
//!
//! Corresponds to upstream's `phases/upgrade/policy.go`.

use cluster::api::version::{KubernetesVersion, minimum_control_plane_version};
use cluster::release::{Practice, Release};

use super::versions::NodesByVersion;

/// How many minor versions a control plane may go up or down in one upgrade.
const MINOR_STEP: u64 = 1;
/// How many minor versions a kubelet may be behind the control plane.
const KUBELET_SKEW: u64 = 3;

/// The versions that are involved in an upgrade.
#[derive(Clone, Copy, Debug)]
pub struct Step<'a> {
    /// The current version of the control plane.
    pub from: &'a KubernetesVersion,
    /// The target version.
    pub to: &'a KubernetesVersion,
    /// The version of kubeadm.
    pub program: &'a KubernetesVersion,
    /// The current versions of the kubelets.
    pub kubelets: &'a NodesByVersion,
}

/// Which pre-release versions are allowed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unstable {
    pub experimental: bool,
    /// Release candidates.
    pub candidates: bool,
}

/// The policy violations of an upgrade, in kubeadm's words.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Objections {
    /// Violations that cannot be overridden.
    pub fatal: Vec<String>,
    /// Violations that `--force` overrides.
    pub overridable: Vec<String>,
}

/// The program version that the policy is checked against.
///
/// DIFFERS: each patch release has its own kubeadm, but one program serves all patch releases of a minor version.
pub fn program<'a>(release: &'a KubernetesVersion, to: &'a KubernetesVersion) -> &'a KubernetesVersion {
    if to.minor == release.minor && release.is_older_than(to) { to } else { release }
}

/// Checks an upgrade against the policy.
pub fn objections(step: &Step<'_>, unstable: Unstable) -> Objections {
    let Step { from, to, program, kubelets } = *step;
    let mut objections = Objections::default();
    // For a pre-release target, `--force` can also override the limits on minor versions.
    let is_release = to.pre_release.is_empty();
    let mut object = |serious: bool, reason: String| {
        let list = if serious { &mut objections.fatal } else { &mut objections.overridable };
        list.push(reason);
    };
    let minimum = minimum_control_plane_version(program);
    if to.is_older_than(&minimum) {
        let names_minimum = Release::nearest(program.minor).does(Practice::NamesMinimumVersion);
        let named = if names_minimum { minimum.to_string() } else { format!("v{from}") };
        object(
            true,
            format!(
                "Specified version to upgrade to \"v{to}\" is equal to or lower than the minimum supported version \
                 \"{named}\". Please specify a higher version to upgrade to"
            ),
        );
    }
    if to.minor > from.minor + MINOR_STEP {
        object(
            is_release,
            format!(
                "Specified version to upgrade to \"v{to}\" is too high; kubeadm can upgrade only {MINOR_STEP} minor \
                 version at a time"
            ),
        );
    }
    if to.minor + MINOR_STEP < from.minor {
        object(
            is_release,
            format!(
                "Specified version to downgrade to \"v{to}\" is too low; kubeadm can downgrade only {MINOR_STEP} minor \
                 version at a time"
            ),
        );
    }
    if (to.major, to.minor) > (program.major, program.minor) {
        object(
            is_release,
            format!(
                "Specified version to upgrade to \"v{to}\" is at least one minor release higher than the kubeadm \
                 minor release ({} > {}). Such an upgrade is not supported",
                to.minor, program.minor
            ),
        );
    }
    if (program.major, program.minor) > (to.major, to.minor) {
        let (major, minor) = (program.major, program.minor);
        object(
            false,
            format!(
                "Kubeadm version v{program} can only be used to upgrade to Kubernetes version {major}.{minor}"
            ),
        );
    }
    if !is_welcome(to, unstable) {
        object(
            false,
            format!(
                "Specified version to upgrade to \"v{to}\" is an unstable version and such upgrades weren't allowed via \
                 setting the --allow-*-upgrades flags"
            ),
        );
    }
    let too_old: Vec<&str> = kubelets.keys().map(String::as_str).filter(|old| is_too_old(old, to)).collect();
    if !too_old.is_empty() {
        object(
            false,
            format!(
                "There are kubelets in this cluster that are too old that have these versions [{}]",
                too_old.join(" ")
            ),
        );
    }
    objections
}

fn is_welcome(version: &KubernetesVersion, unstable: Unstable) -> bool {
    version.pre_release.is_empty()
        || unstable.experimental
        || (unstable.candidates && version.pre_release.starts_with("rc"))
}

fn is_too_old(kubelet: &str, to: &KubernetesVersion) -> bool {
    kubelet.parse().is_ok_and(|kubelet: KubernetesVersion| to.minor > kubelet.minor + KUBELET_SKEW)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(from: &str, to: &str, program: &str, unstable: Unstable, fatal: usize, overridable: usize) {
        let version = |text: &str| text.parse::<KubernetesVersion>().unwrap();
        let kubelets = NodesByVersion::from([(from.to_owned(), vec!["a".to_owned()])]);
        let (from, to, program) = (version(from), version(to), version(program));
        let step = Step { from: &from, to: &to, program: &program, kubelets: &kubelets };
        let found = objections(&step, unstable);
        assert_eq!((found.fatal.len(), found.overridable.len()), (fatal, overridable), "{found:?}");
    }

    #[test]
    fn one_program_upgrades_to_every_patch_release() {
        let check = |to: &str, expected: &str| {
            let (release, to) = ("v1.37.0".parse().unwrap(), to.parse().unwrap());
            assert_eq!(program(&release, &to).to_string(), expected);
        };
        check("v1.37.3", "1.37.3");
        check("v1.36.9", "1.37.0");
        check("v1.38.0", "1.37.0");
    }

    #[test]
    fn one_minor_version_at_a_time_and_none_beyond_the_program() {
        let none = Unstable::default();
        check("v1.36.3", "v1.37.0", "v1.37.0", none, 0, 0);
        check("v1.37.0", "v1.37.0", "v1.37.0", none, 0, 0);
        check("v1.35.4", "v1.37.0", "v1.37.0", none, 1, 0);
        check("v1.37.0", "v1.36.3", "v1.37.0", none, 0, 1);
        check("v1.37.0", "v1.38.0", "v1.37.0", none, 1, 0);
    }

    #[test]
    fn what_is_no_release_must_be_welcome() {
        let (candidates, all) = (
            Unstable { candidates: true, ..Unstable::default() },
            Unstable { experimental: true, ..Unstable::default() },
        );
        check("v1.36.3", "v1.37.0-rc.1", "v1.37.0", Unstable::default(), 0, 1);
        check("v1.36.3", "v1.37.0-rc.1", "v1.37.0", candidates, 0, 0);
        check("v1.36.3", "v1.37.0-beta.1", "v1.37.0", candidates, 0, 1);
        check("v1.36.3", "v1.37.0-beta.1", "v1.37.0", all, 0, 0);
    }

    #[test]
    fn too_old_a_version_is_told_the_minimum() {
        let check = |program: &str, named: &str| {
            let [from, to, program] = ["v1.37.3", "v1.30.0", program].map(|text| text.parse().unwrap());
            let step = Step { from: &from, to: &to, program: &program, kubelets: &NodesByVersion::new() };
            let first = objections(&step, Unstable::default()).fatal.remove(0);
            assert!(first.contains(&format!("minimum supported version {named:?}")), "{first}");
        };
        check("v1.37.3", "v1.37.3");
        check("v1.38.0", "1.37.0");
    }
}
