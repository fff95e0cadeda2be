//! Sanitizes a kubeconfig from an untrusted source, such as a discovery file.

use serde_json::{Map, Value};

use super::{Cluster, Context, Kubeconfig, User};

/// The cluster fields that are kept: the server's address and how to verify it.
const OF_CLUSTERS: [&str; 5] =
    ["server", "certificate-authority", "certificate-authority-data", "tls-server-name", "proxy-url"];
const OF_CONTEXTS: [&str; 2] = ["cluster", "user"];
/// The user fields that are kept: static credentials.
const OF_USERS: [&str; 6] =
    ["token", "tokenFile", "client-certificate", "client-certificate-data", "client-key", "client-key-data"];

impl Kubeconfig {
    /// Keeps only the server address, its CA, and token, certificate and key. The result cannot run a
    /// program, impersonate another user, or disable server verification.
    pub fn essentials(&self) -> Self {
        let clusters = self.clusters.iter();
        let contexts = self.contexts.iter();
        let users = self.users.iter();
        Self {
            clusters: clusters.map(|(name, it)| (name.clone(), Cluster(only(&OF_CLUSTERS, &it.0)))).collect(),
            contexts: contexts.map(|(name, it)| (name.clone(), Context(only(&OF_CONTEXTS, &it.0)))).collect(),
            users: users.map(|(name, it)| (name.clone(), User(only(&OF_USERS, &it.0)))).collect(),
            current_context: self.current_context.clone(),
            other: Map::new(),
        }
    }

    /// The files that the kubeconfig refers to.
    pub fn files(&self) -> impl Iterator<Item = &str> {
        let of_clusters = self.clusters.values().map(Cluster::ca_file);
        let of_users = self
            .users
            .values()
            .flat_map(|user| [user.certificate_file(), user.key_file(), user.token_file()]);
        of_clusters.chain(of_users).filter(|file| !file.is_empty())
    }

    /// A credential plugin that one of the users would run.
    pub fn program(&self) -> Option<&str> {
        self.users.values().find_map(User::program)
    }
}

fn only(names: &[&str], fields: &Map<String, Value>) -> Map<String, Value> {
    let known = fields.iter().filter(|(name, _)| names.contains(&name.as_str()));
    known.map(|(name, value)| (name.clone(), value.clone())).collect()
}
