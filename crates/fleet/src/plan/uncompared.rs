//! Names what a plan could not compare, so that a plan without steps is not taken for proof that nothing differs.

use cluster::api::version::KubernetesVersion;
use cluster::release::Release;

use super::changes::Consequences;
use super::{FleetState, Note, Plan};
use crate::file::{ClusterFile, UID};

/// The end of the sentence on nodes without a baseline.
pub const ADVICE_TO_RECORD: &str = "; to record them as they are: kubewright cluster drift FILE --accept";
const HELP_FOR_SECRET: &str = "correct its name, or get it from where you keep secrets; a plan can be saved without it, and applied where it exists";

impl Plan {
    /// Notes the secret files that this machine lacks, a missing `clusterUID`, and the nodes without a baseline.
    pub(super) fn mind_uncompared(mut self, file: &ClusterFile, seen: &FleetState) -> Self {
        for (field, path) in file.missing_secrets() {
            let message = format!("is not compared, because {} does not exist", path.display());
            self.uncompared.push(format!("{field} {message}"));
            self.notes.push(Note::new(None, &field, message, HELP_FOR_SECRET).advice());
        }
        // `apply` adds the line, but a CI job discards its checkout.
        if let Some(uid) = seen.cluster_uid.as_ref().filter(|_| file.cluster_uid.is_none()) {
            self.uncompared.push(format!(
                "the file does not say which backups are this cluster's; add this line: {UID}: {uid}"
            ));
        }
        if !seen.without_baseline.is_empty() {
            self.uncompared.push(format!(
                "it is unknown whether there are manual edits on {}, because no settings were recorded there{ADVICE_TO_RECORD}",
                seen.without_baseline.join(", ")
            ));
        }
        self
    }

    /// A plan without steps, whose notes name what cannot be checked: missing secrets, unusable bundles and an unknown version.
    pub(crate) fn without_hosts(file: &ClusterFile) -> Self {
        let (mut found, seen) = (Consequences::default(), FleetState::default());
        file.bundle.0.iter().for_each(|bundle| found.bundle_file(bundle, &file.kubernetes_version));
        for bundle in &file.upgrade_through {
            let Err(reason) = &bundle.contents else { continue };
            let note = Note::new(
                None,
                "upgradeThrough",
                format!("is not checked: {reason}"),
                "correct its name, or create it",
            );
            found.notes.push(if bundle.is_missing { note.advice() } else { note });
        }
        let version = file.kubernetes_version.parse::<KubernetesVersion>();
        if version.is_ok_and(|version| Release::of_minor(version.minor).is_none()) {
            let message = format!(
                "{} is unknown to this release of Kubewright, so flags are not checked",
                file.kubernetes_version
            );
            found.notes.push(Note::new(
                None,
                "kubernetesVersion",
                message,
                "correct the version, or update Kubewright",
            ));
        }
        Self { notes: found.notes, ..Self::default() }.mind_bundles(file, &seen).mind_uncompared(file, &seen)
    }
}
