//! The timers that a backup saves with its node, and that a restore installs again.

use std::path::{Path, PathBuf};

use host::action::Action;
use host::files::FileSpec;
use host::service::ServiceAction;
use host::text::has_lost_bytes;
use host::{Host, HostError, Observe};
use serde::{Deserialize, Serialize};

use super::timer::{environment_file, require_systemd};
use super::{DIRECTORY, exposed, renew, words_of};
use crate::situation::IdleUnit;
use crate::situation::names::{APPROVER_TIMER, DOCTOR_TIMER, METRICS_TIMER, RENEWAL_TIMER};

/// The timers of backups are left out, because the original cluster may still use their target. The proxy installs its own.
const SAVED: [&str; 4] = [APPROVER_TIMER, RENEWAL_TIMER, DOCTOR_TIMER, METRICS_TIMER];

/// The files of a timer. Its variables may have the password of a proxy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedTimer {
    pub name: String,
    service: String,
    timer: String,
    variables: Option<String>,
}

impl SavedTimer {
    /// The timers that work on this host.
    pub fn observe_all(host: &dyn Observe) -> Result<Vec<Self>, HostError> {
        // A comment in another encoding must not stop backups. `install` refuses such a copy.
        let read = |path: PathBuf| host.read_lossy(&path);
        let mut saved = Vec::new();
        for name in SAVED {
            if let (Some(service), Some(timer)) = (read(unit(name, "service"))?, read(unit(name, "timer"))?)
                && IdleUnit::observe(host, name)?.is_none()
            {
                saved.push(Self {
                    name: name.into(),
                    service,
                    timer,
                    variables: read(environment_file(name))?,
                });
            }
        }
        Ok(saved)
    }

    /// Installs and starts the timer, with this host's Kubewright.
    pub fn install(&self, host: &dyn Host) -> Result<(), HostError> {
        require_systemd(host)?;
        self.require_notifier(host)?;
        if [&self.service, &self.timer].into_iter().chain(&self.variables).any(|text| has_lost_bytes(text)) {
            return Err(HostError::Foreign {
                reason: format!(
                    "a file of {}.timer was not UTF-8, so the backup has no exact copy",
                    self.name
                ),
                help: "install the timer again, with the command that first installed it".into(),
            });
        }
        if let Some(variables) = &self.variables {
            let path = environment_file(&self.name);
            host.create_directories(path.parent().unwrap_or(&path), 0o700)?;
            host.write_file(&FileSpec::new(&path, 0o600, variables.as_bytes()))?;
        }
        for (kind, text) in [("service", &self.service), ("timer", &self.timer)] {
            host.write_file(&FileSpec::new(&unit(&self.name, kind), 0o644, text.as_bytes()))?;
        }
        renew(host)?;
        let timer = format!("{}.timer", self.name);
        host.act(Action::ReloadUnits)?;
        host.act(Action::Enable(&timer))?;
        host.service(ServiceAction::Restart, &timer)
    }

    /// `doctor notify` runs a program of the administrator as root, and no backup has that program.
    fn require_notifier(&self, host: &dyn Observe) -> Result<(), HostError> {
        let program =
            words_of(&self.service).filter(|_| self.name == DOCTOR_TIMER).and_then(|mut it| it.pop());
        match program.map(PathBuf::from) {
            Some(program) if exposed(host, &program)?.is_some() => Err(HostError::Foreign {
                reason: format!("{} is missing, or users other than root can change it", program.display()),
                help: "install that program, and schedule it again: kubewright doctor schedule --help".into(),
            }),
            _ => Ok(()),
        }
    }
}

fn unit(name: &str, kind: &str) -> PathBuf {
    Path::new(DIRECTORY).join(format!("{name}.{kind}"))
}
