//! The phases that configure the new cluster through its API: stored configuration, bootstrap tokens and addons.

use std::path::PathBuf;

use cluster::api::feature_gates::NODE_LOCAL_CRI_SOCKET;
use cluster::api::internal::{ClusterConfiguration, NodeRegistration};
use cluster::artifacts::kubelet::render_taint;
use cluster::artifacts::node::CONTROL_PLANE_LABELS;
use cluster::artifacts::upload_certs;

use crate::actions::cluster::bootstrap_tokens::BootstrapTokens;
use crate::actions::cluster::change::ClusterChange;
use crate::actions::cluster::upload_certs::UploadCerts;
use crate::actions::kubelet::change::KubeletChange;
use crate::actions::node::mark::{Mark, MarkNode};
use crate::actions::rehearsal;
use crate::change::Change;
use crate::context::event::Notice;
use crate::control_plane::artifacts::MadeObject;
use crate::plan::Step;

use super::{Planner, Upload, step};

impl Planner<'_> {
    pub(crate) fn upload_config(&self) -> Vec<Step<Change>> {
        let artifacts = self.inputs.artifacts;
        let mut kubeadm = vec![Change::say(Notice::StoringConfiguration)];
        kubeadm.extend(apply(&artifacts.cluster_configuration));
        let mut kubelet = vec![Change::say(Notice::StoringKubeletConfiguration)];
        kubelet.extend(apply(&artifacts.kubelet_configuration));
        kubelet.extend(runtime_annotation(&self.config.cluster, &self.config.node_registration, None));
        vec![
            step("upload-config/kubeadm", "objects", kubeadm),
            step("upload-config/kubelet", "objects", kubelet),
        ]
    }

    pub(super) fn upload_certs(&self) -> Vec<Step<Change>> {
        const PHASE: &str = "upload-certs";
        let Upload::Yes { key, show } = self.inputs.upload else {
            return vec![step(PHASE, "skipped", vec![Change::say(Notice::SkippingUploadCerts)])];
        };
        let mut changes = vec![
            Change::say(Notice::StoringCertificates),
            Change::Cluster(ClusterChange::UploadCerts(UploadCerts {
                files: upload_certs::transfers(&self.config.cluster),
                key: key.clone(),
            })),
        ];
        if *show {
            let shown = host::Secret::new(key.expose_hex().to_string());
            changes.push(Change::say(Notice::CertificateKey(shown)));
        }
        vec![step(PHASE, "objects", changes)]
    }

    pub(crate) fn mark_control_plane(&self) -> Vec<Step<Change>> {
        let node = self.config.node_registration.name.clone();
        let labels: Vec<String> = CONTROL_PLANE_LABELS.iter().map(|label| (*label).to_owned()).collect();
        let taints = self.config.node_registration.taints.clone().unwrap_or_default();
        let mut changes = vec![Change::say(Notice::MarkingLabels { node: node.clone(), labels })];
        if !taints.is_empty() {
            let shown = taints.iter().map(render_taint).collect();
            changes.push(Change::say(Notice::MarkingTaints { node: node.clone(), taints: shown }));
        }
        changes.push(Change::Cluster(ClusterChange::MarkNode(MarkNode {
            node,
            mark: Mark::ControlPlane { taints },
        })));
        vec![step("mark-control-plane", "node", changes)]
    }

    pub(super) fn bootstrap_token(&self) -> Vec<Step<Change>> {
        let mut changes = vec![Change::Cluster(ClusterChange::BootstrapTokens(BootstrapTokens {
            tokens: self.config.bootstrap_tokens.clone(),
            generated: self.inputs.generated_tokens.to_vec(),
            show: self.inputs.show_tokens,
        }))];
        changes.extend(apply(&self.inputs.artifacts.token_grants));
        changes.push(Change::say(Notice::CreatingClusterInfo));
        changes.push(Change::Cluster(ClusterChange::ClusterInfo {
            kubeconfig: self.inputs.layout.admin_kubeconfig.clone(),
        }));
        vec![step("bootstrap-token", "objects", changes)]
    }

    pub(super) fn kubelet_finalize(&self) -> Vec<Step<Change>> {
        const PHASE: &str = "kubelet-finalize/enable-client-cert-rotation";
        let layout = self.inputs.layout;
        let change = Change::Kubelet(KubeletChange::RotatingCredential {
            kubeconfig: layout.kubeconfigs.join("kubelet.conf"),
            certificate: self
                .inputs
                .artifacts
                .kubelet
                .certificate_directory
                .join("kubelet-client-current.pem"),
        });
        vec![step(PHASE, "kubeconfig", vec![change])]
    }

    pub(crate) fn addons(&self) -> Vec<Step<Change>> {
        let artifacts = self.inputs.artifacts;
        let addon = |phase: &'static str, name: &str, mut changes: Vec<Change>| {
            changes.push(Change::say(Notice::AppliedAddon(name.to_owned())));
            step(phase, "objects", changes)
        };
        let look_up = if self.config.dry_run { rehearsal::found_no_deployment() } else { Vec::new() };
        let look_up = look_up.into_iter().map(Change::say).collect();
        let mut coredns = self.with_told("addon/coredns", look_up);
        coredns.push(Change::Cluster(ClusterChange::CoreDns(Box::new(artifacts.coredns.clone()))));
        let mut kube_proxy = self.with_told("addon/kube-proxy", Vec::new());
        kube_proxy.extend(apply(&artifacts.kube_proxy));
        vec![addon("addon/coredns", "CoreDNS", coredns), addon("addon/kube-proxy", "kube-proxy", kube_proxy)]
    }
}

/// A node without an instance configuration has the socket of its runtime in an annotation.
pub(crate) fn runtime_annotation(
    cluster: &ClusterConfiguration,
    node: &NodeRegistration,
    kubeconfig: Option<PathBuf>,
) -> Option<Change> {
    let mark = || Mark::Runtime { socket: node.cri_socket.clone(), kubeconfig };
    cluster
        .is_switched_off(NODE_LOCAL_CRI_SOCKET)
        .then(|| Change::Cluster(ClusterChange::MarkNode(MarkNode { node: node.name.clone(), mark: mark() })))
}

/// The changes that apply objects, with each notice where kubeadm prints it.
pub(crate) fn apply(objects: &[MadeObject]) -> Vec<Change> {
    let change = |made: &MadeObject| {
        let make = Change::Cluster(ClusterChange::Object {
            object: Box::new(made.object.clone()),
            failure: made.failure,
        });
        made.told.iter().cloned().map(Change::say).chain([make]).collect::<Vec<_>>()
    };
    objects.iter().flat_map(change).collect()
}
