//! The half of an attempt that runs on the node: it sends probes from the node and from the Pod.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use cri::{Limits, Runtime};
use host::probe::{Probe, ProbeError, ProbeOrigin};
use host::{Diagnostic, Observe};
use kubeadm::observed::kubelet_settings::KubeletSettings;

use super::FunctionOutcome::{self, Fails, MayBeDenied, NotTried, Unknown, Works};
use super::targets::{FunctionTargets, PolicyOfSystem};
use super::trial_pod::RunningPod;
use super::{API_SERVICE_PORT, Function, FunctionReport, dns, pod_range};

/// Long enough for TCP to repeat a lost packet once.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1500);
const DNS_PORT: u16 = 53;
/// Each query goes to a random Pod of cluster DNS. So many find one that is unreachable among those that work.
const DNS_QUERIES: u16 = 8;

/// Sends probes from one network namespace.
#[derive(Clone, Copy)]
struct Prober<'a> {
    host: &'a dyn Observe,
    origin: ProbeOrigin,
    /// The policy that may deny the probes.
    policy: Option<&'a str>,
}

/// Tries each function once.
pub(super) async fn send_all(host: &dyn Observe, targets: &FunctionTargets) -> FunctionReport {
    let Some(api_service) = targets.api_service else {
        return [(Function::Service, Fails("the Service kubernetes has no address".into()))]
            .into_iter()
            .collect();
    };
    let policy = match &targets.policy {
        PolicyOfSystem::None => None,
        PolicyOfSystem::Named(name) => Some(name.as_str()),
        // Flannel enforces no policies by itself.
        PolicyOfSystem::Unreadable if matches!(pod_range::flannel_settings(host), Ok(Some(_))) => None,
        PolicyOfSystem::Unreadable => Some("a network policy that these credentials cannot read"),
    };
    let kubelet = KubeletSettings::observe(host);
    let from_node = Prober { host, origin: ProbeOrigin::Host, policy };
    let dns = match (&targets.unreadiness, kubelet.cluster_dns.first(), &kubelet.cluster_domain) {
        (Some(reason), ..) => Unknown(reason.clone()),
        (None, Some(server), Some(domain)) => {
            from_node.resolve(*server, &format!("kubernetes.default.svc.{domain}"), api_service.ip())
        }
        _ => NotTried("no clusterDNS and clusterDomain were found in the kubelet's settings".into()),
    };
    // No policy stands between a node and the API servers, or its kubelet would fail too.
    let service = Prober { policy: None, ..from_node }.connect("kubernetes", api_service);
    let mut outcomes = vec![(Function::Service, service), (Function::Dns, dns)];
    outcomes.extend(pod_range::check(host, &targets.pod_ranges).map(|it| (Function::PodRange, it)));
    outcomes.extend(targets.webhooks.clone().map(|it| (Function::Webhooks, it)));
    match &targets.pod {
        None => {}
        Some(Err(outcome)) => outcomes.push((Function::PodStart, outcome.clone())),
        Some(Ok(pod)) => {
            let (service, dns) = match find_process(&kubelet.cri_socket(host), pod).await {
                Ok(process) => from_pod(from_node, process, pod),
                Err(outcome) => (outcome.clone(), outcome),
            };
            outcomes.extend([
                (Function::PodStart, Works),
                (Function::PodService, service),
                (Function::PodDns, dns),
                (Function::PodLog, pod.log.clone()),
            ]);
        }
    }
    outcomes.into_iter().collect()
}

async fn find_process(endpoint: &str, pod: &RunningPod) -> Result<u32, FunctionOutcome> {
    let found =
        async { Runtime::connect(endpoint, Limits::default()).await?.process_of(&pod.container).await };
    let process = found.await.map_err(|e| Unknown(Diagnostic::of(&e).one_line()))?;
    process.ok_or_else(|| NotTried("the container runtime does not report the Pod's process".into()))
}

/// Returns whether the Pod reaches its Service, and whether it resolves the Service's name.
fn from_pod(from_node: Prober<'_>, process: u32, pod: &RunningPod) -> (FunctionOutcome, FunctionOutcome) {
    let prober = Prober { origin: ProbeOrigin::Pod { process, address: pod.address }, ..from_node };
    let service = prober.connect(&pod.service_name, SocketAddr::new(pod.service_address, API_SERVICE_PORT));
    // The kubelet's settings on disk may not be those with which it runs.
    let path = format!("/proc/{process}/root/etc/resolv.conf");
    let resolver = match prober.host.read(Path::new(&path)) {
        Ok(Some(text)) => String::from_utf8_lossy(&text).into_owned(),
        Ok(None) => return (service, NotTried("the Pod's resolv.conf was not found".into())),
        Err(e) => return (service, NotTried(Diagnostic::of(&e).one_line())),
    };
    let first =
        |key: &str| resolver.lines().find_map(|line| line.strip_prefix(key)?.split_whitespace().next());
    let dns = match (first("nameserver").and_then(|server| server.parse().ok()), first("search")) {
        (Some(server), Some(domain)) => {
            prober.resolve(server, &format!("{}.{domain}", pod.service_name), pod.service_address)
        }
        _ => Fails("its resolv.conf lacks a name server or a search domain".into()),
    };
    (service, dns)
}

impl Prober<'_> {
    fn connect(self, service: &str, target: SocketAddr) -> FunctionOutcome {
        self.send(&format!("the Service {service}"), target, None).err().unwrap_or(Works)
    }

    fn resolve(self, server: IpAddr, name: &str, expected: IpAddr) -> FunctionOutcome {
        let ask = |id| {
            let query = dns::render_query(id, name, expected)
                .ok_or_else(|| Fails(format!("{name} is no valid name")))?;
            let reply = self.send("the name server", SocketAddr::new(server, DNS_PORT), Some(&query))?;
            dns::check_reply(&reply, name, expected)
                .map_err(|fault| Fails(format!("the name server at {server} {fault}")))
        };
        (1..=DNS_QUERIES).try_for_each(ask).err().unwrap_or(Works)
    }

    fn send(
        self,
        server: &str,
        target: SocketAddr,
        datagram: Option<&[u8]>,
    ) -> Result<Vec<u8>, FunctionOutcome> {
        let probe = Probe { origin: self.origin, target, datagram, request: None, timeout: PROBE_TIMEOUT };
        self.host.probe(&probe).map_err(|error| {
            let evidence = match error {
                ProbeError::NotSent(_) => return NotTried(error.to_string()),
                ProbeError::TimedOut => format!("{server} at {target} does not respond"),
                ProbeError::Rejected(reason) => format!("{server} at {target} is unreachable ({reason})"),
            };
            match self.policy {
                Some(policy) => MayBeDenied(format!("{evidence}, which {policy} may explain")),
                None => Fails(evidence),
            }
        })
    }
}
