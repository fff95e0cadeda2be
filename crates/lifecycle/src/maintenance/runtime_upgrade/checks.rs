//! Prepares a change of containerd, and checks everything that would make it fail while the node is down.

use std::path::{Path, PathBuf};

use cri::{Limits, Runtime};
use host::facts::architecture;
use host::service::{ServiceManager, is_active};
use host::{FileKind, HostError, Observe};
use kubeadm::actions::bundled::{BundleRelease, Package};
use kubeadm::actions::host::kept_file::KeptFile;
use kubeadm::actions::node::containerd::{Unfit, succession};
use kubeadm::observed::containerd::{self, NAME, version_of};
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::service::Service;
use kubeadm::{Context, Event};
use upstream::containerd::{ContainerdVersion, LONG_TERM, UpgradeObstacle};
use upstream::node_files::CONTAINERD_PROGRAMS;

use super::placement::Placement;
use super::switch::{Side, Slot, Switch, SwitchedFile, WantedFile};
use super::{RuntimeError, RuntimeSource};
use crate::machine::prepare::{sign_of_node, sign_of_use};

const BY_HAND: &str = "upgrade the container runtime as it was installed";

/// The containerd that serves this host's kubelet.
pub(super) struct Present {
    service: Service,
    program: PathBuf,
    pub version: ContainerdVersion,
}

/// A change that has passed all checks. Its files are saved, and its note is not.
pub(super) struct Checked {
    pub switch: Switch,
    /// The image that the next containerd needs for Pod sandboxes.
    pub sandbox_image: Option<String>,
}

/// The version of the containerd that serves this host's kubelet; `None` if it has another container runtime, or none.
pub fn installed_version(host: &dyn Observe) -> Option<ContainerdVersion> {
    let endpoint = cri::endpoint::parse(&KubeletSettings::observe(host).cri_socket(host)).ok()?;
    let is_other = cri::endpoint::service(&endpoint).is_some_and(|service| service != NAME);
    containerd::installed(host).filter(|_| !is_other).map(|(_, version)| version)
}

impl Present {
    /// Fails unless a running containerd serves only the kubelet.
    pub async fn observe(host: &dyn Observe) -> Result<Self, RuntimeError> {
        let runtime =
            Runtime::connect(&KubeletSettings::observe(host).cri_socket(host), Limits::default()).await?;
        let running = runtime.version().await?;
        if running.name != NAME {
            return Err(RuntimeError::refused(format!("the kubelet uses {}", running.name), BY_HAND));
        }
        let present = Self::on_disk(host)?;
        if ContainerdVersion::parse(&running.version) != Some(present.version) {
            let reason = format!(
                "containerd {} runs, but {} is {}",
                running.version,
                present.program.display(),
                present.version
            );
            return Err(RuntimeError::refused(reason, "restart it first: systemctl restart containerd"));
        }
        Ok(present)
    }

    /// Like [`Self::observe`], for a containerd that need not run.
    pub fn on_disk(host: &dyn Observe) -> Result<Self, RuntimeError> {
        if host.service_manager() != Some(ServiceManager::Systemd) {
            return Err(HostError::NoServiceManager.into());
        }
        let (Some(service), Some((program, version))) =
            (Service::observe(host, NAME), containerd::installed(host))
        else {
            return Err(RuntimeError::refused(
                "containerd.service does not show which program it starts",
                BY_HAND,
            ));
        };
        if is_active(host, "docker")? {
            let help = "upgrade containerd together with Docker's packages, or stop Docker for good: systemctl disable --now docker.socket docker";
            return Err(RuntimeError::refused("Docker Engine runs on this host, and depends on it", help));
        }
        if sign_of_node(host)?.is_none() && sign_of_use(host)?.is_some() {
            return Err(RuntimeError::refused("this host runs an etcd member, and is no node", BY_HAND));
        }
        Ok(Self { service, program, version })
    }

    /// Prepares the upgrade to the containerd of a bundle. Returns `None` if the host has it already.
    pub fn upgrade(
        &self,
        context: Context<'_>,
        source: &RuntimeSource,
    ) -> Result<Option<Checked>, RuntimeError> {
        let host = context.host;
        let package = Package::open(context, &source.path, &source.pin, architecture(), BundleRelease::Any)?;
        let placement = Placement::choose(host, &self.service, &self.program)?;
        let places = CONTAINERD_PROGRAMS.map(|name| (name, placement.directory.join(name)));
        let mut wanted = Vec::new();
        for (name, path) in places.into_iter().chain([("runc", placement.runc.clone())]) {
            let lacking = || {
                let reason = format!("{} has no {name}", source.path.display());
                RuntimeError::refused(
                    reason,
                    "name a bundle with containerd, or leave out --bundle to download it",
                )
            };
            let program = package.read_program(host, name)?.ok_or_else(lacking)?;
            wanted.push((path, Some(KeptFile::new(0o755, program))));
        }
        let program = placement.directory.join(NAME);
        wanted.extend(placement.units);
        let mut files = stage(context, &wanted)?;
        let to = version_of(host, &Switch::staged(context, &files, &program))?;
        let runc = version_of(host, &Switch::staged(context, &files, &placement.runc))?;
        let present_runc =
            placement.present_runc.as_deref().map(|path| version_of(host, path)).transpose()?;
        if let Some(present) = placement.present_runc.as_ref().filter(|_| present_runc > Some(runc)) {
            context.say(format!("{} is newer than the runc of this release, and stays.", present.display()));
            wanted.retain(|(path, _)| *path != placement.runc);
            files = stage(context, &wanted)?;
        }
        if to == self.version && present_runc >= Some(runc) {
            return Ok(None);
        }
        // A host that is no node has no state that a release on the way would have to convert.
        let is_node = sign_of_node(host)?.is_some();
        if let Some(obstacle) =
            self.version.obstacle_to(to).filter(|it| is_node || *it != UpgradeObstacle::TooFar)
        {
            return Err(RuntimeError::refused(
                obstacle.sentence(self.version, to),
                way_around(obstacle, self.version),
            ));
        }
        self.check(context, files, &program, false).map(Some)
    }

    /// Prepares the return to the containerd from before the last upgrade.
    pub fn rollback(&self, context: Context<'_>) -> Result<Checked, RuntimeError> {
        let Some(previous) = Slot::Previous.load(context)?.filter(|it| it.to == self.version.to_string())
        else {
            let reason = format!("`node runtime upgrade` has not installed containerd {}", self.version);
            return Err(RuntimeError::refused(reason, "there is nothing to roll back"));
        };
        let files = stage(context, &previous.files(context, Slot::Previous, Side::Former)?)?;
        self.check(context, files, &previous.former_program, true)
    }

    /// Lets the program that will be at `program` read the configuration.
    fn check(
        &self,
        context: Context<'_>,
        files: Vec<SwitchedFile>,
        program: &Path,
        is_rollback: bool,
    ) -> Result<Checked, RuntimeError> {
        let (host, next) = (context.host, Switch::staged(context, &files, program));
        let to = version_of(host, &next)?;
        let config = self.service.flag(&["--config", "-c"]).map(Path::new);
        let settings =
            succession::compare(host, [&self.program, &next], config)?.map_err(|unfit| match unfit {
                Unfit::Effect { reason, help } => RuntimeError::refused(reason, help),
                other => RuntimeError::refused(
                    format!("its settings cannot be compared: {other}"),
                    "correct its configuration",
                ),
            })?;
        // containerd 2 tells the kubelet which driver to use, and containerd 1 does not.
        let own_driver =
            KubeletSettings::observe(host).cgroup_driver.filter(|_| self.version.major != to.major);
        if let Some(own) = own_driver.filter(|own| *own != settings.driver) {
            let reason = format!(
                "the kubelet uses the cgroup driver {}, and containerd {}",
                own.name(),
                settings.driver.name()
            );
            let help =
                format!("give both the same first: kubewright node cgroup-driver migrate {}", own.name());
            return Err(RuntimeError::refused(reason, help));
        }
        if let Some(warning) = settings.warning {
            context.tell(Event::warning(warning));
        }
        let switch = Switch {
            from: self.version.to_string(),
            to: to.to_string(),
            former_program: self.program.clone(),
            goal: Side::New,
            is_rollback,
            had_containers: false,
            files,
        };
        Ok(Checked { switch, sandbox_image: settings.sandbox_image.filter(|_| !is_rollback) })
    }
}

/// Saves the files of a change. A link is refused, because its target belongs to whoever has made it.
fn stage(context: Context<'_>, wanted: &[WantedFile]) -> Result<Vec<SwitchedFile>, RuntimeError> {
    for (path, _) in wanted {
        if context.host.info(path)?.is_some_and(|info| info.kind != FileKind::File) {
            let reason = format!("{} is not a regular file", path.display());
            return Err(RuntimeError::refused(
                reason,
                "if it is a link, put a copy of its target in its place",
            ));
        }
    }
    Ok(Switch::stage(context, wanted)?)
}

/// What to do about an obstacle, on a host with the `installed` release.
pub fn way_around(obstacle: UpgradeObstacle, installed: ContainerdVersion) -> String {
    let successor = installed.usual_successor();
    match obstacle {
        UpgradeObstacle::TooFar if installed.obstacle_to(LONG_TERM).is_none() && installed < LONG_TERM => {
            format!("upgrade to {LONG_TERM} first")
        }
        UpgradeObstacle::TooFar => format!("upgrade to {}.{} first", installed.major, installed.minor + 1),
        UpgradeObstacle::Older | UpgradeObstacle::LacksFixes => {
            format!("choose {successor}, or a later patch release of {}.{}", successor.major, successor.minor)
        }
    }
}
