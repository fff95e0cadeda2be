//! What is done on a host for each step of a plan: commands of this program, run there.

use std::thread;
use std::time::Duration;

use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::node_labels::ZONE;
use lifecycle::endpoint::proxy::PORT;
use lifecycle::node::facts::HostFacts;
use lifecycle::node::own_settings::{BundleContents, Phase, Received};
use lifecycle::node::reach::{Port, Protocol, Reach, Target};
use lifecycle::node::shared_settings::SettingChanges;
use serde_json::{Value, json};

use crate::FleetError;
use crate::agent::Question;
use crate::changes::receive;
use crate::connection::{COMMAND_SILENCE_TIMEOUT, Connection, Upload};
use crate::file::endpoint::is_same_address;
use crate::file::{Endpoint, HostSpec, Role};
use crate::hosts::Fleet;
use crate::invitation::Invitation;
use crate::plan::remembered_of;

/// How long the token is valid that `init` makes for those who join by hand. Here, each host gets its own.
const UNUSED_TOKEN: &str = "1s";
/// Of the documents that are made here.
const API_VERSION: &str = "kubeadm.k8s.io/v1beta4";
/// What the copy of a bundle is called on a host.
const BUNDLE: &str = "bundle";

/// A bundle for hosts, which accept no other.
#[derive(Clone, Debug)]
pub struct Supply {
    /// Its file.
    pub file: Upload,
    /// What `bundle create` prints: `sha256:...`.
    pub digest: String,
    /// What nodes remember of it.
    pub contents: BundleContents,
}

/// A host that is worked on.
#[derive(Clone, Copy)]
pub(crate) struct Site<'a> {
    pub(crate) connection: &'a Connection,
    pub(crate) host: &'a HostSpec,
    /// Hears the events of operations, as `docs/reference/events.md` lists them.
    pub(crate) event: &'a dyn Fn(&Value),
}

impl Site<'_> {
    pub(crate) fn operate(&self, words: &[&str], input: &[u8]) -> Result<(), FleetError> {
        self.connection.operate(words, input, self.event).map(drop)
    }
}

impl Fleet<'_> {
    /// Programs and images come from the bundle.
    pub(crate) fn prepare(&self, site: Site<'_>, bundle: &Supply) -> Result<(), FleetError> {
        let path = site.connection.bring_file(BUNDLE, &bundle.file)?;
        site.operate(&["node", "prepare", "--bundle", &path, "--digest", &bundle.digest], &[])?;
        site.connection.forget_file(&path)
    }

    /// The host gets a proxy to all API servers, also to those that others will have.
    pub(crate) fn start_proxy(&self, site: Site<'_>, api_servers: &[String]) -> Result<(), FleetError> {
        let mut words = vec!["endpoint", "proxy", "start"];
        words.extend(api_servers.iter().map(String::as_str));
        // So that it costs API servers the same, however many nodes ask them.
        let every = format!("{}s", self.file.hosts.len().div_ceil(100).clamp(1, 20));
        words.extend(["--check-every", &every]);
        words.extend(site.host.labels.get(ZONE).iter().flat_map(|zone| ["--zone", zone]));
        let shared = match &self.file.endpoint {
            Some(Endpoint::Shared(shared)) => Some((shared.virtual_address.to_string(), &shared.interface)),
            _ => None,
        };
        if let Some((address, interface)) = &shared {
            words.extend(["--virtual-address", address]);
            words.extend(interface.iter().flat_map(|interface| ["--interface", interface]));
        }
        site.connection.ask(&words, &[]).map(drop)
    }

    /// Fails if a node does not reach its cluster at the endpoint of the file.
    pub(crate) fn prove_endpoint(&self, node: &Connection) -> Result<(), FleetError> {
        match &self.file.endpoint {
            Some(Endpoint::Shared(shared)) => {
                let port = Port { protocol: Protocol::Tcp, number: PORT };
                let target = Target { address: shared.virtual_address, port, echoes: false };
                // Nobody has it at first.
                for _ in 0..10 {
                    let found: Vec<Reach> = node.query(&Question::Reach { targets: vec![target] })?;
                    if found == [Reach::Open] {
                        return Ok(());
                    }
                    thread::sleep(Duration::from_secs(1));
                }
                let reason = format!("it does not reach {}, port {PORT}", shared.virtual_address);
                Err(FleetError::unfit(&node.name, &reason, None))
            }
            // Before a certificate has its name, nobody can try it. `endpoint set` does, before it sends anybody there.
            Some(Endpoint::Elsewhere(_)) => Ok(()),
            // As the kubelet, it asks by the proxy which API servers there are.
            _ => node.ask(&["endpoint", "proxy", "refresh"], &[]).map(drop),
        }
    }

    /// The certificate of an API server gets the endpoint of the file, and the cluster uses it once all have it.
    pub(crate) fn add_endpoint(&self, node: &Connection) -> Result<(), FleetError> {
        let address = self.file.endpoint_address().unwrap_or_default();
        node.ask(&["endpoint", "set", &address], &[]).map(drop)
    }

    /// The node reaches its cluster at the endpoint of the file.
    pub(crate) fn switch_endpoint(&self, site: Site<'_>) -> Result<(), FleetError> {
        self.add_endpoint(site.connection)?;
        let facts: HostFacts = site.connection.query(&Question::Facts)?;
        if facts
            .reaches
            .zip(self.file.endpoint_address())
            .is_some_and(|(found, wanted)| is_same_address(&found, &wanted))
        {
            return Ok(());
        }
        let reason =
            "the cluster keeps its endpoint, because the API server of another node lacks the new one";
        let help = "run this on each control-plane node: kubewright endpoint set";
        Err(FleetError::unfit(&site.host.name, reason, Some(help.into())))
    }

    /// The host becomes the first node.
    pub(crate) fn init(&self, site: Site<'_>) -> Result<(), FleetError> {
        let mut first = self.complete(site.host.creating(), site)?;
        first["bootstrapTokens"] = json!([{ "ttl": UNUSED_TOKEN }]);
        let config = documents(&[first], &self.cluster());
        self.with_network(site.connection, |network| {
            let words = ["init", "--config", "/dev/stdin"].into_iter();
            let words = words.chain(network.into_iter().flat_map(|network| ["--network", network]));
            site.operate(&words.chain(self.without_timers()).collect::<Vec<_>>(), config.as_bytes())
        })?;
        self.remember_on(site.connection)?;
        site.connection.query(&Question::RememberFields { fields: remembered_of(self.file) })
    }

    /// The host becomes a further node, with credentials that end when it is one, or has failed to become one.
    pub(crate) fn join(
        &self,
        site: Site<'_>,
        member: &Connection,
        facts: &HostFacts,
    ) -> Result<(), FleetError> {
        let is_control_plane = site.host.role == Role::ControlPlane;
        let invitation: Invitation = member.query(&Question::Invite { is_control_plane })?;
        let joined = self.join_with(site, member, facts, &invitation);
        // If that fails, the member does it when this run has ended.
        let _ = member.query::<()>(&Question::Withdraw { id: invitation.id().to_owned() });
        joined
    }

    fn join_with(
        &self,
        site: Site<'_>,
        member: &Connection,
        facts: &HostFacts,
        invitation: &Invitation,
    ) -> Result<(), FleetError> {
        let mut document = self.complete(site.host.joining(), site)?;
        document["discovery"] = json!({ "bootstrapToken": {
            "apiServerEndpoint": self.file.endpoint_address().or(facts.endpoint.clone()),
            "token": invitation.token,
            "caCertHashes": [facts.authority],
        } });
        if let Some(key) = &invitation.key {
            document["controlPlane"]["certificateKey"] = key.as_str().into();
            let mut first = init_configuration(facts);
            first["certificateKey"] = key.as_str().into();
            let config = documents(&[first], &self.cluster());
            let words = ["init", "phase", "upload-certs", "--upload-certs", "--config", "/dev/stdin"];
            member.ask(&words, config.as_bytes())?;
        }
        let words = ["join", "--config", "/dev/stdin"].into_iter().chain(self.without_timers());
        site.operate(&words.collect::<Vec<_>>(), document.to_string().as_bytes())
    }

    /// The flag for a file that leaves certificates to people.
    fn without_timers(&self) -> Option<&'static str> {
        (!self.file.renews_certificates()).then_some("--certificate-timers=false")
    }

    /// The host is cleaned, and the cluster forgets it.
    pub(crate) fn remove(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        site.operate(&["reset", "--yes"], &[])?;
        self.stop_proxy(site)?;
        member.ask(&["node", "remove", &site.host.name, "--stopped"], &[]).map(drop)
    }

    /// The host is cleaned, whatever becomes of the cluster.
    pub(crate) fn reset(&self, site: Site<'_>) -> Result<(), FleetError> {
        site.operate(&["reset", "--yes", "--allow-quorum-loss"], &[])?;
        self.stop_proxy(site)
    }

    fn stop_proxy(&self, site: Site<'_>) -> Result<(), FleetError> {
        let is_ours = self.file.endpoint.as_ref().is_some_and(|endpoint| endpoint.is_on(site.host));
        if is_ours { site.connection.ask(&["endpoint", "proxy", "stop"], &[]).map(drop) } else { Ok(()) }
    }

    /// Moves the Pods of a node away. If that cannot be done for now, it gets Pods again.
    pub(crate) fn drain(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let (losses, node) = (&self.file.drain, &site.host.name);
        let timeout = losses.timeout.map(|timeout| format!("--timeout={timeout}"));
        let words = ["node", "drain", node, "--temporary"].into_iter();
        let words = words.chain(losses.allowed()).chain(timeout.as_deref());
        // Pods may take as long as the file allows.
        let patience =
            COMMAND_SILENCE_TIMEOUT + losses.timeout.map_or(Duration::ZERO, |timeout| timeout.or_zero());
        let drained = member.operate_patiently(patience, &words.collect::<Vec<_>>(), &[], site.event);
        let Err(error) = drained else { return Ok(()) };
        member.query::<()>(&Question::Uncordon { node: node.clone() })?;
        Err(match error {
            FleetError::Command { reason, help, .. } => {
                FleetError::Undrained { host: node.clone(), reason, help }
            }
            other => other,
        })
    }

    /// Images come from the bundle, which stays there for the upgrade of the node. Returns where it is.
    pub(crate) fn load_images(&self, site: Site<'_>, bundle: &Supply) -> Result<String, FleetError> {
        let path = site.connection.bring_file(BUNDLE, &bundle.file)?;
        site.connection.ask(&["bundle", "load", &path, "--digest", &bundle.digest], &[])?;
        Ok(path)
    }

    /// The control plane gets the version of the file, and with it what the cluster keeps for all nodes.
    pub(crate) fn upgrade_cluster(&self, site: Site<'_>) -> Result<(), FleetError> {
        self.upgrade(site, &["apply", &self.file.kubernetes_version, "--yes"], &Phase::ALL)
    }

    /// The node gets the programs of the bundle, and these phases of an upgrade run. Pods are away, or go.
    pub(crate) fn upgrade_node(
        &self,
        site: Site<'_>,
        bundle: &Supply,
        phases: &[Phase],
    ) -> Result<(), FleetError> {
        let path = site.connection.bring_file(BUNDLE, &bundle.file)?;
        let words = ["node", "--drain", "--bundle", &path, "--digest", &bundle.digest];
        self.upgrade(site, &words.into_iter().chain(self.file.drain.allowed()).collect::<Vec<_>>(), phases)?;
        receive(site.connection, Received::Bundle(bundle.contents.clone()))?;
        site.connection.forget_file(&path)
    }

    /// The settings that all nodes share become those of the file. What differs is looked up once more: an upgrade may have changed it.
    pub(crate) fn configure_cluster(&self, site: Site<'_>) -> Result<(), FleetError> {
        let (member, wanted) = (site.connection, self.file.kubeadm.to_vec());
        let changes: SettingChanges = member.query(&Question::Settings { wanted: wanted.clone() })?;
        let concerns_dns = changes.edits.iter().any(|edit| edit.field.as_deref().is_some_and(is_of_dns));
        member.query::<()>(&Question::Announce { wanted: wanted.clone(), edits: changes.edits })?;
        let facts: HostFacts = member.query(&Question::Facts)?;
        let config = documents(&[init_configuration(&facts)], &[]) + &changes.documents;
        let words = ["init", "phase", "upload-config", "all", "--config", "/dev/stdin"];
        member.ask(&words, config.as_bytes())?;
        if concerns_dns {
            member
                .ask(&["init", "phase", "addon", "coredns", "--config", "/dev/stdin"], config.as_bytes())?;
        }
        if let Some(settings) = changes.kube_proxy {
            member.query::<()>(&Question::KubeProxy { settings })?;
        }
        self.remember_on(member)
    }

    /// The cluster remembers the documents of the file: what is deleted from them later has to be told from what others have set.
    fn remember_on(&self, member: &Connection) -> Result<(), FleetError> {
        member.query(&Question::Remember { wanted: self.file.kubeadm.to_vec() })
    }

    /// A node follows them. What somebody has changed in its manifests stays, and what does not change is not touched.
    pub(crate) fn configure_node(&self, site: Site<'_>, member: &Connection) -> Result<(), FleetError> {
        let node = || site.host.name.clone();
        if site.host.role == Role::ControlPlane {
            site.connection.query::<()>(&Question::Names)?;
        }
        // Apart from the kubelet, which may refuse what is new.
        if member.query(&Question::OlderManifests { node: node() })? {
            self.repeat(site, Phase::ControlPlane)?;
        }
        self.repeat(site, Phase::Kubelet)?;
        member.query(&Question::Followed { node: node() })
    }

    /// The cluster's own documents, with what the file says beside them.
    fn cluster(&self) -> Vec<Value> {
        let mut all = self.file.kubeadm.to_vec();
        let kind = |value: &Value| value["kind"] == "ClusterConfiguration";
        if !all.iter().any(kind) {
            all.insert(0, json!({ "apiVersion": API_VERSION, "kind": "ClusterConfiguration" }));
        }
        for configuration in all.iter_mut().filter(|value| kind(value)) {
            configuration["kubernetesVersion"] = self.file.kubernetes_version.as_str().into();
            if let Some(endpoint) = self.file.endpoint_address() {
                configuration["controlPlaneEndpoint"] = endpoint.into();
            }
        }
        all
    }

    /// Adds to a document of kubeadm what the host finds on itself, and what the file says for all.
    fn complete(&self, mut document: Value, site: Site<'_>) -> Result<Value, FleetError> {
        if !self.file.ignore_preflight_errors.is_empty() {
            document["nodeRegistration"]["ignorePreflightErrors"] = json!(self.file.ignore_preflight_errors);
        }
        if let Some(patches) = &site.host.patches {
            document["patches"] = json!({ "directory": patches.send(site.connection)? });
        }
        Ok(document)
    }
}

/// Whether the cluster's DNS server is replaced if this setting changes.
pub(crate) fn is_of_dns(field: &str) -> bool {
    field.starts_with("dns.") || field == "imageRepository"
}

/// What phases of `init` need to know of a node. On some, no default route leads to its address.
fn init_configuration(facts: &HostFacts) -> Value {
    let mut document = json!({ "apiVersion": API_VERSION, "kind": "InitConfiguration" });
    if let Some(Ok((address, _))) = facts.endpoint.as_deref().map(parse_host_port) {
        document["localAPIEndpoint"] = json!({ "advertiseAddress": address });
    }
    document
}

/// JSON is YAML, too.
fn documents(first: &[Value], others: &[Value]) -> String {
    first.iter().chain(others).map(|document| format!("---\n{document}\n")).collect()
}
