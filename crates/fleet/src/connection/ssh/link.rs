//! Keeps a run in touch with the agent of one host. If a session has ended, as after a sleep of this machine or a reboot of the host,
//! it starts the agent again and takes the same locks.

use std::thread;
use std::time::{Duration, Instant, SystemTime};

use lifecycle::addons::manifests::requests::{CheckReadiness, CheckReleaseReadiness};
use lifecycle::agent::requests::{
    ConfirmClusterLock, LockCluster, LockHost, ObserveFacts, ObserveSituation, RelockHost, UnlockCluster,
};
use lifecycle::doctor::requests::Diagnose;
use lifecycle::function_check::requests::{
    ChooseTrialPod, DeleteTrialPod, MarkUnchecked, ObserveFunctionTargets, ObserveRoom, ProbeFunction,
    ProbeImagePulls,
};
use lifecycle::maintenance::requests::ObservePatchStage;
use lifecycle::node::requests::{AbandonDrain, DrainNode, UncordonNode};
use lifecycle::protocol::{Request, wire};
use lifecycle::settings::requests::ListNodes;
use lifecycle::settings::shared_settings::requests::{
    ConfigureKubeProxy, EndKubeProxyTrial, StartKubeProxyTrial,
};
use serde_json::Value;

use crate::FleetError;
use crate::connection::agent::HEARTBEAT_INTERVAL;
use crate::connection::lines::Silence;
use crate::connection::session::Session;
use crate::connection::transport::failed;

/// How long a run tries to connect again, while the network comes back.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(60);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// The requests that are sent again if the session ends before their answer. Any other may have taken effect, so the next run
/// has to observe the host first.
const REPEATABLE: &[&str] = &[
    AbandonDrain::NAME,
    CheckReadiness::NAME,
    CheckReleaseReadiness::NAME,
    ConfirmClusterLock::NAME,
    DeleteTrialPod::NAME,
    Diagnose::NAME,
    DrainNode::NAME,
    ChooseTrialPod::NAME,
    ListNodes::NAME,
    MarkUnchecked::NAME,
    ObserveFacts::NAME,
    ObserveFunctionTargets::NAME,
    ObservePatchStage::NAME,
    ObserveRoom::NAME,
    ObserveSituation::NAME,
    ProbeFunction::NAME,
    ProbeImagePulls::NAME,
    UncordonNode::NAME,
];

/// Starts the agent on the host. The error is what `ssh` has printed.
pub(super) type StartAgent<'a> = &'a dyn Fn() -> Result<Session, String>;

/// The session with the agent of a host, and what that agent holds for this run.
#[derive(Debug)]
pub(super) struct AgentLink {
    host: String,
    /// `None` after the session has ended.
    session: Option<Session>,
    /// When the last request that the agent has answered was sent. Unlike an [`Instant`], this time advances during a sleep.
    answered: SystemTime,
    /// The description of this run, if it has taken the host lock.
    host_lock: Option<String>,
    /// The description of this run, if it has taken the cluster lock through this host.
    cluster_lock: Option<String>,
    /// Whether the agent has a trial of kube-proxy, which it rolls back when its session ends.
    has_trial: bool,
    /// Zero after a reconnection has failed, so that later requests make one attempt each.
    reconnect_timeout: Duration,
}

impl AgentLink {
    pub(super) fn new(host: &str, session: Option<Session>) -> Self {
        Self {
            host: host.into(),
            session,
            answered: SystemTime::now(),
            host_lock: None,
            cluster_lock: None,
            has_trial: false,
            reconnect_timeout: RECONNECT_TIMEOUT,
        }
    }

    /// The session, unless it has ended.
    pub(super) fn session(&mut self) -> Option<&mut Session> {
        self.session.as_mut()
    }

    /// Sends requests together, and returns the lines of their answers.
    pub(super) fn exchange(
        &mut self,
        requests: &[String],
        timeout: Duration,
        start: StartAgent<'_>,
    ) -> Result<Vec<String>, FleetError> {
        let is_repeatable = requests.iter().all(|request| REPEATABLE.contains(&name_of(request)));
        if self.session.is_none() {
            self.reconnect(start)?;
        } else if !is_repeatable {
            self.require_agent(start)?;
        }
        let mut answers = self.send(requests, timeout);
        if is_repeatable && matches!(answers, Err((Silence::Ended, _))) {
            self.reconnect(start)?;
            answers = self.send(requests, timeout);
        }
        match answers {
            Ok(answers) => {
                requests
                    .iter()
                    .zip(&answers)
                    .for_each(|(request, answer)| self.note_holdings(request, answer));
                Ok(answers)
            }
            Err((Silence::Endless, reason)) => Err(failed(&self.host, "the connection", &reason)),
            Err((_, reason)) => Err(self.lost(reason)),
        }
    }

    /// Makes sure that the agent runs and has its locks, before work that cannot be repeated. An agent may have exited unnoticed.
    pub(super) fn require_agent(&mut self, start: StartAgent<'_>) -> Result<(), FleetError> {
        if self.session.is_some() && self.answered.elapsed().is_ok_and(|age| age < HEARTBEAT_INTERVAL) {
            return Ok(());
        }
        self.exchange(&[wire::render_request(&ConfirmClusterLock)], ConfirmClusterLock::TIMEOUT, start)
            .map(drop)
    }

    /// A failure ends the session, or a late answer would be taken for the answer to the next request.
    fn send(&mut self, requests: &[String], timeout: Duration) -> Result<Vec<String>, (Silence, String)> {
        let sent = SystemTime::now();
        let answer =
            self.session().map_or(Err(Silence::Ended), |session| session.exchange(requests, timeout));
        answer.inspect(|_| self.answered = sent).map_err(|silence| (silence, self.end(silence)))
    }

    /// Ends the session, and returns why it has not answered.
    fn end(&mut self, silence: Silence) -> String {
        self.session.take().map_or(silence.to_string(), |session| session.end(silence))
    }

    /// Remembers what the agent holds after it has answered this request.
    fn note_holdings(&mut self, request: &str, answer: &str) {
        let name = name_of(request);
        let new_holder = || {
            wire::parse_answer::<()>(answer).ok()?;
            Some(serde_json::from_str::<Value>(request).ok()?[name]["holder"].as_str()?.to_owned())
        };
        match name {
            LockHost::NAME => self.host_lock = new_holder().or(self.host_lock.take()),
            LockCluster::NAME => self.cluster_lock = new_holder().or(self.cluster_lock.take()),
            UnlockCluster::NAME => self.cluster_lock = None,
            StartKubeProxyTrial::NAME => self.has_trial = true,
            EndKubeProxyTrial::NAME | ConfigureKubeProxy::NAME => self.has_trial = false,
            _ => {}
        }
    }

    fn reconnect(&mut self, start: StartAgent<'_>) -> Result<(), FleetError> {
        if std::mem::take(&mut self.has_trial) {
            return Err(self.lost("the trial of kube-proxy has ended with it".into()));
        }
        let begin = Instant::now();
        while let Err(error) = self.start_and_lock(start) {
            self.end(Silence::Ended);
            if matches!(error, FleetError::Busy { .. }) || begin.elapsed() >= self.reconnect_timeout {
                self.reconnect_timeout = Duration::ZERO;
                return Err(error);
            }
            thread::sleep(RECONNECT_INTERVAL);
        }
        self.reconnect_timeout = RECONNECT_TIMEOUT;
        Ok(())
    }

    fn start_and_lock(&mut self, start: StartAgent<'_>) -> Result<(), FleetError> {
        self.session = Some(start().map_err(|reason| self.lost(reason))?);
        if let Some(holder) = self.host_lock.clone() {
            self.lock(&RelockHost { holder: holder.clone() }, &holder, self.host.clone())?;
        }
        if let Some(holder) = self.cluster_lock.clone() {
            self.lock(&LockCluster { holder: holder.clone() }, &holder, "the cluster".into())?;
        }
        Ok(())
    }

    /// Takes the lock of `place` for the run `own`.
    fn lock<R: Request<Answer = Option<String>>>(
        &mut self,
        request: &R,
        own: &str,
        place: String,
    ) -> Result<(), FleetError> {
        let answer = self
            .send(&[wire::render_request(request)], R::TIMEOUT)
            .map_err(|(_, reason)| self.lost(reason))?;
        match wire::parse_answer::<R::Answer>(&answer.concat()) {
            Ok(None) => Ok(()),
            Ok(Some(holder)) if holder == own => {
                Err(self.lost("the agent of the earlier connection is still running".into()))
            }
            Ok(Some(holder)) => Err(FleetError::Busy { place, holder }),
            Err(refusal) => Err(self.lost(format!("{} again has failed: {}", R::DOING, refusal.reason))),
        }
    }

    fn lost(&self, reason: String) -> FleetError {
        FleetError::ConnectionLost { host: self.host.clone(), reason }
    }
}

fn name_of(request: &str) -> &str {
    request.split('"').nth(1).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::connection::session::tests::shell;

    const LOCK: &str = r#"{"lock":{"holder":"ann"}}"#;
    const RESERVE: &str = r#"{"reserve":{"holder":"ann"}}"#;
    const FACTS: &str = "\"facts\"";
    const CHANGE: &str = "\"startUnits\"";
    /// Grants everything. To `facts` and to a change, it responds with the names of all requests so far.
    const AGENT: &str = r#"while IFS='"' read -r before name after; do seen="$seen $name"; case $name in
        facts | startUnits) echo $seen ;; ?*) echo '{"Ok":null}' ;; esac; done"#;

    fn agent(script: &str) -> Result<Session, String> {
        Ok(Session::of(shell(script)).unwrap())
    }

    fn ask(link: &mut AgentLink, request: &str, start: StartAgent<'_>) -> Result<String, FleetError> {
        link.exchange(&[request.into()], Duration::from_secs(60), start)
            .map(|answers| answers.concat().trim().to_owned())
    }

    /// A link whose agent has granted these requests, and has then exited.
    fn ended_after(requests: &[&str]) -> AgentLink {
        let script = r#"read -r request; echo '{"Ok":null}';"#.repeat(requests.len());
        let mut link = AgentLink::new("w1", agent(&script).ok());
        for request in requests {
            link.answered = SystemTime::now();
            ask(&mut link, request, &|| Err("too early".into())).unwrap();
        }
        link
    }

    #[test]
    fn a_new_agent_gets_the_locks_that_the_former_one_had() {
        let seen = |requests: &[&str]| ask(&mut ended_after(requests), FACTS, &|| agent(AGENT)).unwrap();
        assert_eq!(seen(&[]), "facts");
        assert_eq!(seen(&[LOCK, RESERVE]), "relock reserve facts");
        assert_eq!(seen(&[LOCK, RESERVE, "\"release\""]), "relock facts");
    }

    #[test]
    fn a_change_is_sent_after_a_sleep_but_never_twice() {
        let mut slept = ended_after(&[LOCK]);
        slept.answered = SystemTime::UNIX_EPOCH;
        assert_eq!(ask(&mut slept, CHANGE, &|| agent(AGENT)).unwrap(), "relock confirm startUnits");
        let error = ask(&mut ended_after(&[]), CHANGE, &|| agent(AGENT)).unwrap_err();
        assert!(matches!(error, FleetError::ConnectionLost { .. }), "{error:?}");
    }

    #[test]
    fn requests_that_travel_together_are_repeated_only_if_each_may_be() {
        let twice = r#"read -r requests; echo one; echo two"#;
        let exchange = |other: &str| {
            ended_after(&[])
                .exchange(&[FACTS.into(), other.into()], Duration::from_secs(60), &|| agent(twice))
        };
        assert_eq!(exchange(FACTS).unwrap(), ["one\n", "two\n"]);
        assert!(matches!(exchange(CHANGE), Err(FleetError::ConnectionLost { .. })));
    }

    #[test]
    fn the_run_waits_for_its_former_agent_but_not_for_another_run() {
        let held_once = |holder: &str| {
            let held = format!(r#"read -r request; echo '{{"Ok":"{holder}"}}'"#);
            let is_first = Cell::new(true);
            ask(&mut ended_after(&[LOCK]), FACTS, &|| agent(if is_first.take() { &held } else { AGENT }))
        };
        assert_eq!(held_once("ann").unwrap(), "relock facts");
        assert!(
            matches!(held_once("bob"), Err(FleetError::Busy { place, holder }) if place == "w1" && holder == "bob")
        );
    }

    #[test]
    fn a_host_that_stays_away_is_lost_until_it_is_back() {
        let mut link = AgentLink { reconnect_timeout: Duration::ZERO, ..ended_after(&[LOCK]) };
        let error = ask(&mut link, FACTS, &|| Err("no route".into())).unwrap_err();
        assert_eq!(error.to_string(), "the connection to w1 is lost: no route");
        assert_eq!(ask(&mut link, CHANGE, &|| agent(AGENT)).unwrap(), "relock startUnits");
    }

    #[test]
    fn a_trial_of_kube_proxy_is_not_continued_by_a_new_agent() {
        let mut link = ended_after(&[&format!("{{\"{}\":{{}}}}", StartKubeProxyTrial::NAME)]);
        assert!(matches!(ask(&mut link, FACTS, &|| agent(AGENT)), Err(FleetError::ConnectionLost { .. })));
    }
}
