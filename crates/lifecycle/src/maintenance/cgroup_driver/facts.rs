//! The state of the node and the cluster before a migration, and the checks for what would make it fail halfway.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::Timeouts;
use cluster::artifacts::kubelet_flags::KubeletFlags;
use cluster::artifacts::layout::{KUBELET_CONFIG, KUBELET_FLAGS_ENV};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Connection, Deadline, ObjectPath, Poll};
use cri::{CgroupDriver, Limits, Runtime};
use host::Observe;
use host::service::Query;
use kubeadm::Context;
use kubeadm::actions::kubelet::fields::with_fields;
use kubeadm::actions::node::driver_elsewhere::{Elsewhere, IntendedDriver};
use kubeadm::actions::node::known_runtime::KnownRuntime;
use kubeadm::context::event::Notice;
use kubeadm::context::event::node::NodeNotice;
use kubeadm::observed::administrator_flags::{self, Given};
use kubeadm::observed::kubelet_service::KubeletService;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::this_node;
use kubeadm::plan::{Fold, Record, RunState, Touch};
use serde_json::Value;

use super::{CONFIG_MAP, MigrateRequest, PHASE};
use crate::node::NodeError;

const FIELD: &str = "cgroupDriver";
/// The kubelet's flags for the cgroup driver and for its drop-in directory.
const FLAG: &str = "cgroup-driver";
const DROP_INS: &str = "config-dir";

pub(super) struct Facts {
    pub node: String,
    pub cri_socket: String,
    /// The change to the runtime's configuration; `None` if the runtime already uses the driver.
    pub runtime: Option<(&'static KnownRuntime, Edited)>,
    /// The change to the kubelet's configuration file, if one is needed.
    pub kubelet: Option<Edited>,
    /// The change to the cluster-wide kubelet configuration, if one is needed.
    pub cluster: Option<Edited>,
    pub kubelet_runs: bool,
    /// An interrupted run has already drained the node and stopped the kubelet.
    pub is_resumed: bool,
    pub has_control_plane: bool,
    pub settings: KubeletSettings,
}

/// The text of a configuration before and after the migration.
pub(super) struct Edited {
    pub former: String,
    pub wanted: String,
}

impl Facts {
    pub fn is_settled(&self) -> bool {
        self.runtime.is_none() && self.kubelet.is_none() && !self.is_resumed
    }
}

/// Gathers everything that the migration needs, so that no problem first appears while the node is down.
pub(super) async fn observe(
    context: Context<'_>,
    request: &MigrateRequest,
    kubeconfig: &Path,
) -> Result<Facts, NodeError> {
    let (host, driver) = (context.host, request.driver);
    let config = host.read_text(Path::new(KUBELET_CONFIG))?;
    let config = config.ok_or_else(|| NodeError::NoNode { path: KUBELET_CONFIG.into() })?;
    KubeletService::observe(host).require_config()?;
    refuse_flags(host, driver)?;
    refuse_drop_ins(host, driver)?;
    let settings = KubeletSettings::observe(host);
    let cri_socket = settings.cri_socket(host);
    let kubelet_runs = match host.service_manager() {
        None => true,
        Some(_) => host.query(Query::ServiceActive("kubelet"))?.success,
    };
    let is_resumed =
        !kubelet_runs && has_stopped_kubelet(&Record::of(context.state_directory, PHASE).load(host)?);
    let has_control_plane = this_node::has_control_plane(host);
    let api_server_timeout =
        if is_resumed { Duration::ZERO } else { Timeouts::default().control_plane_component_health_check };
    let cluster =
        match cluster_config(context, kubeconfig, driver, has_control_plane, api_server_timeout).await {
            // The remaining steps of an interrupted run need no API server, and that run may have stopped the only one.
            Err(NodeError::Api { .. }) if is_resumed => None,
            cluster => cluster?,
        };
    Ok(Facts {
        node: this_node::name(context).await,
        runtime: runtime_config(host, &cri_socket, driver).await?,
        kubelet: with_driver(KUBELET_CONFIG, &config, driver)?,
        cluster,
        cri_socket,
        kubelet_runs,
        is_resumed,
        has_control_plane,
        settings,
    })
}

/// Whether an unfinished run has stopped the kubelet.
pub(super) fn has_stopped_kubelet(earlier: &Fold) -> bool {
    earlier.state == RunState::Unfinished && earlier.touched.contains(&Touch::new("stop", "kubelet"))
}

/// Refuses a `--cgroup-driver` flag with another value, because the flag overrides the configuration file.
fn refuse_flags(host: &dyn Observe, driver: CgroupDriver) -> Result<(), NodeError> {
    let path = Path::new(KUBELET_FLAGS_ENV);
    let told = KubeletFlags::parse(&host.read_lossy(path)?.unwrap_or_default());
    let told = told.and_then(|flags| Some(Given { path: path.into(), value: flags.value(FLAG)?.to_owned() }));
    match administrator_flags::given(host, FLAG)?.or(told) {
        Some(Given { path, value }) if value != driver.name() => Err(NodeError::Flag { path, value }),
        _ => Ok(()),
    }
}

/// Refuses a drop-in file that sets another driver, because drop-ins override the configuration file.
fn refuse_drop_ins(host: &dyn Observe, driver: CgroupDriver) -> Result<(), NodeError> {
    let Some(directory) = administrator_flags::given(host, DROP_INS)? else { return Ok(()) };
    let directory = Path::new(&directory.value);
    let names = host.list(directory)?.unwrap_or_default();
    let mut paths: Vec<PathBuf> = names.iter().map(|name| directory.join(name)).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "conf"));
    paths.sort();
    for path in paths.into_iter().rev() {
        let document = yaml::parse(&host.read_lossy(&path)?.unwrap_or_default()).ok();
        let value = document.as_ref().and_then(|it| it.root.at(FIELD)?.as_str());
        if let Some(value) = value {
            let reason = format!("{} sets {FIELD}: {value}", path.display());
            let help = format!("remove the field from {}", path.display());
            let overridden = || NodeError::DriverElsewhere { program: "the kubelet".into(), reason, help };
            return if value == driver.name() { Ok(()) } else { Err(overridden()) };
        }
    }
    Ok(())
}

/// Returns the change to the runtime's configuration, or `None` if the runtime already uses the driver.
async fn runtime_config(
    host: &dyn Observe,
    cri_socket: &str,
    driver: CgroupDriver,
) -> Result<Option<(&'static KnownRuntime, Edited)>, NodeError> {
    let runtime = Runtime::connect(cri_socket, Limits::default()).await?;
    let used = runtime.runtime_config().await?.and_then(|config| config.cgroup_driver);
    if used == Some(driver) {
        return Ok(None);
    }
    let cri::Version { name, version, .. } = runtime.version().await?;
    let Some(known) = KnownRuntime::find(&name) else { return Err(NodeError::UnknownRuntime { name }) };
    let unfit = |reason| NodeError::RuntimeConfig { path: known.config, reason };
    let former = host.read_text(Path::new(known.config))?.unwrap_or_default();
    let wanted = (known.with_driver)(&former, driver).map_err(unfit)?;
    if let Some(found) =
        (known.overridden)(host, &IntendedDriver { config: &wanted, driver, version: &version })?
    {
        let Elsewhere { reason, help } = found;
        return Err(NodeError::DriverElsewhere { program: name, reason, help });
    }
    // If the runtime is too old to report its driver, its configuration file decides.
    Ok((used.is_some() || wanted != former).then_some((known, Edited { former, wanted })))
}

/// Returns the change to ConfigMap `kubelet-config`, or `None` if it already names the driver. Fails on a worker node
/// if a change is needed, because a worker may only read the ConfigMap.
async fn cluster_config(
    context: Context<'_>,
    kubeconfig: &Path,
    driver: CgroupDriver,
    has_control_plane: bool,
    api_server_timeout: Duration,
) -> Result<Option<Edited>, NodeError> {
    let client = Client::open(context.host, kubeconfig, &Connection::default()).await?;
    let path = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM).map_err(ApiError::from);
    let found = match path {
        Ok(path) => get_with_retry(context, &client, &path.named(CONFIG_MAP), api_server_timeout).await,
        Err(e) => Err(e),
    };
    let found = found.map_err(|source| {
        let context = format!("cannot read the cluster's kubelet configuration, ConfigMap {CONFIG_MAP}");
        NodeError::Api { context, source }
    })?;
    let stored = found.pointer("/data/kubelet").and_then(|text| text.as_str()).unwrap_or_default();
    let wanted = with_driver("ConfigMap kubelet-config", stored, driver)?;
    if wanted.is_some() && !has_control_plane {
        let configured =
            yaml::parse(stored).ok().and_then(|it| Some(it.root.at(FIELD)?.as_str()?.to_owned()));
        let configured = configured.unwrap_or_else(|| CgroupDriver::Cgroupfs.name().to_owned());
        return Err(NodeError::ClusterFirst { configured, wanted: driver.name() });
    }
    Ok(wanted)
}

/// Reads an object, and retries while the API server is unreachable: an interrupted run may have just stopped it.
async fn get_with_retry(
    context: Context<'_>,
    client: &Client,
    path: &ObjectPath,
    api_server_timeout: Duration,
) -> Result<Value, ApiError> {
    let deadline = Deadline::after(api_server_timeout);
    let mut poll = Poll::shared();
    let mut told = false;
    loop {
        match client.get(path).await {
            Err(ApiError::Unreachable { .. }) if poll.pause(deadline).await => {
                if !told {
                    context.tell(Notice::from(NodeNotice::WaitingForApiServer(deadline.limit())).into());
                    told = true;
                }
            }
            settled => return settled,
        }
    }
}

/// Returns the change to a KubeletConfiguration, or `None` if it already names the driver.
fn with_driver(path: &str, config: &str, driver: CgroupDriver) -> Result<Option<Edited>, NodeError> {
    let wanted = with_fields(config, &[(FIELD, driver.name().into())])
        .map_err(|e| NodeError::KubeletConfig { path: path.to_owned(), reason: e.to_string() })?;
    Ok(wanted.map(|wanted| Edited { former: config.to_owned(), wanted }))
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn only_a_run_that_has_emptied_the_node_is_resumed() {
        let check = |lines: &[&str], expected: bool| {
            let mut host = FakeHost::ready();
            host.file(
                &format!("/records/{PHASE}.jsonl"),
                lines.iter().map(|line| format!("{line}\n")).collect::<String>(),
            );
            let fold = Record::of(Path::new("/"), PHASE).load(&host).unwrap();
            assert_eq!(has_stopped_kubelet(&fold), expected, "{lines:?}");
        };
        let begin = r#"{"entry":"begin","time":"","pid":1,"program":"","intent":{}}"#;
        let stop = r#"{"entry":"change","step":"change","verb":"stop","target":"kubelet"}"#;
        check(&[], false);
        check(&[begin], false);
        check(&[begin, stop], true);
        check(&[begin, stop, r#"{"entry":"end"}"#], false);
    }

    #[test]
    fn only_the_driver_changes_in_a_configuration() {
        let check = |config: &str, driver, expected: Option<&str>| {
            assert_eq!(
                with_driver("it", config, driver).unwrap().map(|it| it.wanted).as_deref(),
                expected,
                "{config}"
            );
        };
        let old = "a: 1\ncgroupDriver: cgroupfs\nz: [x]\n";
        check(old, CgroupDriver::Systemd, Some("a: 1\ncgroupDriver: systemd\nz:\n- x\n"));
        check(old, CgroupDriver::Cgroupfs, None);
        check("a: 1\n", CgroupDriver::Systemd, Some("a: 1\ncgroupDriver: systemd\n"));
        assert!(with_driver("it", "a: [", CgroupDriver::Systemd).is_err());
    }

    #[test]
    fn a_flag_that_says_otherwise_is_refused_where_it_stands() {
        let check = |content: &str, expected: Option<&str>| {
            let mut host = FakeHost::ready();
            host.file("/etc/default/kubelet", content);
            let refused = refuse_flags(&host, CgroupDriver::Systemd).err().map(|e| e.to_string());
            let expected = expected.map(|value| {
                format!("/etc/default/kubelet starts the kubelet with --cgroup-driver={value}, which overrides its configuration")
            });
            assert_eq!(refused, expected, "{content}");
        };
        check("KUBELET_EXTRA_ARGS=\"--v=2 --cgroup-driver=cgroupfs\"\n", Some("cgroupfs"));
        check("KUBELET_EXTRA_ARGS=--cgroup-driver=systemd\n", None);
        check("# --cgroup-driver=cgroupfs\n", None);
    }

    #[test]
    fn the_last_drop_in_of_the_kubelet_counts() {
        let check = |names: &[(&str, &str)], is_refused: bool| {
            let mut host = FakeHost::ready();
            host.file("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--config-dir=/etc/kubelet.d\n");
            for (name, driver) in names {
                host.file(&format!("/etc/kubelet.d/{name}"), format!("cgroupDriver: {driver}\n"));
            }
            assert_eq!(refuse_drop_ins(&host, CgroupDriver::Systemd).is_err(), is_refused, "{names:?}");
        };
        check(&[], false);
        check(&[("10.conf", "cgroupfs")], true);
        check(&[("10.conf", "cgroupfs"), ("20.conf", "systemd")], false);
        check(&[("10.conf", "systemd"), ("20.yaml", "cgroupfs")], false);
    }
}
