//! Optional steps around a node upgrade: draining the node, and replacing its binaries.
//!
//! With kubeadm, administrators do this by hand: see "Upgrading Linux nodes" in the Kubernetes documentation.

mod packages;
mod windows;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bundle::ROOT;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::static_pod::Component;
use cri::{Limits, Runtime};
use host::HostError;
use host::facts::architecture;
use host::service::ServiceAction;

pub(super) use windows::revive_runtime;

use super::error::UpgradeError;

use crate::actions::bundled::error::PrepareError;
use crate::actions::bundled::layout::ForeignKubelet;
use crate::actions::bundled::{BundleRelease, Bundled, KUBELET, Package, Pin, Presence, is_upgraded};
use crate::actions::components::change::ComponentChange;
use crate::actions::components::disruption::Outage;
use crate::actions::components::static_pod_host::StaticPodHost;
use crate::actions::host::change::HostChange;
use crate::actions::kubelet::change::KubeletChange;
use crate::actions::kubelet::former_kubelet::FormerKubelet;
use crate::actions::kubelet::service;
use crate::actions::node::change::NodeChange;
use crate::actions::node::drain::{Drain, Losses, reopen_after};
use crate::actions::node::known_runtime::{CONTAINERD, KnownRuntime};
use crate::actions::node::runtime_restart::RestartRuntime;
use crate::change::Change;
use crate::config::release_choice::kubelet_version;
use crate::observed::kubelet_settings::KubeletSettings;
use crate::observed::this_node;
use crate::plan::{Fold, Step};
use crate::situation::administrator;
use crate::{Context, Event};

/// The phase that these steps belong to.
const PHASE: &str = "kubelet-config";
/// Why the node is cordoned.
const CORDON_REASON: &str = "upgrade";
/// The step during which the kubelet does not run.
const STANDSTILL: &str = "kubelet-config/programs";
/// The step in which the control plane restarts for a new kubelet.
const HAND_OVER: &str = "kubelet-config/control-plane";

/// The optional steps that the user requested.
#[derive(Clone, Debug, Default)]
pub struct Care {
    /// Drain the node first. The values are the data that may be lost, and the timeout.
    pub drain: Option<(Losses, Duration)>,
    /// The bundle with the binaries and images of the new version, and its expected digest.
    pub bundle: Option<(PathBuf, Pin)>,
    /// Upgrade the node's Kubernetes packages.
    pub packages: bool,
}

/// Where the binaries of the new version come from.
pub(super) enum Programs<'a> {
    Bundle(&'a Arc<Package>),
    /// The node's package manager installs this version.
    Packages(KubernetesVersion),
}

impl Care {
    /// Opens and verifies the bundle, so that a bad one stops the upgrade before any change.
    pub(super) fn open(
        &self,
        context: Context<'_>,
        version: &str,
    ) -> Result<Option<Arc<Package>>, PrepareError> {
        let open = |(path, pin): &(PathBuf, Pin)| {
            Package::open(context, path, pin, architecture(), BundleRelease::ReleaseOf(version))
        };
        Ok(self.bundle.as_ref().map(open).transpose()?.map(Arc::new))
    }

    /// The command line that resumes an interrupted upgrade. It pins the bundle's digest, because it runs unattended.
    pub(super) fn words(&self, words: &[String], package: Option<&Arc<Package>>) -> Vec<String> {
        let pinned = match (&self.bundle, package) {
            (Some((_, Pin::Unpinned)), Some(package)) => {
                Some(format!("--digest={}", package.verified().digest))
            }
            _ => None,
        };
        words.iter().cloned().chain(pinned).collect()
    }
}

/// The planned steps for [`Care`].
#[derive(Clone, Debug, Default)]
pub(super) struct Around {
    /// The download of packages, which comes before all changes.
    pub download: Option<Step<Change>>,
    /// The drain, which runs before the kubelet is changed.
    pub drain: Option<Step<Change>>,
    /// The new kubelet, if it comes together with the new control plane.
    pub kubelet: Option<(Bundled, FormerKubelet)>,
    /// The steps at the end of the upgrade.
    pub after: Vec<Step<Change>>,
}

/// This node's control plane.
pub(super) struct ControlPlaneHost<'a> {
    pub pods: StaticPodHost,
    /// The version that it gets.
    pub version: &'a str,
    /// Whether the node has no other Pods that a new kubelet would restart.
    pub is_drained: bool,
}

/// Plans the optional steps. `limit` is the timeout for the kubelet's health check.
/// `resumed` is the record of the interrupted run that this one continues.
pub(super) async fn plan(
    context: Context<'_>,
    drain: Option<(Losses, Duration)>,
    source: Option<Programs<'_>>,
    limit: Duration,
    control_plane: Option<ControlPlaneHost<'_>>,
    resumed: Option<&Fold>,
) -> Result<Around, UpgradeError> {
    let step = |name: &str, changes| Step { id: format!("{PHASE}/{name}"), phase: PHASE, changes };
    let node = this_node::name(context).await;
    let drain = drain.map(|(losses, limit)| {
        let drain = Drain { node: node.clone(), reason: Some(CORDON_REASON), losses, limit };
        step("drain", vec![Change::Node(NodeChange::Drain(drain))])
    });
    let upgrade = match &source {
        Some(Programs::Packages(version)) => packages::upgrade(context.host, version, resumed)?,
        _ => None,
    };
    let programs = match (&source, context.host.windows()) {
        (Some(Programs::Bundle(package)), Some(system)) => {
            windows::programs(context.host, system, package, limit)?
        }
        (Some(Programs::Bundle(package)), None) => programs(context, package, limit).await?,
        _ if upgrade.is_some() => {
            let stop = Change::Kubelet(KubeletChange::Service(ServiceAction::Stop));
            [stop].into_iter().chain(start_kubelet(KubeletSettings::observe(context.host), limit)).collect()
        }
        _ => Vec::new(),
    };
    let is_replaced = !programs.is_empty();
    let mut after = Vec::new();
    if is_replaced {
        after.push(Step { id: STANDSTILL.into(), phase: PHASE, changes: programs });
    }
    let changes_release = || match (&source, kubelet_version(context.host)) {
        (Some(Programs::Bundle(package)), Some(present)) => !package.is_for(&present),
        (Some(Programs::Packages(version)), Some(present)) => {
            present.minor != version.minor || packages::runs_replaced_kubelet(context.host)
        }
        (source, _) => source.is_some(),
    };
    let former = control_plane
        .as_ref()
        .map(|it| FormerKubelet::locate(context.host, it.version))
        .transpose()?
        .flatten();
    let is_former_kept = former.as_ref().map_or(Ok(false), |former| former.is_kept(context.host))?;
    let mut kubelet = None;
    if let Some(ControlPlaneHost { pods, is_drained, .. }) = control_plane.filter(|_| {
        (is_replaced && changes_release()) || is_former_kept || resumed.is_some_and(owes_hand_over)
    }) {
        kubelet =
            after.first().filter(|_| is_drained).and_then(|it| new_kubelet(&it.changes)).zip(former.clone());
        let starts_kubelet =
            |it: &Change| matches!(it, Change::Kubelet(KubeletChange::Service(ServiceAction::Start)));
        if let Some(Step { changes, .. }) = after.first_mut()
            && let Some(place) = changes.iter().position(starts_kubelet)
        {
            changes.insert(place, Change::Component(ComponentChange::RelieveApiServer(pods.clone())));
        }
        // The new kubelet stops every static Pod. The etcd for events has a check of its own, which the user can override.
        let outage = Outage::of(&Component::ALL).with_overrides(EtcdOverrides::default());
        after.insert(0, step("turn", vec![Change::Component(ComponentChange::BeginDisruption(outage))]));
        let mut changes = Vec::from(
            [ComponentChange::HandOver(pods), ComponentChange::EndDisruption].map(Change::Component),
        );
        changes.extend(former.map(|former| Change::Host(HostChange::RemoveFile { path: former.copy })));
        after.push(Step { id: HAND_OVER.into(), phase: PHASE, changes });
    }
    // The package manager may wait for its lock longer than a turn lasts, and the running kubelet stays as it is meanwhile.
    let install = upgrade.as_ref().map(|it| step("packages", it.changes().map(Change::Host).collect()));
    after.splice(..0, install);
    let download = upgrade.map(|it| Step {
        id: "preflight/packages".into(),
        phase: "preflight",
        changes: vec![Change::Host(HostChange::DownloadPackages(it))],
    });
    if is_replaced || drain.is_some() {
        after.push(step("ready", vec![Change::Node(NodeChange::Ready { node: node.clone(), limit })]));
    }
    if drain.is_some() {
        after.push(step("open", vec![Change::Node(NodeChange::Reopen { node })]));
    }
    Ok(Around { download, drain, kubelet, after })
}

/// The kubelet that these changes install, unless they first have to tell the package manager.
fn new_kubelet(changes: &[Change]) -> Option<Bundled> {
    let is_diverted = changes.iter().any(|change| matches!(change, Change::Host(HostChange::Divert { .. })));
    changes.iter().filter(|_| !is_diverted).find_map(|change| match change {
        Change::Host(HostChange::Bundled(it)) if it.entry.path.strip_prefix(ROOT) == Some(KUBELET) => {
            Some(it.clone())
        }
        _ => None,
    })
}

/// Whether an interrupted run has replaced the kubelet, but has not seen the control plane return. The release of the old kubelet
/// is unknown by then.
fn owes_hand_over(run: &Fold) -> bool {
    let is_kubelet = |entry: &str| entry.ends_with("/bin/kubelet");
    run.touched.iter().any(|touch| is_kubelet(&touch.target))
        && !run.done.iter().any(|step| step == HAND_OVER)
}

/// Uncordons the node after an upgrade that has drained it, and has left the former version running. A failure is a warning.
pub(super) async fn undo_drain(context: Context<'_>) {
    let node = this_node::name(context).await;
    let reopened = match administrator(context.host, None).await {
        Some(client) => reopen_after(&client, &node, CORDON_REASON).await.is_ok(),
        None => false,
    };
    if !reopened {
        context
            .tell(Event::warning(format!("this node may still be cordoned; run: kubectl uncordon {node}")));
    }
}

/// Starts the kubelet again if the step that stopped it has failed. The node then runs with the binaries that it has so
/// far, and its Pods are not evicted.
pub(super) fn start_kubelet_after(context: Context<'_>, failed: &str) {
    if failed == STANDSTILL {
        let started = service::perform(context.host, ServiceAction::Start, context.called_as);
        started.into_iter().flatten().for_each(|event| context.tell(event));
    }
}

/// The changes that import images and replace binaries. The kubelet is stopped meanwhile; containers keep running.
async fn programs(
    context: Context<'_>,
    package: &Arc<Package>,
    limit: Duration,
) -> Result<Vec<Change>, UpgradeError> {
    let host = context.host;
    let mut changes = Vec::new();
    let mut restarts_runtime = false;
    let settings = KubeletSettings::observe(host);
    // If no container runtime responds, assume containerd, which bundles contain.
    let runtime = KnownRuntime::on(&settings.cri_socket(host)).await.unwrap_or(Some(&CONTAINERD));
    let is_containerd = runtime.is_some_and(|runtime| runtime.name == CONTAINERD.name);
    let takes_images = runtime.filter(|runtime| runtime.takes_archives(host));
    let with_images = takes_images.map(|runtime| Arc::new(Package::clone(package).with_runtime(runtime)));
    // A container runtime that was not installed from a bundle is left to the administrator to upgrade.
    let is_of_bundle = is_containerd && package.has_installed_runtime(host);
    name_what_stays(context, package, is_of_bundle)?;
    let obstacle = if is_of_bundle { package.obstacle_to_runtime(host)? } else { None };
    if let Some(obstacle) = &obstacle {
        context.tell(Event::warning(format!("the container runtime stays, because the bundle's {obstacle}")));
    }
    let brings_runtime = is_of_bundle && obstacle.is_none();
    let mut replaced_files = Vec::new();
    // A runtime that cannot import archives pulls its images instead.
    if let Some(package) = with_images {
        changes = imports(context, &package, &settings.cri_socket(host)).await;
    }
    for entry in &package.verified().manifest.files {
        // A bundle can have more than images and programs, such as conformance tests.
        let Some(inner) = entry.path.strip_prefix(ROOT) else { continue };
        let replaced = is_upgraded(&package.verified().manifest, entry);
        let is_of_runtime = package.is_of_runtime(entry);
        if !replaced || (is_of_runtime && !brings_runtime) || package.is_there(host, entry)? {
            continue;
        }
        if let Some(path) = package.place(entry).filter(|_| package.layout().is_unit_of_others(host, inner)) {
            context.say(format!(
                "{} stays as it is: it comes from a package, or somebody has edited it.",
                path.display()
            ));
            continue;
        }
        restarts_runtime |= is_of_runtime;
        replaced_files.extend(package.place(entry));
        changes.push(Change::Host(HostChange::Bundled(Bundled {
            package: package.clone(),
            entry: entry.clone(),
        })));
    }
    if changes.iter().all(Change::is_image) {
        return Ok(changes);
    }
    let place = changes.iter().position(|change| !change.is_image()).unwrap_or_default();
    changes.insert(place, Change::Kubelet(KubeletChange::Service(ServiceAction::Stop)));
    changes.splice(place..place, packages::diversions(context, replaced_files)?);
    if restarts_runtime {
        let cri_socket = settings.runtime.clone().unwrap_or_else(|| cri::endpoint::CONTAINERD.to_owned());
        let runtime = Runtime::connect(&cri_socket, Limits::default()).await?;
        let driver = runtime.runtime_config().await?.and_then(|config| config.cgroup_driver);
        let restart = RestartRuntime { runtime: &CONTAINERD, cri_socket, driver, limit };
        changes.push(Change::Node(NodeChange::RestartRuntime(restart)));
    }
    changes.extend(start_kubelet(settings, limit));
    Ok(changes)
}

fn start_kubelet(settings: KubeletSettings, limit: Duration) -> [Change; 2] {
    let healthy =
        KubeletChange::Healthy { address: settings.health_address, port: settings.health_port, limit };
    [KubeletChange::Service(ServiceAction::Start), healthy].map(Change::Kubelet)
}

/// The imports of the images that the container runtime lacks.
async fn imports(context: Context<'_>, package: &Arc<Package>, cri_socket: &str) -> Vec<Change> {
    let runtime = Runtime::connect(cri_socket, Limits::default()).await;
    let mut changes = Vec::new();
    for (entry, presence) in package.compare_images(context.host, runtime.as_ref().ok()).await {
        if presence == Presence::Imported {
            continue;
        }
        changes.push(Change::Host(HostChange::Bundled(Bundled {
            package: package.clone(),
            entry: entry.clone(),
        })));
    }
    changes
}

/// Says which parts of the node belong to others. Fails if not even the kubelet can be replaced.
fn name_what_stays(context: Context<'_>, package: &Package, brings_runtime: bool) -> Result<(), HostError> {
    match &package.layout().foreign {
        Some(ForeignKubelet { unit, program: None }) => {
            return Err(HostError::Foreign {
                reason: format!("{} does not show which program is the kubelet", unit.display()),
                help: "replace the kubelet yourself, and upgrade without --bundle. For the images: \
                       kubewright bundle load FILE"
                    .into(),
            });
        }
        Some(ForeignKubelet { unit, .. }) => context.say(format!(
            "Only the kubelet and kubectl are replaced. Upgrade the container runtime and the CNI plugins \
             with the installer that has written {}.",
            unit.display()
        )),
        None if brings_runtime || package.place_of_runtime().is_none() => {}
        None => context.say(
            "The container runtime is not from a bundle, and stays. To upgrade containerd: kubewright node runtime upgrade",
        ),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{RunState, Touch};
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::{FakeHost, output};

    const KUBELET: &str = "root/usr/bin/kubelet";

    /// The last steps of an upgrade to v1.37.1, on a node with a kubelet of the version `installed`.
    fn steps(installed: &str, has_control_plane: bool, resumed: Option<&Fold>) -> Vec<String> {
        names(&around(FakeHost::ready(), installed, has_control_plane.then_some(false), resumed))
    }

    fn names(around: &Around) -> Vec<String> {
        around.after.iter().map(|step| step.id.replace("kubelet-config/", "")).collect()
    }

    /// `is_drained` is `None` for a worker node.
    fn around(
        mut machine: FakeHost,
        installed: &str,
        is_drained: Option<bool>,
        resumed: Option<&Fold>,
    ) -> Around {
        let source = bundle::Source::Text("v1.37.1".into());
        let kubelet = bundle::Content { path: KUBELET.into(), mode: 0o755, source };
        let mut bytes = Vec::new();
        bundle::write(&mut bytes, "v1.37.1", architecture(), &[kubelet]).unwrap();
        machine.file("/node.bundle", bytes).file("/usr/bin/kubelet", installed);
        machine.says("KubeletVersion", output(true, &format!("Kubernetes {installed}")));
        let care =
            Care { drain: None, bundle: Some(("/node.bundle".into(), Pin::Unpinned)), packages: false };
        let testbed = Testbed::new(machine);
        let (around, _) = testbed.run(async |context| {
            let (package, limit) = (care.open(context, "v1.37.1").unwrap(), Duration::from_secs(1));
            let pods = StaticPodHost::observe(context.host, limit);
            let control_plane =
                is_drained.map(|is_drained| ControlPlaneHost { pods, version: "v1.37.1", is_drained });
            plan(context, None, package.as_ref().map(Programs::Bundle), limit, control_plane, resumed)
                .await
                .unwrap()
        });
        around
    }

    #[test]
    fn only_a_drained_node_gets_a_kubelet_of_another_release_with_its_control_plane() {
        let is_early =
            |installed, is_drained| around(FakeHost::ready(), installed, is_drained, None).kubelet.is_some();
        assert!(is_early("v1.36.3", Some(true)));
        assert!(
            !is_early("v1.36.3", Some(false))
                && !is_early("v1.36.3", None)
                && !is_early("v1.37.0", Some(true))
        );
    }

    #[test]
    fn a_kubelet_that_a_killed_run_has_installed_early_still_gets_its_hand_over() {
        let mut machine = FakeHost::ready();
        machine.file("/usr/bin/kubelet.before-v1.37.1", "v1.36.3");
        assert_eq!(names(&around(machine, "v1.37.1", Some(true), None)), ["turn", "control-plane"]);
    }

    #[test]
    fn only_a_kubelet_of_another_release_restarts_the_control_plane() {
        assert_eq!(steps("v1.36.3", true, None), ["turn", "programs", "control-plane", "ready"]);
        assert_eq!(steps("v1.37.0", true, None), ["programs", "ready"]);
        assert_eq!(steps("v1.36.3", false, None), ["programs", "ready"]);
    }

    #[test]
    fn a_resumed_run_waits_for_the_control_plane_although_the_kubelet_is_installed() {
        let resume = |written: &str, done: &str| {
            let run = Fold {
                state: RunState::Unfinished,
                began: None,
                intent: [].into(),
                before: None,
                touched: vec![Touch::new("write", written)],
                done: vec![done.to_owned()],
            };
            steps("v1.37.1", true, Some(&run))
        };
        assert_eq!(resume(KUBELET, STANDSTILL), ["turn", "control-plane"]);
        assert!(resume(KUBELET, HAND_OVER).is_empty());
        assert!(resume("root/usr/bin/kubectl", STANDSTILL).is_empty());
    }
}
