//! The configuration files and services of the kubelet and kube-proxy.

use std::path::PathBuf;

use cluster::artifacts::layout::KUBELET_DIR;
use host::service::ServiceManager;
use kubeadm::actions::bundled::layout::LOCAL_PROGRAMS;
use kubeadm::actions::unit::{DIRECTORY, Unit};
use serde_json::{Map, Value, json};

use super::action::Action;
use super::worker::{CA_CERTIFICATE, KUBE_PROXY_DIR, KUBELET_KUBECONFIG, Worker};

/// The name of the kubelet's service.
pub(super) const KUBELET: &str = "kubelet";
/// The name of kube-proxy's service.
pub(super) const KUBE_PROXY: &str = "kube-proxy";
/// The packaged drop-in for the kubelet's unit, which would start the kubelet with kubeadm's settings.
pub(super) const DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf";

/// The KubeletConfiguration. The user's settings override the defaults.
pub(super) fn kubelet_config(worker: &Worker) -> String {
    let driver = match worker.manager {
        ServiceManager::Systemd => "systemd",
        ServiceManager::OpenRc => "cgroupfs",
    };
    let settings = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "authentication": {
            "anonymous": { "enabled": false },
            "webhook": { "enabled": true },
            "x509": { "clientCAFile": CA_CERTIFICATE },
        },
        "authorization": { "mode": "Webhook" },
        "cgroupDriver": driver,
        "clusterDNS": ["10.96.0.10"],
        "clusterDomain": "cluster.local",
        "containerRuntimeEndpoint": worker.cri_socket,
        "resolvConf": worker.resolver,
        "runtimeRequestTimeout": "15m0s",
        "tlsCertFile": format!("{KUBELET_DIR}/{}.crt", worker.name),
        "tlsPrivateKeyFile": format!("{KUBELET_DIR}/{}.key", worker.name),
    });
    with(settings, &worker.kubelet)
}

/// The KubeProxyConfiguration. The user's settings override the defaults.
pub(super) fn kube_proxy_config(worker: &Worker) -> String {
    let settings = json!({
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
        "kind": "KubeProxyConfiguration",
        "clientConnection": { "kubeconfig": format!("{KUBE_PROXY_DIR}/kubeconfig") },
        "mode": "iptables",
    });
    with(settings, &worker.kube_proxy)
}

fn with(mut settings: Value, own: &Map<String, Value>) -> String {
    if let Value::Object(settings) = &mut settings {
        settings.extend(own.clone());
    }
    yaml::to_string(&settings)
}

/// The actions that install the kubelet's service.
pub(super) fn kubelet_service(worker: &Worker) -> Vec<Action> {
    let arguments =
        format!("--config={KUBELET_DIR}/kubelet-config.yaml --kubeconfig={KUBELET_KUBECONFIG} --v=2");
    let runtime = runtime_service(&worker.cri_socket);
    let mut actions = vec![service(worker.manager, KUBELET, "Kubernetes kubelet", &arguments, Some(runtime))];
    if worker.manager == ServiceManager::Systemd {
        actions.push(Action::Mask(DROP_IN.into()));
    }
    actions
}

/// The action that installs kube-proxy's service.
pub(super) fn kube_proxy_service(worker: &Worker) -> Action {
    let arguments = format!("--config={KUBE_PROXY_DIR}/kube-proxy-config.yaml");
    service(worker.manager, KUBE_PROXY, "Kubernetes kube-proxy", &arguments, None)
}

/// The path of a service's unit file or init script.
pub(super) fn service_file(manager: ServiceManager, name: &str) -> PathBuf {
    match manager {
        ServiceManager::Systemd => format!("{DIRECTORY}/{name}.service"),
        ServiceManager::OpenRc => format!("/etc/init.d/{name}"),
    }
    .into()
}

/// The link that starts a service at boot.
pub(super) fn boot_link(manager: ServiceManager, name: &str) -> PathBuf {
    match manager {
        ServiceManager::Systemd => format!("{DIRECTORY}/multi-user.target.wants/{name}.service"),
        ServiceManager::OpenRc => format!("/etc/runlevels/default/{name}"),
    }
    .into()
}

/// Writes a service for systemd or OpenRC. Either restarts the program five seconds after it fails.
fn service(
    manager: ServiceManager,
    name: &str,
    description: &str,
    arguments: &str,
    needs: Option<&str>,
) -> Action {
    let (mode, content) = match manager {
        ServiceManager::Systemd => {
            let mut unit = Unit::new(description);
            if let Some(needed) = needs {
                unit = unit
                    .set("After", format_args!("{needed}.service"))
                    .set("Requires", format_args!("{needed}.service"));
            }
            let unit = unit
                .section("Service")
                .set("ExecStart", format_args!("{LOCAL_PROGRAMS}/{name} {arguments}"))
                .set("Restart", "on-failure")
                .set("RestartSec", 5)
                .section("Install")
                .set("WantedBy", "multi-user.target");
            (0o644, unit.text())
        }
        ServiceManager::OpenRc => {
            let needs = needs.map(|needed| format!("    need {needed}\n")).unwrap_or_default();
            let script = format!(
                "#!/sbin/openrc-run\n\
                 description=\"{description}\"\n\
                 supervisor=supervise-daemon\n\
                 command={LOCAL_PROGRAMS}/{name}\n\
                 command_args=\"{arguments}\"\n\
                 respawn_delay=5\n\
                 respawn_max=0\n\
                 output_log=/var/log/{name}.log\n\
                 error_log=/var/log/{name}.log\n\n\
                 depend() {{\n{needs}    after net\n}}\n"
            );
            (0o755, script)
        }
    };
    Action::Write { path: service_file(manager, name), mode, content }
}

fn runtime_service(cri_socket: &str) -> &'static str {
    match cri_socket {
        cri::endpoint::CRIO => "crio",
        cri::endpoint::CRI_DOCKERD => "cri-docker",
        _ => "containerd",
    }
}
