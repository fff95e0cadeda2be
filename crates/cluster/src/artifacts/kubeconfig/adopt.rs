//! Merging several clusters into one kubeconfig.

use super::{Cluster, Context, Kubeconfig, User};

impl Kubeconfig {
    /// Adds a cluster, a user and a context, all with one name, and makes that the current context. Existing
    /// entries with that name are replaced.
    pub fn adopt(&mut self, name: &str, cluster: Cluster, user: User) {
        self.clusters.insert(name.to_owned(), cluster);
        self.users.insert(name.to_owned(), user);
        self.contexts.insert(name.to_owned(), Context::new(name, name));
        name.clone_into(&mut self.current_context);
    }

    /// Adds all entries of another kubeconfig and takes its current context. Entries with the same name are replaced.
    pub fn merged_with(mut self, other: Self) -> Self {
        self.clusters.extend(other.clusters);
        self.contexts.extend(other.contexts);
        self.users.extend(other.users);
        self.current_context = other.current_context;
        self
    }

    /// Renames the current context.
    pub fn with_context(mut self, name: &str) -> Self {
        if let Some(context) = self.contexts.remove(&self.current_context) {
            self.contexts.insert(name.to_owned(), context);
        }
        name.clone_into(&mut self.current_context);
        self
    }
}
