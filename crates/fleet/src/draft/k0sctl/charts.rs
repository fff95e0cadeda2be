//! Converts the Helm charts of a k0s configuration into entries of `manifests`.

use host::ShellWord;
use kubeadm::secrets;
use serde_json::{Value as Json, json};
use yaml::{Node, Value};

use super::super::Draft;
use super::super::foreign::{self, Foreign};

/// How long k0s waits for a chart that has no timeout.
const DEFAULT_TIMEOUT: &str = "10m";
/// The fields of a repository that `helm repo add` keeps instead.
const LOGIN: [&str; 6] = ["username", "password", "caFile", "certFile", "keyFile", "keyfile"];

/// Adds the charts under `extensions.helm` to a draft, in the order in which k0s installs them.
pub fn convert<'a>(file: &Foreign<'a>, helm: Option<&'a Node>, draft: &mut Draft) {
    let items = |name: &str| match helm.and_then(|helm| helm.get(name)).map(|list| &list.value) {
        Some(Value::Sequence(items)) => items.as_slice(),
        _ => &[],
    };
    let repositories: Vec<_> =
        items("repositories").iter().filter_map(|it| repository(file, it, draft)).collect();
    let mut charts: Vec<_> = items("charts").iter().map(|chart| (file.take(chart, "order"), chart)).collect();
    charts.sort_by_key(|(order, chart)| {
        let order = order.and_then(|order| order.to_json().as_i64());
        (order.unwrap_or_default(), chart.get("name").and_then(Node::as_str))
    });
    for (_, chart) in charts {
        match entry(file, chart, &repositories) {
            Ok(entry) => draft.manifests.push(entry),
            Err(reason) => {
                file.take_all(chart);
                let message = format!("this chart is left out, because {reason}; add it under manifests");
                draft.note(Some(file.place(chart.span)), message);
            }
        }
    }
}

/// Returns the name and the URL of a repository. Its login stays out of the new file.
fn repository<'a>(file: &Foreign<'a>, node: &'a Node, draft: &mut Draft) -> Option<(String, String)> {
    let (name, written) = file.text(node, "name").zip(file.text(node, "url"))?;
    let (scheme, address) = written.split_once("://")?;
    let (authority, path) = address.split_at(address.find('/').unwrap_or(address.len()));
    let host = authority.rsplit('@').next().unwrap_or_default();
    let url = format!("{scheme}://{host}{path}");
    let login_fields =
        LOGIN.iter().filter_map(|field| file.text(node, field)).filter(|text| !text.is_empty());
    if login_fields.count() > 0 || url != written {
        let command = match scheme {
            "oci" => ShellWord::line(["helm", "registry", "login", host]),
            _ => ShellWord::line(["helm", "repo", "add", &name, &secrets::value(&url)]),
        };
        let message = format!(
            "the login and the certificates of this repository are left out; give them to: {command}"
        );
        draft.note(Some(file.place(node.span)), message);
    }
    Some((name, url))
}

/// Returns the entry for a chart, or the reason why there is none.
fn entry<'a>(
    file: &Foreign<'a>,
    node: &'a Node,
    repositories: &[(String, String)],
) -> Result<Json, &'static str> {
    let text = |name: &str| file.text(node, name).filter(|text| !text.is_empty());
    let (name, chart) = text("name").zip(text("chartname")).ok_or("it needs a name and a chartname")?;
    let mut entry = json!({ "name": name, "chart": chart });
    if !chart.contains("://") {
        let in_repository = chart.split_once('/').and_then(|(repository, chart)| {
            repositories.iter().find(|(name, _)| name == repository).map(|(_, url)| (url, chart))
        });
        let (url, chart) =
            in_repository.ok_or("it is a file on the hosts, or in none of the repositories")?;
        (entry["repository"], entry["chart"]) = (json!(url), json!(chart));
    }
    entry["version"] = text("version").ok_or("it has no version")?.into();
    if let Some(namespace) = text("namespace") {
        entry["namespace"] = namespace.into();
    }
    entry["timeout"] = match file.take(node, "timeout").map(Node::to_json).unwrap_or_default() {
        Json::Number(nanoseconds) if nanoseconds.as_u64() != Some(0) => format!("{nanoseconds}ns").into(),
        Json::String(duration) if !["", "0", "0s"].contains(&duration.as_str()) => duration.into(),
        _ => DEFAULT_TIMEOUT.into(),
    };
    let values = values(file.take(node, "values")).ok_or("its values are not one map in YAML")?;
    if !values.is_null() {
        entry["values"] = values;
    }
    // The part before the `@` of a digest is no login.
    let rendered = yaml::to_string(&entry).replace("@sha256:", ":");
    if secrets::value(&rendered) != rendered {
        return Err("it may have a secret, which belongs in a file for valuesFiles");
    }
    Ok(entry)
}

/// Parses the values of a chart, which k0s takes as a text. Returns null if there are none.
fn values(node: Option<&Node>) -> Option<Json> {
    let written = node.map(Node::to_json).unwrap_or_default();
    let parsed = match foreign::text(&written) {
        None => written,
        Some(text) => match yaml::StreamReader::default().yaml(&text).ok()?.as_mut_slice() {
            [] => Json::Null,
            [document] => document.value.take(),
            _ => return None,
        },
    };
    (parsed.is_object() || parsed.is_null()).then_some(parsed)
}
