//! The permanent systemd units of Kubewright, and which of them are installed but do not do their work.

use std::fmt;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::SYSTEMD_UNITS_DIR;
use host::service::{Query, ServiceManager};
use host::{HostError, Observe};
use serde::{Deserialize, Serialize};

use super::names::{APPROVER_TIMER, BACKUP_TIMER, DRILL_TIMER, PROXY_SERVICE, RENEWAL_TIMER, SNAPSHOT_TIMER};

/// A unit that stays until its feature is turned off. The units that guard or resume one operation are not listed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnUnit {
    /// The name without extension.
    pub name: &'static str,
    kind: UnitKind,
    /// The Kubewright command that its service runs, if Kubewright has chosen the binary.
    pub command: Option<&'static str>,
    /// What happens while the unit is idle.
    consequence: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UnitKind {
    Timer,
    /// A service that is always active.
    Service,
    /// A service that runs at boot, and then ends.
    BootService,
}

/// All permanent units.
pub(crate) const OWN_UNITS: [OwnUnit; 11] = {
    use UnitKind::{BootService, Service, Timer};
    const fn unit(
        name: &'static str,
        kind: UnitKind,
        command: Option<&'static str>,
        consequence: &'static str,
    ) -> OwnUnit {
        OwnUnit { name, kind, command, consequence }
    }
    [
        unit(
            APPROVER_TIMER,
            Timer,
            Some("certs kubelet-serving approve"),
            "this node approves no serving certificates of kubelets",
        ),
        unit(RENEWAL_TIMER, Timer, Some("certs renew due"), "the certificates of this node are not renewed"),
        unit(SNAPSHOT_TIMER, Timer, Some("etcd snapshot save"), "this node saves no etcd snapshots"),
        unit(BACKUP_TIMER, Timer, Some("etcd snapshot send"), "this node sends no backups"),
        unit(DRILL_TIMER, Timer, Some("etcd drill"), "this node runs no restore drills"),
        unit(super::names::DOCTOR_TIMER, Timer, Some("doctor notify"), "this node sends no alerts"),
        unit(super::names::METRICS_TIMER, Timer, None, "the metrics of this node are not updated"),
        unit(
            "kubewright-endpoint-refresh",
            Timer,
            Some("endpoint proxy refresh"),
            "the proxy of this node learns of no new API servers",
        ),
        unit(PROXY_SERVICE, Service, Some("endpoint proxy run"), "this node has no proxy to the API servers"),
        unit("kubewright-route", Service, None, "this node has no route to Services"),
        unit(
            "kubewright-selfhosting",
            BootService,
            Some("alpha selfhosting"),
            "the self-hosted control plane of this node does not start",
        ),
    ]
};

/// A unit that is installed, and is stopped or does not start at boot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdleUnit {
    /// The name with its extension.
    pub unit: String,
    pub state: IdleState,
    /// What happens while the unit is stopped.
    pub consequence: String,
}

/// Why a unit is idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IdleState {
    /// The unit does not start at boot. Until then, all is well.
    Disabled,
    /// The unit does not run now, and may be disabled too.
    Stopped { is_disabled: bool },
}

impl fmt::Display for IdleState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Disabled => "disabled",
            Self::Stopped { is_disabled: false } => "stopped",
            Self::Stopped { is_disabled: true } => "stopped and disabled",
        })
    }
}

impl IdleUnit {
    /// All idle units of this host.
    pub fn observe_all(host: &dyn Observe) -> Result<Vec<Self>, HostError> {
        OWN_UNITS.iter().filter_map(|unit| Self::observe(host, unit.name).transpose()).collect()
    }

    /// Returns `None` if the unit with this name works, or is not installed.
    pub fn observe(host: &dyn Observe, name: &str) -> Result<Option<Self>, HostError> {
        let Some(own) = OWN_UNITS.iter().find(|unit| unit.name == name) else { return Ok(None) };
        let (unit, target) = match own.kind {
            UnitKind::Timer => (format!("{name}.timer"), "timers.target"),
            UnitKind::Service | UnitKind::BootService => (format!("{name}.service"), "multi-user.target"),
        };
        if host.service_manager() != Some(ServiceManager::Systemd)
            || host.info(&Path::new(SYSTEMD_UNITS_DIR).join(&unit))?.is_none()
        {
            return Ok(None);
        }
        let is_disabled = host.info(&boot_link(target, &unit))?.is_none();
        let is_stopped = own.kind != UnitKind::BootService
            && matches!(host.query(Query::ServiceActive(&unit))?.stdout.trim(), "inactive" | "failed");
        let state = match (is_stopped, is_disabled) {
            (false, false) => return Ok(None),
            (false, true) => IdleState::Disabled,
            (true, _) => IdleState::Stopped { is_disabled },
        };
        Ok(Some(Self { unit, state, consequence: own.consequence.into() }))
    }

    /// Whether this is the unit with this name, which has no extension.
    pub fn is(&self, name: &str) -> bool {
        self.unit.rsplit_once('.').is_some_and(|(own, _)| own == name)
    }
}

/// The link by which a target starts a unit at boot.
pub(crate) fn boot_link(target: &str, unit: &str) -> PathBuf {
    Path::new(SYSTEMD_UNITS_DIR).join(format!("{target}.wants")).join(unit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::situation::Feature;
    use crate::testbed::fake_host::{FakeHost, output};

    fn state(unit: &str, target: Option<&str>, activity: &str) -> Option<String> {
        let (mut host, path) = (FakeHost::ready(), format!("{SYSTEMD_UNITS_DIR}/{unit}"));
        host.file(&path, "").says(&format!("ServiceActive({unit:?})"), output(false, activity));
        if let Some(target) = target {
            host.link(&boot_link(target, unit).display().to_string(), &path);
        }
        IdleUnit::observe_all(&host).unwrap().pop().map(|idle| idle.state.to_string())
    }

    #[test]
    fn a_unit_works_only_if_it_runs_now_and_after_a_reboot() {
        let timer = |target, activity| state("kubewright-certs-renewal.timer", target, activity);
        assert_eq!(timer(Some("timers.target"), "active\n"), None);
        assert_eq!(timer(Some("timers.target"), "inactive\n").unwrap(), "stopped");
        assert_eq!(timer(None, "active\n").unwrap(), "disabled");
        assert_eq!(timer(None, "failed\n").unwrap(), "stopped and disabled");
        let service = |unit| state(unit, Some("multi-user.target"), "inactive\n");
        assert_eq!(service("kubewright-proxy.service").unwrap(), "stopped");
        assert_eq!(service("kubewright-selfhosting.service"), None);
        assert_eq!(IdleUnit::observe_all(&FakeHost::ready()).unwrap(), []);
    }

    #[test]
    fn the_timers_of_all_features_are_listed() {
        for timer in Feature::ALL.iter().flat_map(|it| [it.owns().timers, it.owns().lasting_timers].concat())
        {
            assert!(OWN_UNITS.iter().any(|unit| unit.name == timer), "{timer}");
        }
    }
}
