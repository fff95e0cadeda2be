//! What a connection needs of the way to a host. SSH provides it, and unit tests play hosts behind it.

use std::fmt::Debug;
use std::process::Child;
use std::time::Duration;

use lifecycle::agent::requests::ConfirmClusterLock;
use lifecycle::protocol::{Refusal, wire};

use crate::FleetError;
use crate::connection::advice::Adviser;
use crate::connection::agent::Served;
use crate::connection::upload::Upload;

/// Carries requests, commands and files to one host. `words` are arguments of this program, unless a method says otherwise.
pub(super) trait Transport: Debug + Send + Sync {
    /// Sends requests to the agent in one round trip, and returns the line of each answer. The timeout is for one answer.
    /// Connects again if the session has ended.
    fn exchange(&self, requests: &[String], timeout: Duration) -> Result<Vec<String>, FleetError>;

    /// Whether the session with the agent has not ended.
    fn is_open(&self) -> bool;

    /// Sends a heartbeat to the agent, unless a request is in progress.
    fn beat(&self);

    /// Returns what `status -o json` prints, also if it finds a fault.
    fn status(&self) -> Result<String, FleetError>;

    /// Runs a command with `-o json`, and passes on each line of its output. If the command fails, returns the last
    /// lines of its standard error.
    fn operate(
        &self,
        words: &[&str],
        input: &[u8],
        on_line: &mut dyn FnMut(&str),
    ) -> Result<Option<String>, FleetError>;

    /// Runs the program that the first word names, and passes on each line of its output and its standard error.
    fn execute(&self, words: &[String], line: &(dyn Fn(&str) + Sync)) -> Result<(), FleetError>;

    /// Uploads a file unless the host has it already, and returns its path on the host.
    fn upload(&self, name: &str, file: &Upload) -> Result<String, FleetError>;

    /// Removes an uploaded file.
    fn remove(&self, path: &str) -> Result<(), FleetError>;

    /// Starts a process whose standard streams lead to `address`. Its output begins with a banner.
    fn start_relay(&self, address: &str) -> Result<Child, FleetError>;
}

/// Sends a request to the agent and waits for the answer.
pub(super) fn query<R: Served>(
    host: &str,
    transport: &dyn Transport,
    request: &R,
) -> Result<R::Answer, FleetError> {
    parse_answer::<R>(host, &transport.exchange(&[wire::render_request(request)], R::TIMEOUT)?.concat())
}

/// Parses the line with which a host has responded to a request of this type.
pub(super) fn parse_answer<R: Served>(host: &str, line: &str) -> Result<R::Answer, FleetError> {
    wire::parse_answer(line).map_err(|refusal| refused(host, R::DOING, refusal))
}

/// Checks that the host responds and that no other run has taken over its cluster.
pub(super) fn confirm(host: &str, transport: &dyn Transport) -> Result<(), FleetError> {
    require_free(query(host, transport, &ConfirmClusterLock)?, "the cluster")
}

/// Fails if the agent has named another run as the holder of a lock. `place` is the locked host or cluster.
pub(crate) fn require_free(holder: Option<String>, place: &str) -> Result<(), FleetError> {
    holder.map_or(Ok(()), |holder| Err(FleetError::Busy { place: place.into(), holder }))
}

pub(super) fn refused(host: &str, doing: &str, refusal: Refusal) -> FleetError {
    let Refusal { reason, help } = refusal;
    let help = help.map(|help| Adviser { host, words: &[], has_input: false }.fit(&help));
    FleetError::Command { host: host.into(), command: doing.into(), reason, help }
}

pub(super) fn failed(host: &str, command: &str, reason: &str) -> FleetError {
    FleetError::Command { host: host.into(), command: command.into(), reason: reason.into(), help: None }
}

/// The words of a command up to its first flag.
pub(super) fn title(words: &[&str]) -> String {
    let named = words.iter().take_while(|word| !word.starts_with('-'));
    format!("`{}`", named.copied().collect::<Vec<_>>().join(" "))
}
