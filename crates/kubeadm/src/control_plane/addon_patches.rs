//! The patches of CoreDNS and kube-proxy, which the cluster keeps, and not its nodes.
//!
//! The last control-plane node upgrades these add-ons, and it need not be the node that was given their patches.

use std::path::Path;
use std::time::Duration;

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::addons::AddonError;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::artifacts::patches::{PatchFile, PatchTarget, Patches};
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::{HostError, Observe};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::artifacts::{ArtifactError, Artifacts};
use super::kept_patches;
use crate::Context;
use crate::actions::error::ChangeError;
use crate::config::selection::Selection;
use crate::config::stored_config::StoredError;

/// The name of the ConfigMap.
const NAME: &str = "kubewright-addon-patches";
const ENTRY: &str = "patches";
/// The API server may have just started.
const SAVE_TIMEOUT: Duration = Duration::from_secs(60);
pub(super) const PHASES: [&str; 2] = ["addon/coredns", "addon/kube-proxy"];

/// A patch file of an add-on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct SharedPatch {
    phase: String,
    path: String,
    content: String,
    /// The node that was given the patch.
    node: String,
    /// The Kubernetes version of the run that has used the patch.
    version: String,
}

/// What a run on one node has to say about the patches of the add-ons.
pub(crate) struct NodePatches {
    node: String,
    own: Vec<SharedPatch>,
    /// The phases for which the run replaces or drops the patches of all nodes.
    decided: Vec<&'static str>,
    /// The phases for which it drops only those of this node.
    withdrawn: Vec<&'static str>,
}

/// The cluster's patches after a run.
#[derive(Default)]
pub(crate) struct SharedPatches {
    all: Vec<SharedPatch>,
    /// Those that come from earlier runs, and that the run must apply.
    inherited: Vec<SharedPatch>,
    has_changed: bool,
}

impl NodePatches {
    /// Reads the patches that the user or the cluster file has `given` to a run. Without a patch for an add-on, the run drops the
    /// cluster's if they came from this node, if the directory is empty, or if the cluster file has removed them.
    pub fn observe(
        host: &dyn Observe,
        given: Option<&str>,
        selection: &Selection,
        config: &InitConfiguration,
    ) -> Result<Self, HostError> {
        let given = given.filter(|it| !it.is_empty()).map(Path::new);
        let used = given.map(|it| kept_patches::patches_in(host, it)).transpose()?;
        let (drops_all, used) = (used.as_ref().is_some_and(Vec::is_empty), used.unwrap_or_default());
        let (mut decided, mut withdrawn) = (Vec::new(), Vec::new());
        for phase in PHASES.into_iter().filter(|phase| selection.includes(phase)) {
            let is_given = used.iter().any(|(_, its)| *its == phase);
            if drops_all || is_given || kept_patches::are_from_cluster_file(host, Some(phase))? {
                decided.push(phase);
            } else if given.is_some() {
                withdrawn.push(phase);
            }
        }
        let node = config.node_registration.name.clone();
        let shared = |(file, phase): (PatchFile, &str)| SharedPatch {
            phase: phase.into(),
            path: file.path,
            // A patch that is no text has failed the run by now.
            content: host::text::lossy(&file.content),
            node: node.clone(),
            version: config.cluster.kubernetes_version.clone(),
        };
        let own = used.into_iter().filter(|(_, phase)| decided.contains(phase)).map(shared).collect();
        Ok(Self { node, own, decided, withdrawn })
    }

    /// The patches of a cluster that this run has created.
    pub fn into_shared(self) -> SharedPatches {
        self.merge_into(Vec::new())
    }

    /// Whether the run has no patch for an add-on.
    pub fn is_empty(&self) -> bool {
        self.own.is_empty()
    }

    /// Reads the cluster's copy, and puts the decisions of this run into it.
    pub async fn merge(self, client: &Client) -> Result<SharedPatches, StoredError> {
        let map = client.find(&path().map_err(failed)?).await.map_err(failed)?.unwrap_or_default();
        let stored = serde_json::from_str(map["data"][ENTRY].as_str().unwrap_or("[]"));
        Ok(self.merge_into(stored.map_err(|source| StoredError::Unreadable {
            name: NAME,
            entry: ENTRY,
            source,
        })?))
    }

    fn merge_into(self, stored: Vec<SharedPatch>) -> SharedPatches {
        let is_dropped = |SharedPatch { phase, node, .. }: &SharedPatch| {
            self.decided.contains(&phase.as_str())
                || *node == self.node && self.withdrawn.contains(&phase.as_str())
        };
        let inherited: Vec<_> = stored.iter().filter(|patch| !is_dropped(patch)).cloned().collect();
        let all = [inherited.clone(), self.own].concat();
        SharedPatches { has_changed: all != stored, all, inherited }
    }
}

impl SharedPatches {
    /// Applies the patches of earlier runs to the rendered add-ons.
    pub fn apply(
        &self,
        context: Context<'_>,
        selection: &Selection,
        version: &str,
        rendered: &mut Artifacts,
    ) -> Result<(), ArtifactError> {
        let patches = Patches::parse(NAME, self.inherited(selection, version)?, context.release)?;
        let objects = rendered.coredns.objects.iter_mut();
        for object in objects.chain(rendered.kube_proxy.iter_mut().map(|made| &mut made.object)) {
            let (workload, target) = match object.kind() {
                "Deployment" => ("CoreDNS Deployment", PatchTarget::CoreDnsDeployment),
                "DaemonSet" => ("kube-proxy DaemonSet", PatchTarget::KubeProxyDaemonSet),
                _ => continue,
            };
            let patched = patches.apply(target, &object.document);
            object.document = patched.map_err(|reason| AddonError::Patch { workload, reason })?.document;
        }
        Ok(())
    }

    /// The patches of earlier runs for the selected add-ons. Fails on an image for another version, at which the add-on would
    /// silently stay behind.
    fn inherited(&self, selection: &Selection, version: &str) -> Result<Vec<PatchFile>, HostError> {
        let mut files = Vec::new();
        for patch in self.inherited.iter().filter(|patch| selection.includes(&patch.phase)) {
            let file = PatchFile { path: patch.path.clone(), content: patch.content.clone().into() };
            if patch.version != version && kept_patches::sets_image(&file) {
                return Err(kept_patches::outdated_image(&format!("the cluster's patch {}", patch.path)));
            }
            files.push(file);
        }
        Ok(files)
    }

    /// Stores the patches, if the run has changed them.
    pub async fn save(&self, client: &Client) -> Result<(), ChangeError> {
        if !self.has_changed {
            return Ok(());
        }
        let saved =
            Poll::shared().retry(Deadline::after(SAVE_TIMEOUT), async || self.write(client).await).await;
        saved.map_err(|source| ChangeError::Api {
            context: format!("cannot write the ConfigMap {NAME}"),
            source,
        })
    }

    async fn write(&self, client: &Client) -> Result<(), ApiError> {
        if self.all.is_empty() {
            return client.delete(&path()?).await.map(drop);
        }
        let map = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": NAME, "namespace": KUBE_SYSTEM },
            "data": { ENTRY: json!(self.all).to_string() },
        });
        match client.create(&map).await {
            Err(e) if e.is_already_exists() => client.replace(&map).await.map(drop),
            created => created.map(drop),
        }
    }
}

fn path() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(NAME))
}

fn failed(source: ApiError) -> StoredError {
    StoredError::Api { name: NAME, source }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::configuration::{INIT, init};
    use crate::testbed::fake_host::FakeHost;
    use crate::testbed::stored;

    const DNS: &str = "corednsdeployment.yaml";

    fn of_cluster() -> Vec<SharedPatch> {
        serde_json::from_slice(&stored("../v6/addon-patches.json")).unwrap()
    }

    /// The names of the patches that a run inherits, and of those that the cluster has afterwards.
    fn run(node: &str, directory: Option<&str>) -> [String; 2] {
        let (mut machine, mut config) = (FakeHost::ready(), init(INIT));
        machine.file("/kubelet/kubeletconfiguration.yaml", "maxPods: 1").directory("/empty");
        machine.file("/dns/corednsdeployment1.yaml", "{}");
        config.node_registration.name = node.into();
        let own = NodePatches::observe(&machine, directory, &Selection::everything(), &config).unwrap();
        let SharedPatches { inherited, all, .. } = own.merge_into(of_cluster());
        [inherited, all].map(|patches| Vec::from_iter(patches.into_iter().map(|it| it.path)).join(" "))
    }

    #[test]
    fn a_run_inherits_the_patches_of_an_addon_unless_it_replaces_or_drops_them() {
        assert_eq!(run("cp1", None), [DNS, DNS]);
        assert_eq!(run("cp1", Some("/kubelet")), ["", ""]);
        assert_eq!(run("cp2", Some("/kubelet")), [DNS, DNS]);
        assert_eq!(run("cp2", Some("/dns")), ["", "corednsdeployment1.yaml"]);
        assert_eq!(run("cp2", Some("/empty")), ["", ""]);
    }

    #[test]
    fn an_inherited_image_is_only_for_the_version_of_its_run() {
        let mut inherited = of_cluster();
        assert_eq!(json!(inherited).to_string().as_bytes(), stored("../v6/addon-patches.json").trim_ascii());
        inherited[0].content = "spec: {template: {spec: {containers: [{name: coredns, image: own}]}}}".into();
        let shared = SharedPatches { inherited, ..SharedPatches::default() };
        assert_eq!(shared.inherited(&Selection::everything(), "v1.37.3").unwrap().len(), 1);
        shared.inherited(&Selection::everything(), "v1.38.0").unwrap_err();
    }
}
