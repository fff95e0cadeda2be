//! Rules for Services that never work, or fail for some connections.

use host::Code;
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::Rule;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[waiting, refusing];

/// A cloud may take this long to create a load balancer.
const LOAD_BALANCER_GRACE_PERIOD: SignedDuration = SignedDuration::from_mins(5);

/// Services that wait for a load balancer. Kubernetes itself creates none.
fn waiting(look: &Look<'_>) -> Vec<Fault> {
    let services = look.objects.as_ref().and_then(|objects| objects.load_balancers.as_ref());
    let has_address = |service: &Value| {
        service["status"]["loadBalancer"]["ingress"].as_array().is_some_and(|all| !all.is_empty())
    };
    let is_provided = services.into_iter().flatten().any(has_address);
    let is_waiting = |service: &&Value| {
        let created = service["metadata"]["creationTimestamp"].as_str().and_then(|time| time.parse().ok());
        let age = created.map(|created: Timestamp| look.now.duration_since(created));
        !has_address(service) && age.is_some_and(|age| age > LOAD_BALANCER_GRACE_PERIOD)
    };
    let fault = |service: &Value| {
        let text = |field: &str| service["metadata"][field].as_str().unwrap_or_default();
        let (why, remedy) = if is_provided {
            ("which others have got", "the events of the Service show why: kubectl describe service")
        } else {
            (
                "and nothing in this cluster provides one",
                "install the controller of your cloud, or one such as MetalLB; or use type: NodePort",
            )
        };
        let (namespace, name) = (text("namespace"), text("name"));
        let message = format!("Service {namespace}/{name} waits for a load balancer, {why}");
        Fault::note(Part::Pods, Code("doctor.no-load-balancer"), message).decide(remedy)
    };
    services.into_iter().flatten().filter(is_waiting).map(fault).collect()
}

/// Each connection goes to a random Pod of the Service, and fails if nothing listens there.
fn refusing(look: &Look<'_>) -> Vec<Fault> {
    let refusing = look.objects.as_ref().map(|objects| objects.refusing.as_slice()).unwrap_or_default();
    let fault = |(service, target): &(String, String)| {
        let message = format!("some connections to Service {service} fail, because {target} refuses them");
        Fault::note(Part::Pods, Code("doctor.backend-refuses"), message).decide(
            "correct targetPort of the Service, or give the Pods a readinessProbe; a network policy can refuse connections, too",
        )
    };
    refusing.iter().map(fault).collect()
}
