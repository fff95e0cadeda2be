//! Compares a joining machine with the cluster: values that must be unique among nodes, DaemonSets without an image for
//! the machine's architecture, and DaemonSets for Linux that would land on Windows.

mod any_system;

use std::path::Path;
use std::time::Duration;

use cluster::kube::{ApiError, Client, ObjectPath};
use downloads::{Mirrors, Patience, Source, TransferQueue, processors};
use host::facts::architecture;
use host::{Diagnostic, Observe};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};

use crate::network::{Placement, placement};
use crate::observed::node_object::is_windows;
use crate::preflight::extra::Extra;
use crate::preflight::objection::{Objection, UniqueValue};
use crate::preflight::{Check, PreflightError, run_checks};
use crate::{Context, Event};

pub use any_system::for_any_system;

/// The timeout for all registry queries together. It is short, because the result is only a warning.
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(5);
/// The values that must be unique: the file on the machine, and the field in the Node's `nodeInfo`.
const UNIQUE: [(UniqueValue, &str, &str); 2] = [
    (UniqueValue::ProductUuid, "/sys/class/dmi/id/product_uuid", "systemUUID"),
    (UniqueValue::MachineId, "/etc/machine-id", "machineID"),
];

/// Warns about conflicts between this machine and the cluster, if the joining credentials may list Nodes. A bootstrap token
/// may not.
pub(crate) async fn warn(
    context: Context<'_>,
    client: &Client,
    name: &str,
    ignored: &[String],
) -> Result<(), PreflightError> {
    match objections(context, client, name).await {
        Ok(objections) => run_checks::tell_objections(context, ignored, &objections),
        Err(e) => {
            let reason = Diagnostic::of(&e).one_line();
            context.tell(Event::detail(1, format!("[preflight] other nodes were not looked at: {reason}")));
            Ok(())
        }
    }
}

/// The conflicts of this machine as a node of this name, as preflight checks.
pub async fn objections(context: Context<'_>, client: &Client, name: &str) -> Result<Vec<Check>, ApiError> {
    let (mut namesakes, mut has_architecture) = (Vec::new(), false);
    let own = own_values(context.host);
    let visit = |node: Value| {
        has_architecture |=
            !is_windows(&node) && node["status"]["nodeInfo"]["architecture"] == architecture();
        namesakes.extend(shared_values(&own, &node, name));
    };
    client.scan(&ObjectPath::collection("v1", "Node", "")?, None, visit).await?;
    let first =
        |(value, ..): &(UniqueValue, _, _)| namesakes.iter().find(|(shared, _)| shared == value).cloned();
    let mut objections: Vec<_> =
        UNIQUE.iter().filter_map(first).map(|(value, node)| Objection::SharedValue { value, node }).collect();
    let all = ObjectPath::collection("apps/v1", "DaemonSet", "")?;
    if context.host.windows().is_some() {
        let daemon_sets = for_any_system(&client.list(&all, None).await?, &future_node(name, "windows"));
        objections.extend((!daemon_sets.is_empty()).then_some(Objection::AnySystem { daemon_sets }));
    } else if !has_architecture {
        // If Linux nodes of this architecture exist already, the images exist too.
        let daemon_sets = client.list(&all, None).await?;
        let without = without_image(context, &daemon_sets, name).await;
        let architecture = architecture().to_owned();
        objections.extend(
            (!without.is_empty()).then_some(Objection::NoImage { architecture, daemon_sets: without }),
        );
    }
    Ok(objections.into_iter().map(|objection| Check::Extra(Extra::Objection(objection))).collect())
}

/// This machine's values, in the order of [`UNIQUE`]. A machine without a BIOS has no UUID.
fn own_values(host: &dyn Observe) -> [String; 2] {
    UNIQUE.map(|(_, path, _)| {
        let own = host.read(Path::new(path)).ok().flatten().unwrap_or_default();
        String::from_utf8_lossy(&own).trim().to_owned()
    })
}

/// The values that another node has too, each with its name. A Node of the same name is skipped, because it may be this machine's
/// earlier registration.
fn shared_values(own: &[String; 2], node: &Value, name: &str) -> Vec<(UniqueValue, String)> {
    let other = node["metadata"]["name"].as_str().unwrap_or_default();
    let shared = UNIQUE.iter().zip(own).filter(|((_, _, field), own)| {
        let found = node["status"]["nodeInfo"][field].as_str().unwrap_or_default();
        !own.is_empty() && found.eq_ignore_ascii_case(own) && other != name
    });
    shared.map(|((value, ..), _)| (*value, other.to_owned())).collect()
}

/// The DaemonSets that would run on this machine but have no image for its architecture.
async fn without_image(context: Context<'_>, daemon_sets: &[Value], name: &str) -> Vec<String> {
    let deadline = Instant::now() + REGISTRY_TIMEOUT;
    let proxies = |host: &str, port: u16| context.proxy_for(host, port);
    let mirrors = Mirrors::default();
    let patience = Patience { answer: REGISTRY_TIMEOUT, attempts: 1, ..Patience::USUAL };
    let source = Source {
        proxies: &proxies,
        mirrors: &mirrors,
        patience,
        queue: &TransferQueue::default(),
        follower: &|_| {},
        pauses: &|_, _| {},
    };
    let mut without = Vec::new();
    for (daemon_set, images) in candidates(daemon_sets, name) {
        let mut is_without = images.is_empty();
        for image in images {
            // A registry that does not respond, or requires credentials, gives no result.
            let found = timeout_at(deadline, processors(&source, image)).await;
            is_without |=
                matches!(found, Ok(Ok(found)) if !found.iter().any(|found| found == architecture()));
        }
        if is_without {
            without.push(daemon_set);
        }
    }
    without
}

/// The DaemonSets that would select this machine, with their images. A DaemonSet that selects only other architectures is
/// listed without images.
fn candidates<'a>(daemon_sets: &'a [Value], name: &str) -> Vec<(String, Vec<&'a str>)> {
    let node = future_node(name, "linux");
    let candidate = |daemon_set: &'a Value| {
        let (path, pod) = (path(daemon_set), &daemon_set["spec"]["template"]["spec"]);
        let containers = [&pod["initContainers"], &pod["containers"]].into_iter().filter_map(Value::as_array);
        match placement(pod, &node) {
            Placement::Meant => Some((
                path,
                containers.flatten().filter_map(|container| container["image"].as_str()).collect(),
            )),
            Placement::OtherArchitecture if has_sibling(daemon_set, daemon_sets) => None,
            Placement::OtherArchitecture => Some((path, Vec::new())),
            Placement::NotMeant => None,
        }
    };
    daemon_sets.iter().filter_map(candidate).collect()
}

/// The Node that this machine's kubelet would register.
fn future_node(name: &str, system: &str) -> Value {
    let labels = json!({
        "kubernetes.io/arch": architecture(), "kubernetes.io/os": system, "kubernetes.io/hostname": name,
    });
    json!({ "metadata": { "name": name, "labels": labels } })
}

/// `namespace/name`
fn path(daemon_set: &Value) -> String {
    ["namespace", "name"].map(|field| daemon_set["metadata"][field].as_str().unwrap_or_default()).join("/")
}

/// Whether a similar DaemonSet exists for this architecture. Some projects have one for each architecture, named after it.
fn has_sibling(daemon_set: &Value, all: &[Value]) -> bool {
    let processor = daemon_set["spec"]["template"]["spec"]["nodeSelector"]["kubernetes.io/arch"].as_str();
    let name = |daemon_set: &Value| daemon_set["metadata"]["name"].as_str().map(str::to_owned);
    let sibling = processor.zip(name(daemon_set)).map(|(other, name)| name.replace(other, architecture()));
    sibling.is_some_and(|sibling| {
        name(daemon_set) != Some(sibling.clone()) && all.iter().any(|it| name(it).as_ref() == Some(&sibling))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn a_clone_is_told_by_what_another_node_says_of_itself() {
        let mut host = FakeHost::ready();
        host.file("/etc/machine-id", "0123\n").file("/sys/class/dmi/id/product_uuid", "ABCD-1\n");
        let node = |name: &str, uuid: &str, id: &str| json!({ "metadata": { "name": name }, "status": { "nodeInfo": { "systemUUID": uuid, "machineID": id } } });
        let nodes = [node("a", "abcd-2", "4567"), node("b", "abcd-1", "0123"), node("c", "", "")];
        let shared = |host: &FakeHost, name: &str| -> Vec<_> {
            nodes.iter().flat_map(|node| shared_values(&own_values(host), node, name)).collect()
        };
        assert_eq!(
            shared(&host, "d"),
            [UniqueValue::ProductUuid, UniqueValue::MachineId].map(|it| (it, "b".to_owned()))
        );
        // The Node of the same name is the machine itself.
        assert_eq!(shared(&host, "b"), []);
        assert_eq!(shared(&FakeHost::ready(), "d"), []);
    }

    #[test]
    fn only_daemon_sets_for_such_a_machine_need_an_image() {
        let daemon_set = |name: &str, selector: Value| {
            let containers = json!([{ "image": "a.example/b:1" }]);
            let pod = json!({ "nodeSelector": selector, "containers": containers });
            json!({ "metadata": { "namespace": "n", "name": name }, "spec": { "template": { "spec": pod } } })
        };
        let daemon_sets = [
            daemon_set("everywhere", json!({})),
            daemon_set("windows", json!({ "kubernetes.io/os": "windows" })),
            daemon_set("other", json!({ "kubernetes.io/arch": "s390x" })),
            daemon_set("agent-s390x", json!({ "kubernetes.io/arch": "s390x" })),
            daemon_set(&format!("agent-{}", architecture()), json!({ "kubernetes.io/os": "windows" })),
        ];
        let expected =
            [("n/everywhere".to_owned(), vec!["a.example/b:1"]), ("n/other".to_owned(), Vec::new())];
        assert_eq!(candidates(&daemon_sets, "node"), expected);
    }
}
