//! A read-only client, for runs that must not change a cluster.

use serde_json::Value;

use super::{ApiError, Client, ConnectError, Connection, Deadline, ObjectPath, Poll};

/// Reads objects of one API server with one identity.
#[derive(Clone)]
pub struct Reader(Client);

impl Reader {
    /// Creates a reader without opening a connection.
    pub async fn from_kubeconfig(
        kubeconfig: &str,
        connection: &Connection<'_>,
    ) -> Result<Self, ConnectError> {
        Client::from_kubeconfig(kubeconfig, connection).await.map(Self)
    }

    /// Gets an object. Retries until it succeeds, fails with an error for which `settles` is true, or the
    /// deadline passes.
    pub async fn get(
        &self,
        path: &ObjectPath,
        deadline: Deadline<'_>,
        settles: impl Fn(&ApiError) -> bool,
    ) -> Result<Value, ApiError> {
        let get = async |client: &Client| client.get(path).await;
        self.0.persist(deadline, Poll::shared(), settles, get).await
    }
}
