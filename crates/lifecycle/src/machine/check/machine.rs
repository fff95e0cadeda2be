//! The machine itself: its distribution, size, name and clock, and where programs can be installed.

use std::path::Path;

use cluster::api::dns_name::is_valid_subdomain;
use host::service::Query;
use host::{HostError, Observe};
use kubeadm::observed::distribution::Family;
use kubeadm::preflight::Check;
use kubeadm::preflight::checks;

use super::{CheckResult, Fact, HostReadiness, Look, Remark};
use crate::machine::prepare::facts::identity;

pub(super) fn facts(look: &Look<'_>) -> Result<Vec<Fact>, HostError> {
    let host = look.host;
    let found = host.facts()?;
    let is_read_only = host.is_read_only(Path::new("/usr"))?;
    let size = if look.is_worker { Vec::new() } else { checks::size() };
    let (processors, memory): (Vec<_>, Vec<_>) =
        size.into_iter().partition(|check| matches!(check, Check::Processors { .. }));
    Ok(vec![
        Fact::new("user", CheckResult::Number(found.uid.into())).with(look.find(&checks::root())),
        distribution(look),
        Fact::new("usr", CheckResult::Text(if is_read_only { "read-only" } else { "writable" }.into())),
        Fact::new("cpus", CheckResult::Number(found.processors as u64)).with(look.find(&processors)),
        Fact::new("memory", CheckResult::Bytes(found.memory)).with(look.find(&memory)),
        host_name(look, &found.host_name),
        Fact::new("unique-values", CheckResult::List(identity(host))),
        clock(host),
    ])
}

fn distribution(look: &Look<'_>) -> Fact {
    let found = Fact::new("distribution", CheckResult::Text(look.distribution.name.clone()));
    found.with((look.distribution.family == Family::Unknown).then(|| {
        Remark::new(HostReadiness::Note, "this distribution is unknown, so its packages cannot be installed")
            .fixed_by("install the programs from a bundle: kubewright node prepare --bundle FILE")
    }))
}

/// Checks the host name, which in lower case becomes the node name.
fn host_name(look: &Look<'_>, name: &str) -> Fact {
    let node_name = name.trim().to_lowercase();
    let help = "choose another name: hostnamectl set-hostname NAME";
    let remarks = if !is_valid_subdomain(&node_name) {
        vec![
            Remark::new(HostReadiness::Fix, format!("{name:?} is not valid as the name of a node"))
                .fixed_by(help),
        ]
    } else if matches!(node_name.as_str(), "localhost" | "localhost.localdomain") {
        vec![Remark::new(HostReadiness::Fix, "other machines have the same name").fixed_by(help)]
    } else {
        look.find(&[Check::Hostname { node_name }])
    };
    Fact::new("host-name", CheckResult::Text(name.trim().to_owned())).with(remarks)
}

/// Checks time synchronization. A machine whose clock is behind rejects newly signed certificates as not yet valid.
pub(super) fn clock(host: &dyn Observe) -> Fact {
    let answer = host.query(Query::ClockSynchronized);
    let said = answer.ok().filter(|answer| answer.success).map(|answer| answer.stdout.trim().to_owned());
    let (found, remark) = match said.as_deref() {
        Some("yes") => (CheckResult::Text("synchronized".into()), None),
        Some("no") => {
            let remark = Remark::new(HostReadiness::Note, "NTP is not active, so the clock may drift")
                .fixed_by("install chrony or turn on systemd-timesyncd: timedatectl set-ntp true");
            (CheckResult::Text("not synchronized".into()), Some(remark))
        }
        _ => (CheckResult::Unknown, None),
    };
    Fact::new("clock", found).with(remark)
}
