//! Several requests to one host in one round trip.

use std::collections::BTreeMap;
use std::time::Duration;

use host::parallel::in_parallel;
use lifecycle::protocol::wire;

use super::agent::Served;
use super::hosts::PARALLEL_QUERIES;
use super::{Connection, transport};
use crate::FleetError;

/// Parses the line of an answer, and stores the answer.
type Keeper<'a, S> = Box<dyn Fn(&mut S, &str) -> Result<(), FleetError> + Sync + 'a>;

/// Requests whose answers go into a state `S`. The host works on them in their order, up to the first that it refuses.
pub(crate) struct Batch<'a, S> {
    host: &'a Connection,
    requests: Vec<String>,
    keepers: Vec<Keeper<'a, S>>,
    timeout: Duration,
}

impl<'a, S> Batch<'a, S> {
    pub(crate) fn to(host: &'a Connection) -> Self {
        Self { host, requests: Vec::new(), keepers: Vec::new(), timeout: Duration::ZERO }
    }

    /// Adds a request, and the function that stores its answer.
    pub(crate) fn add<R: Served>(&mut self, request: &R, keep: impl Fn(&mut S, R::Answer) + Sync + 'a) {
        let host = &self.host.name;
        self.requests.push(wire::render_request(request));
        self.keepers.push(Box::new(move |state, line| {
            transport::parse_answer::<R>(host, line).map(|answer| keep(state, answer))
        }));
        self.timeout = self.timeout.max(R::TIMEOUT);
    }

    /// Sends the batches side by side, and stores their answers in this order. Returns the first error of each host.
    #[must_use]
    pub(crate) fn send_all(batches: &[Self], state: &mut S) -> BTreeMap<&'a str, FleetError> {
        let batches = Vec::from_iter(batches.iter().filter(|batch| !batch.requests.is_empty()));
        let send = |batch: &&Self| batch.host.transport.exchange(&batch.requests, batch.timeout);
        let answers = in_parallel(&batches, PARALLEL_QUERIES, send);
        let mut errors = BTreeMap::new();
        for (batch, lines) in batches.into_iter().zip(answers) {
            let kept = lines.and_then(|lines| {
                batch.keepers.iter().zip(lines).try_for_each(|(keep, line)| keep(state, &line))
            });
            errors.extend(kept.err().map(|error| (batch.host.name.as_str(), error)));
        }
        errors
    }
}
