//! The kubelet's files: the environment file, the instance configuration and the main configuration.
//!
//! Corresponds to upstream `cmd/kubeadm/app/phases/kubelet`.

use serde_json::Value;
use thiserror::Error;

use super::arguments::{self, DefaultArguments};
use super::patches::{ApplyError, PatchTarget, Patched, Patches};
use crate::api::feature_gates::NODE_LOCAL_CRI_SOCKET;
use crate::api::go_text::quote;
use crate::api::internal::{ClusterConfiguration, NodeRegistration, Taint};
use crate::artifacts::conversion_error::conversion_error;
use crate::artifacts::images::pause_image;
use crate::release::Practice;

pub(super) const ENVIRONMENT_VARIABLE: &str = "KUBELET_KUBEADM_ARGS";

/// How a node gets its taints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaintedBy {
    /// The kubelet sets them when it registers. This is the case on worker nodes.
    Kubelet,
    /// The phase `mark-control-plane`.
    MarkControlPlane,
}

/// A failure to build the kubelet configuration.
#[derive(Debug, Error)]
pub enum KubeletConfigError {
    /// A patch does not apply.
    #[error("could not apply patches to the KubeletConfiguration: {0}")]
    Patch(ApplyError),
    /// The instance configuration is not YAML.
    #[error("could not apply kubelet instance configuration as a patch: could not convert patch to JSON: {}", conversion_error(.0))]
    InstanceYaml(yaml::ParseError),
    /// The instance configuration does not apply.
    #[error("could not apply kubelet instance configuration as a patch: {0}")]
    Instance(ApplyError),
}

/// The name under which a node registers: `--hostname-override`, else the configured name, else the host name.
pub fn node_name<'a>(registration: &'a NodeRegistration, host_name: &'a str) -> &'a str {
    match arguments::last(&registration.kubelet_extra_args, "hostname-override") {
        Some(arg) => &arg.value,
        None if registration.name.is_empty() => host_name,
        None => &registration.name,
    }
}

/// Writes the environment file.
pub fn render_flags_env(
    cluster: &ClusterConfiguration,
    registration: &NodeRegistration,
    host_name: &str,
    tainted_by: TaintedBy,
) -> String {
    let mut defaults = DefaultArguments::default();
    if !has_instance_config(cluster) {
        defaults.set("container-runtime-endpoint", &registration.cri_socket);
    }
    if cluster.release.does(Practice::NamesPauseImageToKubelet) {
        defaults.set("pod-infra-container-image", pause_image(cluster));
    }
    let taints = registration.taints.as_deref().unwrap_or_default();
    if tainted_by == TaintedBy::Kubelet && !taints.is_empty() {
        let taints: Vec<String> = taints.iter().map(render_taint).collect();
        defaults.set("register-with-taints", taints.join(","));
    }
    let name = node_name(registration, host_name);
    // The kubelet lower-cases the host name itself.
    if name != host_name.trim().to_lowercase() {
        defaults.set("hostname-override", name);
    }
    render_environment(&defaults.combine(&registration.kubelet_extra_args))
}

/// The environment file with these arguments.
pub fn render_environment(arguments: &[String]) -> String {
    format!("{ENVIRONMENT_VARIABLE}={}\n", quote(&arguments.join(" ")))
}

/// Renders the instance configuration, which holds the node-specific settings. `None` if the cluster does not use one.
pub fn render_instance_config(cluster: &ClusterConfiguration, cri_socket: &str) -> Option<String> {
    has_instance_config(cluster).then(|| render_instance_config_for(cri_socket))
}

/// The instance configuration of a node that has one.
pub fn render_instance_config_for(cri_socket: &str) -> String {
    format!("containerRuntimeEndpoint: {}\n", quote(cri_socket))
}

/// Whether nodes have an instance configuration. Releases in which it is optional have a feature gate for it.
fn has_instance_config(cluster: &ClusterConfiguration) -> bool {
    cluster.release.feature_gate(NODE_LOCAL_CRI_SOCKET).is_none()
        || cluster.has_feature(NODE_LOCAL_CRI_SOCKET)
}

/// Applies the patches, and then the instance configuration, which takes precedence.
pub fn patch_config(
    document: &Value,
    patches: &Patches,
    instance_config: &str,
) -> Result<Patched, KubeletConfigError> {
    let target = PatchTarget::KubeletConfiguration;
    let mut patched = patches.apply(target, document).map_err(KubeletConfigError::Patch)?;
    if instance_config.trim().is_empty() {
        return Ok(patched);
    }
    let instance = yaml::parse(instance_config).map_err(KubeletConfigError::InstanceYaml)?.root;
    let last = Patches::single(target, instance)
        .apply(target, &patched.document)
        .map_err(KubeletConfigError::Instance)?;
    patched.log.extend(last.log);
    Ok(Patched { document: last.document, log: patched.log })
}

/// A taint as arguments and messages have it: `key=value:effect`.
pub fn render_taint(taint: &Taint) -> String {
    let Taint { key, value, effect, .. } = taint;
    match (effect.is_empty(), value.is_empty()) {
        (true, true) => key.clone(),
        (true, false) => format!("{key}={value}:"),
        (false, true) => format!("{key}:{effect}"),
        (false, false) => format!("{key}={value}:{effect}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::api::internal::Arg;
    use crate::artifacts::golden::cluster;

    fn taint(key: &str, value: &str, effect: &str) -> Taint {
        Taint { key: key.into(), value: value.into(), effect: effect.into(), time_added: None }
    }

    #[test]
    fn taints_are_written_as_arguments_have_them() {
        let check = |taint: Taint, expected: &str| assert_eq!(render_taint(&taint), expected);
        check(taint("k", "v", "NoSchedule"), "k=v:NoSchedule");
        check(taint("k", "", "NoSchedule"), "k:NoSchedule");
        check(taint("k", "v", ""), "k=v:");
        check(taint("k", "", ""), "k");
    }

    #[test]
    fn only_a_worker_registers_with_its_taints() {
        let taints = vec![taint("a", "1", "NoSchedule"), taint("b", "", "NoExecute")];
        let registration = NodeRegistration { taints: Some(taints), ..NodeRegistration::default() };
        let check = |tainted_by, expected: &str| {
            assert_eq!(render_flags_env(&cluster(), &registration, "node-1", tainted_by), expected);
        };
        check(TaintedBy::MarkControlPlane, "KUBELET_KUBEADM_ARGS=\"\"\n");
        check(
            TaintedBy::Kubelet,
            "KUBELET_KUBEADM_ARGS=\"--register-with-taints=a=1:NoSchedule,b:NoExecute\"\n",
        );
    }

    #[test]
    fn the_last_one_to_name_a_node_wins() {
        let mut registration = NodeRegistration::default();
        assert_eq!(node_name(&registration, "host"), "host");
        registration.name = "configured".into();
        assert_eq!(node_name(&registration, "host"), "configured");
        let arg = Arg { name: "hostname-override".into(), value: "argument".into(), merge_method: None };
        registration.kubelet_extra_args.push(arg);
        assert_eq!(node_name(&registration, "host"), "argument");
    }

    #[test]
    fn the_instance_configuration_has_the_last_word() {
        let document = json!({ "containerRuntimeEndpoint": "", "maxPods": 1 });
        let patched =
            patch_config(&document, &Patches::default(), "containerRuntimeEndpoint: unix:///x\n").unwrap();
        assert_eq!(patched.document, json!({ "containerRuntimeEndpoint": "unix:///x", "maxPods": 1 }));
        assert_eq!(patched.log.len(), 1);
        assert_eq!(patch_config(&document, &Patches::default(), "\n").unwrap().document, document);
        let refused = patch_config(&document, &Patches::default(), "no-fields").unwrap_err().to_string();
        assert!(refused.ends_with(": invalid JSON document"), "{refused}");
    }
}
