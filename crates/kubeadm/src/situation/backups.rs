//! Backups as a setting of the cluster: what the administrator has decided, and which nodes carry it out.
//!
//! Each sending node has the [`BackupPolicy`] in its settings, and the cluster has it in a ConfigMap. The later decision counts, so
//! the node wins after a restore or a loss of data. The ConfigMap only informs: no node sends anywhere because of it.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::api::schema::GoDuration;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, ObjectPath};
use host::{Diagnostic, HostError, ShellWord};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{Feature, SERVER_TIMEOUT, names};
use crate::Context;
use crate::notes::Note;
use crate::observed::this_node;

const CONFIG_MAP: &str = "kubewright-backups";
const KEPT_KEY_PREFIX: &str = "key-";
const POLICY_ENTRY: &str = "policy";
const SENDER_ENTRY_PREFIX: &str = "sender.";
/// A node renews its entry after this time. Its timer fires at least every ten minutes.
const SENDER_RENEWAL_INTERVAL: SignedDuration = SignedDuration::from_mins(5);
/// A node whose entry is older has lost its schedule without saying so, for example by kubeadm's `reset`.
const SENDER_TIMEOUT: SignedDuration = SignedDuration::from_hours(1);
/// The timers of several nodes may write the ConfigMap at once.
const WRITE_ATTEMPTS: usize = 4;

/// What the administrator has decided about backups. It has no secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupPolicy {
    /// The address of the target.
    pub to: String,
    pub every_seconds: u64,
    /// The number of newest backups that stay.
    pub keep: usize,
    /// `None` if no timer runs drills.
    pub drill_every_seconds: Option<u64>,
    /// The UID of the cluster. Settings of version 1 lack this and the next two fields.
    pub cluster: Option<String>,
    /// The fingerprint of the key that the administrator has put away.
    pub key_fingerprint: Option<String>,
    /// When the administrator has decided. A policy without a time gives way to any other.
    pub decided: Option<Timestamp>,
}

impl BackupPolicy {
    /// The time between two backups.
    pub fn every(&self) -> Duration {
        Duration::from_secs(self.every_seconds)
    }

    /// The time between two drills.
    pub fn drill_every(&self) -> Option<Duration> {
        self.drill_every_seconds.map(Duration::from_secs)
    }

    /// Whether the target is a directory. Such a policy is the node's own, and the cluster does not store it.
    pub fn is_local(&self) -> bool {
        self.to.starts_with('/')
    }

    /// Whether both say the same, whenever they were decided.
    pub fn agrees_with(&self, other: &Self) -> bool {
        *self == Self { decided: self.decided, ..other.clone() }
    }

    /// The command that gives a node this policy. The administrator adds the files, and confirms the target by running it.
    pub fn schedule_command(&self) -> String {
        let drills = self.drill_every().or((!self.is_local()).then_some(Duration::ZERO));
        let drills = drills.map(|every| format!(" --drill-every {}", GoDuration::from(every)));
        let files = match self.to.split_once(':') {
            _ if self.is_local() => "",
            Some(("exec", _)) => " --key-file KEY",
            Some(("sftp", _)) => " --credentials FILE --trust FILE --key-file KEY",
            _ => " --credentials FILE --key-file KEY",
        };
        format!(
            "kubewright etcd snapshot schedule --to {} --every {} --keep {}{}{files}",
            ShellWord::new(&self.to),
            GoDuration::from(self.every()),
            self.keep,
            drills.unwrap_or_default()
        )
    }

    /// Parses a policy that others may have written. Its texts end up in messages and commands.
    pub fn parse(text: &[u8]) -> Option<Self> {
        let policy: Self = serde_json::from_slice(text).ok()?;
        let are_words = policy.cluster.iter().chain(&policy.key_fingerprint).all(|text| is_word(text));
        (are_words && !policy.to.contains(char::is_control)).then_some(policy)
    }
}

/// Whether a text can be a UID or a fingerprint.
fn is_word(text: &str) -> bool {
    text.chars().all(|character| character.is_ascii_alphanumeric() || character == '-')
}

/// A node that has a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupSender {
    /// The fingerprint of the key of its backups.
    pub key_fingerprint: Option<String>,
    /// When the node has last said that it sends.
    pub renewed: Timestamp,
}

/// What the cluster's ConfigMap says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterBackups {
    /// `None` if the cluster wants no backups.
    pub policy: Option<BackupPolicy>,
    /// The nodes that send, by name.
    pub senders: BTreeMap<String, BackupSender>,
}

impl ClusterBackups {
    /// Reads the ConfigMap, and leaves out the senders that have fallen silent or are no longer nodes.
    pub async fn observe(client: &Client, now: Timestamp) -> Result<Self, ApiError> {
        let mut found = Self::parse(&client.find(&config_map()?).await?.unwrap_or_default(), now);
        for name in found.senders.keys().cloned().collect::<Vec<_>>() {
            if client.find(&ObjectPath::collection("v1", "Node", "")?.named(&name)).await?.is_none() {
                found.senders.remove(&name);
            }
        }
        Ok(found)
    }

    /// Changes the ConfigMap, unless it is right already, and returns what it says then. Without a policy, it is deleted.
    pub async fn update(
        client: &Client,
        now: Timestamp,
        change: impl Fn(&mut Self),
    ) -> Result<Self, ApiError> {
        let mut attempts = 1;
        loop {
            let stored = client.find(&config_map()?).await?;
            let before = Self::parse(stored.as_ref().unwrap_or(&Value::Null), now);
            let mut after = before.clone();
            change(&mut after);
            let written = match (stored, &after.policy) {
                _ if after == before => Ok(()),
                (None, None) => Ok(()),
                (None, Some(_)) => client.create(&after.render(&Value::Null)).await.map(drop),
                (Some(stored), Some(_)) => client.replace(&after.render(&stored)).await.map(drop),
                (Some(stored), None) => client.delete_unchanged(&stored).await,
            };
            match written {
                Err(e) if (e.is_conflict() || e.is_already_exists()) && attempts < WRITE_ATTEMPTS => {
                    attempts += 1
                }
                written => return written.map(|()| after),
            }
        }
    }

    /// Takes the policy of a node if it is the later decision.
    pub fn consider(&mut self, policy: &BackupPolicy) {
        if self.policy.as_ref().is_none_or(|known| known.decided < policy.decided) {
            self.policy = Some(policy.clone());
        }
    }

    /// Notes that a node sends by this policy.
    pub fn add_sender(&mut self, node: &str, policy: &BackupPolicy, now: Timestamp) {
        self.consider(policy);
        let is_current = |sender: &BackupSender| {
            sender.key_fingerprint == policy.key_fingerprint
                && now.duration_since(sender.renewed).abs() < SENDER_RENEWAL_INTERVAL
        };
        if !self.senders.get(node).is_some_and(is_current) {
            let sender = BackupSender { key_fingerprint: policy.key_fingerprint.clone(), renewed: now };
            self.senders.insert(node.into(), sender);
        }
    }

    /// A damaged entry counts as absent, so that a sending node writes it again.
    fn parse(map: &Value, now: Timestamp) -> Self {
        let sender = |(entry, text): (&String, &Value)| {
            let sender: BackupSender = serde_json::from_str(text.as_str()?).ok()?;
            let is_valid = now.duration_since(sender.renewed).abs() < SENDER_TIMEOUT
                && sender.key_fingerprint.as_deref().is_none_or(is_word);
            Some((entry.strip_prefix(SENDER_ENTRY_PREFIX).filter(|_| is_valid)?.to_owned(), sender))
        };
        Self {
            policy: map["data"][POLICY_ENTRY].as_str().and_then(|text| BackupPolicy::parse(text.as_bytes())),
            senders: map["data"].as_object().into_iter().flatten().filter_map(sender).collect(),
        }
    }

    fn render(&self, stored: &Value) -> Value {
        let senders =
            self.senders.iter().map(|(node, it)| (format!("{SENDER_ENTRY_PREFIX}{node}"), json!(it)));
        let entries = senders.chain([(POLICY_ENTRY.to_owned(), json!(self.policy))]);
        let data: Map<String, Value> =
            entries.map(|(entry, value)| (entry, value.to_string().into())).collect();
        let version = &stored["metadata"]["resourceVersion"];
        let metadata = json!({ "name": CONFIG_MAP, "namespace": KUBE_SYSTEM, "resourceVersion": version });
        json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data })
    }
}

fn config_map() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(CONFIG_MAP))
}

/// What this node and its cluster say about backups.
#[derive(Clone, Debug, Default)]
pub struct BackupSituation {
    /// The name of this node.
    pub node: String,
    /// The policy of this node's schedule of remote backups.
    pub own: Option<BackupPolicy>,
    /// The policy of this node's schedule of local backups.
    pub local: Option<BackupPolicy>,
    /// Why this node's schedule cannot be read, although it has a timer.
    pub unreadable: Option<String>,
    /// Whether the settings of this node's schedule make no sense.
    pub is_damaged: bool,
    /// `None` if the cluster could not be asked.
    pub of_cluster: Option<ClusterBackups>,
}

impl BackupSituation {
    /// The name of the file, beside the settings, in which this node keeps the key with a fingerprint.
    pub fn name_of_kept_key(fingerprint: &str) -> String {
        format!("{KEPT_KEY_PREFIX}{fingerprint}")
    }

    /// The fingerprints of the keys that this node keeps: that of its schedule, and former ones.
    pub fn kept_keys(context: Context<'_>) -> Result<Vec<String>, HostError> {
        let files = context.host.list(&context.state_directory.join(names::BACKUPS))?.unwrap_or_default();
        Ok(files
            .iter()
            .filter_map(|name| Some(name.to_str()?.strip_prefix(KEPT_KEY_PREFIX)?.to_owned()))
            .collect())
    }

    /// Reads this node's part.
    pub fn on_host(context: Context<'_>) -> Self {
        let mut situation = Self { node: this_node::name_without_server(context.host), ..Self::default() };
        let schedules =
            [(Note::BackupSchedule, &mut situation.own), (Note::LocalBackupSchedule, &mut situation.local)];
        for (note, policy) in schedules {
            match note.of(context).load_bytes(context.host) {
                Ok(None) => {}
                Ok(Some(text)) => {
                    *policy = BackupPolicy::parse(text.expose());
                    situation.is_damaged |= policy.is_none();
                }
                // Only root can look into the state directory, so the timer has to show whether there is a schedule.
                Err(e) => {
                    situation.unreadable =
                        Feature::Backups.is_on(context).then(|| Diagnostic::of(&e).one_line())
                }
            }
        }
        situation
    }

    /// Reads both parts. Without a client, or if it fails, the cluster's part stays unknown.
    pub async fn observe(context: Context<'_>, client: Option<&Client>) -> Self {
        let mut situation = Self::on_host(context);
        if let Some(client) = client {
            let observed = ClusterBackups::observe(client, context.clock.now());
            situation.of_cluster =
                tokio::time::timeout(SERVER_TIMEOUT, observed).await.ok().and_then(Result::ok);
        }
        situation
    }

    /// The later decision of the cluster and this node.
    pub fn policy(&self) -> Option<&BackupPolicy> {
        let of_cluster = self.of_cluster.as_ref().and_then(|it| it.policy.as_ref());
        self.own.iter().chain(of_cluster).max_by_key(|policy| policy.decided)
    }

    /// The other nodes that send backups. What the cluster says about this node may be old.
    pub fn other_senders(&self) -> impl Iterator<Item = (&String, &BackupSender)> {
        self.of_cluster.iter().flat_map(|it| &it.senders).filter(|(name, _)| **name != self.node)
    }

    /// The names of all nodes that send backups.
    pub fn senders(&self) -> Vec<&str> {
        let own = self.own.as_ref().map(|_| &self.node);
        own.into_iter().chain(self.other_senders().map(|(name, _)| name)).map(String::as_str).collect()
    }

    /// The sending nodes that have another key than the latest policy, each with the fingerprint of its key.
    pub fn other_keys(&self) -> Vec<(&str, &str)> {
        let wanted = self.policy().and_then(|policy| policy.key_fingerprint.as_deref());
        let own = self.own.iter().map(|own| (&self.node, &own.key_fingerprint));
        let all = own.chain(self.other_senders().map(|(node, sender)| (node, &sender.key_fingerprint)));
        let known = all.filter_map(|(node, key)| Some((node.as_str(), key.as_deref()?)));
        known.filter(|(_, key)| wanted.is_some_and(|wanted| wanted != *key)).collect()
    }

    /// The policy, if the cluster wants backups and no node sends them.
    pub fn unsent(&self) -> Option<&BackupPolicy> {
        self.policy().filter(|_| self.senders().is_empty() && self.unreadable.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::{now, stored};

    fn policy(key: &str, minutes: Option<i64>) -> BackupPolicy {
        BackupPolicy {
            to: "s3://backups/my prod".into(),
            every_seconds: 6 * 3600,
            keep: 28,
            key_fingerprint: Some(key.into()),
            decided: minutes.map(|minutes| now() + SignedDuration::from_mins(minutes)),
            ..BackupPolicy::default()
        }
    }

    #[test]
    fn the_later_decision_wins_and_a_tie_changes_nothing() {
        let mut cluster = ClusterBackups::default();
        let mut after = |policy: BackupPolicy| {
            cluster.consider(&policy);
            cluster.policy.clone().unwrap().key_fingerprint.unwrap()
        };
        assert_eq!([after(policy("a", None)), after(policy("b", None))], ["a", "a"]);
        assert_eq!([after(policy("c", Some(5))), after(policy("d", Some(1)))], ["c", "c"]);
        assert_eq!(after(policy("e", Some(6))), "e");
    }

    #[test]
    fn a_node_that_has_fallen_silent_or_has_no_schedule_is_no_sender() {
        let mut cluster = ClusterBackups::default();
        cluster.add_sender("cp1", &policy("a", None), now());
        cluster.add_sender("cp2", &policy("a", None), now() - SignedDuration::from_hours(2));
        let of_cluster = Some(ClusterBackups::parse(&cluster.render(&Value::Null), now()));
        let on = |node: &str| BackupSituation {
            node: node.into(),
            of_cluster: of_cluster.clone(),
            ..Default::default()
        };
        assert_eq!((on("cp3").senders(), on("cp3").unsent()), (vec!["cp1"], None));
        assert_eq!(
            on("cp1").unsent().unwrap().schedule_command(),
            "kubewright etcd snapshot schedule --to 's3://backups/my prod' --every 6h0m0s --keep 28 --drill-every 0s --credentials FILE --key-file KEY"
        );
    }

    #[test]
    fn the_config_map_of_version_1_opens_whole() {
        let map: Value = serde_json::from_slice(&stored("../v2/backup/config-map.json")).unwrap();
        let parsed = ClusterBackups::parse(
            &map,
            map["metadata"]["creationTimestamp"].as_str().unwrap().parse().unwrap(),
        );
        assert!(parsed.senders.contains_key("cp1"));
        assert_eq!(parsed.render(&map)["data"], map["data"]);
    }

    #[test]
    fn a_policy_cannot_add_lines_to_a_message() {
        let parsed = |policy: BackupPolicy| BackupPolicy::parse(json!(policy).to_string().as_bytes());
        assert!(parsed(policy("a", None)).is_some());
        assert_eq!(parsed(BackupPolicy { to: "exec:/a\nrm".into(), ..policy("a", None) }), None);
        assert_eq!(parsed(policy("a; rm", None)), None);
    }
}
