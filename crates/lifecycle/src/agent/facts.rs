//! A summary of a machine's role in a cluster, which is sent to the machine that runs a `cluster` command.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;

use cluster::artifacts::static_pod::Component;
use cluster::ports::KUBELET_PORT;
use host::Observe;
use host::facts::Interface;
use host::service::{Query, ServiceManager};
use kubeadm::Context;
use kubeadm::actions::etcd::founding::MemberArguments;
use kubeadm::context::lock;
use kubeadm::control_plane::certificate_timers;
use kubeadm::notes::Note;
use kubeadm::observed::certificates::rotation::cluster_pins;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::manifest::certificates_dir;
use kubeadm::observed::node_address::address;
use kubeadm::observed::{packages, this_node};
use kubeadm::preflight::listener;
use serde::{Deserialize, Serialize};

use crate::endpoint::{proxy, reaches};
use crate::etcd::restore_notes::RestoreNotes;
pub use crate::machine::prepare::facts::INTERFACE;
use crate::machine::prepare::passwords::lacks_repository;
use crate::machine::prepare::{facts, parameters, sign_of_use};
use crate::maintenance::runtime_upgrade;
use crate::readdress::{MoveNote, NodeAddresses, Relocation, Stage};
use crate::settings::KnownNode;

/// The records of the commands that resume when they are run again.
const RESUMED: [Note; 2] = [Note::InitRecord, Note::JoinRecord];
/// The prefix of the machine ID in [`HostFacts::identity`].
const MACHINE_ID: &str = "machine id: ";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct HostFacts {
    /// The host name as the kernel reports it.
    pub host_name: String,
    /// Values that tell machines apart: machine ID, product UUID, MAC addresses.
    pub identity: Vec<String>,
    /// The name of the network adapter that has each address.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub adapters: BTreeMap<IpAddr, String>,
    /// The machine's time, in seconds since the Unix epoch.
    pub clock: i64,
    /// The node name; `None` if the machine is not a node.
    pub node: Option<String>,
    /// The digest of the cluster CA's public key: `sha256:...`.
    pub authority: Option<String>,
    /// The digests of CAs that a rotation is replacing or has replaced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub former_authorities: Vec<String>,
    /// The address at which other nodes reach this machine.
    pub address: Option<IpAddr>,
    /// The addresses that the node is set up with, and those of the host.
    #[serde(skip_serializing_if = "is_default")]
    pub addresses: NodeAddresses,
    /// The change of addresses that has begun on the machine, and how far it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moving: Option<(Relocation, Stage)>,
    /// Why `addresses` or `moving` could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub addresses_error: Option<String>,
    /// The address of the local API server, such as `10.0.0.1:6443`.
    pub endpoint: Option<String>,
    /// The address at which this machine reaches its cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reaches: Option<String>,
    /// The address of the local proxy to the API servers, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    /// Another program listens on the port that the local proxy would use.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_proxy_port_taken: bool,
    /// The machine runs an API server.
    pub is_control_plane: bool,
    /// The API server's version, taken from its image tag.
    pub api_server: Option<String>,
    /// The arguments of the machine's etcd member; `None` if no static Pod is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd: Option<MemberArguments>,
    /// The version of the installed kubelet; `None` if it is not installed.
    pub kubelet: Option<String>,
    /// A container runtime listens.
    pub has_runtime: bool,
    /// The version of the containerd that serves the kubelet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub containerd: Option<String>,
    /// The kubelet comes from a package.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_packages: bool,
    /// The machine is not a node yet, and its IPv6 forwarding is off or cannot be read.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_ipv6_forwarding: bool,
    /// The machine is not a node yet, and its latest `node prepare` has failed or was killed, or it has lost its repository.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_partly_prepared: bool,
    /// The machine is not a kubeadm node but runs a kubelet or etcd, so it belongs to a cluster set up by another tool.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub serves_others: bool,
    /// The name of a command that started on the machine and did not finish.
    pub unfinished: Option<String>,
    /// A `cluster` command started to change the machine and did not finish.
    pub is_unsettled: bool,
    /// Whether a timer renews the control-plane certificates; `None` without a control plane or without systemd.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub renews_certificates: Option<bool>,
    /// The command that is currently changing the machine.
    pub under_way: Option<String>,
    /// What `cluster restore` has left on the machine.
    #[serde(skip_serializing_if = "RestoreNotes::is_empty")]
    pub restore: RestoreNotes,
}

impl HostFacts {
    pub fn machine_id(&self) -> Option<&str> {
        let id = self.identity.iter().find_map(|one| one.strip_prefix(MACHINE_ID));
        id.filter(|id| !id.is_empty())
    }

    /// The MAC address of the adapter that has `address`.
    pub fn mac_address(&self, address: IpAddr) -> Option<&str> {
        let prefix = format!("{INTERFACE}{}: ", self.adapters.get(&address)?);
        self.identity.iter().find_map(|one| one.strip_prefix(&prefix))
    }

    /// Whether this machine is, or was, that of `node`.
    pub fn is_machine_of(&self, node: &KnownNode) -> bool {
        self.machine_id() == Some(node.machine.as_str())
    }

    /// Whether `node` certainly runs on another machine.
    pub fn is_other_machine_than(&self, node: &KnownNode) -> bool {
        self.machine_id().is_some() && !node.machine.is_empty() && !self.is_machine_of(node)
    }

    /// Whether the machine is known by `address`. Its etcd member may use the default address while its kubelet has `--node-ip`.
    pub fn has_address(&self, address: IpAddr) -> bool {
        [self.address, self.addresses.default].contains(&Some(address))
    }

    /// Whether the machine has a container runtime, and a kubelet of this Kubernetes version.
    pub fn is_prepared_for(&self, version: &str) -> bool {
        self.has_runtime && self.kubelet.as_deref() == Some(version)
    }

    /// Whether `digest` belongs to the current or a former CA of the machine's cluster.
    pub fn has_authority(&self, digest: &str) -> bool {
        self.authority.iter().chain(&self.former_authorities).any(|own| own == digest)
    }

    /// Whether two nodes belong to the same cluster. During a rotation their current CAs may differ, and a node that
    /// joins afterwards has no former CA.
    pub fn shares_authority(&self, other: &Self) -> bool {
        self.authority.iter().chain(&self.former_authorities).any(|own| other.has_authority(own))
    }

    pub async fn observe(context: Context<'_>) -> Self {
        let host: &dyn Observe = context.host;
        let machine = host.read(Path::new("/etc/machine-id")).ok().flatten();
        let machine = machine.map(|id| format!("{MACHINE_ID}{}", String::from_utf8_lossy(&id).trim()));
        let is_node = this_node::is_node(host);
        let host_name = host.facts().map(|facts| facts.host_name).unwrap_or_default();
        let mut authorities = cluster_pins(host, &certificates_dir(host)).into_iter().filter(|_| is_node);
        let kubelet = host.query(Query::KubeletVersion).ok().filter(|answer| answer.success);
        let kubelet = kubelet.and_then(|answer| Some(answer.stdout.split_whitespace().last()?.to_owned()));
        // A record that gives no answer must not make `cluster apply` run `init` on a node again.
        let is_unfinished = |note: Note| matches!(note.of(context).open_run(host), Ok(Some(_)));
        let resumed = RESUMED.into_iter().find(|note| is_unfinished(*note));
        let manifest = Manifest::read(host, Component::KubeApiServer).ok().flatten();
        let proxy = proxy::address(host);
        let addresses = NodeAddresses::observe(host).await.map_err(|error| error.to_string());
        let note = MoveNote::load(context).map_err(|error| error.to_string());
        Self {
            identity: facts::identity(host).into_iter().chain(machine).collect(),
            adapters: adapters(host),
            clock: context.clock.now().as_second(),
            node: is_node.then(|| this_node::name_on_disk(host).unwrap_or_else(|| host_name.to_lowercase())),
            authority: authorities.next(),
            former_authorities: authorities.collect(),
            address: address(host),
            addresses_error: addresses.as_ref().err().or(note.as_ref().err()).cloned(),
            addresses: addresses.unwrap_or_default(),
            moving: note
                .ok()
                .flatten()
                .filter(|note| !note.awaits_signer)
                .map(|note| (note.relocation, note.progress.stage)),
            endpoint: this_node::api_server_endpoint(host).map(|endpoint| {
                cluster::api::endpoint::join_host_port(
                    &endpoint.advertise_address,
                    &endpoint.bind_port.to_string(),
                )
            }),
            reaches: reaches(context),
            is_proxy_port_taken: proxy.is_none() && listener(host, proxy::PORT).is_some(),
            proxy,
            is_control_plane: this_node::has_control_plane(host),
            api_server: manifest.as_ref().and_then(|it| Some(it.image()?.rsplit_once(':')?.1.to_owned())),
            etcd: Manifest::read(host, Component::Etcd).ok().flatten().as_ref().map(MemberArguments::of),
            kubelet,
            has_runtime: !cri::endpoint::listening(host).is_empty(),
            containerd: runtime_upgrade::installed_version(host).map(|version| version.to_string()),
            // If that is unknown, no bundle may replace the files. The download of the packages then reports the cause.
            has_packages: packages::is_kubelet_packaged(host).unwrap_or(true),
            lacks_ipv6_forwarding: !is_node && lacks_ipv6_forwarding(host),
            is_partly_prepared: !is_node && (is_unfinished(Note::Preparing) || lacks_repository(context)),
            serves_others: !is_node && serves_others(host),
            is_unsettled: is_unfinished(Note::Baseline),
            renews_certificates: renews_certificates(host),
            under_way: lock::under_way(host).map(|holder| holder.to_string()),
            unfinished: resumed.and_then(|note| note.row().work).map(|work| work.name.to_owned()),
            restore: RestoreNotes::observe(context),
            host_name,
        }
    }
}

fn adapters(host: &dyn Observe) -> BTreeMap<IpAddr, String> {
    let interfaces = host.network().into_iter().flat_map(|network| network.interfaces);
    let of_interface = |Interface { name, addresses, .. }: Interface| {
        addresses.into_iter().map(move |(address, _)| (address, name.clone()))
    };
    interfaces.flat_map(of_interface).collect()
}

fn is_default(addresses: &NodeAddresses) -> bool {
    *addresses == NodeAddresses::default()
}

fn lacks_ipv6_forwarding(host: &dyn Observe) -> bool {
    let Ok(wrong) = parameters::wrong(host, true) else { return true };
    wrong.iter().any(|it| it.name.starts_with("net.ipv6.") && it.name.ends_with("forwarding"))
}

fn renews_certificates(host: &dyn Observe) -> Option<bool> {
    let can_renew =
        this_node::has_control_plane(host) && host.service_manager() == Some(ServiceManager::Systemd);
    can_renew.then(|| certificate_timers::is_scheduled(host).ok()).flatten()
}

/// Whether a machine without kubeadm's node files runs a cluster component.
fn serves_others(host: &dyn Observe) -> bool {
    listener(host, KUBELET_PORT).is_some() || sign_of_use(host).is_ok_and(|sign| sign.is_some())
}

#[cfg(test)]
mod tests {
    use cluster::artifacts::layout::KUBELET_KUBECONFIG;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::damaged_notes::{Harm, damage_in_turn, default_path};
    use kubeadm::testbed::fake_host::FakeHost;
    use serde_json::{Map, Value, json};

    use super::*;

    #[test]
    fn a_machine_is_known_by_its_id() {
        let host =
            |id: &str| HostFacts { identity: vec!["MAC: 17".into(), id.into()], ..HostFacts::default() };
        let node = KnownNode { machine: "17".into(), ..KnownNode::default() };
        assert!(host("machine id: 17").is_machine_of(&node));
        assert!(!host("machine id: 18").is_machine_of(&node));
        assert!(!host("machine id: ").is_machine_of(&KnownNode::default()));
    }

    #[test]
    fn ipv6_forwarding_must_be_on_for_present_and_future_adapters() {
        for (all, default, expected) in [("1", "1", false), ("0", "1", true), ("1", "0", true)] {
            let mut machine = FakeHost::ready();
            machine.file("/proc/sys/net/ipv6/conf/all/forwarding", all);
            machine.file("/proc/sys/net/ipv6/conf/default/forwarding", default);
            assert_eq!(lacks_ipv6_forwarding(&machine), expected, "{all} {default}");
        }
    }

    #[test]
    fn a_machine_that_serves_others_is_told_from_a_free_one() {
        let check = |change: &dyn Fn(&mut FakeHost), expected: bool| {
            let mut machine = FakeHost::ready();
            change(&mut machine);
            let (found, _) = Testbed::new(machine).run(async |context| HostFacts::observe(context).await);
            assert_eq!(found.serves_others, expected, "{found:?}");
        };
        // A kubelet as k3s runs it.
        let kubelet = |machine: &mut FakeHost| {
            let socket = "0: 00000000:280A 00000000:0000 0A 0:0 0:0 0 0 0 31204\n";
            machine.file("/proc/net/tcp", socket).file("/proc/812/comm", "k3s-server\n");
            machine.link("/proc/812/fd/11", "socket:[31204]");
        };
        check(&|_| {}, false);
        check(&kubelet, true);
        let etcd = |machine: &mut FakeHost| {
            machine.file("/etc/kubernetes/manifests/etcd.yaml", "");
        };
        check(&etcd, true);
        let node = |machine: &mut FakeHost| {
            kubelet(machine);
            machine.file(KUBELET_KUBECONFIG, "");
        };
        check(&node, false);
    }

    #[test]
    fn a_damaged_mark_of_node_prepare_means_what_the_table_says() {
        damage_in_turn(Note::Preparing, b"", async |context| {
            Ok::<_, host::HostError>(HostFacts::observe(context).await.is_partly_prepared)
        });
    }

    #[test]
    fn each_unfinished_work_has_its_own_field() {
        let begun =
            r#"{"entry":"begin","time":"2026-01-01T00:00:00Z","pid":1,"program":"0.2.0","intent":{}}"#;
        for (note, content, expected) in [
            (Note::InitRecord, format!("{begun}\n"), json!({"unfinished": "init"})),
            (Note::JoinRecord, format!("{begun}\n"), json!({"unfinished": "join"})),
            (Note::UpgradeRecord, format!("{begun}\n"), json!({})),
            (Note::Baseline, r#"{"theirs":[]}"#.into(), json!({"isUnsettled": true})),
            (Note::Baseline, r#"{"theirs":null}"#.into(), json!({})),
            (Note::Preparing, String::new(), json!({"isPartlyPrepared": true})),
        ] {
            let mut machine = FakeHost::ready();
            machine.file(default_path(note).to_str().unwrap(), content);
            assert_eq!(Value::from(changed_facts(machine)), expected, "{note:?}");
        }
    }

    /// A damaged record or baseline must not make `cluster apply` run `init` again, or accept drift.
    #[test]
    fn a_damaged_note_changes_only_the_field_that_reports_it() {
        for &note in Note::ALL {
            let expected: &[&str] = match note {
                Note::Halted | Note::ClusterRestore | Note::Twin | Note::KeysBeforeRestore => &["restore"],
                Note::Readdress => &["addressesError"],
                Note::Preparing => &["isPartlyPrepared"],
                _ => &[],
            };
            for harm in Harm::ALL {
                let changed = changed_facts(harm.machine(note, br#"{"version":1}"#));
                assert_eq!(Vec::from_iter(changed.keys()), expected, "{note:?}, {harm:?}");
            }
        }
    }

    /// The fields in which the facts of a machine differ from those of one without notes.
    fn changed_facts(machine: FakeHost) -> Map<String, Value> {
        let [plain, found] = [FakeHost::ready(), machine].map(|machine| {
            json!(Testbed::new(machine).run(async |context| HostFacts::observe(context).await).0)
        });
        let fields = found.as_object().unwrap().clone().into_iter();
        fields.filter(|(name, value)| plain[name] != *value).collect()
    }
}
