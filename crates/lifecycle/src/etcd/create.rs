//! `etcd create`: sets up an etcd cluster on separate hosts, as the external etcd of a control plane or for its events.
//!
//! Corresponds to "Set up a High Availability etcd Cluster with kubeadm", which takes about thirty manual steps. All
//! certificates are issued on this host, the CA key stays here, and on each etcd host a standalone kubelet runs the member.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::endpoint::join_host_port;
use cluster::api::internal::{ApiEndpoint, Arg, ClusterConfiguration, Etcd, InitConfiguration, LocalEtcd};
use cluster::artifacts::certificates::{CERTIFICATES, CertificateSpec, SubjectError};
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG, MANIFESTS_DIR, join};
use cluster::artifacts::static_pod::{self, Component, EtcdPodInput, client_url, peer_url};
use cluster::etcd::{Client, Identity};
use cluster::kube::{Deadline, Poll};
use cri::endpoint;
use host::ShellWord;
use kubeadm::Context;
use kubeadm::actions::act::Executor;
use kubeadm::actions::certificates::key_forge::KeyForge;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::etcd::member_host::DATA;
use kubeadm::actions::remote::{self, Former, RemoteFile};
use kubeadm::certs::issue_elsewhere;
use kubeadm::config::settings::{Flags, Labels, Runtimes, load_or_default};
use kubeadm::context::event::Item;
use kubeadm::control_plane::certificate_timers;
use kubeadm::control_plane::plan::on_host::issue;
use kubeadm::observed::certificates::files::load_certificates;
use kubeadm::observed::certificates::rotation::bridge;
use kubeadm::observed::etcd::access::EtcdPurpose;
use kubeadm::plan::{Plan, Step, run as carry_out};
use kubeadm::situation::{Operation, Permit};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::create_error::CreateError;
use super::{events, hosts};

/// The certificates of each member.
const OF_MEMBERS: [&str; 3] = ["etcd-server", "etcd-peer", "etcd-healthcheck-client"];
/// The certificates that stay on this host: the etcd CA, and the API servers' client certificate.
const KEPT: [&str; 2] = ["etcd-ca", "apiserver-etcd-client"];

/// The KubeletConfiguration field for the container runtime's socket.
const RUNTIME: &str = "containerRuntimeEndpoint";
const KUBELET_CONFIG: &str = "/etc/kubernetes/etcd-kubelet.yaml";
const DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/20-etcd-service-manager.conf";
/// Overrides the packaged drop-in, which would make the kubelet look for a cluster. This one's name sorts later.
const DROP_IN_CONTENT: &str = "[Service]
ExecStart=
ExecStart=/usr/bin/kubelet --config=/etc/kubernetes/etcd-kubelet.yaml
Restart=always
";
const START: &str = "systemctl daemon-reload\nsystemctl enable --quiet kubelet\nsystemctl restart kubelet\n";
/// The timeout for all members to become healthy.
const MEMBERS_HEALTHY_TIMEOUT: Duration = Duration::from_secs(240);

/// The host of an etcd member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberHost {
    /// The name of the member.
    pub name: String,
    /// The `ssh` user: root, or a user with passwordless `sudo`.
    pub user: String,
    /// The address for both `ssh` and etcd.
    pub address: String,
}

impl MemberHost {
    /// The destination argument of `ssh`.
    pub(super) fn destination(&self) -> String {
        format!("{}@{}", self.user, self.address)
    }
}

/// The options of `etcd create`.
#[derive(Clone, Debug)]
pub struct CreateRequest {
    pub purpose: EtcdPurpose,
    pub hosts: Vec<MemberHost>,
    /// A configuration file for images, certificates and kubelet settings.
    pub config: Option<PathBuf>,
    /// A separate port for the members' HTTP endpoints; `None` to use the client port.
    pub http_port: Option<u16>,
}

/// What a control plane needs to know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Created {
    /// The members' client URLs.
    pub endpoints: Vec<String>,
    /// The members' HTTP URLs, if they have a separate port.
    pub http_endpoints: Vec<String>,
    /// The paths of the CA certificate, the client certificate and its key.
    pub files: [String; 3],
    /// Whether this host has the timer that renews the members' certificates.
    pub is_renewed: bool,
}

/// Creates a member on each host, and waits until all are healthy. A second run resumes. It leaves healthy members alone,
/// because all of them would restart at once.
pub async fn create(context: Context<'_>, request: &CreateRequest) -> Result<Created, CreateError> {
    let labels = if request.config.is_some() { Labels::Resolved } else { Labels::OfNoConsequence };
    let config = load_or_default(
        context,
        request.config.as_deref(),
        Flags::default(),
        labels,
        Runtimes::OfNoConsequence,
    )
    .await?;
    let Etcd::Local(etcd) = &config.cluster.etcd else { return Err(CreateError::External) };
    let http_url = |host: &MemberHost| {
        let port = request.http_port?.to_string();
        Some(format!("https://{}", join_host_port(&host.address, &port)))
    };
    let taken = |host: &MemberHost| [client_url(&address_of(host)), peer_url(&address_of(host))];
    if request.hosts.iter().any(|host| http_url(host).is_some_and(|url| taken(host).contains(&url))) {
        return Err(CreateError::HttpPort);
    }
    let _permit = Permit::on_host(context, Operation::EtcdCreate)?;
    if request.purpose == EtcdPurpose::Events {
        events::check_authority(context.host, Path::new(&config.cluster.certificates_dir))?;
        events::check_hosts(context.host, &request.hosts).await?;
    }
    make_authority(context, &config).await?;
    let (endpoints, files) = (endpoints_of(&request.hosts), files_of_client(&config.cluster));
    let client = connect(context, &endpoints, &files)?;
    let serving = serving(&client).await;
    let [authority, ..] = &files;
    let new_hosts: Vec<_> = request.hosts.iter().filter(|it| !serving.contains(&peer_url_of(it))).collect();
    if !new_hosts.is_empty() && bridge(&load_certificates(context.host, Path::new(authority))?).is_some() {
        return Err(CreateError::Rotating);
    }
    let runtimes = runtime(&config.cluster).map_or(endpoint::KNOWN.to_vec(), |named| vec![named]);
    for host in new_hosts {
        let checks = remote::check_clock(context.clock.now())
            + &refusals(&etcd.data_dir, &config.cluster.certificates_dir)
            + "command -v kubelet >/dev/null || refuse 'the kubelet is not installed'\n"
            + &require_runtime(&runtimes);
        remote::put(context.host, &host.destination(), &[], &checks, "")?;
    }
    let tell = |host: &MemberHost, outcome| {
        let message = format!("{}: certificates and manifest installed", host.name);
        context.tell(Item::new("host", &host.name, outcome, message).into());
    };
    for host in &request.hosts {
        if serving.contains(&peer_url_of(host)) {
            tell(host, "unchanged");
            continue;
        }
        let mut etcd = etcd.clone();
        etcd.extra_args.extend(founding(&request.hosts));
        etcd.extra_args.extend(http_url(host).map(|url| argument("listen-client-http-urls", url)));
        let files = files_of(context, &config, &etcd, host)?;
        let after = match runtime(&config.cluster) {
            Some(_) => START.to_owned(),
            None => tell_runtime(KUBELET_CONFIG, &endpoint::KNOWN) + START,
        };
        remote::put(context.host, &host.destination(), &files, "", &after)?;
        tell(host, "installed");
    }
    wait_until_all_vote(&client).await?;
    hosts::note(context, &config.cluster, request.purpose, &request.hosts).await?;
    let http_endpoints: Vec<String> = request.hosts.iter().filter_map(http_url).collect();
    for url in &http_endpoints {
        let answer = client.at(std::slice::from_ref(url)).metrics().await;
        answer.map_err(|source| CreateError::NoHttp { url: url.clone(), source })?;
    }
    // This command may have reached the hosts with an SSH agent, which the timer lacks.
    let is_renewed = certificate_timers::is_renewing(context.host)?
        && certificate_timers::prove_renewal(context, &config.cluster.certificates_dir)
            .inspect_err(|e| {
                let reason = host::Diagnostic::of(e).one_line();
                context.tell(kubeadm::Event::unfinished(format!(
                    "the timer cannot renew the members' certificates: {reason}"
                )));
            })
            .is_ok();
    Ok(Created { endpoints, http_endpoints, files, is_renewed })
}

/// The members' client URLs.
pub(super) fn endpoints_of(hosts: &[MemberHost]) -> Vec<String> {
    hosts.iter().map(|host| client_url(&address_of(host))).collect()
}

/// The paths of the CA certificate, the client certificate and its key.
pub(super) fn files_of_client(cluster: &ClusterConfiguration) -> [String; 3] {
    let files = ["etcd/ca.crt", "apiserver-etcd-client.crt", "apiserver-etcd-client.key"];
    files.map(|name| join(&cluster.certificates_dir, name))
}

/// Shell commands that refuse a host that is already in use.
fn refusals(data: &str, certificates: &str) -> String {
    let word = |directory: &str, name: &str| ShellWord::new(&join(directory, name));
    format!(
        "[ ! -e {KUBELET_KUBECONFIG} ] || refuse 'that host is already a node of a cluster'\n\
         [ ! -e {} ] || [ -e {} ] || refuse 'there is already other data in '{}\n",
        word(data, DATA),
        word(certificates, "etcd/ca.crt"),
        ShellWord::new(data),
    )
}

/// The container runtime that the configuration names.
fn runtime(cluster: &ClusterConfiguration) -> Option<&str> {
    let document = &cluster.component_configs.kubelet.document;
    document.get(RUNTIME)?.as_str().filter(|endpoint| !endpoint.is_empty())
}

/// Shell commands that refuse a host on which none of `endpoints` exists.
fn require_runtime(endpoints: &[&str]) -> String {
    let sockets = endpoints.iter().map(|endpoint| endpoint.trim_start_matches("unix://"));
    let tests: String = sockets.map(|socket| format!("[ -S {} ] || ", ShellWord::new(socket))).collect();
    let message = format!("no container runtime is running at {}", endpoints.join(" or "));
    format!("{tests}refuse {}\n", ShellWord::new(&message))
}

/// Shell commands that write the first of `endpoints` that exists on the host into its kubelet configuration.
fn tell_runtime(config: &str, endpoints: &[&str]) -> String {
    let config = ShellWord::new(config);
    let endpoints: String =
        endpoints.iter().map(|endpoint| format!(" {}", ShellWord::new(endpoint))).collect();
    format!(
        "for endpoint in{endpoints}; do\n[ -S \"${{endpoint#unix://}}\" ] || continue\n\
         sed -i \"s|^{RUNTIME}: .*|{RUNTIME}: $endpoint|\" {config}\nbreak\ndone\n"
    )
}

/// The peer URLs of the healthy members.
pub(super) async fn serving(client: &Client) -> Vec<String> {
    let Ok(members) = client.members().await else { return Vec::new() };
    let healthy = client.healthy(&members).await;
    members.into_iter().filter(|member| healthy.contains(&member.id)).flat_map(|it| it.peer_urls).collect()
}

/// A client with the credentials that the API servers will use.
pub(super) fn connect(
    context: Context<'_>,
    endpoints: &[String],
    files: &[String; 3],
) -> Result<Client, CreateError> {
    let read = |path: &String| context.host.read(Path::new(path)).map(Option::unwrap_or_default);
    let [authority, certificate, key] = files;
    let (authority, certificate, key) = (read(authority)?, read(certificate)?, read(key)?);
    let identity = Identity { authority: &authority, certificate: &certificate, key: &key };
    Ok(Client::new(endpoints.to_vec(), identity)?)
}

fn spec_of(name: &str) -> Option<&'static CertificateSpec> {
    CERTIFICATES.iter().find(|spec| spec.name == name)
}

pub(crate) fn peer_url_of(host: &MemberHost) -> String {
    peer_url(&address_of(host))
}

pub(super) fn address_of(host: &MemberHost) -> ApiEndpoint {
    ApiEndpoint { advertise_address: host.address.clone(), ..ApiEndpoint::default() }
}

/// Creates the etcd CA and the API servers' client certificate, unless they exist.
async fn make_authority(context: Context<'_>, config: &InitConfiguration) -> Result<(), CreateError> {
    let directory = Path::new(&config.cluster.certificates_dir);
    let mut steps = Vec::new();
    for spec in KEPT.into_iter().filter_map(spec_of) {
        let identity = spec.identity(&config.cluster, "", &config.local_api_endpoint)?;
        let change = issue(spec, identity, directory, &config.cluster);
        steps.push(Step::one(format!("certs/{}", spec.name), "certs", change));
    }
    let keys = KeyForge::on_demand(config.cluster.key_algorithm());
    let api = ApiAccess::new(ADMIN_KUBECONFIG.into(), None, Duration::ZERO);
    let mut executor = Executor::new(context, keys, api, String::new());
    Ok(carry_out(&mut executor, &Plan { operation: "etcd", steps }, None).await?)
}

/// All files to install on a host.
fn files_of(
    context: Context<'_>,
    config: &InitConfiguration,
    etcd: &LocalEtcd,
    host: &MemberHost,
) -> Result<Vec<RemoteFile>, CreateError> {
    let cluster = &config.cluster;
    let local = address_of(host);
    let file = |path: String, mode: u32, content: Vec<u8>| RemoteFile {
        path,
        mode,
        content,
        former: Former::Replaced,
    };
    let authority = join(&cluster.certificates_dir, "etcd/ca.crt");
    let content = context.host.read(Path::new(&authority))?.unwrap_or_default();
    let mut files = vec![RemoteFile { path: authority, mode: 0o644, content, former: Former::Respected }];
    let wanted: Vec<_> = OF_MEMBERS
        .into_iter()
        .filter_map(spec_of)
        .map(|spec| Ok((spec, spec.identity(cluster, &host.name, &local)?)))
        .collect::<Result<_, SubjectError>>()?;
    let issued = issue_elsewhere(context, cluster, "etcd/ca", wanted.clone())?;
    for ((spec, _), (certificate, key)) in wanted.iter().zip(issued) {
        let path =
            |extension: &str| join(&cluster.certificates_dir, &format!("{}.{extension}", spec.base_name));
        files.push(file(path("crt"), 0o644, certificate.to_pem().into_bytes()));
        files.push(file(path("key"), 0o600, key.to_pem().as_bytes().to_vec()));
    }
    let pod = static_pod::etcd(&EtcdPodInput {
        cluster,
        etcd,
        local: &local,
        node_name: &host.name,
        members: &[],
        health_check_timeout: config.timeouts.control_plane_component_health_check,
    })?;
    files.push(file(KUBELET_CONFIG.into(), 0o644, yaml::to_string(&kubelet(cluster)).into_bytes()));
    files.push(file(DROP_IN.into(), 0o644, DROP_IN_CONTENT.into()));
    // A member that only seems to be down from here must not get another version of etcd, or lose its arguments.
    files.push(RemoteFile {
        former: Former::Respected,
        ..file(Component::Etcd.manifest(), 0o600, pod.render().into_bytes())
    });
    Ok(files)
}

fn argument(name: &str, value: String) -> Arg {
    Arg { name: name.into(), value, merge_method: None }
}

/// The arguments for a static bootstrap: all members start together and know each other.
fn founding(hosts: &[MemberHost]) -> [Arg; 2] {
    let members = hosts.iter().map(|host| format!("{}={}", host.name, peer_url(&address_of(host))));
    [
        argument("initial-cluster", members.collect::<Vec<_>>().join(",")),
        argument("initial-cluster-state", "new".into()),
    ]
}

/// The configuration of a standalone kubelet, which only runs static Pods and has no clients.
fn kubelet(cluster: &ClusterConfiguration) -> serde_json::Value {
    let mut document = cluster.component_configs.kubelet.document.clone();
    for of_clusters in ["clusterDNS", "clusterDomain", "rotateCertificates", "serverTLSBootstrap"] {
        if let Some(fields) = document.as_object_mut() {
            fields.remove(of_clusters);
        }
    }
    document["address"] = "127.0.0.1".into();
    document["staticPodPath"] = MANIFESTS_DIR.into();
    document["authentication"] =
        json!({ "anonymous": { "enabled": false }, "webhook": { "enabled": false } });
    document["authorization"] = json!({ "mode": "AlwaysAllow" });
    document[RUNTIME] = runtime(cluster).unwrap_or(endpoint::CONTAINERD).into();
    document
}

/// Waits until as many members are healthy as the client has endpoints.
pub(crate) async fn wait_until_all_vote(client: &Client) -> Result<(), CreateError> {
    let wanted = client.endpoints().len();
    let deadline = Deadline::after(MEMBERS_HEALTHY_TIMEOUT);
    let mut poll = Poll::shared();
    loop {
        let missing = match client.members().await {
            Ok(members) => {
                let healthy = client.healthy(&members).await;
                if healthy.len() == wanted {
                    return Ok(());
                }
                // A member that has never reached the others may have no name yet.
                let others = members.iter().filter(|member| !healthy.contains(&member.id));
                let others: String = others
                    .map(|member| format!(", but not the one at {}", member.peer_urls.join(",")))
                    .collect();
                format!("{} of {wanted} members are healthy{others}", healthy.len())
            }
            Err(e) => e.to_string(),
        };
        if !poll.pause(deadline).await {
            return Err(CreateError::NoVote { missing, limit: MEMBERS_HEALTHY_TIMEOUT });
        }
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the tests look at what a shell has done")]
mod tests {
    use std::fs;
    use std::os::unix::net::UnixListener;
    use std::process::Command;

    use super::*;

    fn shell(script: &str) -> String {
        let script = format!("refuse() {{ echo \"$1\"; exit 1; }}\n{script}");
        String::from_utf8(Command::new("sh").args(["-c", &script]).output().unwrap().stdout).unwrap()
    }

    #[test]
    fn directories_are_words_whatever_is_in_them() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path().display().to_string();
        let (data, certificates) = (format!("{root}/my $(touch {root}/run) data"), format!("{root}/it's"));
        assert_eq!(shell(&refusals(&data, &certificates)), "");
        fs::create_dir_all(format!("{data}/member")).unwrap();
        assert_eq!(
            shell(&refusals(&data, &certificates)),
            format!("there is already other data in {data}\n")
        );
        fs::create_dir_all(format!("{certificates}/etcd/ca.crt")).unwrap();
        assert_eq!(shell(&refusals(&data, &certificates)), "");
        assert!(!Path::new(&root).join("run").exists());
    }

    #[test]
    fn a_host_needs_one_of_the_container_runtimes() {
        let root = tempfile::tempdir().unwrap();
        let [first, second] =
            ["a.sock", "it's.sock"].map(|name| root.path().join(name).display().to_string());
        let script = require_runtime(&[&format!("unix://{first}"), &second]);
        assert_eq!(
            shell(&script),
            format!("no container runtime is running at unix://{first} or {second}\n")
        );
        let _listener = UnixListener::bind(&second).unwrap();
        assert_eq!(shell(&script), "");
    }

    #[test]
    fn the_kubelet_is_told_of_the_runtime_that_its_host_has() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &str| root.path().join(name).display().to_string();
        let endpoints = ["a.sock", "b.sock", "c.sock"].map(|name| format!("unix://{}", at(name)));
        let config = at("kubelet.yaml");
        let of_kubelet =
            |endpoint: &str| format!("address: 127.0.0.1\n{RUNTIME}: {endpoint}\nstaticPodPath: /x\n");
        fs::write(&config, of_kubelet(endpoint::CONTAINERD)).unwrap();
        let tell = || {
            shell(&tell_runtime(&config, &endpoints.each_ref().map(String::as_str)));
            fs::read_to_string(&config).unwrap()
        };
        assert_eq!(tell(), of_kubelet(endpoint::CONTAINERD));
        let _listeners = ["b.sock", "c.sock"].map(|name| UnixListener::bind(at(name)).unwrap());
        assert_eq!(tell(), of_kubelet(&endpoints[1]));
    }
}
