//! Leases as locks. A Lease exists only while a run holds it, or after that run was killed.
//!
//! The holder renews the Lease. As in client-go, a waiting run watches whether the Lease changes, and measures the time with its
//! own clock: the timestamps come from another machine, whose clock may be hours off.

use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::{ApiError, Client, Deadline, ObjectPath};
use crate::artifacts::object::KUBE_SYSTEM;

const API_VERSION: &str = "coordination.k8s.io/v1";
const DURATION: &str = "leaseDurationSeconds";
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long a holder waits for one API server before it tries the next.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// Held by `cluster` commands and by automatic renewal, for a whole run. It is taken before [`TURN`].
pub const OPERATION: Lease = Lease::new("kubewright-operation", 15, 2);
/// Held by the node whose etcd member or API server joins or stops.
pub const TURN: Lease = Lease::new("kubewright-etcd-members", 30, 5);

/// How long a holder can keep a Lease without renewing it: see [`Held::outlast`].
pub const LONGEST_ABSENCE: Duration = Duration::from_secs(900);

/// A Lease in `kube-system`. All releases must agree on its name and its times.
#[derive(Clone, Copy, Debug)]
pub struct Lease {
    pub name: &'static str,
    /// A holder that has not renewed the Lease for this long counts as dead.
    duration: Duration,
    renewal: Duration,
}

/// What watching a Lease has shown.
#[derive(Clone, Debug, PartialEq)]
pub enum Tenure {
    /// There is no such object.
    Free,
    /// This holder renews it.
    Renewed(String),
    /// This holder has it, and may be dead.
    Unclear(String),
    /// The object has no holder, or a dead one.
    Abandoned(Value),
}

/// Watches a Lease for signs of life.
pub struct Watch {
    lease: Lease,
    /// The last `spec`, and when it was first seen.
    seen: Option<(Value, Instant)>,
}

/// A Lease that is renewed as long as this value exists. If it is only dropped, others wait until the Lease expires.
pub struct Held {
    tenant: Tenant,
    renewal: JoinHandle<()>,
    /// The object as it was stored.
    pub object: Value,
}

#[derive(Clone)]
struct Tenant {
    lease: Lease,
    holder: String,
    servers: Vec<Client>,
}

/// The holder that a Lease names.
pub fn holder_of(lease: &Value) -> &str {
    lease["spec"]["holderIdentity"].as_str().unwrap_or_default()
}

fn is_absent(lease: &Value) -> bool {
    lease["spec"][DURATION] == LONGEST_ABSENCE.as_secs()
}

impl Lease {
    /// A Lease with its duration and the interval of its renewals, in seconds.
    pub const fn new(name: &'static str, duration: u64, renewal: u64) -> Self {
        Self { name, duration: Duration::from_secs(duration), renewal: Duration::from_secs(renewal) }
    }

    /// Reads the object.
    pub async fn find(self, client: &Client) -> Result<Option<Value>, ApiError> {
        client.find(&ObjectPath::collection(API_VERSION, "Lease", KUBE_SYSTEM)?.named(self.name)).await
    }

    /// Deletes the Lease if its holder has announced an absence. Returns whether it has.
    pub async fn end_absence(self, client: &Client) -> Result<bool, ApiError> {
        match self.find(client).await?.filter(is_absent) {
            Some(lease) => client.delete_unchanged(&lease).await.map(|_| true),
            None => Ok(false),
        }
    }

    /// Begins to watch.
    pub fn watch(self) -> Watch {
        Watch { lease: self, seen: None }
    }

    /// Watches until the tenure is no longer [`Tenure::Unclear`]. Calls `waits` once if that takes time.
    pub async fn tenure(self, client: &Client, waits: impl FnOnce(&str)) -> Result<Tenure, ApiError> {
        let (mut watch, mut waits) = (self.watch(), Some(waits));
        loop {
            match watch.judge(self.find(client).await?) {
                Tenure::Unclear(holder) => waits.take().into_iter().for_each(|waits| waits(&holder)),
                clear => return Ok(clear),
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Creates the Lease, or takes over the `abandoned` object. Of several runs that try, all but one get a conflict.
    ///
    /// While the server of `client` fails, the Lease is renewed through `others`.
    pub async fn take(
        self,
        (client, others): (&Client, &[Client]),
        holder: &str,
        abandoned: Option<&Value>,
        annotations: Value,
    ) -> Result<Held, ApiError> {
        let version = abandoned.map(|lease| &lease["metadata"]["resourceVersion"]);
        let lease = json!({
            "apiVersion": API_VERSION,
            "kind": "Lease",
            "metadata": { "name": self.name, "namespace": KUBE_SYSTEM, "annotations": annotations, "resourceVersion": version },
            "spec": { "holderIdentity": holder, DURATION: self.duration.as_secs(), "acquireTime": now(), "renewTime": now() },
        });
        let object =
            if version.is_some() { client.replace(&lease).await? } else { client.create(&lease).await? };
        let tenant = Tenant {
            lease: self,
            holder: holder.into(),
            servers: [client].into_iter().chain(others).cloned().collect(),
        };
        Ok(Held { renewal: tokio::spawn(tenant.clone().renew()), tenant, object })
    }
}

impl Watch {
    /// Compares the object with what was seen before.
    pub fn judge(&mut self, found: Option<Value>) -> Tenure {
        let Some(lease) = found else { return Tenure::Free };
        let holder = holder_of(&lease).to_owned();
        match &self.seen {
            _ if holder.is_empty() => Tenure::Abandoned(lease),
            Some((spec, since)) if *spec == lease["spec"] => {
                // Either clock ends an absence, so a wrong one cannot make it last.
                let renewed = spec["renewTime"].as_str().and_then(|time| time.parse::<Timestamp>().ok());
                let is_recent = |time| {
                    Timestamp::now().duration_since(time).as_secs_f64() < LONGEST_ABSENCE.as_secs_f64()
                };
                let is_away = is_absent(&lease) && renewed.is_some_and(is_recent);
                if since.elapsed() >= if is_away { LONGEST_ABSENCE } else { self.lease.duration } {
                    Tenure::Abandoned(lease)
                } else {
                    Tenure::Unclear(holder)
                }
            }
            _ => match self.seen.replace((lease["spec"].clone(), Instant::now())) {
                Some(_) => Tenure::Renewed(holder),
                None => Tenure::Unclear(holder),
            },
        }
    }

    /// Gives the holder time for two renewals after a failure of the API server, during which it could not renew either.
    pub fn excuse(&mut self) {
        let earliest = Instant::now().checked_sub(self.lease.duration.saturating_sub(2 * self.lease.renewal));
        if let (Some((_, since)), Some(earliest)) = (&mut self.seen, earliest) {
            *since = earliest.max(*since);
        }
    }
}

impl Held {
    /// Whether the Lease was deleted or taken over by another run.
    pub fn is_lost(&self) -> bool {
        self.renewal.is_finished()
    }

    /// Deletes the Lease, so that the next run gets it at once.
    pub async fn release(self) {
        self.end(None).await;
    }

    /// Leaves the Lease without a holder, so that the next run gets it at once, with its annotations.
    pub async fn vacate(self) {
        self.end(Some(&[("holderIdentity", "".into())])).await;
    }

    /// Keeps the Lease for [`LONGEST_ABSENCE`] without renewing it, as over a reboot. Earlier releases wait only for the usual time.
    pub async fn outlast(self) {
        self.end(Some(&[(DURATION, LONGEST_ABSENCE.as_secs().into()), ("renewTime", now().into())])).await;
    }

    async fn end(self, fields: Option<&[(&str, Value)]>) {
        self.renewal.abort();
        // A renewal in flight may change the Lease once more. If both attempts fail, the Lease expires.
        if self.tenant.update(fields).await.is_none() {
            self.tenant.update(fields).await;
        }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.renewal.abort();
    }
}

impl Tenant {
    /// Renews the Lease until it is lost. Failures are ignored, because the run may be restarting the API server.
    async fn renew(self) {
        loop {
            sleep(self.lease.renewal).await;
            if self.update(Some(&[("renewTime", now().into())])).await == Some(false) {
                return;
            }
        }
    }

    /// Sets fields of `spec`, or else deletes the object. Returns whether this holder still had it; `None` if all servers fail.
    async fn update(&self, fields: Option<&[(&str, Value)]>) -> Option<bool> {
        for server in &self.servers {
            let client = server.until(Deadline::after(REQUEST_TIMEOUT));
            let Ok(found) = self.lease.find(&client).await else { continue };
            let Some(mut lease) = found.filter(|lease| holder_of(lease) == self.holder) else {
                return Some(false);
            };
            let updated = match fields {
                Some(fields) => {
                    fields.iter().for_each(|(name, value)| lease["spec"][name] = value.clone());
                    client.replace(&lease).await.map(drop)
                }
                None => client.delete_unchanged(&lease).await,
            };
            if updated.is_ok() {
                return Some(true);
            }
        }
        None
    }
}

/// The current time as a Kubernetes `MicroTime`, which has exactly six decimal places.
fn now() -> String {
    Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lease(holder: &str, time: &str) -> Value {
        json!({ "spec": { "holderIdentity": holder, "renewTime": time } })
    }

    /// A watch that has seen no change for the whole duration.
    fn patient(lease: &Value) -> Watch {
        Watch {
            lease: TURN,
            seen: Some((lease["spec"].clone(), Instant::now().checked_sub(TURN.duration).unwrap())),
        }
    }

    #[test]
    fn who_falls_silent_loses_the_lease_whatever_its_clock_says() {
        for time in ["2020-01-01T00:00:00.000000Z", "2099-01-01T00:00:00.000000Z", "soon"] {
            let held = lease("a", time);
            assert_eq!(TURN.watch().judge(Some(held.clone())), Tenure::Unclear("a".into()));
            assert_eq!(patient(&held).judge(Some(lease("a", "later"))), Tenure::Renewed("a".into()));
            assert_eq!(patient(&held).judge(Some(held.clone())), Tenure::Abandoned(held));
        }
    }

    #[test]
    fn an_outage_of_the_api_server_is_no_silence() {
        let mut watch = patient(&lease("a", ""));
        watch.excuse();
        assert_eq!(watch.judge(Some(lease("a", ""))), Tenure::Unclear("a".into()));
    }

    #[test]
    fn a_lease_without_a_holder_can_be_taken_at_once() {
        assert_eq!(TURN.watch().judge(Some(lease("", ""))), Tenure::Abandoned(lease("", "")));
    }
}
