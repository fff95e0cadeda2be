//! Tests of refusals: bad configurations, flags and files. Both programs must give the same reason, and the program under
//! test must not have written anything.

use super::arms::Arms;
use super::case::Case;
use super::compare::{Documents, Side};
use super::documents::documents;
use super::files::{plan, reader};
use crate::sandbox::{self, Namespaces, SandboxError};

const COMMANDS: &[&str] = &["init phase certs all"];
/// The program's lock file. It is gone after a reboot, and does not count as a write.
const LOCK: &str = "/run/kubewright.lock";

/// Runs a case with one of the programs. Returns the texts, and the problems that do not depend on the other program's result.
pub fn run(arms: &Arms, side: Side, case: &Case) -> Result<(Documents, Vec<String>), SandboxError> {
    let outcome = sandbox::run(&plan(arms, side, case, COMMANDS), Namespaces::Own)?;
    let mut problems = Vec::new();
    for execution in outcome.executions.iter().filter(|execution| execution.status == "0") {
        problems.push(format!("{side:?} doesn't refuse: {}", execution.command));
    }
    if side == Side::Ours && !case.writes {
        let written = outcome.entries.iter().filter(|entry| entry.written && entry.path != LOCK);
        problems.extend(written.map(|entry| format!("refused, but wrote {}", entry.path)));
    }
    let mut documents = documents(&outcome, &reader(case, &outcome));
    // Stdout is not compared: kubeadm prints progress up to the refusal, and the program under test refuses before it prints any.
    documents.retain(|name, _| !name.ends_with("(stdout)"));
    Ok((documents, problems))
}
