//! The settings of this host's kubelet that other operations need.
//!
//! As in the kubelet, flags take precedence over the configuration file. A setting that cannot be read has the kubelet's
//! default.

use std::net::IpAddr;
use std::path::Path;

use cluster::api::ip::parse_ip;
use cluster::artifacts::kubelet_flags::KubeletFlags;
use cluster::artifacts::layout::KUBELET_FLAGS_ENV;
use cluster::ports::KUBELET_HEALTH_PORT;
use cri::CgroupDriver;
use host::Observe;
use serde_json::Value;

use super::kubelet_service::KubeletService;
use crate::observed::administrator_flags;

const LOOPBACK: &str = "127.0.0.1";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubeletSettings {
    /// The container runtime's endpoint, if it is set.
    pub runtime: Option<String>,
    /// The address of the health endpoint.
    pub health_address: String,
    /// The port of the health endpoint; 0 if it is disabled.
    pub health_port: u16,
    /// The path of the serving certificate, if it is set.
    pub serving_certificate: Option<String>,
    /// The cgroup driver, if it is set. It applies if the runtime does not report one.
    pub cgroup_driver: Option<CgroupDriver>,
    /// The value of `--node-ip`, if it is set.
    pub node_ip: Option<String>,
    /// The name servers of Pods.
    pub cluster_dns: Vec<IpAddr>,
    /// The DNS domain of the cluster, if it is set.
    pub cluster_domain: Option<String>,
    /// Whether the kubelet creates its Node. Otherwise the administrator does.
    pub registers_node: bool,
}

impl KubeletSettings {
    pub fn observe(host: &dyn Observe) -> Self {
        let service = KubeletService::observe(host);
        Self::of(&text_of(host, &service.config()), flags(host, &service))
    }

    /// The container runtime's socket: the kubelet's setting, or else the detected one.
    pub fn cri_socket(&self, host: &dyn Observe) -> String {
        let found =
            || cri::endpoint::choose(cri::endpoint::listening(host)).unwrap_or(cri::endpoint::CONTAINERD);
        self.runtime.clone().unwrap_or_else(|| found().to_owned())
    }

    fn of(config: &str, flag: impl Fn(&str) -> Option<String>) -> Self {
        let config = yaml::parse(config).map(|document| document.root.to_json()).unwrap_or_default();
        let text = |field: &str| {
            let value = config.get(field).and_then(Value::as_str).filter(|value| !value.is_empty());
            value.map(str::to_owned)
        };
        let port = flag("healthz-port").and_then(|port| port.parse().ok());
        let port = port.or_else(|| config.get("healthzPort").and_then(Value::as_u64));
        Self {
            runtime: flag("container-runtime-endpoint").or_else(|| text("containerRuntimeEndpoint")),
            health_address: flag("healthz-bind-address")
                .or_else(|| text("healthzBindAddress"))
                .unwrap_or_else(|| LOOPBACK.to_owned()),
            health_port: port.and_then(|port| port.try_into().ok()).unwrap_or(KUBELET_HEALTH_PORT),
            serving_certificate: flag("tls-cert-file").or_else(|| text("tlsCertFile")),
            cgroup_driver: flag("cgroup-driver")
                .or_else(|| text("cgroupDriver"))
                .and_then(|name| CgroupDriver::of(&name)),
            node_ip: flag("node-ip"),
            cluster_dns: cluster_dns(flag("cluster-dns").as_deref(), &config),
            cluster_domain: flag("cluster-domain").or_else(|| text("clusterDomain")),
            registers_node: flag("register-node").map_or(config["registerNode"] != false, |it| it != "false"),
        }
    }
}

/// Returns the function that gives the value of a flag of the kubelet, by its name without dashes in front.
pub fn flags<'a>(host: &'a dyn Observe, service: &'a KubeletService) -> impl Fn(&str) -> Option<String> + 'a {
    let told = KubeletFlags::parse(&text_of(host, Path::new(KUBELET_FLAGS_ENV)));
    move |flag: &str| {
        if let Some(own) = service.with_own_flags() {
            return own.flag(&[&format!("--{flag}")]).map(str::to_owned);
        }
        let given = administrator_flags::given(host, flag).ok().flatten().map(|given| given.value);
        given.or_else(|| told.as_ref()?.value(flag).map(str::to_owned))
    }
}

fn text_of(host: &dyn Observe, path: &Path) -> String {
    host.read_lossy(path).ok().flatten().unwrap_or_default()
}

/// The name servers of Pods, from the value of `--cluster-dns` or else from the kubelet's configuration.
pub fn cluster_dns(flag: Option<&str>, config: &Value) -> Vec<IpAddr> {
    let listed = config["clusterDNS"].as_array().into_iter().flatten().filter_map(Value::as_str);
    match flag {
        Some(list) => list.split(',').filter_map(parse_ip).collect(),
        None => listed.filter_map(parse_ip).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(config: &str, flags: &str) -> KubeletSettings {
        KubeletSettings::of(config, |flag| KubeletFlags::parse(flags)?.value(flag).map(str::to_owned))
    }

    #[test]
    fn the_cgroup_driver_is_told_like_everything_else() {
        let check = |config: &str, flags: &str, expected: Option<CgroupDriver>| {
            assert_eq!(of(config, flags).cgroup_driver, expected, "{config} {flags}");
        };
        check("cgroupDriver: systemd", "", Some(CgroupDriver::Systemd));
        check(
            "cgroupDriver: systemd",
            "KUBELET_KUBEADM_ARGS=--cgroup-driver=cgroupfs",
            Some(CgroupDriver::Cgroupfs),
        );
        check("a: b", "", None);
    }

    #[test]
    fn flags_count_before_the_file_and_defaults_come_last() {
        let check = |config: &str, flags: &str, runtime: Option<&str>, health: (&str, u16)| {
            let found = of(config, flags);
            assert_eq!(found.runtime.as_deref(), runtime, "{config} {flags}");
            assert_eq!((found.health_address.as_str(), found.health_port), health, "{config}");
        };
        let usual = (LOOPBACK, KUBELET_HEALTH_PORT);
        check("", "", None, usual);
        check("containerRuntimeEndpoint: unix:///a", "", Some("unix:///a"), usual);
        let flags = "KUBELET_KUBEADM_ARGS=\"--container-runtime-endpoint=unix:///b --x=y\"\n";
        check("containerRuntimeEndpoint: unix:///a", flags, Some("unix:///b"), usual);
        check("{healthzPort: 0, healthzBindAddress: '::1'}", "", None, ("::1", 0));
        check("nonsense: [", "", None, usual);
    }
}
