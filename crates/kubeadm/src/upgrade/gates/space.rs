//! Checks the free disk space for an upgrade's backups of etcd data and manifests.

use std::path::Path;

use cluster::api::internal::Etcd;
use cluster::artifacts::layout;

use super::{Scene, UpgradeCheck, error};
use crate::context::finding::Finding;

/// Extra space for two write-ahead logs of etcd, the manifests, and headroom for the kubelet.
const MARGIN: u64 = 256 << 20;

pub(super) fn check(scene: &Scene<'_>) -> Vec<Finding> {
    let host = scene.context.host;
    let Etcd::Local(etcd) = &scene.config.cluster.etcd else { return Vec::new() };
    let data = Path::new(&etcd.data_dir);
    let database = host.info(&data.join("member/snap/db")).ok().flatten().map_or(0, |info| info.size);
    let kept = Path::new(layout::TEMP_DIR);
    let kept =
        if host.info(kept).ok().flatten().is_some() { kept } else { Path::new(layout::KUBERNETES_DIR) };
    let judge = |(place, needed): (&Path, u64)| {
        let free = host.free_space(place).ok().filter(|free| *free < needed)?;
        Some(error(
            UpgradeCheck::DiskSpace,
            format!(
                "{} has {} MiB of free space, but an upgrade needs {}",
                place.display(),
                free >> 20,
                needed >> 20
            ),
            format!("free space there; backups from earlier upgrades are in {}", layout::TEMP_DIR),
        ))
    };
    let copied = if scene.etcd { database } else { 0 };
    [(kept, copied + MARGIN), (data, MARGIN)].into_iter().filter_map(judge).collect()
}
