//! The state of a machine before `node prepare`, stored on it so that `node unprepare` can restore it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBELET_DIR;
use host::action::Action;
use host::packages::{PackageAction, PackageManager};
use host::service::{Query, ServiceAction};
use host::{Diagnostic, Host, HostError, KeepTop, Observe};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::bundled::{ITSELF, doing};
use kubeadm::actions::packages::lock as package_lock;
use kubeadm::actions::unit;
use kubeadm::context::event::{Warning, WarningPrefix};
use kubeadm::notes::Note;
use kubeadm::reset::unmount;
use kubeadm::{Context, Event};
use serde::{Deserialize, Serialize};

use super::brought::Brought;
use super::choices;
use super::facts::CONTAINERD;
use super::kept::{Kept, keep, restore};
use super::network::{self, BRIDGE};
use super::parameters::{self, Parameter};
use super::step::Step;
use kubeadm::observed::packages;

/// containerd creates this directory when it first starts after a boot. Its shims have their sockets there.
const RUNTIME_STATE: &str = "/run/containerd";
/// Where the runtime, the kubelet and network plugins keep their data.
const DATA: [&str; 7] = [
    "/etc/cni",
    "/opt/cni",
    "/opt/containerd",
    RUNTIME_STATE,
    "/var/lib/cni",
    "/var/lib/containerd",
    KUBELET_DIR,
];

/// The original state of everything that `node prepare` changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Earlier {
    /// Each written file with its backup; `None` if the file did not exist.
    files: BTreeMap<PathBuf, Option<Kept>>,
    /// Directories that did not exist.
    directories: BTreeSet<PathBuf>,
    /// The original values of kernel parameters.
    parameters: BTreeMap<String, String>,
    /// Swap space that was in use.
    swap: BTreeSet<PathBuf>,
    /// Services that were not enabled at boot.
    services: BTreeSet<String>,
    /// Units that were enabled at boot.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    disabled: BTreeSet<String>,
    /// Services of an existing container runtime. They keep running, with their original settings.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    runtime: BTreeSet<String>,
    /// A planned restart of the runtime has not happened yet, so the runtime may not have read its configuration.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    restart_pending: bool,
    /// Network interfaces that did not exist, and that the node's Pod network creates for its first Pod.
    interfaces: BTreeSet<String>,
    /// The packages that `node prepare` installed.
    #[serde(skip_serializing_if = "Option::is_none")]
    packages: Option<Brought>,
    /// SELinux enforced its policy.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    enforcing: bool,
    /// The changed alternatives, each with its original manual selection, if any.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    chosen: BTreeMap<String, Option<PathBuf>>,
}

impl Earlier {
    /// Reads the record. Returns `None` if the machine was not prepared.
    pub fn load(host: &dyn Observe, state: &Path) -> Result<Option<Self>, PrepareError> {
        let loaded = Note::BeforePreparation.below(state).load(host);
        loaded.map_err(|e| e.into_error(|path, source| PrepareError::Earlier { path, source }))
    }

    /// Whether `node prepare` created the file.
    pub fn has_brought(&self, path: &Path) -> bool {
        self.files.get(path).is_some_and(Option::is_none)
    }

    /// Whether `node prepare` created or replaced the file.
    pub fn has_written(&self, path: &Path) -> bool {
        self.files.contains_key(path)
    }

    /// Whether an earlier run left a restart of the runtime pending.
    pub fn awaits_restart(&self) -> bool {
        self.restart_pending
    }

    /// Records that the runtime has been restarted.
    pub fn restarted(&mut self, host: &dyn Host, state: &Path) -> Result<(), PrepareError> {
        self.restart_pending = false;
        self.store(host, state)
    }

    /// Records the current state of everything that `steps` will change. Existing entries are kept.
    pub fn note(&mut self, host: &dyn Host, state: &Path, steps: &[Step]) -> Result<(), PrepareError> {
        let directory = state.join("earlier");
        host.create_directories(&directory, 0o700)?;
        let is_first = self.files.is_empty();
        if is_first {
            self.directories = absent(host, DATA.iter().chain(&[unit::SHARED_DIRECTORY]).map(Path::new))?;
        }
        self.restart_pending |= steps.iter().any(|step| matches!(step, Step::StartRuntime(_)));
        for step in steps {
            if let Some(path) = step.file().filter(|path| !self.files.contains_key(*path)) {
                self.directories.extend(absent(host, path.ancestors().skip(1))?);
                let kept = keep(host, &directory, path, self.files.len())?;
                self.files.insert(path.to_owned(), kept);
                if path == Path::new(network::FILE) && !has_interface(host, BRIDGE)? {
                    self.interfaces.insert(BRIDGE.to_owned());
                }
            }
            match step {
                Step::Hold { manager, names } => self.brought_by(*manager).hold(names),
                Step::Permit => self.enforcing = true,
                Step::Choose { name, .. } if !self.chosen.contains_key(*name) => {
                    self.chosen.insert((*name).to_owned(), choices::chosen(host, name)?);
                }
                Step::SetParameter(Parameter { name, .. }) => {
                    for (name, value) in parameters::changing_with(host, name)? {
                        self.parameters.entry(name).or_insert(value);
                    }
                }
                Step::SwapOff(space) => _ = self.swap.insert(space.clone()),
                Step::Disable(unit) => _ = self.disabled.insert(unit.clone()),
                Step::Enable(service) => _ = self.services.insert((*service).to_owned()),
                Step::StartRuntime(runtime) if is_first => {
                    for service in runtime.services {
                        if host.query(Query::ServiceActive(service))?.success {
                            self.runtime.insert((*service).to_owned());
                        }
                    }
                }
                _ => {}
            }
        }
        self.store(host, state)
    }

    fn brought_by(&mut self, manager: PackageManager) -> &mut Brought {
        self.packages.get_or_insert_with(|| Brought::by(manager))
    }

    /// Waits for the package manager's lock, installs packages, and records only those that this installation added.
    pub fn install(
        &mut self,
        context: Context<'_>,
        manager: PackageManager,
        names: &[String],
    ) -> Result<(), PrepareError> {
        let (host, state) = (context.host, context.state_directory);
        let act = |action| {
            package_lock::run(context, manager, action).map(drop).map_err(|error| match error {
                HostError::Locked { .. } => error.into(),
                _ => context
                    .require_working_proxy()
                    .map_or_else(Into::into, |()| PrepareError::Packages(error)),
            })
        };
        act(PackageAction::Refresh)?;
        package_lock::wait(context, manager)?;
        let before = packages::all(host, manager)?;
        self.brought_by(manager).expect(names, &before);
        self.store(host, state)?;
        let installed = act(PackageAction::Install(names));
        // A failed installation may still have installed some packages.
        let settled = self.brought_by(manager).settle(host, &before);
        let stored = self.store(host, state);
        installed?;
        settled?;
        stored
    }

    fn store(&self, host: &dyn Host, state: &Path) -> Result<(), PrepareError> {
        Ok(Note::BeforePreparation.below(state).save(host, self)?)
    }

    /// The files that `node prepare` created, and that a package owns by now. Files in `/etc` do not count, because
    /// they can keep Kubewright's settings when a package is installed.
    fn packaged(&self, host: &dyn Observe) -> Result<BTreeSet<PathBuf>, HostError> {
        let mut created = BTreeSet::new();
        for (path, kept) in &self.files {
            if kept.is_none() && !path.starts_with("/etc") && host.info(path)?.is_some() {
                created.insert(path.clone());
            }
        }
        packages::owned(host, &created)
    }

    /// Describes what [`Self::bring_back`] would do.
    pub fn sentences(&self, host: &dyn Observe) -> Result<Vec<String>, HostError> {
        let packaged = self.packaged(host)?;
        let services = self.services.iter().map(|service| {
            if self.runtime.contains(service) {
                format!("disable {service} at boot")
            } else {
                format!("stop {service}, and disable it at boot")
            }
        });
        let enabled = self.disabled.iter().map(|unit| format!("enable {unit} at boot"));
        let runtime =
            self.runtime.iter().map(|service| format!("restart {service} with its earlier settings"));
        let files = self.files.iter().map(|(path, kept)| match kept {
            Some(_) => format!("restore {}", path.display()),
            None if packaged.contains(path) => {
                format!("leave {} to the package that owns it", path.display())
            }
            None => format!("remove {}", path.display()),
        });
        let directories = self
            .directories
            .iter()
            .filter(|path| !holds_any(path, &packaged))
            .map(|path| format!("remove {}", path.display()));
        let parameters = self.parameters.iter().map(|(name, value)| format!("set {name} to {value}"));
        let swap = self.swap.iter().map(|space| format!("turn on swap on {}", space.display()));
        let interfaces = self.interfaces.iter().map(|name| format!("remove the network interface {name}"));
        let packages = self.packages.as_ref().map(|packages| packages.sentences(host)).transpose()?;
        let chosen = self.chosen.keys().map(|name| format!("use the earlier program as {name}"));
        let enforcing = self.enforcing.then(|| "set SELinux to enforcing".to_owned());
        let files = services.chain(packages.into_iter().flatten()).chain(files).chain(directories);
        let settings = parameters.chain(enabled).chain(swap).chain(interfaces).chain(chosen).chain(enforcing);
        Ok(files.chain(settings).chain(runtime).collect())
    }

    /// Restores the original state. If a step fails, the others still run, and Kubewright and its record stay for a
    /// retry. Returns the paths that are no longer regular files, or that a package owns by now. They are kept.
    pub fn bring_back(&self, context: Context<'_>, state: &Path) -> Result<Vec<PathBuf>, PrepareError> {
        let host = context.host;
        let packaged = self.packaged(host)?;
        self.sentences(host)?.iter().for_each(|sentence| context.tell(doing(sentence)));
        for service in &self.services {
            // Errors are only logged, because an interrupted run may already have removed the service.
            if !self.runtime.contains(service) {
                note(context, host.service(ServiceAction::Stop, service));
            }
            if self.owns_shims_of(service) {
                note(context, host.act(Action::KillRemains(service)));
            }
            note(context, host.act(Action::Disable(service)));
        }
        let mut left = Vec::new();
        let mut failures = Vec::new();
        let (own, others): (Vec<_>, Vec<_>) = self
            .files
            .iter()
            .filter(|(path, _)| !packaged.contains(*path))
            .partition(|(path, _)| is_itself(path));
        let (replaced, new): (Vec<_>, Vec<_>) = others.into_iter().partition(|(_, kept)| kept.is_some());
        for (path, kept) in new {
            left.extend(restore(context, path, kept.as_ref()).unwrap_or_else(|e| failed(&mut failures, e)));
        }
        if let Some(packages) = &self.packages {
            let gone =
                package_lock::wait(context, packages.manager()).and_then(|()| packages.take_away(host));
            gone.unwrap_or_else(|e| failed(&mut failures, e));
        }
        // Restore replaced files only now, because removing a package could delete them again.
        for (path, kept) in replaced {
            left.extend(restore(context, path, kept.as_ref()).unwrap_or_else(|e| failed(&mut failures, e)));
        }
        if self.files.contains_key(Path::new(network::FILE)) {
            network::forget(host).unwrap_or_else(|e| failed(&mut failures, e));
        }
        if self.files.contains_key(Path::new(network::MANAGER_FILE)) {
            note(context, host.service(ServiceAction::Reload, network::MANAGER));
        }
        failures.extend(self.remove_directories(host, &packaged));
        for (name, value) in parameters::in_order(&self.parameters) {
            note(context, host.act(Action::SetParameter { name, value }));
        }
        for unit in &self.disabled {
            note(context, host.act(Action::Enable(unit)));
        }
        for space in &self.swap {
            note(context, host.act(Action::SwapOn(space)));
        }
        for name in &self.interfaces {
            if has_interface(host, name)? {
                note(context, host.act(Action::RemoveInterface(name)));
            }
        }
        for (name, program) in &self.chosen {
            note(context, host.act(Action::Choose(name, program.as_deref())));
        }
        if self.enforcing {
            note(context, host.act(Action::Enforce(true)));
        }
        host.act(Action::ReloadUnits).unwrap_or_else(|e| failed(&mut failures, e));
        for service in &self.runtime {
            note(context, host.service(ServiceAction::Restart, service));
        }
        report(context, failures)?;
        for (path, kept) in own {
            left.extend(restore(context, path, kept.as_ref())?);
        }
        report(context, self.remove_directories(host, &packaged))?;
        host.remove_tree(&state.join("earlier"), KeepTop::Remove)?;
        left.extend(packaged.into_iter().filter(|path| host.exists(path)));
        Ok(left)
    }

    /// Whether the service is a containerd that had never run before `node prepare`. Shims outlive containerd by design, and
    /// `reset` cannot find one whose Pod was canceled while it was being created.
    fn owns_shims_of(&self, service: &str) -> bool {
        service == CONTAINERD
            && !self.runtime.contains(service)
            && self.directories.contains(Path::new(RUNTIME_STATE))
    }

    /// Removes the directories that did not exist before, if they are empty or hold only component data. Returns the
    /// errors.
    fn remove_directories(&self, host: &dyn Host, packaged: &BTreeSet<PathBuf>) -> Vec<HostError> {
        let mut failures = Vec::new();
        let kubelet = Path::new(KUBELET_DIR);
        if self.directories.contains(kubelet)
            && let Err(e) = unmount::kubelet_directory(host, |_| 0)
        {
            failures.push(e);
        }
        let is_mounted = !failures.is_empty();
        for directory in self.directories.iter().rev().filter(|it| !is_mounted || !it.starts_with(kubelet)) {
            let is_data = DATA.iter().any(|data| directory.starts_with(data));
            let removed = if is_data && !holds_any(directory, packaged) {
                host.remove_tree(directory, KeepTop::Remove)
            } else {
                host.remove_if_empty(directory)
            };
            failures.extend(removed.err());
        }
        failures
    }
}

fn holds_any(directory: &Path, files: &BTreeSet<PathBuf>) -> bool {
    files.iter().any(|file| file.starts_with(directory))
}

/// Whether the file is Kubewright itself, under any of its names.
fn is_itself(path: &Path) -> bool {
    ITSELF.iter().any(|own| Path::new(own).file_name() == path.file_name())
}

/// Collects an error, and returns a default value so that the caller can continue.
fn failed<T: Default>(failures: &mut Vec<HostError>, failure: HostError) -> T {
    failures.push(failure);
    T::default()
}

/// Returns the last error, and prints the others as warnings.
fn report(context: Context<'_>, mut failures: Vec<HostError>) -> Result<(), HostError> {
    let Some(last) = failures.pop() else { return Ok(()) };
    let others = failures.iter().map(|failure| Diagnostic::of(failure).one_line());
    let advice =
        "some changes could not be undone; fix the causes, and run `kubewright node unprepare` again";
    for text in others.chain([advice.to_owned()]) {
        context.tell(Warning::new(text).prefixed(WarningPrefix::Phase("unprepare")).into());
    }
    Err(last)
}

fn has_interface(host: &dyn Observe, name: &str) -> Result<bool, HostError> {
    Ok(host.network()?.interfaces.iter().any(|interface| interface.name == name))
}

fn note(context: Context<'_>, done: Result<(), HostError>) {
    if let Err(e) = done {
        context.tell(Event::detail(1, Diagnostic::of(&e).one_line()));
    }
}

pub(super) fn absent<'a>(
    host: &dyn Observe,
    paths: impl Iterator<Item = &'a Path>,
) -> Result<BTreeSet<PathBuf>, HostError> {
    let mut absent = BTreeSet::new();
    for path in paths {
        if host.info(path)?.is_none() {
            absent.insert(path.to_owned());
        }
    }
    Ok(absent)
}

#[cfg(test)]
mod tests;
