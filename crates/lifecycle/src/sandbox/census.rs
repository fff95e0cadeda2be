//! Lists every resource of the sandbox's API server, which has to decrypt and decode each object for that.

use std::collections::{BTreeMap, BTreeSet};

use cluster::kube::{ApiError, Client, ObjectPath};
use host::Diagnostic;
use serde_json::Value;

use super::{Census, Verdict};

/// This group shows the events of the core group once more.
const SECOND_VIEW: &str = "events.k8s.io";

pub(super) async fn take(client: &Client) -> Result<Census, Verdict> {
    let aggregated = all(client, "apiregistration.k8s.io/v1", "APIService", |it| {
        it["spec"]["service"]
            .is_object()
            .then(|| format!("{}/{}", text(&it, "/spec/group"), text(&it, "/spec/version")))
    });
    let converted = all(client, "apiextensions.k8s.io/v1", "CustomResourceDefinition", |it| {
        (it["spec"]["conversion"]["strategy"] == "Webhook")
            .then(|| format!("{}.{}", text(&it, "/spec/names/kind"), text(&it, "/spec/group")))
    });
    let (aggregated, converted) = (aggregated.await?, converted.await?);
    let mut unjudged: Vec<String> =
        aggregated.iter().map(|version| format!("the aggregated API {version}")).collect();
    let (mut counts, mut seen) = (BTreeMap::new(), BTreeSet::new());
    for version in
        versions(client).await?.iter().filter(|it| !aggregated.contains(it) && !it.starts_with(SECOND_VIEW))
    {
        for kind in client
            .served_kinds(version)
            .await
            .map_err(unlisted(version))?
            .iter()
            .filter(|kind| kind.is_stored)
        {
            let name = version
                .split_once('/')
                .map_or_else(|| kind.kind.clone(), |(group, _)| format!("{}.{group}", kind.kind));
            if !seen.insert(name.clone()) {
                continue;
            }
            let mut count = 0;
            match client.scan(&ObjectPath::served_collection(version, kind, ""), None, |_| count += 1).await {
                Err(_) if converted.contains(&name) => {
                    unjudged.push(format!("objects of {name}, which need a conversion webhook"))
                }
                listed => listed.map_err(unlisted(&name))?,
            }
            counts.insert(name, count);
        }
    }
    let count = |name: &str| counts.get(name).copied().unwrap_or_default();
    let webhooks = ["Mutating", "Validating"]
        .map(|kind| count(&format!("{kind}WebhookConfiguration.admissionregistration.k8s.io")));
    unjudged.extend((webhooks != [0, 0]).then(|| "whether the admission webhooks answer".into()));
    Ok(Census {
        nodes: count("Node"),
        namespaces: count("Namespace"),
        secrets: count("Secret"),
        objects: counts.values().sum(),
        unjudged,
    })
}

/// All versions of all groups, each group's preferred one first. A kind may exist in only one of them.
async fn versions(client: &Client) -> Result<Vec<String>, Verdict> {
    let groups = client.get_raw("/apis").await.map_err(unlisted("the API groups"))?;
    let versions = groups["groups"]
        .as_array()
        .into_iter()
        .flatten()
        .flat_map(|group| group["versions"].as_array().into_iter().flatten());
    Ok(["v1"].into_iter().chain(versions.map(|it| text(it, "/groupVersion"))).map(String::from).collect())
}

async fn all(
    client: &Client,
    version: &str,
    kind: &str,
    summary: impl FnMut(Value) -> Option<String>,
) -> Result<Vec<String>, Verdict> {
    let path = ObjectPath::collection(version, kind, "").map_err(ApiError::from).map_err(unlisted(kind))?;
    client.summarize(&path, None, summary).await.map_err(unlisted(kind))
}

fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

fn unlisted(what: &str) -> impl FnOnce(ApiError) -> Verdict {
    move |error| {
        Verdict::Failed(format!("the API server cannot list {what}: {}", Diagnostic::of(&error).one_line()))
    }
}
