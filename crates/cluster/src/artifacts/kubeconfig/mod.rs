//! kubeconfig files: the type, parsing, writing in kubeadm's format, and the edits that a node's files need.
//!
//! [`super::kubeconfig_files`] lists the files of a node. Certificates and keys are plain bytes here.
//! Corresponds to upstream `cmd/kubeadm/app/util/kubeconfig` and `client-go/tools/clientcmd`.
//!
//! DIFFERS: unknown fields survive reading and writing. kubeadm drops the fields that it does not know.

mod adopt;
mod entries;
mod foreign;
mod read;
mod write;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use host::Secret;
use serde_json::{Map, Value};
use thiserror::Error;

pub use entries::{Cluster, Context, User};
pub use read::KubeconfigError;

use crate::api::endpoint;
use crate::api::internal::ApiEndpoint;

#[derive(Clone, Default, PartialEq)]
pub struct Kubeconfig {
    /// API servers by name.
    pub clusters: BTreeMap<String, Cluster>,
    /// Contexts by name.
    pub contexts: BTreeMap<String, Context>,
    /// Credentials by name.
    pub users: BTreeMap<String, User>,
    /// The name of the current context.
    pub current_context: String,
    /// All other top-level fields.
    other: Map<String, Value>,
}

/// The credentials of a kubeconfig user.
#[derive(Clone, Debug)]
pub enum Credentials {
    /// No credentials: the kubeconfig has no user entry.
    None,
    Token(Secret<String>),
    /// A client certificate and its key, in PEM.
    Certificate {
        certificate: Vec<u8>,
        key: Secret<Vec<u8>>,
    },
}

/// The current context of a kubeconfig cannot be resolved.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CurrentContextError {
    /// `current-context` is not set.
    #[error("the file \"{file}\" does not have current context set")]
    Unset { file: String },
    /// The current context does not exist.
    #[error(
        "the file \"{file}\" is not a valid kubeconfig: \"{context}\" set as current-context, but not found in \
         context list"
    )]
    MissingContext { file: String, context: String },
    /// The current context names no user.
    #[error("the file \"{file}\" is not a valid kubeconfig: empty username for current context")]
    NoUser { file: String },
    /// The user of the current context does not exist.
    #[error("the file \"{file}\" does not contain authentication for user \"{user}\"")]
    MissingUser { file: String, user: String },
}

impl Kubeconfig {
    /// A kubeconfig with one cluster, one user and a context named `user@cluster`.
    pub fn new(server: &str, cluster: &str, user: &str, ca: &[u8], credentials: &Credentials) -> Self {
        let context = format!("{user}@{cluster}");
        let users = User::with(credentials).map(|entry| (user.to_owned(), entry));
        Self {
            clusters: [(cluster.to_owned(), Cluster::new(server, ca))].into(),
            contexts: [(context.clone(), Context::new(cluster, user))].into(),
            users: users.into_iter().collect(),
            current_context: context,
            other: Map::new(),
        }
    }

    /// A kubeconfig whose user gets credentials from a plugin. `plugin` is the value of the field `exec`.
    pub fn with_plugin(cluster: Cluster, plugin: Value) -> Self {
        let mut kubeconfig = Self::default();
        kubeconfig.adopt("default", cluster, User(Map::from_iter([("exec".to_owned(), plugin)])));
        kubeconfig
    }

    /// Keeps only the cluster, without a name: the form in which `cluster-info` is published.
    pub fn for_cluster_info(cluster: Cluster) -> Self {
        Self { clusters: [(String::new(), cluster)].into(), ..Self::default() }
    }

    /// The cluster without a name, or the one of the current context.
    pub fn current_cluster(&self) -> Option<(&str, &Cluster)> {
        let name = if self.clusters.contains_key("") {
            ""
        } else {
            self.contexts.get(&self.current_context)?.cluster()
        };
        self.clusters.get_key_value(name).map(|(name, cluster)| (name.as_str(), cluster))
    }

    /// The URL of the server of [`Self::current_cluster`].
    pub fn current_server(&self) -> Option<&str> {
        Some(self.current_cluster()?.1.server())
    }

    /// The user of the current context.
    pub fn current_user(&self) -> Option<&User> {
        self.users.get(self.contexts.get(&self.current_context)?.user())
    }

    /// The user of the current context, mutably.
    pub fn current_user_mut(&mut self) -> Option<&mut User> {
        let name = self.contexts.get(&self.current_context)?.user();
        self.users.get_mut(name)
    }

    /// Points every cluster to a node's own API server.
    pub fn point_to(&mut self, local: &ApiEndpoint) {
        let url = endpoint::local_url(local);
        self.clusters.values_mut().for_each(|cluster| cluster.set_server(&url));
    }

    /// Replaces the current user's certificate and key with the path of a rotating PEM file that contains both.
    ///
    /// `file` is the name of this kubeconfig for error messages.
    pub fn use_rotated_certificate(&mut self, file: &str, pem: &str) -> Result<(), CurrentContextError> {
        let file = file.to_owned();
        if self.current_context.is_empty() {
            return Err(CurrentContextError::Unset { file });
        }
        let Some(context) = self.contexts.get(&self.current_context) else {
            return Err(CurrentContextError::MissingContext { file, context: self.current_context.clone() });
        };
        if context.user().is_empty() {
            return Err(CurrentContextError::NoUser { file });
        }
        // DIFFERS: kubeadm shows the name of the node instead of the user it looked for.
        let Some(user) = self.users.get_mut(context.user()) else {
            return Err(CurrentContextError::MissingUser { file, user: context.user().to_owned() });
        };
        user.use_certificate_files(pem, pem);
        Ok(())
    }
}

/// Shows only names, because the rest may be secret.
impl fmt::Debug for Kubeconfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Kubeconfig")
            .field("clusters", &self.clusters.keys())
            .field("users", &self.users.keys())
            .field("current_context", &self.current_context)
            .finish_non_exhaustive()
    }
}
