//! Tests that each certificate of a cluster is accepted where it should be, and nowhere else.

use dev::machine::Machine;
use lab::cluster::TestCluster as _;

use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;
use crate::fixture::eventually;

/// Sends a request with a client certificate, and prints the HTTP status, or 000 if the connection fails.
const ASK: &str = "curl --silent --insecure --max-time 20 --output /dev/null --write-out '%{http_code}' \
                   ${2:+--cert /etc/kubernetes/pki/$2.crt --key /etc/kubernetes/pki/$2.key} \"$1\" || true";
const KUBELET: &str = "https://127.0.0.1:10250/pods";
const API_SERVER: &str = "https://127.0.0.1:6443/api/v1/nodes";
const ETCD: &str = "https://127.0.0.1:2379/health";
const AGGREGATED: &str = "https://127.0.0.1:4443/apis/aggregated.example.com/v1";

/// Each server and client certificate with the expected status. The API server responds to every client, if only to deny
/// access. etcd accepts only connections with a certificate from its own CA.
const HOPS: [(&str, &str, &str); 16] = [
    (KUBELET, "", "401"),
    (KUBELET, "apiserver-kubelet-client", "200"),
    (KUBELET, "front-proxy-client", "401"),
    (KUBELET, "apiserver-etcd-client", "401"),
    (API_SERVER, "", "403"),
    (API_SERVER, "apiserver-kubelet-client", "200"),
    (API_SERVER, "front-proxy-client", "401"),
    (API_SERVER, "apiserver-etcd-client", "401"),
    (ETCD, "", "000"),
    (ETCD, "apiserver-kubelet-client", "000"),
    (ETCD, "front-proxy-client", "000"),
    (ETCD, "apiserver-etcd-client", "200"),
    (ETCD, "etcd/healthcheck-client", "200"),
    (AGGREGATED, "", "000"),
    (AGGREGATED, "apiserver-kubelet-client", "000"),
    (AGGREGATED, "front-proxy-client", "200"),
];

/// Starts an aggregated API server with its own CA. It accepts clients with a certificate from the front proxy's CA.
const SERVE: &str = "set -e; mkdir --parents /srv/aggregated/apis/aggregated.example.com; cd /srv/aggregated
echo '{\"kind\":\"APIResourceList\",\"apiVersion\":\"v1\",\"groupVersion\":\"aggregated.example.com/v1\",\"resources\":[]}' >apis/aggregated.example.com/v1
openssl req -x509 -newkey rsa:2048 -nodes -keyout own.key -out own.crt -subj /CN=aggregated -days 2 \
    -addext subjectAltName=DNS:aggregated.default.svc
systemd-run --unit=aggregated --working-directory=/srv/aggregated openssl s_server -WWW -quiet -accept 4443 \
    -cert own.crt -key own.key -Verify 1 -verify_return_error -CAfile /etc/kubernetes/pki/front-proxy-ca.crt";
const FORWARDED: [&str; 3] = ["get", "--raw", "/apis/aggregated.example.com/v1"];
const SERIAL: [&str; 3] =
    ["sh", "-c", "openssl x509 -noout -serial -in /etc/kubernetes/pki/front-proxy-client.crt"];

/// The API server is reached, and trusted, by every name and address that is in its certificate.
pub fn names(stage: &mut Stage<'_>) -> Result<(), Error> {
    const CA: &str = "/etc/kubernetes/pki/ca.crt";
    let first = stage.cluster.first()?;
    let address = first.addresses().v4.to_string();
    let inside = [
        "kubernetes",
        "kubernetes.default",
        "kubernetes.default.svc",
        "kubernetes.default.svc.cluster.local",
    ];
    for name in [&[first.name()], &inside[..]].concat() {
        let (url, place) = (format!("https://{name}:6443/version"), format!("{name}:6443:{address}"));
        stage.run(
            first,
            &["curl", "--silent", "--show-error", "--fail", "--cacert", CA, "--resolve", &place, &url],
        )?;
    }
    for place in [format!("{address}:6443"), "10.96.0.1:443".into()] {
        let url = format!("https://{place}/version");
        stage.run(first, &["curl", "--silent", "--show-error", "--fail", "--cacert", CA, &url])?;
    }
    Ok(())
}

/// An aggregated API responds to forwarded requests, also after all certificates were renewed. Each client certificate is
/// accepted only by the servers that it is meant for.
pub fn hops(stage: &mut Stage<'_>) -> Result<(), Error> {
    let first = stage.cluster.first()?;
    stage.run(first, &["sh", "-c", SERVE])?;
    stage.cluster.apply(&aggregated(stage, first)?)?;
    wait_until_forwarded(stage)?;
    for (server, certificate, expected) in HOPS {
        let found = stage.run(first, &["sh", "-c", ASK, "ask", server, certificate])?;
        expect(&format!("{server} answers {certificate:?} with {expected}"), found == expected, &found)?;
    }
    let before = stage.run(first, &SERIAL)?;
    stage.cluster.kubeadm(first, &["certs", "renew", "all"])?;
    let renewed = stage.run(first, &SERIAL)?;
    expect("the front proxy has a new certificate", before != renewed, &renewed)?;
    stage.restart_by_hand(first)?;
    wait_until_forwarded(stage)?;
    stage.cluster.kubectl(&["delete", "apiservice", "v1.aggregated.example.com"])?;
    stage.run(first, &["systemctl", "stop", "aggregated"])?;
    stage.wait_until_ready()
}

/// The objects that register the aggregated API server.
fn aggregated(stage: &Stage<'_>, machine: &Machine) -> Result<String, Error> {
    let ca = stage.run(machine, &["base64", "--wrap=0", "/srv/aggregated/own.crt"])?;
    Ok(format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: aggregated, namespace: default}}, spec: {{ports: [{{port: 443, targetPort: 4443}}]}}}}
---
{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {{name: aggregated, namespace: default, labels: {{kubernetes.io/service-name: aggregated}}}},
 addressType: IPv4, endpoints: [{{addresses: [{}], conditions: {{ready: true}}}}], ports: [{{port: 4443}}]}}
---
{{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {{name: v1.aggregated.example.com}}, spec: {{group: aggregated.example.com, version: v1,
 groupPriorityMinimum: 1000, versionPriority: 10, caBundle: {ca}, service: {{name: aggregated, namespace: default}}}}}}
",
        machine.addresses().v4
    ))
}

fn wait_until_forwarded(stage: &Stage<'_>) -> Result<(), Error> {
    eventually(STEP_TIMEOUT, || {
        let found = stage.cluster.kubectl(&FORWARDED)?.text();
        expect("the aggregated API answers", found.contains("APIResourceList"), &found)
    })
}
