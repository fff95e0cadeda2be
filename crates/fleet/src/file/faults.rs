//! Validates a cluster file whose fields all have the right types.

use std::collections::BTreeSet;

use cluster::api::dns_name::is_valid_subdomain;
use cluster::api::login::has_login;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::node_labels::{REGION, ZONE};
use pki::PublicKeyPin;
use upstream::containerd::{LONG_TERM, VULNERABILITIES};

use super::{API_VERSION, Backup, ClusterFile, DOCUMENTS, Encryption, HostSpec, KIND, Role, labels};

/// The path to a field: names and list indexes.
type Field = Vec<String>;

/// Kubelet arguments that must be written as a field of the host, each with the name of that field.
const FIELDS: [(&str, &str); 3] =
    [("node-labels", "labels"), ("register-with-taints", "taints"), ("node-ip", "internalAddress")];

fn field(steps: &[&str]) -> Field {
    steps.iter().map(|step| (*step).to_owned()).collect()
}

impl ClusterFile {
    /// Returns all faults, each with the path of its field.
    pub(super) fn faults(&self) -> Vec<(Field, String)> {
        let mut faults = Vec::new();
        let mut say = |steps: &[&str], message: String| faults.push((field(steps), message));
        if self.api_version != API_VERSION || self.kind != KIND {
            say(
                &["apiVersion"],
                format!("the file must begin with apiVersion: {API_VERSION} and kind: {KIND}"),
            );
        }
        if let Some(hash) = self.ca_cert_hash.as_ref().filter(|hash| hash.parse::<PublicKeyPin>().is_err()) {
            let message =
                format!("{hash:?} is no hash of a CA certificate; it begins with sha256: and has 64 digits");
            say(&["caCertHash"], message);
        }
        let version = &self.kubernetes_version;
        if !version.starts_with('v') || version.parse::<KubernetesVersion>().is_err() {
            say(&["kubernetesVersion"], format!("{version:?} is not a version; write it like v1.37.0"));
        }
        match (&self.containerd_version, self.containerd()) {
            (Some(text), None) => {
                say(&["containerdVersion"], format!("{text:?} is not a version; write it like {LONG_TERM}"))
            }
            (_, Some(version)) if version.lacks_fixes() => {
                let fixed = version.with_fixes();
                say(
                    &["containerdVersion"],
                    format!("{version} lacks the fixes for {VULNERABILITIES}; choose {fixed} or later"),
                );
            }
            _ => {}
        }
        // The URL stands on a host's command line, and the cluster records it.
        if self.network_name().is_some_and(has_login) {
            say(&["network"], "the URL cannot have a login; download the manifest, and name its file".into());
        }
        if let Some(Err(reason)) = self.packages.as_ref().and_then(|packages| packages.address()) {
            say(&["packages", "repository"], reason.into());
        }
        if self.packages.is_some() && !self.bundle.0.is_empty() {
            say(&["packages"], "packages and bundle exclude each other; remove one of them".into());
        }
        if self.present(Role::ControlPlane).next().is_none() {
            say(&["hosts"], "no host has role: control-plane".into());
        }
        for (number, document) in self.kubeadm.iter().enumerate() {
            let kind = document["kind"].as_str().unwrap_or_default();
            if !DOCUMENTS.contains(&kind) {
                let known = DOCUMENTS.join(", ");
                say(&["kubeadm", &number.to_string()], format!("{kind:?} is not allowed here, only {known}"));
            }
            if self.kubeadm.iter().take(number).any(|earlier| earlier["kind"] == kind) {
                say(
                    &["kubeadm", &number.to_string()],
                    format!("there is another {kind} before; put all settings into one"),
                );
            }
        }
        if let (Some(present), Some(former)) = (self.drain.delete_unmanaged, self.drain.force)
            && present != former
        {
            let message =
                "force and deleteUnmanaged are the same setting, but have different values; remove force";
            say(&["drain", "force"], message.into());
        }
        let options = [("maxUnavailable", self.options.max_unavailable), ("failures", self.options.failures)];
        for (name, _) in options.iter().filter(|(_, number)| *number == Some(0)) {
            say(&["options", name], "it must be at least 1".into());
        }
        for (number, addon) in self.addons.iter().enumerate() {
            for (name, message) in addon.faults(self.addons.get(..number).unwrap_or_default()) {
                say(&["addons", &number.to_string(), name], message);
            }
        }
        for (name, message) in self.backup.iter().flat_map(Backup::faults) {
            say(&["backup", name], message);
        }
        if self.local_backups == Some(false) && self.backup.as_ref().is_some_and(Backup::is_local) {
            say(&["localBackups"], "it turns off the backups that backup.to wants in a directory".into());
        }
        if let Some(message) = self.encryption.as_ref().and_then(Encryption::fault) {
            say(&["encryption"], message.into());
        }
        for (number, name, message) in self.faults_of_files() {
            say(&["files", &number.to_string(), name], message);
        }
        for (number, name, message) in self.faults_of_manifests() {
            say(&["manifests", &number.to_string(), name], message);
        }
        let mut names = BTreeSet::new();
        for (number, host) in self.etcd_hosts.iter().enumerate().filter(|(_, host)| !names.insert(&host.name))
        {
            say(
                &["etcdHosts", &number.to_string(), "name"],
                format!("two hosts have the name {}", host.name),
            );
        }
        for (number, host) in self.hosts.iter().enumerate() {
            let number = number.to_string();
            let mut say = |steps: &[&str], message| say(&[&["hosts", &number], steps].concat(), message);
            let name = &host.name;
            if let Some(message) = name_fault(name) {
                say(&["name"], message);
            } else if !names.insert(name) {
                say(&["name"], format!("two hosts have the name {name}"));
            }
            if let Some(group) = host.group.as_ref().filter(|group| !self.groups.contains_key(*group)) {
                let known = self.groups.keys().map(String::as_str);
                let message = match host::nearest(group, known.clone()) {
                    Some(meant) => format!("there is no group {group}; did you mean {meant}?"),
                    None if self.groups.is_empty() => {
                        format!("there is no group {group}; describe it under groups")
                    }
                    None => {
                        format!("there is no group {group}, only {}", known.collect::<Vec<_>>().join(", "))
                    }
                };
                say(&["group"], message);
            }
            host.node_faults().into_iter().for_each(|(steps, message)| say(&steps, message));
        }
        faults
    }
}

fn name_fault(name: &str) -> Option<String> {
    (!is_valid_subdomain(name))
        .then(|| format!("{name:?} cannot be the name of a node: use lowercase letters, digits, - and ."))
}

impl HostSpec {
    /// Returns why this host cannot become a node, regardless of the rest of the file.
    pub fn fault(&self) -> Option<String> {
        let others = || self.node_faults().into_iter().next().map(|(_, message)| message);
        name_fault(&self.name).or_else(others)
    }

    /// Returns the faults in the host's zone, region, labels and kubelet arguments.
    fn node_faults(&self) -> Vec<(Vec<&str>, String)> {
        let mut faults = Vec::new();
        for (field, label, place) in [("zone", ZONE, &self.zone), ("region", REGION, &self.region)] {
            let Some(place) = place else { continue };
            // An empty value would put all such hosts into one failure domain.
            let is_empty = place.is_empty().then(|| format!("{field} is empty"));
            let fault = is_empty.or_else(|| labels::fault(label, place));
            faults.extend(fault.map(|message| (vec![field], message)));
            if let Some(other) = self.labels.get(label).filter(|other| *other != place) {
                let message = format!("{field} says {place}, and this label says {other}; remove the label");
                faults.push((vec!["labels", label], message));
            }
        }
        for (key, value) in &self.labels {
            faults.extend(labels::fault(key, value).map(|message| (vec!["labels", key.as_str()], message)));
        }
        for argument in &self.kubelet_extra_args {
            if let Some((_, field)) = FIELDS.iter().find(|(name, _)| *name == argument.name) {
                let message = format!("write {} under {field}", argument.name);
                faults.push((vec!["kubeletExtraArgs"], message));
            }
        }
        faults
    }
}
