//! Sends a notification when a node or its cluster breaks, and when it recovers.

use std::collections::BTreeSet;
use std::iter;
use std::path::Path;
use std::time::Duration;

use host::action::Action;
use host::{Code, Explain, HostError};
use kubeadm::Context;
use kubeadm::actions::unit::exposed;
use kubeadm::actions::unit::timer::{Timer, end as end_timer};
use kubeadm::notes::Note;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::{Cause, Diagnosis};

const NAME: &str = kubeadm::situation::names::DOCTOR_TIMER;

/// Why the watch could not be set up.
#[derive(Debug, Error)]
pub enum WatchError {
    #[error(transparent)]
    Host(#[from] HostError),
    /// Other users could replace the program, which runs as root.
    #[error("{program} cannot be run as root again and again: users other than root can change {exposed}")]
    Exposed { program: String, exposed: String },
    #[error("{program} does not exist")]
    Missing { program: String },
}

impl Explain for WatchError {
    fn inner(&self) -> Option<&dyn Explain> {
        if let Self::Host(e) = self { Some(e) } else { None }
    }

    fn code(&self) -> Code {
        match self {
            Self::Exposed { .. } | Self::Missing { .. } => Code("doctor.program"),
            Self::Host(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Exposed { .. } | Self::Missing { .. } => {
                Some("put it into a directory of root, such as /usr/local/bin, and give its full path".into())
            }
            _ => self.inner()?.help(),
        }
    }
}

/// Sets up a systemd timer that runs the check periodically, after systemd has run the program once.
pub fn begin(context: Context<'_>, program: &Path, every: Duration) -> Result<(), WatchError> {
    let shown = || program.display().to_string();
    if !program.is_absolute() || context.host.info(program)?.is_none() {
        return Err(WatchError::Missing { program: shown() });
    }
    // Links are refused, and `/bin` is one on most distributions. The timer runs the path that is checked.
    let directory = context.host.canonical(program.parent().unwrap_or(program))?.unwrap_or_default();
    let program = &directory.join(program.file_name().unwrap_or_default());
    if let Some(exposed) = exposed(context.host, program)? {
        return Err(WatchError::Exposed { program: shown(), exposed: exposed.display().to_string() });
    }
    let timer = Timer {
        name: NAME,
        description: "Looks for faults of this node and its cluster",
        words: vec!["doctor".into(), "notify".into(), program.into()],
        first: Duration::from_secs(1),
        every,
        directory: None,
        needs: None,
    };
    timer.prove_by_check(context)?;
    Ok(timer.begin(context)?)
}

/// Removes the timer. Returns whether it existed.
pub fn end(context: Context<'_>) -> Result<bool, HostError> {
    Note::ReportedFaults.of(context).remove(context.host)?;
    end_timer(context.host, NAME)
}

/// The faults of the last check, and those that were already reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Memory {
    found: BTreeSet<String>,
    told: BTreeSet<String>,
}

impl Memory {
    fn load(context: Context<'_>) -> Result<Self, HostError> {
        Ok(Note::ReportedFaults.of(context).load(context.host)?.unwrap_or_default())
    }

    /// Returns the next state, and whether to notify. Many faults are transient, so a fault begins or ends only when two
    /// consecutive checks agree.
    fn after(&self, found: BTreeSet<String>) -> (Self, bool) {
        let lasting = &found & &self.found;
        let present = &found | &self.found;
        let known = &self.told & &present;
        let is_worse = !lasting.is_subset(&known);
        let is_well = known.is_empty() && !self.told.is_empty();
        let told = if is_worse { &known | &lasting } else { known };
        (Self { found, told }, is_worse || is_well)
    }
}

/// The keys that identify a cause: the fault itself, and its effects on nodes, so that a newly affected node is reported too.
fn news(cause: &Cause) -> impl Iterator<Item = String> {
    let on_nodes = cause.consequences.iter().filter(|fault| fault.node.is_some());
    let errors = iter::once(&cause.fault).chain(on_nodes).filter(|fault| fault.is_error());
    errors.map(|fault| format!("{} {}", fault.code.0, fault.node.as_deref().unwrap_or_default()))
}

/// Passes `report` to `program`, to show that notifications arrive.
pub fn check(context: Context<'_>, program: &Path, report: &[u8]) -> Result<(), HostError> {
    context.host.act(Action::Notify { program, report, proxies: &context.secret_proxies()? })
}

/// Passes `report` to `program` if something changed since the last notification. Returns whether it did.
pub fn notify(
    context: Context<'_>,
    diagnosis: &Diagnosis,
    program: &Path,
    report: &[u8],
) -> Result<bool, HostError> {
    let memory = Memory::load(context)?;
    let (next, is_news) = memory.after(diagnosis.causes.iter().flat_map(news).collect());
    if is_news {
        // If the program fails, the state is not saved, so the next check notifies again.
        check(context, program, report)?;
    }
    if next != memory {
        Note::ReportedFaults.of(context).save(context.host, &next)?;
    }
    Ok(is_news)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::damaged_notes::damage_in_turn;

    use super::super::fault::Fault;
    use super::super::part::Part;
    use super::*;

    #[test]
    fn each_node_that_a_cause_takes_along_is_news() {
        let node = |name: &str| Fault::effect(Part::Node, Code("lost"), "").on(name);
        let pods = Fault::effect(Part::Pods, Code("pods"), "");
        let fault = Fault::cause(Part::Proxy, Code("proxy"), "");
        let cause = Cause { fault, consequences: vec![node("a"), pods, node("b")], hosts: Vec::new() };
        assert_eq!(news(&cause).collect::<Vec<_>>(), ["proxy ", "lost a", "lost b"]);
    }

    #[test]
    fn somebody_is_told_of_what_lasts_and_when_it_is_over() {
        let mut memory = Memory::default();
        let mut look = |faults: &[&str]| {
            let (next, is_news) = memory.after(faults.iter().map(|fault| (*fault).to_owned()).collect());
            memory = next;
            is_news
        };
        let looks: [(&[&str], bool); 11] = [
            (&[], false),
            (&["a"], false),
            (&[], false),
            (&["a"], false),
            (&["a"], true),
            (&["a", "b"], false),
            (&["a", "b"], true),
            (&["b"], false),
            (&["b"], false),
            (&[], false),
            (&[], true),
        ];
        for (number, (faults, expected)) in looks.into_iter().enumerate() {
            assert_eq!(look(faults), expected, "look {number}");
        }
        assert!(!look(&[]));
    }

    #[test]
    fn a_damaged_note_means_what_the_table_says() {
        damage_in_turn(Note::ReportedFaults, br#"{"found":["a"],"told":["a"]}"#, async |context| {
            Memory::load(context).map(|it| it != Memory::default())
        });
    }
}
