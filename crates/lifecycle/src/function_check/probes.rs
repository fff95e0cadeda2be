//! The half of an attempt that runs on the node: it sends probes from the node and from the Pod.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use cri::{Detail, Failure, Limits, Runtime};
use host::probe::{Probe, ProbeError, ProbeOrigin};
use host::{Diagnostic, Observe};
use kubeadm::observed::kubelet_settings::KubeletSettings;

use super::FunctionOutcome::{self, Fails, MayBeDenied, NotTried, Unknown, Works};
use super::daemon_sets::NodeDaemon;
use super::readiness::http_failure;
use super::targets::{FunctionTargets, PolicyOfSystem};
use super::trial_pod::RunningPod;
use super::{API_SERVICE_PORT, Function, FunctionReport, cgroup_driver, dns, next_start, pod_range, quorum};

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
    let kubelet = KubeletSettings::observe(host);
    let runtime = connect(host, &kubelet).await;
    let mut outcomes = vec![(Function::NodeReady, check_node(host, targets, &kubelet, &runtime).await)];
    if targets.is_unchecked {
        outcomes.push((Function::Checked, Fails("the test failed, or its run did not finish".into())));
    }
    outcomes.extend(cgroup_driver::check(host, runtime.as_ref().ok(), &kubelet).await);
    outcomes.extend(quorum::observe(host).await);
    outcomes.extend(next_start::observe(host, &kubelet));
    for daemon in &targets.daemons {
        outcomes.extend(check_daemon(host, runtime.as_ref().ok(), daemon, targets.pod.is_some()).await);
    }
    outcomes.extend(check_network(host, targets, &kubelet, &runtime).await);
    outcomes.into_iter().collect()
}

pub(super) async fn connect(host: &dyn Observe, kubelet: &KubeletSettings) -> Result<Runtime, cri::Error> {
    Runtime::connect(&kubelet.cri_socket(host), Limits::default()).await
}

/// A Node stays `Ready` for up to a minute after its kubelet or runtime has failed, so both are asked. Slowness is no failure.
async fn check_node(
    host: &dyn Observe,
    targets: &FunctionTargets,
    kubelet: &KubeletSettings,
    runtime: &Result<Runtime, cri::Error>,
) -> FunctionOutcome {
    let of_kubelet = || {
        let target = SocketAddr::new(kubelet.health_address.parse().ok()?, kubelet.health_port);
        let request = Some(&b"GET /healthz HTTP/1.0\r\n\r\n"[..]);
        let probe =
            Probe { origin: ProbeOrigin::Host, target, datagram: None, request, timeout: PROBE_TIMEOUT };
        match (target.port() != 0).then(|| host.probe(&probe))? {
            Ok(reply) => {
                Some(format!("the health check of its kubelet has the status {}", http_failure(&reply)?))
            }
            Err(ProbeError::Rejected(reason)) => {
                Some(format!("its kubelet does not listen at {target} ({reason})"))
            }
            Err(ProbeError::NotSent(_) | ProbeError::TimedOut) => None,
        }
    };
    let of_runtime = match runtime {
        Ok(runtime) => runtime.status(Detail::Conditions).await.ok().and_then(|status| {
            let is_needed = |name: &str| [cri::RUNTIME_READY, "NetworkReady"].contains(&name);
            let unmet = status.conditions.into_iter().find(|it| is_needed(&it.name) && !it.holds)?;
            Some(format!("its container runtime reports: {}", unmet.message))
        }),
        Err(error) => {
            let is_down =
                matches!(error.failure, Failure::Dial { kind, .. } if kind != ErrorKind::PermissionDenied);
            (is_down || error.failure.is_unimplemented())
                .then(|| "its container runtime does not respond".to_owned())
        }
    };
    targets.unreadiness.clone().or(of_runtime).or_else(of_kubelet).map_or(Works, Fails)
}

/// A probe may run a command in a container, so only a check that may change something `sends_probes`.
async fn check_daemon(
    host: &dyn Observe,
    runtime: Option<&Runtime>,
    daemon: &NodeDaemon,
    sends_probes: bool,
) -> Vec<(Function, FunctionOutcome)> {
    let mut readiness = daemon.readiness.clone();
    for probe in daemon.probes.iter().filter(|_| sends_probes) {
        if let Some(reason) = probe.failure(host, runtime).await {
            readiness = Fails(reason);
            break;
        }
    }
    let currency = daemon.is_current.map(|is_current| {
        let outcome = if is_current { Works } else { Fails("the rollout has not reached the node".into()) };
        (Function::CurrentPod(daemon.name.clone()), outcome)
    });
    [(Function::DaemonSet(daemon.name.clone()), readiness)].into_iter().chain(currency).collect()
}

async fn check_network(
    host: &dyn Observe,
    targets: &FunctionTargets,
    kubelet: &KubeletSettings,
    runtime: &Result<Runtime, cri::Error>,
) -> Vec<(Function, FunctionOutcome)> {
    let Some(api_service) = targets.api_service else {
        return vec![(Function::Service, Fails("the Service kubernetes has no address".into()))];
    };
    let policy = match &targets.policy {
        PolicyOfSystem::None => None,
        PolicyOfSystem::Named(name) => Some(name.as_str()),
        // Flannel enforces no policies by itself.
        PolicyOfSystem::Unreadable if matches!(pod_range::flannel_settings(host), Ok(Some(_))) => None,
        PolicyOfSystem::Unreadable => Some("a network policy that these credentials cannot read"),
    };
    let from_node = Prober { host, origin: ProbeOrigin::Host, policy };
    let dns = match (targets.unready(), kubelet.cluster_dns.first(), &kubelet.cluster_domain) {
        (Some(outcome), ..) => outcome,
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
            let (service, dns) = match find_process(runtime, pod).await {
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
    outcomes
}

async fn find_process(
    runtime: &Result<Runtime, cri::Error>,
    pod: &RunningPod,
) -> Result<u32, FunctionOutcome> {
    let found = async { runtime.clone()?.process_of(&pod.container).await };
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
