//! A kube-controller-manager that only signs certificates.
//!
//! If the cluster CA's key is kept off the control plane, another component has to sign the kubelets' CSRs.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::mounts::{Access, Mounts};
use super::pod::{self, PodSpec};
use super::probes::{Probes, Scheme};
use super::{Component, StaticPod, StaticPodError};
use crate::api::internal::ClusterConfiguration;
use crate::artifacts::arguments::DefaultArguments;
use crate::artifacts::images::kubernetes_image;
use crate::artifacts::layout::CONTROLLER_MANAGER_KUBECONFIG;

/// The Pod name, which must differ from that of the regular controller manager.
pub const CERTIFICATE_SIGNER: &str = "certificate-signer";
/// The regular controller manager may be using the default port.
const PORT: i32 = 10260;

/// Returns the static Pod. It uses the controller manager's kubeconfig, which must exist on the node.
pub fn certificate_signer(
    cluster: &ClusterConfiguration,
    certificate: &str,
    key: &str,
    startup_timeout: Duration,
) -> Result<StaticPod, StaticPodError> {
    let mut mounts = Mounts::default();
    mounts.file("kubeconfig", CONTROLLER_MANAGER_KUBECONFIG);
    // Mount the directories, so that renewed files become visible. A path cannot be mounted twice.
    let (of_certificate, of_key) = (directory_of(certificate), directory_of(key));
    mounts.directory("ca-key", &of_key, Access::ReadOnly);
    if of_certificate != of_key {
        mounts.directory("ca-certificate", &of_certificate, Access::ReadOnly);
    }
    let mut pod = pod::build(PodSpec {
        component: Component::KubeControllerManager,
        image: kubernetes_image(Component::KubeControllerManager.name(), cluster),
        arguments: arguments(certificate, key).combine(&[]),
        probes: Probes {
            host: "127.0.0.1".to_owned(),
            port: PORT,
            scheme: Scheme::Https,
            liveness_path: "/healthz",
            readiness_path: None,
            startup_path: "/healthz",
            startup_timeout,
        },
        mounts: mounts.sorted(),
        requests: json!({ "cpu": "25m" }),
        environment: Vec::new(),
        annotation: None,
    });
    for pointer in ["/metadata/name", "/metadata/labels/component", "/spec/containers/0/name"] {
        if let Some(name) = pod.pointer_mut(pointer) {
            *name = Value::from(CERTIFICATE_SIGNER);
        }
    }
    StaticPod::new(cluster.release, Component::KubeControllerManager, &pod)
}

fn directory_of(path: &str) -> String {
    Path::new(path).parent().unwrap_or(Path::new("/")).display().to_string()
}

fn arguments(certificate: &str, key: &str) -> DefaultArguments {
    DefaultArguments::from([
        ("authentication-kubeconfig", CONTROLLER_MANAGER_KUBECONFIG),
        ("authorization-kubeconfig", CONTROLLER_MANAGER_KUBECONFIG),
        ("bind-address", "127.0.0.1"),
        ("cluster-signing-cert-file", certificate),
        ("cluster-signing-key-file", key),
        ("controllers", "csrsigning"),
        ("kubeconfig", CONTROLLER_MANAGER_KUBECONFIG),
        // This user may hold only the controller manager's Lease, and two active signers do no harm.
        ("leader-elect", "false"),
        ("secure-port", &PORT.to_string()),
        ("use-service-account-credentials", "true"),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::artifacts::golden::cluster;

    #[test]
    fn it_signs_with_the_pair_it_is_given_and_leaves_the_rest_to_others() {
        let pod = certificate_signer(&cluster(), "/a/ca.crt", "/b/ca.key", Duration::from_secs(240)).unwrap();
        let text = |pointer: &str| pod.document.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
        assert_eq!(text("/metadata/name").as_deref(), Some(CERTIFICATE_SIGNER));
        let command = pod.document["spec"]["containers"][0]["command"].to_string();
        for argument in [
            "controllers=csrsigning",
            "cluster-signing-key-file=/b/ca.key",
            "cluster-signing-cert-file=/a/ca.crt",
        ] {
            assert!(command.contains(&format!("\"--{argument}\"")), "{command}");
        }
    }

    #[test]
    fn each_directory_is_mounted_once() {
        let check = |certificate: &str, key: &str, expected: &[&str]| {
            let pod = certificate_signer(&cluster(), certificate, key, Duration::from_secs(240)).unwrap();
            let mounts = pod.document["spec"]["containers"][0]["volumeMounts"].as_array().cloned().unwrap();
            let paths: Vec<_> = mounts.iter().filter_map(|mount| mount["mountPath"].as_str()).collect();
            assert_eq!(paths, [expected, &[CONTROLLER_MANAGER_KUBECONFIG]].concat());
        };
        check("/a/ca.crt", "/b/ca.key", &["/a", "/b"]);
        check("/b/ca.crt", "/b/ca.key", &["/b"]);
    }
}
