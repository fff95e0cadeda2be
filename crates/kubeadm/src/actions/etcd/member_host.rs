//! This node's etcd member: its name, its data directory, and how to stop and start it.
//!
//! The member and the components that use it are stopped by stopping the kubelet first. The manifests stay in place, so
//! even if Kubewright is killed, starting the kubelet brings everything back.

use std::path::{Path, PathBuf};

use cluster::api::internal::{Etcd, InitConfiguration, Timeouts};
use cluster::artifacts::images::etcd_image;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBERNETES_DIR, MANIFESTS_DIR};
use cluster::artifacts::static_pod::{Component, client_url, peer_url};
use cluster::etcd::{Member, snapshot};
use cri::{CgroupDriver, Limits, Runtime};
use host::files::{FileSpec, Staging};
use host::service::ServiceAction;
use host::{FileKind, Host, HostError, Observe};
use jiff::Timestamp;

use super::member_service::MemberService;
use super::separate_log::SeparateLog;
use crate::Context;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::{health, stopping};
use crate::actions::error::ChangeError;
use crate::actions::kubelet::service;
use crate::observed::etcd::service::EtcdService;
use crate::observed::kubelet_settings::KubeletSettings;
use crate::observed::manifest::Manifest;

/// The subdirectory of the data directory that holds etcd's data.
pub const DATA: &str = "member";
/// The database file, relative to [`DATA`].
const DATABASE: &str = "snap/db";
/// The name prefix of old data that was moved aside.
const FORMER: &str = "before-";
/// The name prefix of the snapshots that a recovery takes.
pub const SAVED: &str = "recovery-";
/// The name of the directory in which data is being restored.
pub const STAGE: &str = "restoring";

/// What runs a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Runner {
    /// The kubelet, from this image.
    Pod(String),
    /// systemd.
    Service(MemberService),
}

/// The etcd member of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdMemberHost {
    pub name: String,
    pub peer_url: String,
    pub client_url: String,
    pub directory: PathBuf,
    pub log: Option<SeparateLog>,
    pub runner: Runner,
    pub cri_socket: String,
    /// The cgroup driver to use if the container runtime does not report one.
    pub cgroup_driver: Option<CgroupDriver>,
}

impl EtcdMemberHost {
    /// The member whose manifest is on this node.
    pub fn observe(host: &dyn Observe) -> Result<Option<Self>, HostError> {
        let Some(manifest) = Manifest::read(host, Component::Etcd)? else { return Ok(None) };
        Ok(manifest.image().and_then(|image| Self::of(host, &manifest, Runner::Pod(image.into()))))
    }

    /// The same, or else the member that is a service here. Only repairs of etcd touch such a member.
    pub fn observe_any(host: &dyn Observe) -> Result<Option<Self>, HostError> {
        let of_service =
            |it: EtcdService| Self::of(host, &it.settings, Runner::Service(MemberService::of(host, &it)));
        Ok(Self::observe(host)?.or_else(|| EtcdService::observe(host).and_then(of_service)))
    }

    fn of(host: &dyn Observe, manifest: &Manifest, runner: Runner) -> Option<Self> {
        let settings = KubeletSettings::observe(host);
        let argument = |name: &str| manifest.argument(name).map(str::to_owned);
        Some(Self {
            name: argument("name")?,
            peer_url: argument("initial-advertise-peer-urls")?,
            client_url: manifest.argument("advertise-client-urls")?.split(',').next()?.into(),
            directory: manifest.file("data-dir")?,
            log: SeparateLog::of(manifest),
            runner,
            cri_socket: settings.cri_socket(host),
            cgroup_driver: settings.cgroup_driver,
        })
    }

    /// The member's service, unless it is a Pod.
    pub fn service(&self) -> Option<&MemberService> {
        match &self.runner {
            Runner::Service(service) => Some(service),
            Runner::Pod(_) => None,
        }
    }

    /// The member's image or, for a service, a name of the same form, such as `etcd:3.6.5`.
    pub fn image(&self) -> String {
        match &self.runner {
            Runner::Pod(image) => image.clone(),
            Runner::Service(service) => format!("etcd:{}", service.version.as_deref().unwrap_or_default()),
        }
    }

    /// The member that `init` would create with this configuration; `None` if etcd is external.
    pub fn planned(host: &dyn Observe, config: &InitConfiguration) -> Option<Self> {
        let Etcd::Local(etcd) = &config.cluster.etcd else { return None };
        let kubelet = &config.cluster.component_configs.kubelet.document;
        Some(Self {
            name: config.node_registration.name.clone(),
            peer_url: peer_url(&config.local_api_endpoint),
            client_url: client_url(&config.local_api_endpoint),
            directory: PathBuf::from(&etcd.data_dir),
            log: SeparateLog::planned(etcd),
            runner: Runner::Pod(etcd_image(&config.cluster)),
            cri_socket: KubeletSettings::observe(host).cri_socket(host),
            cgroup_driver: kubelet["cgroupDriver"].as_str().and_then(CgroupDriver::of),
        })
    }

    /// The directory with the member's data.
    pub fn data(&self) -> PathBuf {
        self.directory.join(DATA)
    }

    /// The file of the member's database.
    pub fn database(&self) -> PathBuf {
        database_in(&self.directory)
    }

    /// Whether an entry of a member list stands for this member.
    pub fn is(&self, member: &Member) -> bool {
        member.name == self.name || member.peer_urls.contains(&self.peer_url)
    }

    /// A path on the same file system as the data. It is next to the data directory, where `reset` deletes nothing, or
    /// inside it if the data directory is a mount point.
    pub fn beside(&self, host: &dyn Observe, name: &str) -> Result<PathBuf, HostError> {
        beside(host, &self.directory, name)
    }

    /// Moves the data aside, and returns its new directory. Does nothing if there is no data.
    pub fn move_aside(&self, host: &dyn Host, now: Timestamp) -> Result<Option<PathBuf>, HostError> {
        move_aside(host, &self.directory, self.log.as_ref(), now)
    }

    /// What the member's database holds, if it can be read.
    pub fn contents(&self, host: &dyn Observe) -> Option<snapshot::Contents> {
        snapshot::contents_of(host, &self.database()).ok()
    }

    /// What the data holds that was last moved aside.
    pub fn former_contents(&self, host: &dyn Observe) -> Option<snapshot::Contents> {
        Self { directory: all_beside(host, &self.directory, FORMER).ok()?.pop()?, ..self.clone() }
            .contents(host)
    }

    /// Moves new data into place, and gives it to the owner of the data directory.
    pub fn move_in(&self, host: &dyn Host, data: &Path) -> Result<(), HostError> {
        host.create_directories(&self.directory, 0o700)?;
        if let Some(info) = host.info(&self.directory)?.filter(|info| (info.uid, info.gid) != (0, 0)) {
            give(host, data, info.uid, info.gid)?;
        }
        host.rename(data, &self.data())?;
        match &self.log {
            Some(log) if !log.is_default(host, &self.data())? => log.take_from(host, &self.data()),
            _ => Ok(()),
        }
    }

    /// The exit status of the member's newest container; `None` unless that was started and has exited.
    pub async fn exit_status(&self) -> Result<Option<i32>, cri::Error> {
        let runtime = self.runtime().await?;
        let containers = stopping::containers(&runtime, &[Component::Etcd]).await?;
        let Some(newest) = containers.into_iter().max_by_key(|it| it.created) else { return Ok(None) };
        runtime.exit_status(&newest.id).await
    }

    /// Connects to the container runtime.
    pub async fn runtime(&self) -> Result<Runtime, cri::Error> {
        Runtime::connect(&self.cri_socket, Limits::default()).await
    }
}

/// Like [`EtcdMemberHost::beside`], for a data directory that need not have a member yet.
pub fn beside(host: &dyn Observe, directory: &Path, name: &str) -> Result<PathBuf, HostError> {
    // A link may lead to another file system.
    let directory = &host.canonical(directory)?.unwrap_or_else(|| directory.into());
    let is_mount = host.mounts()?.iter().any(|mount| Path::new(&mount.target) == directory);
    if is_mount {
        return Ok(directory.join(name));
    }
    let mut path = directory.as_os_str().to_owned();
    path.push(format!("-{name}"));
    Ok(path.into())
}

/// The copies that earlier runs have left: old data, snapshots from recoveries, and unfinished restores.
pub(super) fn copies(host: &dyn Observe, directory: &Path) -> Result<Vec<PathBuf>, HostError> {
    let mut copies = Vec::new();
    for name in [FORMER, SAVED, STAGE] {
        copies.extend(all_beside(host, directory, name)?);
    }
    Ok(copies)
}

/// Those of the [`copies`] that have exactly the names that Kubewright gives them, each with the time in its name. A user's
/// `etcd-before-upgrade.db` is none of them.
pub(crate) fn own_copies(
    host: &dyn Observe,
    directory: &Path,
) -> Result<Vec<(PathBuf, Option<Timestamp>)>, HostError> {
    let stage = beside(host, directory, STAGE)?;
    let time = |path: &Path| {
        let name = path.file_name()?.to_str()?;
        let (_, rest) = name.rsplit_once(FORMER).or(name.rsplit_once(SAVED))?;
        let (time, suffix) = rest.split_once('Z')?;
        let is_own = matches!(suffix, "" | ".db")
            || suffix.strip_prefix('-').is_some_and(|it| it.parse::<u8>().is_ok());
        Timestamp::strptime("%Y%m%dT%H%M%S%z", format!("{time}+0000")).ok().filter(|_| is_own)
    };
    let dated = copies(host, directory)?.into_iter().map(|path| (time(&path), path));
    Ok(dated
        .filter(|(time, path)| time.is_some() || *path == stage)
        .map(|(time, path)| (path, time))
        .collect())
}

/// The copies whose name starts with `begin`, sorted by name.
pub fn all_beside(host: &dyn Observe, directory: &Path, begin: &str) -> Result<Vec<PathBuf>, HostError> {
    let begin = beside(host, directory, begin)?;
    let (Some(directory), Some(begin)) = (begin.parent(), begin.file_name()) else { return Ok(Vec::new()) };
    let names = host.list(directory)?.unwrap_or_default();
    let begin = begin.as_encoded_bytes();
    let found = names.iter().filter(|name| name.as_encoded_bytes().starts_with(begin));
    Ok(found.map(|name| directory.join(name)).collect())
}

/// The member list in a data directory. Works while etcd is stopped; empty if the database is damaged.
pub fn stored_members(host: &dyn Observe, directory: &Path) -> Vec<Member> {
    snapshot::members_in(host, &database_in(directory)).unwrap_or_default()
}

/// The file of the database in a data directory.
pub(crate) fn database_in(directory: &Path) -> PathBuf {
    directory.join(DATA).join(DATABASE)
}

/// Moves the data of a data directory aside with its log, and returns its new directory. Does nothing if there is no data.
pub(crate) fn move_aside(
    host: &dyn Host,
    directory: &Path,
    log: Option<&SeparateLog>,
    now: Timestamp,
) -> Result<Option<PathBuf>, HostError> {
    let data = directory.join(DATA);
    let log = match log {
        Some(log) if !log.is_default(host, &data)? => Some(log),
        _ => None,
    };
    log.into_iter().try_for_each(|log| log.copy_into(host, &data))?;
    if host.info(&data)?.is_none() {
        return Ok(None);
    }
    let name = format!("{FORMER}{}", now.strftime("%Y%m%dT%H%M%SZ"));
    let mut former = beside(host, directory, &name)?;
    // A run that was killed within the same second may have used this name.
    let mut number = 1;
    while host.info(&former.join(DATA))?.is_some() {
        number += 1;
        former = beside(host, directory, &format!("{name}-{number}"))?;
    }
    host.create_directories(&former, 0o700)?;
    host.rename(&data, &former.join(DATA))?;
    log.into_iter().try_for_each(|log| log.remove(host))?;
    Ok(Some(former))
}

fn give(host: &dyn Host, path: &Path, user: u32, group: u32) -> Result<(), HostError> {
    host.set_owner(path, user, group)?;
    if host.info(path)?.is_some_and(|info| info.kind == FileKind::Directory) {
        for name in host.list(path)?.unwrap_or_default() {
            give(host, &path.join(name), user, group)?;
        }
    }
    Ok(())
}

/// Changes arguments in the manifest of the member, if there is one.
pub fn set_arguments(host: &dyn Host, arguments: &[(&str, &str)]) -> Result<(), HostError> {
    let Some(manifest) = Manifest::read(host, Component::Etcd)? else { return Ok(()) };
    host.write_file(&FileSpec {
        // Stage the file elsewhere, because the kubelet reads every file in the manifest directory.
        staging: Staging::In(Path::new(KUBERNETES_DIR)),
        ..FileSpec::new(
            Path::new(&Component::Etcd.manifest()),
            0o600,
            manifest.with_arguments(arguments).as_bytes(),
        )
    })?;
    Ok(())
}

/// Starts or stops the kubelet.
pub fn kubelet(context: Context<'_>, action: ServiceAction) -> Result<(), ChangeError> {
    let told = service::perform(context.host, action, context.called_as)?;
    told.into_iter().for_each(|event| context.tell(event));
    Ok(())
}

/// Starts the kubelet, and waits until this node's control-plane components are healthy.
pub async fn start_control_plane(context: Context<'_>) -> Result<(), ChangeError> {
    kubelet(context, ServiceAction::Start)?;
    let host = context.host;
    let limit = Timeouts::default().control_plane_component_health_check;
    let target = |component| health::target(host, Path::new(MANIFESTS_DIR), component, "127.0.0.1");
    let mut targets = Vec::new();
    for component in Component::ALL {
        if host.info(Path::new(&component.manifest()))?.is_some() {
            targets.push(target(component)?);
        }
    }
    let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, limit);
    health::wait_for_components(&targets, &api, host, limit, context.reporter).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn former_data_never_meet_others_in_their_place() {
        let mut machine = FakeHost::ready();
        machine
            .file("/var/lib/etcd/member/new", "")
            .file("/var/lib/etcd-before-20260101T000000Z/member/old", "");
        let host = Overlay::over(&machine);
        let now = "2026-01-01T00:00:00Z".parse().unwrap();
        let former = move_aside(&host, Path::new("/var/lib/etcd"), None, now).unwrap();
        assert_eq!(former, Some("/var/lib/etcd-before-20260101T000000Z-2".into()));
        assert_eq!(move_aside(&host, Path::new("/var/lib/etcd"), None, now).unwrap(), None);
    }
}
