//! Logs in to many hosts at once, and finds out at which of them no SSH server responds.
//!
//! The login to a host that is off ends only with the timeout of `ssh`. So a login without a response counts as *stalled* after a
//! moment, and the next one begins. A stalled login still gets its whole timeout, and its host is probed meanwhile. The probes wait
//! for the logins that make progress, whose uploads could slow them down.

use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use host::parallel::{in_parallel, start};

use super::{PARALLEL_QUERIES, SAFE_PARALLEL_LOGINS};
use crate::FleetError;
use crate::file::HostSpec;

/// A login without a response is stalled after this time. A server that refuses a connection needs less.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Opens a connection, and calls its second argument as soon as the host has responded.
type Open<'a, T> = dyn Fn(&HostSpec, &dyn Fn()) -> Result<T, FleetError> + Sync + 'a;

/// The way to log in to hosts.
pub(crate) struct Logins<'a, T> {
    pub(crate) open: &'a Open<'a, T>,
    /// The probe of a host whose login has had no response.
    pub(crate) is_unresponsive: &'a (dyn Fn(&HostSpec) -> bool + Sync),
    pub(crate) stall_timeout: Duration,
}

/// Why a host was not reached.
#[derive(Debug)]
pub(super) struct FailedLogin {
    pub(super) error: FleetError,
    /// Neither the login nor the probe has had a response.
    pub(super) is_unresponsive: bool,
}

enum Progress<T> {
    Responded,
    Ended(Box<Result<T, FleetError>>),
}

/// A login that has begun.
struct Login<'h, T> {
    host: &'h HostSpec,
    progress: Receiver<Progress<T>>,
    has_responded: bool,
    result: Option<Result<T, FleetError>>,
}

impl<T> Login<'_, T> {
    /// Waits for the result, unless the host does not respond within the timeout.
    fn wait(&mut self, timeout: Duration) {
        while self.result.is_none() {
            match self.progress.recv_timeout(if self.has_responded { Duration::MAX } else { timeout }) {
                Ok(Progress::Responded) => self.has_responded = true,
                Ok(Progress::Ended(result)) => self.result = Some(*result),
                Err(_) => break,
            }
        }
    }

    fn is_silent(&self) -> bool {
        !self.has_responded && !matches!(self.result, Some(Ok(_)))
    }
}

impl<T: Send> Logins<'_, T> {
    /// Returns the result for each host. At most `limit` logins run at once, beside the stalled ones.
    pub(super) fn run<'h>(
        &self,
        hosts: &[&'h HostSpec],
        limit: usize,
    ) -> Vec<(&'h HostSpec, Result<T, FailedLogin>)> {
        thread::scope(|scope| {
            let mut logins = in_parallel(hosts, limit, |&host| {
                let (sender, progress) = channel();
                start(scope, move || {
                    let result = (self.open)(host, &|| _ = sender.send(Progress::Responded));
                    let _ = sender.send(Progress::Ended(Box::new(result)));
                });
                let mut login = Login { host, progress, has_responded: false, result: None };
                login.wait(self.stall_timeout);
                login
            });
            logins.iter_mut().for_each(|login| login.wait(Duration::ZERO));
            let silent = logins.iter().filter(|login| login.is_silent()).map(|login| login.host);
            let unresponsive = self.probe(&Vec::from_iter(silent));
            let conclude = |mut login: Login<'h, T>| {
                login.wait(Duration::MAX);
                let is_unresponsive = login.is_silent() && unresponsive.contains(&&login.host.name);
                Some((login.host, login.result?.map_err(|error| FailedLogin { error, is_unresponsive })))
            };
            logins.into_iter().filter_map(conclude).collect()
        })
    }

    /// Returns the names of the hosts at whose address no SSH server responds.
    fn probe<'h>(&self, hosts: &[&'h HostSpec]) -> Vec<&'h String> {
        let probe = |&host: &&'h HostSpec| {
            let begin = Instant::now();
            (self.is_unresponsive)(host).then(|| (host, begin.elapsed()))
        };
        let mut silent = Vec::from_iter(in_parallel(hosts, PARALLEL_QUERIES, probe).into_iter().flatten());
        // If `~/.ssh/config` routes all hosts through one server, it may have refused some of the concurrent probes.
        if hosts.len() > SAFE_PARALLEL_LOGINS {
            let quick = silent.extract_if(.., |(_, elapsed)| *elapsed < self.stall_timeout);
            let again = Vec::from_iter(quick.map(|(host, _)| host));
            silent.extend(in_parallel(&again, SAFE_PARALLEL_LOGINS, probe).into_iter().flatten());
        }
        silent.into_iter().map(|(host, _)| &host.name).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::{Mutex, OnceLock};

    use super::*;

    /// Logs in to one host at a time. Returns `None` for a success, and otherwise whether the host is unresponsive.
    fn run(logins: &Logins<'_, ()>, names: &[&str]) -> Vec<Option<bool>> {
        let hosts =
            Vec::from_iter(names.iter().map(|&name| HostSpec { name: name.into(), ..HostSpec::default() }));
        let results = logins.run(&Vec::from_iter(&hosts), 1);
        results.into_iter().map(|(_, result)| result.err().map(|failed| failed.is_unresponsive)).collect()
    }

    #[test]
    fn a_stalled_login_holds_up_nothing_and_a_late_response_outweighs_the_probe() {
        let probed = OnceLock::new();
        let open = |host: &HostSpec, on_response: &dyn Fn()| {
            probed.wait();
            if host.name != "off" {
                on_response();
            }
            if host.name == "slow" { Ok(()) } else { Err(FleetError::unfit(&host.name, "it fails", None)) }
        };
        let is_unresponsive = |_: &HostSpec| *probed.get_or_init(|| true);
        let logins = Logins { open: &open, is_unresponsive: &is_unresponsive, stall_timeout: Duration::ZERO };
        assert_eq!(run(&logins, &["off", "slow", "slow and full"]), [Some(true), None, Some(false)]);
    }

    #[test]
    fn one_of_many_probes_that_fails_at_once_is_repeated() {
        let probed = Mutex::new(BTreeSet::new());
        let logins = Logins {
            open: &|host, _| Err(FleetError::unfit(&host.name, "it is refused", None)),
            is_unresponsive: &|host| probed.lock().unwrap().insert(host.name.clone()) || host.name == "off",
            stall_timeout: Duration::MAX,
        };
        let found = run(&logins, &["off", "1", "2", "3", "4", "5", "6", "7", "8"]);
        assert_eq!(found, [[Some(true)].as_slice(), &[Some(false); 8]].concat());
    }
}
