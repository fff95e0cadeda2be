//! Whether the running kubelet sends its requests for the API server to an HTTP proxy.
//!
//! The kubelet has the environment of its service, so Kubewright may reach an API server that the kubelet does not.

use std::path::PathBuf;

use cluster::api::endpoint::parse_host_port;
use cluster::api::proxies::ProxyEnvironment;
use host::{HostError, Observe};

use super::kubelet_service::KubeletService;
use super::service::Service;
use crate::context::http_proxy::of_process;

const HTTPS_PORT: u16 = 443;

/// A proxy between the kubelet and its API server. That is a fault only if the kubelet does not get through.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubeletProxy {
    /// The proxy's host and port, without credentials.
    pub proxy: String,
    /// The API server's name or address, which `NO_PROXY` lacks.
    pub server_host: String,
    /// The file of the kubelet's service that names the proxy. Without one, systemd gives the proxy to all services.
    pub file: Option<PathBuf>,
}

impl KubeletProxy {
    /// Compares the variables of the kubelet's process with `server`, the URL in its kubeconfig. Returns `None` if the kubelet
    /// connects directly, or if systemd runs none.
    pub fn observe(host: &dyn Observe, server: &str) -> Result<Option<Self>, HostError> {
        let Some(service) = KubeletService::observe(host).0 else { return Ok(None) };
        let Some(process) = &service.process else { return Ok(None) };
        let authority = server.trim_start_matches("https://").split('/').next().unwrap_or_default();
        let Ok((server_host, port)) = parse_host_port(authority) else { return Ok(None) };
        let proxies = ProxyEnvironment::from_variables(&of_process(host, process)?);
        let Some(url) = proxies.for_https(&server_host, port.parse().unwrap_or(HTTPS_PORT)) else {
            return Ok(None);
        };
        let address = url.split_once("://").map_or(url, |(_, rest)| rest);
        let proxy = address.rsplit('@').next().unwrap_or_default().trim_end_matches('/').to_owned();
        Ok(Some(Self { file: file_naming(host, &service, &proxy)?, proxy, server_host }))
    }

    /// The sentence that names the cause.
    pub fn message(&self) -> String {
        let Self { proxy, server_host, .. } = self;
        format!(
            "the kubelet sends its requests for the API server to the HTTP proxy {proxy}, because its environment has HTTPS_PROXY, \
             and its NO_PROXY lacks {server_host}"
        )
    }

    /// How to make the kubelet connect directly.
    pub fn help(&self) -> String {
        let place = match &self.file {
            Some(file) => file.display().to_string(),
            None => "systemd's DefaultEnvironment (see: systemctl show-environment)".to_owned(),
        };
        format!(
            "add {} to NO_PROXY in {place}, and run: systemctl daemon-reload && systemctl restart kubelet",
            self.server_host
        )
    }
}

/// The file of the service that names the proxy. Later files override earlier ones, and environment files override the unit.
fn file_naming(host: &dyn Observe, service: &Service, proxy: &str) -> Result<Option<PathBuf>, HostError> {
    let files = [&service.unit].into_iter().chain(&service.drop_ins).chain(&service.environment_files);
    for file in files.rev() {
        let text = host::Secret::new(host.read(file)?.unwrap_or_default());
        let sets_proxy = |line: &str| !line.trim_start().starts_with(['#', ';']) && line.contains(proxy);
        if host::text::lossy(text.expose()).lines().any(sets_proxy) {
            return Ok(Some(file.clone()));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::FakeHost;

    const DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/proxy.conf";

    fn observe(variables: &str, drop_in: &str, server: &str) -> Option<KubeletProxy> {
        let mut host = FakeHost::ready();
        host.unit("kubelet", "/usr/bin/kubelet", &format!("MainPID=7\nDropInPaths={DROP_IN}"))
            .file("/proc/7/environ", variables)
            .file(DROP_IN, drop_in);
        KubeletProxy::observe(&host, server).unwrap()
    }

    #[test]
    fn only_a_proxy_that_applies_to_the_api_server_counts() {
        let check = |variables: &str, server: &str, expected: bool| {
            assert_eq!(observe(variables, "", server).is_some(), expected, "{variables:?} {server}");
        };
        check("HTTPS_PROXY=http://proxy:3128\0", "https://10.0.0.1:6443", true);
        check("https_proxy=proxy:3128\0no_proxy=localhost\0", "https://api.example", true);
        check("HTTPS_PROXY=http://proxy:3128\0", "https://[fd00::1]:6443/", true);
        check("HTTPS_PROXY=http://proxy:3128\0NO_PROXY=10.0.0.0/8\0", "https://10.0.0.1:6443", false);
        check("HTTPS_PROXY=http://proxy:3128\0", "https://127.0.0.1:7443", false);
        check("HTTP_PROXY=http://proxy:3128\0", "https://10.0.0.1:6443", false);
    }

    #[test]
    fn the_file_is_named_and_the_password_is_not() {
        let (variable, server) = ("HTTPS_PROXY=http://ann:hunter@2@proxy:3128/", "https://10.0.0.1:6443");
        let found = observe(variable, &format!("[Service]\nEnvironment={variable}\n"), server).unwrap();
        assert_eq!((found.proxy.as_str(), found.server_host.as_str()), ("proxy:3128", "10.0.0.1"));
        assert!(found.help().starts_with(&format!("add 10.0.0.1 to NO_PROXY in {DROP_IN},")));
        let of_systemd = observe(variable, &format!("# Environment={variable}\n"), server).unwrap();
        assert!(of_systemd.help().contains("DefaultEnvironment"));
    }
}
