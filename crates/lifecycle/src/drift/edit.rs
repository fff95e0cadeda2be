//! One changed setting, and whether it is safe to revert.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use cluster::artifacts::layout::{KUBELET_DIR, KUBERNETES_DIR};
use cluster::artifacts::static_pod::Component;
use kubeadm::observed::node_files::is_overriding_copy;
use kubeadm::secrets::{self, HIDDEN};
use kubeadm::situation::Feature;
use serde::{Deserialize, Serialize};

use super::KERNEL_PARAMETER;
use super::revert::RUNTIME;

/// Fragments of the names of settings that locate data, keys or servers, or that assign addresses (lower case, without
/// dashes). Such settings are not reverted, because their target may have moved.
const LOCATION_SETTINGS: [&str; 28] = [
    "advertise",
    "cafile",
    "certfile",
    "certificateauthority",
    "cidr",
    "clientcertificate",
    "clientkey",
    "cluster.server",
    "clusterdns",
    "clusterip",
    "containerruntimeendpoint",
    "controlplaneendpoint",
    "corefile.forward",
    "datadir",
    "encryptionproviderconfig",
    "etcd.external",
    "etcdprefix",
    "etcdservers",
    "initialcluster",
    "issuer",
    "keyfile",
    "listenclienturls",
    "listenpeerurls",
    "nodeip",
    "resolvconf",
    "rootdir",
    "staticpodpath",
    "subnet",
];
/// The settings for a container runtime's storage directories. With another value, the runtime would not find its
/// running containers.
const CONTAINERS: [&str; 5] = ["imagestore", "root", "runroot", "state", "storage_driver"];

/// The prefix of [`Edit::place`] for objects that grant permissions.
const BINDING: &str = "ClusterRoleBinding ";

/// A setting that differs from the recorded baseline.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Edit {
    /// The path of a file, the kind and name of an object, or `kernel parameter`.
    pub place: String,
    /// `None` if the whole file or object changed.
    pub field: Option<String>,
    /// `None` if the setting did not exist.
    pub from: Option<String>,
    pub to: Option<String>,
}

impl Edit {
    /// Whether the setting is local to this host, rather than part of an API object.
    pub fn is_of_host(&self) -> bool {
        self.place.starts_with('/') || self.place == KERNEL_PARAMETER
    }

    /// Whether the change created a file.
    pub fn is_new_file(&self) -> bool {
        self.is_of_host() && self.field.is_none() && self.from.is_none()
    }

    /// Whether the change must not be reverted automatically. Old keys and passwords are either useless or restore
    /// revoked access. Reverting would lose the current keys or the current location of data, and an old address may no
    /// longer respond.
    pub fn is_final(&self) -> bool {
        let component = Component::ALL.into_iter().find(|component| component.manifest() == self.place);
        match (&self.field, &self.from) {
            // A person's own copy is never removed or overwritten.
            _ if self.is_of_host() && is_overriding_copy(Path::new(&self.place)) => true,
            // A revert updates objects, but never creates or deletes them.
            (None, _) if !self.is_of_host() => true,
            // A manifest that is not reverted may refer to a new file. A new control-plane manifest means that the node
            // has rejoined.
            (None, None) => {
                let directory = Path::new(&self.place).parent();
                [KUBERNETES_DIR, KUBELET_DIR].iter().any(|named| directory == Some(Path::new(named)))
                    || component.is_some()
            }
            (field, _) => {
                let mut values = [&self.from, &self.to].into_iter().flatten();
                let moves_data = match field {
                    // The API server may now get its keys from a different volume.
                    Some(field) => {
                        component.is_some() && field.contains(".volume") || self.moves_containers(field)
                    }
                    // If the cluster works without this etcd member, its data is stored elsewhere.
                    None => component == Some(Component::Etcd),
                };
                // A revert must not restore revoked administrator rights as a side effect.
                let gives_rights = self.place.starts_with(BINDING) && self.from.is_some();
                values.any(|value| value.contains(HIDDEN))
                    || moves_data
                    || gives_rights
                    || self.leads_elsewhere()
                    || self.is_of_feature()
            }
        }
    }

    /// Whether a command has made the change, perhaps from another node: it turns a feature on, or names the cgroup driver to which
    /// the cluster is moving.
    fn is_of_feature(&self) -> bool {
        let name = self.field.as_deref().and_then(|field| field.rsplit('.').next()).unwrap_or_default();
        let is_owned = Feature::ALL.iter().any(|feature| feature.owns().kubelet_fields.contains(&name));
        (is_owned && self.to.as_deref() == Some("true")) || (name == "cgroupDriver" && !self.is_of_host())
    }

    /// Whether the field is one of [`CONTAINERS`], for example `[crio] root`.
    fn moves_containers(&self, field: &str) -> bool {
        let is_of_runtime = RUNTIME.iter().any(|(directory, _)| self.place.starts_with(directory));
        is_of_runtime && field.split(' ').next_back().is_some_and(|name| CONTAINERS.contains(&name))
    }

    /// Whether the field's name, or an added or removed word of its value, contains one of [`LOCATION_SETTINGS`]. An
    /// example is `--root-dir=/data` among other flags.
    fn leads_elsewhere(&self) -> bool {
        let parts = |value: &Option<String>| -> BTreeSet<String> {
            value.iter().flat_map(|value| value.split_whitespace()).map(str::to_owned).collect()
        };
        let changed = &parts(&self.from) ^ &parts(&self.to);
        self.field.iter().chain(&changed).any(|text| {
            let text = text.to_lowercase().replace('-', "");
            LOCATION_SETTINGS.iter().any(|name| text.contains(name))
        })
    }

    /// Returns the edit for display, without the fingerprints that make secrets comparable.
    pub(super) fn for_readers(&self) -> Self {
        let text = |value: &Option<String>| value.as_deref().map(secrets::for_readers);
        Self { from: text(&self.from), to: text(&self.to), ..self.clone() }
    }

    /// Whether this edit matches a recorded one. The record may hold only the display form. Earlier releases recorded
    /// more values and used other field names, such as `token:` for `users[a].user.token`.
    pub(super) fn is_noted_as(&self, noted: &Self) -> bool {
        if *noted != noted.for_readers() {
            return self == noted;
        }
        let told = self.for_readers();
        let is_hidden = |value: &Option<String>| value.as_deref() == Some(HIDDEN);
        let is_same = |value: &Option<String>, noted: &Option<String>| value == noted || is_hidden(value);
        let is_field = match (&told.field, &noted.field) {
            (None, _) if is_hidden(&told.from) && is_hidden(&told.to) => true,
            (Some(field), Some(noted)) if is_hidden(&told.from) || is_hidden(&told.to) => {
                field.ends_with(noted.trim_end_matches(':'))
            }
            (field, noted) => field == noted,
        };
        told.place == noted.place
            && is_field
            && is_same(&told.from, &noted.from)
            && is_same(&told.to, &noted.to)
    }
}

impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |value: &Option<String>| match value.as_deref() {
            None => "not there".to_owned(),
            Some("") => "set without a value".to_owned(),
            Some(value) => value.to_owned(),
        };
        let place = &self.place;
        match (&self.field, &self.from, &self.to) {
            (Some(field), Some(from), Some(to)) if from == HIDDEN && to == HIDDEN => {
                write!(f, "{place}: {field} has changed")
            }
            (Some(field), from, to) => write!(f, "{place}: {field} is {}, was {}", text(to), text(from)),
            (None, Some(_), Some(_)) => write!(f, "{place} has changed"),
            (None, None, _) => write!(f, "{place} is new"),
            (None, Some(_), None) => write!(f, "{place} is gone"),
        }
    }
}
