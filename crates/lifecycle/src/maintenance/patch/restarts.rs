//! Which services a patch restarts because they run replaced code, and their restart.
//!
//! The choice follows the defaults of needrestart, which need not be installed. A unit is due only if its restart ends the replaced
//! code, so no plan drains a node for something that a patch cannot change.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::path::Path;
use std::time::Duration;

use host::action::Action;
use host::service::{Query, ServiceAction};
use host::{Host, HostError, Observe};

use super::PatchError;
use super::exclusions::Exclusions;
use super::outdated::{OutdatedProcess, OutdatedReason, OutdatedUnit};
use super::processes::{self, FIRST_PROCESS, HostProcess};

/// The name under which the first process is reported.
const MANAGER: &str = "systemd";
const MANAGER_POLL_INTERVAL: Duration = Duration::from_secs(1);
const MANAGER_POLLS: usize = 60;
/// A service that rejects its configuration ends within this time.
const START_FAILURE_TIMEOUT: Duration = Duration::from_secs(5);
/// The beginnings of the names of units that the node depends on.
const ESSENTIAL_UNITS: [&str; 5] = ["etcd", "containerd", "crio", "cri-docker", "kubewright-"];
/// The unit of these programs is essential, whatever its name is.
const ESSENTIAL_PROGRAMS: [&str; 5] = ["etcd", "containerd", "crio", "cri-dockerd", "dockerd"];
/// The beginnings of the names of units whose restart is disruptive, in groups.
const DISRUPTIVE_UNITS: [&str; 8] = [
    // needrestart leaves these four groups alone. First, sessions and what they need.
    "dbus systemd-logind elogind user@ getty@ serial-getty@ emergency.service rescue.service gdm greetd kdm lightdm lxdm nodm sddm \
     slim wdm xdm xrdp",
    // The network of the host.
    "network NetworkManager ModemManager ifup dhclient dhcpcd wpa_supplicant bluetooth bird frr quagga openvpn tinc openswan \
     freeswan libreswan strongswan qrtr-ns rmtfs",
    // Guests, and services that hold devices or file systems.
    "docker libvirt virtlockd virtlogd lxc systemd-nspawn xendomains zfs-fuse mythtv-backend usbguard.service",
    // Jobs, which a restart would abort or repeat.
    "apt-daily unattended-upgrades.service cron- rc-local.service bacula-",
    // The scripts of cloud images, which would run again.
    "cloud-init cloud-config cloud-final google-startup-scripts google-shutdown-scripts",
    // These drop the routes and rules of the Pod network, whose Pods a drain does not replace.
    "systemd-networkd firewalld openvswitch ovs-vswitchd ovsdb-server",
    // Servers of storage and their fencing. A drain does not move their clients, which run on other nodes.
    "ceph rbd-target- tcmu-runner gluster tgt iscsid nfs rpc- smbd drbd corosync pacemaker sbd dlm lvmlockd sanlock",
    // Tunnels and single SSH connections, through which this run may have come.
    "tailscaled netbird zerotier cloudflared ssh@ sshd@",
];
/// OpenSSH's sessions outlive its restart, if systemd stops only the main process.
const OPENSSH_UNITS: [&str; 2] = ["ssh.service", "sshd.service"];
/// The properties with the units that systemd restarts together with a unit.
const DEPENDENTS: [&str; 4] = ["RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf"];

/// Finds the units that run replaced code, and decides for each whether a patch restarts it.
pub(super) fn observe(host: &dyn Observe) -> Result<Vec<OutdatedUnit>, HostError> {
    let (all, own) = (processes::observe(host)?, processes::own_id(host));
    let mut groups: BTreeMap<(&str, bool), Vec<&HostProcess>> = BTreeMap::new();
    let is_outdated = |it: &&HostProcess| it.replaced.as_ref().is_none_or(|files| !files.is_empty());
    for process in all.iter().filter(is_outdated).filter(|it| Some(it.id) != own) {
        let is_manager = process.id == FIRST_PROCESS && process.name == MANAGER;
        let unit = if is_manager { MANAGER } else { process.unit.as_str() };
        groups.entry((unit, process.replaced.is_some())).or_default().push(process);
    }
    let rules = Rules { host, all: &all, callers: callers(&all, own), exclusions: Exclusions::load(host)? };
    let outdated = |((unit, is_known), members): ((&str, bool), Vec<&HostProcess>)| {
        Ok(OutdatedUnit {
            unit: unit.into(),
            reason: if is_known { rules.reason(unit, &members)? } else { OutdatedReason::Unreadable },
            processes: members
                .iter()
                .map(|it| OutdatedProcess { id: it.id, name: it.name.clone() })
                .collect(),
            files: members.iter().filter_map(|it| it.replaced.clone()).flatten().collect(),
        })
    };
    groups.into_iter().map(outdated).collect()
}

/// Restarts one unit that [`observe`] has found due.
pub(super) fn restart(host: &dyn Host, unit: &str) -> Result<(), PatchError> {
    let failed = |source| PatchError::NotRestarted { unit: unit.into(), source };
    if unit != MANAGER {
        return host.service(ServiceAction::Restart, unit).map_err(failed);
    }
    host.act(Action::ReexecuteSystemd).map_err(failed)?;
    // `systemctl` returns before the new program listens.
    for _ in 0..MANAGER_POLLS {
        if host.query(Query::ServiceRestart("init.scope")).map_err(failed)?.success {
            break;
        }
        host.sleep(MANAGER_POLL_INTERVAL);
    }
    Ok(())
}

/// Fails if a unit has failed right after its restart. systemd takes most services for started as soon as they have a process.
pub(super) fn require_running(host: &dyn Host, units: &BTreeSet<String>) -> Result<(), PatchError> {
    if !units.is_empty() {
        host.sleep(START_FAILURE_TIMEOUT);
    }
    for unit in units.iter().filter(|unit| *unit != MANAGER) {
        // A service in a restart loop is `activating`. One that is `inactive` has ended without an error.
        if matches!(host.query(Query::ServiceActive(unit))?.stdout.trim(), "failed" | "activating") {
            return Err(PatchError::NotRunning { unit: unit.clone() });
        }
    }
    Ok(())
}

/// The units of all runs of Kubewright, and of the processes that have started them.
fn callers(all: &[HostProcess], own: Option<u32>) -> BTreeSet<&str> {
    let is_run = |it: &&HostProcess| {
        let file = it.program.rsplit('/').next().unwrap_or_default();
        Some(it.id) == own || file.starts_with("kubewright")
    };
    let ancestry = |run| {
        let parent = |child: &&HostProcess| all.iter().find(|it| it.id == child.parent);
        // IDs that were reused during the listing can form a cycle.
        successors(Some(run), parent).take(all.len())
    };
    all.iter().filter(is_run).flat_map(ancestry).map(|it| it.unit.as_str()).collect()
}

struct Rules<'a> {
    host: &'a dyn Observe,
    all: &'a [HostProcess],
    callers: BTreeSet<&'a str>,
    exclusions: Exclusions,
}

impl Rules<'_> {
    fn reason(&self, unit: &str, outdated: &[&HostProcess]) -> Result<OutdatedReason, HostError> {
        let reason = match unit {
            MANAGER if self.exclusions.has_unit("systemd-manager") => OutdatedReason::Excluded,
            MANAGER => OutdatedReason::Due,
            _ if unit.ends_with(".service") => self.reason_of_service(unit, outdated)?,
            _ => OutdatedReason::NotRestartable,
        };
        let is_in_doubt = reason == OutdatedReason::Due && self.exclusions.is_incomplete;
        Ok(if is_in_doubt { OutdatedReason::UnknownExclusion } else { reason })
    }

    fn reason_of_service(&self, unit: &str, outdated: &[&HostProcess]) -> Result<OutdatedReason, HostError> {
        let properties = UnitProperties::observe(self.host, unit)?;
        if let Some(reason) = self.objection(unit, &properties) {
            return Ok(reason);
        }
        let has_main = outdated.iter().any(|it| properties.has("MainPID", &it.id.to_string()));
        let is_job = properties.has("Type", "oneshot") || properties.has("Transient", "yes");
        let refuses = properties.has("RefuseManualStart", "yes") || properties.has("RefuseManualStop", "yes");
        if !properties.has("LoadState", "loaded")
            || is_job
            || refuses
            || !(has_main || properties.stops_all())
        {
            return Ok(OutdatedReason::NotRestartable);
        }
        let (mut waiting, mut seen) = (properties.dependents(), BTreeSet::from([unit.to_owned()]));
        while let Some(dependent) = waiting.pop() {
            if seen.insert(dependent.clone()) {
                let its_properties = UnitProperties::observe(self.host, &dependent)?;
                if let Some(reason) = self.objection(&dependent, &its_properties) {
                    return Ok(reason);
                }
                // systemd would restart these too, and unmount a file system that is in use.
                if dependent.ends_with(".mount") || its_properties.has("RefuseManualStop", "yes") {
                    return Ok(OutdatedReason::Disruptive);
                }
                waiting.extend(its_properties.dependents());
            }
        }
        Ok(OutdatedReason::Due)
    }

    /// Why a unit must not be restarted, be it directly or together with another one.
    fn objection(&self, unit: &str, properties: &UnitProperties) -> Option<OutdatedReason> {
        let members = || self.all.iter().filter(|it| it.unit == unit);
        let is_named = |beginning: &str| unit.starts_with(beginning);
        // Only an upgrade may start another version of the kubelet.
        let is_former_kubelet = |it: &HostProcess| {
            it.name == "kubelet"
                && it.replaced.as_ref().is_some_and(|files| files.contains(Path::new(&it.program)))
        };
        let is_essential =
            |it: &HostProcess| ESSENTIAL_PROGRAMS.contains(&it.name.as_str()) || is_former_kubelet(it);
        let cuts_off =
            if OPENSSH_UNITS.contains(&unit) { properties.stops_all() } else { self.callers.contains(unit) };
        if ESSENTIAL_UNITS.into_iter().any(is_named) || members().any(is_essential) {
            Some(OutdatedReason::Essential)
        } else if DISRUPTIVE_UNITS.into_iter().flat_map(str::split_whitespace).any(is_named) {
            Some(OutdatedReason::Disruptive)
        } else if cuts_off {
            Some(OutdatedReason::Connection)
        } else {
            let has_program = members().any(|it| self.exclusions.has_program(&it.program));
            (has_program || self.exclusions.has_unit(unit)).then_some(OutdatedReason::Excluded)
        }
    }
}

/// The lines `NAME=VALUE` that systemd prints for a unit.
struct UnitProperties(String);

impl UnitProperties {
    fn observe(host: &dyn Observe, unit: &str) -> Result<Self, HostError> {
        let answer = host.query(Query::ServiceRestart(unit))?;
        if answer.success {
            return Ok(Self(answer.stdout));
        }
        let (command, stderr) = (format!("systemctl show {unit}"), answer.stderr.trim().into());
        Err(HostError::Failed { command, status: answer.status, stderr })
    }

    fn value(&self, name: &str) -> &str {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).unwrap_or_default()
    }

    fn has(&self, name: &str, value: &str) -> bool {
        self.value(name) == value
    }

    /// Whether a restart ends all processes of the unit, and not only the main one.
    fn stops_all(&self) -> bool {
        !matches!(self.value("KillMode"), "process" | "none")
    }

    /// systemd quotes a name that has a backslash.
    fn dependents(&self) -> Vec<String> {
        let names = DEPENDENTS.into_iter().flat_map(|name| self.value(name).split_whitespace());
        names.map(|name| name.trim_matches('"').replace(r"\\", r"\")).collect()
    }
}

#[cfg(test)]
mod tests;
