//! The administrator's kubeconfig, in a form that works on other machines.

use std::path::Path;

use cluster::api::endpoint::local_url;
use cluster::api::endpoint::loopback_port;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use cluster::artifacts::static_pod::Component;
use kubeadm::Context;
use kubeadm::observed::this_node::api_server_endpoint;

use super::EndpointError;
use super::endpoint_host::read;
use super::reached::server;

/// Reads `admin.conf`. If it points to a proxy on loopback, the result points to this node's API server instead.
pub fn kubeconfig_for_others(context: Context<'_>) -> Result<String, EndpointError> {
    let mut kubeconfig = read(context, Path::new(ADMIN_KUBECONFIG))?;
    if server(&kubeconfig).is_some_and(|server| loopback_port(&server).is_some()) {
        let missing = || EndpointError::NoNode { path: Component::KubeApiServer.manifest().into() };
        let url = local_url(&api_server_endpoint(context.host).ok_or_else(missing)?);
        kubeconfig.clusters.values_mut().for_each(|cluster| cluster.set_server(&url));
    }
    Ok(kubeconfig.render())
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn nobody_is_sent_to_a_proxy_that_only_the_node_has() {
        let check = |found: &str, expected: &str| {
            let mut machine = FakeHost::ready();
            machine.file(
                ADMIN_KUBECONFIG,
                format!(
                    "{{apiVersion: v1, kind: Config, current-context: a, contexts: [{{name: a, context: {{cluster: a, user: a}}}}], \
                     clusters: [{{name: a, cluster: {{server: 'https://{found}'}}}}], users: [{{name: a, user: {{}}}}]}}"
                ),
            );
            machine.file(
                &Component::KubeApiServer.manifest(),
                "{apiVersion: v1, kind: Pod, metadata: {annotations: \
                 {kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint: '10.0.0.11:6443'}}, spec: {containers: \
                 [{name: kube-apiserver, command: [kube-apiserver, --advertise-address=10.0.0.11, --secure-port=6443]}]}}",
            );
            let (text, _) =
                Testbed::new(machine).run(async |context| kubeconfig_for_others(context).unwrap());
            assert!(text.contains(&format!("server: https://{expected}\n")), "{text}");
        };
        check("127.0.0.1:7443", "10.0.0.11:6443");
        check("10.0.0.100:7443", "10.0.0.100:7443");
    }
}
