//! Waits for the add-ons that a step changes. Their former Pods keep serving, so no check of a node sees that the new ones fail.

use std::time::{Duration, Instant};

use cluster::artifacts::object::KUBE_SYSTEM;
use lifecycle::addons::manifests::requests::CheckReadiness;
use lifecycle::addons::manifests::{ObjectId, Obstacle};
use lifecycle::settings::own_settings::Phase;
use serde_json::Value;

use super::phases_of;
use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site};
use crate::plan::{Action, Step, is_of_dns};

/// A rollout has failed if its number of ready Pods stays the same for so long.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(120);

impl Fleet<'_> {
    /// The ConfigMaps and workloads that a step may change, with the ConfigMaps first. Not all of them exist.
    pub(super) fn objects_of(&self, step: &Step) -> Vec<ObjectId> {
        let sized = || {
            let addons = self.file.addon_sizes().into_iter();
            addons.flat_map(|it| ["Deployment", "DaemonSet"].map(|kind| id(kind, &it.namespace, &it.name)))
        };
        let dns = [id("ConfigMap", KUBE_SYSTEM, "coredns"), id("Deployment", KUBE_SYSTEM, "coredns")];
        let proxy = [id("ConfigMap", KUBE_SYSTEM, "kube-proxy"), id("DaemonSet", KUBE_SYSTEM, "kube-proxy")];
        let mut objects = Vec::new();
        match step.action {
            Action::ConfigureCluster => {
                objects
                    .extend(["kubeadm-config", "kubelet-config"].map(|it| id("ConfigMap", KUBE_SYSTEM, it)));
                let fields = || step.changes.iter().filter_map(|change| change.name.split_once('.'));
                if fields().any(|(kind, _)| kind == "KubeProxyConfiguration") {
                    objects.extend(proxy);
                }
                if fields().any(|(_, field)| is_of_dns(field)) {
                    objects.extend(dns.into_iter().chain(sized()));
                }
            }
            Action::Patch => {
                let phases = phases_of(step);
                objects.extend(dns.into_iter().filter(|_| phases.contains(&Phase::CoreDns)));
                objects.extend(proxy.into_iter().filter(|_| phases.contains(&Phase::KubeProxy)));
            }
            Action::SizeAddons => objects.extend(sized()),
            _ => {}
        }
        objects
    }

    /// The add-ons whose Pods a step may replace, and that are ready.
    pub(crate) fn ready_add_ons(
        &self,
        step: &Step,
        member: &Connection,
    ) -> Result<Vec<ObjectId>, FleetError> {
        let mut ready = Vec::new();
        for object in self.objects_of(step).into_iter().filter(|object| object.kind != "ConfigMap") {
            if member.query(&CheckReadiness(vec![object.clone()]))?.is_none() {
                ready.push(object);
            }
        }
        Ok(ready)
    }

    /// Does the work of a step on a control-plane node, and fails unless the add-ons that were ready before get ready again.
    pub(crate) fn with_rollouts(
        &self,
        step: &Step,
        site: Site<'_>,
        work: impl FnOnce() -> Result<(), FleetError>,
    ) -> Result<(), FleetError> {
        let ready = self.ready_add_ons(step, site.connection)?;
        work()?;
        let Some(Obstacle { object, reason, .. }) = self.wait_for_rollouts(site, site.connection, ready)?
        else {
            return Ok(());
        };
        Err(FleetError::Command {
            host: site.host.name.clone(),
            command: format!("replacing the Pods of {object}"),
            reason,
            help: Some("correct the image, the sizes or the patch of this add-on in the file".into()),
        })
    }

    /// Gives restored add-ons time to replace their Pods. A rollout that stalls is no error, because it may need a node that has yet to
    /// be rolled back.
    pub(super) fn wait_for_restored(
        &self,
        site: Site<'_>,
        member: &Connection,
        restored: &[Value],
    ) -> Result<(), FleetError> {
        let workloads = restored.iter().map(ObjectId::of).filter(|object| object.kind != "ConfigMap");
        self.wait_for_rollouts(site, member, workloads.collect()).map(drop)
    }

    /// Returns the first of these rollouts that has stalled.
    pub(crate) fn wait_for_rollouts(
        &self,
        site: Site<'_>,
        member: &Connection,
        workloads: Vec<ObjectId>,
    ) -> Result<Option<Obstacle>, FleetError> {
        if workloads.is_empty() {
            return Ok(None);
        }
        let timeout =
            PROGRESS_TIMEOUT.saturating_mul(u32::try_from(self.file.hosts.len() + 1).unwrap_or(u32::MAX));
        let (request, mut progress, mut since) = (CheckReadiness(workloads), String::new(), Instant::now());
        site.wait(timeout, || {
            let Some(obstacle) = member.query(&request)? else { return Ok(None) };
            // The cause follows the number of ready Pods, and changes with each restart of a container.
            let count =
                format!("{} {}", obstacle.object, obstacle.reason.split(';').next().unwrap_or_default());
            if count != progress {
                (progress, since) = (count, Instant::now());
            }
            Ok(Some(Obstacle {
                is_lasting: obstacle.is_lasting || since.elapsed() > PROGRESS_TIMEOUT,
                ..obstacle
            }))
        })
    }
}

fn id(kind: &str, namespace: &str, name: &str) -> ObjectId {
    let api_version = if kind == "ConfigMap" { "v1" } else { "apps/v1" };
    ObjectId {
        api_version: api_version.into(),
        kind: kind.into(),
        namespace: namespace.into(),
        name: name.into(),
    }
}
