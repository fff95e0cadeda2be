//! Checks that the Pods of a cluster reach each other in all the ways that Kubernetes promises.
//!
//! One Pod on each machine responds with its name. Each has its own Service, so a response shows which path a
//! request took.

use std::time::{Duration, Instant};

use dev::cluster::{Cluster, ClusterError, IpFamilies};
use dev::machine::Machine;
use dev::progress::Progress;
use serde_json::{Value, json};

use super::TestCluster as _;

const NAMESPACE: &str = "network-scenario";
const PORT: u16 = 8080;
/// Timeout for Pods to start and for kube-proxy to pick up Services.
const NETWORK_READY_TIMEOUT: Duration = Duration::from_secs(90);
const REQUEST_RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for one request, in seconds.
const REQUEST: &str = "3";

/// A network path that does not work, or a cluster that does not respond.
#[derive(Debug, thiserror::Error)]
pub enum NetworkFault {
    /// Querying the cluster failed.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// A request got no response, or a wrong one.
    #[error("{way}: expected \"{expected}\" within {seconds} s, got: {found}", seconds = NETWORK_READY_TIMEOUT.as_secs())]
    Way {
        /// The source and the destination.
        way: String,
        expected: String,
        /// The response or the error.
        found: String,
    },
    /// The cluster has no image for the Pods.
    #[error("the cluster's images contain no agnhost")]
    NoImage,
}

/// A Pod that responds with its name, and its Service.
struct Echo<'a> {
    machine: &'a Machine,
    name: String,
    /// One of each family.
    pod_addresses: Vec<String>,
    service_addresses: Vec<String>,
    node_port: u64,
}

/// Sends requests from each Pod and each machine to each Pod: by Pod address, Service address, node port and DNS name;
/// reads a log and runs a command in a Pod. Leaves nothing in the cluster.
pub fn check_network(cluster: &Cluster<'_>, progress: &mut dyn Progress) -> Result<(), NetworkFault> {
    let image = cluster.images().iter().find(|image| image.reference.contains("/agnhost:"));
    let image = &image.ok_or(NetworkFault::NoImage)?.reference;
    let begin = Instant::now();
    cluster.apply(&render_manifest(cluster.machines(), image))?;
    cluster.wait_for_pods(&["--namespace", NAMESPACE], NETWORK_READY_TIMEOUT)?;
    let echoes = observe(cluster)?;
    for echo in &echoes {
        check_families(cluster.spec().families, echo)?;
    }
    for from in &echoes {
        for to in &echoes {
            check_ways(cluster, from, to)?;
        }
        check_log(cluster, from)?;
    }
    cluster.kubectl(&["delete", "namespace", NAMESPACE])?;
    progress.tell(&format!(
        "network: {} Pods reach each other, by address, Service, node port and name, in {:.1} s",
        echoes.len(),
        begin.elapsed().as_secs_f64()
    ));
    Ok(())
}

/// A Pod and a Service have an address of each family that the cluster has.
fn check_families(families: IpFamilies, echo: &Echo<'_>) -> Result<(), NetworkFault> {
    let expected = families.list("IPv4", "IPv6");
    let family = |address: &String| if address.contains(':') { "IPv6" } else { "IPv4" };
    for (what, addresses) in [("Pod", &echo.pod_addresses), ("Service", &echo.service_addresses)] {
        let found = addresses.iter().map(family).collect::<Vec<_>>().join(",");
        if found != expected {
            return Err(NetworkFault::Way {
                way: format!("addresses of {what} {}", echo.name),
                expected,
                found,
            });
        }
    }
    Ok(())
}

fn check_ways(cluster: &Cluster<'_>, from: &Echo<'_>, to: &Echo<'_>) -> Result<(), NetworkFault> {
    let pod_port = u64::from(PORT);
    let dns = format!("{}.{NAMESPACE}.svc.cluster.local", to.name);
    expect(&way(from, to, "Pod to DNS name"), &to.name, || {
        in_pod(cluster, from, &curl(&hostname_of(&dns, pod_port)))
    })?;
    for service in &to.service_addresses {
        check_service(cluster, from, to, service)?;
    }
    for (own, pod) in from.pod_addresses.iter().zip(&to.pod_addresses) {
        let url = hostname_of(pod, pod_port);
        expect(&way(from, to, "Pod to Pod"), &to.name, || in_pod(cluster, from, &curl(&url)))?;
        expect(&way(from, to, "node to Pod"), &to.name, || on_machine(from.machine, &curl(&url)))?;
        if from.name != to.name {
            let client = format!("http://{}/clientip", authority(pod, pod_port));
            expect(&way(from, to, "Pod's own address is seen"), &authority_prefix(own), || {
                in_pod(cluster, from, &curl(&client)).map(|seen| match seen.rsplit_once(':') {
                    Some((address, _)) => address.to_owned(),
                    None => seen,
                })
            })?;
        }
    }
    Ok(())
}

/// Requests a Service by its cluster IP, and by its node port on the node of the requesting Pod.
fn check_service(
    cluster: &Cluster<'_>,
    from: &Echo<'_>,
    to: &Echo<'_>,
    service: &str,
) -> Result<(), NetworkFault> {
    let addresses = from.machine.addresses();
    // A Service has node ports only in the family of its address.
    let node = if service.contains(':') { addresses.v6.to_string() } else { addresses.v4.to_string() };
    let (url, node_url) = (hostname_of(service, u64::from(PORT)), hostname_of(&node, to.node_port));
    expect(&way(from, to, "Pod to Service"), &to.name, || in_pod(cluster, from, &curl(&url)))?;
    expect(&way(from, to, "node to Service"), &to.name, || on_machine(from.machine, &curl(&url)))?;
    expect(&way(from, to, "node port"), &to.name, || on_machine(from.machine, &curl(&node_url)))
}

fn way(from: &Echo<'_>, to: &Echo<'_>, kind: &str) -> String {
    format!("{} -> {} ({kind})", from.name, to.name)
}

fn hostname_of(host: &str, port: u64) -> String {
    format!("http://{}/hostname", authority(host, port))
}

fn curl(url: &str) -> [&str; 5] {
    ["curl", "-sS", "-m", REQUEST, url]
}

fn check_log(cluster: &Cluster<'_>, echo: &Echo<'_>) -> Result<(), NetworkFault> {
    expect(&format!("log of {}", echo.name), "logged", || {
        let log = cluster.kubectl(&["logs", "--namespace", NAMESPACE, &echo.name])?.text();
        Ok(if log.contains("Started HTTP server") { "logged".to_owned() } else { log })
    })
}

/// Repeats a request until it gets the expected response.
fn expect(
    way: &str,
    expected: &str,
    mut request: impl FnMut() -> Result<String, ClusterError>,
) -> Result<(), NetworkFault> {
    let deadline = Instant::now() + NETWORK_READY_TIMEOUT;
    loop {
        let found = match request() {
            Ok(found) if found == expected => return Ok(()),
            Ok(found) => found,
            Err(error) => error.to_string(),
        };
        if Instant::now() > deadline {
            let (way, expected) = (way.to_owned(), expected.to_owned());
            return Err(NetworkFault::Way { way, expected, found });
        }
        std::thread::sleep(REQUEST_RETRY_INTERVAL);
    }
}

fn in_pod(cluster: &Cluster<'_>, echo: &Echo<'_>, command: &[&str]) -> Result<String, ClusterError> {
    let exec = [&["exec", "--namespace", NAMESPACE, &echo.name, "--"], command].concat();
    Ok(cluster.kubectl(&exec)?.text())
}

fn on_machine(machine: &Machine, command: &[&str]) -> Result<String, ClusterError> {
    Ok(machine.command(command).succeed()?.text())
}

fn authority(host: &str, port: u64) -> String {
    format!("{}:{port}", authority_prefix(host))
}

/// A host as it is written before a port, with brackets for IPv6.
fn authority_prefix(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}

fn pod_name(machine: &str) -> String {
    format!("echo-{machine}")
}

/// A Pod that is bound to each machine, whatever taints it has, and a Service for each.
fn render_manifest(machines: &[Machine], image: &str) -> String {
    let mut items =
        vec![json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": NAMESPACE } })];
    for machine in machines {
        let name = pod_name(machine.name());
        let metadata = json!({ "name": name, "namespace": NAMESPACE, "labels": { "app": name } });
        items.push(json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": metadata,
            "spec": {
                "nodeName": machine.name(),
                "tolerations": [{ "operator": "Exists" }],
                "terminationGracePeriodSeconds": 0,
                "containers": [{
                    "name": "echo",
                    "image": image,
                    "imagePullPolicy": "Never",
                    "args": ["netexec", format!("--http-port={PORT}")],
                    "readinessProbe": { "httpGet": { "path": "/healthz", "port": PORT }, "periodSeconds": 1 },
                }],
            },
        }));
        items.push(json!({
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata,
            "spec": {
                "type": "NodePort",
                "ipFamilyPolicy": "PreferDualStack",
                "selector": { "app": name },
                "ports": [{ "port": PORT }],
            },
        }));
    }
    json!({ "apiVersion": "v1", "kind": "List", "items": items }).to_string()
}

/// Reads the addresses that Pods and Services were given.
fn observe<'a>(cluster: &'a Cluster<'_>) -> Result<Vec<Echo<'a>>, ClusterError> {
    let pods = cluster.list(&["pods", "--namespace", NAMESPACE])?;
    let services = cluster.list(&["services", "--namespace", NAMESPACE])?;
    let find = |objects: &[Value], name: &str, field: &str| {
        let named = |object: &&Value| object.pointer("/metadata/name").and_then(Value::as_str) == Some(name);
        objects.iter().find(named).and_then(|object| object.pointer(field)).cloned().unwrap_or_default()
    };
    let texts = |list: &Value, field: &str| {
        let text = |item: &Value| item.pointer(field).and_then(Value::as_str).map(str::to_owned);
        list.as_array().into_iter().flatten().filter_map(text).collect()
    };
    let echo = |machine: &'a Machine| {
        let name = pod_name(machine.name());
        Echo {
            pod_addresses: texts(&find(&pods, &name, "/status/podIPs"), "/ip"),
            service_addresses: texts(&find(&services, &name, "/spec/clusterIPs"), ""),
            node_port: find(&services, &name, "/spec/ports/0/nodePort").as_u64().unwrap_or_default(),
            machine,
            name,
        }
    };
    Ok(cluster.machines().iter().map(echo).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_stand_before_a_port_as_urls_want_it() {
        assert_eq!(authority("10.0.0.1", 80), "10.0.0.1:80");
        assert_eq!(authority("fd00::1", 80), "[fd00::1]:80");
        assert_eq!(authority("echo.svc", 80), "echo.svc:80");
    }
}
