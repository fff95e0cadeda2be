//! What a node remembers of a patch, over its reboot and until the run has ended.

use std::collections::BTreeSet;
use std::path::PathBuf;

use host::HostError;
use kubeadm::Context;
use kubeadm::notes::progress::PatchProgress;
pub use kubeadm::notes::progress::PatchStage as Stage;
use kubeadm::notes::{Note, NoteError};
use serde::{Deserialize, Serialize};

use super::Order;

/// A patch that has begun. Only root can read the file, because the command may have secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PatchNote {
    pub order: Order,
    #[serde(flatten)]
    pub progress: PatchProgress,
    /// The boot in which it has begun.
    pub(super) boot: String,
    /// A kernel was among the updates, also in an attempt that has failed.
    pub(super) has_kernel: bool,
    /// The kernel parameters for Pods that were on before.
    pub(super) parameters: Vec<PathBuf>,
    /// The units that ran replaced code. Each is noted before its restart.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) restarted: BTreeSet<String>,
}

impl PatchNote {
    /// `None` if this node remembers no patch.
    pub fn load(context: Context<'_>) -> Result<Option<Self>, NoteError> {
        Note::Patch.of(context).load(context.host)
    }

    /// For the commands that are the way out of a damaged note. They cannot continue its patch, so they get `None`.
    pub(super) fn load_if_intact(context: Context<'_>) -> Result<Option<Self>, HostError> {
        match Self::load(context) {
            Err(NoteError::Damaged { .. }) => Ok(None),
            loaded => loaded.map_err(NoteError::into_refusal),
        }
    }

    /// Whether there is a note, even a damaged one.
    pub(super) fn exists(context: Context<'_>) -> bool {
        Note::Patch.of(context).exists(context.host)
    }

    pub(super) fn save(&self, context: Context<'_>) -> Result<(), HostError> {
        Note::Patch.of(context).save(context.host, self)
    }

    pub(super) fn reach(&mut self, context: Context<'_>, stage: Stage) -> Result<(), HostError> {
        self.progress.stage = stage;
        self.save(context)
    }

    pub(super) fn remove(context: Context<'_>) -> Result<bool, HostError> {
        Note::Patch.of(context).remove(context.host)
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::KUBELET_KUBECONFIG;
    use kubeadm::CalledAs;
    use kubeadm::testbed::api::Api;
    use kubeadm::testbed::damaged_notes::{Harm, damage_in_turn};
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, stored};
    use serde_json::json;

    use super::super::{Reboot, abort, look};
    use super::*;

    #[test]
    fn a_note_of_version_1_opens() {
        let mut machine = FakeHost::ready();
        machine.file("/var/lib/kubewright/patch.json", stored("patch/patch.json"));
        let note = Testbed::new(machine).run(async |context| PatchNote::load(context)).0.unwrap().unwrap();
        assert_eq!(serde_json::to_vec(&note).unwrap(), stored("patch/patch.json"));
        assert_eq!(note.progress.stage, Stage::Failed("`false` failed with exit status 1".into()));
        assert_eq!((note.order.command, note.parameters.len()), (vec!["false".into()], 2));
    }

    #[test]
    fn a_damaged_note_means_what_the_table_says() {
        damage_in_turn(Note::Patch, &stored("patch/patch.json"), async |context| {
            PatchNote::load(context).map(|it| it.is_some()).map_err(HostError::from)
        });
    }

    #[test]
    fn a_patch_with_a_damaged_note_can_be_repeated() {
        let order = Order { command: vec!["true".into()], reboot: Reboot::Never, with_runtime: false };
        let mut testbed = Testbed::new(Harm::Truncated.machine(Note::Patch, &stored("patch/patch.json")));
        testbed.called_as = CalledAs::Kubewright;
        let prospect = testbed.run(async |context| look(context, &order).await).0.unwrap();
        assert!(prospect.is_unfinished && !prospect.is_done);
    }

    #[test]
    fn giving_up_a_patch_with_a_damaged_note_uncordons_the_node() {
        let fields = json!({
            "f:metadata": {"f:annotations": {"f:kubewright.dev/closed-for": {}}},
            "f:spec": {"f:unschedulable": {}},
        });
        let metadata = json!({"annotations": {"kubewright.dev/closed-for": "patch"}, "managedFields": [{"fieldsV1": fields}]});
        let api = Api::start(move |_| (200, json!({"metadata": metadata, "spec": {"unschedulable": true}})));
        let mut machine = Harm::Truncated.machine(Note::Patch, &stored("patch/patch.json"));
        machine.file(KUBELET_KUBECONFIG, api.kubeconfig(""));
        let mut testbed = Testbed::new(machine);
        testbed.called_as = CalledAs::Kubewright;
        let (outcome, _) =
            testbed.run(async |context| (abort(context).await.unwrap(), PatchNote::exists(context)));
        assert_eq!(outcome, (true, false));
        assert!(
            api.requests().iter().any(|it| it.starts_with("PATCH /api/v1/nodes/")),
            "{:?}",
            api.requests()
        );
    }
}
