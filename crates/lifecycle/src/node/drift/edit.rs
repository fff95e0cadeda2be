//! A setting that somebody has changed.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use cluster::artifacts::layout::{KUBELET_DIR, KUBERNETES_DIR};
use cluster::artifacts::static_pod::Component;
use kubeadm::secrets::{self, HIDDEN};
use serde::{Deserialize, Serialize};

use super::KERNEL_PARAMETER;
use super::revert::RUNTIME;

/// Parts of the names of settings that say where data, keys and servers are, and which addresses are in use, without dashes and in lower
/// case. What they lead to may have moved since.
const LEADING: [&str; 28] = [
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
/// Where container runtimes keep images and containers. At another place, they would find none of those that run.
const CONTAINERS: [&str; 5] = ["imagestore", "root", "runroot", "state", "storage_driver"];

/// How the titles of objects begin that give rights.
const BINDING: &str = "ClusterRoleBinding ";

/// A setting that somebody has changed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Edit {
    /// A file, an object, or the kernel.
    pub place: String,
    /// `None`: all of it.
    pub field: Option<String>,
    /// `None`: there was none.
    pub from: Option<String>,
    pub to: Option<String>,
}

impl Edit {
    /// Whether it is on this host alone, and no object of the cluster.
    pub fn is_of_host(&self) -> bool {
        self.place.starts_with('/') || self.place == KERNEL_PARAMETER
    }

    /// Whether others have made a file that was not there.
    pub fn is_new_file(&self) -> bool {
        self.is_of_host() && self.field.is_none() && self.from.is_none()
    }

    /// Whether nobody but its author can take it back. Earlier keys and passwords are worth nothing, or open what somebody has closed;
    /// without the present keys, and the place that data has now, both are lost; and at an earlier address nobody may answer.
    pub fn is_final(&self) -> bool {
        let component = Component::ALL.into_iter().find(|component| component.manifest() == self.place);
        match (&self.field, &self.from) {
            // Objects are changed, and neither created nor deleted.
            (None, _) if !self.is_of_host() => true,
            // A manifest that stays may name a new file. A new control plane belongs to a node that has joined again.
            (None, None) => {
                let directory = Path::new(&self.place).parent();
                [KUBERNETES_DIR, KUBELET_DIR].iter().any(|named| directory == Some(Path::new(named)))
                    || component.is_some()
            }
            (field, _) => {
                let mut values = [&self.from, &self.to].into_iter().flatten();
                let moves_data = match field {
                    // The API server may get its present keys from another volume than before.
                    Some(field) => {
                        component.is_some() && field.contains(".volume") || self.moves_containers(field)
                    }
                    // If the cluster works without this etcd, its data are elsewhere.
                    None => component == Some(Component::Etcd),
                };
                // Whoever has lost the rights of an administrator does not get them back by the way.
                let gives_rights = self.place.starts_with(BINDING) && self.from.is_some();
                values.any(|value| value.contains(HIDDEN))
                    || moves_data
                    || gives_rights
                    || self.leads_elsewhere()
            }
        }
    }

    /// Whether it is one of [`CONTAINERS`]: `[crio] root`.
    fn moves_containers(&self, field: &str) -> bool {
        let is_of_runtime = RUNTIME.iter().any(|(directory, _)| self.place.starts_with(directory));
        is_of_runtime && field.split(' ').next_back().is_some_and(|name| CONTAINERS.contains(&name))
    }

    /// Whether it is one of [`LEADING`], or has one in a part of its value that is new or gone: `--root-dir=/data` among other flags.
    fn leads_elsewhere(&self) -> bool {
        let parts = |value: &Option<String>| -> BTreeSet<String> {
            value.iter().flat_map(|value| value.split_whitespace()).map(str::to_owned).collect()
        };
        let changed = &parts(&self.from) ^ &parts(&self.to);
        self.field.iter().chain(&changed).any(|text| {
            let text = text.to_lowercase().replace('-', "");
            LEADING.iter().any(|name| text.contains(name))
        })
    }

    /// As it is told: secrets have nothing by which they could be compared.
    pub(super) fn for_readers(&self) -> Self {
        let text = |value: &Option<String>| value.as_deref().map(secrets::for_readers);
        Self { from: text(&self.from), to: text(&self.to), ..self.clone() }
    }

    /// Whether it is one that was noted earlier. Others have only been told of it, earlier releases with more values and other names:
    /// `token:`, where this one says `users[a].user.token`.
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
        let text = |value: &Option<String>| value.clone().unwrap_or_else(|| "not there".into());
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
