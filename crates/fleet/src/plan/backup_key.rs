//! Plans for a checkout that has another key for the backups than the cluster, or lacks the secret files of `backup`.

use std::collections::BTreeSet;

use lifecycle::backup::KEY_CHANGE_CONSEQUENCES;
use lifecycle::settings::own_settings::Altered;

use super::{Action, FleetState, Note, Plan};
use crate::FleetError;
use crate::file::{Backup, ClusterFile};

const KEY: &str = "backup.key";
const TARGET: &str = "backup.to";

impl Plan {
    /// The note on a key that this plan gives the backups in place of their present one. The user is asked about it.
    pub fn key_change(&self) -> Option<&Note> {
        self.other_key.as_ref().filter(|_| self.scheduling_hosts().next().is_some())
    }

    /// Notes which key is replaced. A missing key is not known to be another one.
    pub(super) fn mind_backup_key(mut self, file: &ClusterFile, seen: &FleetState) -> Self {
        let has_key = |backup: &&Backup| backup.missing_files().all(|(field, _)| field != "key");
        self.other_key = file.backup.as_ref().filter(has_key).and_then(|backup| other_key(backup, seen));
        self
    }

    /// Fails if a step needs a secret file of `backup` that this machine lacks. The plan can still be applied elsewhere.
    pub(crate) fn require_backup_files(&self, file: &ClusterFile) -> Result<(), FleetError> {
        let hosts: Vec<&str> = self.scheduling_hosts().collect();
        let Some(backup) = file.backup.as_ref().filter(|_| !hosts.is_empty()) else { return Ok(()) };
        let is_new = self.member.is_none() && !file.names_cluster();
        backup.require_files(&format!("scheduling backups on {}", hosts.join(", ")), is_new)
    }

    fn scheduling_hosts(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().filter(|step| step.action == Action::ScheduleBackups).map(|step| step.host.as_str())
    }
}

/// Describes the change of the key if nodes have another one, or if no node can say which key earlier backups have.
fn other_key(backup: &Backup, seen: &FleetState) -> Option<Note> {
    let changes = || seen.features.values().flat_map(|features| &features.backups);
    let keys = || changes().filter(|change| change.name == KEY);
    let former: BTreeSet<&str> = keys().filter_map(|change| change.from.as_deref()).collect();
    let path = backup.key.path.display();
    let message = if let Some(new) = keys().find_map(|change| change.from.as_ref().and(change.to.as_ref())) {
        let former = Vec::from_iter(former).join(" and the key ");
        format!(
            "changes. The backups of this cluster have the key {former}, and {path} has the key {new}. {KEY_CHANGE_CONSEQUENCES}"
        )
    } else if is_key_unknown(seen) {
        format!(
            "names {path}, which encrypts the backups at the target from now on; keep a copy of it outside the cluster. If the target already has backups of this \
             cluster with another key, they still need that key."
        )
    } else {
        return None;
    };
    Some(Note {
        host: None,
        field: KEY.into(),
        message,
        help: format!(
            "to keep the key of existing backups, put that key into {path} before you apply this plan"
        ),
        is_advice: true,
    })
}

/// Whether the cluster runs, and none of its control-plane nodes has a schedule whose key was compared. A restore has opened a backup.
fn is_key_unknown(seen: &FleetState) -> bool {
    let is_unknown =
        |change: &Altered| [KEY, TARGET].contains(&change.name.as_str()) && change.from.is_none();
    let is_control_plane = |name: &str| seen.hosts.get(name).is_some_and(|(facts, _)| facts.is_control_plane);
    let nodes: Vec<_> = seen.features.iter().filter(|(name, _)| is_control_plane(name)).collect();
    let is_restoring = seen.hosts.values().any(|(facts, _)| facts.restore.record.is_some());
    !is_restoring && !nodes.is_empty() && nodes.iter().all(|(_, node)| node.backups.iter().any(is_unknown))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use host::local::LocalHost;
    use host::{Diagnostic, Explain};
    use lifecycle::agent::facts::HostFacts;
    use lifecycle::settings::features::FeatureChanges;

    use super::*;
    use crate::plan::Step;

    const FILE: &str = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
backup: {to: 's3://backups/prod', key: backup.key, credentials: s3.env}
hosts: [{name: cp1, role: control-plane}, {name: w1}]
";

    fn with_secrets() -> ClusterFile {
        ClusterFile::parse(Path::new("/git/cluster.yaml"), FILE).unwrap()
    }

    fn without_secrets() -> ClusterFile {
        let (mut file, empty) = (with_secrets(), tempfile::tempdir().unwrap());
        file.read_features(&empty.path().join("cluster.yaml"), &LocalHost::new(None)).unwrap();
        file
    }

    /// Completes a plan with one step, for a running cluster whose control-plane node reports these changes.
    fn planned(file: &ClusterFile, step: Step, backups: &[Altered]) -> Plan {
        let facts = HostFacts { is_control_plane: true, ..HostFacts::default() };
        let features = FeatureChanges { backups: backups.to_vec(), ..FeatureChanges::default() };
        let seen = FleetState {
            hosts: [("cp1".into(), (facts, 0))].into(),
            features: [("cp1".into(), features)].into(),
            ..FleetState::default()
        };
        Plan { steps: vec![step], member: Some("cp1".into()), ..Plan::default() }
            .mind_uncompared(file, &seen)
            .mind_backup_key(file, &seen)
    }

    fn schedule() -> Step {
        Step::new("cp1", Action::ScheduleBackups)
    }

    fn altered(name: &str, from: Option<&str>) -> [Altered; 1] {
        [Altered { name: name.into(), from: from.map(Into::into), to: Some("new".into()) }]
    }

    #[test]
    fn a_worker_joins_without_the_secret_files_and_the_plan_says_what_it_has_not_compared() {
        let file = without_secrets();
        let plan = planned(&file, Step::new("w1", Action::Join), &[]);
        plan.require_backup_files(&file).unwrap();
        let fields: Vec<&str> = plan.notes.iter().map(|note| note.field.as_str()).collect();
        assert_eq!(fields, ["backup.key", "backup.credentials"]);
        assert_eq!(plan.key_change(), None);
        assert_eq!(file.backup.unwrap().order().missing, ["key", "credentials"]);
    }

    #[test]
    fn a_step_that_needs_the_key_is_refused_and_only_a_new_cluster_is_advised_to_make_one() {
        let file = without_secrets();
        let refused =
            Diagnostic::of(&planned(&file, schedule(), &[]).require_backup_files(&file).unwrap_err());
        assert_eq!((refused.code.0, refused.exit_status, refused.faults.len()), ("cluster.file", 3, 2));
        assert!(refused.help.is_some_and(|help| help.contains("Do not make a new key")));
        let first = Plan { steps: vec![schedule()], ..Plan::default() };
        let refused = first.require_backup_files(&file).unwrap_err();
        assert!(refused.help().is_some_and(|help| help.contains("age-keygen")));
    }

    #[test]
    fn another_key_is_in_the_plan_with_its_consequences() {
        let message = |changes: &[Altered]| {
            planned(&with_secrets(), schedule(), changes).key_change().map(|note| note.message.clone())
        };
        let changed = message(&altered(KEY, Some("old"))).unwrap();
        assert!(changed.contains("have the key old, and backup.key has the key new"), "{changed}");
        assert!(changed.contains("still need the former key"), "{changed}");
        assert!(
            message(&altered(TARGET, None))
                .is_some_and(|it| it.contains("encrypts the backups at the target"))
        );
        assert_eq!(message(&altered(TARGET, Some("s3://other"))), None);
        assert_eq!(message(&[]), None);
    }
}
