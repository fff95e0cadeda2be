//! The kubelet arguments that a cluster file sets for this node. Arguments that the file has never named are kept.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use cluster::api::internal::Timeouts;
use cluster::artifacts::layout::{KUBELET_FLAGS_ENV, KUBELET_KUBECONFIG};
use host::files::FileSpec;
use host::{Host, HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::act::Executor;
use kubeadm::actions::certificates::key_forge::KeyForge;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::error::ChangeError;
use kubeadm::actions::kubelet::change::KubeletChange;
use kubeadm::actions::kubelet::new_settings::NewSettings;
use kubeadm::actions::node::settled_notes;
use kubeadm::change::Change;
use kubeadm::config::remembered::NODE_MEMORY;
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::plan::{Plan, RunError, Step, run as carry_out};
use kubeadm::secrets::{self, Cover, HIDDEN};
use kubeadm::situation::{Operation, Permit};
use pki::KeyAlgorithm;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Altered;
use super::flags::{FlagsFile, is_same, written};
use super::memory::Memory;
use crate::node::NodeError;
use kubeadm::observed::node_address::default_address;

/// The values of arguments, by their names without dashes.
pub type Arguments = BTreeMap<String, Vec<String>>;

pub const NODE_IP: &str = "node-ip";
const RUNTIME: &str = "container-runtime-endpoint";
const LABELS: &str = "node-labels";
/// Changing these arguments would make the kubelet a different node, or lose its Pods or its certificate.
const FIXED: [&str; 7] =
    ["cert-dir", "cgroup-driver", RUNTIME, "hostname-override", NODE_IP, "provider-id", "root-dir"];
const PHASE: &str = "kubelet-arguments";

/// Returns the differing arguments: first those that can be changed, then those that cannot. `former` holds the names
/// that the cluster file had earlier.
pub(super) fn compare(
    host: &dyn Observe,
    former: &BTreeSet<String>,
    wanted: &Arguments,
) -> Result<(Vec<Altered>, Vec<Altered>), HostError> {
    let (file, wanted) = (read(host)?, as_written(wanted));
    let differing = values(former, &wanted).filter_map(|(name, to)| {
        let from = if to.is_empty() { file.values(name) } else { in_force(host, &file, name) };
        (from != to).then(|| Altered { name: name.clone(), from: shown(name, &from), to: shown(name, &to) })
    });
    Ok(differing.partition(|altered| !is_fixed(&altered.name)))
}

/// Returns the names that the cluster file manages: its current arguments, and former ones that still have to be
/// removed.
pub(super) fn of_file(
    host: &dyn Observe,
    former: &BTreeSet<String>,
    wanted: &Arguments,
) -> Result<BTreeSet<String>, HostError> {
    let file = read(host)?;
    let left = former.iter().filter(|name| !is_fixed(name) && !file.values(name).is_empty());
    Ok(wanted.keys().chain(left).cloned().collect())
}

/// Whether the kubelet has not yet started successfully with its new arguments.
pub(super) fn awaits_restart(host: &dyn Observe) -> bool {
    host.exists(&backup())
}

/// Restarts the kubelet with these arguments, and restores the previous ones if it fails to start. Containers keep
/// running.
pub async fn set_arguments(context: Context<'_>, wanted: &Arguments) -> Result<(), NodeError> {
    restart_with(context, &as_written(wanted)).await
}

/// The kubelet's arguments before a change. They may contain secrets.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerArguments {
    /// The arguments that may change, as they are written. One that is not set has no values.
    values: Arguments,
    /// The names of the arguments that come from the cluster file.
    of_file: BTreeSet<String>,
}

impl FormerArguments {
    /// Reads what [`set_arguments`] would replace.
    pub(super) fn observe(host: &dyn Observe, wanted: &Arguments) -> Result<Self, NodeError> {
        let of_file = Memory::load(host)?.arguments;
        // The backup of an interrupted run has the last arguments that are known to work.
        let file = match host.read_text(&backup())? {
            Some(text) => FlagsFile::parse(&text),
            None => read_to_edit(host)?,
        };
        let names = wanted.keys().chain(&of_file);
        Ok(Self { values: names.map(|name| (name.clone(), file.values(name))).collect(), of_file })
    }

    /// Restarts the kubelet with these arguments, unless it has them.
    pub(super) async fn restore(self, context: Context<'_>) -> Result<(), NodeError> {
        let (host, file) = (context.host, read(context.host)?);
        if awaits_restart(host) || self.values.iter().any(|(name, values)| file.values(name) != *values) {
            restart_with(context, &self.values).await?;
        }
        Memory { arguments: self.of_file, ..Memory::load(host)? }.save(host)
    }
}

/// Like [`set_arguments`], for values that [`as_written`] has formatted.
async fn restart_with(context: Context<'_>, wanted: &Arguments) -> Result<(), NodeError> {
    let host = context.host;
    KubeletService::observe(host).require_flags()?;
    let _permit = Permit::on_host(context, Operation::KubeletArguments)?;
    let mut memory = Memory::load(host)?;
    memory.arguments.extend(wanted.keys().cloned());
    memory.save(host)?;
    let mut file = read_to_edit(host)?;
    // The backup of an interrupted run has the last arguments that are known to work.
    if !awaits_restart(host) {
        host.write_file(&FileSpec::new(&backup(), 0o600, file.render().as_bytes()))?;
    }
    for (name, values) in values(&memory.arguments, wanted).filter(|(name, _)| !is_fixed(name)) {
        if file.values(name) != values {
            file.set(name, &values);
        }
    }
    write(host, &file)?;
    let restarted = restart(context).await;
    if let Ok(()) | Err(RunError::Step { source: ChangeError::KubeletSettings { .. }, .. }) = &restarted {
        host.remove_file(&backup())?;
        memory.arguments = of_file(host, &memory.arguments, wanted)?;
        memory.save(host)?;
    }
    restarted.map_err(|error| match error {
        RunError::Step { source: ChangeError::KubeletSettings { reason }, .. } => {
            NodeError::KubeletArguments { reason }
        }
        other => other.into(),
    })
}

/// Updates the kubelet's `--node-labels`; `None` removes a label. This is needed because the kubelet reapplies some
/// labels, such as the zone, at each start.
pub fn follow_labels(
    context: Context<'_>,
    changed: &BTreeMap<String, Option<String>>,
) -> Result<(), NodeError> {
    let present = read(context.host)?.values(LABELS).join(",");
    let follow = |label: &str| {
        let name = label.split('=').next().unwrap_or_default();
        match changed.get(name) {
            Some(value) => value.as_ref().map(|value| format!("{name}={}", written(value))),
            None => Some(label.to_owned()),
        }
    };
    let labels = present.split(',').filter_map(follow).collect::<Vec<_>>().join(",");
    if labels != present {
        let mut file = read_to_edit(context.host)?;
        file.set(LABELS, Some(labels).filter(|labels| !labels.is_empty()).as_slice());
        write(context.host, &file)?;
    }
    Ok(())
}

/// The text of `kubeadm-flags.env`, with this value for an argument.
pub(crate) fn flags_with(host: &dyn Observe, name: &str, value: &str) -> Result<String, HostError> {
    let mut file = read_to_edit(host)?;
    file.set(name, &[written(value)]);
    Ok(file.render())
}

/// Sets an argument of the kubelet, for its next start. It is not reported as drift.
pub(crate) fn set_argument(context: Context<'_>, name: &str, value: &str) -> Result<(), HostError> {
    let with_value = |mut file: FlagsFile| {
        file.set(name, &[written(value)]);
        file
    };
    write(context.host, &with_value(read_to_edit(context.host)?))?;
    settled_notes::follow(context, KUBELET_FLAGS_ENV, |text| {
        Some(with_value(FlagsFile::parse(text)).render())
    })
}

/// Returns every current or former argument of the cluster file, with the values to write.
fn values<'a>(
    former: &'a BTreeSet<String>,
    wanted: &'a Arguments,
) -> impl Iterator<Item = (&'a String, Vec<String>)> {
    let deleted = former.iter().filter(|name| !wanted.keys().any(|other| is_same(name, other)));
    let named = wanted.iter().map(|(name, values)| (name, values.clone()));
    named.chain(deleted.map(|name| (name, Vec::new())))
}

fn as_written(arguments: &Arguments) -> Arguments {
    let format = |values: &[String]| values.iter().map(|value| written(value)).collect();
    arguments.iter().map(|(name, values)| (name.clone(), format(values))).collect()
}

/// Returns the values that the kubelet uses, even if no argument sets them.
fn in_force(host: &dyn Observe, file: &FlagsFile, name: &str) -> Vec<String> {
    let given = file.values(name);
    match (name, given.last()) {
        // A dual-stack node has one address per IP family. Only the first is compared.
        (NODE_IP, Some(list)) => {
            let first = list.split(',').next().unwrap_or_default();
            vec![first.parse::<IpAddr>().map_or_else(|_| first.to_owned(), |address| address.to_string())]
        }
        (NODE_IP, None) => default_address(host).iter().map(ToString::to_string).collect(),
        // Upgrades move this argument into the configuration.
        (RUNTIME, None) => KubeletSettings::observe(host).runtime.into_iter().collect(),
        _ => given,
    }
}

fn is_fixed(name: &str) -> bool {
    FIXED.iter().any(|fixed| is_same(fixed, name))
}

/// Formats values for display in a plan, with secrets masked.
fn shown(name: &str, values: &[String]) -> Option<String> {
    let document = json!({ "apiServer": { "extraArgs": [{ "name": name, "value": values.join(" ") }] } });
    let covered = secrets::object("ClusterConfiguration", &document, Cover::Fingerprint);
    let value = covered.pointer("/apiServer/extraArgs/0/value").and_then(Value::as_str);
    (!values.is_empty()).then(|| secrets::for_readers(value.unwrap_or(HIDDEN)))
}

pub(super) async fn restart(context: Context<'_>) -> Result<(), RunError<ChangeError>> {
    let (settings, timeouts) = (KubeletSettings::observe(context.host), Timeouts::default());
    let socket = settings.cri_socket(context.host);
    let prove = KubeletChange::Prove(NewSettings {
        address: settings.health_address,
        port: settings.health_port,
        limit: timeouts.kubelet_health_check,
        former: former_settings(),
    });
    let plan = Plan { operation: PHASE, steps: vec![Step::one(PHASE, PHASE, Change::Kubelet(prove))] };
    let api = ApiAccess::new(KUBELET_KUBECONFIG.into(), None, timeouts.kubernetes_api_call);
    let mut executor = Executor::new(context, KeyForge::on_demand(KeyAlgorithm::default()), api, socket);
    carry_out(&mut executor, &plan, None).await
}

/// The path for a backup of the kubelet's configuration. The configuration does not change here, so only the backup of
/// the arguments next to this path exists.
fn former_settings() -> PathBuf {
    Path::new(NODE_MEMORY).join("config.yaml")
}

fn backup() -> PathBuf {
    NewSettings::flags_beside(&former_settings())
}

fn read(host: &dyn Observe) -> Result<FlagsFile, HostError> {
    Ok(FlagsFile::parse(&host.read_lossy(Path::new(KUBELET_FLAGS_ENV))?.unwrap_or_default()))
}

/// Like [`read`], but refuses bytes that [`write()`] would replace.
fn read_to_edit(host: &dyn Observe) -> Result<FlagsFile, HostError> {
    Ok(FlagsFile::parse(&host.read_text(Path::new(KUBELET_FLAGS_ENV))?.unwrap_or_default()))
}

fn write(host: &dyn Host, file: &FlagsFile) -> Result<(), HostError> {
    let path = Path::new(KUBELET_FLAGS_ENV);
    let mode = host.info(path)?.map_or(0o644, |info| info.mode);
    host.write_file(&FileSpec::new(path, mode, file.render().as_bytes()))
}
