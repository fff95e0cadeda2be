//! The certificates and backups in `cluster status`, as the `status` of each control-plane host has them.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::commands::status::page::HostStatus;
use crate::render::document::Document;
use crate::render::table;

/// The subject and the text of each line that a host has. What a host could not say is unknown.
fn lines(host: &HostStatus) -> Vec<(&str, String)> {
    let reported = match &host.status {
        Ok(status) => status["upkeep"].as_array().ok_or("the host does not report them"),
        Err(reason) => Err(reason.as_str()),
    };
    match reported {
        Ok(lines) => lines
            .iter()
            .filter_map(|it| Some((it["subject"].as_str()?, it["text"].as_str()?.into())))
            .collect(),
        Err(reason) => {
            Vec::from(["Backups", "Certificates"].map(|subject| (subject, format!("unknown: {reason}"))))
        }
    }
}

/// Each line once, with the hosts that have it. Empty if there is none.
pub(super) fn text(hosts: &[HostStatus]) -> String {
    let mut names: BTreeMap<(&str, String), Vec<&str>> = BTreeMap::new();
    for host in hosts {
        lines(host).into_iter().for_each(|line| names.entry(line).or_default().push(&host.name));
    }
    let row = |((subject, text), names): ((&str, String), Vec<&str>)| {
        format!("{}\t{}\t{}\n", table::cell(subject), names.join(", "), table::cell(&text))
    };
    let rows: String = names.into_iter().map(row).collect();
    if rows.is_empty() { rows } else { format!("\n{}", table::align(&rows)) }
}

/// One host, for structured output.
pub(super) fn document(host: &HostStatus) -> Document {
    let field = |pointer| {
        let value = host.status.as_ref().ok().and_then(|status| status.pointer(pointer));
        value.and_then(Value::as_str).map_or(Document::Null, Document::text)
    };
    let summary = lines(host).into_iter().map(|(subject, text)| format!("{subject}: {text}"));
    Document::Object(vec![
        ("host", Document::text(&host.name)),
        ("firstCertificate", field("/firstCertificate")),
        ("firstCertificateExpires", field("/firstCertificateExpires")),
        ("backupTarget", field("/backups/target")),
        ("newestBackup", field("/backups/newest")),
        ("summary", Document::texts(summary)),
    ])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn hosts_share_a_line_and_one_that_has_not_answered_is_unknown() {
        let host = |name: &str, status| HostStatus { name: name.into(), complaint: None, status };
        let status = || Ok(json!({ "upkeep": [{ "subject": "Backups", "text": "3 in s3://a" }] }));
        let text = text(&[host("cp1", status()), host("cp2", status()), host("cp3", Err("off".into()))]);
        let lines =
            Vec::from_iter(text.trim().lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")));
        assert_eq!(
            lines,
            ["Backups cp1, cp2 3 in s3://a", "Backups cp3 unknown: off", "Certificates cp3 unknown: off"]
        );
    }
}
