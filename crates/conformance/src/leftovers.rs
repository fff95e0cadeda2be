//! Finds and removes the objects that tests have left in a cluster.
//!
//! The API server records the manager of each field in `managedFields`, and the tests run under a manager name of their
//! own. An object belongs to the tests if it was created after they began and has no other manager. An object that others
//! have changed since is reported and kept, as is a test namespace in which others have created objects.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll, ServedKind};
use jiff::Timestamp;
use kubeadm::Context;
use serde_json::Value;

use crate::managed::{is_marked, is_of_others, is_of_tests};

/// The namespaces that predate the tests and are searched object by object. Test namespaces are deleted whole.
const LASTING: [&str; 2] = [KUBE_SYSTEM, "default"];
const NAMESPACE: &str = "Namespace";
/// Kinds that need no cleanup: Nodes predate the tests, and Events expire.
const IGNORED: [&str; 2] = ["Node", "Event"];
/// Kinds that are deleted first, because they can block the deletion of other objects.
const FIRST: [&str; 5] = [
    "ValidatingWebhookConfiguration",
    "MutatingWebhookConfiguration",
    "ValidatingAdmissionPolicyBinding",
    "MutatingAdmissionPolicyBinding",
    "APIService",
];
/// How long to wait until deleted objects are gone. A namespace may take a while to terminate.
const DELETION_TIMEOUT: Duration = Duration::from_secs(180);

/// The objects that carry the tests' field manager.
#[derive(Default)]
struct Leftovers {
    /// The objects that only tests have touched, each with its rank in the order of deletion.
    own: Vec<(usize, ObjectPath)>,
    /// The objects that others have changed too.
    shared: Vec<String>,
}

/// Who an object belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    Tests,
    /// Both the tests and somebody else have set fields.
    Several,
    Others,
}

impl Owner {
    /// Finds the owner of an object, for tests that began at `begun`.
    fn of(object: &Value, begun: Timestamp) -> Self {
        match is_marked(object) && is_since(object, begun) {
            true if is_of_tests(object) => Self::Tests,
            true => Self::Several,
            false => Self::Others,
        }
    }
}

/// Whether an object was created at or after `begun`.
fn is_since(object: &Value, begun: Timestamp) -> bool {
    let created = object.pointer("/metadata/creationTimestamp").and_then(Value::as_str);
    created.and_then(|created| created.parse::<Timestamp>().ok()).is_some_and(|created| created >= begun)
}

/// Deletes the objects that tests have created since `begun`, waits until they are gone, and returns their names. Objects
/// that are kept are reported.
///
/// `ended` is the end of a killed run, or `None` if the tests have just finished.
pub async fn remove(
    context: Context<'_>,
    client: &Client,
    begun: Timestamp,
    ended: Option<Timestamp>,
) -> Result<Vec<String>, ApiError> {
    let in_use = match ended {
        Some(ended) => in_use(client, begun, ended).await?,
        None => BTreeMap::new(),
    };
    for (namespace, objects) in &in_use {
        let objects = objects.join(", ");
        context.say(format!(
            "{namespace} is of tests, but others have put something into it; delete it yourself if nobody needs {objects}"
        ));
    }
    let deadline = Deadline::after(DELETION_TIMEOUT);
    let mut poll = Poll::patient();
    let mut removed: Vec<String> = Vec::new();
    loop {
        let mut found = find(client, begun).await?;
        found.own.retain(|(_, path)| !in_use.contains_key(&path.display()));
        for (_, path) in &found.own {
            let name = path.display();
            if !removed.contains(&name) {
                client.delete(path).await?;
                removed.push(name);
            }
        }
        if found.own.is_empty() || !poll.pause(deadline).await {
            if !found.shared.is_empty() {
                let shared = found.shared.join(", ");
                context.say(format!(
                    "tests and others have changed these; delete them yourself if nobody needs them: {shared}"
                ));
            }
            return Ok(removed);
        }
    }
}

async fn find(client: &Client, begun: Timestamp) -> Result<Leftovers, ApiError> {
    let mut found = Leftovers::default();
    let [system, usual] = LASTING;
    look(client, &["", system, usual], |object, kind| found.add(object, kind, begun)).await?;
    found.own.sort_by_key(|(rank, _)| *rank);
    Ok(found)
}

/// The test namespaces in which others have created objects since the tests ended, with the names of those objects.
async fn in_use(
    client: &Client,
    begun: Timestamp,
    ended: Timestamp,
) -> Result<BTreeMap<String, Vec<String>>, ApiError> {
    let mut in_use = BTreeMap::new();
    let found = find(client, begun).await?;
    for (_, namespace) in found.own.iter().filter(|(place, _)| *place == rank(NAMESPACE)) {
        let mut guests = Vec::new();
        let see = |object: &Value, kind: &ServedKind| {
            let path = ObjectPath::served(object, kind).ok().filter(|_| is_guest(object, ended));
            guests.extend(path.map(|path| path.display()));
        };
        look(client, &[namespace.name().unwrap_or_default()], see).await?;
        if !guests.is_empty() {
            in_use.insert(namespace.display(), guests);
        }
    }
    Ok(in_use)
}

/// Whether somebody else created an object in a test namespace after the tests ended. An earlier object may come from a
/// test that ran `kubectl`. An object with an owner reference shares the fate of its owner.
fn is_guest(object: &Value, ended: Timestamp) -> bool {
    let is_owned = object.pointer("/metadata/ownerReferences").is_some();
    is_since(object, ended) && !is_owned && is_of_others(object)
}

/// Calls `see` for every object in the namespaces. The empty name stands for cluster-scoped objects.
async fn look(
    client: &Client,
    namespaces: &[&str],
    mut see: impl FnMut(&Value, &ServedKind),
) -> Result<(), ApiError> {
    for version in client.served_versions().await? {
        // The API group of a test's aggregated server may have disappeared in the meantime.
        let kinds = match client.served_kinds(&version).await {
            Err(e) if !e.is_forbidden() && matches!(e, ApiError::Status { .. }) => continue,
            kinds => kinds?,
        };
        for kind in kinds.iter().filter(|kind| kind.is_stored && !IGNORED.contains(&kind.kind.as_str())) {
            for namespace in namespaces.iter().filter(|name| name.is_empty() != kind.namespaced) {
                let objects = match client.list_served(&version, kind, namespace).await {
                    Err(e) if e.is_not_found() => continue,
                    objects => objects?,
                };
                objects.iter().for_each(|object| see(object, kind));
            }
        }
    }
    Ok(())
}

impl Leftovers {
    fn add(&mut self, object: &Value, kind: &ServedKind, begun: Timestamp) {
        let Ok(path) = ObjectPath::served(object, kind) else { return };
        match Owner::of(object, begun) {
            Owner::Tests => self.own.push((rank(&kind.kind), path)),
            Owner::Several => self.shared.push(path.display()),
            Owner::Others => {}
        }
    }
}

fn rank(kind: &str) -> usize {
    match kind {
        NAMESPACE => 2,
        kind => usize::from(!FIRST.contains(&kind)),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use cluster::kube::Connection;
    use kubeadm::context::event::Notice;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::api::Api;
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::{Event, Reporter};
    use serde_json::json;

    use super::*;
    use crate::NAME;

    #[derive(Default)]
    struct Lines(Mutex<Vec<String>>);

    impl Reporter for Lines {
        fn event(&self, event: &Event) {
            if let Event::Notice(Notice::Line(line)) = event {
                self.0.lock().unwrap().push(line.clone());
            }
        }
    }

    #[test]
    fn only_what_tests_have_made_is_theirs() {
        let begun: Timestamp = "2026-12-21T04:00:00Z".parse().unwrap();
        let check = |managers: &[&str], created: &str, expected: Owner| {
            let managers: Vec<Value> = managers.iter().map(|manager| json!({ "manager": manager })).collect();
            let object = json!({ "metadata": { "creationTimestamp": created, "managedFields": managers } });
            assert_eq!(Owner::of(&object, begun), expected, "{managers:?} {created}");
        };
        check(&["kubelet", NAME], "2026-12-21T04:00:00Z", Owner::Tests);
        check(&[NAME], "2026-12-21T03:59:59Z", Owner::Others);
        check(&["kubectl"], "2026-12-21T04:00:01Z", Owner::Others);
        // Somebody else created or uses the object.
        check(&["kubectl-create", NAME], "2026-12-21T04:00:01Z", Owner::Several);
    }

    /// Tests run `kubectl`, too, and Kubernetes puts something into every namespace, at any time.
    #[test]
    fn a_namespace_of_tests_stays_if_others_have_put_something_into_it() {
        const BEGUN: &str = "2026-12-21T04:00:00Z";
        const ENDED: &str = "2026-12-21T05:00:00Z";
        const LATER: &str = "2026-12-21T05:10:00Z";
        let object = |name: &str, manager: &str, created: &str| {
            let fields = json!([{ "manager": manager }]);
            json!({ "metadata": { "name": name, "creationTimestamp": created, "managedFields": fields } })
        };
        let mut owned = object("owned", "network", LATER);
        owned["metadata"]["ownerReferences"] = json!([{ "kind": "Pod", "name": "p" }]);
        let of_tests = [
            object("of-tests", "kubectl-create", "2026-12-21T04:30:00Z"),
            object("kube-root-ca.crt", "kube-controller-manager", LATER),
            owned,
        ];
        let mut notes = object("notes", "kubectl-create", LATER);
        notes["metadata"]["namespace"] = "e2e-used".into();
        let mut namespaces = vec![object("e2e-left", NAME, BEGUN), object("e2e-used", NAME, BEGUN)];
        let kind = |name: &str, kind: &str, namespaced: bool| {
            let verbs = ["list", "delete"];
            json!({ "name": name, "kind": kind, "namespaced": namespaced, "verbs": verbs })
        };
        let kinds = [kind("configmaps", "ConfigMap", true), kind("namespaces", NAMESPACE, false)];
        let api = Api::reading(move |request, _| {
            let items = match request {
                "GET /api/v1" => return (200, json!({ "resources": kinds })),
                "GET /api/v1/namespaces" => json!(namespaces),
                "GET /api/v1/namespaces/e2e-left/configmaps" => json!(of_tests),
                "GET /api/v1/namespaces/e2e-used/configmaps" => json!([notes]),
                "DELETE /api/v1/namespaces/e2e-left" => json!(namespaces.remove(0)),
                _ => json!([]),
            };
            (200, json!({ "items": items }))
        });
        let lines = Lines::default();
        let (removed, _) = Testbed::new(FakeHost::ready()).run(async |context| {
            let client = Client::from_kubeconfig(&api.kubeconfig(""), &Connection::default()).await.unwrap();
            let [begun, ended]: [Timestamp; 2] = [BEGUN, ENDED].map(|time| time.parse().unwrap());
            remove(Context { reporter: &lines, ..context }, &client, begun, Some(ended)).await.unwrap()
        });
        assert_eq!(removed, ["Namespace e2e-left"]);
        let told = lines.0.into_inner().unwrap();
        assert!(told.len() == 1 && told[0].starts_with("Namespace e2e-used"), "{told:?}");
        assert!(told[0].ends_with("ConfigMap e2e-used/notes"), "{told:?}");
    }

    #[test]
    fn what_keeps_others_from_going_goes_first() {
        let mut kinds = ["Namespace", "ClusterRole", "APIService"];
        kinds.sort_by_key(|kind| rank(kind));
        assert_eq!(kinds, ["APIService", "ClusterRole", "Namespace"]);
    }
}
