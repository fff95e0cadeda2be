//! Computes the versions that a cluster can be upgraded to, as pure functions.
//!
//! Corresponds to `GetAvailableUpgrades` in upstream's `phases/upgrade/compute.go`, and to `genUpgradePlan`.

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;

use super::policy::Unstable;
use super::versions::{NodesByVersion, Versions};

/// A component with its current and its target version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComponentStep {
    /// `kube-apiserver`, `CoreDNS`, ...
    pub name: &'static str,
    /// The node that runs the component; empty for cluster-wide components.
    pub node: String,
    pub current: String,
    pub target: String,
}

/// A version to which the cluster can go.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PossibleUpgrade {
    /// `version in the v1.36 series`, `stable version`, ...
    pub description: String,
    /// The components that would change.
    pub components: Vec<ComponentStep>,
}

impl PossibleUpgrade {
    /// The version that the control plane would get.
    pub fn version(&self) -> Option<&str> {
        let api_server = self.components.iter().find(|step| step.name == "kube-apiserver");
        api_server.map(|step| step.target.as_str())
    }
}

/// The version that a release label resolves to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Label {
    /// The version as the release server or the user wrote it.
    pub text: String,
    pub version: KubernetesVersion,
}

/// The release labels that could be resolved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Labels {
    /// `stable`.
    pub stable: Option<Label>,
    /// `stable-1.X` of the cluster's minor version.
    pub patch: Option<Label>,
    /// `latest`, if pre-release versions are allowed.
    pub latest: Option<Label>,
    /// `latest-1.X` of the minor version before `latest`.
    pub previous: Option<Label>,
}

/// Lists the upgrades of a cluster by a release, with the CoreDNS that it would install. `etcd`: whether etcd would be upgraded too.
pub fn possible_upgrades(
    versions: &Versions,
    cluster: &KubernetesVersion,
    (release, coredns): (&Release, &str),
    labels: &Labels,
    unstable: Unstable,
    etcd: bool,
) -> Vec<PossibleUpgrade> {
    let program = &Label { text: release.tag(), version: release.version.clone() };
    let stable = labels.stable.as_ref().unwrap_or(program);
    let mut found = Vec::new();
    let mut offer = |description: String, target: &Label, program_after: &Label| {
        // DIFFERS: no other program is needed for a later patch release.
        let is_served = program_after.version.minor == release.version.minor
            && release.version.is_older_than(&program_after.version);
        let program_after = if is_served { program } else { program_after };
        let components = components(versions, cluster, (release, coredns), target, program_after, etcd);
        found.push(PossibleUpgrade { description, components });
    };
    let mut is_minor_possible = cluster.is_older_than(&stable.version);
    if let Some(patch) = labels.patch.as_ref().filter(|_| !stable.version.is_older_than(cluster)) {
        is_minor_possible = patch.version.is_older_than(&stable.version);
        if cluster.is_older_than(&patch.version) {
            let program_after = if program.version.is_older_than(&patch.version) { patch } else { program };
            let (major, minor) = (cluster.major, cluster.minor);
            offer(format!("version in the v{major}.{minor} series"), patch, program_after);
        }
    }
    if is_minor_possible {
        offer("stable version".into(), stable, stable);
    }
    if let (Some(latest), Some(previous)) = (&labels.latest, &labels.previous) {
        let is_candidate = previous.version.pre_release.starts_with("rc");
        if unstable.candidates && is_candidate && cluster.is_older_than(&previous.version) {
            offer("release candidate version".into(), previous, previous);
        }
        if unstable.experimental && cluster.is_older_than(&latest.version) {
            // `alpha.0` only marks the point at which the previous minor version was branched off.
            let newest = if latest.version.pre_release == "alpha.0" { previous } else { latest };
            offer("experimental version".into(), newest, newest);
        }
    }
    found
}

fn components(
    versions: &Versions,
    cluster: &KubernetesVersion,
    (release, coredns): (&Release, &str),
    target: &Label,
    program_after: &Label,
    etcd: bool,
) -> Vec<ComponentStep> {
    let target = target.text.clone();
    let mut steps = Vec::new();
    let mut on_nodes = |name: &'static str, nodes: &NodesByVersion, target: &str| {
        for (current, nodes) in nodes {
            steps.extend(nodes.iter().map(|node| step(name, node, current, target)));
        }
    };
    // Omit the kubelets if all have the target version already.
    if versions.kubelets.len() > 1 || !versions.kubelets.contains_key(&target) {
        on_nodes("kubelet", &versions.kubelets, &target);
    }
    on_nodes("kube-apiserver", &versions.api_servers, &target);
    on_nodes("kube-controller-manager", &versions.controller_managers, &target);
    on_nodes("kube-scheduler", &versions.schedulers, &target);
    let mut members = Vec::new();
    if etcd {
        for (current, nodes) in &versions.etcd {
            members.extend(nodes.iter().map(|node| step("etcd", node, current, release.etcd_for(&target))));
        }
    }
    steps.push(step("kube-proxy", "", &cluster.to_string(), &target));
    steps.push(step("CoreDNS", "", &versions.coredns, coredns));
    steps.push(step("kubeadm", "", &release.tag(), &program_after.text));
    steps.extend(members);
    steps
}

fn step(name: &'static str, node: &str, current: &str, target: &str) -> ComponentStep {
    ComponentStep { name, node: node.to_owned(), current: current.to_owned(), target: target.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> KubernetesVersion {
        text.parse().unwrap()
    }

    fn label(text: &str) -> Label {
        Label { text: text.into(), version: version(text) }
    }

    #[track_caller]
    fn check(cluster: &str, labels: &Labels, unstable: Unstable, expected: &[&str]) {
        let nodes = NodesByVersion::from([(cluster.to_owned(), vec!["a".to_owned()])]);
        let versions = Versions { kubelets: nodes.clone(), api_servers: nodes, ..Versions::default() };
        let found = possible_upgrades(
            &versions,
            &version(cluster),
            (Release::nearest(37).with_patch(0), "v1.14.6"),
            labels,
            unstable,
            true,
        );
        let described: Vec<_> = found.iter().map(|upgrade| upgrade.description.as_str()).collect();
        assert_eq!(described, expected);
    }

    #[test]
    fn patches_come_before_the_next_minor_version() {
        let labels = |stable, patch| Labels {
            stable: Some(label(stable)),
            patch: Some(label(patch)),
            ..Labels::default()
        };
        let series = "version in the v1.36 series";
        check("v1.36.3", &labels("v1.37.0", "v1.36.5"), Unstable::default(), &[series, "stable version"]);
        check("v1.36.5", &labels("v1.37.0", "v1.36.5"), Unstable::default(), &["stable version"]);
        check("v1.37.0", &labels("v1.37.0", "v1.37.0"), Unstable::default(), &[]);
        // A version that the user names stands for both labels.
        check("v1.36.3", &labels("v1.37.0", "v1.37.0"), Unstable::default(), &[series]);
        check("v1.36.3", &Labels::default(), Unstable::default(), &["stable version"]);
    }

    #[test]
    fn what_is_no_release_is_offered_if_wanted() {
        let labels = Labels {
            latest: Some(label("v1.39.0-alpha.0")),
            previous: Some(label("v1.38.0-rc.1")),
            stable: Some(label("v1.37.0")),
            patch: Some(label("v1.37.0")),
        };
        let all = Unstable { experimental: true, candidates: true };
        check("v1.37.0", &labels, all, &["release candidate version", "experimental version"]);
        check("v1.37.0", &labels, Unstable::default(), &[]);
    }

    #[test]
    fn kubelets_that_have_the_version_are_no_step() {
        let nodes = |version: &str| NodesByVersion::from([(version.to_owned(), vec!["a".to_owned()])]);
        let versions = |kubelets| Versions { kubelets, etcd: nodes("3.6.8-0"), ..Versions::default() };
        let steps = |versions: &Versions| -> Vec<String> {
            let (from, to) = (version("v1.36.3"), label("v1.37.0"));
            let found =
                components(versions, &from, (Release::nearest(37).with_patch(0), "v1.14.6"), &to, &to, true);
            found.iter().map(|step| format!("{} {} {}", step.name, step.current, step.target)).collect()
        };
        let rest = [
            "kube-proxy 1.36.3 v1.37.0",
            "CoreDNS  v1.14.6",
            "kubeadm v1.37.0 v1.37.0",
            "etcd 3.6.8-0 3.7.0-0",
        ];
        assert_eq!(steps(&versions(nodes("v1.37.0"))), rest);
        assert_eq!(steps(&versions(nodes("v1.36.3"))), [&["kubelet v1.36.3 v1.37.0"][..], &rest].concat());
    }
}
