//! How far an earlier `init` got, derived from the actual state of the host and the cluster.

use std::collections::BTreeSet;
use std::path::Path;

use cluster::api::internal::{Etcd, InitConfiguration};
use cluster::artifacts::object::KUBE_PUBLIC;
use cluster::kube::ObjectPath;
use cluster::ports::{
    CONTROLLER_MANAGER_PORT, ETCD_CLIENT_PORT, ETCD_PEER_PORT, KUBELET_PORT, SCHEDULER_PORT,
};
use host::{HostError, Observe};

use crate::actions::cluster::api::ApiAccess;
use crate::actions::etcd::founding::is_planned;
use crate::control_plane::artifacts::Artifacts;
use crate::control_plane::plan::Layout;
use crate::plan::{Fold, RunState};
use crate::preflight::Exemptions;

const COMPONENT_PORTS: [u16; 5] =
    [KUBELET_PORT, CONTROLLER_MANAGER_PORT, SCHEDULER_PORT, ETCD_CLIENT_PORT, ETCD_PEER_PORT];

const RBAC: &str = "rbac.authorization.k8s.io/v1";
/// The objects in `kube-public` that publishing `cluster-info` creates.
const PUBLIC_OBJECTS: [(&str, &str, &str); 3] = [
    ("v1", "ConfigMap", "cluster-info"),
    (RBAC, "Role", "kubeadm:bootstrap-signer-clusterinfo"),
    (RBAC, "RoleBinding", "kubeadm:bootstrap-signer-clusterinfo"),
];

/// How far an earlier run got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Position {
    /// No earlier run with these settings has left anything. Preflight checks judge whatever else exists.
    Fresh,
    /// An unfinished run with the same settings left these paths and ports in use.
    Unfinished(Exemptions),
    /// A run with the same settings has finished.
    Finished,
}

/// Inspects the host. A manifest that equals what this run would write comes from an earlier run with the same settings. A
/// different manifest is foreign, and preflight checks will report it, unless a run that `is_restore` has left it unfinished.
pub async fn observe(
    host: &dyn Observe,
    api: &mut ApiAccess,
    config: &InitConfiguration,
    layout: &Layout,
    artifacts: &Artifacts,
    fold: &Fold,
    is_restore: bool,
) -> Result<Position, HostError> {
    let etcd = artifacts.etcd.iter().map(|manifest| ("etcd", manifest));
    let control_plane = artifacts.control_plane.iter().map(|(name, manifest)| (*name, manifest));
    let mut paths = BTreeSet::new();
    for (component, manifest) in etcd.chain(control_plane) {
        let path = layout.manifests.join(format!("{component}.yaml"));
        match host.read(&path)? {
            Some(content) if content == manifest.as_bytes() => _ = paths.insert(path),
            Some(content) if component == "etcd" && is_planned(&host::text::lossy(&content), manifest) => {
                _ = paths.insert(path);
            }
            Some(_) if is_restore && fold.state == RunState::Unfinished => _ = paths.insert(path),
            Some(_) => return Ok(Position::Fresh),
            None => {}
        }
    }
    if paths.is_empty() && fold.state != RunState::Unfinished {
        return Ok(Position::Fresh);
    }
    let complete = paths.len() == artifacts.control_plane.len() + artifacts.etcd.iter().count();
    let finished = match fold.state {
        RunState::Finished => complete,
        RunState::Unfinished => false,
        RunState::None => complete && last_objects_exist(host, api, artifacts).await,
    };
    if finished {
        return Ok(Position::Finished);
    }
    if let Etcd::Local(etcd) = &config.cluster.etcd {
        paths.insert(Path::new(&etcd.data_dir).to_path_buf());
    }
    let mut ports: BTreeSet<u16> = COMPONENT_PORTS.into();
    ports.extend(u16::try_from(config.local_api_endpoint.bind_port));
    Ok(Position::Unfinished(Exemptions { paths, ports }))
}

/// Whether all objects of the last phases exist. Without a record, this is the only sign that a run has finished.
async fn last_objects_exist(host: &dyn Observe, api: &mut ApiAccess, artifacts: &Artifacts) -> bool {
    let Ok(client) = api.client(host).await else { return false };
    let public = PUBLIC_OBJECTS.iter().map(|(api_version, kind, name)| {
        ObjectPath::collection(api_version, kind, KUBE_PUBLIC).map(|collection| collection.named(name))
    });
    let made = artifacts.token_grants.iter().chain(&artifacts.kube_proxy).map(|made| &made.object);
    let applied = made.chain(&artifacts.coredns.objects).map(|object| ObjectPath::of(&object.document));
    for path in public.chain(applied) {
        let Ok(path) = path else { return false };
        if !matches!(client.find(&path).await, Ok(Some(_))) {
            return false;
        }
    }
    true
}
