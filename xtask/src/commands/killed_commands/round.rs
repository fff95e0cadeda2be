//! One round of the campaign: kills a run at a point, repeats the command, and compares the resulting state.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use dev::machine::Output;
use lab::cluster::TestCluster as _;
use lab::machine::TestMachine as _;
use serde::{Deserialize, Serialize};

use super::arena::{Arena, Operation, Round, Sequel};
use super::trace::{self, Mutation, Point, Side};
use super::{files, objects};
use crate::error::Error;
use crate::fixture::host;

const TRACE: &str = "/root/trace";
const RECORDS: &str = "/var/lib/kubewright";
/// The exit status that shells report for SIGKILL.
const KILLED: i32 = 128 + 9;
/// The timeout for nodes to become Ready and for controllers to settle.
const SETTLE: Duration = Duration::from_secs(90);
/// Prints whether each certificate of the control plane matches its key.
const PAIRS: &str = "cd /etc/kubernetes/pki; for key in *.key etcd/*.key; do name=${key%.key}; test -f $name.crt || continue; \
                     test \"$(openssl x509 -noout -pubkey -in $name.crt)\" = \"$(openssl pkey -pubout -in $key)\" && \
                     echo $name fits || echo $name DOES NOT FIT; done";
const STATE_POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The state after a run, as lines that are equal for two runs with the same effect.
#[derive(Debug, PartialEq, Eq)]
pub struct State {
    /// The order does not matter.
    pub lines: Vec<String>,
}

/// The step that starts the kubelet, and with it everything else. Before this step, `init` has changed only the host.
const KUBELET_START: &str = "kubelet-start/start";
/// Of the rounds that are killed before `KUBELET_START`, those whose number is a multiple of this still run to the end.
const WHOLE_WAY: usize = 10;

/// An uninterrupted run.
pub struct Unbroken {
    pub trace: Vec<Mutation>,
    pub state: State,
    /// The host's files just before the kubelet starts, if that is the run's first effect outside the host.
    on_the_way: Option<State>,
    pub took: Duration,
}

/// How a round ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// The result equals that of an uninterrupted run.
    Equal,
    /// The result differs in these ways.
    Different(Vec<String>),
    /// The run deviated from the uninterrupted one before it was killed, so the point was not visited.
    Strayed,
}

/// The result of a round.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// Number of the point, from 1.
    pub number: usize,
    pub verdict: Verdict,
    /// How long the second run took, in seconds.
    pub resumed: f64,
}

/// Runs the operation to its end, and traces it.
pub fn run_unbroken(arena: &Arena<'_>) -> Result<Unbroken, Error> {
    let on_the_way = match arena.operation() {
        Operation::Init => {
            let round = arena.round()?;
            run_until_kubelet(&round)?;
            Some(observe_files(&round)?)
        }
        _ => None,
    };
    let round = arena.round()?;
    let begin = Instant::now();
    round.command().env("KUBEWRIGHT_TRACE", TRACE).succeed()?;
    let took = begin.elapsed();
    let trace = read_trace(&round)?;
    round.cluster.wait_for_nodes(SETTLE)?;
    let mut state = observe(&round)?;
    // The state has settled when two observations are equal.
    let deadline = Instant::now() + SETTLE;
    loop {
        std::thread::sleep(STATE_POLL_INTERVAL * 10);
        let next = observe(&round)?;
        if next == state || Instant::now() > deadline {
            round.leave()?;
            return Ok(Unbroken { trace, state, on_the_way, took });
        }
        state = next;
    }
}

/// Kills a run at a point, repeats the command, and compares.
pub fn run(arena: &Arena<'_>, unbroken: &Unbroken, number: usize, point: Point) -> Result<Outcome, Error> {
    let round = arena.round()?;
    let outcome = kill_and_repeat(arena, &round, unbroken, number, point)?;
    round.leave()?;
    Ok(outcome)
}

fn kill_and_repeat(
    arena: &Arena<'_>,
    round: &Round<'_>,
    unbroken: &Unbroken,
    number: usize,
    point: Point,
) -> Result<Outcome, Error> {
    let before = match arena.sequel() {
        Sequel::Undo => Some(host::describe(&round.machine)?),
        Sequel::Again | Sequel::AgainWithoutRecord => None,
    };
    let killed =
        round.command().env("KUBEWRIGHT_TRACE", TRACE).env("KUBEWRIGHT_KILL", &point.to_string()).run()?;
    let strayed = Outcome { number, verdict: Verdict::Strayed, resumed: 0.0 };
    if killed.status != KILLED || !trace::is_on_course(&unbroken.trace, &read_trace(round)?, point) {
        return Ok(strayed);
    }
    if let Some(before) = before {
        return undo(round, number, &State { lines: before });
    }
    let root = root(round)?;
    let keys = files::keys(&root).map_err(failed(&root))?;
    if arena.sequel() == Sequel::AgainWithoutRecord {
        round.machine.command(&["rm", "-rf", RECORDS]).succeed()?;
    }
    let begin = Instant::now();
    if let Some(expected) = unbroken.on_the_way(number, point) {
        let output = run_until_kubelet(round)?;
        let resumed = begin.elapsed().as_secs_f64();
        let mut faults: Vec<_> = judge_stop(&output).into_iter().collect();
        if faults.is_empty() {
            faults.extend(observe_files(round)?.differences(expected));
            faults.extend(lost_keys(&keys, &files::keys(&root).map_err(failed(&root))?));
        }
        let verdict = if faults.is_empty() { Verdict::Equal } else { Verdict::Different(faults) };
        return Ok(Outcome { number, verdict, resumed });
    }
    let output = round.command().run()?;
    let resumed = begin.elapsed().as_secs_f64();
    let complete = point == Point { side: Side::After, mutation: unbroken.trace.len() };
    let mut faults: Vec<_> = judge_output(round.operation(), &output, complete).into_iter().collect();
    if faults.is_empty() {
        faults.extend(compare(round, &unbroken.state)?);
        // A repeated renewal generates new keys.
        if round.operation() != Operation::Renew {
            faults.extend(lost_keys(&keys, &files::keys(&root).map_err(failed(&root))?));
        }
        if round.operation() == Operation::Init && !complete {
            faults.extend(wrong_token(&output.text(), &objects::joining_tokens(&round.cluster)?));
        }
    }
    let verdict = if faults.is_empty() { Verdict::Equal } else { Verdict::Different(faults) };
    Ok(Outcome { number, verdict, resumed })
}

/// Undoes a killed run, and compares the host with its earlier state.
fn undo(round: &Round<'_>, number: usize, before: &State) -> Result<Outcome, Error> {
    /// The error code if the run had not changed anything yet.
    const NOTHING: &str = "reset.nothing-to-undo";
    const OWN_NAME: &str = "/usr/local/bin/kubewright";
    round.machine.command(&["ln", "--symbolic", "/usr/bin/kubeadm", OWN_NAME]).succeed()?;
    let begin = Instant::now();
    let output = round.machine.command(&["kubewright", "undo", "--force"]).timeout(SETTLE).run()?;
    let resumed = begin.elapsed().as_secs_f64();
    round.machine.command(&["rm", OWN_NAME]).succeed()?;
    let mut faults = Vec::new();
    if !output.success() && !output.error_text().contains(NOTHING) {
        faults.push(format!("undo ended with {}:\n{}", output.status, output.both()));
    }
    faults.extend(State { lines: host::describe(&round.machine)? }.differences(before));
    let verdict = if faults.is_empty() { Verdict::Equal } else { Verdict::Different(faults) };
    Ok(Outcome { number, verdict, resumed })
}

impl Unbroken {
    /// The expected files just before the kubelet starts, if they are enough to judge this round. Up to that step a run sees
    /// only the host, so from the same state it continues in the same way.
    fn on_the_way(&self, number: usize, point: Point) -> Option<&State> {
        let start = self.trace.iter().position(|mutation| mutation.step == KUBELET_START)?;
        let is_before = point.mutation <= start && !number.is_multiple_of(WHOLE_WAY);
        self.on_the_way.as_ref().filter(|_| is_before)
    }
}

/// Runs the command up to the step that starts the kubelet.
fn run_until_kubelet(round: &Round<'_>) -> Result<Output, Error> {
    let stop = format!("entering:{KUBELET_START}");
    Ok(round.command().env("KUBEWRIGHT_TRACE", "/root/second-trace").env("KUBEWRIGHT_KILL", &stop).run()?)
}

fn judge_stop(output: &Output) -> Option<String> {
    let text = || format!("the same command again ended with {}:\n{}", output.status, output.both());
    (output.status != KILLED).then(text)
}

/// Judges the repeated run. If the killed run had only its report left to print, it was complete, and the repetition is
/// refused as kubeadm refuses it.
fn judge_output(operation: Operation, output: &Output, complete: bool) -> Option<String> {
    match (output.status, complete && operation != Operation::Renew) {
        (0, false) => None,
        (1, true)
            if output.both().contains("[ERROR Port-") || output.both().contains("[ERROR FileAvailable-") =>
        {
            None
        }
        (status, _) => Some(format!("the same command again ended with {status}:\n{}", output.both())),
    }
}

/// Waits until the state equals that of the uninterrupted run. Returns the differences that remain after the timeout.
fn compare(round: &Round<'_>, unbroken: &State) -> Result<Vec<String>, Error> {
    let deadline = Instant::now() + SETTLE / 3;
    if let Err(late) = round.cluster.wait_for_nodes(SETTLE) {
        return Ok(vec![late.to_string()]);
    }
    loop {
        let state = observe(round)?;
        if state == *unbroken || Instant::now() > deadline {
            return Ok(state.differences(unbroken));
        }
        std::thread::sleep(STATE_POLL_INTERVAL);
    }
}

fn observe(round: &Round<'_>) -> Result<State, Error> {
    let objects = objects::describe(&round.cluster)?;
    let mut state = observe_files(round)?;
    state.lines.extend(without_addresses(round, objects));
    state.lines.extend(round.cluster.etcd_members()?.iter().map(|member| format!("{member:?}")));
    if round.operation() == Operation::Renew {
        state.lines.push(round.machine.command(&["sh", "-c", PAIRS]).succeed()?.text());
    }
    state.lines.sort();
    Ok(state)
}

fn observe_files(round: &Round<'_>) -> Result<State, Error> {
    let root = root(round)?;
    let lines = files::describe(&root).map_err(failed(&root))?;
    Ok(State { lines: without_addresses(round, lines) })
}

/// Masks the machines' addresses, which may change when the machines are recreated.
fn without_addresses(round: &Round<'_>, mut lines: Vec<String>) -> Vec<String> {
    for machine in round.cluster.machines() {
        let addresses = machine.addresses();
        for address in [addresses.v4.to_string(), addresses.v6.to_string()] {
            let hidden = format!("<{}>", machine.name());
            lines.iter_mut().for_each(|line| *line = line.replace(&address, &hidden));
        }
    }
    lines
}

impl State {
    /// The differing lines: `-` marks those only in `unbroken`, and `+` those only in this state.
    pub fn differences(&self, unbroken: &State) -> Vec<String> {
        let (here, there) = (count(&self.lines), count(&unbroken.lines));
        let missing = there.difference(&here).map(|(line, _)| format!("- {line}"));
        missing.chain(here.difference(&there).map(|(line, _)| format!("+ {line}"))).collect()
    }
}

/// Pairs each line with the number of its earlier occurrences, so that repeated lines count.
fn count(lines: &[String]) -> BTreeSet<(&str, usize)> {
    let mut counted = BTreeSet::new();
    for line in lines {
        let earlier = (0..).find(|times| !counted.contains(&(line.as_str(), *times))).unwrap_or_default();
        counted.insert((line.as_str(), earlier));
    }
    counted
}

fn lost_keys(before: &BTreeSet<String>, after: &BTreeSet<String>) -> Option<String> {
    let lost = before.difference(after).count();
    (lost > 0).then(|| format!("{lost} of {} keys that the killed run wrote are not in use", before.len()))
}

/// Returns a problem unless the printed token is the only one with which nodes can join.
fn wrong_token(printed: &str, tokens: &[String]) -> Option<String> {
    let mut words = printed.split_ascii_whitespace();
    words.find(|word| *word == "--token");
    let shown = words.next().and_then(|token| token.split_once('.')).map_or("none", |(id, _)| id);
    (tokens != [shown])
        .then(|| format!("the token shown is {shown}, those that let nodes join are {tokens:?}"))
}

fn root(round: &Round<'_>) -> Result<PathBuf, Error> {
    Ok(round.machine.root()?)
}

fn failed(path: &Path) -> impl Fn(io::Error) -> Error {
    move |source| Error::File { path: path.to_owned(), source }
}

fn read_trace(round: &Round<'_>) -> Result<Vec<Mutation>, Error> {
    Ok(trace::parse(&String::from_utf8_lossy(&round.machine.read_file(TRACE)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_name_each_side_and_count_repetitions() {
        let state = |lines: &[&str]| State { lines: lines.iter().map(|line| (*line).to_owned()).collect() };
        let check = |here: &[&str], there: &[&str], expected: &[&str]| {
            assert_eq!(state(here).differences(&state(there)), expected);
        };
        check(&["a", "b"], &["a", "b"], &[]);
        check(&["a", "a"], &["a"], &["+ a"]);
        check(&["b"], &["a"], &["- a", "+ b"]);
    }

    #[test]
    fn the_token_shown_is_the_only_one() {
        let check = |printed: &str, tokens: &[&str], right: bool| {
            let tokens: Vec<_> = tokens.iter().map(|token| (*token).to_owned()).collect();
            assert_eq!(wrong_token(printed, &tokens).is_none(), right, "{printed} {tokens:?}");
        };
        check("kubeadm join --token a.b \\", &["a"], true);
        check("kubeadm join --token a.b \\", &["a", "c"], false);
        check("kubeadm join --token a.b \\", &["c"], false);
        check("nothing", &[], false);
    }

    #[test]
    fn keys_must_stay_in_use() {
        let keys = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<BTreeSet<_>>();
        assert!(lost_keys(&keys(&["a"]), &keys(&["a", "b"])).is_none());
        assert!(lost_keys(&keys(&["a", "b"]), &keys(&["b"])).is_some());
    }
}
