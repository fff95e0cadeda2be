//! Turns an invocation into an operation, and its outcome into text and an exit status. One file per command.

mod bundle;
mod capacity;
mod certs;
mod closing_check;
mod cluster;
mod components;
mod config;
mod conformance;
#[cfg(target_os = "linux")]
mod dev;
mod doctor;
mod encryption;
mod endpoint;
mod etcd;
mod explain;
mod failure;
mod format;
mod hard_way;
mod init;
mod join;
mod join_command;
mod kubeconfig;
mod man;
mod network;
mod node;
mod pki;
mod private_cache;
mod remaining;
mod reset;
mod selfhosting;
mod status;
pub mod system;
mod token;
mod undo;
mod upgrade;
mod verdict;
mod version;
mod windows;
mod zone;

use std::collections::BTreeMap;
use std::io::{self, BufRead};
use std::path::Path;
use std::process::ExitCode;

use host::watched::WatchedHost;
use host::{Code, Host, Observe};
use kubeadm::config::release_choice::Acting;
use kubeadm::context::question::{Question, confirm};
use kubeadm::observed::{evidence, service};
use kubeadm::{CalledAs, Context, Difference, Reporter};
use lifecycle::doctor::obstacle;
use serde_json::{Value, json};

use crate::cli::task::Task;
use crate::cli::{Invocation, names};
use crate::env::{Surroundings, SystemClock};
use crate::render::{self, JsonReporter, Progress, TextReporter};

pub use failure::Failure;
use remaining::{Collector, Remaining};

/// What a command works with.
pub struct Command<'a> {
    pub invocation: &'a Invocation,
    /// Whether the command prints text or JSON events.
    pub output: Output,
    /// The context that is passed to operations.
    pub context: Context<'a>,
    /// What the command leaves undone.
    pub remaining: &'a Remaining,
}

/// The commands at which kubeadm fails if its output cannot be written. It ignores that error in all others.
const RESULTS: [&[&str]; 3] =
    [&["certs", "check-expiration"], &["config", "images", "list"], &["token", "list"]];

/// Runs a command and returns its exit status.
pub fn run(
    called_as: CalledAs,
    acting: Acting,
    invocation: &Invocation,
    host: &WatchedHost<'_>,
    surroundings: &Surroundings,
) -> ExitCode {
    for notice in &invocation.notices {
        render::print_error(&format!("{notice}\n"));
    }
    let verbosity = invocation.flags.int32(names::VERBOSITY);
    let (text, json) = (TextReporter::new(called_as, verbosity), JsonReporter::new(&operation(invocation)));
    let output = output(called_as, invocation);
    let reporter: &dyn Reporter = match output {
        Output::Text => &text,
        Output::Json => &json,
    };
    let remaining = &Remaining::default();
    let reporter = &Collector { reporter, remaining };
    let command = Command {
        invocation,
        output,
        remaining,
        context: Context {
            host: host_for(invocation.task, host),
            clock: &SystemClock,
            environment: &surroundings.environment,
            called_as,
            release: acting.release,
            rule: acting.rule,
            reporter,
            state_directory: Path::new(::cluster::artifacts::layout::STATE_DIR),
        },
    };
    let prepared = system::check(&invocation.command).and_then(|()| change_root(invocation));
    let Err(mut failure) = prepared.and_then(|()| dispatch(&command)) else {
        // The report is the last line of JSON, so these warnings go to standard error.
        Context { reporter: &text, ..command.context }.name_failed_reads();
        // systemd would take this status of a timer's service for a failure, and nobody else reads it.
        let ending = remaining.ending(called_as).filter(|_| !service::is_in_own_unit(host));
        return match (ending, output) {
            (None, _) => {
                render::errors::delivered(called_as, RESULTS.contains(&invocation.command.as_slice()))
            }
            (Some(ending), Output::Text) => render::errors::failure(called_as, &ending, verbosity),
            (Some(ending), Output::Json) => ExitCode::from(ending.diagnostic.exit_status),
        };
    };
    command.context.name_failed_reads_beside(&failure.diagnostic);
    explain_wait(command.context, &mut failure);
    match output {
        Output::Text => render::errors::failure(called_as, &failure, verbosity),
        Output::Json => {
            // The text shows the help of each finding, and the report has only this one place for it.
            let remedies: Vec<&str> = failure.findings.iter().filter_map(|it| it.remedy.as_deref()).collect();
            if failure.diagnostic.help.is_none() && !remedies.is_empty() {
                failure.diagnostic.help = Some(remedies.join("\n"));
            }
            let mut report = json!({
                "result": "failed",
                "error": failure.diagnostic,
                "findings": failure.finding_lines(),
                "evidence": failure.evidence,
            });
            if let (Some(report), Value::Object(more)) = (report.as_object_mut(), failure.came_to) {
                report.extend(more);
            }
            json.report(remaining.complete(report));
            ExitCode::from(failure.diagnostic.exit_status)
        }
    }
}

/// The host that a command runs on. `status` and `doctor` say by themselves what only root can see.
fn host_for<'a>(task: Task, host: &'a WatchedHost<'_>) -> &'a dyn Host {
    let is_report = matches!(task, Task::Status | Task::Doctor(_));
    if is_report && host.facts().is_ok_and(|facts| facts.uid != 0) { host.unwatched() } else { host }
}

/// Adds the cause to a failure that only reports a timeout, as far as this host can determine it.
fn explain_wait(context: Context<'_>, failure: &mut Failure) {
    let code = failure.diagnostic.code;
    // Only a wait for this host can be diagnosed here. A failure to reach another host cannot.
    let is_of_this_host = evidence::is_awaited(code) && code.0.starts_with("change.");
    if context.does(Difference::ExplainsTimeouts)
        && is_of_this_host
        && let Ok(Some(fault)) = wait(obstacle(context))
    {
        failure.diagnostic.help = fault.help().or(failure.diagnostic.help.take());
        failure.evidence = std::iter::once(fault.message).chain(fault.seen).collect();
        return;
    }
    failure.evidence = evidence::gather(context.host, code);
    if context.host.windows().is_some() && code.0 == "change.kubelet-unhealthy" {
        failure.diagnostic.help = Some(kubeadm::observed::windows_kubelet::READ_LOG.into());
    }
}

/// How an operation reports its progress and result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Text for people to read.
    Text,
    /// One JSON event per line. The last one is the report.
    Json,
}

/// Returns the output format. Only as `kubewright` do most commands offer JSON events.
fn output(called_as: CalledAs, invocation: &Invocation) -> Output {
    let flags = &invocation.flags;
    let offers = called_as.does(Difference::PrintsEvents) && flags.offer_events();
    if offers && flags.string(names::OUTPUT) == "json" { Output::Json } else { Output::Text }
}

/// Returns the name of the operation in its events. A phase uses the name of its parent command.
fn operation(invocation: &Invocation) -> String {
    match invocation.command.as_slice() {
        [whole @ ("init" | "join" | "reset" | "upgrade"), ..] => (*whole).to_owned(),
        command => command.join(" "),
    }
}

impl Command<'_> {
    /// Parses the value of `--feature-gates`.
    pub fn feature_gates(&self) -> Result<BTreeMap<String, bool>, Failure> {
        let release = self.context.release;
        let mut warnings = Vec::new();
        let gates =
            release.parse_feature_gates(self.invocation.flags.string(names::FEATURE_GATES), &mut warnings);
        warnings.into_iter().for_each(|warning| self.context.tell(warning.into()));
        gates.map_err(|e| {
            let help = match e.successor() {
                Some(command) => format!("this feature gate no longer exists; after init, run: {command}"),
                None => release.describe_feature_gates(),
            };
            Failure::invalid(Code("config.feature-gate"), e.to_string(), Some(help))
        })
    }

    /// Returns a progress display for work that other programs do.
    pub fn progress(&self) -> Progress {
        match self.output {
            Output::Text => Progress::text(),
            Output::Json => Progress::json(&operation(self.invocation)),
        }
    }

    /// Asks for confirmation before a change, unless `--yes` was given. `code` is the error code of a refusal.
    pub fn confirm(&self, code: Code, question: &str) -> Result<(), Failure> {
        let is_agreed = self.invocation.flags.bool(names::YES);
        let outcome = confirm(self.context, &Question::new(question), is_agreed, &mut self.answers());
        outcome.map_err(|e| Failure::refused(code, e.to_string(), &e.help))
    }

    /// Where answers to questions come from.
    pub fn answers(&self) -> Box<dyn BufRead> {
        match self.output {
            Output::Text => Box::new(io::stdin().lock()),
            // A program that reads events does not answer questions.
            Output::Json => Box::new(io::empty()),
        }
    }

    /// Prints text that has a key or a token.
    pub fn print_secret(&self, text: &str) {
        render::prepare_for_secret(self.context.called_as);
        render::print(text);
    }

    /// Reports the result of the operation, as text or as the last line of JSON. Add to `remaining` before.
    pub fn report(&self, text: &str, report: serde_json::Value) {
        self.context.name_failed_reads();
        match self.output {
            Output::Text => render::print(text),
            Output::Json => {
                JsonReporter::new(&operation(self.invocation)).report(self.remaining.complete(report))
            }
        }
    }

    /// Reports the partial result of an operation that failed, as text or as further fields of its report.
    pub fn report_failed(&self, text: &str, came_to: Value, failure: Failure) -> Failure {
        if self.output == Output::Text {
            render::print(text);
        }
        Failure { came_to, ..failure }
    }
}

fn dispatch(command: &Command<'_>) -> Result<(), Failure> {
    match command.invocation.task {
        Task::Bundle(task) => bundle::run(command, task),
        Task::Capacity => capacity::run(command),
        Task::Certs(task) => certs::run(command, task),
        Task::Cluster(task) => cluster::run(command, task),
        Task::Config(task) => config::run(command, task),
        Task::Conformance(task) => conformance::run(command, task),
        #[cfg(not(target_os = "linux"))]
        Task::Dev(_) => Err(system::needs_linux("dev")),
        #[cfg(target_os = "linux")]
        Task::Dev(task) => dev::run(command, task),
        Task::Doctor(task) => doctor::run(command, task),
        Task::Encryption(task) => encryption::run(command, task),
        Task::Endpoint(task) => endpoint::run(command, task),
        Task::Etcd(task) => etcd::run(command, task),
        Task::Explain => explain::run(command),
        Task::HardWay(steps) => hard_way::run(command, steps),
        Task::Init => init::run(command),
        Task::Join => join::run(command),
        Task::Kubeconfig(task) => kubeconfig::run(command, task),
        Task::Man => man::run(command),
        Task::Network(task) => network::run(command, task),
        Task::Node(task) => node::run(command, task),
        Task::Pki(task) => pki::run(command, task),
        Task::Reset => reset::run(command),
        Task::Selfhosting(task) => selfhosting::run(command, task),
        Task::Status => status::run(command),
        Task::Token(task) => token::run(command, task),
        Task::Undo => undo::run(command),
        Task::Upgrade(task) => upgrade::run(command, task),
        Task::Version => version::run(command),
        Task::Windows(task) => windows::run(command, task),
        Task::Zone(task) => zone::run(command, task),
    }
}

/// Runs an operation that waits for the network, on one thread.
pub fn wait<T>(future: impl Future<Output = T>) -> Result<T, Failure> {
    // If a provider is already installed, it is the same one.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(Failure::runtime)?;
    let result = runtime.block_on(future);
    // DNS lookups run on threads that cannot be stopped. Do not wait for them if a name server does not respond.
    runtime.shutdown_background();
    Ok(result)
}

/// Changes the root directory if `--rootfs` was given.
fn change_root(invocation: &Invocation) -> Result<(), Failure> {
    match invocation.flags.string(names::ROOTFS) {
        "" => Ok(()),
        root => host::local::change_root(Path::new(root)).map_err(|error| {
            let reason = error.io().map(host::os_text::os_text).unwrap_or_default();
            Failure { reference_text: format!("unable to chroot to {root}: {reason}"), ..Failure::of(&error) }
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::thread;
    use std::time::Duration;

    use super::*;

    #[test]
    fn nobody_waits_for_a_name_that_is_still_looked_up() {
        let begin = std::time::Instant::now();
        let look_up = async {
            let (begun, has_begun) = tokio::sync::oneshot::channel();
            tokio::task::spawn_blocking(|| {
                begun.send(()).unwrap();
                thread::sleep(Duration::from_secs(20));
            });
            has_begun.await.unwrap();
        };
        assert!(wait(look_up).is_ok());
        assert!(begin.elapsed() < Duration::from_secs(10), "{:?}", begin.elapsed());
    }
}
