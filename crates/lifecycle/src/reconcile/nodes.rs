//! The Node objects of a restored cluster: this node's own, and what the other nodes must do.

use cluster::api::endpoint::local_url;
use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG};
use cluster::artifacts::node::{
    CONTROL_PLANE_LABEL, FLANNEL_ADDRESS_ANNOTATION, control_plane_taint, mark_control_plane_patch,
};
use cluster::etcd::snapshot::Contents;
use cluster::kube::{ApiError, Client, ObjectPath};
use host::ShellWord;
use kubeadm::Context;
use kubeadm::actions::cluster::api::ApiAccess;
use kubeadm::actions::etcd::member_host::EtcdMemberHost;
use kubeadm::actions::kubelet::service::restart_kubelet;
use kubeadm::observed::etcd::access;
use kubeadm::observed::node_object::is_control_plane;
use kubeadm::observed::this_node;
use serde_json::Value;

use super::{RECONCILE_COMMAND, ReconcileError, TIMEOUT, Task, patiently};

/// This node, with a client for its own API server or, on a worker, that of its kubelet.
pub(super) struct ThisNode {
    pub name: String,
    pub client: Client,
}

impl ThisNode {
    pub async fn open(context: Context<'_>) -> Result<Self, ReconcileError> {
        let api = |kubeconfig: &str| ApiAccess::new(kubeconfig.into(), None, TIMEOUT);
        let client = match this_node::api_server_endpoint(context.host) {
            Some(local) => api(ADMIN_KUBECONFIG).client_of(context.host, &local_url(&local)).await?,
            None => api(KUBELET_KUBECONFIG).client(context.host).await?,
        };
        Ok(Self { name: this_node::name(context).await, client })
    }

    pub fn task(&self, reason: &str, command: String) -> Task {
        Task { node: self.name.clone(), reason: reason.into(), command }
    }

    /// The Node, as soon as it exists.
    pub async fn object(&self) -> Result<Value, ApiError> {
        let path = nodes()?.named(&self.name);
        patiently(async || self.client.get(&path).await).await
    }

    /// Lets the kubelet register, which it does only when it starts, and marks a control-plane node as one.
    pub async fn register(&self, context: Context<'_>) -> Result<(), ReconcileError> {
        let (client, path) = (&self.client, nodes()?.named(&self.name));
        if patiently(async || client.find(&path).await).await?.is_none() {
            restart_kubelet(context, TIMEOUT).await?;
            context.say(format!(
                "{} registers again. Labels and taints that you set by hand after the snapshot are gone.",
                self.name
            ));
        }
        let node = self.object().await?;
        if is_control_plane(&node) || !this_node::has_control_plane(context.host) {
            return Ok(());
        }
        let others = client.list(&nodes()?, Some(&format!("labelSelector={CONTROL_PLANE_LABEL}"))).await?;
        let is_tainted = |node: &Value| {
            node["spec"]["taints"].as_array().into_iter().flatten().any(|it| it["key"] == CONTROL_PLANE_LABEL)
        };
        let taints =
            Vec::from_iter((others.is_empty() || others.iter().any(is_tainted)).then(control_plane_taint));
        let mark = async || {
            let node = client.get(&path).await?;
            let mut patch = mark_control_plane_patch(&node, &taints);
            patch["metadata"]["resourceVersion"] = node["metadata"]["resourceVersion"].clone();
            client.patch_strategic(&path, &patch).await
        };
        patiently(mark).await?;
        context.say(format!("{} is a control-plane node again.", self.name));
        Ok(())
    }

    /// Compares the cluster's nodes and etcd members with those from `before` the restore.
    pub async fn tasks_of_others(
        &self,
        context: Context<'_>,
        member: Option<&EtcdMemberHost>,
        before: Option<&Contents>,
    ) -> Result<Vec<Task>, ApiError> {
        let latest_addresses = before.map(Contents::flannel_addresses).unwrap_or_default();
        let summary = |node: Value| {
            let name = node["metadata"]["name"].as_str()?;
            let restored = node["metadata"]["annotations"][FLANNEL_ADDRESS_ANNOTATION].as_str();
            let has_moved = restored.zip(latest_addresses.get(name)).is_some_and(|(then, now)| then != *now);
            Some((name.to_owned(), is_control_plane(&node), has_moved))
        };
        let present = self.client.summarize(&nodes()?, None, summary).await?;
        let members = match access::client(context.host) {
            Ok(etcd) => etcd.known_members().await.unwrap_or_default(),
            Err(_) => Vec::new(),
        };
        let (earlier, earlier_members) = before.map(|it| (it.nodes(), &it.members[..])).unwrap_or_default();
        if earlier.is_empty() {
            context.say(
                "If a node has joined or moved after the snapshot, run this on it: kubewright etcd reconcile",
            );
        }
        let rejoin = |own: &EtcdMemberHost| {
            (
                "its etcd member has the former data",
                format!("kubewright etcd rejoin {} --force", own.client_url),
            )
        };
        let mut tasks = Vec::new();
        // Services need not be named after nodes, nor run on them.
        let service = member.filter(|own| own.service().is_some());
        for name in earlier_members.iter().filter(|name| members.iter().all(|it| it.name != **name)) {
            tasks.extend(service.map(rejoin).map(|(reason, command)| Task {
                node: name.clone(),
                reason: reason.into(),
                command,
            }));
        }
        let missing = earlier
            .iter()
            .filter(|name| present.iter().all(|(other, ..)| other != *name))
            .map(|name| (*name, None, false));
        for (name, role, has_moved) in present
            .iter()
            .map(|(name, role, has_moved)| (name.as_str(), Some(*role), *has_moved))
            .chain(missing)
            .filter(|(name, ..)| *name != self.name)
        {
            let has_left_etcd = (role == Some(true) || earlier_members.iter().any(|it| it == name))
                && members.iter().all(|it| it.name != name);
            let (reason, command) = match member {
                _ if role.is_some() && !earlier.is_empty() && !earlier.contains(&name) => (
                    "it was not in the cluster before the restore",
                    format!("if it is gone: kubectl delete node {}", ShellWord::new(name)),
                ),
                Some(own) if has_left_etcd && service.is_none() => rejoin(own),
                _ if role.is_none() => ("it has joined after the snapshot", RECONCILE_COMMAND.into()),
                _ if has_moved => ("it has got another address after the snapshot", RECONCILE_COMMAND.into()),
                _ => continue,
            };
            tasks.push(Task { node: name.into(), reason: reason.into(), command });
        }
        Ok(tasks)
    }
}

fn nodes() -> Result<ObjectPath, ApiError> {
    Ok(ObjectPath::collection("v1", "Node", "")?)
}
