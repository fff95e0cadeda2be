//! Finds out how far an earlier `join` got, from its record or else from the files that it left.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use cluster::api::System;
use cluster::api::internal::{Etcd, JoinConfiguration};
use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout;
use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::ports::{
    CONTROLLER_MANAGER_PORT, ETCD_CLIENT_PORT, ETCD_PEER_PORT, KUBELET_PORT, SCHEDULER_PORT,
};
use host::{HostError, Observe};
use pki::{Certificate, PublicKeyPin};

use super::JoinError;
use crate::config::intent::Intent;
use crate::plan::{Fold, RunState};
use crate::preflight::Exemptions;
use crate::{Context, Difference};

/// The fixed ports that a control plane occupies once the kubelet has started it. The API server's port is configurable.
const CONTROL_PLANE_PORTS: [u16; 4] =
    [CONTROLLER_MANAGER_PORT, SCHEDULER_PORT, ETCD_CLIENT_PORT, ETCD_PEER_PORT];

/// How far an earlier run got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Position {
    /// No earlier run of this `join` was found, so the preflight checks decide.
    Fresh,
    /// An unfinished run with the same intent left exactly these files and ports.
    Unfinished(Exemptions),
    /// The node has joined.
    Finished,
}

impl Position {
    /// What the control-plane checks ignore. If an earlier run wrote the etcd manifest, etcd's data directory is that run's too.
    pub fn exempt_of_control_plane(&self, etcd: &Etcd) -> Exemptions {
        let mut exempt = self.exempt().clone();
        if let Etcd::Local(etcd) = etcd
            && exempt.paths.contains(Path::new(&layout::manifest("etcd")))
        {
            exempt.paths.insert(PathBuf::from(&etcd.data_dir));
        }
        exempt
    }

    /// What the preflight checks ignore.
    pub fn exempt(&self) -> &Exemptions {
        match self {
            Self::Unfinished(exempt) => exempt,
            Self::Fresh | Self::Finished => const { &Exemptions::none() },
        }
    }
}

/// Inspects the record and the host. Under the name `kubeadm`, a finished run counts as fresh, so kubeadm's checks judge it.
pub fn observe(
    context: Context<'_>,
    config: &JoinConfiguration,
    fold: &Fold,
    intent: &Intent,
) -> Result<Position, JoinError> {
    let differences = intent.differences(&fold.intent);
    match fold.state {
        RunState::None => Ok(match left_behind(context, config)? {
            Position::Finished if !context.does(Difference::ComparesWithEarlierRun) => Position::Fresh,
            position => position,
        }),
        RunState::Finished => {
            let has_identity = context.host.info(Path::new(KUBELET_KUBECONFIG))?.is_some();
            let done =
                has_identity && differences.is_empty() && context.does(Difference::ComparesWithEarlierRun);
            Ok(if done { Position::Finished } else { Position::Fresh })
        }
        RunState::Unfinished if differences.is_empty() => {
            let paths =
                fold.touched.iter().filter(|touch| touch.verb == "write" || touch.verb == "bootstrap");
            let paths: BTreeSet<PathBuf> = paths.map(|touch| PathBuf::from(&touch.target)).collect();
            let mut ports = BTreeSet::from([KUBELET_PORT]);
            if let Some(node) = &config.control_plane {
                ports.extend(CONTROL_PLANE_PORTS);
                ports.extend(u16::try_from(node.local_api_endpoint.bind_port));
            }
            Ok(Position::Unfinished(Exemptions { paths, ports }))
        }
        RunState::Unfinished if context.does(Difference::ComparesWithEarlierRun) => {
            Err(JoinError::OtherIntent { began: fold.began.clone().unwrap_or_default(), differences })
        }
        RunState::Unfinished => Ok(Position::Fresh),
    }
}

/// Detects an earlier run that has no record. If the host has the requested CA, that file and a `kubelet.conf` that trusts it
/// are attributed to an earlier run with the same intent.
///
/// DIFFERS: kubeadm refuses any existing CA file. With that rule, a run that lost its record could not be resumed.
fn left_behind(context: Context<'_>, config: &JoinConfiguration) -> Result<Position, HostError> {
    let path = System::of(context.host).path(&config.ca_cert_path);
    let Some(authority) = context.host.read(&path)? else { return Ok(Position::Fresh) };
    let Ok(authority) = Certificate::parse_all_pem(&authority) else { return Ok(Position::Fresh) };
    // Under the name `kubewright`, discovery compares the file with the cluster's CA later.
    if !context.does(Difference::RefusesForeignCa) && !is_pinned(config, &authority) {
        return Ok(Position::Fresh);
    }
    let kubelet = PathBuf::from(KUBELET_KUBECONFIG);
    match context.host.read(&kubelet)? {
        None => Ok(Position::Unfinished(Exemptions { paths: [path].into(), ports: BTreeSet::new() })),
        Some(identity) if !trusts(&identity, &authority) => Ok(Position::Fresh),
        // Discovery does not run for a finished join, so the CA must be pinned here.
        Some(_) if kubelet_listens(context.host) => {
            let is_done = config.control_plane.is_none() && is_pinned(config, &authority);
            Ok(if is_done { Position::Finished } else { Position::Fresh })
        }
        Some(_) => {
            Ok(Position::Unfinished(Exemptions { paths: [path, kubelet].into(), ports: BTreeSet::new() }))
        }
    }
}

fn is_pinned(config: &JoinConfiguration, authority: &[Certificate]) -> bool {
    let hashes = config.discovery.bootstrap_token.as_ref().map(|token| token.ca_cert_hashes.as_slice());
    let pins: Vec<PublicKeyPin> =
        hashes.unwrap_or_default().iter().filter_map(|pin| pin.parse().ok()).collect();
    PublicKeyPin::check_any(&pins, authority).is_ok()
}

fn trusts(kubeconfig: &[u8], authority: &[Certificate]) -> bool {
    let parsed = Kubeconfig::parse(&host::text::lossy(kubeconfig)).ok();
    let trusted = parsed.as_ref().and_then(Kubeconfig::current_cluster).map(|(_, cluster)| cluster.ca_data());
    Certificate::parse_all_pem(&trusted.unwrap_or_default()).is_ok_and(|trusted| trusted == authority)
}

fn kubelet_listens(host: &dyn Observe) -> bool {
    host.try_listen(SocketAddr::from((Ipv4Addr::UNSPECIFIED, KUBELET_PORT))).is_err()
}

#[cfg(test)]
mod tests;
