//! What this machine knows without asking the cluster.

use cluster::artifacts::layout::KUBELET_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use host::Observe;
use host::service::Query;
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::certs::{
    CertsRequest, Expirations, KUBELET_SERVING, State, Story, check_expiration, kubelet_expirations,
};
use kubeadm::context::WarningCollector;
use kubeadm::observed::kubelet_settings::KubeletSettings;
use kubeadm::observed::manifest::certificates_dir;

use super::StatusRequest;
use crate::rotation;

/// The components that every control-plane node has.
const SERVING: [Component; 3] =
    [Component::KubeApiServer, Component::KubeControllerManager, Component::KubeScheduler];

/// The certificates of this node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Certificates {
    /// `None` if they could not be read in time.
    pub all: Option<Expirations>,
    /// On a control-plane node, the certificate that expires first, with its expiry.
    pub first: Option<(&'static str, Timestamp)>,
    /// The warnings of `certs check-expiration`, and a reminder if a CA rotation is in progress.
    pub warnings: Vec<String>,
}

/// Whether this machine has a part of a control plane, and which components it lacks.
pub(super) fn control_plane(host: &dyn Observe) -> (bool, Vec<&'static str>) {
    let is_there = |component: Component| host.exists(component.manifest().as_ref());
    let (there, missing): (Vec<_>, Vec<_>) = SERVING.into_iter().partition(|component| is_there(*component));
    // A host with only etcd serves a control plane elsewhere, so it lacks nothing.
    let missing = if there.is_empty() { Vec::new() } else { missing };
    (!there.is_empty() || is_there(Component::Etcd), missing.into_iter().map(Component::name).collect())
}

pub(super) async fn certificates(
    context: Context<'_>,
    request: &StatusRequest,
    has_control_plane: bool,
) -> Certificates {
    let listener = WarningCollector::default();
    let quiet = Context { reporter: &listener, ..context };
    if !has_control_plane {
        let kubelet = kubelet_expirations(quiet, &certificates_dir(context.host), context.clock.now());
        return Certificates {
            all: Some(Expirations { kubelet, ..Expirations::default() }),
            ..Certificates::default()
        };
    }
    let certs =
        CertsRequest { config: None, certificates: String::new(), kubeconfig: request.kubeconfig.clone() };
    let found = check_expiration(quiet, &certs, Story::Untold).await;
    let mut warnings = listener.into_messages();
    let found = found.inspect_err(|e| warnings.push(host::Diagnostic::of(e).one_line())).ok();
    warnings.extend(rotation::reminder(context));
    // No client can verify the serving certificate that a kubelet has signed itself, so nothing happens when it expires.
    let is_own_choice = KubeletSettings::observe(context.host).serving_certificate.is_none();
    let ends = found.iter().flat_map(Expirations::all).filter_map(|one| match one.state {
        State::Present { authority: None, .. } if one.name == KUBELET_SERVING && is_own_choice => None,
        State::Present { end, .. } => Some((one.name, end)),
        _ => None,
    });
    Certificates { first: ends.min_by_key(|(_, end)| *end), all: found, warnings }
}

pub(super) fn kubelet_runs(host: &dyn Observe) -> Option<bool> {
    host.info(KUBELET_KUBECONFIG.as_ref()).ok()??;
    host.service_manager()?;
    Some(host.query(Query::ServiceActive("kubelet")).is_ok_and(|answer| answer.success))
}
