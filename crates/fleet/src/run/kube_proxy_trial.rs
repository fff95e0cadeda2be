//! Tries new settings of kube-proxy on one node, before the cluster stores them.

use std::time::Duration;

use cluster::artifacts::object::KUBE_SYSTEM;
use lifecycle::addons::manifests::requests::CheckReadiness;
use lifecycle::addons::manifests::{ObjectId, Obstacle};
use lifecycle::agent::reach::{Port, Protocol, Reach, Target};
use lifecycle::agent::requests::ProbeTargets;
use lifecycle::function_check::API_SERVICE_PORT;
use lifecycle::settings::shared_settings::TrialState;
use lifecycle::settings::shared_settings::requests::{
    ConfigureKubeProxy, EndKubeProxyTrial, ObserveKubeProxyTrial, StartKubeProxyTrial,
};

use crate::FleetError;
use crate::connection::Site;
use crate::connection::hosts::Fleet;
use crate::file::Role;
use crate::plan::Plan;

/// The timeout for the new Pod to serve a new Service.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(75);
/// The timeout for replacing one Pod of kube-proxy.
const POD_TIMEOUT: Duration = Duration::from_secs(60);

impl Fleet<'_> {
    /// Fails, with the former settings back in place, unless a node with these settings reaches a Service.
    pub(crate) fn try_kube_proxy(
        &self,
        site: Site<'_>,
        plan: &Plan,
        settings: &str,
    ) -> Result<(), FleetError> {
        let hosts = self.file.present(Role::Worker).chain(self.file.present(Role::ControlPlane));
        let nodes = hosts.map(|host| host.name.clone()).filter(|name| !plan.down.contains(name)).collect();
        let chosen = site.connection.query(&StartKubeProxyTrial { settings: settings.into(), nodes })?;
        let Some(node) = chosen.and_then(|name| self.connections.get(&name)) else { return Ok(()) };
        site.begin(&format!("kube-proxy on {}", node.name));
        let attempt = || {
            let (reason, is_lasting) =
                match site.connection.query(&ObserveKubeProxyTrial { node: node.name.clone() })? {
                    TrialState::Starting(reason) => (reason, false),
                    TrialState::Failed(reason) => (reason, true),
                    TrialState::Running(address) => {
                        let targets = vec![Target {
                            address,
                            port: Port { protocol: Protocol::Tcp, number: API_SERVICE_PORT },
                            echoes: false,
                        }];
                        if node.query(&ProbeTargets { targets })? == [Reach::Open] {
                            return Ok(None);
                        }
                        ("the node does not reach a new Service".into(), false)
                    }
                };
            Ok(Some(Obstacle { object: daemon_set(), reason, is_lasting }))
        };
        let Some(Obstacle { reason, .. }) = site.wait(TRIAL_TIMEOUT, attempt)? else { return Ok(()) };
        site.connection.query(&EndKubeProxyTrial)?;
        let outcome = if self.wait_for_kube_proxy(site)?.is_none() {
            "has the former ones again"
        } else {
            "is getting the former ones again"
        };
        Err(FleetError::Trial {
            node: node.name.clone(),
            reason: format!("{reason}; it {outcome}, and no other node has got them"),
        })
    }

    /// Stores the settings, and waits until all Pods have them.
    pub(crate) fn configure_kube_proxy(&self, site: Site<'_>, settings: String) -> Result<(), FleetError> {
        site.connection.query(&ConfigureKubeProxy { settings })?;
        site.begin("kube-proxy on all nodes");
        self.require_kube_proxy(site)
    }

    /// Fails unless all nodes that are not lost get the current Pod of kube-proxy.
    pub(crate) fn require_kube_proxy(&self, site: Site<'_>) -> Result<(), FleetError> {
        let Some(Obstacle { reason, .. }) = self.wait_for_kube_proxy(site)? else { return Ok(()) };
        let help = "see which Pod fails: kubectl --namespace kube-system get pods --selector k8s-app=kube-proxy --output wide";
        Err(FleetError::Command {
            host: site.host.name.clone(),
            command: "restarting kube-proxy".into(),
            reason,
            help: Some(help.into()),
        })
    }

    /// A cluster without kube-proxy has nothing to wait for.
    fn wait_for_kube_proxy(&self, site: Site<'_>) -> Result<Option<Obstacle>, FleetError> {
        let timeout = POD_TIMEOUT.saturating_mul(u32::try_from(self.file.hosts.len()).unwrap_or(u32::MAX));
        let left = site.wait(timeout, || site.connection.query(&CheckReadiness(vec![daemon_set()])))?;
        Ok(left.filter(|obstacle| !obstacle.is_lasting))
    }
}

fn daemon_set() -> ObjectId {
    ObjectId {
        api_version: "apps/v1".into(),
        kind: "DaemonSet".into(),
        namespace: KUBE_SYSTEM.into(),
        name: "kube-proxy".into(),
    }
}
