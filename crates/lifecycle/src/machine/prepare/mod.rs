//! `node prepare` makes a plain machine ready for `init` and `join`, and `node unprepare` undoes that.
//!
//! Corresponds to "Installing kubeadm" and "Container runtimes" in the Kubernetes documentation.

mod brought;
mod choices;
mod earlier;
pub(crate) mod effect;
mod elsewhere;
pub(crate) mod facts;
mod from_bundle;
mod from_packages;
mod fstab;
pub mod http_proxy;
mod kept;
mod needed_packages;
mod network;
mod obstacles;
pub(crate) mod parameters;
pub(crate) mod passwords;
mod plan;
pub mod registries;
pub(crate) mod registries_only;
mod repository;
mod route;
pub(crate) mod runtime;
mod source;
mod step;
pub(crate) mod swap;
pub mod windows;

use std::path::{Path, PathBuf};

use cluster::api::http_proxy::HttpProxySetting;
use cluster::artifacts::layout::{API_SERVER_MANIFEST, ETCD_MANIFEST, KUBELET_KUBECONFIG};
use host::packages::PackageManager;
use host::{HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::bundled::error::{OF_HARD_WAY, PrepareError};
use kubeadm::actions::bundled::layout::{self, Layout};
use kubeadm::actions::bundled::{import_archives, import_sentence};
use kubeadm::context::event::{Notice, Warning, WarningPrefix};
use kubeadm::notes::Note;

use earlier::Earlier;
use facts::Facts;
pub use from_packages::Repository;
use http_proxy::ProxyPlan;
use kubeadm::situation::{Operation, Permit};
pub use obstacles::Obstacle;
use plan::Asked;
pub use repository::{PUBLISHED, RepositoryAddress};
pub use route::ServiceRoute;
use source::Supply;
pub use source::{LateImages, Source};
use step::Step;

/// Files that show that a machine is a node. The last one belongs to workers set up without kubeadm.
const OF_NODES: [&str; 3] = [KUBELET_KUBECONFIG, API_SERVER_MANIFEST, OF_HARD_WAY];
/// The standard directories for programs and their units.
const PROGRAMS: [&str; 3] = ["/usr", "/opt", "/etc/systemd/system"];
const LACKS_IMAGES: &str = "the programs are installed, but images are missing; repeat the command to finish, or undo it with \
                            kubewright node unprepare";

/// Returns a predicate for the files that `node prepare` wrote. If the record is unreadable, no file matches.
pub(crate) fn written_files(context: Context<'_>) -> impl Fn(&Path) -> bool + use<> {
    let earlier = Earlier::load(context.host, context.state_directory).ok().flatten();
    move |path| earlier.as_ref().is_some_and(|earlier| earlier.has_written(path))
}

/// The options of `node prepare`.
#[derive(Clone, Debug)]
pub struct PrepareRequest {
    /// Where programs come from.
    pub source: Source,
    /// A node keeps its container runtime if the source has another release. Otherwise that source is refused.
    pub keeps_runtime: bool,
    /// The directory for programs. The default is `/usr`, or `/opt/bin` if `/usr` is read-only or there is no package
    /// manager.
    pub programs: Option<PathBuf>,
    /// The Pod address range, for a node without a network add-on.
    pub pod_range: Option<String>,
    /// Pods will have IPv6 addresses. An IPv6 `pod_range` implies this.
    pub has_ipv6: bool,
    /// The file with registry mirrors and credentials.
    pub registries: Option<PathBuf>,
    /// The HTTP proxy to store. Without one, a stored proxy stays.
    pub http_proxy: Option<HttpProxySetting>,
    /// Make SELinux permissive.
    pub permits: bool,
    /// Switch to legacy iptables.
    pub has_legacy_iptables: bool,
    /// A route to Services that differs from the default route.
    pub route: Option<ServiceRoute>,
    /// Only report what would change.
    pub dry_run: bool,
}

/// A machine that can become a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Prepared {
    pub version: String,
    /// Values that must be unique to each node.
    pub identity: Vec<String>,
}

/// The result of `node prepare`, and what the administrator still has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrepareOutcome {
    pub preparation: Preparation<Prepared>,
    /// The problems that `init` or `join` would reject. Empty after a dry run.
    pub obstacles: Vec<Obstacle>,
}

/// The result of `node prepare` or `node unprepare`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Preparation<T> {
    Done(T),
    NothingToDo,
    /// The changes were only reported.
    DryRun,
}

/// Prepares this machine, then checks whether it can become a node. A second run does only what is left.
pub async fn prepare(
    context: Context<'_>,
    request: &PrepareRequest,
    late_images: LateImages<'_>,
) -> Result<PrepareOutcome, PrepareError> {
    let preparation = carry_out(context, request, late_images).await?;
    let is_over = preparation != Preparation::DryRun && sign_of_use(context.host)?.is_none();
    let obstacles = if is_over { obstacles::find(context).await } else { Vec::new() };
    Ok(PrepareOutcome { preparation, obstacles })
}

async fn carry_out(
    context: Context<'_>,
    request: &PrepareRequest,
    late_images: LateImages<'_>,
) -> Result<Preparation<Prepared>, PrepareError> {
    let host = context.host;
    let supply =
        Supply::open(context, &request.source, choose_layout(host, request.programs.as_deref())?).await?;
    let earlier = Earlier::load(host, context.state_directory)?;
    let pod_range = request.pod_range.as_deref();
    let has_ipv6 = request.has_ipv6
        || pod_range.is_some_and(|range| range.contains(':'))
        || parameters::has_ipv6_address(host)
        || parameters::were_for_ipv6(host)?;
    let mut facts = Facts::observe(host, has_ipv6)?;
    facts.has_registries |= request.registries.is_some();
    facts.containerd = runtime::containerd_release(&facts).await;
    let asked = Asked {
        pod_range,
        has_ipv6,
        keeps_runtime: request.keeps_runtime,
        chosen: choose(context, request)?,
    };
    let steps = plan::plan(host, &supply, &facts, earlier.as_ref(), &asked).await?;
    let images = supply.images(host, &facts).await;
    if let (Some(endpoint), Supply::Bundle(_)) = (facts.other_runtime(), &supply)
        && runtime::image_taker(host, &facts).await.is_none()
    {
        let message = format!(
            "the runtime on {endpoint} cannot be given the images of the bundle, so init pulls them; CRI-O takes them if \
             podman is installed"
        );
        context.tell(Warning::new(message).prefixed(WarningPrefix::Phase("prepare")).into());
    }
    if let Some(endpoint) = facts.other_runtime().filter(|_| request.registries.is_some()) {
        let message = format!("--registries is for containerd: the runtime on {endpoint} does not read it");
        context.tell(Warning::new(message).prefixed(WarningPrefix::Phase("prepare")).into());
    }
    for space in swap::unexplained(host)? {
        let message = format!(
            "it is not known what turns on the swap space {}; if it is back after a boot, the kubelet does not start",
            space.display()
        );
        context.tell(Warning::new(message).prefixed(WarningPrefix::Phase("prepare")).into());
    }
    let proxy_plan = || match &request.http_proxy {
        Some(setting) => ProxyPlan::observe(context, setting).map(Some),
        None => ProxyPlan::of_stored(context),
    };
    let proxy = proxy_plan()?;
    let warn = |message: Option<String>| {
        if let Some(message) = message {
            context.tell(Warning::new(message).prefixed(WarningPrefix::Phase("prepare")).into());
        }
    };
    warn(match &proxy {
        Some(proxy) => proxy.check(host)?,
        None => http_proxy::warning_of_variable(context)?,
    });
    let proxy_steps = proxy.as_ref().map_or(&[][..], |proxy| &proxy.steps);
    plan::require_places(host, &steps)?;
    spare_node(host, &steps)?;
    warn_of_replaced_programs(context, &steps);
    if request.dry_run {
        let sentences = proxy_steps.iter().chain(&steps).map(Step::sentence);
        for sentence in sentences.chain(images.iter().map(import_sentence)) {
            context.tell(Notice::Would(format!("Would {sentence}")).into());
        }
        return Ok(Preparation::DryRun);
    }
    let _permit = Permit::on_host(context, Operation::NodePrepare)?;
    let mut earlier = earlier.unwrap_or_default();
    let identity = facts.identity.clone();
    let mut late_images = late_images.peekable();
    if proxy_steps.is_empty() && steps.is_empty() && images.is_empty() && late_images.peek().is_none() {
        warn(proxy.as_ref().and_then(ProxyPlan::warning));
        Note::Preparing.of(context).remove(host)?;
        return Ok(Preparation::NothingToDo);
    }
    effect::try_out(host, &facts, &steps)?;
    if let Some(proxy) = &proxy {
        proxy.perform(context, &mut earlier).await?;
    }
    // Record the original state first, or an interrupted run could not be undone.
    earlier.note(host, context.state_directory, &steps)?;
    // A node has all that it needs, whatever becomes of this run.
    if !facts.is_in_use {
        Note::Preparing.of(context).save_bytes(host, b"")?;
    }
    effect::perform(context, &facts, &steps, &mut earlier).await?;
    // containerd and the repository of Kubernetes may be new, and their part of the proxy is known only now.
    if let Some(proxy) = proxy_plan()? {
        proxy.perform(context, &mut earlier).await?;
        warn(proxy.warning());
    }
    import_archives(context, &images)?;
    for bundle in late_images {
        let (path, pin) = bundle.inspect_err(|_| warn(Some(LACKS_IMAGES.into())))?;
        let supply = Supply::open(context, &Source::Bundle { path, pin }, Layout::default()).await?;
        import_archives(context, &supply.images(host, &facts).await)?;
    }
    Note::Preparing.of(context).remove(host)?;
    Ok(Preparation::Done(Prepared { version: supply.version().to_owned(), identity }))
}

/// Whether this machine is a node, or runs an etcd member.
pub fn is_in_use(host: &dyn Observe) -> Result<bool, HostError> {
    Ok(sign_of_use(host)?.is_some())
}

/// Whether this machine runs no container runtime and belongs to no cluster. Nothing then suffers from a preparation that stops halfway.
pub fn is_bare(host: &dyn Observe) -> Result<bool, HostError> {
    Ok(cri::endpoint::listening(host).is_empty() && !is_in_use(host)?)
}

/// Undoes `node prepare`. Returns the paths that were left alone: files of packages, and what is no longer a regular file.
pub fn unprepare(context: Context<'_>, dry_run: bool) -> Result<Preparation<Vec<PathBuf>>, PrepareError> {
    let host = context.host;
    let Some(earlier) = Earlier::load(host, context.state_directory)? else {
        return Ok(Preparation::NothingToDo);
    };
    if let Some(path) = sign_of_use(host)? {
        return Err(PrepareError::StillNode { path: path.into() });
    }
    if dry_run {
        for sentence in earlier.sentences(host)? {
            context.tell(Notice::Would(format!("Would {sentence}")).into());
        }
        return Ok(Preparation::DryRun);
    }
    let _permit = Permit::on_host(context, Operation::NodeUnprepare)?;
    // `kubeadm reset` leaves the timers, which would run a program that may be removed now.
    kubeadm::reset::end_timers(context)?;
    Ok(Preparation::Done(earlier.bring_back(context, context.state_directory)?))
}

/// Returns the steps for the opt-in changes.
fn choose(context: Context<'_>, request: &PrepareRequest) -> Result<Vec<Step>, PrepareError> {
    let host = context.host;
    let mut steps = Vec::new();
    if let Some(file) = &request.registries {
        steps.extend(registries::steps(context, file)?);
    }
    if request.permits {
        steps.extend(choices::permissive(host)?);
    }
    if request.has_legacy_iptables {
        steps.extend(choices::legacy_iptables(host)?);
    }
    if let Some(route) = &request.route {
        steps.extend(route.steps(host)?);
    }
    Ok(steps)
}

/// Chooses where programs go. They go outside `/usr` if it is read-only, or if the system has no package manager.
fn choose_layout(host: &dyn Observe, chosen: Option<&Path>) -> Result<Layout, PrepareError> {
    let mut found = Layout::observe(host)?;
    // On a machine that is no node, the bundle's drop-in takes over a unit that another installer has left.
    if sign_of_use(host)?.is_none() {
        found.foreign = None;
    }
    let is_closed = || {
        Ok::<_, HostError>(host.is_read_only(Path::new("/usr"))? || PackageManager::found(host).is_empty())
    };
    let programs = match chosen {
        Some(directory) => Some(directory.to_owned()),
        None if found.programs.is_some() => found.programs,
        None => is_closed()?.then(|| layout::APART.into()),
    };
    match programs {
        Some(directory) if !host.searches(&directory) => Err(PrepareError::NotSearched { directory }),
        programs => Ok(Layout { programs, ..found }),
    }
}

/// Returns a file that shows that the machine is a node or runs an etcd member.
pub(crate) fn sign_of_use(host: &dyn Observe) -> Result<Option<&'static str>, HostError> {
    // An external etcd host is not a node, but a cluster depends on it.
    let has_etcd = host.info(Path::new(ETCD_MANIFEST))?.is_some();
    Ok(sign_of_node(host)?.or(has_etcd.then_some(ETCD_MANIFEST)))
}

/// Returns a file that shows that the machine is a node.
pub(crate) fn sign_of_node(host: &dyn Observe) -> Result<Option<&'static str>, HostError> {
    for path in OF_NODES {
        if host.info(Path::new(path))?.is_some() {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// Refuses to replace programs of a node while Pods run there.
fn spare_node(host: &dyn Observe, steps: &[Step]) -> Result<(), PrepareError> {
    if sign_of_use(host)?.is_none() {
        return Ok(());
    }
    let overrides_unit = |step: &Step| {
        matches!(step, Step::Install { .. }) || step.file().is_some_and(|it| it.ends_with("10-kubeadm.conf"))
    };
    if let Some(foreign) = Layout::observe(host)?.foreign.filter(|_| steps.iter().any(overrides_unit)) {
        return Err(PrepareError::InUse { path: foreign.unit });
    }
    for step in steps {
        let Step::Write { path, mode, .. } = step else { continue };
        let is_program = mode & 0o111 != 0 || PROGRAMS.iter().any(|programs| path.starts_with(programs));
        if is_program && host.info(path)?.is_some() {
            return Err(PrepareError::InUse { path: path.clone() });
        }
    }
    Ok(())
}

/// A program that differs from the bundle's may be a newer one, such as runc after a security fix.
fn warn_of_replaced_programs(context: Context<'_>, steps: &[Step]) {
    for step in steps {
        if let Step::Write { path, mode, .. } = step
            && mode & 0o111 != 0
            && matches!(context.host.info(path), Ok(Some(_)))
        {
            let message =
                format!("{} is replaced by the program of the bundle, which may be older", path.display());
            context.tell(Warning::new(message).prefixed(WarningPrefix::Phase("prepare")).into());
        }
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, stored};

    use super::*;

    #[test]
    fn notes_of_version_1_make_the_machine_what_it_was() {
        const MADE: [&str; 4] = [
            "/usr/bin/crictl",
            "/etc/modules-load.d/kubernetes.conf",
            "/etc/sysctl.d/90-kubernetes.conf",
            "/etc/cni/net.d/10-kubewright.conflist",
        ];
        let mut machine = FakeHost::ready();
        for name in ["notes.json", "0", "2", "5"] {
            machine.file(&format!("/var/lib/kubewright/earlier/{name}"), stored(&format!("earlier/{name}")));
        }
        for path in MADE.iter().chain(&["/etc/crictl.yaml", "/usr/bin/kubelet"]) {
            machine.file(path, "new");
        }
        machine.file("/etc/fstab", "/dev/vda / ext4 defaults 0 1\n# kubewright: /swap none swap sw 0 0\n");
        let testbed = Testbed::new(machine);
        let (planned, _) = testbed.run(async |context| unprepare(context, true));
        assert_eq!(planned.unwrap(), Preparation::DryRun);
        let would = testbed.would();
        assert_eq!(would.len(), 13, "{would:?}");
        for part in ["containerd", "kubelet", "net.ipv4.ip_forward to 0"] {
            assert!(would.iter().any(|sentence| sentence.contains(part)), "{part}: {would:?}");
        }

        let (done, host) = testbed.run(async |context| unprepare(context, false));
        assert_eq!(done.unwrap(), Preparation::Done(Vec::new()));
        let check = |path: &str, mode: u32, content: &str| {
            let file = &host.files()[Path::new(path)];
            assert_eq!(
                (file.mode, String::from_utf8_lossy(&file.content).as_ref()),
                (mode, content),
                "{path}"
            );
        };
        check("/etc/crictl.yaml", 0o600, "timeout: 5\n");
        check("/usr/bin/kubelet", 0o755, "my kubelet\n");
        check("/etc/fstab", 0o644, "/dev/vda / ext4 defaults 0 1\n/swap none swap sw 0 0\n");
        for path in MADE.iter().chain(&["/etc/cni", "/var/lib/kubewright/earlier"]) {
            assert!(host.info(Path::new(path)).unwrap().is_none(), "{path}");
        }
    }

    #[test]
    fn what_a_cluster_needs_is_not_taken_apart() {
        for path in OF_NODES.into_iter().chain([ETCD_MANIFEST]) {
            let mut machine = FakeHost::ready();
            machine.file("/var/lib/kubewright/earlier/notes.json", "{}").file(path, "");
            let (refused, _) = Testbed::new(machine).run(async |context| unprepare(context, false));
            assert!(
                matches!(refused, Err(PrepareError::StillNode { path: found }) if found == Path::new(path))
            );
        }
    }

    #[test]
    fn programs_of_a_node_are_not_replaced_while_it_runs() {
        let write = |path: &str| Step::Write {
            path: path.into(),
            mode: if path.starts_with("/usr") { 0o755 } else { 0o644 },
            content: step::Content::Made(Vec::new()),
        };
        let mut machine = FakeHost::ready();
        machine.file("/usr/bin/kubelet", "earlier").file("/etc/fstab", "");
        assert!(spare_node(&machine, &[write("/usr/bin/kubelet")]).is_ok());
        machine.file(OF_NODES[0], "");
        assert!(spare_node(&machine, &[write("/etc/fstab"), write("/usr/bin/missing")]).is_ok());
        let refused = spare_node(&machine, &[write("/usr/bin/kubelet")]).unwrap_err();
        assert_eq!(
            refused.to_string(),
            "this machine is a node of a cluster, and is running /usr/bin/kubelet"
        );
    }
}
