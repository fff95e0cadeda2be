//! Checks etcd for unreachable members, alarms, and unsafe version steps.

use cluster::api::image_reference;
use cluster::api::internal::{ClusterConfiguration, Etcd};
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::images::{MIN_EXTERNAL_ETCD_VERSION, etcd_image};
use cluster::artifacts::static_pod::Component;
use cluster::etcd::AlarmKind;
use host::Diagnostic;

use super::{Scene, UpgradeCheck, error, warning};
use crate::Context;
use crate::context::finding::{Finding, Severity};
use crate::control_plane::edits::ManifestChange;
use crate::observed::etcd::events;
use crate::observed::etcd::members::agreement;
use crate::observed::etcd::status::{ClusterStatus, status};
use crate::preflight::PreflightError;
use crate::upgrade::health::report_findings;

pub(super) async fn check(scene: &Scene<'_>) -> Vec<Finding> {
    let status = match status(scene.context).await {
        Ok(status) => status,
        Err(e) => {
            let reason = Diagnostic::of(&e).one_line();
            return vec![warning(UpgradeCheck::EtcdMembers, format!("could not check etcd: {reason}"), "")];
        }
    };
    let mut findings = check_members(&status);
    let cluster = &scene.config.cluster;
    if scene.etcd && matches!(cluster.etcd, Etcd::Local(_)) {
        let image = etcd_image(cluster);
        let wanted = image_reference::tag(&image);
        let versions = status.answers().map(|(_, answer)| answer.status.version.as_str());
        let members = status.members.len();
        findings.extend(check_versions(versions, wanted, members));
    }
    findings
}

/// Checks the version step if `upgrade node` changes the tag of etcd's image.
pub(crate) async fn check_new_tag(context: Context<'_>, changes: &[ManifestChange]) -> Option<Finding> {
    let change = changes.iter().find(|change| change.new.component() == Component::Etcd)?;
    let (current, wanted) =
        (image_reference::tag(change.old.image()?), image_reference::tag(change.new.image()?));
    if current == wanted {
        return None;
    }
    match status(context).await {
        Ok(status) => {
            let running: Vec<&str> =
                status.answers().map(|(_, answer)| answer.status.version.as_str()).collect();
            check_first_member(&running, wanted, status.members.len())
        }
        Err(e) => {
            let reason = Diagnostic::of(&e).one_line();
            Some(warning(UpgradeCheck::EtcdVersion, format!("could not check etcd: {reason}"), ""))
        }
    }
}

/// Checks only the first member that goes to a minor version, because the others have to follow it.
fn check_first_member(running: &[&str], wanted: &str, members: usize) -> Option<Finding> {
    let to = parse(wanted)?;
    if running.iter().copied().filter_map(parse).any(|from| from.minor == to.minor) {
        return None;
    }
    check_versions(running.iter().copied(), wanted, members)
}

/// The version in an image tag or in the status of a member.
fn parse(version: &str) -> Option<KubernetesVersion> {
    version.split('-').next()?.parse().ok()
}

/// Checks that the new API server finds its etcd for events. Otherwise it would not start, and neither would the old one after a
/// rollback.
pub(crate) async fn check_events(context: Context<'_>, cluster: &ClusterConfiguration) -> Option<Finding> {
    let extra_args = cluster.api_server.component.extra_args.iter();
    let arguments: Vec<(&str, &str)> =
        extra_args.map(|arg| (arg.name.as_str(), arg.value.as_str())).collect();
    let lost = events::require_for(context.host, &EtcdOverrides::parse(&arguments)).await.err()?;
    let remedy = "start its members, or remove etcd-servers-overrides from the cluster's configuration";
    Some(error(UpgradeCheck::EtcdMembers, lost.to_string(), remedy))
}

fn check_members(status: &ClusterStatus) -> Vec<Finding> {
    let mut findings = Vec::new();
    for found in &status.members {
        let title = found.member.title();
        if !found.is_serving() {
            // A learner, which a killed `join` may have left, does not count towards the quorum.
            let finding = if found.member.is_learner { warning } else { error };
            findings.push(finding(
                UpgradeCheck::EtcdMembers,
                format!(
                    "etcd member {title} does not respond or has no leader ({})",
                    found.member.peer_urls.join(" ")
                ),
                "start it, or remove it; for details: kubewright etcd status",
            ));
        }
    }
    for raised in &status.alarms {
        let remedy = match raised.kind {
            AlarmKind::Corrupt => {
                "members have different data: replace the member that differs before you do anything else"
            }
            _ => {
                "free space, then disarm the alarm: kubewright etcd defrag --compact, kubewright etcd alarm disarm"
            }
        };
        findings.push(error(UpgradeCheck::EtcdAlarms, format!("etcd accepts no writes: {raised}"), remedy));
    }
    if let Err(views) = agreement(status) {
        findings.push(error(
            UpgradeCheck::EtcdMembers,
            format!("the etcd members disagree on the member list: {}", views.join("; ")),
            "take a snapshot on each node (kubewright etcd snapshot save FILE), then reset the nodes whose members \
             are in the minority, and join them again",
        ));
    }
    findings
}

/// A requirement from etcd's upgrade guides on the version from which a minor version is reached.
struct Step {
    /// The target minor version.
    to: u64,
    /// The first patch release of the previous minor version from which the upgrade is safe.
    from: &'static str,
    /// Versions before this one are an error, not a warning. A cluster has them only by its administrator's choice: no
    /// supported kubeadm release installs them.
    refused_before: Option<&'static str>,
    /// The smallest number of members for which the requirement applies.
    members: usize,
    /// What can go wrong if the requirement is not met.
    harm: &'static str,
}

const STEPS: [Step; 2] = [
    // https://etcd.io/blog/2025/zombie_members_upgrade and upgrade_from_3.5_to_3.6_issue
    Step {
        to: 6,
        from: "3.5.26",
        refused_before: Some("3.5.20"),
        members: 1,
        harm: "members that were removed long ago can reappear, and former learners can keep etcd from starting",
    },
    // https://etcd.io/docs/v3.7/upgrades/upgrade_3_7
    Step {
        to: 7,
        from: "3.6.11",
        refused_before: None,
        members: 2,
        harm: "the old and the new version may not work together while members are upgraded one at a time",
    },
];

/// Fails if etcd members cannot go from their running versions to `wanted`. An error that is listed in `ignored` becomes a
/// warning. Only a version that the user has chosen may be an earlier patch release.
pub fn check_etcd_versions(
    context: Context<'_>,
    running: &[String],
    (wanted, is_chosen): (&str, bool),
    members: usize,
    ignored: &[String],
) -> Result<(), PreflightError> {
    let running = || running.iter().map(String::as_str);
    let objection =
        check_way_back(running(), wanted, is_chosen).or_else(|| check_versions(running(), wanted, members));
    report_findings(context, objection.into_iter().collect(), ignored)
}

/// The most severe finding among the members, which may run different versions.
fn check_versions<'v>(
    running: impl Iterator<Item = &'v str>,
    wanted: &str,
    members: usize,
) -> Option<Finding> {
    let found = running.filter_map(|running| check_version(running, wanted, members));
    found.max_by_key(|found| found.severity == Severity::Error)
}

/// Refuses a downgrade: a member does not start with the data of a newer minor version.
fn check_way_back<'v>(
    mut running: impl Iterator<Item = &'v str>,
    wanted: &str,
    is_chosen: bool,
) -> Option<Finding> {
    let to = parse(wanted)?;
    let is_newer = |from: KubernetesVersion| from.minor > to.minor || (!is_chosen && to.is_older_than(&from));
    let newer = running.find(|running| parse(running).is_some_and(is_newer))?;
    let message = format!("etcd {newer} cannot be downgraded to {wanted}");
    Some(error(
        UpgradeCheck::EtcdVersion,
        message,
        "set etcd.local.imageTag in the configuration file to the version that runs, or a later one",
    ))
}

/// Checks one member's version: etcd must go one minor version at a time, and API servers need a minimum version. A member
/// that is newer than `wanted` is left as it is.
fn check_version(running: &str, wanted: &str, members: usize) -> Option<Finding> {
    let (from, to, least) = (parse(running)?, parse(wanted)?, parse(MIN_EXTERNAL_ETCD_VERSION)?);
    let told = |reason: &str| format!("etcd upgrade from {running} to {wanted}: {reason}");
    let other_tag = "set etcd.local.imageTag to another version, or remove it: kubectl -n kube-system edit configmap kubeadm-config";
    if to.is_older_than(&least) && from.is_older_than(&least) {
        let reason = format!("the new version of Kubernetes needs etcd {least} or later");
        return Some(error(UpgradeCheck::EtcdVersion, told(&reason), other_tag));
    }
    if to.minor > from.minor + 1 {
        return Some(error(
            UpgradeCheck::EtcdVersion,
            told("etcd must be upgraded one minor version at a time"),
            other_tag,
        ));
    }
    let step = STEPS.iter().find(|step| step.to == to.minor && from.minor < to.minor)?;
    let is_before = |version| parse(version).is_some_and(|version| from.is_older_than(&version));
    if members < step.members || !is_before(step.from) {
        return None;
    }
    let finding = if step.refused_before.is_some_and(is_before) { error } else { warning };
    let remedy = format!(
        "upgrade etcd to {0} first: set etcd.local.imageTag to {0}-0 (kubectl -n kube-system edit configmap \
         kubeadm-config), run `kubewright upgrade node` on each control-plane node, and remove the setting again",
        step.from
    );
    Some(finding(
        UpgradeCheck::EtcdVersion,
        told(&format!("upgrade to {} first, because otherwise {}", step.from, step.harm)),
        &remedy,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::etcd_members::{answering, cluster, silent};

    #[test]
    fn etcd_goes_minor_version_by_minor_version() {
        let check = |running: &str, wanted: &str, expected: bool| {
            assert_eq!(check_version(running, wanted, 3).is_none(), expected, "{running} {wanted}");
        };
        check("3.6.11", "3.7.0-0", true);
        check("3.6.8", "3.6.8-0", true);
        check("3.6.8", "3.5.30-0", true);
        check("3.5.30", "3.7.0-0", false);
        check("3.5.1", "3.5.1-0", false);
        check("3.6.8", "latest", true);
    }

    #[test]
    fn there_is_no_way_back_to_an_earlier_minor_version() {
        let check = |wanted: &str, expected: bool| {
            assert_eq!(
                check_way_back(["3.6.8", "3.7.0"].into_iter(), wanted, true).is_none(),
                expected,
                "{wanted}"
            );
        };
        check("3.6.8-0", false);
        check("3.7.0-0", true);
        check("latest", true);
    }

    #[test]
    fn a_patch_level_may_have_to_come_first() {
        let check = |running: &str, wanted: &str, members: usize, expected: Option<Severity>| {
            let found = check_version(running, wanted, members);
            assert_eq!(found.as_ref().map(|found| found.severity), expected, "{running} {wanted} {members}");
            assert!(found.is_none_or(|found| found.remedy.unwrap().contains("etcd.local.imageTag")));
        };
        check("3.5.26", "3.6.8-0", 3, None);
        check("3.5.24", "3.6.5-0", 1, Some(Severity::Warning));
        check("3.5.19", "3.6.5-0", 3, Some(Severity::Error));
        check("3.6.8", "3.7.0-0", 3, Some(Severity::Warning));
        check("3.6.8", "3.7.0-0", 1, None);
        check("3.6.11", "3.7.0-0", 3, None);
    }

    #[test]
    fn later_members_follow_the_first() {
        assert!(check_first_member(&["3.5.19", "3.5.19"], "3.6.5-0", 2).is_some());
        assert!(check_first_member(&["3.6.5", "3.5.19"], "3.6.5-0", 2).is_none());
        assert!(check_first_member(&["3.6.5", "3.5.26"], "3.7.0-0", 2).is_some());
    }

    #[test]
    fn the_worst_version_counts() {
        let check = |running: [&str; 3]| {
            let found = check_versions(running.into_iter(), "3.6.5-0", 3);
            assert_eq!(found.unwrap().severity, Severity::Error, "{running:?}");
        };
        check(["3.5.24", "3.5.19", "3.5.26"]);
        check(["3.5.19", "3.5.24", "3.5.24"]);
    }

    #[test]
    fn a_learner_that_is_down_stops_no_upgrade() {
        let check = |is_learner: bool, expected: Severity| {
            let mut down = silent(2);
            down.member.is_learner = is_learner;
            let found = check_members(&cluster(vec![answering(1, &[1, 2]), down]));
            assert_eq!(found.iter().map(|found| found.severity).collect::<Vec<_>>(), [expected]);
        };
        check(true, Severity::Warning);
        check(false, Severity::Error);
    }

    #[test]
    fn an_earlier_patch_release_must_be_chosen() {
        let refusal =
            |is_chosen| check_way_back(["3.7.3"].into_iter(), "3.7.0-0", is_chosen).map(|it| it.message);
        assert_eq!(refusal(false).as_deref(), Some("etcd 3.7.3 cannot be downgraded to 3.7.0-0"));
        assert_eq!(refusal(true), None);
    }
}
