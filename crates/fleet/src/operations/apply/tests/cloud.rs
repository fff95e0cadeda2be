//! Clusters whose nodes wait for a cloud controller manager from `manifests`.

use ::cluster::artifacts::node::UNINITIALIZED_TAINT;
use host::Explain;
use kubeadm::testbed::fake_host::FakeHost;
use lifecycle::addons::manifests::{
    Inventory, InventoryEntry, ObjectComparison, ObjectId, ObjectOutcome, Objects, Obstacle,
};
use serde_json::{Value, from_value, json};

use super::cluster::Cluster;
use super::user::{Failure, Log, Mishap, Script, World};
use super::{Scope, VERSION, confirmed};

const FILE: &str = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
endpoint: api:6443
hosts:
- {name: cp1, role: control-plane, internalAddress: 10.0.0.1, kubeletExtraArgs: [{name: cloud-provider, value: external}]}
";
const WORKER: &str = "- {name: w1, kubeletExtraArgs: [{name: cloud-provider, value: external}]}\n";
const MANIFESTS: &str = "\
manifests:
- {name: shop, from: shop.yaml, timeout: 1ms}
- {name: credentials, from: credentials.yaml}
- {name: controller, from: controller.yaml, timeout: 1ms}
- {name: later, from: later.yaml, timeout: 1ms}
hosts:
";

/// The entries that a cluster in memory has. Each has one object of the entry's name.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct AddOns {
    /// The entries in the order of their creation, and whether each is finished.
    entries: Vec<(ObjectId, bool)>,
    is_controller_broken: bool,
    is_later_broken: bool,
}

/// Puts the files of [`MANIFESTS`] beside the cluster file.
pub(super) fn add_manifests(machine: &mut FakeHost) {
    let workload = |name: &str, tolerations: Value| {
        let template = json!({ "spec": { "containers": [{ "name": name }], "tolerations": tolerations } });
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name }, "spec": { "template": template } })
    };
    let objects = [
        workload("shop", json!([])),
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "credentials" } }),
        workload("controller", json!([{ "key": UNINITIALIZED_TAINT, "operator": "Exists" }])),
        workload("later", json!([])),
    ];
    for object in objects {
        machine.file(&format!("/etc/{}.yaml", ObjectId::of(&object).name), object.to_string());
    }
}

fn taint() -> String {
    format!("{UNINITIALIZED_TAINT}:NoSchedule")
}

fn ids(objects: &Value) -> Vec<ObjectId> {
    let Objects { all, namespace, .. } = from_value(objects.clone()).unwrap();
    all.iter().map(|object| ObjectId { namespace: namespace.clone(), ..ObjectId::of(object) }).collect()
}

impl Cluster {
    /// Taints a new node as its kubelet would, with this kubeadm document.
    pub(super) fn register_with_cloud(&mut self, host: &str, document: &Value) {
        if document["nodeRegistration"].to_string().contains("cloud-provider") {
            self.nodes.get_mut(host).unwrap().marks.taints.insert(taint(), "true".into());
            self.run_controller();
        }
    }

    fn has_entry(&self, name: &str) -> bool {
        self.add_ons.entries.iter().any(|(id, _)| id.name == name)
    }

    fn run_controller(&mut self) {
        if self.has_entry("controller") && self.has_entry("credentials") && !self.add_ons.is_controller_broken
        {
            self.nodes.values_mut().for_each(|node| _ = node.marks.taints.remove(&taint()));
        }
    }

    fn waiting_nodes(&self) -> usize {
        self.nodes.values().filter(|node| node.marks.taints.contains_key(&taint())).count()
    }

    fn trouble_of(&self, id: &ObjectId) -> Option<&'static str> {
        match id.name.as_str() {
            "controller" => self.add_ons.is_controller_broken.then_some("its image does not exist"),
            "credentials" => None,
            "later" if self.add_ons.is_later_broken => Some("its Pod crashes"),
            _ => (self.waiting_nodes() == self.nodes.len()).then_some("no node takes its Pod"),
        }
    }

    pub(super) fn observe_add_ons(&self, request: &str, argument: &Value) -> Option<Value> {
        Some(match request {
            "workloadHold" => Value::Null,
            "manifests/Inventory" => {
                let mut inventory = Inventory::default();
                inventory.entries.extend(self.add_ons.entries.iter().map(|(id, is_finished)| {
                    InventoryEntry {
                        name: id.name.clone(),
                        objects: [id.clone()].into(),
                        is_finished: *is_finished,
                        ..InventoryEntry::default()
                    }
                }));
                json!(inventory)
            }
            "manifests/Compare" => {
                let compare = |id: ObjectId| {
                    let outcome =
                        if self.has_entry(&id.name) { ObjectOutcome::Same } else { ObjectOutcome::Missing };
                    ObjectComparison { id, outcome, kubectl_fields: None }
                };
                json!(Vec::from_iter(ids(argument).into_iter().map(compare)))
            }
            "manifests/Await" => {
                let awaited: Vec<ObjectId> = from_value(argument.clone()).unwrap();
                let obstacle = |object: ObjectId| {
                    Some(Obstacle { reason: self.trouble_of(&object)?.into(), object, is_lasting: false })
                };
                json!(awaited.into_iter().find_map(obstacle))
            }
            _ => return None,
        })
    }

    pub(super) fn change_add_ons(&mut self, request: &str, argument: &Value) -> Value {
        if request == "manifests/Finish" {
            let name = &argument["entry"];
            self.add_ons.entries.iter_mut().for_each(|(id, is_finished)| *is_finished |= *name == id.name);
            return Value::Null;
        }
        let applied = ids(&argument["objects"]);
        if !self.has_entry(argument["entry"].as_str().unwrap()) {
            self.add_ons.entries.extend(applied.iter().map(|id| (id.clone(), false)));
        }
        self.run_controller();
        json!({ "applied": applied })
    }
}

fn world(file: String) -> World {
    World { file, cluster: Cluster::of_machines(&["cp1", "w1"], VERSION) }
}

fn with_controller() -> World {
    world(FILE.replace("hosts:\n", MANIFESTS))
}

/// The nodes on which a run has checked Pods, Services and DNS.
fn checked(log: &Log) -> Vec<&String> {
    log.calls
        .iter()
        .filter(|(_, calls)| calls.iter().any(|call| call == "function/probe"))
        .map(|(host, _)| host)
        .collect()
}

#[test]
fn the_controller_precedes_entries_that_need_it_and_the_run_ends_with_working_nodes() {
    let mut world = with_controller();
    world.file.push_str(WORKER);
    let log = world.apply(&Script::default());
    assert_eq!((log.code(), world.cluster.waiting_nodes()), (None, 0), "{log:?}");
    let entries =
        world.cluster.add_ons.entries.iter().map(|(id, is_finished)| (id.name.as_str(), *is_finished));
    assert_eq!(
        Vec::from_iter(entries),
        ["credentials", "controller", "shop", "later"].map(|name| (name, true))
    );
    assert_eq!(checked(&log), ["cp1", "w1"]);
    assert!(matches!(&log.warnings[..], [warning] if warning.ends_with("internalAddress: w1")), "{log:?}");
    let second = world.apply(&Script::default());
    assert!(second.changes.is_empty() && checked(&second).is_empty(), "{second:?}");
}

#[test]
fn a_controller_that_does_not_work_is_named_with_the_nodes_and_the_same_command_resumes() {
    let mut world = with_controller();
    world.cluster.add_ons.is_controller_broken = true;
    let log = world.apply(&confirmed(Scope::Arriving));
    let Some(Failure::Steps(run)) = &log.failure else { panic!("{log:?}") };
    assert!(
        run.error().to_string().contains("controller: it has not initialized cp1; its image does not exist"),
        "{log:?}"
    );
    assert!(run.error().help().unwrap().ends_with("kubectl --namespace default logs deployment/controller"));
    assert!(!world.cluster.has_entry("shop"));
    world.cluster.add_ons.is_controller_broken = false;
    let log = world.apply(&confirmed(Scope::Arriving));
    assert_eq!((log.code(), world.cluster.waiting_nodes()), (None, 0), "{log:?}");
    assert_eq!(world.plan().steps, []);
}

#[test]
fn a_node_that_joins_later_is_awaited_also_by_a_run_without_steps_and_can_leave() {
    let mut world = with_controller();
    assert_eq!(world.apply(&Script::default()).code(), None);
    world.file.push_str(WORKER);
    // The new node is compared with cp1.
    assert_eq!(checked(&world.clone().apply(&Script::default())), ["cp1", "w1"]);
    world.cluster.add_ons.is_controller_broken = true;
    for _ in 0..2 {
        let log = world.apply(&Script::default());
        assert_eq!(log.code(), Some("cluster.cloud-controller"), "{log:?}");
    }
    world.edit("name: w1,", "name: w1, state: absent,");
    assert_eq!(world.apply(&Script::default()).code(), None);
}

#[test]
fn without_a_controller_in_the_file_the_run_warns_and_does_not_wait() {
    let mut world = world(FILE.into());
    let log = world.apply(&Script::default());
    assert_eq!((log.code(), world.cluster.waiting_nodes()), (None, 1), "{log:?}");
    assert!(
        matches!(&log.warnings[..], [warning] if warning.contains("no entry of manifests has one")),
        "{log:?}"
    );
}

#[test]
fn an_add_on_that_never_became_ready_keeps_no_node_from_leaving() {
    let mut world = with_controller();
    world.file.push_str(WORKER);
    world.cluster.add_ons.is_later_broken = true;
    assert_eq!(world.apply(&Script::default()).code(), Some("cluster.manifests"));
    world.edit("name: w1,", "name: w1, state: absent,");
    let log = world.apply(&confirmed(Scope::Leaving(vec!["w1".into()])));
    assert_eq!((log.code(), world.cluster.nodes.len()), (None, 1), "{log:?}");
}

#[test]
fn without_a_controller_an_unfinished_add_on_is_another_change_than_a_new_machine() {
    let mut world =
        world(FILE.replace("hosts:\n", "manifests: [{name: shop, from: shop.yaml, timeout: 1ms}]\nhosts:\n"));
    assert_eq!(world.apply(&Script::default()).code(), Some("cluster.manifests"));
    world.file.push_str(WORKER);
    world.refuses(&confirmed(Scope::Arriving), "cluster.other-changes");
}

#[test]
fn an_initialized_node_that_was_not_seen_to_work_is_checked_by_the_next_run() {
    for script in [Script::default(), confirmed(Scope::Arriving)] {
        let mut world = with_controller();
        let calls = world.clone().apply(&script).calls;
        let check = calls["cp1"].iter().position(|call| call == "function/choosePod").unwrap();
        let log =
            world.apply(&Script { failing: Some(("cp1".into(), check, Mishap::Refusal)), ..script.clone() });
        assert_eq!(log.code(), Some("cluster.not-working"));
        let log = world.apply(&script);
        assert_eq!(checked(&log), ["cp1"]);
        assert!(log.code().is_none() && world.cluster.unchecked.is_empty(), "{log:?}");
    }
}
