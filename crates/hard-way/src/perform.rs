//! Carrying out the actions of a step.

use std::path::{Path, PathBuf};

use cri::Limits;
use host::action::Action as HostAction;
use host::facts::Mount;
use host::files::FileSpec;
use host::service::{ServiceAction, ServiceManager};
use host::{FileKind, Host, HostError, KeepTop, Observe, UnmountFlags};
use kubeadm::Context;
use kubeadm::actions::components::disruption::Disruption;
use kubeadm::actions::node::sandboxes::{self, Needed};
use kubeadm::kubeconfig_user::make_kubeconfig;
use kubeadm::reset::{cgroups, rules, unmount};
use kubeadm::situation::Permit;

use super::action::{Action, NOTE};
use super::error::HardWayError;

impl Action {
    /// Performs the action. A check returns what it found.
    pub async fn perform(
        &self,
        context: Context<'_>,
        permit: &Permit,
    ) -> Result<Option<String>, HardWayError> {
        let host = context.host;
        match self {
            Self::Directory { path, mode } => host.create_directories(path, *mode)?,
            Self::Install { from, to, mode } => {
                let content = host.read(from)?.ok_or_else(|| HardWayError::Missing { path: from.clone() })?;
                write(host, to, *mode, &content)?;
            }
            Self::Write { path, mode, content } => write(host, path, *mode, content.as_bytes())?,
            Self::Certificate(certificate) => certificate.make(context)?,
            Self::Kubeconfig(request) => make_kubeconfig(context, request)?,
            Self::Programs(programs) => programs.unpack(context)?,
            Self::Mask(path) => {
                if let Some(directory) = path.parent() {
                    host.create_directories(directory, 0o755)?;
                }
                host.replace_link(path, Path::new("/dev/null"))?;
            }
            Self::Note { paths } => note(host, paths)?,
            Self::RequireNote => drop(noted(host)?.ok_or(HardWayError::NotMade)?),
            Self::Start { service, manager } => {
                host.act(match manager {
                    ServiceManager::Systemd => HostAction::Enable(service),
                    ServiceManager::OpenRc => HostAction::AddToRunlevel(service),
                })?;
                host.service(ServiceAction::Restart, service)?;
            }
            Self::Stop { service, .. } => host.service(ServiceAction::Stop, service)?,
            Self::EndPods { cri_socket } => {
                let removed = sandboxes::remove_all(
                    &Disruption::exempt(permit)?,
                    cri_socket,
                    Limits::default(),
                    Needed::End,
                )
                .await;
                removed.map_err(HardWayError::Pods)?;
            }
            Self::Unmount(directory) => {
                let ignored = |_| {};
                unmount::everything_below(host, Path::new(directory), UnmountFlags::default(), None, ignored)
                    .map_err(|e| HardWayError::Mounts(e.to_string()))?;
                if is_on_itself(&host.mounts()?, Path::new(directory)) {
                    unmount::kubelet_directory(host, |_| 0)?;
                }
            }
            Self::RemoveCgroups { .. } => complete(cgroups::remove(host))?,
            Self::RemoveRules => complete(rules::remove(host))?,
            Self::Remove { paths } => {
                let kept = noted(host)?.unwrap_or_default();
                for path in expand(host, paths)?.iter().filter(|path| !kept.contains(path)) {
                    remove(host, path)?;
                }
            }
            Self::GiveBack { service, link, .. } => {
                if noted(host)?.unwrap_or_default().contains(link) {
                    host.service(ServiceAction::Start, service)?;
                }
            }
            Self::Forget { directory } => {
                host.remove_file(Path::new(NOTE))?;
                host.remove_if_empty(Path::new(directory))?;
            }
            Self::Check(check) => return check.run(context).await.map(Some),
        }
        Ok(None)
    }
}

/// Fails if anything could not be removed.
fn complete(left: Vec<String>) -> Result<(), HardWayError> {
    if left.is_empty() { Ok(()) } else { Err(HardWayError::Left(left.join("; "))) }
}

/// Whether a directory is bind-mounted onto itself and is not a separate disk: it has the same source as the
/// enclosing mount.
fn is_on_itself(mounts: &[Mount], directory: &Path) -> bool {
    let of = |path: &Path| mounts.iter().rfind(|mount| mount.target == path);
    let around = directory.ancestors().skip(1).find_map(of);
    of(directory).is_some_and(|own| {
        around.is_some_and(|around| (&own.kind, &own.source) == (&around.kind, &around.source))
    })
}

/// Writes a file. Fails if a different file was there before the worker was set up.
fn write(host: &dyn Host, path: &Path, mode: u32, content: &[u8]) -> Result<(), HardWayError> {
    if let Some(directory) = path.parent().filter(|it| !it.as_os_str().is_empty())
        && host.info(directory)?.is_none()
    {
        return Err(HardWayError::Missing { path: directory.into() });
    }
    let is_foreign = || Ok::<_, HostError>(noted(host)?.is_some_and(|kept| kept.iter().any(|it| it == path)));
    if host.info(path)?.is_some() && is_foreign()? && host.read(path)?.as_deref() != Some(content) {
        return Err(HardWayError::Taken { path: path.into() });
    }
    Ok(host.write_file(&FileSpec::new(path, mode, content))?)
}

/// The paths that existed before the worker was set up; `None` if they have not been recorded.
fn noted(host: &dyn Observe) -> Result<Option<Vec<PathBuf>>, HostError> {
    let note = host.read(Path::new(NOTE))?;
    Ok(note.map(|text| String::from_utf8_lossy(&text).lines().map(PathBuf::from).collect()))
}

fn note(host: &dyn Host, paths: &[PathBuf]) -> Result<(), HostError> {
    if noted(host)?.is_some() {
        return Ok(());
    }
    let mut existing = Vec::new();
    for path in expand(host, paths)? {
        if host.info(&path)?.is_some() {
            existing.push(format!("{}\n", path.display()));
        }
    }
    existing.sort_unstable();
    host.write_file(&FileSpec::new(Path::new(NOTE), 0o644, existing.concat().as_bytes()))
}

/// Expands a `*` at the start of a file name.
fn expand(host: &dyn Observe, paths: &[PathBuf]) -> Result<Vec<PathBuf>, HostError> {
    let mut found = Vec::new();
    for path in paths {
        let ending = path.file_name().and_then(|name| name.to_str()?.strip_prefix('*'));
        let Some((ending, directory)) = ending.zip(path.parent()) else {
            found.push(path.clone());
            continue;
        };
        let names = host.list(directory)?.unwrap_or_default();
        let fitting = names.iter().filter(|name| name.to_string_lossy().ends_with(ending));
        found.extend(fitting.map(|name| directory.join(name)));
    }
    Ok(found)
}

fn remove(host: &dyn Host, path: &Path) -> Result<(), HostError> {
    match host.info(path)?.map(|info| info.kind) {
        None => Ok(()),
        Some(FileKind::Directory) => host.remove_tree(path, KeepTop::Remove),
        Some(_) => host.remove_file(path).map(drop),
    }
}
