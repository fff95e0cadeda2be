//! Finds a scheduler or controller manager of this node that does not reach the API server.

use std::path::Path;
use std::time::{Duration, Instant};

use cluster::artifacts::layout::MANIFESTS_DIR;
use cluster::artifacts::static_pod::Component;
use cluster::kube::Client;
use host::Observe;
use kubeadm::actions::components::api_connection::{
    ApiConnection, CLIENTS, ComponentProxy, check_authorization,
};
use tokio::time::timeout;

use super::look::{Complaint, ComponentView};
use super::unseen::FailedObservations;

/// Without leader election, a controller manager logs this and exits if it does not reach the API server.
const GIVING_UP: &str = "failed to wait for apiserver";

/// A component that does not reach an API server that works.
pub(super) struct ConnectionView {
    pub component: Component,
    pub complaint: Complaint,
    pub proxy: Option<ComponentProxy>,
}

/// Asks both components at once. `client` has just reached the API server.
pub(super) async fn cut_off(
    host: &dyn Observe,
    client: &Client,
    components: &[ComponentView],
    patience: Duration,
    failed: &FailedObservations,
) -> Vec<ConnectionView> {
    let subject = |component: Component| format!("whether {} reaches the API server", component.name());
    let ask = async |component: Component| {
        let view = components.iter().find(|it| it.component == component && it.manifest.is_some())?;
        let connection = ApiConnection::observe(host, Path::new(MANIFESTS_DIR), component);
        let connection = failed.unless_failed(subject(component), connection)?;
        if view.complaint.is_some() {
            let reason = view.last_words.as_ref().filter(|last| last.line.contains(GIVING_UP))?.line.clone();
            let complaint = Complaint { reason, is_timeout: false };
            return Some(ConnectionView { component, complaint, proxy: Some(connection.proxy?) });
        }
        let begin = Instant::now();
        let reason = connection.complaint(patience).await?;
        let complaint = Complaint { reason, is_timeout: begin.elapsed() >= patience };
        match timeout(patience, check_authorization(client)).await {
            Ok(checked) => failed.unless_failed(subject(component), checked)?,
            Err(_) => {
                failed.add(subject(component), "the API server is slow");
                return None;
            }
        }
        Some(ConnectionView { component, complaint, proxy: connection.proxy })
    };
    let [first, second] = CLIENTS;
    <[_; 2]>::from(tokio::join!(ask(first), ask(second))).into_iter().flatten().collect()
}
