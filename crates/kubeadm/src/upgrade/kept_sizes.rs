//! Carries the sizes of the running CoreDNS and kube-proxy over to the new version.
//!
//! DIFFERS: kubeadm keeps only the replicas of CoreDNS. With its usual memory limit, CoreDNS is killed in a large cluster.

use cluster::api::internal::InitConfiguration;
use cluster::artifacts::addons::sizes::{Size, exceeds_limit};
use cluster::artifacts::addons::{coredns, kube_proxy};
use cluster::artifacts::object::Object;
use cluster::artifacts::patches::{PatchTarget, Patches};
use cluster::kube::{ApiError, Client, ObjectPath};
use serde_json::Value;

use super::kept_fields;
use crate::control_plane::artifacts::Artifacts;

/// Gives the rendered add-ons the sizes and other fields that somebody has chosen for the running ones.
pub(super) async fn keep(
    client: &Client,
    config: &InitConfiguration,
    patches: &Patches,
    rendered: &mut Artifacts,
) -> Result<(), ApiError> {
    // Both have just been rendered with patches, so they render without them too.
    let dns = coredns::addon(&config.cluster, None).map(|addon| addon.objects);
    let proxy =
        kube_proxy::addon(&config.cluster, &config.local_api_endpoint, &[], None).map(|addon| addon.objects);
    let stock: Vec<Object> = dns.into_iter().chain(proxy).flatten().collect();
    let objects = rendered
        .coredns
        .objects
        .iter_mut()
        .chain(rendered.kube_proxy.iter_mut().map(|made| &mut made.object));
    for object in objects {
        let target = match object.kind() {
            "Deployment" => PatchTarget::CoreDnsDeployment,
            "DaemonSet" => PatchTarget::KubeProxyDaemonSet,
            _ => continue,
        };
        let Some(stock) = stock.iter().find(|stock| stock.kind() == object.kind()) else { continue };
        if let Some(running) = client.find(&ObjectPath::of(&stock.document)?).await? {
            let patch =
                |document: &Value| patches.apply(target, document).ok().map(|patched| patched.document);
            carry_over(&running, stock, &patch, &mut object.document);
            kept_fields::carry_over(&running, &stock.document, &mut object.document);
        }
    }
    Ok(())
}

/// Copies the sizes in which `running` differs from the stock workload, except those that a patch sets.
fn carry_over(
    running: &Value,
    stock: &Object,
    patch: &dyn Fn(&Value) -> Option<Value>,
    rendered: &mut Value,
) {
    // Each add-on has one container, with the name of its workload.
    let container = stock.name();
    let value = |size: Size, workload: &Value| size.of(workload, container).cloned();
    let is_chosen = |size: &Size| {
        let usual = value(*size, &stock.document);
        // The API server fills in a missing `maxUnavailable`.
        let usual = usual.or_else(|| (*size == Size::MaxUnavailable).then(|| Value::from(1)));
        size.obstacle(running, container).is_none() && value(*size, running) != usual
    };
    let chosen: Vec<Size> = Size::ALL.into_iter().filter(is_chosen).collect();
    // A patch may set a size to its stock value. That shows only if the patch meets another value.
    let mut probe = stock.document.clone();
    for size in &chosen {
        size.set(&mut probe, container, value(*size, running));
    }
    let (probe, patched) = (patch(&probe).unwrap_or(probe), rendered.clone());
    for size in chosen {
        if value(size, &patched) == value(size, &stock.document)
            && value(size, &probe) == value(size, running)
        {
            size.set(rendered, container, value(size, running));
        }
    }
    // A request or limit from a patch may contradict the kept one, and then has priority too.
    for bounds in Size::BOUNDS {
        if exceeds_limit(rendered, container, bounds) {
            for size in bounds {
                size.set(rendered, container, value(size, &patched));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::patches::PatchFile;
    use cluster::release::Release;
    use serde_json::json;

    use super::*;
    use crate::testbed::configuration::{INIT, init};

    /// Returns the sizes after an upgrade, in the order of [`Size::ALL`]. `chosen` are those of the running add-on.
    fn upgraded(target: PatchTarget, chosen: &[(Size, Value)], patch: &str) -> Value {
        let config = init(INIT);
        let file = PatchFile { path: format!("{}.yaml", target.name()), content: patch.into() };
        let patches = Patches::parse("patches", vec![file], Release::newest()).unwrap();
        let workload = |patches: Option<&Patches>| {
            let objects = match target {
                PatchTarget::CoreDnsDeployment => coredns::addon(&config.cluster, patches).unwrap().objects,
                _ => {
                    kube_proxy::addon(&config.cluster, &config.local_api_endpoint, &[], patches)
                        .unwrap()
                        .objects
                }
            };
            objects.into_iter().find(|object| ["Deployment", "DaemonSet"].contains(&object.kind())).unwrap()
        };
        let (stock, mut rendered) = (workload(None), workload(Some(&patches)).document);
        let mut running = stock.document.clone();
        for (size, value) in chosen {
            size.set(&mut running, stock.name(), Some(value.clone()).filter(|value| !value.is_null()));
        }
        let patch = |document: &Value| Some(patches.apply(target, document).unwrap().document);
        carry_over(&running, &stock, &patch, &mut rendered);
        json!(Size::ALL.map(|size| size.of(&rendered, stock.name())))
    }

    fn memory_patch(limit: &str) -> String {
        let container = json!({ "name": "coredns", "resources": { "limits": { "memory": limit } } });
        json!({ "spec": { "template": { "spec": { "containers": [container] } } } }).to_string()
    }

    #[test]
    fn sizes_that_somebody_chose_survive_an_upgrade() {
        let dns = |chosen: &[(Size, Value)]| upgraded(PatchTarget::CoreDnsDeployment, chosen, "");
        assert_eq!(dns(&[]), json!([2, 1, "170Mi", "70Mi", null, "100m"]));
        let chosen = [
            (Size::Replicas, json!(63)),
            (Size::MaxUnavailable, json!("20%")),
            (Size::MemoryLimit, json!("340Mi")),
            (Size::CpuLimit, json!("2")),
            (Size::CpuRequest, Value::Null),
        ];
        assert_eq!(dns(&chosen), json!([63, "20%", "340Mi", "70Mi", "2", null]));
        let proxy = |at_once: u8| {
            let chosen = [(Size::MaxUnavailable, json!(at_once)), (Size::MemoryRequest, json!("50Mi"))];
            upgraded(PatchTarget::KubeProxyDaemonSet, &chosen, "")
        };
        assert_eq!(proxy(7), json!([null, 7, null, "50Mi", null, null]));
        assert_eq!(proxy(1), json!([null, null, null, "50Mi", null, null]));
    }

    #[test]
    fn a_patch_has_priority_over_a_kept_size() {
        let chosen = [(Size::MemoryLimit, json!("340Mi")), (Size::MemoryRequest, json!("150Mi"))];
        let dns = |limit: &str| upgraded(PatchTarget::CoreDnsDeployment, &chosen, &memory_patch(limit));
        assert_eq!(dns("500Mi"), json!([2, 1, "500Mi", "150Mi", null, "100m"]));
        assert_eq!(dns("170Mi"), json!([2, 1, "170Mi", "150Mi", null, "100m"]));
        assert_eq!(dns("100Mi"), json!([2, 1, "100Mi", "70Mi", null, "100m"]));
    }
}
