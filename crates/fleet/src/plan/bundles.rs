//! Notes the bundles of a file that cannot be read.

use super::{FleetState, Note, Plan, Step};
use crate::file::ClusterFile;

impl Plan {
    /// A checkout of the file usually lacks its bundles. That is only advice, unless a step needs one.
    pub(super) fn mind_bundles(mut self, file: &ClusterFile, seen: &FleetState) -> Self {
        for bundle in &file.bundle.0 {
            let Err(reason) = &bundle.contents else { continue };
            let needs_it = |step: &Step| {
                let chosen = seen.processors.get(&step.host).map(|it| file.bundle.for_processor(it));
                (self.needs_bundle(step) || step.action.needs_runtime())
                    && chosen.is_none_or(|chosen| chosen.is_some_and(|it| it.name == bundle.name))
            };
            let is_needed = self.steps.iter().any(needs_it);
            let consequence =
                if is_needed { "cannot be installed" } else { "is not compared with the nodes" };
            let help = format!(
                "correct its name, or create it: kubewright bundle create --kubernetes-version {}",
                file.kubernetes_version
            );
            let note = Note::new(None, "bundle", format!("{consequence}: {reason}"), help);
            self.uncompared.push(format!("bundle {}", note.message));
            self.notes.push(if bundle.is_missing && !is_needed { note.advice() } else { note });
        }
        self
    }
}
