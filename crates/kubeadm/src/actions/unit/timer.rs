//! Runs Kubewright commands periodically with systemd timers.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::layout::STATE_DIR;
use host::action::Action;
use host::service::{ServiceAction, ServiceManager};
use host::{Host, HostError, Observe};

use super::unit_file::{enable, write_units};
use super::{DIRECTORY, Unit, Variables, program, proof, renew, words_of};
use crate::Context;
use crate::observed::private_place;
use crate::situation::IdleUnit;

const HOME: &str = "HOME";
/// The target that starts timers at boot.
const TIMERS_TARGET: &str = "timers.target";

/// A Kubewright command that runs periodically.
#[derive(Clone, Debug)]
pub struct Timer {
    /// The name of its units, without extension.
    pub name: &'static str,
    /// The description of the units.
    pub description: &'static str,
    /// The arguments of the command.
    pub words: Vec<OsString>,
    /// The delay between the start of the timer and the first run.
    pub first: Duration,
    /// The interval between runs.
    pub every: Duration,
    /// The directory that the command writes to, if it may be on a separate disk. Without that disk mounted, the command
    /// would fill another one.
    pub directory: Option<PathBuf>,
    /// A file without which the command does not run. The timer may outlive the node, because kubeadm's `reset` does not
    /// remove timers.
    pub needs: Option<&'static str>,
}

impl Timer {
    /// Installs the timer, and starts it now and at every boot. Its service gets the `HOME` and the proxy variables of this
    /// command. A stored variable that this command lacks stays, because a shell without it says nothing against it.
    pub fn begin(&self, context: Context<'_>) -> Result<(), HostError> {
        require_systemd(context.host)?;
        let (variables, given) = (self.variables(context)?, &context.environment.proxies);
        let is_kept = |name: &&str| *name != HOME && given.iter().all(|(other, _)| other != name);
        for name in variables.names().filter(is_kept) {
            context.say(format!(
                "The timer {} keeps {name} from its earlier schedule. To remove it, run this command with {name}=''",
                self.name
            ));
        }
        variables.save(context.host, &environment_file(self.name))?;
        self.install(context.host)
    }

    /// Like [`Self::begin`], for a timer that an operation sets up by itself. The stored variables stay as they are.
    pub fn install(&self, host: &dyn Host) -> Result<(), HostError> {
        require_systemd(host)?;
        let program = program::install(host)?;
        let service = self.service(&program, &environment_file(self.name));
        write_units(host, &[(&format!("{}.service", self.name), service), (&unit(self.name), self.timer())])?;
        enable(host, TIMERS_TARGET, &unit(self.name))?;
        // Restart it, because a running timer would keep counting from its earlier start.
        host.service(ServiceAction::Restart, &unit(self.name))?;
        renew(host)
    }

    /// Whether the timer runs already, also after a reboot, with the same command and schedule.
    pub fn is_running(&self, host: &dyn Observe) -> Result<bool, HostError> {
        Ok(self.is_installed(host)? && IdleUnit::observe(host, self.name)?.is_none())
    }

    /// Whether the timer has its units, with the same command and schedule.
    pub fn is_installed(&self, host: &dyn Observe) -> Result<bool, HostError> {
        let [service, timer] = files(self.name);
        let (Some(service), Some(timer)) = (host.read(&service)?, host.read(&timer)?) else {
            return Ok(false);
        };
        Ok(words_of(&String::from_utf8_lossy(&service)).as_ref() == Some(&self.words)
            && timer == self.timer().text().as_bytes())
    }

    /// Whether [`Self::begin`] would change nothing that matters. `HOME` alone does not, so the units of earlier releases stay.
    pub fn is_current(&self, context: Context<'_>) -> Result<bool, HostError> {
        let stored = Variables::load(context.host, &environment_file(self.name))?;
        Ok(stored.clone().updated(&context.environment.proxies) == stored && self.is_running(context.host)?)
    }

    /// The variables that [`Self::begin`] stores.
    pub(super) fn variables(&self, context: Context<'_>) -> Result<Variables, HostError> {
        let mut given = context.environment.proxies.clone();
        // sudo can keep the user's `HOME`. Programs read their settings there, so the service then gets that of root.
        if let Some(home) = context.environment.home.as_ref().filter(|home| home.is_absolute())
            && private_place::exposed(context.host, home)?.is_none()
        {
            given.extend(home.to_str().map(|home| (HOME.to_owned(), home.to_owned())));
        }
        Ok(Variables::load(context.host, &environment_file(self.name))?.updated(&given))
    }

    pub(super) fn service(&self, program: &Path, environment: &Path) -> Unit {
        let unit = Unit::new(self.description);
        let unit = match &self.directory {
            Some(directory) => unit.mounted(directory),
            None => unit,
        };
        let unit = match self.needs {
            Some(path) => unit.set("ConditionPathExists", path),
            None => unit,
        };
        unit.section("Service")
            .set("Type", "oneshot")
            // systemd sets `HOME` only for a service that names its user.
            .set("User", "root")
            .path("EnvironmentFile", environment)
            .runs(program, &self.words)
    }

    fn timer(&self) -> Unit {
        Unit::new(self.description)
            .section("Timer")
            .set("OnActiveSec", self.first.as_secs())
            .set("OnUnitActiveSec", self.every.as_secs())
            .set("AccuracySec", 1)
            .section("Install")
            .set("WantedBy", TIMERS_TARGET)
    }
}

/// Whether the timer is installed.
pub fn is_there(host: &dyn Observe, name: &str) -> Result<bool, HostError> {
    let [_, timer] = files(name);
    Ok(host.info(&timer)?.is_some())
}

/// Removes a timer and its variables. Returns whether it existed.
pub fn end(host: &dyn Host, name: &str) -> Result<bool, HostError> {
    let [service, timer] = files(name);
    let is_there = is_there(host, name)?;
    if is_there {
        host.service(ServiceAction::Stop, &unit(name))?;
        host.act(Action::Disable(&unit(name)))?;
    }
    // A killed run may have written only one of the two files.
    if host.remove_file(&service)? | host.remove_file(&timer)? {
        host.act(Action::ReloadUnits)?;
    }
    host.remove_file(&environment_file(name))?;
    proof::remove(host, name)?;
    program::forget(host)?;
    Ok(is_there)
}

pub(super) fn require_systemd(host: &dyn Observe) -> Result<(), HostError> {
    let is_systemd = host.service_manager() == Some(ServiceManager::Systemd);
    if is_systemd { Ok(()) } else { Err(HostError::NoServiceManager) }
}

/// The private file with the variables of a service.
pub(super) fn environment_file(name: &str) -> PathBuf {
    Path::new(STATE_DIR).join("timers").join(format!("{name}.env"))
}

fn unit(name: &str) -> String {
    format!("{name}.timer")
}

fn files(name: &str) -> [PathBuf; 2] {
    ["service", "timer"].map(|kind| Path::new(DIRECTORY).join(format!("{name}.{kind}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn the_units_say_what_is_done_and_when() {
        let timer = Timer {
            name: "kubewright-x",
            description: "Does x",
            words: ["x", "--into", "/srv/my \"100%\" x"].map(OsString::from).into(),
            first: Duration::from_secs(30),
            every: Duration::from_secs(6 * 3600),
            directory: Some("/srv/backup".into()),
            needs: Some("/etc/x"),
        };
        let service = timer.service(Path::new("/usr/bin/kubewright"), Path::new("/x.env")).text();
        let expected = r#"ExecStart=@/usr/bin/kubewright kubewright x --into "/srv/my \"100%%\" x""#;
        assert_eq!(service.lines().last(), Some(expected));
        assert!(
            service.contains("\nRequiresMountsFor=/srv/backup\nConditionPathExists=/etc/x\n\n[Service]\n"),
            "{service}"
        );
        assert!(timer.timer().text().contains("\nOnUnitActiveSec=21600\n"));
    }
    #[test]
    fn units_of_the_first_release_are_replaced_and_removed() {
        let [service, timer] = files("kubewright-x");
        let mut machine = FakeHost::ready();
        machine
            .file("/usr/bin/kubewright", "program")
            .link("/proc/self/exe", "/usr/bin/kubewright")
            .file(&service.display().to_string(), "[Service]\nExecStart=@/tmp/kubewright kubewright x\n")
            .file(&timer.display().to_string(), "[Timer]\nOnActiveSec=30\n");
        let host = Overlay::over(&machine);
        let wanted = Timer {
            name: "kubewright-x",
            description: "Does x",
            words: vec!["x".into()],
            first: Duration::from_secs(30),
            every: Duration::from_secs(60),
            directory: None,
            needs: None,
        };
        wanted.install(&host).unwrap();
        let text = String::from_utf8(host.read(&service).unwrap().unwrap()).unwrap();
        assert!(text.ends_with("ExecStart=@/usr/bin/kubewright kubewright x\n"), "{text}");
        let host = Overlay::over(&machine);
        assert!(end(&host, "kubewright-x").unwrap());
        assert!(host.info(&service).unwrap().is_none() && host.info(&timer).unwrap().is_none());
        assert!(!end(&host, "kubewright-x").unwrap());
    }
}
