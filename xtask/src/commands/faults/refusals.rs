//! Tests `join` with an API server that rejects a third of all writes, with throttling, internal errors and conflicts. A
//! proxy in front of the API server simulates this.

use std::time::Instant;

use dev::cluster::kubeadm_config::Discovery;

use super::Stage;
use crate::commands::test::expect;
use crate::error::Error;

pub const NAME: &str = "the API server refuses a third of all writes";

const PORT: u16 = 7443;
const KUBECONFIG: &str = "/root/discovery.conf";

/// The proxy authenticates clients by their certificates, and passes their identity to the API server as an aggregator does.
const PROXY: &str = r#"
global
    log stdout format raw local0
defaults
    mode http
    timeout connect 5s
    timeout client 1h
    timeout server 1h
frontend api
    bind :7443 ssl crt /root/server.pem ca-file /etc/kubernetes/pki/ca.crt verify optional alpn h2,http/1.1
    http-request del-header x-remote-user
    http-request del-header x-remote-group
    http-request set-header X-Remote-User %[ssl_c_s_dn(CN)] if { ssl_c_used }
    http-request set-header X-Remote-Group %[ssl_c_s_dn(O)] if { ssl_c_used }
    acl writes method POST PUT PATCH DELETE
    acl changes method PUT PATCH
    http-request set-var(txn.lot) rand(9)
    http-request return status 429 content-type application/json hdr Retry-After 1 string '{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"TooManyRequests","code":429,"message":"too many requests, please try again later"}' if writes { var(txn.lot) -m int 0 }
    http-request return status 500 content-type application/json string '{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"InternalError","code":500,"message":"etcdserver: leader changed"}' if writes { var(txn.lot) -m int 1 }
    http-request return status 409 content-type application/json string '{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Conflict","code":409,"message":"the object has been modified"}' if changes { var(txn.lot) -m int 2 }
    use_backend known if { ssl_c_used }
    default_backend anybody
backend known
    server api 127.0.0.1:6443 ssl verify none crt /root/client.pem alpn h2,http/1.1
backend anybody
    server api 127.0.0.1:6443 ssl verify none alpn h2,http/1.1
"#;

const START: &str = "cat /etc/kubernetes/pki/apiserver.crt /etc/kubernetes/pki/apiserver.key >/root/server.pem && \
    cat /etc/kubernetes/pki/front-proxy-client.crt /etc/kubernetes/pki/front-proxy-client.key >/root/client.pem && \
    systemd-run --quiet --unit refusals /usr/sbin/haproxy -f /root/refusals.cfg && until ss -ltn | grep -q :7443; do sleep 0.1; done";

pub fn meet(stage: &Stage<'_>) -> Result<String, Error> {
    let (cluster, first) = (&stage.cluster, stage.cluster.first()?);
    first.write_file("/root/refusals.cfg", PROXY.as_bytes(), 0o600)?;
    stage.shell(START)?;
    let worker = cluster.machine("w1")?;
    let ticket = cluster.join_ticket(false)?;
    let server = format!("https://{}:{PORT}", first.addresses().v4);
    let info =
        "kubectl --namespace kube-public get configmap cluster-info --output jsonpath={.data.kubeconfig}";
    let kubeconfig = stage.shell(info)?.text();
    let kubeconfig: String = kubeconfig
        .lines()
        .map(|line| match line.split_once("server: ") {
            Some((indent, _)) => format!("{indent}server: {server}\n"),
            None => format!("{line}\n"),
        })
        .collect();
    worker.write_file(KUBECONFIG, kubeconfig.as_bytes(), 0o600)?;
    cluster.write_join_config(
        &worker,
        Discovery::File { location: KUBECONFIG, token: Some(&ticket.token) },
        None,
    )?;
    let begin = Instant::now();
    let output = stage.join(&worker)?;
    let took = begin.elapsed().as_secs_f64();
    expect(NAME, output.success(), &output.both())?;
    cluster.reset(&worker)?;
    stage.shell("systemctl stop refusals; kubectl delete certificatesigningrequests --all")?;
    Ok(format!("joined after {took:.1} s"))
}
