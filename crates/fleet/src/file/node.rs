//! The only place that turns a host of the cluster file into kubeadm settings.

use std::net::IpAddr;
use std::path::Path;

use cluster::artifacts::node_labels::{REGION, ZONE, is_allowed};
use lifecycle::agent::facts::HostFacts;
use lifecycle::settings::own_settings::{Arguments, NODE_IP, OwnSettings};
use serde_json::{Value, json};

use super::{Argument, ClusterFile, HostSpec, Role};

/// The key under which a control-plane node records whether the file lists its taints: `true` or `false`.
pub(crate) const TAINTS: &str = "namesTaints";

impl ClusterFile {
    /// Returns the settings that the cluster file gives this host alone, without the bundle.
    pub(crate) fn own_settings(&self, host: &HostSpec) -> OwnSettings {
        let mut arguments = Arguments::new();
        for Argument { name, value } in &host.kubelet_extra_args {
            arguments.entry(name.clone()).or_default().push(value.clone());
        }
        arguments.extend(host.internal_address.map(|address| (NODE_IP.into(), vec![address.to_string()])));
        let mut fields = self.proxy_fields(host);
        if host.role == Role::ControlPlane {
            fields.insert(TAINTS.into(), host.taints.is_some().to_string());
        }
        let patches = host.patches.as_ref().map(|patches| patches.files.clone()).unwrap_or_default();
        OwnSettings { arguments, patches, bundle: None, fields }
    }
}

impl HostSpec {
    /// Returns the address at which the other nodes reach this host: `internalAddress`, or else the one that the host reports.
    pub(crate) fn address(&self, facts: Option<&HostFacts>) -> Option<IpAddr> {
        self.internal_address.or_else(|| facts?.address)
    }

    /// Adds the zone and region labels, and resolves the patch directory relative to the cluster file.
    pub(super) fn apply_derived_fields(&mut self, file: &Path) {
        if let Some(patches) = &mut self.patches {
            patches.directory = file.parent().unwrap_or(Path::new("")).join(&patches.directory);
        }
        let places = [(ZONE, &self.zone), (REGION, &self.region)];
        for (label, place) in places {
            if let Some(place) = place {
                self.labels.insert(label.into(), place.clone());
            }
        }
    }

    /// Returns the `InitConfiguration` with which this host creates a cluster.
    pub fn creating(&self) -> Value {
        let mut document = self.document("InitConfiguration");
        if let Some(endpoint) = self.api_endpoint() {
            document["localAPIEndpoint"] = endpoint;
        }
        document
    }

    /// Returns the `JoinConfiguration` with which this host joins a cluster, without discovery and credentials.
    pub fn joining(&self) -> Value {
        let mut document = self.document("JoinConfiguration");
        if self.role == Role::ControlPlane {
            let endpoint = self.api_endpoint().map(|endpoint| json!({ "localAPIEndpoint": endpoint }));
            document["controlPlane"] = endpoint.unwrap_or_else(|| json!({}));
        }
        document
    }

    fn document(&self, kind: &str) -> Value {
        json!({
            "apiVersion": "kubeadm.k8s.io/v1beta4",
            "kind": kind,
            "nodeRegistration": self.registration(),
        })
    }

    fn api_endpoint(&self) -> Option<Value> {
        self.internal_address.map(|address| json!({ "advertiseAddress": address }))
    }

    fn registration(&self) -> Value {
        let argument = |name: &str, value: String| json!({ "name": name, "value": value });
        let labels = self.labels.iter().filter(|(name, _)| is_allowed(name));
        let labels = labels.map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(",");
        let labels = (!labels.is_empty()).then(|| argument("node-labels", labels));
        let address = self.internal_address.map(|address| argument(NODE_IP, address.to_string()));
        let others = self.kubelet_extra_args.iter().map(|it| json!(it));
        let arguments: Vec<Value> = labels.into_iter().chain(address).chain(others).collect();
        let mut registration = json!({ "name": self.name });
        if !arguments.is_empty() {
            registration["kubeletExtraArgs"] = arguments.into();
        }
        if let Some(taints) = &self.taints {
            registration["taints"] = json!(taints);
        }
        registration
    }
}
