//! KubeProxyConfiguration: the values kubeadm relies on.
//!
//! Corresponds to upstream `cmd/kubeadm/app/componentconfigs/kubeproxy.go`.

mod table;

use std::net::IpAddr;

use serde_json::{Value as Json, json};

use super::Component;
use super::recommend::{default_to, not_recommended, recommend, text};
use crate::api::finding::Kind;
use crate::api::go_text::quote;
use crate::api::ip::parse_ip;
use crate::api::v1beta4::ClusterConfiguration;
use crate::api::warning::{Warning, WarningCode};
use crate::release::{Practice, Release};

/// kube-proxy's configuration.
pub const COMPONENT: Component = Component {
    kind: Kind::KubeProxy,
    group: "kubeproxy.config.k8s.io",
    version: "v1alpha1",
    object: &table::CONFIGURATION,
};

/// The path of the kubeconfig inside the kube-proxy Pod.
const KUBECONFIG: &str = "/var/lib/kube-proxy/kubeconfig.conf";

/// Fills in the values that kubeadm relies on, and warns about given values that differ.
pub fn set_defaults(
    document: &mut Json,
    cluster: &ClusterConfiguration,
    advertise_address: &str,
    release: &Release,
) -> Vec<Warning> {
    let mut warnings = Vec::new();
    if release.does(Practice::TakesAnyProxyAddress) {
        warnings.extend(set_bind_address(document, advertise_address));
    } else {
        let address = any_address(parse_ip(advertise_address));
        warnings.extend(recommend(document, Kind::KubeProxy, "bindAddress", json!(address)));
    }
    let pod_subnet = &cluster.networking.pod_subnet;
    if !pod_subnet.is_empty() {
        warnings.extend(recommend(document, Kind::KubeProxy, "clusterCIDR", json!(pod_subnet)));
    }
    warnings.extend(recommend(document, Kind::KubeProxy, "clientConnection.kubeconfig", json!(KUBECONFIG)));
    warnings.extend(set_mode(document, release));
    warnings
}

/// Sets the proxy mode explicitly, if the release does that. An upgrade to such a release also applies this
/// to the existing configuration.
pub fn set_mode(document: &mut Json, release: &Release) -> Option<Warning> {
    if !release.does(Practice::WritesProxyMode) {
        return None;
    }
    default_to(document, "mode", json!("iptables"));
    let deprecated = || {
        Warning::new(
            WarningCode::IpvsDeprecated,
            "The \"KubeProxyConfiguration\" field \"mode\" is set to \"ipvs\" which has been deprecated since version \
             v1.35. For newer Linux kernel versions, we recommend using the \"nftables\" mode, which has been GA since \
             v1.33. For older Linux kernel versions, you can use the \"iptables\" mode which is still the default one.",
        )
    };
    (text(document, "mode") == "ipvs").then(deprecated)
}

/// Defaults `bindAddress` to the wildcard address of the IP family, which is also the recommended value.
fn set_bind_address(document: &mut Json, advertise_address: &str) -> Option<Warning> {
    let given = text(document, "bindAddress").to_owned();
    match (given.as_str(), parse_ip(&given)) {
        ("", _) => {
            document["bindAddress"] = json!(any_address(parse_ip(advertise_address)));
            None
        }
        ("0.0.0.0" | "::", _) => None,
        (_, None) => Some(Warning::new(
            WarningCode::BindAddressNotAnAddress,
            format!(
                "The bindAddress {} in \"KubeProxyConfiguration\" is not a valid IP address",
                quote(&given)
            ),
        )),
        (_, family) => {
            Some(not_recommended(Kind::KubeProxy, "bindAddress", &json!(any_address(family)), &json!(given)))
        }
    }
}

fn any_address(family: Option<IpAddr>) -> &'static str {
    if family.is_some_and(|ip| ip.is_ipv4()) { "0.0.0.0" } else { "::" }
}
