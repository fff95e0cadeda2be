//! Runs a command once as a timer's service would, to prove a schedule before it is installed.
//!
//! The command gets a temporary unit with the text and the drop-ins of the service. `systemd-run` could give it neither
//! these nor the name `kubewright`.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use host::action::Action;
use host::files::FileSpec;
use host::service::{Query, ServiceAction};
use host::{Diagnostic, Host, HostError};

use super::timer::{Timer, environment_file, require_systemd};
use super::{DIRECTORY, command_line, program};
use crate::{Context, Event};

/// The directory for units that end with a reboot.
const TEMPORARY_UNITS: &str = "/run/systemd/system";

impl Timer {
    /// Runs `kubewright WORDS` once, by systemd, with the binary and the environment that [`Self::begin`] would give this
    /// timer's service. An earlier schedule is not touched.
    pub fn prove(&self, context: Context<'_>, words: &[OsString]) -> Result<(), HostError> {
        require_systemd(context.host)?;
        if let Some(path) = self.needs.filter(|path| !context.host.exists(Path::new(path))) {
            return Err(HostError::file("run a timer without", path, io::ErrorKind::NotFound));
        }
        // A killed run may have left its proof running.
        remove(context.host, self.name)?;
        let outcome = self.run_once(context, words);
        let removed = remove(context.host, self.name);
        if outcome.is_err() {
            // The failure of the proof matters more than a copy of the binary that no unit runs.
            let _: Result<(), HostError> = program::forget(context.host);
        }
        outcome.and(removed)
    }

    /// Proves the timer's own command with `--check`, with which it changes nothing.
    pub fn prove_by_check(&self, context: Context<'_>) -> Result<(), HostError> {
        self.prove(context, &[self.words.as_slice(), &["--check".into()]].concat())
    }

    /// Proves a timer whose work needs an API server, and only warns of a failure: the server may be back for its next run.
    pub fn prove_or_warn(&self, context: Context<'_>, words: &[OsString]) {
        if let Err(e) = self.prove(context, words) {
            let reason = Diagnostic::of(&e).one_line();
            context.tell(Event::warning(format!("the timer {} does not work yet: {reason}", self.name)));
        }
    }

    fn run_once(&self, context: Context<'_>, words: &[OsString]) -> Result<(), HostError> {
        let (host, name) = (context.host, name_of(self.name));
        let program = program::install(host)?;
        self.variables(context)?.save(host, &environment_file(&name))?;
        // The tag separates the output from that of earlier proofs, and from the lines of systemd.
        let tag = format!("{name}-{}", context.clock.now().as_millisecond());
        let unit = Self { words: words.to_vec(), ..self.clone() }
            .service(&program, &environment_file(&name))
            .set("SyslogIdentifier", &tag)
            .section("Unit")
            .set("CollectMode", "inactive-or-failed");
        host.create_directories(Path::new(TEMPORARY_UNITS), 0o755)?;
        host.write_file(&FileSpec::new(&temporary(&name, "service"), 0o644, unit.text().as_bytes()))?;
        let drop_ins = Path::new(DIRECTORY).join(format!("{}.service.d", self.name));
        if host.exists(&drop_ins) {
            host.replace_link(&temporary(&name, "service.d"), &drop_ins)?;
        }
        host.act(Action::ReloadUnits)?;
        match host.act(Action::RunOnce(&format!("{name}.service"))) {
            Err(HostError::Failed { stderr, .. }) => Err(HostError::TimerProof {
                command: format!("kubewright {}", command_line(words)),
                printed: printed(host, &tag).unwrap_or(stderr),
            }),
            other => other,
        }
    }
}

/// Stops the proof of a timer, and removes its files.
pub(super) fn remove(host: &dyn Host, timer: &str) -> Result<(), HostError> {
    let name = name_of(timer);
    if host.exists(&temporary(&name, "service")) {
        // This fails if systemd has not loaded the unit, and then nothing runs.
        let _: Result<(), HostError> = host.service(ServiceAction::Stop, &format!("{name}.service"));
    }
    let (environment, unit) = (environment_file(&name), temporary(&name, "service"));
    for path in [&temporary(&name, "service.d"), &unit, &environment] {
        host.remove_file(path)?;
    }
    host.remove_if_empty(environment.parent().unwrap_or(&environment))
}

/// The last lines that the command has printed, if the journal has them.
fn printed(host: &dyn Host, tag: &str) -> Option<String> {
    // Without this, the journal may lack the last lines. The earlier ones are still worth showing.
    let _: Result<(), HostError> = host.act(Action::SyncJournal);
    let answer = host.query(Query::Printed(tag)).ok()?;
    Some(answer.stdout.trim().to_owned()).filter(|text| answer.success && !text.is_empty())
}

pub(super) fn name_of(timer: &str) -> String {
    format!("{timer}-proof")
}

fn temporary(name: &str, extension: &str) -> PathBuf {
    Path::new(TEMPORARY_UNITS).join(format!("{name}.{extension}"))
}
