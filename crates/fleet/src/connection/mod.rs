//! The connection to one host: requests to its agent, commands of this program, and uploads.

pub mod advice;
pub mod agent;
pub(crate) mod api_access;
mod banner;
pub(crate) mod batch;
mod c_library;
pub mod hosts;
pub mod interrupt;
pub(crate) mod lines;
mod operation;
mod pace;
#[cfg(test)]
pub(crate) mod played;
mod probe;
pub mod programs;
mod queue;
mod receive;
mod relay;
mod session;
mod site;
mod ssh;
mod transport;
mod upload;
mod way;

use std::path::Path;

use lifecycle::agent::facts::HostFacts;
use lifecycle::protocol::wire;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;

use crate::FleetError;
use crate::connection::agent::Served;
use crate::connection::programs::Programs;
pub use crate::connection::upload::Upload;
use crate::file::HostSpec;
use advice::Adviser;
use operation::OperationOutput;
pub(crate) use probe::is_unresponsive;
use queue::RequestQueue;
pub use relay::serve_relay;
pub(crate) use site::Site;
use ssh::SshTransport;
pub(crate) use transport::require_free;
use transport::{Transport, failed};

/// An open connection to a host.
#[derive(Debug)]
pub struct Connection {
    /// The name of the host in the cluster file.
    pub name: String,
    /// The host's architecture, by its Kubernetes name.
    pub(crate) processor: &'static str,
    transport: Box<dyn Transport>,
    queue: RequestQueue,
}

impl Connection {
    /// Connects, uploads this program if the host lacks it, and returns the host's facts. `sockets` is the directory
    /// for SSH control sockets. `on_response` is called as soon as the login has succeeded.
    pub fn open(
        host: &HostSpec,
        sockets: &Path,
        programs: &Programs,
        on_response: &dyn Fn(),
    ) -> Result<(Self, HostFacts), FleetError> {
        let (ssh, facts) = SshTransport::open(host, sockets, programs, on_response)?;
        let (name, processor, queue) = (host.name.clone(), ssh.processor, RequestQueue::default());
        Ok((Self { name, processor, transport: Box::new(ssh), queue }, facts))
    }

    /// Sends a request to the agent and waits for the answer, whose type the request names. If the session has ended,
    /// a new one takes the same locks; if that fails, the error is [`FleetError::ConnectionLost`] or [`FleetError::Busy`].
    ///
    /// ```no_run
    /// # use fleet::{FleetError, connection::Connection};
    /// # use lifecycle::agent::requests::ReadKubeconfig;
    /// fn read(host: &Connection) -> Result<String, FleetError> {
    ///     host.query(&ReadKubeconfig)
    /// }
    /// ```
    ///
    /// A caller that expects another type does not compile:
    ///
    /// ```compile_fail,E0308
    /// # use fleet::{FleetError, connection::Connection};
    /// # use lifecycle::agent::requests::ReadKubeconfig;
    /// fn read(host: &Connection) -> Result<bool, FleetError> {
    ///     host.query(&ReadKubeconfig)
    /// }
    /// ```
    pub fn query<R: Served>(&self, request: &R) -> Result<R::Answer, FleetError> {
        if !R::IS_CONCURRENT {
            return transport::query(&self.name, &*self.transport, request);
        }
        let send = |requests: &[String]| self.transport.exchange(requests, R::TIMEOUT);
        transport::parse_answer::<R>(&self.name, &self.queue.exchange(wire::render_request(request), send)?)
    }

    /// Whether the session with the agent has not ended.
    pub(crate) fn is_open(&self) -> bool {
        self.transport.is_open()
    }

    /// Sends a heartbeat to the agent. Does nothing while a request is in progress, which sends its own.
    pub(crate) fn beat(&self) {
        self.transport.beat();
    }

    /// Checks that the host responds and that no other run has taken over its cluster.
    pub(crate) fn confirm(&self) -> Result<(), FleetError> {
        transport::confirm(&self.name, &*self.transport)
    }

    /// Runs [`Self::confirm`] on this host and on `member`, before a change. The host holds its own lock, and the
    /// member holds the cluster lock.
    pub(crate) fn confirm_with(&self, member: Option<&Self>) -> Result<(), FleetError> {
        self.confirm()?;
        member.filter(|member| member.name != self.name).map_or(Ok(()), Self::confirm)
    }

    /// Uploads a file unless the host has it already, and returns its path on the host. Fails before the first byte if the
    /// file does not fit. A failed upload leaves nothing, and the agent removes a forgotten file when the run ends.
    pub fn bring_file(&self, name: &str, file: &Upload) -> Result<String, FleetError> {
        self.transport.upload(name, file)
    }

    /// Removes an uploaded file from the host.
    pub fn forget_file(&self, path: &str) -> Result<(), FleetError> {
        self.transport.remove(path)
    }

    /// The host's `status -o json`.
    pub(crate) fn status(&self) -> Result<Value, FleetError> {
        let printed = self.transport.status()?;
        serde_json::from_str(&printed).map_err(|_| failed(&self.name, "status", "it has printed no JSON"))
    }

    /// Runs any command as root, without a timeout, and passes each line of its output to `line`.
    pub(crate) fn execute(&self, words: &[String], line: impl Fn(&str) + Sync) -> Result<(), FleetError> {
        self.transport.execute(words, &line)
    }

    /// Runs an operation of this program, and passes its events to `event`.
    pub(crate) fn operate(
        &self,
        words: &[&str],
        input: &[u8],
        event: impl Fn(&Value),
    ) -> Result<(), FleetError> {
        self.operate_for_report(words, input, event).map(|IgnoredAny| ())
    }

    /// Like [`Self::operate`], and returns the fields of the report that `R` has.
    pub(crate) fn operate_for_report<R: DeserializeOwned + Default>(
        &self,
        words: &[&str],
        input: &[u8],
        event: impl Fn(&Value),
    ) -> Result<R, FleetError> {
        let mut output = OperationOutput::default();
        let adviser = Adviser { host: &self.name, words, has_input: !input.is_empty() };
        let mut on_line =
            |line: &str| output.read(line).map(|it| adviser.fit_event(it)).iter().for_each(&event);
        match self.transport.operate(words, input, &mut on_line)? {
            // The caller does the rest of an unfinished operation. What it cannot do has been an event.
            Some(said) if output.report["result"] != "unfinished" => Err(output.into_error(adviser, said)),
            _ => operation::parse_report(&self.name, words, &output.report),
        }
    }
}
