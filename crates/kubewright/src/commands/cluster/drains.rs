//! Shows what the drains of a plan would meet.

use fleet::plan::{DrainOutlook, MAX_SHOWN_FINDINGS};
use host::ShellWord;
use kubeadm::actions::node::drain::forecast::{Concern, DrainEffect, DrainFinding};

use crate::render::document::Document;
use crate::render::table;

/// The notes for findings.
const NOTES: [(DrainEffect, &str); 6] = [
    (DrainEffect::Blocks, "these Pods block a drain, so this plan cannot run"),
    (DrainEffect::Loses, "this plan deletes these volumes, or these Pods without a controller"),
    (
        DrainEffect::MayBlock,
        "these Pods may block a drain: it waits for a budget or a shutdown, but fails at once rather than lose a Pod or its data; \
         an upgrade or a patch then tries that node again after the others",
    ),
    (
        DrainEffect::Stays,
        "these Pods stay on the only node; a reboot can destroy a Pod without a controller, and an emptyDir volume in memory",
    ),
    (DrainEffect::Interrupts, "evicted Pods stay down until their node is back, or another can take them"),
    (
        DrainEffect::Lingers,
        "no drain waits for these Pods once they have ended, but a StatefulSet starts no successor while they stay",
    ),
];
const HELP_FOR_VOLUMES: &str =
    "  help: Pods that need such a volume stay Pending; copy or move its data first\n";

/// Formats the outlook as notes of a plan.
pub(super) fn text(outlook: &DrainOutlook) -> String {
    let mut text = String::new();
    if !outlook.wait_for.is_empty() {
        let words = Vec::from_iter(outlook.wait_for.iter().map(|word| ShellWord::new(word).to_string()));
        let command = words.join(" ");
        text.push_str(&format!("\nnote: each drain waits until this succeeds: {}\n", table::cell(&command)));
    }
    if let Some(reason) = &outlook.unknown {
        text.push_str(&format!(
            "\nnote: it is unknown what blocks a drain or what it deletes, because the API request failed: {}\n",
            table::cell(reason)
        ));
    }
    for (effect, note) in NOTES {
        let findings =
            Vec::from_iter(outlook.forecast.findings.iter().filter(|finding| finding.effect == effect));
        if findings.is_empty() {
            continue;
        }
        text.push_str(&format!("\nnote: {note}\n"));
        // Volumes come first, and none is left out.
        let volumes = findings.iter().filter(|finding| finding.concern == Concern::LocalVolume).count();
        let shown = volumes + MAX_SHOWN_FINDINGS;
        for DrainFinding { node, message, .. } in findings.iter().take(shown) {
            let line = format!("{}  {message}", node.as_deref().unwrap_or("-"));
            text.push_str(&format!("  {}\n", table::cell(&line)));
        }
        if findings.len() > shown {
            text.push_str(&format!("  and {} more\n", findings.len() - shown));
        }
        text.extend((volumes > 0).then_some(HELP_FOR_VOLUMES));
    }
    text
}

/// Converts the outlook into a document for structured output.
pub(super) fn document(outlook: &DrainOutlook) -> Document {
    let optional = |text: &Option<String>| text.as_ref().map_or(Document::Null, Document::text);
    let finding = |finding: &DrainFinding| {
        let effect = match finding.effect {
            DrainEffect::Blocks => "blocks",
            DrainEffect::Loses => "loses",
            DrainEffect::MayBlock => "may-block",
            DrainEffect::Stays => "stays",
            DrainEffect::Interrupts => "interrupts",
            DrainEffect::Lingers => "lingers",
        };
        let cause = match finding.concern {
            Concern::LocalVolume => "local-volume",
            Concern::UnmeetableBudget { .. }
            | Concern::SeveralBudgets { .. }
            | Concern::BudgetWithoutPlace { .. }
            | Concern::ExhaustedBudget { .. } => "budget",
            Concern::NoOtherNode => "no-other-node",
            Concern::Unmanaged => "unmanaged",
            Concern::EmptyDir => "empty-dir",
            Concern::Finalizer => "finalizer",
            Concern::LongShutdown => "long-shutdown",
            Concern::JobNotRetried => "job-not-retried",
        };
        Document::Object(vec![
            ("host", optional(&finding.node)),
            ("effect", Document::text(effect)),
            ("cause", Document::text(cause)),
            ("message", Document::text(&finding.message)),
        ])
    };
    Document::Object(vec![
        ("waitFor", Document::texts(&outlook.wait_for)),
        ("findings", Document::List(outlook.forecast.findings.iter().map(finding).collect())),
        ("unknown", optional(&outlook.unknown)),
    ])
}

#[cfg(test)]
mod tests {
    use fleet::plan::Plan;
    use serde_json::json;

    use super::*;

    #[test]
    fn whoever_agrees_sees_the_losses_and_what_is_unknown() {
        let mut outlook = DrainOutlook::default();
        assert_eq!(text(&outlook), "");
        outlook.unknown = Some("no answer".into());
        assert!(text(&outlook).contains("the API request failed: no answer\n"));
        let (effect, node) = (DrainEffect::Loses, Some("w1".into()));
        let volume = DrainFinding { effect, concern: Concern::LocalVolume, node, message: "v".into() };
        outlook.forecast.findings = vec![volume; MAX_SHOWN_FINDINGS + 1];
        assert_eq!(text(&outlook).matches("  w1  v\n").count(), MAX_SHOWN_FINDINGS + 1);
        let saved = json!({ "steps": [], "hosts": [], "drains": document(&outlook).to_value() });
        assert_eq!(serde_json::from_value::<Plan>(saved).unwrap(), Plan::default());
    }

    #[test]
    fn a_plan_that_is_refused_shows_why() {
        let mut outlook = DrainOutlook::default();
        let (effect, node) = (DrainEffect::Blocks, Some("w1".into()));
        outlook.forecast.findings =
            vec![DrainFinding { effect, concern: Concern::EmptyDir, node, message: "m".into() }];
        assert!(text(&outlook).ends_with("cannot run\n  w1  m\n"));
        assert_eq!(document(&outlook).to_value()["findings"][0]["effect"], "blocks");
        assert!(outlook.require_unblocked(&fleet::file::ClusterFile::default().drain).is_err());
    }
}
