//! An assessment as text and as a document.

use lifecycle::capacity::{Assessment, Facts, Quota, Row, Unit};

use crate::render::document::Document;
use crate::render::table;

pub(super) fn text(facts: &Facts, wanted: u64, found: &Assessment) -> String {
    let mut parts = vec![limits(found, wanted != facts.nodes)];
    let advice = |Row { subject, source, advice, .. }: &Row| {
        Some(format!("- {subject}: {}\n  source: {source}\n", table::cell(advice.as_ref()?)))
    };
    let advice: String = found.rows.iter().filter_map(advice).collect();
    parts.push(match found.fits() {
        Some(true) => format!("Nothing needs to change for {wanted} nodes.\n"),
        Some(false) => format!("Change for {wanted} nodes:\n{advice}"),
        None => "Nothing needs to change in what was checked.\n".into(),
    });
    if !found.quotas.is_empty() {
        let row = |Quota { name, amount, basis }: &Quota| {
            format!("{name}\t{}\t{basis}\n", amount.map_or_else(|| "?".into(), |amount| amount.to_string()))
        };
        let rows: String = found.quotas.iter().map(row).collect();
        parts.push(format!("Ask your provider for these quotas, in all:\n{}", table::align(&rows)));
    }
    if !found.cluster_file.is_empty() {
        let settings = &found.cluster_file;
        parts.push(format!(
            "Merge this into the cluster file, then run `kubewright cluster apply FILE`:\n\n{settings}"
        ));
    }
    let unchecked =
        (!found.unchecked.is_empty()).then(|| format!("not checked: {}\n", found.unchecked.join(", ")));
    let unseen = facts.unseen.iter().map(|what| format!("not checked: {}\n", table::cell(what)));
    parts.push(unchecked.into_iter().chain(unseen).collect());
    parts.retain(|part| !part.is_empty());
    parts.join("\n")
}

/// The table of limits. It has a column for the wanted size only if that differs from today's.
fn limits(found: &Assessment, has_other_size: bool) -> String {
    let column = |cell: &str| if has_other_size { format!("{cell}\t") } else { String::new() };
    let row = |Row { subject, source, usage, .. }: &Row| {
        let usage = (*usage)?;
        let then = column(&usage.then.map_or_else(|| "?".into(), |then| usage.amount(then)));
        let used = match (usage.then, usage.unit) {
            (None, _) => "?".into(),
            (_, Unit::Setting) if !usage.is_exceeded() => "fits".into(),
            _ => format!("{} %", usage.percent()),
        };
        Some(format!(
            "{subject}\t{}\t{then}{}\t{used}\t{source}\n",
            usage.amount(usage.now),
            usage.limit_text()
        ))
    };
    let rows: String = found.rows.iter().filter_map(row).collect();
    table::align(&format!("\tNOW\t{}LIMIT\tUSED\tSOURCE\n{rows}", column("THEN")))
}

pub(super) fn document(facts: &Facts, wanted: u64, found: &Assessment) -> Document {
    let number = |amount: u64| Document::Number(i64::try_from(amount).unwrap_or(i64::MAX));
    let limit = |Row { rule, source, usage, .. }: &Row| {
        let usage = (*usage)?;
        Some(Document::Object(vec![
            ("rule", Document::text(*rule)),
            ("now", number(usage.now)),
            ("then", usage.then.map_or(Document::Null, number)),
            ("limit", number(usage.limit)),
            ("percent", usage.then.map_or(Document::Null, |_| number(usage.percent()))),
            ("estimated", Document::Bool(usage.unit == Unit::Estimate)),
            ("source", Document::text(*source)),
        ]))
    };
    let change = |Row { rule, subject, source, advice, .. }: &Row| {
        Some(Document::Object(vec![
            ("rule", Document::text(*rule)),
            ("subject", Document::text(*subject)),
            ("advice", Document::text(advice.as_deref()?)),
            ("source", Document::text(*source)),
        ]))
    };
    let quota = |Quota { name, amount, basis }: &Quota| {
        Document::Object(vec![
            ("name", Document::text(*name)),
            ("amount", amount.map_or(Document::Null, number)),
            ("basis", Document::text(basis.as_str())),
        ])
    };
    let fields = [
        ("nodes", number(facts.nodes)),
        ("wantedNodes", number(wanted)),
        ("fits", found.fits().map_or(Document::Null, Document::Bool)),
        ("limits", Document::List(found.rows.iter().filter_map(limit).collect())),
        ("changes", Document::List(found.rows.iter().filter_map(change).collect())),
        ("quotas", Document::List(found.quotas.iter().map(quota).collect())),
        ("clusterFile", Document::text(found.cluster_file.as_str())),
        ("unchecked", Document::texts(found.unchecked.iter().copied())),
        ("unseen", Document::texts(facts.unseen.iter().map(String::as_str))),
    ];
    Document::own_kind("Capacity", fields)
}
