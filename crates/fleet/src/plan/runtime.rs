//! Plans for the field `containerdVersion`.

use std::collections::BTreeSet;

use kubeadm::situation::Condition;
use lifecycle::maintenance::runtime_upgrade::way_around;
use lifecycle::settings::own_settings::Altered;
use upstream::containerd::{ContainerdVersion, UpgradeObstacle};

use super::changes::Consequences;
use super::{Action, FleetState, Step};
use crate::file::{ClusterFile, HostSpec, State};
use crate::observed::drift::Kind;

const FIELD: &str = "containerdVersion";

impl Consequences {
    /// Plans for the containerd of one host, or says why it cannot get the version of the file.
    pub(super) fn of_runtime(
        file: &ClusterFile,
        seen: &FleetState,
        host: &HostSpec,
        is_new: bool,
    ) -> Result<Self, String> {
        let mut this = Self::default();
        let found = seen.hosts.get(&host.name).filter(|_| host.state == State::Present);
        let (Some(wanted), Some((found, _))) = (file.containerd(), found) else { return Ok(this) };
        if seen.situations.get(&host.name).is_some_and(|summary| summary.find(Condition::Runtime).is_some()) {
            // The version in the middle of a change means nothing, and the change has passed its checks.
            this.steps.push(Step::new(&host.name, Action::UpgradeRuntime));
            return Ok(this);
        }
        let Some(installed) = found.containerd.as_deref().and_then(ContainerdVersion::parse) else {
            if is_new && !found.has_runtime {
                this.steps.push(Step::new(&host.name, Action::InstallRuntime));
            } else {
                let message = "is not installed: the kubelet uses no containerd that systemd starts".into();
                this.advise(
                    Some(host),
                    FIELD,
                    message,
                    "upgrade the container runtime of this host as it was installed",
                );
            }
            return Ok(this);
        };
        match installed.obstacle_to(wanted).filter(|it| !is_new || *it != UpgradeObstacle::TooFar) {
            Some(UpgradeObstacle::Older) => {
                let help =
                    &format!("containerd is never downgraded; name {} or later", installed.with_fixes());
                this.advise(Some(host), FIELD, format!("stays {installed} (the file has {wanted})"), help);
            }
            Some(obstacle) => {
                return Err(format!(
                    "{}; {}",
                    obstacle.sentence(installed, wanted),
                    way_around(obstacle, installed)
                ));
            }
            None if installed == wanted => {}
            None if is_new => this.steps.push(Step::new(&host.name, Action::InstallRuntime)),
            None => {
                let change = Altered {
                    name: "containerd".into(),
                    from: Some(installed.to_string()),
                    to: Some(wanted.to_string()),
                };
                this.steps.push(Step::new(&host.name, Action::CheckRuntime));
                this.step(host, Action::UpgradeRuntime, Kind::Setting, &[change]);
            }
        }
        Ok(this)
    }
}

/// Names the versions of containerd that lack support or security fixes, and that the hosts will have after this file is applied.
pub fn runtime_warnings(file: &ClusterFile, seen: &FleetState) -> Vec<String> {
    let found =
        seen.hosts.values().filter_map(|(found, _)| ContainerdVersion::parse(found.containerd.as_deref()?));
    flaws(found, file.containerd())
}

fn flaws(found: impl Iterator<Item = ContainerdVersion>, wanted: Option<ContainerdVersion>) -> Vec<String> {
    let resulting: BTreeSet<_> = found.filter(|version| wanted <= Some(*version)).chain(wanted).collect();
    let warning = |version: ContainerdVersion| {
        let (flaw, successor) = (version.flaw()?, version.usual_successor());
        let setting = match version.line_on_the_way() {
            Some(line) => {
                format!("{FIELD} to the last patch release of {line}, and afterwards to {successor}")
            }
            None => format!("{FIELD}: {successor}"),
        };
        Some(format!("{flaw}; to upgrade the hosts that have it, set {setting}"))
    };
    resulting.into_iter().filter_map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_versions_that_hosts_end_up_with_are_judged() {
        let warnings = |found: &[&str], wanted: &str| {
            flaws(
                found.iter().copied().filter_map(ContainerdVersion::parse),
                ContainerdVersion::parse(wanted),
            )
        };
        let ended = "containerd 2.2.1 has no support any more; to upgrade the hosts that have it, set containerdVersion: 2.3.9";
        assert_eq!(warnings(&["2.2.1", "2.3.9", "2.2.1"], ""), [ended]);
        assert_eq!(warnings(&["2.1.9"], "2.2.1"), [ended]);
        assert_eq!(warnings(&[], "2.2.1"), [ended]);
        assert!(warnings(&["1.7.24", "2.2.1"], "2.3.9").is_empty());
        assert!(
            warnings(&["2.1.9"], "")[0].ends_with("the last patch release of 2.2, and afterwards to 2.3.9")
        );
    }
}
