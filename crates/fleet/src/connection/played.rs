//! Hosts that a unit test plays, without SSH and without processes.

use std::collections::BTreeSet;
use std::fmt;
use std::process::Child;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use lifecycle::agent::requests::ObserveFacts;
use lifecycle::protocol::{Refusal, wire};
use serde_json::{Value, json};

use super::transport::{Transport, failed, title};
use super::{Connection, Upload};
use crate::FleetError;
use crate::connection::hosts::{Arrival, Fleet, Logins, dated};
use crate::file::{ClusterFile, HostSpec};

/// A response with this reason breaks the connection, so that later calls fail too.
pub(crate) const BROKEN: &str = "the connection was closed";

/// A host that gives this reason for its facts has no SSH server.
pub(crate) const OFF: &str = "no route to host";

/// What a played host is asked to do. The test responds with a value, or with the reason for a failure.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Call<'a> {
    /// A request to the agent, as it is sent. The response is the answer.
    Request(&'a Value),
    /// A command. The response is the report of an operation, or what another command prints.
    Command { words: &'a [&'a str], input: &'a [u8] },
    /// The upload of a file with this name.
    Upload(&'a str),
    /// The removal of the uploaded file at this path.
    Remove(&'a str),
    /// The end of the session, at which an agent gives up its locks and invitations. The response is ignored.
    End,
}

impl Call<'_> {
    /// The name of a request, or the words of a command up to its first flag.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Request(Value::Object(request)) => request.keys().cloned().collect(),
            Self::Request(request) => request.as_str().unwrap().to_owned(),
            Self::Command { words, .. } => title(words).replace('`', ""),
            Self::Upload(name) => format!("upload {name}"),
            Self::Remove(path) => format!("remove {path}"),
            Self::End => "end".into(),
        }
    }
}

impl Connection {
    /// Connects to a host that responds as `respond` says.
    pub(crate) fn played(
        name: &str,
        respond: impl Fn(Call<'_>) -> Result<Value, String> + Send + Sync + 'static,
    ) -> Self {
        let transport =
            Box::new(PlayedHost { name: name.into(), respond: Box::new(respond), is_open: true.into() });
        Self { name: name.into(), processor: "amd64", transport, queue: Default::default() }
    }
}

impl<'a> Fleet<'a> {
    /// Like [`Fleet::connect`], with hosts that respond as `respond` says for each name.
    pub(crate) fn played(
        file: &'a ClusterFile,
        respond: impl Fn(&str, Call<'_>) -> Result<Value, String> + Send + Sync + 'static,
    ) -> Arrival<'a> {
        Self::played_except(file, &BTreeSet::new(), respond)
    }

    /// Like [`Self::played`], without trying the `skipped` hosts.
    pub(crate) fn played_except(
        file: &'a ClusterFile,
        skipped: &BTreeSet<String>,
        respond: impl Fn(&str, Call<'_>) -> Result<Value, String> + Send + Sync + 'static,
    ) -> Arrival<'a> {
        let (respond, off) = (Arc::new(respond), Mutex::new(BTreeSet::new()));
        let open = |host: &HostSpec, _: &dyn Fn()| {
            let (name, respond) = (host.name.clone(), respond.clone());
            let connection = Connection::played(&host.name, move |call| respond(&name, call));
            let facts = connection.query(&ObserveFacts);
            if facts.as_ref().is_err_and(|error| error.to_string().contains(OFF)) {
                off.lock().unwrap().insert(host.name.clone());
            }
            facts.map(|facts| (connection, dated(facts)))
        };
        let is_unresponsive = &|host: &HostSpec| off.lock().unwrap().contains(&host.name);
        Self::connect_with(
            file,
            skipped,
            &Logins { open: &open, is_unresponsive, stall_timeout: Duration::MAX },
        )
    }
}

type Respond = dyn Fn(Call<'_>) -> Result<Value, String> + Send + Sync;

struct PlayedHost {
    name: String,
    respond: Box<Respond>,
    is_open: AtomicBool,
}

impl PlayedHost {
    fn call(&self, call: Call<'_>) -> Result<Value, String> {
        if !self.is_open() {
            return Err(BROKEN.into());
        }
        let response = (self.respond)(call);
        if response.as_ref().is_err_and(|reason| reason == BROKEN) {
            self.end_session();
        }
        response
    }

    fn succeed(&self, what: &str, call: Call<'_>) -> Result<String, FleetError> {
        match self.call(call).map_err(|reason| self.failure(what, &reason))? {
            Value::String(text) => Ok(text),
            other => Ok(other.to_string()),
        }
    }

    fn failure(&self, what: &str, reason: &str) -> FleetError {
        match reason {
            BROKEN => FleetError::ConnectionLost { host: self.name.clone(), reason: reason.into() },
            _ => failed(&self.name, what, reason),
        }
    }

    fn end_session(&self) {
        // A second panic in a failing test would abort all tests.
        if self.is_open.swap(false, Ordering::SeqCst) && !thread::panicking() {
            let _ = (self.respond)(Call::End);
        }
    }
}

impl Drop for PlayedHost {
    fn drop(&mut self) {
        self.end_session();
    }
}

impl fmt::Debug for PlayedHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl Transport for PlayedHost {
    fn exchange(&self, requests: &[String], _: Duration) -> Result<Vec<String>, FleetError> {
        let answer = |request: &String| {
            let answer = self.call(Call::Request(&serde_json::from_str(request).unwrap()));
            if !self.is_open() {
                return Err(self.failure("the connection", BROKEN));
            }
            Ok(wire::render_answer(&answer.map_err(|reason| Refusal { reason, help: None })))
        };
        requests.iter().map(answer).collect()
    }

    fn is_open(&self) -> bool {
        self.is_open.load(Ordering::SeqCst)
    }

    fn beat(&self) {}

    fn status(&self) -> Result<String, FleetError> {
        self.succeed("status", Call::Command { words: &["status"], input: &[] })
    }

    fn operate(
        &self,
        words: &[&str],
        input: &[u8],
        on_line: &mut dyn FnMut(&str),
    ) -> Result<Option<String>, FleetError> {
        let report = self.call(Call::Command { words, input });
        if !self.is_open() {
            return Err(self.failure(&title(words), BROKEN));
        }
        Ok(report.map(|report| on_line(&json!({ "event": "report", "report": report }).to_string())).err())
    }

    fn execute(&self, words: &[String], line: &(dyn Fn(&str) + Sync)) -> Result<(), FleetError> {
        let words = Vec::from_iter(words.iter().map(String::as_str));
        self.succeed(&title(&words), Call::Command { words: &words, input: &[] })?.lines().for_each(line);
        Ok(())
    }

    fn upload(&self, name: &str, _: &Upload) -> Result<String, FleetError> {
        self.succeed("copying a file", Call::Upload(name)).map(|_| format!("/uploads/{name}"))
    }

    fn remove(&self, path: &str) -> Result<(), FleetError> {
        self.succeed("removing a file", Call::Remove(path)).map(drop)
    }

    fn start_relay(&self, _: &str) -> Result<Child, FleetError> {
        Err(failed(&self.name, "the relay", "a played host has no network"))
    }
}
