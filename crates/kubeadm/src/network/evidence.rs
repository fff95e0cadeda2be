//! Logs and events that explain why Pods do not start.

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use crate::config::object_file::fields_at;

/// Fills in the termination message of restarted containers that have none, with the last line of their log.
pub(super) async fn add_last_words(client: &Client, pod: &mut Value) {
    let name = |value: &Value| value["name"].as_str().unwrap_or_default().to_owned();
    let path = ObjectPath::collection("v1", "Pod", pod["metadata"]["namespace"].as_str().unwrap_or_default());
    let Ok(path) = path.map(|pods| pods.named(&name(&pod["metadata"])).path()) else { return };
    for list in ["initContainerStatuses", "containerStatuses"] {
        for container in pod["status"][list].as_array_mut().into_iter().flatten() {
            let ended = &container["lastState"]["terminated"];
            if container["ready"] == true || !ended.is_object() || !ended["message"].is_null() {
                continue;
            }
            let log = format!("{path}/log?container={}&previous=true&tailLines=1", name(container));
            // If the log cannot be read, the container's state is still reported.
            if let Ok(line) = client.text(&log).await
                && let Some(ended) = fields_at(container, &["lastState", "terminated"])
            {
                ended.insert("message".to_owned(), line.trim().into());
            }
        }
    }
}

/// The latest warning event of a CoreDNS Pod.
pub(super) async fn warning_about_dns(client: &Client) -> Result<Option<String>, ApiError> {
    let events = ObjectPath::collection("v1", "Event", KUBE_SYSTEM)?;
    let of_dns = |event: Value| {
        event["involvedObject"]["name"]
            .as_str()
            .is_some_and(|name| name.starts_with("coredns-"))
            .then_some(event)
    };
    let events =
        client.summarize(&events, Some("fieldSelector=type=Warning,involvedObject.kind=Pod"), of_dns).await?;
    let last = events.iter().max_by_key(|event| event["lastTimestamp"].as_str());
    Ok(last.and_then(|event| event["message"].as_str()).map(|message| message.trim().to_owned()))
}
