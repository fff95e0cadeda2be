//! Rules for a scheduler or controller manager that runs, and does not do its work.

use cluster::artifacts::static_pod::Component;
use host::Code;
use jiff::{SignedDuration, Timestamp};
use kubeadm::actions::components::api_connection::CLIENTS;
use serde_json::Value;

use super::Rule;
use super::static_pods::{cause, on, part_of};
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::connections::ConnectionView;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;

pub(super) const RULES: &[Rule] = &[cut_off, leaderless];

const FAILING: Code = Code("doctor.component-failing");
/// How long a Lease may have expired before an instance takes it over.
const TAKEOVER_TIMEOUT: SignedDuration = SignedDuration::from_secs(45);

fn consequence(component: Component) -> &'static str {
    if component == Component::KubeScheduler { "schedules no Pods" } else { "runs no controllers" }
}

fn cut_off(look: &Look<'_>) -> Vec<Fault> {
    let fault = |ConnectionView { component, complaint, proxy }: &ConnectionView| {
        let (name, path) = (component.name(), component.manifest());
        let message = format!("{name} does not reach the API server, and {}", consequence(*component));
        let fault = match proxy {
            Some(proxy) => {
                let message = format!("{message}: {}", proxy.message());
                cause(look, *component, Code("doctor.api-behind-proxy"), message).decide(format!(
                    "remove the proxy variables from {path}, or add {} to NO_PROXY there. If extraEnvs or a patch sets them, correct that too",
                    proxy.server_host
                ))
            }
            None => on(look, Fault::effect(part_of(*component), FAILING, message))
                .slowness_if(complaint.is_timeout)
                .decide(format!(
                    "correct what the evidence shows: the server or the credentials in its kubeconfig, its arguments in {path}, or a firewall"
                )),
        };
        fault.seen(&complaint.reason)
    };
    look.cut_off.iter().map(fault).collect()
}

/// No instance renews the Lease. A control-plane node needs no Lease to know this: its own instance takes over, or has a fault.
fn leaderless(look: &Look<'_>) -> Vec<Fault> {
    let Some(objects) = &look.objects else { return Vec::new() };
    let renewed = |lease: &Value| lease["spec"]["renewTime"].as_str()?.parse::<Timestamp>().ok();
    // API servers renew Leases too, so a clock that is fast on this machine makes no Lease old.
    let Some(newest) = objects.leases.iter().flatten().filter_map(renewed).max() else { return Vec::new() };
    let fault = |component: Component| {
        let name = component.name();
        let pods = objects.pods.iter().flatten();
        let pods: Vec<_> = pods.filter(|pod| pod.is_of_control_plane && pod.name.starts_with(name)).collect();
        if look.component(component).is_some() || pods.is_empty() || !pods.iter().all(|pod| pod.uses_lease) {
            return None;
        }
        let lease = objects.leases.iter().flatten().find(|lease| lease["metadata"]["name"] == name)?;
        let (time, duration) = (renewed(lease)?, lease["spec"]["leaseDurationSeconds"].as_i64()?);
        let limit = SignedDuration::from_secs(duration).saturating_add(TAKEOVER_TIMEOUT);
        (newest.min(look.now).duration_since(time) > limit).then(|| {
            let message = format!("no {name} is the leader, so the cluster {}", consequence(component));
            Fault::effect(part_of(component), FAILING, message)
                .seen(format!("its Lease was last renewed at {time}"))
                .advise(Step::inspection("find the cause", "kubewright doctor").on(StepPlace::ControlPlane))
        })
    };
    CLIENTS.into_iter().filter_map(fault).collect()
}
