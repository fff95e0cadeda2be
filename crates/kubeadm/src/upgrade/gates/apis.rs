//! Checks for APIs that the target version removes: stored objects that it could not read, and clients that still use them.

use std::collections::BTreeSet;

use cluster::kube::ApiError;
use cluster::release::removed_apis;
use serde_json::Value;

use super::{GateResult, Scene, UpgradeCheck, error, warning};

/// The API server's metric of requests for deprecated APIs.
const METRIC: &str = "apiserver_requested_deprecated_apis{";

/// Finds stored objects whose API version the new API server does not know. It could neither show nor delete them.
pub(super) async fn stored(scene: &Scene<'_>) -> GateResult {
    let mut findings = Vec::new();
    for api in removed_apis(scene.from.minor, scene.to.minor) {
        let resources = match scene.client.get_raw(&format!("/apis/{api}")).await {
            Ok(resources) => resources,
            Err(e) if e.is_not_found() => continue,
            Err(e) => return Err(e),
        };
        for resource in listable(&resources) {
            let objects = scene.client.get_raw(&format!("/apis/{api}/{resource}?limit=1")).await?;
            if objects.get("items").and_then(Value::as_array).is_none_or(Vec::is_empty) {
                continue;
            }
            let (group, version) = api.split_once('/').unwrap_or((api, ""));
            let names = format!("{resource}.{version}.{group}");
            findings.push(error(
                UpgradeCheck::StoredObjects,
                format!("the cluster stores {resource} of {api}, which v{} can no longer read", scene.to),
                format!(
                    "save them (kubectl get {names} -A -o yaml) and delete them (kubectl delete {names} -A --all) before the upgrade"
                ),
            ));
        }
    }
    Ok(findings)
}

/// The resource names in a discovery document, without subresources, whose names contain a slash.
fn listable(resources: &Value) -> impl Iterator<Item = &str> {
    let resources = resources.get("resources").and_then(Value::as_array);
    let names = resources.into_iter().flatten().filter_map(|resource| resource.get("name")?.as_str());
    names.filter(|name| !name.contains('/'))
}

/// Finds the APIs that clients have requested since the API server started, and that the target version removes.
pub(super) async fn requested(scene: &Scene<'_>) -> GateResult {
    let (status, metrics) = scene.client.health("/metrics").await?;
    if !status.is_success() {
        let reason = status.to_string();
        return Err(ApiError::Answer { method: "GET".into(), url: "/metrics".into(), reason });
    }
    let gone =
        metrics.lines().filter_map(|line| asked_in_vain(line, scene.to.minor)).collect::<BTreeSet<_>>();
    let tell = |what: String| {
        let remedy =
            "find these clients in the audit log: such requests have the annotation k8s.io/deprecated";
        warning(
            UpgradeCheck::DeprecatedApis,
            format!("clients still use {what}, which v{} no longer serves", scene.to),
            remedy,
        )
    };
    Ok(gone.into_iter().map(tell).collect())
}

/// The API in a line of metrics, if it is removed in or before the minor version.
fn asked_in_vain(line: &str, minor: u64) -> Option<String> {
    let labels = line.strip_prefix(METRIC)?.split('}').next()?;
    let label = |name: &str| {
        let value = labels.split(',').find_map(|label| label.strip_prefix(name)?.strip_prefix('='));
        value.map(|value| value.trim_matches('"'))
    };
    let removed: u64 = label("removed_release")?.strip_prefix("1.")?.parse().ok()?;
    let (group, version, resource) = (label("group")?, label("version")?, label("resource")?);
    (removed <= minor).then(|| format!("{resource} of {group}/{version}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_apis_that_go_until_then_are_told_of() {
        let line = |removed: &str| {
            format!(
                "apiserver_requested_deprecated_apis{{group=\"networking.k8s.io\",removed_release=\"{removed}\",resource=\
                 \"servicecidrs\",subresource=\"\",version=\"v1beta1\"}} 1"
            )
        };
        let found = Some("servicecidrs of networking.k8s.io/v1beta1".to_owned());
        assert_eq!(asked_in_vain(&line("1.37"), 37), found);
        assert_eq!(asked_in_vain(&line("1.38"), 37), None);
        assert_eq!(asked_in_vain(&line(""), 37), None);
        assert_eq!(asked_in_vain("apiserver_request_total 5", 37), None);
    }

    #[test]
    fn parts_of_objects_are_not_listed() {
        let resources = json!({ "resources": [{ "name": "podgroups" }, { "name": "podgroups/status" }] });
        assert_eq!(listable(&resources).collect::<Vec<_>>(), ["podgroups"]);
    }
}
