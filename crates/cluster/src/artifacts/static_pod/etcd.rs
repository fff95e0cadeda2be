//! etcd, as a member on a control-plane node.

use std::time::Duration;

use serde_json::json;

use super::mounts::{Access, Mounts};
use super::pod::{self, PodSpec};
use super::probes::{Probes, Scheme};
use super::{Component, StaticPod, StaticPodError};
use crate::api::endpoint::{is_port, join_host_port};
use crate::api::internal::{ApiEndpoint, Arg, ClusterConfiguration, LocalEtcd};
use crate::api::ip::parse_ip;
use crate::artifacts::arguments::{self, DefaultArguments};
use crate::artifacts::environment::merge_variables;
use crate::artifacts::images::etcd_image;
use crate::artifacts::layout::join;
use crate::ports;

const CLIENT_PORT: i32 = ports::ETCD_CLIENT_PORT as i32;
const PEER_PORT: i32 = ports::ETCD_PEER_PORT as i32;
const METRICS_PORT: i32 = ports::ETCD_METRICS_PORT as i32;
/// The annotation of an etcd Pod that holds the member's client URL.
pub const ETCD_CLIENT_URLS: &str = "kubeadm.kubernetes.io/etcd.advertise-client-urls";

/// What the Pod of etcd depends on.
#[derive(Clone, Copy, Debug)]
pub struct EtcdPodInput<'a> {
    pub cluster: &'a ClusterConfiguration,
    /// The `etcd.local` part of the configuration.
    pub etcd: &'a LocalEtcd,
    /// Where this node's API server listens; etcd uses the same address.
    pub local: &'a ApiEndpoint,
    /// The node, whose name the member takes.
    pub node_name: &'a str,
    /// The members of the cluster that this one joins, itself included. Empty for the first member.
    pub members: &'a [EtcdMember],
    /// How long etcd may take to become healthy.
    pub health_check_timeout: Duration,
}

/// A member of an etcd cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdMember {
    pub name: String,
    pub peer_url: String,
}

/// The URL at which clients reach the member of a node.
pub fn client_url(local: &ApiEndpoint) -> String {
    url_of(&local.advertise_address)
}

/// The URL at which other members reach the member of a node.
pub fn peer_url(local: &ApiEndpoint) -> String {
    format!("https://{}", join_host_port(&local.advertise_address, &PEER_PORT.to_string()))
}

/// The static Pod of etcd.
pub fn etcd(input: &EtcdPodInput<'_>) -> Result<StaticPod, StaticPodError> {
    let certificates = format!("{}/etcd", input.cluster.certificates_dir);
    let mut mounts = Mounts::default();
    mounts.directory("etcd-data", &input.etcd.data_dir, Access::ReadWrite);
    mounts.directory("etcd-certs", &certificates, Access::ReadWrite);
    let metrics = metrics_endpoint(&input.etcd.extra_args, loopback(input.local));
    let pod = pod::build(PodSpec {
        component: Component::Etcd,
        image: etcd_image(input.cluster),
        arguments: defaults(input).combine(&input.etcd.extra_args),
        // https://github.com/kubernetes/kubeadm/issues/3039 explains the paths.
        probes: Probes {
            host: metrics.host,
            port: metrics.port,
            scheme: metrics.scheme,
            liveness_path: "/livez",
            readiness_path: Some("/readyz"),
            startup_path: "/readyz",
            startup_timeout: input.health_check_timeout,
        },
        mounts,
        requests: json!({ "cpu": "100m", "memory": "100Mi" }),
        environment: merge_variables(&[], &input.etcd.extra_envs),
        annotation: Some((ETCD_CLIENT_URLS, client_url(input.local))),
    });
    StaticPod::new(input.cluster.release, Component::Etcd, &pod)
}

fn defaults(input: &EtcdPodInput<'_>) -> DefaultArguments {
    let certificate = |name: &str| join(&input.cluster.certificates_dir, name);
    let (client, peer) = (client_url(input.local), peer_url(input.local));
    let loopback = loopback(input.local);
    let metrics = join_host_port(loopback, &METRICS_PORT.to_string());
    let members: Vec<String> =
        input.members.iter().map(|member| format!("{}={}", member.name, member.peer_url)).collect();
    let mut defaults = DefaultArguments::from([
        ("advertise-client-urls", client.as_str()),
        ("cert-file", &certificate("etcd/server.crt")),
        ("client-cert-auth", "true"),
        ("data-dir", &input.etcd.data_dir),
        ("initial-advertise-peer-urls", &peer),
        ("initial-cluster", &format!("{}={peer}", input.node_name)),
        ("key-file", &certificate("etcd/server.key")),
        ("listen-client-urls", &format!("{},{client}", url_of(loopback))),
        ("listen-metrics-urls", &format!("http://{metrics}")),
        ("listen-peer-urls", &peer),
        ("name", input.node_name),
        ("peer-cert-file", &certificate("etcd/peer.crt")),
        ("peer-client-cert-auth", "true"),
        ("peer-key-file", &certificate("etcd/peer.key")),
        ("peer-trusted-ca-file", &certificate("etcd/ca.crt")),
        ("snapshot-count", "10000"),
        ("trusted-ca-file", &certificate("etcd/ca.crt")),
    ]);
    // Before etcd 3.6 these flags had the prefix `experimental-`.
    let version = input.cluster.release.etcd_for(&input.cluster.kubernetes_version);
    let (corruption, progress) = if version.starts_with("3.5.") {
        (("experimental-initial-corrupt-check", "true"), "experimental-watch-progress-notify-interval")
    } else {
        (("feature-gates", "InitialCorruptCheck=true"), "watch-progress-notify-interval")
    };
    defaults.set(corruption.0, corruption.1);
    defaults.set(progress, "5s");
    if !members.is_empty() {
        defaults.set("initial-cluster", members.join(","));
        defaults.set("initial-cluster-state", "existing");
    }
    defaults
}

/// The loopback address of the family that a node uses.
pub(super) fn loopback(local: &ApiEndpoint) -> &'static str {
    if parse_ip(&local.advertise_address).is_some_and(|ip| ip.is_ipv6()) { "::1" } else { "127.0.0.1" }
}

/// The URL of the client port at an address.
pub(super) fn url_of(address: &str) -> String {
    format!("https://{}", join_host_port(address, &CLIENT_PORT.to_string()))
}

struct MetricsEndpoint {
    host: String,
    port: i32,
    scheme: Scheme,
}

/// The endpoint for health probes: the first of `--listen-metrics-urls`, with defaults for missing or invalid parts.
fn metrics_endpoint(extra_args: &[Arg], loopback: &str) -> MetricsEndpoint {
    let argument = arguments::last(extra_args, "listen-metrics-urls");
    let url = argument.and_then(|arg| split_url(arg.value.split(',').next()?));
    let (scheme, host, port) = url.unwrap_or_default();
    MetricsEndpoint {
        host: if host.is_empty() { loopback.to_owned() } else { host.to_owned() },
        port: Some(port)
            .filter(|port| is_port(port))
            .and_then(|port| port.parse().ok())
            .unwrap_or(METRICS_PORT),
        scheme: if scheme.eq_ignore_ascii_case("https") { Scheme::Https } else { Scheme::Http },
    }
}

/// Splits a URL into scheme, host and port, of which the last two may be empty. `None` if Go would reject the URL.
fn split_url(url: &str) -> Option<(&str, &str, &str)> {
    let is_scheme = |text: &str| text.starts_with(|c: char| c.is_ascii_alphabetic());
    let (scheme, rest) = url.split_once(':').filter(|(scheme, _)| is_scheme(scheme)).unwrap_or(("", url));
    let Some(rest) = rest.strip_prefix("//") else { return Some((scheme, "", "")) };
    let authority = rest.split(['/', '?', '#']).next()?.rsplit('@').next()?;
    let (host, port) = match authority.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?,
        None => authority.split_at(authority.find(':').unwrap_or(authority.len())),
    };
    let port = if port.is_empty() { port } else { port.strip_prefix(':')? };
    let unusual = |c: char| c.is_whitespace() || c.is_control();
    let valid = port.bytes().all(|byte| byte.is_ascii_digit()) && !host.contains(unusual);
    valid.then_some((scheme, host, port))
}
