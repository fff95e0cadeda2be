//! What the rules for sizes need beyond Nodes and the objects of `kube-system`. Every request has a short timeout of its own.

use std::time::Duration;

use cluster::kube::Client;
use tokio::time::timeout;

use super::system_pod::SystemPod;
use crate::capacity::{LimitedContainer, PodCount, Throttling, count_pods, throttling};

const COUNT_TIMEOUT: Duration = Duration::from_secs(2);
/// Fewer Pods would need 24 containers each to come near the limit for containers.
const PODS_SAMPLED_FROM: u64 = 10_000;

/// The number of Pods in the cluster, and the add-ons that are throttled.
#[derive(Default)]
pub(super) struct Load {
    /// `None` if the Pods could not be counted in time.
    pub count: Option<PodCount>,
    pub throttling: Throttling,
}

impl Load {
    pub async fn gather(client: &Client, pods: &[SystemPod]) -> Self {
        let containers = limited_containers(pods);
        let (count, throttling) = tokio::join!(
            timeout(COUNT_TIMEOUT, count_pods(client, PODS_SAMPLED_FROM)),
            throttling(client, &containers),
        );
        Self { count: count.ok().and_then(Result::ok), throttling }
    }

    /// What could not be inspected.
    pub fn unseen(&self) -> impl Iterator<Item = String> {
        let count = self.count.is_none().then(|| "the number of Pods in the cluster".to_owned());
        count.into_iter().chain(self.throttling.unseen.clone())
    }
}

pub(super) fn limited_containers(pods: &[SystemPod]) -> Vec<&LimitedContainer> {
    pods.iter().flat_map(|pod| pod.limited.iter()).collect()
}
