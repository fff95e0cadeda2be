//! The cluster file: its fields, how it is parsed, and the settings that each host gets from it.

mod addons;
mod audit;
mod backup;
pub(crate) mod backup_key;
mod bundle;
mod component_settings;
mod described;
pub mod document;
mod documents;
pub mod draft;
mod drain;
mod edit;
mod encryption;
pub(crate) mod endpoint;
mod faults;
mod features;
mod gitignore;
mod groups;
mod host_spec;
mod http_proxy;
mod labels;
mod manifests;
mod named_file;
pub(crate) mod network;
mod node;
mod packages;
mod patched_arguments;
pub mod patches;
pub mod record;
mod reference;
mod schema;
mod secret_files;
mod size;

use std::collections::BTreeMap;
use std::path::Path;

use cluster::release::Release;
use host::Observe;
use host::diagnostic::Fault;
use kubeadm::config::user_file;
use pki::PublicKeyPin;
use upstream::containerd::ContainerdVersion;
use yaml::Span;

use crate::FleetError;

use addons::Addon;
use described::described;
use documents::KubeadmDocuments;
use features::{ApiServerFile, Registries};
use http_proxy::HttpProxyFields;
use network::Network;
use packages::Packages;

pub use backup::Backup;
pub use bundle::{Bundle, Bundles};
pub use drain::{DrainSettings, WaitCommand};
pub use edit::{CA, Hosts, NEW_UIDS, UID};
pub use encryption::Encryption;
pub(crate) use endpoint::PROXY;
pub use endpoint::{Endpoint, SharedAddress};
pub(crate) use features::add_argument;
pub use host_spec::{Argument, Effect, HostSpec, Role, Ssh, State, Taint};
pub use manifests::{Chart, MANIFESTS_SIZE_LIMIT, ManifestEntry, Manifests};
pub(crate) use manifests::{ChartSource, DownloadedChart, RemoteChart};
pub(crate) use node::TAINTS;
pub use reference::reference;
pub use schema::schema;

/// The only version of the format.
pub const API_VERSION: &str = "kubewright.dev/v1alpha1";
/// The kind of the document.
pub const KIND: &str = "Cluster";
/// The kinds of kubeadm documents that the file may contain.
pub const DOCUMENTS: [&str; 3] = ["ClusterConfiguration", "KubeletConfiguration", "KubeProxyConfiguration"];

described! {
    /// A Kubernetes cluster: its settings and its hosts.
    #[derive(Default)]
    pub struct ClusterFile {
        /// The version of this format.
        #[changes(Fixed, "There is no other version.")]
        pub api_version: String,
        /// The kind of the document: Cluster.
        #[changes(Fixed, "There is no other kind.")]
        pub kind: String,
        /// Identifies the cluster: the SHA-256 of the public key of its CA, as kubeadm join takes it. Written by
        /// kubewright cluster apply. Nodes of other clusters are left alone.
        #[changes(Fixed, "Nodes with another CA are refused. If you have replaced the CA, delete the line.")]
        #[serde(default)]
        pub ca_cert_hash: Option<String>,
        /// Identifies the cluster's backups: the UID of its namespace kube-system. Written by kubewright cluster apply, if the file has
        /// the field backup, and never overwritten.
        #[changes(Fixed, "`cluster restore` takes the backups of this cluster. If another cluster runs, `plan` says so.")]
        #[serde(default, rename = "clusterUID")]
        pub cluster_uid: Option<String>,
        /// The UIDs of clusters that have run on the hosts in place of that of clusterUID. Written by kubewright cluster apply. While
        /// there are any, kubewright cluster restore does not choose a cluster by itself.
        #[changes(Fixed, "To give up the former cluster, delete this field and clusterUID, and run `apply`.")]
        #[serde(default, rename = "newClusterUIDs")]
        pub new_cluster_uids: Vec<String>,
        /// The Kubernetes version of all nodes, for example v1.37.0.
        #[changes(Rolling, "Each node is drained and upgraded, through every minor version on the way. An older version is refused.")]
        pub kubernetes_version: String,
        /// The version of containerd on all nodes, for example 2.3.9. It is downloaded, unless the bundle has it.
        #[changes(Rolling, "Each node is drained and upgraded, one worker node first. A node that has a newer version keeps it, and `plan` \
            says so.")]
        #[serde(default)]
        pub containerd_version: Option<String>,
        /// Installs new hosts from packages of apt or dnf. Write {} for the public repository.
        #[changes(ThisRun)]
        #[serde(default)]
        pub packages: Option<Packages>,
        /// File with Kubernetes and all images, made by `kubewright bundle create`, for hosts without Internet access. For hosts
        /// with different architectures, a list with one for each. Without it, a node whose kubelet comes from a package is upgraded
        /// by its package manager, and everything else is downloaded on this machine.
        #[changes(Rolling, "Also within one Kubernetes version: for other programs, such as containerd or runc, each node is drained; \
            other images are only loaded.")]
        #[serde(default)]
        pub bundle: Bundles,
        /// With bundle: the bundles of the intermediate minor versions, for a cluster that is several versions behind. The cluster
        /// is upgraded to each in turn. Each version needs a bundle for each architecture.
        #[changes(ThisRun)]
        #[serde(default)]
        pub upgrade_through: Vec<Bundle>,
        /// Where all API servers are reached: proxy, for a proxy on every node; {virtualAddress: 10.0.0.100}, which
        /// moves between control-plane nodes; or the address of a load balancer. By default, proxy if there are several
        /// control-plane nodes.
        #[changes(Rolling, "The API servers get certificates for the new address; then kubelets and kube-proxy restart. If you delete the \
            field, the endpoint stays.")]
        #[serde(default)]
        pub endpoint: Option<Endpoint>,
        /// Pod network to install: flannel, flannel-host-gw, calico, calico-vxlan, cilium or cilium-without-kube-proxy, optionally with a
        /// version, as in cilium@v1.20.5. Or the URL of a manifest, or its file beside this one.
        #[changes(Rolling, "A cluster without a Pod network gets it, and another version or manifest of the same plugin is applied. Another plugin is \
            not installed.")]
        #[serde(default)]
        pub network: Option<Network>,
        /// Add-ons: files, directories, URLs and Helm charts. They are applied in order, and each is waited for.
        #[changes(Rolling, "What an entry no longer has is deleted, except for objects that hold data and the Pod network. If you delete the \
            field, everything stays.")]
        #[serde(default)]
        pub manifests: Option<Manifests>,
        /// Sizes of CoreDNS, kube-proxy, and other Deployments and DaemonSets that run in the cluster.
        #[changes(Rolling, "A size that an autoscaler, a resizer or a person has set stays; `plan` names its owner. If you delete a \
            size or an entry, the add-on keeps its present sizes.")]
        #[serde(default)]
        pub addons: Vec<Addon>,
        /// Whether timers on control-plane nodes renew certificates before they expire, and approve the kubelets' requests for serving certificates.
        /// By default, true.
        #[changes(PerHost, "The timers are installed or removed.")]
        #[serde(default)]
        pub renew_certificates: Option<bool>,
        /// Whether the cluster has the settings of `init --hardened`, as far as the kubeadm documents have no others.
        #[changes(Rolling, "Static Pods and kubelets restart; until a kubelet has, `kubectl logs` fails for its node. etcd keeps the user that \
            it has. If you delete the field, the settings that it has made are removed.")]
        #[serde(default)]
        pub hardened: bool,
        /// Whether Secrets are encrypted in etcd, and how.
        #[changes(Rolling, "Each API server restarts once, all Secrets are rewritten, and etcd is defragmented. Existing backups and etcd's write-ahead log keep earlier values. If you delete the field, the cluster stays as it is.")]
        #[serde(default)]
        pub encryption: Option<Encryption>,
        /// Encrypted remote backups of the cluster, for `kubewright cluster restore`.
        #[changes(ByField, "If you delete the field, the nodes keep sending backups; `etcd snapshot unschedule` stops them.")]
        #[serde(default)]
        pub backup: Option<Backup>,
        /// Whether each control-plane node keeps backups on its own disk: the newest five, one every twelve hours. By default, true.
        #[changes(PerHost, "The schedule begins or ends. Existing backups stay.")]
        #[serde(default)]
        pub local_backups: Option<bool>,
        /// The HTTP proxy through which containerd, the package manager, and the downloads and timers of Kubewright reach the internet.
        #[changes(ByField, "containerd restarts, and Pods keep running. If you delete the field, the proxy stays on the hosts.")]
        #[serde(default)]
        pub http_proxy: Option<HttpProxyFields>,
        /// A file beside this one with mirrors and credentials of image registries, as `node prepare --registries` takes it. The
        /// registries.yaml of k3s and RKE2 is read too.
        #[changes(Rolling, "containerd restarts, and Pods keep running. A registry that you delete from that file is removed from the nodes.")]
        #[serde(default)]
        pub registries: Option<Registries>,
        /// Files for the API server, such as an audit policy. A policy with neither a log nor a webhook gets a rotated log in
        /// /var/log/kubernetes/audit.
        #[changes(Rolling, "New content is tried in a sandbox; then the API servers restart.")]
        #[serde(default)]
        pub files: Vec<ApiServerFile>,
        /// The hosts of an external etcd that `kubewright etcd create` has made, for `kubewright cluster restore`.
        #[changes(ThisRun)]
        #[serde(default)]
        pub etcd_hosts: Vec<EtcdHost>,
        /// Configuration documents of kubeadm, with settings for all nodes.
        #[changes(Rolling, "Kubelets and static Pods restart as needed. Some settings are fixed, such as address ranges; `plan` names \
            them.")]
        #[serde(default)]
        pub kubeadm: KubeadmDocuments,
        /// Preflight checks whose errors count as warnings on every host.
        #[changes(ThisRun)]
        #[serde(default)]
        pub ignore_preflight_errors: Vec<String>,
        /// When a node is drained, and what may be lost then.
        #[changes(ThisRun)]
        #[serde(default)]
        pub drain: DrainSettings,
        /// How many hosts are changed at once, and how many may fail.
        #[changes(ThisRun)]
        #[serde(default)]
        pub options: Options,
        /// The provider that creates machines for `kubewright cluster up`, `scale` and `down`.
        #[changes(ByField)]
        #[serde(default)]
        pub provider: Option<MachineProvider>,
        /// Settings that several hosts share, by group name.
        #[changes(ByField, "A change reaches every host of the group.")]
        #[serde(default)]
        pub groups: BTreeMap<String, HostSpec>,
        /// The machines of the cluster.
        #[changes(PerHost, "A new host joins. A host that you only delete from the file stays in the cluster, and `plan` says so.")]
        pub hosts: Vec<HostSpec>,
    }
}

described! {
    /// A host of an external etcd.
    pub struct EtcdHost {
        /// The name of its member.
        #[changes(ThisRun)]
        pub name: String,
        /// How to reach the host with SSH. By default, by its name.
        #[changes(ThisRun)]
        #[serde(default)]
        pub ssh: Ssh,
    }
}

described! {
    /// How many hosts are changed at once, how many may fail, and what happens to manual edits.
    #[derive(Copy, Default)]
    pub struct Options {
        /// How many worker nodes are upgraded at once, after the first one has succeeded. By default, 1.
        #[changes(ThisRun)]
        #[serde(default)]
        pub max_unavailable: Option<u16>,
        /// The run stops when this many hosts have failed. By default, 1.
        #[changes(ThisRun)]
        #[serde(default)]
        pub failures: Option<u16>,
        /// What an upgrade to another version does with manifests that were edited by hand: `stop`, `keep` or `drop`. By default, `stop`.
        #[changes(ThisRun)]
        #[serde(default)]
        pub manifest_edits: ManifestEdits,
    }
}

/// The values of `--manifest-edits`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ManifestEdits {
    /// The upgrade stops before it changes the node.
    #[default]
    Stop,
    /// The node keeps and remembers each edit.
    Keep,
    /// The edits are lost.
    Drop,
}

impl ManifestEdits {
    pub(crate) fn flag(self) -> Option<&'static str> {
        match self {
            Self::Stop => None,
            Self::Keep => Some("--manifest-edits=keep"),
            Self::Drop => Some("--manifest-edits=drop"),
        }
    }
}

impl described::Described for ManifestEdits {
    fn schema() -> serde_json::Value {
        described::choice(&[Self::Stop, Self::Keep, Self::Drop])
    }
}

described! {
    /// The program that creates and deletes machines.
    #[derive(PartialEq, Eq)]
    pub struct MachineProvider {
        /// A program, or `local` for test machines on this machine.
        #[changes(ThisRun)]
        pub program: String,
        /// The name by which the provider finds the machines of this cluster.
        #[changes(Fixed, "If you have renamed the cluster at the provider, apply the file once without `provider`.")]
        pub cluster: String,
    }
}

impl ClusterFile {
    /// Parses and validates a cluster file. Every fault is reported with its position.
    pub fn parse(path: &Path, text: &str) -> Result<Self, FleetError> {
        let place = |span: Span| document::place(path, span);
        let refused = |faults| FleetError::File { path: path.into(), faults };
        let fault = |place, message: String| Fault { place: Some(place), message, suggestion: None };
        let document = document::read(path, text)?;
        let problems = |all: &[yaml::Problem]| {
            all.iter().map(|it| user_file::fault_of_problem(path, it)).collect::<Vec<_>>()
        };
        let duplicates = document.repeated_keys().map(yaml::Problem::from).collect();
        let mut root = document.root;
        let misplaced = groups::name(&mut root);
        if !misplaced.is_empty() {
            return Err(refused(
                misplaced.into_iter().map(|(span, message)| fault(place(span), message)).collect(),
            ));
        }
        // Decode before merging the groups, so that a fault in a group is reported only once.
        let written = yaml::decode_node::<Self>(&root).map_err(|all| refused(problems(&all)))?;
        let surplus = [written.unknown, duplicates].concat();
        if !surplus.is_empty() {
            return Err(refused(problems(&surplus)));
        }
        groups::spread(&mut root);
        let mut found = yaml::decode_node::<Self>(&root).map_err(|all| refused(problems(&all)))?.value;
        let at = |field: &[&str]| {
            let node = field.iter().try_fold(&root, |node, step| match step.parse::<usize>() {
                Ok(_) => node.at(&format!("[{step}]")),
                Err(_) => node.get(step),
            });
            node.map_or_else(|| path.display().to_string(), |it| place(it.span))
        };
        let mut faults: Vec<Fault> = Vec::new();
        for (field, message) in found.faults() {
            let fault = fault(at(&field.iter().map(String::as_str).collect::<Vec<_>>()), message);
            // Several hosts can inherit the same fault from a group.
            if !faults.contains(&fault) {
                faults.push(fault);
            }
        }
        if !faults.is_empty() {
            return Err(refused(faults));
        }
        if found.endpoint.is_none() && found.present(Role::ControlPlane).count() > 1 {
            found.endpoint = Some(Endpoint::Proxy);
        }
        found.hosts.iter_mut().for_each(|host| host.apply_derived_fields(path));
        found.drain.wait_for.place_beside(path);
        found.ca_cert_hash = found.ca_cert_hash.as_deref().and_then(own_notation);
        Ok(found)
    }

    /// Reads the patches that the file names.
    pub fn read_patches(
        &mut self,
        path: &Path,
        host: &dyn Observe,
        release: &'static Release,
    ) -> Result<(), FleetError> {
        let all = self.hosts.iter_mut().filter_map(|host| host.patches.as_mut());
        let mut faults: Vec<Fault> = all.filter_map(|patches| patches.read(host, release).err()).collect();
        // Several hosts can inherit the same patches from a group.
        faults.dedup();
        if faults.is_empty() { Ok(()) } else { Err(FleetError::File { path: path.into(), faults }) }
    }

    /// A file whose only hosts are those in `etcdHosts`, to connect to them.
    pub fn of_etcd_hosts(&self) -> Self {
        let host = |EtcdHost { name, ssh }| HostSpec { name, ssh, ..HostSpec::default() };
        Self { hosts: self.etcd_hosts.iter().cloned().map(host).collect(), ..Self::default() }
    }

    /// The UIDs of all clusters that the file names.
    pub fn cluster_uids(&self) -> impl Iterator<Item = &str> {
        self.cluster_uid.iter().chain(&self.new_cluster_uids).map(String::as_str)
    }

    /// The version in `containerdVersion`.
    pub fn containerd(&self) -> Option<ContainerdVersion> {
        ContainerdVersion::parse_exact(self.containerd_version.as_deref()?)
    }

    /// Whether certificates are renewed automatically.
    pub(crate) fn renews_certificates(&self) -> bool {
        self.renew_certificates.unwrap_or(true)
    }

    /// Returns an index of the hosts, for code that looks up many of them.
    pub(crate) fn hosts_by_name(&self) -> BTreeMap<&str, &HostSpec> {
        self.hosts.iter().map(|host| (host.name.as_str(), host)).collect()
    }

    /// Returns the hosts of this role that are not marked `absent`.
    pub fn present(&self, role: Role) -> impl Iterator<Item = &HostSpec> {
        self.hosts.iter().filter(move |host| host.state == State::Present && host.role == role)
    }
}

/// Normalizes a CA hash to the form that hosts report, whatever its case. Returns `None` if it is not a valid hash.
pub(crate) fn own_notation(hash: &str) -> Option<String> {
    hash.parse::<PublicKeyPin>().ok().map(|hash| hash.to_string())
}

#[cfg(test)]
mod tests;
