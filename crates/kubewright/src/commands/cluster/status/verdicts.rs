//! The verdicts on nodes, as `cluster status` and `cluster plan` show them.

use std::collections::BTreeMap;

use lifecycle::function_check::FunctionReport;

use crate::render::alike::{self, Detail};
use crate::render::document::Document;
use crate::render::table;

/// What fails on a node, each with its advice, and what could not be seen.
fn findings(verdict: &FunctionReport) -> impl Iterator<Item = (String, Option<&'static str>)> {
    let failures = verdict.failures().map(|(function, sentence)| (sentence, Some(function.advice())));
    failures.chain(verdict.unseen().into_iter().map(|line| (format!("it was not checked {line}"), None)))
}

/// The findings on one node, for structured output.
pub fn sentences(verdict: Option<&FunctionReport>) -> Document {
    Document::List(
        verdict.into_iter().flat_map(findings).map(|(sentence, _)| Document::text(sentence)).collect(),
    )
}

/// The nodes of a plan, for structured output.
pub fn document(verdicts: &BTreeMap<String, FunctionReport>) -> Document {
    let node = |(host, verdict): (&String, &FunctionReport)| {
        Document::Object(vec![
            ("host", Document::text(host)),
            ("isWell", Document::Bool(verdict.first_fault().is_none())),
            ("findings", sentences(Some(verdict))),
        ])
    };
    Document::List(verdicts.iter().map(node).collect())
}

/// A note with each finding once, after the nodes that have it. Empty if there is none.
pub fn note(verdicts: &BTreeMap<String, FunctionReport>) -> String {
    let mut nodes: BTreeMap<(String, Option<&str>), Vec<&str>> = BTreeMap::new();
    for (host, verdict) in verdicts {
        findings(verdict).for_each(|finding| nodes.entry(finding).or_default().push(host));
    }
    let lines = |((sentence, advice), hosts): ((String, Option<&str>), Vec<&str>)| {
        let help = advice.map(|advice| format!("    help: {advice}\n")).unwrap_or_default();
        format!("  {}: {}\n{help}", alike::names(&hosts, Detail::Folded), table::cell(&sentence))
    };
    let text: String = nodes.into_iter().map(lines).collect();
    if text.is_empty() { text } else { format!("\nnote: the smoke test found these problems\n{text}") }
}

#[cfg(test)]
mod tests {
    use lifecycle::function_check::{Function, FunctionOutcome};

    use super::*;

    #[test]
    fn a_finding_of_many_nodes_has_one_line() {
        let verdicts = |outcome: FunctionOutcome| {
            let verdict = FunctionReport::from_iter([(Function::DaemonSet("a/b".into()), outcome)]);
            (1..=7).map(|number| (format!("w{number}"), verdict.clone())).collect()
        };
        assert_eq!(note(&verdicts(FunctionOutcome::Works)), "");
        let text = note(&verdicts(FunctionOutcome::Fails("x".into())));
        assert!(
            text.contains("\n  w1, w2, w3, w4, w5 and 2 more: the DaemonSet a/b is not ready: x\n"),
            "{text}"
        );
    }
}
