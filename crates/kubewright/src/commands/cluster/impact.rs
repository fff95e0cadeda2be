//! Shows the steps of a plan with their impact: drains, restarts, and outages of the API.

use fleet::observed::drift::{Difference, Kind};
use fleet::plan::{Action, Plan, Restart, Step};

use crate::render::document::Document;
use crate::render::table;

/// So many characters of a value are shown as text. Structured output has the whole value.
const MAX_VALUE_LENGTH: usize = 100;
/// So many characters are shown before the first one in which two long values differ.
const CONTEXT_LENGTH: usize = 20;

/// Formats the steps with one change on each line. A step's last line says what it disturbs.
pub(super) fn steps(plan: &Plan, width: usize) -> String {
    let mut text = String::new();
    for step in &plan.steps {
        let mut details = Vec::from_iter(step.changes.iter().map(change));
        let is_headed = step.entry.is_some() || details.is_empty();
        let headlines = if is_headed { vec![step.to_string()] } else { std::mem::take(&mut details) };
        details.extend(disturbance(plan, step));
        text.extend(headlines.iter().map(|line| format!("{:width$}  {line}\n", step.host)));
        text.extend(details.iter().map(|line| format!("{:width$}    {line}\n", "")));
    }
    text
}

fn disturbance(plan: &Plan, step: &Step) -> Option<String> {
    let names = Vec::from_iter(plan.impact(step).restarts.into_iter().map(Restart::name)).join(", ");
    let place = if step.action == Action::Encrypt { " on each control-plane node" } else { "" };
    match (step.action.drains(), names.is_empty()) {
        (false, true) => None,
        (true, true) => Some("drains the node".into()),
        (false, false) => Some(format!("restarts {names}{place}")),
        (true, false) => Some(format!("drains the node, and restarts {names}")),
    }
}

fn change(change: &Difference) -> String {
    // The new value of an object is a sentence of the plan.
    if change.kind == Kind::Object {
        return table::cell(&change.to_string());
    }
    let [from, to] = [&change.from, &change.to].map(|value| value.as_deref().unwrap_or_default());
    let common = from.chars().zip(to.chars()).take_while(|(old, new)| old == new).count();
    let is_long = [from, to].iter().any(|value| value.chars().count() > MAX_VALUE_LENGTH);
    let skipped = if is_long { common.saturating_sub(CONTEXT_LENGTH) } else { 0 };
    let [from, to] = [&change.from, &change.to].map(|value| value.as_deref().map(|it| excerpt(it, skipped)));
    table::cell(&Difference { from, to, ..change.clone() }.to_string())
}

fn excerpt(value: &str, skipped: usize) -> String {
    let mut rest = value.chars().skip(skipped);
    let shown: String = rest.by_ref().take(MAX_VALUE_LENGTH).collect();
    let [before, after] = [skipped > 0, rest.next().is_some()].map(|is_cut| if is_cut { "..." } else { "" });
    format!("{before}{shown}{after}")
}

/// Formats the note on the hosts whose steps leave the cluster without its API.
pub(super) fn outages(plan: &Plan, width: usize) -> String {
    let mut lines = Vec::new();
    for step in &plan.steps {
        let line = plan.impact(step).api_outage.map(|why| format!("  {:width$}  {why}\n", step.host));
        lines.extend(line.filter(|line| !lines.contains(line)));
    }
    if lines.is_empty() {
        return String::new();
    }
    let when = if plan.patch.is_some() {
        "if one of these hosts reboots"
    } else {
        "during the restarts on these hosts"
    };
    format!("\nnote: API downtime {when}\n{}", lines.concat())
}

/// Formats the notes of `cluster patch`, whose own lines say what restarts.
pub(super) fn patch(plan: &Plan, width: usize) -> String {
    let hosts = Vec::from_iter(plan.steps.iter().map(|step| step.host.as_str())).join(", ");
    if hosts.is_empty() {
        hosts
    } else {
        format!("\nnote: these nodes are drained: {hosts}\n{}", outages(plan, width))
    }
}

/// Returns the fields that state the impact of a step in structured output.
pub(super) fn fields(plan: &Plan, step: &Step) -> [(&'static str, Document); 3] {
    let impact = plan.impact(step);
    [
        ("restarts", Document::List(impact.restarts.iter().map(|it| Document::text(it.name())).collect())),
        ("drainsNode", Document::Bool(step.action.drains())),
        ("apiOutage", impact.api_outage.map_or(Document::Null, |why| Document::text(why.name()))),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(name: &str, from: &str, to: &str) -> Difference {
        let (from, to) = (Some(from.into()), Some(to.into()));
        Difference { kind: Kind::Setting, name: name.into(), from, to, is_drift: false }
    }

    #[test]
    fn each_change_has_a_line_and_a_drain_is_named() {
        let changes = vec![setting("a", "1", "2"), setting("b", "3", "4")];
        let step = Step { changes, ..Step::new("w1", Action::UpgradeRuntime) };
        assert_eq!(
            steps(&Plan { steps: vec![step], ..Plan::default() }, 2),
            "w1  set a to \"2\" (currently \"1\")\nw1  set b to \"4\" (currently \"3\")\n      drains the node\n"
        );
    }

    #[test]
    fn long_values_are_shown_where_they_differ() {
        let long = |middle: &str| format!("{0}{middle}{0}", "ä".repeat(3000));
        let line = change(&setting("a", &long("old"), &long("new")));
        assert!(line.chars().count() < 3 * MAX_VALUE_LENGTH, "{line}");
        assert!(
            line.starts_with("set a to \"...ä") && line.contains("new") && line.contains("old"),
            "{line}"
        );
    }
}
