//! A cluster in memory. Its hosts respond as agents and commands do, and refuse to be changed by a run that has not locked them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lifecycle::agent::facts::HostFacts;
use lifecycle::agent::reach::Reach;
use lifecycle::drift::Edit;
use lifecycle::function_check::BeforeChange;
use lifecycle::function_check::requests::MarkUnchecked;
use lifecycle::readdress::{NodeAddresses, Relocation, Stage};
use lifecycle::sandbox::Verdict;
use lifecycle::settings::KnownNode;
use lifecycle::settings::labels_and_taints::MarkRequest;
use lifecycle::settings::own_settings::OwnChanges;
use lifecycle::settings::shared_settings::{ClusterFields, SettingChanges};
use serde_json::{Value, from_value, json};

use super::cloud::AddOns;
use crate::connection::played::Call;

/// The hash of the CA of every cluster that is created.
pub(super) const AUTHORITY: &str = "sha256:1111111111111111111111111111111111111111111111111111111111111111";
pub(super) const CLUSTER_UID: &str = "11111111-1111-1111-1111-111111111111";
/// With this value of `maxPods`, no smoke test passes.
pub(super) const HARMFUL_MAX_PODS: u8 = 1;
/// The number of Pods on each node.
pub(super) const RUNNING_PODS: u8 = 5;
/// The shared settings that the cluster knows, by kind and field.
const SETTINGS: [(&str, &str); 2] =
    [("KubeletConfiguration", "maxPods"), ("ClusterConfiguration", "apiServer.certSANs")];

/// A machine, which may be a node.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Machine {
    pub(super) facts: HostFacts,
    /// The shared settings with which the node runs.
    pub(super) settings: Vec<Value>,
    /// No SSH server responds at its address.
    pub(super) is_off: bool,
    /// No smoke test passes on it.
    pub(super) is_broken: bool,
    has_recorded_settings: bool,
}

/// What outlasts a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Cluster {
    pub(super) machines: BTreeMap<String, Machine>,
    pub(super) nodes: BTreeMap<String, KnownNode>,
    /// What the sandbox says about any files.
    pub(super) verdict: Option<Verdict>,
    /// What worked on the nodes that have not passed a check since their change.
    pub(super) unchecked: BTreeMap<String, BeforeChange>,
    pub(super) add_ons: AddOns,
    version: String,
    /// The values of [`SETTINGS`].
    settings: Vec<Value>,
    remembered_documents: Value,
    remembered_fields: BTreeMap<String, String>,
}

/// What the agents hold until their sessions end.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    /// The holder of each host's lock.
    pub(super) locks: BTreeMap<String, String>,
    /// The host through which the cluster is locked.
    pub(super) reserved_by: Option<String>,
    /// The host that has made it, for each invitation that is still valid.
    pub(super) invited_by: Vec<String>,
    /// Whether an agent had to delete an invitation, because the run had not.
    pub(super) has_abandoned_invitation: bool,
    /// The hosts that have yet to be locked and then observed again.
    unchecked: BTreeSet<String>,
    lacks_reservation: bool,
}

pub(super) fn address(number: u8) -> IpAddr {
    [10, 0, 0, number].into()
}

impl Sessions {
    /// Notes that a run connects to these hosts.
    pub(super) fn begin(&mut self, hosts: impl Iterator<Item = String>, cluster: &Cluster) {
        self.unchecked = hosts.collect();
        self.lacks_reservation = !cluster.nodes.is_empty();
    }

    pub(super) fn end(&mut self, host: &str) {
        self.locks.remove(host);
        self.reserved_by.take_if(|member| member == host);
        self.has_abandoned_invitation |= self.invited_by.extract_if(.., |member| member == host).count() > 0;
    }

    /// Panics unless the run may make this change.
    pub(super) fn require_locks(&self, host: &str, change: &str) {
        assert!(self.locks.contains_key(host), "{change} on {host}, which is not locked");
        assert!(self.has_checked_all(), "{change} on {host} before {:?} were checked", self.unchecked);
        // The cluster may be down while its nodes move.
        assert!(change.starts_with("move") || !self.lacks_reservation, "{change} without the cluster lock");
    }

    /// Notes that the run has no steps. It then records results under its locks, without planning again.
    pub(super) fn expect_no_steps(&mut self) {
        self.unchecked.clear();
    }

    /// Whether every host has been locked, and observed again afterwards.
    pub(super) fn has_checked_all(&self) -> bool {
        self.unchecked.is_empty()
    }
}

impl Cluster {
    /// Machines that are no nodes. Those named `cp` have this version installed.
    pub(super) fn of_machines(names: &[&str], version: &str) -> Self {
        let machine = |(number, name): (u8, &&str)| {
            let is_prepared = name.starts_with("cp");
            let facts = HostFacts {
                host_name: (*name).into(),
                identity: vec![format!("machine id: {name}")],
                address: Some(address(number)),
                addresses: NodeAddresses { of_host: vec![address(number)], ..NodeAddresses::default() },
                kubelet: is_prepared.then(|| version.into()),
                has_runtime: is_prepared,
                ..HostFacts::default()
            };
            ((*name).to_owned(), Machine { facts, ..Machine::default() })
        };
        Self { machines: (1..).zip(names).map(machine).collect(), version: version.into(), ..Self::default() }
    }

    pub(super) fn facts(&mut self, host: &str) -> &mut HostFacts {
        &mut self.machines.get_mut(host).unwrap().facts
    }

    /// Responds to a request that changes nothing which outlasts the session. Returns `None` for all other calls.
    pub(super) fn observe(&self, sessions: &mut Sessions, host: &str, call: Call<'_>) -> Option<Value> {
        let (machine, argument) = (&self.machines[host], argument_of(call));
        Some(match call.name().as_str() {
            "facts" => {
                if sessions.locks.contains_key(host) {
                    sessions.unchecked.remove(host);
                }
                json!(HostFacts { clock: jiff::Timestamp::now().as_second(), ..machine.facts.clone() })
            }
            "nodes" | "move/storedNodes" => json!(Vec::from_iter(self.nodes.values())),
            "edits" => json!([]),
            "situation" | "features" | "foreseeDrains" => json!({}),
            "nodeService" => {
                json!({ "isCordonedByUs": self.nodes[argument["node"].as_str().unwrap()].is_cordoned_by_us })
            }
            "etcdMembers" | "confirm" | "backupKey" => Value::Null,
            "backupBefore" => json!(lifecycle::backup::BackupBefore::default()),
            "olderManifests" => json!(false),
            "former/patches" | "former/edits" => json!({}),
            "former/marks" => {
                let node = &self.nodes[argument["node"].as_str().unwrap()];
                json!({ "node": node.name, "labels": {}, "taints": {}, "applied": node.applied })
            }
            "former/settings" => json!({
                "objects": [], "marks": {}, "documents": [], "pending": [], "manifests": {},
                "stored": { "settings": self.settings, "remembered": self.remembered_documents },
            }),
            "clusterUid" => json!(CLUSTER_UID),
            "tryFiles" => json!(self.verdict),
            "settings" => json!(self.compare(&argument["wanted"])),
            "fields" => json!(ClusterFields {
                endpoint: Some("api:6443".into()),
                remembered: self.remembered_fields.clone(),
                ..ClusterFields::default()
            }),
            "ownSettings" => {
                json!(OwnChanges { is_news: !machine.has_recorded_settings, ..OwnChanges::default() })
            }
            "listen" => argument["ports"].clone(),
            "reach" => json!(vec![Reach::Open; argument["targets"].as_array().unwrap().len()]),
            "lock" => {
                let other = sessions.locks.get(host).cloned();
                sessions.locks.entry(host.into()).or_insert(argument["holder"].as_str().unwrap().into());
                json!(other)
            }
            "reserve" => {
                (sessions.reserved_by, sessions.lacks_reservation) = (Some(host.into()), false);
                Value::Null
            }
            "move/plan" => {
                let stage = machine.facts.moving.as_ref().map_or(Stage::Begun, |(_, stage)| *stage);
                let note = json!({
                    "relocation": argument, "stage": stage, "files": [], "certificates": {}, "addsNodeIp": false,
                });
                json!({ "note": note, "certificates": [], "signedElsewhere": [], "ofOthers": [], "warnings": [] })
            }
            "move/checkOutage" | "function/deletePod" => Value::Null,
            // A check gives up at once on a node that names no Pod.
            "function/choosePod"
                if machine.is_broken || machine.settings.first() == Some(&json!(HARMFUL_MAX_PODS)) =>
            {
                Value::Null
            }
            "function/choosePod" => json!({ "name": "check", "image": { "Ok": "pause" } }),
            "function/targets" => json!({ "podRanges": [], "policy": "None" }),
            "function/room" => {
                let node = &self.machines[argument["node"].as_str().unwrap()];
                let pods = node.settings.first().and_then(Value::as_u64).unwrap_or(110);
                json!({ "allocatable": { "pods": pods * 1000 }, "requested": { "pods": u64::from(RUNNING_PODS) * 1000 } })
            }
            "offerBundle" => json!([]),
            "function/allTargets" => json!({}),
            "function/listUnchecked" => json!(self.unchecked),
            "function/probe" => json!({ "Dns": "Works" }),
            other => return self.observe_add_ons(other, argument),
        })
    }

    /// Makes the change that a call asks for.
    pub(super) fn change(&mut self, sessions: &mut Sessions, host: &str, call: Call<'_>) -> Value {
        let argument = argument_of(call);
        match call {
            Call::Command { words, input } => self.run(sessions, host, words, input),
            Call::Request(_) => return self.answer(sessions, host, &call.name(), argument),
            Call::Upload(_) | Call::Remove(_) | Call::End => {}
        }
        Value::Null
    }

    fn answer(&mut self, sessions: &mut Sessions, host: &str, name: &str, argument: &Value) -> Value {
        let machine = self.machines.get_mut(host).unwrap();
        match name {
            "invite" => {
                sessions.invited_by.push(host.into());
                return json!({ "token": "abcdef.0123456789abcdef", "key": (argument["is_control_plane"] == true).then_some("key") });
            }
            "withdraw" => _ = sessions.invited_by.pop(),
            "begin" => machine.facts.is_unsettled = machine.facts.node.is_some(),
            "settle" => machine.facts.is_unsettled = false,
            "received" => machine.has_recorded_settings = true,
            "remember" => self.remembered_documents = argument["wanted"].clone(),
            "rememberFields" => self.remembered_fields = from_value(argument["fields"].clone()).unwrap(),
            "announce" => self.nodes.values_mut().for_each(|node| node.has_old_settings = true),
            "restore/settings" => {
                self.settings = from_value(argument["stored"]["settings"].clone()).unwrap();
                self.remembered_documents = argument["stored"]["remembered"].clone();
                for (name, node) in &mut self.nodes {
                    node.has_old_settings = self.machines[name].settings != self.settings;
                }
                return json!([]);
            }
            "restore/edits" => return json!(false),
            "followed" => self.node(argument["node"].as_str().unwrap()).has_old_settings = false,
            "drainNode" => {
                self.node(argument["node"].as_str().unwrap()).is_cordoned_by_us = true;
                return json!({ "Drained": [] });
            }
            // A drain that a played host refuses has cordoned nothing.
            "abandonDrain" => return json!(false),
            "removeNode" => _ = self.nodes.remove(argument["node"].as_str().unwrap()),
            "cordon" => self.node(argument["node"].as_str().unwrap()).is_cordoned_by_us = true,
            "uncordon" => self.node(argument["node"].as_str().unwrap()).is_cordoned_by_us = false,
            "mark" => {
                let request: MarkRequest = from_value(argument.clone()).unwrap();
                let node = self.node(&request.node);
                (node.marks, node.applied) = (request.applied.clone(), request.applied);
            }
            "endRestore" => machine.facts.restore.record = None,
            "move/begin" => {
                let relocation: Relocation = from_value(argument["note"]["relocation"].clone()).unwrap();
                machine.facts.moving.get_or_insert((relocation, Stage::Begun));
            }
            "move/switch" | "move/finish" => {
                let (relocation, stage) = machine.facts.moving.as_mut().unwrap();
                if let Some(new) = relocation.address {
                    machine.facts.addresses.of_kubelet = vec![new];
                }
                if name == "move/finish" {
                    *stage = Stage::Moved;
                    return json!([]);
                }
                *stage = Stage::Switched.max(*stage);
            }
            "function/markUnchecked" => {
                let MarkUnchecked { node, before } = from_value(argument.clone()).unwrap();
                self.unchecked.remove(&node);
                self.unchecked.extend(before.map(|before| (node, before)));
            }
            "move/end" => machine.facts.moving = None,
            "renewUnits" | "names" | "formerPatches" | "linkFiles" | "labels" | "move/trustAddresses" => {}
            "manifests/Apply" | "manifests/Finish" => return self.change_add_ons(name, argument),
            other => panic!("{host} does not know the request {other}"),
        }
        Value::Null
    }

    fn run(&mut self, sessions: &Sessions, host: &str, words: &[&str], input: &[u8]) {
        let documents = || -> Value {
            let text = str::from_utf8(input).unwrap();
            text.lines().filter(|line| *line != "---").map(|line| line.parse::<Value>().unwrap()).collect()
        };
        match words {
            ["node", "prepare", ..] => {
                let version = self.version.clone();
                let facts = self.facts(host);
                (facts.kubelet, facts.has_runtime) = (Some(version), true);
            }
            ["init", "--config", ..] => {
                assert!(self.nodes.is_empty(), "{host} creates a second cluster");
                self.settings = settings_in(&documents());
                self.become_node(host, true);
                self.register_with_cloud(host, &documents()[0]);
            }
            ["join", ..] => {
                assert!(!sessions.invited_by.is_empty(), "{host} joins without an invitation");
                self.become_node(host, documents()[0]["controlPlane"].is_object());
                self.register_with_cloud(host, &documents()[0]);
            }
            ["init", "phase", "upload-config", ..] => self.settings = settings_in(&documents()),
            ["upgrade", "apply", version, "--yes", _, "--drain", ..] => {
                self.version = (*version).into();
                self.install_version(host);
                self.node(host).is_cordoned_by_us = false;
            }
            ["upgrade", "apply", version, ..] => {
                self.version = (*version).into();
                self.facts(host).api_server = Some((*version).into());
            }
            ["upgrade", "node", "--drain", ..] => {
                self.install_version(host);
                self.node(host).is_cordoned_by_us = false;
            }
            ["upgrade", "node", ..] => self.machines.get_mut(host).unwrap().settings = self.settings.clone(),
            ["reset", ..] => {
                let facts = self.facts(host);
                (facts.node, facts.authority, facts.api_server) = (None, None, None);
                (facts.is_control_plane, facts.is_unsettled) = (false, false);
            }
            ["init", "phase", "upload-certs", ..] | ["bundle", "load", ..] => {}
            other => panic!("{host} does not know the command {other:?}"),
        }
    }

    fn node(&mut self, name: &str) -> &mut KnownNode {
        self.nodes.get_mut(name).unwrap()
    }

    fn become_node(&mut self, host: &str, is_control_plane: bool) {
        let machine = self.machines.get_mut(host).unwrap();
        assert!(machine.facts.has_runtime && machine.facts.node.is_none(), "{host} cannot become a node");
        machine.settings = self.settings.clone();
        let facts = &mut machine.facts;
        (facts.node, facts.authority) = (Some(host.into()), Some(AUTHORITY.into()));
        facts.is_control_plane = is_control_plane;
        facts.addresses.of_kubelet = facts.addresses.of_host.clone();
        let (name, machine) = (host.to_owned(), host.to_owned());
        let node = KnownNode { name, machine, is_ready: true, is_control_plane, ..KnownNode::default() };
        self.nodes.insert(host.into(), node);
        self.install_version(host);
    }

    fn install_version(&mut self, host: &str) {
        let version = self.version.clone();
        self.node(host).version = version.clone();
        let facts = self.facts(host);
        facts.api_server = facts.is_control_plane.then(|| version.clone());
        facts.kubelet = Some(version);
    }

    fn compare(&self, wanted: &Value) -> SettingChanges {
        let values = self.settings.iter().zip(settings_in(wanted));
        let edit = |((kind, field), (from, to)): (&(&str, &str), (&Value, Value))| {
            let (place, field) = ((*kind).into(), Some((*field).into()));
            (*from != to).then(|| Edit {
                place,
                field,
                from: Some(from.to_string()),
                to: Some(to.to_string()),
            })
        };
        SettingChanges {
            edits: SETTINGS.iter().zip(values).filter_map(edit).collect(),
            documents: crate::run::creation::documents(wanted.as_array().unwrap(), &[]),
            is_news: *wanted != self.remembered_documents,
            ..SettingChanges::default()
        }
    }
}

fn argument_of(call: Call<'_>) -> &Value {
    match call {
        Call::Request(request) => &request[call.name()],
        _ => &Value::Null,
    }
}

/// The values of [`SETTINGS`] in a list of kubeadm documents.
fn settings_in(documents: &Value) -> Vec<Value> {
    let value = |(kind, field): &(&str, &str)| {
        let document = documents.as_array().unwrap().iter().find(|document| document["kind"] == *kind);
        document.map_or(Value::Null, |document| field.split('.').fold(document, |it, name| &it[name]).clone())
    };
    SETTINGS.iter().map(value).collect()
}
