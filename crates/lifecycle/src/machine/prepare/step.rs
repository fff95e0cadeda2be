//! The steps of `node prepare`, and how each is performed.

use std::io;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::THIS_PROGRAM;
use host::action::Action;
use host::packages::{PackageAction, PackageManager};
use host::service::ServiceAction;
use host::{Diagnostic, FileKind, Host, HostError, Observe};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::bundled::layout::Layout;
use kubeadm::actions::bundled::{Bundled, write_file};
use kubeadm::actions::host::replacement::is_private;
use kubeadm::actions::node::containerd::{self, Needs};
use kubeadm::actions::node::known_runtime::KnownRuntime;
use kubeadm::{Context, Event};

use super::earlier::Earlier;
use super::facts::CONTAINERD;
use super::parameters::Parameter;
use super::registries::HOSTS;

#[derive(Clone, Debug)]
pub(super) enum Step {
    Write {
        path: PathBuf,
        mode: u32,
        content: Content,
    },
    /// Removes a file that `node prepare` has written.
    Remove(PathBuf),
    /// Installs packages with their dependencies.
    Install {
        manager: PackageManager,
        names: Vec<String>,
    },
    /// Excludes packages from system upgrades.
    Hold {
        manager: PackageManager,
        names: Vec<String>,
    },
    /// Adds these settings to whichever containerd configuration exists when the step runs.
    ConfigureRuntime(Needs),
    /// Makes SELinux permissive.
    Permit,
    /// Selects `program` as the alternative for `name`.
    Choose {
        name: &'static str,
        program: PathBuf,
    },
    LoadModule(&'static str),
    SetParameter(Parameter),
    SwapOff(PathBuf),
    /// Enables a service at boot.
    Enable(&'static str),
    /// Disables a unit at boot.
    Disable(String),
    /// Makes a service reload its configuration.
    Reload(&'static str),
    /// Applies the SELinux policy's labels to programs. A new file only inherits the label of its directory.
    Relabel(Vec<PathBuf>),
    /// Starts or restarts a service other than the runtime.
    Start(&'static str),
    /// Starts or restarts the container runtime.
    StartRuntime(&'static KnownRuntime),
}

/// Where the content of a file comes from.
#[derive(Clone, Debug)]
pub(super) enum Content {
    Bundled(Bundled),
    /// Generated for this machine.
    Made(Vec<u8>),
    /// The binary that runs this command.
    RunningBinary,
}

impl Content {
    /// Writes the file, and creates its parent directories.
    pub(super) fn write(&self, host: &dyn Host, path: &Path, mode: u32) -> Result<(), PrepareError> {
        match self {
            Self::Bundled(Bundled { package, entry }) => package.install(host, entry, path, mode),
            Self::Made(content) => write_file(host, path, mode, content),
            Self::RunningBinary => write_file(host, path, mode, &running_binary(host)?),
        }
    }
}

/// Reads the binary that runs this command.
pub(super) fn running_binary(host: &dyn Observe) -> Result<Vec<u8>, HostError> {
    let missing = || HostError::file("read", THIS_PROGRAM, io::ErrorKind::NotFound);
    host.read(Path::new(THIS_PROGRAM))?.ok_or_else(missing)
}

impl Step {
    /// The step that writes a file, unless the file has this content already, and is private if `mode` is.
    pub(super) fn write_if_needed(
        host: &dyn Observe,
        path: &Path,
        mode: u32,
        content: &[u8],
    ) -> Result<Option<Self>, HostError> {
        let is_open = host.info(path)?.is_some_and(|it| it.kind == FileKind::File && !is_private(it.mode));
        let is_needed = host.read(path)?.as_deref() != Some(content) || (is_open && is_private(mode));
        Ok(is_needed.then(|| Self::Write { path: path.into(), mode, content: Content::Made(content.into()) }))
    }

    pub(super) fn concerns_runtime(&self) -> bool {
        let Self::Write { path, .. } = self else { return matches!(self, Self::ConfigureRuntime(_)) };
        Layout::is_of_runtime(&path.to_string_lossy())
    }

    /// Returns the file that the step writes or removes.
    pub(super) fn file(&self) -> Option<&Path> {
        match self {
            Self::Write { path, .. } | Self::Remove(path) => Some(path),
            Self::ConfigureRuntime(_) => Some(Path::new(containerd::CONFIG)),
            _ => None,
        }
    }

    /// Describes the step as an imperative phrase.
    pub fn sentence(&self) -> String {
        match self {
            Self::Write { path, .. } => format!("write {}", path.display()),
            Self::Remove(path) => format!("remove {}", path.display()),
            Self::Install { names, .. } => format!("install {}", names.join(", ")),
            Self::Hold { names, .. } => {
                format!("hold the packages {}", names.join(", "))
            }
            Self::ConfigureRuntime(_) => format!("configure {CONTAINERD} for Kubernetes"),
            Self::Permit => "set SELinux to permissive".into(),
            Self::Choose { name, program } => format!("use {} as {name}", program.display()),
            Self::LoadModule(name) => format!("load the kernel module {name}"),
            Self::SetParameter(Parameter { name, value }) => format!("set {name} to {value}"),
            Self::SwapOff(space) => format!("turn off swap on {}", space.display()),
            Self::Enable(service) => format!("enable {service} at boot"),
            Self::Disable(unit) => format!("disable {unit} at boot"),
            Self::Reload(service) => format!("reload {service}"),
            Self::Relabel(programs) => format!("label {} programs for SELinux", programs.len()),
            Self::Start(service) => format!("start {service}"),
            Self::StartRuntime(runtime) => format!("start {}", runtime.services_in_words()),
        }
    }

    /// Performs the step, and records in `earlier` what only becomes known while it runs.
    pub fn perform(&self, context: Context<'_>, earlier: &mut Earlier) -> Result<(), PrepareError> {
        let host = context.host;
        match self {
            Self::Write { path, mode, content } => content.write(host, path, *mode)?,
            Self::Remove(path) => {
                host.remove_file(path)?;
                // containerd ignores the settings for all registries if a registry has a directory, even an empty one.
                if let Some(directory) = path.parent().filter(|_| path.ends_with(HOSTS)) {
                    host.remove_if_empty(directory)?;
                }
            }
            Self::Install { manager, names } => earlier.install(context, *manager, names)?,
            Self::Hold { manager, names } => {
                host.act(Action::Packages(*manager, PackageAction::Hold(names)))?;
            }
            Self::ConfigureRuntime(needs) => {
                let path = Path::new(containerd::CONFIG);
                let found = host.read_text(path)?.unwrap_or_default();
                let unfit = |reason| PrepareError::RuntimeConfig { path: path.to_owned(), reason };
                let wanted = needs.adapt(&found).map_err(unfit)?;
                write_file(host, path, 0o644, wanted.as_bytes())?;
            }
            Self::Permit => host.act(Action::Enforce(false))?,
            Self::Choose { name, program } => host.act(Action::Choose(name, Some(program)))?,
            // A failure is only a warning: the module may be built in, or a container may not be allowed to load it.
            Self::LoadModule(name) => warn(context, host.act(Action::LoadModule(name))),
            Self::SetParameter(Parameter { name, value }) => {
                warn(context, host.act(Action::SetParameter { name, value }));
            }
            Self::SwapOff(space) => host.act(Action::SwapOff(space))?,
            Self::Enable(service) => {
                host.act(Action::ReloadUnits)?;
                host.act(Action::Enable(service))?;
            }
            Self::Disable(unit) => host.act(Action::Disable(unit))?,
            // If the reload fails, the service picks up the configuration at its next restart.
            Self::Reload(service) => warn(context, host.service(ServiceAction::Reload, service)),
            Self::Relabel(programs) => warn(context, host.act(Action::Relabel(programs))),
            Self::Start(service) => host.service(ServiceAction::Restart, service)?,
            Self::StartRuntime(runtime) => {
                host.act(Action::ReloadUnits)?;
                for service in runtime.services {
                    host.service(ServiceAction::Restart, service)?;
                }
                earlier.restarted(host, context.state_directory)?;
            }
        }
        Ok(())
    }
}

fn warn(context: Context<'_>, done: Result<(), host::HostError>) {
    if let Err(e) = done {
        context.tell(Event::warning(Diagnostic::of(&e).one_line()));
    }
}
