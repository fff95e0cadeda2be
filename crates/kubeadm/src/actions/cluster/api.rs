//! Access to the API server, for creating objects.

use std::path::PathBuf;
use std::time::Duration;

use cluster::artifacts::object::{Object, Upsert};
use cluster::artifacts::rbac;
use cluster::kube::{self, Client, Connection, Deadline, ObjectPath, Poll};
use host::Observe;

use crate::actions::error::ChangeError;

/// A kubeconfig, and the client that is created from it once the file exists.
#[derive(Clone)]
pub struct ApiAccess {
    kubeconfig: PathBuf,
    local_server: Option<String>,
    limit: Duration,
    client: Option<Client>,
    bound: bool,
}

impl ApiAccess {
    /// The kubeconfig need not exist yet. `local_server` overrides its server, so that bootstrapping talks to this host's API
    /// server whatever is behind the control-plane endpoint.
    pub fn new(kubeconfig: PathBuf, local_server: Option<String>, limit: Duration) -> Self {
        Self { kubeconfig, local_server, limit, client: None, bound: false }
    }

    /// The client for changes. For `admin.conf`, the ClusterRoleBinding is created first, whichever phase asks. A kubeconfig
    /// that the user names is used as it is.
    pub(crate) async fn administrator(&mut self, host: &dyn Observe) -> Result<Client, ChangeError> {
        if self.local_server.is_some() && !self.bound {
            self.bind_admin(host).await.map_err(|e| ChangeError::AdminBinding(Box::new(e)))?;
            self.bound = true;
        }
        self.client(host).await
    }

    /// The client, which is created on first use.
    pub async fn client(&mut self, host: &dyn Observe) -> Result<Client, ChangeError> {
        if let Some(client) = &self.client {
            return Ok(client.clone());
        }
        let client = self.open(host, &self.kubeconfig, self.local_server.as_deref()).await?;
        self.client = Some(client.clone());
        Ok(client)
    }

    /// A client for `server`, instead of the kubeconfig's server.
    pub async fn client_of(&self, host: &dyn Observe, server: &str) -> Result<Client, ChangeError> {
        self.open(host, &self.kubeconfig, Some(server)).await
    }

    /// A client for `super-admin.conf`, which bypasses RBAC.
    pub(crate) async fn super_administrator(&self, host: &dyn Observe) -> Result<Client, ChangeError> {
        let path = self.kubeconfig.with_file_name("super-admin.conf");
        self.open(host, &path, self.local_server.as_deref()).await
    }

    /// The deadline for one change that starts now.
    pub(crate) fn deadline(&self) -> Deadline<'static> {
        Deadline::after(self.limit)
    }

    /// A client for the kubeconfig at `path`, and for `server` if that is given.
    pub(crate) async fn open(
        &self,
        host: &dyn Observe,
        path: &std::path::Path,
        server: Option<&str>,
    ) -> Result<Client, ChangeError> {
        let client = Client::open(host, path, &Connection { server, ..Connection::default() }).await;
        client.map_err(ChangeError::opening(path, "kubeadm init phase kubeconfig admin"))
    }

    /// Creates the ClusterRoleBinding that gives `admin.conf` its permissions. Tries `admin.conf` itself first, which works if
    /// it is the hand-made one of an old cluster, and then `super-admin.conf` in the same directory.
    async fn bind_admin(&mut self, host: &dyn Observe) -> Result<(), ChangeError> {
        let binding = rbac::cluster_admins();
        let deadline = self.deadline();
        let admin = self.client(host).await?;
        let mut poll = Poll::local();
        loop {
            match admin.create(&binding.document).await {
                Ok(_) => return Ok(()),
                Err(e) if e.is_already_exists() => return Ok(()),
                Err(e) if e.is_forbidden() => break,
                Err(e) if !poll.pause(deadline).await => {
                    return Err(ChangeError::api("unable to create ClusterRoleBinding")(e));
                }
                Err(_) => {}
            }
        }
        let path = self.kubeconfig.with_file_name("super-admin.conf");
        if host.info(&path)?.is_none() {
            return Err(ChangeError::Refused {
                reason:
                    "the ClusterRoleBinding for the kubeadm:cluster-admins Group is missing but there is no \
                         super-admin.conf to create it"
                        .into(),
                help: "create it: kubeadm init phase kubeconfig super-admin".into(),
            });
        }
        let super_admin = self.open(host, &path, self.local_server.as_deref()).await?;
        let context =
            "unable to create the kubeadm:cluster-admins ClusterRoleBinding by using super-admin.conf";
        let binding = binding.with(Upsert::CreateOrRetain);
        kube::apply(&super_admin, &binding, deadline).await.map_err(ChangeError::api(context))?;
        self.wait_for_rights(&admin, deadline).await
    }

    /// Waits until the binding takes effect: the API server's authorizer sees it only after a moment.
    async fn wait_for_rights(&self, admin: &Client, deadline: Deadline<'_>) -> Result<(), ChangeError> {
        let probe = ObjectPath::collection("v1", "ConfigMap", "kube-system").map_err(kube::ApiError::from);
        let probe = probe.map_err(ChangeError::api("cannot locate ConfigMaps"))?.named("kubeadm-config");
        let found = Poll::local().retry(deadline, async || admin.find(&probe).await).await;
        found.map(drop).map_err(ChangeError::api("admin.conf did not get its permissions"))
    }
}

/// Applies an object.
pub(crate) async fn perform(
    client: &Client,
    object: &Object,
    failure: &str,
    deadline: Deadline<'_>,
) -> Result<(), ChangeError> {
    kube::apply(client, object, deadline).await.map_err(ChangeError::api(failure))
}
