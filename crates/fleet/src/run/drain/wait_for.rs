//! Repeats the command of `drain.waitFor` until a node may be drained. It keeps no state, so a killed run just asks again.

use std::io::{self, Seek};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use cluster::api::schema::GoDuration;
use lifecycle::addons::manifests::without_secrets;
use lifecycle::node::requests::ObserveNodeService;
use serde_json::json;

use crate::FleetError;
use crate::connection::api_access::with_kubeconfig;
use crate::connection::{Connection, Site, interrupt, lines};
use crate::file::{DrainSettings, WaitCommand};

/// The variable with the name of the node that is drained next.
const NODE_VARIABLE: &str = "KUBEWRIGHT_NODE";
const ATTEMPT_INTERVAL: Duration = Duration::from_secs(3);
/// The last attempt gets this long, so that it can print its reason.
const SHORTEST_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits until the command succeeds, or the node is out of service anyway.
pub(super) fn wait(
    settings: &DrainSettings,
    site: Site<'_>,
    member: &Connection,
    down: Vec<String>,
) -> Result<(), FleetError> {
    let (node, timeout, begin) = (&site.host.name, settings.timeout_or_default(), Instant::now());
    let left = || timeout.saturating_sub(begin.elapsed());
    loop {
        interrupt::check()?;
        // Storage that lacks this node may never recover before the node does.
        let service = member.query(&ObserveNodeService { node: node.clone() });
        if service.is_ok_and(|service| service.is_down || service.is_cordoned_by_us) {
            break;
        }
        let Some(command) = command_for(&settings.wait_for, node) else { break };
        let attempt = |command| run(command, left().max(SHORTEST_ATTEMPT_TIMEOUT));
        let Err(reason) = with_kubeconfig(member, command, attempt).and_then(|outcome| outcome) else {
            break;
        };
        interrupt::check()?;
        if left().is_zero() {
            return Err(FleetError::WaitTimedOut {
                host: node.clone(),
                timeout: GoDuration::from(timeout),
                reason,
                down,
            });
        }
        (site.event)(
            &json!({ "event": "waiting", "for": "drain.waitFor", "cause": reason, "secondsLeft": left().as_secs() }),
        );
        thread::sleep(ATTEMPT_INTERVAL.min(left()));
        site.connection.confirm_with(Some(member))?;
    }
    Ok(())
}

#[allow(clippy::disallowed_methods, reason = "the user's own program needs the user's environment")]
fn command_for(wanted: &WaitCommand, node: &str) -> Option<Command> {
    let mut command = Command::new(wanted.program()?);
    command.args(wanted.words.get(1..)?).current_dir(&wanted.directory).env(NODE_VARIABLE, node);
    Some(command)
}

/// Runs the command once. The error has the end of its output.
fn run(mut command: Command, timeout: Duration) -> Result<(), String> {
    let mut attempt = || -> io::Result<Result<(), String>> {
        // Unlike a pipe, a file can be read to its end while a child of the command still runs.
        let mut output = tempfile::tempfile()?;
        let mut child =
            command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output.try_clone()?).spawn()?;
        let begin = Instant::now();
        let outcome = loop {
            match child.try_wait()? {
                Some(status) if status.success() => return Ok(Ok(())),
                Some(status) => break status.to_string(),
                None if begin.elapsed() < timeout && interrupt::check().is_ok() => {
                    thread::sleep(EXIT_POLL_INTERVAL)
                }
                None => {
                    lines::stop(&mut child);
                    break "it timed out".into();
                }
            }
        };
        output.rewind()?;
        Ok(Err(format!("{} ({outcome})", without_secrets(&lines::last_lines(output)))))
    };
    attempt().unwrap_or_else(|e| Err(format!("it cannot be run: {e}")))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn the_command_runs_beside_the_file_and_explains_its_failure() {
        let directory = tempfile::tempdir().unwrap();
        let script = "#!/bin/sh\necho \"$KUBEWRIGHT_NODE\" *; echo \"$2\" >&2\n[ \"$1\" != hang ] || exec sleep 60\nexit \"$1\"\n";
        stand_in::write(&directory.path().join("ready"), script).unwrap();
        let outcome = |first: &str, seconds| {
            let words = ["./ready", first, "$a b"].map(str::to_owned).to_vec();
            let wanted = WaitCommand { words, directory: directory.path().into() };
            run(command_for(&wanted, "w1").unwrap(), Duration::from_secs(seconds))
        };
        assert_eq!(outcome("0", 60), Ok(()));
        assert_eq!(outcome("3", 60).unwrap_err(), "w1 ready; $a b (exit status: 3)");
        assert!(outcome("hang", 1).unwrap_err().ends_with("(it timed out)"));
    }

    #[test]
    fn a_missing_program_is_refused() {
        let is_found = |words: &[&str]| {
            let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            WaitCommand::from(words).require_program(&FakeHost::ready()).is_ok()
        };
        assert!(is_found(&[]) && is_found(&["cp", "a"]) && !is_found(&["cp a"]) && !is_found(&[""]));
    }
}
