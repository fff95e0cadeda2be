//! Determines which changes by others a run overwrites, because it writes the same files and objects.

use cluster::artifacts::layout::KUBELET_CONFIG;
use lifecycle::drift::Edit;
use lifecycle::settings::own_settings::Phase;

use super::{Edited, Plan};
use crate::plan::Action::{
    ConfigureCluster, ConfigureNode, Patch, ReplacePrograms, UpgradeCluster, UpgradeNode,
};
use crate::plan::{Action, Step};

/// Files and objects, each with the steps that rewrite it from the cluster's settings, the host's patches or the
/// bundle.
const WRITTEN: [(&str, &[Action]); 8] = [
    (KUBELET_CONFIG, &[UpgradeNode, ReplacePrograms, ConfigureNode]),
    ("/usr/lib/systemd/system/kubelet.service", &[UpgradeNode, ReplacePrograms]),
    ("/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf", &[UpgradeNode, ReplacePrograms]),
    ("ClusterRoleBinding kubeadm:kubelet-bootstrap", &[UpgradeCluster]),
    ("ClusterRoleBinding kubeadm:node-autoapprove-bootstrap", &[UpgradeCluster]),
    ("DaemonSet kube-proxy", &[UpgradeCluster]),
    ("Deployment coredns", &[UpgradeCluster, ConfigureCluster]),
    ("Service kube-dns", &[UpgradeCluster, ConfigureCluster]),
];
/// Files and objects, each with the phase that rewrites it when its patches change.
const PATCHED: [(&str, Phase); 4] = [
    (KUBELET_CONFIG, Phase::Kubelet),
    ("DaemonSet kube-proxy", Phase::KubeProxy),
    ("Deployment coredns", Phase::CoreDns),
    ("Service kube-dns", Phase::CoreDns),
];
/// The fields that survive a rewrite: restricted file permissions, and the number of DNS replicas.
const KEPT: [&str; 2] = ["permissions", "spec.replicas"];
/// The ends of the fields with sizes of CoreDNS and kube-proxy. The phases of `upgrade` keep them, and what was set in
/// their Pod templates.
const SIZES: [&str; 6] =
    ["].resources", ".limits", ".requests", ".cpu", ".memory", ".rollingUpdate.maxUnavailable"];

impl Plan {
    /// Returns the changes by others that the steps overwrite.
    pub fn overwritten(&self) -> Vec<Edited> {
        self.edits_that(|host, edit| self.steps.iter().any(|step| overwrites(step, host, edit)))
    }

    /// Returns the changes by others that the steps leave alone.
    pub fn staying(&self) -> Vec<Edited> {
        self.edits_that(|host, edit| !self.steps.iter().any(|step| overwrites(step, host, edit)))
    }

    fn edits_that(&self, is_meant: impl Fn(&str, &Edit) -> bool) -> Vec<Edited> {
        let of_host = |Edited { host, edits }: &Edited| {
            let edits: Vec<Edit> = edits.iter().filter(|edit| is_meant(host, edit)).cloned().collect();
            (!edits.is_empty()).then(|| Edited { host: host.clone(), edits })
        };
        self.edits.iter().filter_map(of_host).collect()
    }
}

/// Whether the next upgrade overwrites this change, even if it was accepted.
pub fn is_lost_with_upgrades(edit: &Edit) -> bool {
    [UpgradeCluster, UpgradeNode].iter().any(|action| overwrites(&Step::new("", *action), "", edit))
}

/// Whether a step overwrites what was changed on a host.
fn overwrites(step: &Step, host: &str, edit: &Edit) -> bool {
    let field = edit.field.as_deref().unwrap_or_default();
    let is_size = !edit.is_of_host() && SIZES.iter().any(|end| field.ends_with(*end));
    let is_set_in_pod = field.starts_with("spec.template.")
        && !field.ends_with(".image")
        && !field.contains("].resources.")
        && edit.to.is_some();
    let is_kept = KEPT.contains(&field) || ((is_size || is_set_in_pod) && step.action != ConfigureCluster);
    let is_there = step.host == host || !edit.is_of_host();
    !is_kept && is_there && rewrites(step, &edit.place)
}

/// Whether a step writes this file or object.
pub(super) fn rewrites(step: &Step, place: &str) -> bool {
    let writes = |(written, actions): &(&str, &[Action])| place == *written && actions.contains(&step.action);
    // Most cluster settings do not affect the DNS server.
    let mut settings = step.changes.iter().filter_map(|change| change.name.split_once('.'));
    let is_due = step.action != ConfigureCluster || settings.any(|(_, field)| is_of_dns(field));
    let changed = step.changes.iter().map(|change| change.name.as_str());
    match step.action {
        Patch => changed.filter_map(Phase::of).any(|phase| PATCHED.contains(&(place, phase))),
        _ => is_due && WRITTEN.iter().any(writes),
    }
}

/// Whether a change of this setting replaces the cluster's DNS server.
pub(crate) fn is_of_dns(field: &str) -> bool {
    field.starts_with("dns.") || field == "imageRepository"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observed::drift::{Difference, Kind};

    #[track_caller]
    fn check(step: &Step, expected: &[&str]) {
        let edit = |place: &str, field: Option<&str>| Edit {
            place: place.into(),
            field: field.map(str::to_owned),
            from: field.map(|_| "1".into()),
            to: Some("2".into()),
        };
        let of = |host: &str, edits: &[(&str, Option<&str>)]| Edited {
            host: host.into(),
            edits: edits.iter().map(|(place, field)| edit(place, *field)).collect(),
        };
        let unit = "/usr/lib/systemd/system/kubelet.service";
        let edits = vec![
            of("cp1", &[("DaemonSet kube-proxy", Some("spec.a")), ("Deployment coredns", Some("spec.a"))]),
            of("cp1", &[("Deployment coredns", Some("spec.replicas")), ("ConfigMap kube-proxy", Some("a"))]),
            of("w1", &[(KUBELET_CONFIG, Some("maxPods")), (KUBELET_CONFIG, Some("permissions"))]),
            of(
                "w1",
                &[(unit, Some("[Service] Nice")), ("/etc/a", None), ("/etc/crictl.yaml", Some("debug"))],
            ),
            of("w2", &[(KUBELET_CONFIG, Some("maxPods"))]),
        ];
        let plan = Plan { edits, steps: vec![step.clone()], ..Plan::default() };
        let listed = |all: Vec<Edited>| -> Vec<String> {
            let name = |host: &str, edit: &Edit| format!("{host} {}", edit.place);
            all.iter().flat_map(|it| it.edits.iter().map(|edit| name(&it.host, edit))).collect()
        };
        assert_eq!(listed(plan.overwritten()), expected, "{:?}", step.action);
        assert_eq!(listed(plan.staying()).len() + expected.len(), 10);
    }

    #[test]
    fn an_upgrade_overwrites_no_size_of_an_addon() {
        let is_lost = |field: &str| {
            let (place, field) = ("Deployment coredns".to_owned(), Some(field.to_owned()));
            is_lost_with_upgrades(&Edit { place, field, from: None, to: Some("2".into()) })
        };
        assert!(!is_lost("spec.template.spec.containers[coredns].resources.limits.memory"));
        assert!(!is_lost("spec.strategy.rollingUpdate.maxUnavailable"));
        assert!(!is_lost("spec.template.spec.nodeSelector.zone"));
        assert!(is_lost("spec.template.spec.containers[coredns].image"));
    }

    #[test]
    fn who_changes_settings_learns_what_a_run_overwrites() {
        const OF_W1: &str = "w1 /var/lib/kubelet/config.yaml";
        check(&Step::new("w1", Action::ConfigureNode), &[OF_W1]);
        check(&Step::new("w1", Action::UpgradeNode), &[OF_W1, "w1 /usr/lib/systemd/system/kubelet.service"]);
        check(&Step::new("w1", Action::Mark), &[]);
        check(
            &Step::new("cp1", Action::UpgradeCluster),
            &["cp1 DaemonSet kube-proxy", "cp1 Deployment coredns"],
        );
        let change = |name: &str| Step {
            changes: vec![Difference {
                kind: Kind::Setting,
                name: name.into(),
                from: None,
                to: None,
                is_drift: false,
            }],
            ..Step::new("cp1", Action::ConfigureCluster)
        };
        let patch = |name: &str| Step { host: "w1".into(), action: Action::Patch, ..change(name) };
        check(&patch("kubeletconfiguration.yaml"), &[OF_W1]);
        check(&patch("etcd.yaml"), &[]);
        check(&change("KubeletConfiguration.maxPods"), &[]);
        check(&change("ClusterConfiguration.dns.imageTag"), &["cp1 Deployment coredns"]);
    }
}
