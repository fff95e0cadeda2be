//! Takes the programs of the sandbox out of the node's images, which have no shell to do it.
//!
//! With any runtime, the image of a running component can be seen through its process. Other images need containerd.

use std::path::{Path, PathBuf};

use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::static_pod::Component;
use cri::{ContainerState, Limits, Runtime};
use host::action::Action;
use host::{FileKind, Host, HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::etcd::space;
use kubeadm::actions::node::known_runtime::CONTAINERD;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::manifest::Manifest;

use super::{Trial, Verdict};
use crate::etcd::utility;

/// Names in the sandbox's directory.
pub(super) const PROGRAMS: &str = "programs";
const MOUNT_POINTS: &str = "images";
pub(super) const ETCDUTL: &str = "etcdutl";
/// Where images keep their programs.
const SEARCH_PATH: [&str; 4] = ["usr/local/bin", "usr/bin", "bin", ""];
const PART: usize = 4 << 20;
/// The room for the programs and, while it is pulled, an image.
pub(crate) const ROOM: u64 = 400 << 20;

struct Images<'a> {
    context: Context<'a>,
    runtime: Runtime,
    socket: String,
    directory: &'a Path,
}

/// Copies the programs into [`PROGRAMS`].
pub(super) async fn provide(
    context: Context<'_>,
    trial: &Trial<'_>,
    directory: &Path,
) -> Result<(), Verdict> {
    let host = context.host;
    let member = EtcdMemberHost::observe_any(host)?;
    space::require(host, directory, ROOM, Some(member.as_ref().map_or(directory, |it| &it.directory)))
        .map_err(Verdict::not_run)?;
    host.create_directories(&directory.join(PROGRAMS), 0o755)?;
    let socket = KubeletSettings::observe(host).cri_socket(host);
    let runtime = Runtime::connect(&socket, Limits::default()).await.map_err(Verdict::not_run)?;
    let images = Images { context, runtime, socket, directory };
    let (api_server, etcd) = (Component::KubeApiServer, Component::Etcd);
    images.copy(api_server, trial.api_server_image, &[api_server.name()]).await?;
    let service = member.as_ref().and_then(EtcdMemberHost::service).and(host.find_program(etcd.name()));
    match service {
        Some(program) => copy(host, &program, &images.place(etcd.name()))?,
        None => images.copy(etcd, trial.etcd_image, &[etcd.name(), ETCDUTL]).await?,
    }
    let lacks = |name| host.info(&images.place(name)).is_ok_and(|info| info.is_none());
    if trial.data.is_some() && lacks(ETCDUTL) {
        match (host.find_program(ETCDUTL), utility::successor(trial.etcd_image)) {
            (Some(program), _) => copy(host, &program, &images.place(ETCDUTL))?,
            (None, Some(image)) => images.copy(etcd, &image, &[ETCDUTL]).await?,
            (None, None) => {}
        }
    }
    let needed = [(api_server.name(), trial.api_server_image), (etcd.name(), trial.etcd_image)];
    match needed
        .into_iter()
        .chain(trial.data.as_ref().map(|_| (ETCDUTL, trial.etcd_image)))
        .find(|(name, _)| lacks(name))
    {
        Some((name, image)) => {
            Err(Verdict::NotRun(format!("the image {image} has no program {name} in a usual place")))
        }
        None => Ok(()),
    }
}

/// Unmounts all images, also those that a killed run has left mounted.
pub(super) fn release(host: &dyn Host, directory: &Path) -> Result<(), HostError> {
    let Some(parent) = host.canonical(&directory.join(MOUNT_POINTS))? else { return Ok(()) };
    let socket = KubeletSettings::observe(host).cri_socket(host);
    for directory in host.list(&parent)?.unwrap_or_default().iter().map(|name| parent.join(name)) {
        let released = host.act(Action::UnmountImage { socket: path_of(&socket), directory: &directory });
        // After a reboot, or a mount that has failed, there may be nothing to undo.
        if host.mounts()?.iter().any(|mount| mount.target == directory) {
            released?;
        }
        host.remove_if_empty(&directory)?;
    }
    Ok(())
}

impl Images<'_> {
    fn place(&self, name: &str) -> PathBuf {
        self.directory.join(PROGRAMS).join(name)
    }

    /// Copies those of the programs that the image has.
    async fn copy(&self, component: Component, image: &str, names: &[&str]) -> Result<(), Verdict> {
        let host = self.context.host;
        let root = match self.running(component, image).await {
            Some(root) => root,
            None => self.mount(image).await?,
        };
        for name in names {
            if let Some(program) = find(host, &root, name) {
                copy(host, &program, &self.place(name))?;
            }
        }
        Ok(release(host, self.directory)?)
    }

    /// The root directory of this node's component, if it runs from the image.
    async fn running(&self, component: Component, image: &str) -> Option<PathBuf> {
        let host = self.context.host;
        Manifest::read(host, component).ok()?.filter(|manifest| manifest.image() == Some(image))?;
        let (pods, containers) =
            (self.runtime.pod_sandboxes().await.ok()?, self.runtime.containers().await.ok()?);
        let is_static = |id: &str| pods.iter().any(|pod| pod.id == id && pod.namespace == KUBE_SYSTEM);
        let container = containers.iter().find(|it| {
            it.name == component.name() && it.state == ContainerState::Running && is_static(&it.sandbox)
        })?;
        let has = |process: &Path, file, text: &str| {
            host.read(&process.join(file))
                .ok()
                .flatten()
                .is_some_and(|found| String::from_utf8_lossy(&found).contains(text))
        };
        let mut processes =
            host.list(Path::new("/proc")).ok()??.into_iter().map(|name| Path::new("/proc").join(name));
        Some(
            processes
                .find(|it| has(it, "comm", component.name()) && has(it, "cgroup", &container.id))?
                .join("root"),
        )
    }

    async fn mount(&self, image: &str) -> Result<PathBuf, Verdict> {
        let Self { context, runtime, .. } = self;
        let name = runtime.version().await.map_err(Verdict::not_run)?.name;
        if name != CONTAINERD.name {
            return Err(Verdict::NotRun(format!(
                "{image} does not run on this node, and {name} cannot export its binaries; containerd does"
            )));
        }
        if !runtime.has_image(image).await.map_err(Verdict::not_run)? {
            context.say(format!("Pulling {image}."));
            runtime.pull_image(image).await.map_err(Verdict::not_run)?;
        }
        // containerd takes no mount point twice before it has collected its garbage.
        let directory =
            self.directory.join(MOUNT_POINTS).join(context.clock.now().as_microsecond().to_string());
        context.host.create_directories(&directory, 0o700)?;
        let directory = context.host.canonical(&directory)?.unwrap_or(directory);
        context.host.act(Action::MountImage {
            socket: path_of(&self.socket),
            image,
            directory: &directory,
        })?;
        Ok(directory)
    }
}

fn path_of(socket: &str) -> &str {
    socket.trim_start_matches("unix://")
}

/// A program below the root directory of an image, whose absolute links lead into the image.
fn find(host: &dyn Observe, root: &Path, name: &str) -> Option<PathBuf> {
    let kind = |path: &Path| Some(host.info(path).ok()??.kind);
    SEARCH_PATH.iter().map(|directory| root.join(directory)).find_map(|directory| {
        let mut path = directory.join(name);
        if kind(&path)? == FileKind::Link {
            let target = host.read_link(&path).ok()?;
            path =
                target.strip_prefix("/").map_or_else(|_| directory.join(&target), |below| root.join(below));
        }
        (kind(&path)? == FileKind::File).then_some(path)
    })
}

fn copy(host: &dyn Host, from: &Path, to: &Path) -> Result<(), HostError> {
    let (mut file, mut offset) = (host.begin_file(to, 0o755)?, 0);
    loop {
        let part = host.read_part(from, offset, PART)?;
        if part.len() < PART {
            return file.complete(&part);
        }
        file.append(&part)?;
        offset += PART as u64;
    }
}
