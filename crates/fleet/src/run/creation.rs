//! Carries out the steps of a plan by running commands of this program on the hosts.

use std::thread;
use std::time::Duration;

use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::node_labels::ZONE;
use cluster::artifacts::upload_certs::{ENCRYPTION_ARGUMENT, ENCRYPTION_RELOAD_ARGUMENT};
use host::ShellWord;
use host::diagnostic::Fault;
use kubeadm::observed::shutdown_delay;
use lifecycle::addons::requests::SizeAddons;
use lifecycle::agent::facts::HostFacts;
use lifecycle::agent::reach::{Port, Protocol, Reach, Target};
use lifecycle::agent::requests::{InviteHost, ObserveFacts, ProbeTargets, WithdrawInvitation};
use lifecycle::endpoint::proxy::requests::{HoldsVirtualAddress, RefreshProxy, StartProxy, StopProxy};
use lifecycle::endpoint::proxy::{PORT, ProxyRequest, VirtualAddress, shutdown_delay_for};
use lifecycle::protocol::Invitation;
use lifecycle::settings::features::requests::LinkApiServerFiles;
use lifecycle::settings::own_settings::Phase;
use lifecycle::settings::own_settings::requests::CompareOwnSettings;
use lifecycle::settings::shared_settings::requests::{
    AddCertificateNames, AnnounceSettings, CompareSettings, HasOlderManifests, RecordSettingsApplied,
    RememberFields, RememberSettings,
};
use serde_json::{Value, json};

use crate::FleetError;
use crate::connection::hosts::Fleet;
use crate::connection::{Connection, Site};
use crate::file::endpoint::{is_same_address, with_port};
use crate::file::{Endpoint, Role, add_argument};
use crate::plan::{Plan, is_of_dns, remembered_of};
use crate::run::changes::with_network;

/// How long a proxy listens before it takes the virtual address, and how often that is awaited.
const ELECTION_TIME: Duration = Duration::from_secs(5);
const ELECTIONS: usize = 3;

/// The lifetime of the token that `init` creates for manual joins. It is not used, because each host gets its own
/// token.
pub(crate) const UNUSED_TOKEN: &str = "1s";
/// The API version of the kubeadm documents that this module generates.
const API_VERSION: &str = "kubeadm.k8s.io/v1beta4";

impl Fleet<'_> {
    /// Starts the host's proxy to all API servers, including those of nodes that have yet to join. No interval of checks
    /// is named, because the proxy would then no longer adapt it to the number of nodes.
    pub(crate) fn start_proxy(&self, site: Site<'_>, api_servers: &[String]) -> Result<(), FleetError> {
        let virtual_address = match &self.file.endpoint {
            Some(Endpoint::Shared(shared)) => Some(VirtualAddress {
                address: shared.virtual_address,
                interface: shared.interface.clone().unwrap_or_default(),
                router_id: shared.router_id,
            }),
            _ => None,
        };
        site.connection.query(&StartProxy(ProxyRequest {
            servers: api_servers.to_vec(),
            virtual_address,
            zone: site.host.labels.get(ZONE).filter(|zone| !zone.is_empty()).cloned(),
            ..ProxyRequest::default()
        }))
    }

    /// Waits until exactly one host holds the virtual address, if there is one. Hosts that do not hear each other all take it.
    pub(crate) fn require_one_holder(&self) -> Result<(), FleetError> {
        let Some(Endpoint::Shared(shared)) = &self.file.endpoint else { return Ok(()) };
        let holds = |name: &&str| {
            self.connections.get(*name).is_some_and(|host| host.query(&HoldsVirtualAddress).unwrap_or(false))
        };
        let mut holders = Vec::new();
        for _ in 0..ELECTIONS {
            std::thread::sleep(ELECTION_TIME);
            holders =
                self.file.present(Role::ControlPlane).map(|host| host.name.as_str()).filter(holds).collect();
            if holders.len() == 1 {
                return Ok(());
            }
        }
        // The holder may be a node that is leaving, or that the file does not list.
        if holders.is_empty() {
            return Ok(());
        }
        let named = holders.join(" and ");
        let message =
            format!("the virtual address {} is on {named}, but must be on one", shared.virtual_address);
        let help = "let VRRP (IP protocol 112) pass between the control-plane hosts; `kubewright node check` prints the commands";
        Err(FleetError::Unreachable {
            faults: vec![Fault { place: None, message, suggestion: None }],
            help: Some(help.into()),
        })
    }

    /// Fails if the node cannot reach its cluster at the endpoint in the cluster file.
    pub(crate) fn prove_endpoint(&self, node: &Connection) -> Result<(), FleetError> {
        match &self.file.endpoint {
            Some(Endpoint::Shared(shared)) => {
                let port = Port { protocol: Protocol::Tcp, number: PORT };
                let target = Target { address: shared.virtual_address, port, echoes: false };
                // At first, no node holds the virtual address yet.
                for _ in 0..10 {
                    let found = node.query(&ProbeTargets { targets: vec![target] })?;
                    if found == [Reach::Open] {
                        return Ok(());
                    }
                    thread::sleep(Duration::from_secs(1));
                }
                let reason = format!("it does not reach {}, port {PORT}", shared.virtual_address);
                Err(FleetError::unfit(&node.name, &reason, None))
            }
            // A load balancer cannot be tested until a certificate has its name. `endpoint set` tests it before it
            // switches any client over.
            Some(Endpoint::Elsewhere(_)) => Ok(()),
            _ => node.query(&RefreshProxy),
        }
    }

    /// Adds the endpoint of the cluster file to the certificate of the node's API server. The cluster switches to the
    /// endpoint once all API servers have it.
    pub(crate) fn add_endpoint(&self, node: &Connection) -> Result<(), FleetError> {
        let address = self.file.endpoint_address().unwrap_or_default();
        node.operate(&["endpoint", "set", &address], &[], |_| {})
    }

    /// Switches the node to the endpoint of the cluster file, and checks the result.
    pub(crate) fn switch_endpoint(&self, site: Site<'_>) -> Result<(), FleetError> {
        self.add_endpoint(site.connection)?;
        let facts = site.connection.query(&ObserveFacts)?;
        if facts
            .reaches
            .zip(self.file.endpoint_address())
            .is_some_and(|(found, wanted)| is_same_address(&found, &wanted))
        {
            return Ok(());
        }
        let reason =
            "the cluster keeps its endpoint, because not every API server was seen to serve the new one";
        let address = ShellWord::new(&self.file.endpoint_address().unwrap_or_default());
        let help = format!("see on a control-plane node what is missing: kubewright endpoint set {address}");
        Err(FleetError::unfit(&site.host.name, reason, Some(help)))
    }

    /// Creates the cluster on the host.
    pub(crate) fn init(&self, site: Site<'_>) -> Result<(), FleetError> {
        let mut first = self.complete(site.host.creating(), site)?;
        first["bootstrapTokens"] = json!([{ "ttl": UNUSED_TOKEN }]);
        // A single API server gets the delay too: adding it when others join would restart the server.
        let delay = shutdown_delay::render(shutdown_delay_for(self.file.hosts.len()));
        let (mut cluster, mut arguments) = (self.cluster(), vec![(shutdown_delay::ARGUMENT, delay)]);
        if let Some(key) = self.file.first_key()
            && site.connection.query(&key)?
        {
            let path = key.path.display().to_string();
            arguments.extend([(ENCRYPTION_ARGUMENT, path), (ENCRYPTION_RELOAD_ARGUMENT, "true".into())]);
        }
        for configuration in cluster.iter_mut().filter(|it| it["kind"] == "ClusterConfiguration") {
            arguments.iter().for_each(|(name, value)| add_argument(configuration, "apiServer", name, value));
        }
        let config = documents(&[first], &cluster);
        with_network(site.connection, self.file.network.as_ref(), |network| {
            let words = ["init", "--config", "/dev/stdin"].into_iter();
            let words = words.chain(network.into_iter().flat_map(|network| ["--network", network]));
            site.operate(
                &words.chain(self.without_timers()).chain(self.hardened()).collect::<Vec<_>>(),
                config.as_bytes(),
            )
        })?;
        self.remember_on(site.connection)?;
        site.connection.query(&RememberFields { fields: remembered_of(self.file) })
    }

    /// Joins the host to the cluster, with credentials that are deleted when the join has succeeded or failed.
    pub(crate) fn join(
        &self,
        site: Site<'_>,
        member: &Connection,
        facts: &HostFacts,
    ) -> Result<(), FleetError> {
        let is_control_plane = site.host.role == Role::ControlPlane;
        let invitation = member.query(&InviteHost { is_control_plane })?;
        let joined = self.join_with(site, member, facts, &invitation);
        // If the deletion fails, the member's agent retries it when this run ends.
        let _ = member.query(&WithdrawInvitation { id: invitation.id().to_owned() });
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
            "apiServerEndpoint": self.file.endpoint_address().or(facts.endpoint.clone()).map(with_port),
            "token": invitation.token,
            "caCertHashes": [facts.authority],
        } });
        if let Some(key) = &invitation.key {
            document["controlPlane"]["certificateKey"] = key.as_str().into();
            let mut first = init_configuration(facts);
            first["certificateKey"] = key.as_str().into();
            let config = documents(&[first], &self.cluster());
            let words = ["init", "phase", "upload-certs", "--upload-certs", "--config", "/dev/stdin"];
            // The events of this phase may have the key.
            member.operate(&words, config.as_bytes(), |_| {})?;
        }
        let words = ["join", "--config", "/dev/stdin"]
            .into_iter()
            .chain(self.without_timers())
            .chain(self.hardened());
        site.operate(&words.collect::<Vec<_>>(), document.to_string().as_bytes())
    }

    /// Returns the flag that disables the certificate timers, if the cluster file turns automatic renewal off.
    pub(crate) fn without_timers(&self) -> Option<&'static str> {
        (!self.file.renews_certificates()).then_some("--certificate-timers=false")
    }

    fn hardened(&self) -> Option<&'static str> {
        self.file.hardened.then_some("--hardened")
    }

    pub(crate) fn stop_proxy(&self, site: Site<'_>) -> Result<(), FleetError> {
        let is_ours = self.file.endpoint.as_ref().is_some_and(|endpoint| endpoint.is_on(site.host));
        if is_ours { site.connection.query(&StopProxy) } else { Ok(()) }
    }

    /// Applies the cluster-wide settings of the cluster file. They are compared again first, because an upgrade may
    /// have changed them since the plan was made.
    pub(crate) fn configure_cluster(&self, site: Site<'_>, plan: &Plan) -> Result<(), FleetError> {
        let (member, wanted) = (site.connection, self.file.kubeadm.to_vec());
        let changes = member.query(&CompareSettings { wanted: wanted.clone() })?;
        if let Some(settings) = &changes.kube_proxy {
            self.try_kube_proxy(site, plan, settings)?;
        }
        let concerns_dns = changes.edits.iter().any(|edit| edit.field.as_deref().is_some_and(is_of_dns));
        member.query(&AnnounceSettings { wanted: wanted.clone(), edits: changes.edits })?;
        let facts = member.query(&ObserveFacts)?;
        let config = documents(&[init_configuration(&facts)], &[]) + &changes.documents;
        let words = ["init", "phase", "upload-config", "all", "--config", "/dev/stdin"];
        site.operate(&words, config.as_bytes())?;
        if concerns_dns {
            site.operate(
                &["init", "phase", "addon", "coredns", "--config", "/dev/stdin"],
                config.as_bytes(),
            )?;
            // That phase restores the stock limits, at which the CoreDNS of a large cluster is killed.
            if !self.file.addons.is_empty() {
                member.query(&SizeAddons(self.file.addon_sizes()))?;
            }
        }
        if let Some(settings) = changes.kube_proxy {
            self.configure_kube_proxy(site, settings)?;
        }
        self.remember_on(member)
    }

    /// Stores the kubeadm documents in the cluster, so that a later run can distinguish a setting that was deleted from
    /// the file from one that others have set.
    fn remember_on(&self, member: &Connection) -> Result<(), FleetError> {
        member.query(&RememberSettings { wanted: self.file.kubeadm.to_vec() })
    }

    /// Applies the cluster-wide settings on a node. Manual edits of its manifests are kept, and unchanged components
    /// are not touched.
    pub(crate) fn configure_node(
        &self,
        site: Site<'_>,
        member: &Connection,
        with_kubelet: bool,
    ) -> Result<(), FleetError> {
        let node = || site.host.name.clone();
        if site.host.role == Role::ControlPlane {
            site.connection.query(&AddCertificateNames)?;
        }
        // The control plane is updated separately from the kubelet, which may reject the new settings.
        let lacks_plugins = site.host.role == Role::ControlPlane
            && !site
                .connection
                .query(&CompareOwnSettings(self.file.own_settings(site.host)))?
                .missing_plugins
                .is_empty();
        if lacks_plugins || member.query(&HasOlderManifests { node: node() })? {
            self.repeat(site, Phase::ControlPlane)?;
        }
        if !self.file.files.is_empty() {
            site.connection.query(&LinkApiServerFiles)?;
        }
        if with_kubelet {
            self.repeat(site, Phase::Kubelet)?;
        }
        member.query(&RecordSettingsApplied { node: node() })
    }

    /// Returns the kubeadm documents of the cluster file, with its Kubernetes version and endpoint filled in.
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

    /// Adds the ignored preflight errors and the host's patches to a kubeadm document. Uploads the patches.
    pub(crate) fn complete(&self, mut document: Value, site: Site<'_>) -> Result<Value, FleetError> {
        if !self.file.ignore_preflight_errors.is_empty() {
            document["nodeRegistration"]["ignorePreflightErrors"] = json!(self.file.ignore_preflight_errors);
        }
        if let Some(patches) = &site.host.patches {
            document["patches"] = json!({ "directory": patches.send(site.connection)? });
        }
        Ok(document)
    }
}

/// Returns an `InitConfiguration` for running `init` phases on a node. It names the node's address, which on some hosts
/// cannot be found from the default route.
fn init_configuration(facts: &HostFacts) -> Value {
    let mut document = json!({ "apiVersion": API_VERSION, "kind": "InitConfiguration" });
    if let Some(Ok((address, _))) = facts.endpoint.as_deref().map(parse_host_port) {
        document["localAPIEndpoint"] = json!({ "advertiseAddress": address });
    }
    document
}

/// Joins the documents into one YAML stream. They are written as JSON, which is valid YAML.
pub(crate) fn documents(first: &[Value], others: &[Value]) -> String {
    first.iter().chain(others).map(|document| format!("---\n{document}\n")).collect()
}
