//! Validates a manifest, and adapts it to the cluster's Pod CIDRs.

use aws_lc_rs::digest::{SHA256, digest};
use cluster::api::ip::Subnet;
use serde_json::{Value, json};

use super::error::ManifestError;
use super::known::{Known, Settings};
use super::manifest::Manifest;
use super::ranges::PodRanges;
use super::ranges::are_chosen_for;
use crate::config::object_file::fields_at;

/// The annotation with a digest of the ConfigMaps. A DaemonSet replaces its Pods when its template changes, but not when a
/// ConfigMap does.
pub(super) const CONFIGURATION: &str = "kubewright.dev/configuration";
/// The ConfigMap key with Flannel's settings.
pub(super) const FLANNEL: &str = "net-conf.json";
/// The variable that says how Calico finds the address of its node.
const CALICO_DETECTION: &str = "IP_AUTODETECTION_METHOD";
/// The first version of the CNI specification with IPv6, from CNI v0.6.0.
const CNI_WITH_IPV6: [u64; 3] = [0, 3, 1];

/// Fails on mistakes that break the network in any cluster. Returns warnings for likely mistakes.
pub(super) fn check(manifest: &Manifest) -> Result<Vec<String>, ManifestError> {
    let agent = manifest.agent()?;
    for container in agent.containers() {
        if container["image"].as_str().is_none_or(str::is_empty) {
            let container = container["name"].as_str().unwrap_or_default().to_owned();
            return Err(ManifestError::NoImage { daemon_set: agent.path(), container });
        }
    }
    let account = agent.pod()["serviceAccountName"].as_str().unwrap_or("default");
    let is_bound = |binding: &Value| {
        let mut subjects = binding["subjects"].as_array().into_iter().flatten();
        subjects.any(|subject| subject["name"] == account && subject["namespace"] == agent.namespace())
    };
    let mut bindings = manifest.of_kind("ClusterRoleBinding").chain(manifest.of_kind("RoleBinding"));
    Ok(if bindings.any(is_bound) {
        Vec::new()
    } else {
        vec![format!(
            "the manifest gives no permissions to the ServiceAccount {}/{account} of {}; apply its RBAC objects as well, \
             if they are in another file",
            agent.namespace(),
            agent.title()
        )]
    })
}

/// Writes the cluster's Pod CIDRs into the manifest, and the Flannel backend if one was chosen. Returns warnings for the
/// user.
pub(super) fn fit(
    manifest: &mut Manifest,
    ranges: &PodRanges,
    backend: Option<Value>,
) -> Result<Vec<String>, ManifestError> {
    let known = manifest.agent()?.known();
    if ranges.v6.is_some() {
        require_cni_with_ipv6(manifest)?;
    }
    let mut warnings = Vec::new();
    match known.map(|known| (known, known.settings)) {
        Some((_, Settings::Flannel)) => flannel(manifest, ranges, backend)?,
        Some((known, Settings::Calico)) => calico(manifest, known, ranges, &mut warnings)?,
        Some((known, Settings::Cilium)) => cilium(manifest, known, ranges, &mut warnings)?,
        None => warnings.push(format!(
            "{} is not known to Kubewright: make sure that its manifest has the Pod range of the cluster",
            manifest.agent()?.title()
        )),
    }
    let config_maps: String = manifest.of_kind("ConfigMap").map(Value::to_string).collect();
    let config_maps = digest(&SHA256, config_maps.as_bytes());
    let configuration = hex::encode(&config_maps.as_ref()[..8]);
    let daemon_set = manifest.agent_mut().ok_or(ManifestError::NoAgent)?;
    let annotations = fields_at(daemon_set, &["spec", "template", "metadata", "annotations"]);
    annotations.map(|annotations| annotations.insert(CONFIGURATION.to_owned(), configuration.into()));
    Ok(warnings)
}

/// Checks the CNI versions in the ConfigMaps. Templates that are completed on each node are not valid JSON yet, and are
/// skipped.
fn require_cni_with_ipv6(manifest: &Manifest) -> Result<(), ManifestError> {
    let entries = manifest.of_kind("ConfigMap").filter_map(|it| it["data"].as_object()).flatten();
    let configurations = entries.filter_map(|(_, text)| serde_json::from_str::<Value>(text.as_str()?).ok());
    for configuration in configurations {
        let Some(version) = configuration["cniVersion"].as_str() else { continue };
        let numbers: Vec<u64> = version.split('.').filter_map(|number| number.parse().ok()).collect();
        if numbers.as_slice() < CNI_WITH_IPV6.as_slice() {
            return Err(ManifestError::OldCni { version: version.to_owned() });
        }
    }
    Ok(())
}

fn flannel(manifest: &mut Manifest, ranges: &PodRanges, backend: Option<Value>) -> Result<(), ManifestError> {
    let missing = || ManifestError::NoSettings { entry: FLANNEL };
    let entries = manifest.entries_with(FLANNEL).ok_or_else(missing)?;
    let text = entries.get(FLANNEL).and_then(Value::as_str).unwrap_or_default();
    let mut settings: Value = serde_json::from_str(text).map_err(|_| missing())?;
    let fields = settings.as_object_mut().ok_or_else(missing)?;
    // Flannel ignores the case of a key, so another spelling could override the one that is written here.
    let mut set = |name: &str, value: Option<Value>| {
        fields.retain(|key, _| !key.eq_ignore_ascii_case(name) || (key == name && value.is_some()));
        fields.extend(value.map(|value| (name.to_owned(), value)));
    };
    for (enable, network, range) in
        [("EnableIPv4", "Network", &ranges.v4), ("EnableIPv6", "IPv6Network", &ranges.v6)]
    {
        set(enable, Some(range.is_some().into()));
        set(network, range.as_deref().map(Value::from));
    }
    if backend.is_some() {
        set("Backend", backend);
    }
    entries.insert(FLANNEL.to_owned(), format!("{settings:#}\n").into());
    // Flannel finds the second address of a dual-stack node only if its adapter is named, or has the default route.
    if ranges.v4.is_none() || ranges.v6.is_none() {
        use_node_address(manifest);
    }
    Ok(())
}

/// Makes Flannel use the adapter with the Node's address, unless the manifest chooses one. The default route may lead to a public network.
fn use_node_address(manifest: &mut Manifest) -> Option<()> {
    let containers = manifest.agent_mut()?.pointer_mut("/spec/template/spec/containers")?.as_array_mut()?;
    let container = containers.iter_mut().find(|container| container["name"] == "kube-flannel")?;
    let text = container.to_string().to_lowercase();
    if container["env"].is_array() && container["args"].is_array() && !text.contains("iface") {
        let address =
            json!({ "name": "NODE_IP", "valueFrom": { "fieldRef": { "fieldPath": "status.hostIP" } } });
        container["env"].as_array_mut()?.push(address);
        container["args"].as_array_mut()?.push("--iface=$(NODE_IP)".into());
    }
    Some(())
}

/// Sets the variables from which Calico creates its IP pools at its first start.
fn calico(
    manifest: &mut Manifest,
    known: &Known,
    ranges: &PodRanges,
    warnings: &mut Vec<String>,
) -> Result<(), ManifestError> {
    let daemon_set = manifest.agent_mut().ok_or(ManifestError::NoAgent)?;
    let containers = daemon_set.pointer_mut("/spec/template/spec/containers").and_then(Value::as_array_mut);
    let container = containers.into_iter().flatten().find(|container| container["name"] == known.daemon_set);
    let missing = || ManifestError::NoSettings { entry: "calico-node" };
    let variables = container.and_then(|it| it.get_mut("env")?.as_array_mut()).ok_or_else(missing)?;
    let has_ipv6 = variables.iter().any(|it| it["name"] == "FELIX_IPV6SUPPORT" && it["value"] == "true");
    if ranges.v6.is_some() && !has_ipv6 {
        let help = "change it as Calico's documentation says for dual stack, and apply the changed file";
        return Err(ManifestError::Ipv4Only { title: known.title, help });
    }
    // Calico would take the first adapter that it finds, which may lead to a public network.
    if ranges.v6.is_none() && variables.iter().all(|it| it["name"] != CALICO_DETECTION) {
        variables.push(json!({ "name": CALICO_DETECTION, "value": "kubernetes-internal-ip" }));
    }
    for (name, range) in [("CALICO_IPV4POOL_CIDR", &ranges.v4), ("CALICO_IPV6POOL_CIDR", &ranges.v6)] {
        let Some(range) = range else { continue };
        let given = variables.iter().find(|it| it["name"] == name).unwrap_or(&Value::Null);
        if keeps_pools(name, given["value"].as_str(), range, warnings) {
            continue;
        }
        if !given["valueFrom"].is_null() {
            warnings.push(format!("{name} takes its value from another object, and becomes {range}; to keep a pool, write it as the value"));
        }
        variables.retain(|variable| variable["name"] != name);
        variables.push(json!({ "name": name, "value": range }));
    }
    Ok(())
}

/// Sets the ranges for `ipam: cluster-pool`. With `ipam: kubernetes`, Cilium uses the Pod CIDR of each Node.
fn cilium(
    manifest: &mut Manifest,
    known: &Known,
    ranges: &PodRanges,
    warnings: &mut Vec<String>,
) -> Result<(), ManifestError> {
    let missing = || ManifestError::NoSettings { entry: "ipam" };
    let entries = manifest.entries_with("ipam").ok_or_else(missing)?;
    if ranges.v6.is_some() && entries.get("enable-ipv6").is_none_or(|enabled| enabled != "true") {
        let help = "render its Helm chart with --set ipv6.enabled=true, and name that manifest";
        return Err(ManifestError::Ipv4Only { title: known.title, help });
    }
    if entries.get("ipam").is_some_and(|ipam| ipam == "cluster-pool") {
        for (family, range, usual) in [("ipv4", &ranges.v4, 24), ("ipv6", &ranges.v6, 64)] {
            let Some(range) = range else { continue };
            let pools = format!("cluster-pool-{family}-cidr");
            if keeps_pools(&pools, entries.get(&pools).and_then(Value::as_str), range, warnings) {
                continue;
            }
            let mask = format!("cluster-pool-{family}-mask-size");
            let given = entries.get(&mask).and_then(|given| given.as_str()?.parse().ok());
            if let Some(Subnet { prefix, .. }) = Subnet::parse(range) {
                entries.insert(mask, node_mask(prefix, given, usual).to_string().into());
            }
            entries.insert(pools, range.as_str().into());
        }
    }
    Ok(())
}

/// Whether a manifest keeps pools of its own. If it loses some, a warning says so.
fn keeps_pools(setting: &str, given: Option<&str>, range: &str, warnings: &mut Vec<String>) -> bool {
    let Some(given) = given.filter(|it| !it.is_empty() && *it != range) else { return false };
    let is_kept = are_chosen_for(given, range);
    warnings.extend(
        (!is_kept).then(|| {
            format!("{setting} has {given}, which is not within the Pod range, and becomes {range}")
        }),
    );
    is_kept
}

/// Whether the plugin takes the addresses of Pods from the cluster's range, or may have pools of its own.
pub(super) fn needs_range(manifest: &Manifest) -> bool {
    match manifest.agent().ok().and_then(|agent| agent.known()).map(|known| known.settings) {
        Some(Settings::Flannel) => true,
        Some(Settings::Cilium) => manifest.of_kind("ConfigMap").any(|it| it["data"]["ipam"] == "kubernetes"),
        Some(Settings::Calico) => !manifest.agent().is_ok_and(|agent| {
            agent
                .containers()
                .filter_map(|it| it["env"].as_array())
                .flatten()
                .any(|it| it["name"] == "CALICO_IPV4POOL_CIDR")
        }),
        None => false,
    }
}

/// The prefix length of each node's range: the one in the manifest, or else the Kubernetes default. It must be 1 to 16 bits
/// longer than the prefix of the whole range, or Cilium's operator does not start.
fn node_mask(range: u8, given: Option<u8>, usual: u8) -> u8 {
    let fits = |mask: &u8| (range + 1..=range + 16).contains(mask);
    let nearest = if range < usual { range + 16 } else { range + 2 };
    given.into_iter().chain([usual]).find(fits).unwrap_or(nearest)
}

#[cfg(test)]
mod tests;
