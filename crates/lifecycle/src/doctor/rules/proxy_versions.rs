//! Rules for a kube-proxy whose version is not that of the API server.

use cluster::api::image_reference;
use cluster::api::version::KubernetesVersion;
use host::Code;

use super::Rule;
use super::nodes::SKEW;
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[linux_proxy];

/// kube-proxy and CoreDNS stay old if the last control-plane node was removed instead of upgraded. A restore can make them old again.
fn linux_proxy(look: &Look<'_>) -> Vec<Fault> {
    const NAME: &str = "kube-proxy";
    let fault = || {
        let mut daemon_sets = look.objects.as_ref()?.daemon_sets.as_ref()?.iter();
        let proxy = daemon_sets.find(|object| object["metadata"]["name"] == NAME)?;
        let mut containers = proxy.pointer("/spec/template/spec/containers")?.as_array()?.iter();
        let image = containers.find(|container| container["name"] == NAME)?["image"].as_str()?;
        let advice = [
            Step::decision("if an upgrade has not reached all control-plane nodes, finish it"),
            Step::alternative(
                "or, if you have restored a backup from before an upgrade, see what is left to do",
            )
            .running("kubewright etcd reconcile")
            .on(StepPlace::ControlPlane),
            Step::alternative(
                "or else, unless you have chosen this image, upgrade kube-proxy and CoreDNS; if they have patches that \
                 Kubewright has not applied, add --patches DIRECTORY",
            )
                .running("kubewright upgrade node phase addon all")
                .on(StepPlace::ControlPlane),
        ];
        Some(version_fault(look, Code("doctor.proxy-version"), NAME, image)?.advise_all(advice))
    };
    fault().into_iter().collect()
}

/// The fault of the kube-proxy `name`, without advice. `None` if it has the API server's version, or if its tag is no version.
pub(super) fn version_fault(look: &Look<'_>, code: Code, name: &str, image: &str) -> Option<Fault> {
    let (tag, cluster) = (image_reference::tag(image), &look.status.cluster.as_ref().ok()?.version);
    // Both may have a suffix, as in `v1.37.2-calico-hostprocess`.
    let [own, wanted] = [tag, cluster.as_str()].map(|text| text.split(['-', '+']).next().unwrap_or(text));
    let minor = |text: &str| text.parse::<KubernetesVersion>().ok().map(|version| version.minor);
    let (proxy, server) = minor(own).zip(minor(wanted)).filter(|_| own != wanted)?;
    let is = format!("{name} is {own}, the API server {wanted}");
    let fault = if proxy > server || proxy.saturating_add(SKEW) < server {
        Fault::cause(Part::Administration, code, format!("{is}: Kubernetes does not support that"))
    } else {
        Fault::note(Part::Proxy, code, is)
    };
    Some(fault.seen(format!("its image is {image}")))
}
