//! The etcd for events. A running API server works without it, but none can start: it waits 20 s for each etcd, and then exits.

use std::time::Duration;

use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::etcd::{AlarmKind, Client, EtcdError};
use cluster::kube::{Deadline, Poll};
use host::diagnostic::ExitStatus;
use host::{Code, Explain, Observe};
use thiserror::Error;
use tokio::task::JoinSet;

use super::access;

/// How long the members may take to respond and to elect a leader before their etcd counts as lost.
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// What the members of the etcd for events report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventsEtcdHealth {
    /// How many members follow a leader.
    pub serving: usize,
    /// For each of the other members, its client URL and what is wrong.
    pub failures: Vec<String>,
    /// The kinds of raised alarms.
    pub alarms: Vec<AlarmKind>,
}

/// An API server must not be stopped, because it could not start again.
#[derive(Debug, Error)]
#[error("an API server cannot start while the etcd for events is lost ({})", .failures.join("; "))]
pub struct EventsEtcdLost {
    failures: Vec<String>,
}

impl Explain for EventsEtcdLost {
    fn code(&self) -> Code {
        Code("etcd.events-lost")
    }

    fn help(&self) -> Option<String> {
        Some(
            "start its members, and run the command again; to see them: kubewright etcd status --events"
                .into(),
        )
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Unsafe
    }
}

/// Asks the etcd in which this node's API server stores events. Returns `None` if there is none, or if it cannot be asked.
pub async fn observe(host: &dyn Observe) -> Option<EventsEtcdHealth> {
    Some(ask(&client(host, &access::overrides(host).ok()?)?).await)
}

/// Fails if the API server of this node could not start again.
pub async fn require(host: &dyn Observe) -> Result<(), EventsEtcdLost> {
    require_for(host, &access::overrides(host).unwrap_or_default()).await
}

/// Fails if the API server of this node could not start with these overrides. Passes if their etcd cannot be asked.
pub async fn require_for(host: &dyn Observe, overrides: &EtcdOverrides) -> Result<(), EventsEtcdLost> {
    let Some(client) = client(host, overrides) else { return Ok(()) };
    let serves = async || {
        let EventsEtcdHealth { serving, failures, .. } = ask(&client).await;
        if serving > 0 { Ok(()) } else { Err(EventsEtcdLost { failures }) }
    };
    Poll::shared().retry(Deadline::after(LEADER_TIMEOUT), serves).await
}

/// A client with the API server's credentials, which it uses for all etcds.
fn client(host: &dyn Observe, overrides: &EtcdOverrides) -> Option<Client> {
    let servers = overrides.events().filter(|servers| access::use_tls(servers))?;
    Some(access::client(host).ok()?.at(servers))
}

/// Queries all members concurrently, because each unreachable one costs a timeout.
async fn ask(client: &Client) -> EventsEtcdHealth {
    let mut asked = JoinSet::new();
    for endpoint in client.endpoints() {
        asked.spawn(ask_member(client.at(std::slice::from_ref(endpoint)), endpoint.clone()));
    }
    let mut health = EventsEtcdHealth::default();
    for answer in asked.join_all().await {
        match answer {
            Ok(alarms) => {
                health.serving += 1;
                health.alarms.extend(alarms);
            }
            Err(failure) => health.failures.push(failure),
        }
    }
    health.failures.sort();
    health.alarms.sort();
    health.alarms.dedup();
    health
}

/// The alarms that a member knows of, if it follows a leader.
async fn ask_member(member: Client, endpoint: String) -> Result<Vec<AlarmKind>, String> {
    match member.status().await {
        Ok(status) if status.follows_a_leader() => {
            Ok(member.alarms().await.unwrap_or_default().iter().map(|alarm| alarm.kind()).collect())
        }
        Ok(_) => Err(format!("{endpoint}: it has no leader")),
        Err(e @ EtcdError::Unreachable { .. }) => Err(e.to_string()),
        Err(e) => Err(format!("{endpoint}: {e}")),
    }
}
