//! The rule for API servers that stop before their clients have left them.

use cluster::artifacts::static_pod::Component;
use host::Code;
use kubeadm::observed::shutdown_delay::{self, ARGUMENT, render};

use super::Rule;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::endpoint::proxy::shutdown_delay_on;

pub(super) const RULES: &[Rule] = &[|look| short_delay(look).into_iter().collect()];

fn short_delay(look: &Look<'_>) -> Option<Fault> {
    // The clients of the only API server have nowhere to go.
    look.status.cluster.as_ref().ok()?.nodes.iter().filter(|it| it.is_control_plane).nth(1)?;
    let api_server = look.components.iter().find(|it| it.component == Component::KubeApiServer)?;
    let needed = shutdown_delay_on(look.host);
    let lack = match shutdown_delay::of(api_server.manifest.as_ref()?) {
        None => format!("no --{ARGUMENT}"),
        // With zero, the administrator has decided against a delay.
        Some(delay) if !delay.is_zero() && delay < needed => {
            format!("a --{ARGUMENT} of less than {}", render(needed))
        }
        Some(_) => return None,
    };
    let message = format!("this node's API server has {lack}, so requests fail when it restarts");
    Some(Fault::note(Part::Administration, Code("doctor.shutdown-delay"), message).decide(format!(
        "set {ARGUMENT} to {} in apiServer.extraArgs: in the cluster file, or in the ConfigMap kubeadm-config, followed by \
         `kubewright upgrade node` on each control-plane node",
        render(needed)
    )))
}
