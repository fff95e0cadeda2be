//! Warns of kube-proxy's IPVS mode, which Kubernetes is removing.

use cluster::api::component::IPVS_ENDS;

use super::{Scene, UpgradeCheck, warning};
use crate::context::finding::Finding;

pub(super) fn check(scene: &Scene<'_>) -> Option<Finding> {
    let cluster = &scene.config.cluster;
    let remedy =
        "change the mode to nftables: docs/guides/pod-networks.md, \"Change the mode of kube-proxy\"";
    let uses_ipvs =
        !cluster.proxy_disabled && cluster.component_configs.kube_proxy.document["mode"] == "ipvs";
    uses_ipvs.then(|| warning(UpgradeCheck::ProxyMode, IPVS_ENDS.into(), remedy))
}
