//! What a kubelet does for the control plane: it registers its Node, renews its Lease, and reports on its Pods.

use std::time::Duration;

use cluster::artifacts::object::NODE_LEASES;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use host::Secret;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{LABEL, SimulationError, patient};

/// A kubelet reports up to this many images. They are most of a Node's size.
const IMAGES: u32 = 50;
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(300);
/// The pause before a watch that has failed is started again.
const WATCH_RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The kubelet of a registered node.
pub(super) struct Kubelet {
    client: Client,
    name: String,
}

impl Kubelet {
    /// Creates the Node, which is Ready at once.
    pub async fn register(
        kubeconfig: &Secret<String>,
        name: &str,
        version: &str,
    ) -> Result<Self, SimulationError> {
        let client = Client::from_kubeconfig(kubeconfig.expose(), &patient()).await?;
        let create = async |client: &Client| client.create(&node(name, version, Timestamp::now())).await;
        let settles = |e: &ApiError| e.is_final() || e.is_already_exists();
        client.persist(Deadline::after(REGISTRATION_TIMEOUT), Poll::patient(), settles, create).await?;
        Ok(Self { client, name: name.to_owned() })
    }

    /// Runs until it is dropped. Like a kubelet, it tries again whatever fails.
    pub async fn run(&self, heartbeat: Duration) {
        let leases = async {
            loop {
                let _ = Box::pin(self.renew_lease()).await;
                sleep(heartbeat).await;
            }
        };
        let pods = async {
            loop {
                if self.follow_pods().await.is_err() {
                    sleep(WATCH_RETRY_INTERVAL).await;
                }
            }
        };
        tokio::join!(leases, pods);
    }

    async fn renew_lease(&self) -> Result<Value, ApiError> {
        let now = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S%.6fZ").to_string();
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": { "name": self.name, "namespace": NODE_LEASES, "labels": { LABEL: "" } },
            "spec": { "holderIdentity": self.name, "leaseDurationSeconds": 40, "renewTime": now },
        });
        match self.client.patch_strategic(&ObjectPath::of(&lease)?, &lease).await {
            Err(e) if e.is_not_found() => self.client.create(&lease).await,
            renewed => renewed,
        }
    }

    async fn follow_pods(&self) -> Result<(), ApiError> {
        let pods = ObjectPath::collection("v1", "Pod", "")?;
        let mut changes = self.client.follow_field(&pods, "spec.nodeName", &self.name).await?;
        while let Some(pod) = changes.next().await? {
            match Box::pin(self.tend(pod)).await {
                // The Pod has changed again, and the watch brings that next.
                Err(e) if e.is_conflict() || e.is_not_found() => {}
                tended => tended?,
            }
        }
        Ok(())
    }

    async fn tend(&self, mut pod: Value) -> Result<(), ApiError> {
        if pod["metadata"]["deletionTimestamp"].is_string() {
            self.client.delete_at_once(&ObjectPath::of(&pod)?).await?;
        } else if is_to_start(&pod) {
            pod["status"] = pod_status(&pod, Timestamp::now());
            self.client.replace_part(&pod, "status").await?;
        }
        Ok(())
    }
}

/// A Node without addresses, whose taint keeps ordinary Pods away.
fn node(name: &str, version: &str, now: Timestamp) -> Value {
    let now = now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    let condition = |(kind, status): (&str, &str)| json!({ "type": kind, "status": status, "reason": "Simulated", "lastHeartbeatTime": now, "lastTransitionTime": now });
    let conditions =
        [("MemoryPressure", "False"), ("DiskPressure", "False"), ("PIDPressure", "False"), ("Ready", "True")];
    let image = |number: u32| {
        let image = format!("registry.invalid/simulated/team-{number}/application-with-a-long-name");
        json!({ "names": [format!("{image}@sha256:{number:064}"), format!("{image}:v1.{number}.0")], "sizeBytes": 100_000_000 })
    };
    let resources = json!({ "cpu": "4", "memory": "16Gi", "ephemeral-storage": "100Gi", "pods": "110" });
    json!({
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": { "name": name, "labels": {
            LABEL: "",
            "kubernetes.io/hostname": name,
            "kubernetes.io/os": "linux",
            "kubernetes.io/arch": "amd64",
            "node.kubernetes.io/exclude-from-external-load-balancers": "",
        } },
        "spec": { "taints": [{ "key": LABEL, "effect": "NoSchedule" }] },
        "status": {
            "capacity": resources,
            "allocatable": resources,
            "conditions": conditions.map(condition),
            "images": (0..IMAGES).map(image).collect::<Vec<_>>(),
            "nodeInfo": {
                "kubeletVersion": version,
                "containerRuntimeVersion": "simulated://0",
                "operatingSystem": "linux",
                "architecture": "amd64",
            },
        },
    })
}

/// Any other Pod that tolerates the taint stays pending. As running, it would count as a replica that does nothing; as failed, its
/// owner would recreate it again and again.
fn is_to_start(pod: &Value) -> bool {
    pod["status"]["phase"] == "Pending" && pod["metadata"]["ownerReferences"][0]["kind"] == "DaemonSet"
}

/// The status of a Pod that runs, without an address.
fn pod_status(pod: &Value, now: Timestamp) -> Value {
    let mut status = pod["status"].clone();
    let now = now.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    let condition = |kind| json!({ "type": kind, "status": "True", "lastTransitionTime": now });
    let container = |container: &Value| {
        let (name, image, state) =
            (&container["name"], &container["image"], json!({ "running": { "startedAt": now } }));
        json!({ "name": name, "image": image, "imageID": "", "ready": true, "restartCount": 0, "state": state })
    };
    status["phase"] = "Running".into();
    status["conditions"] = ["PodScheduled", "Initialized", "ContainersReady", "Ready"].map(condition).into();
    status["containerStatuses"] =
        pod["spec"]["containers"].as_array().into_iter().flatten().map(container).collect();
    status
}

#[cfg(test)]
mod tests {
    use kubeadm::observed::node_object::is_ready;

    use super::*;

    #[test]
    fn a_simulated_node_claims_no_address_and_takes_no_ordinary_pods() {
        let node = node("n", "v1.37.0", Timestamp::UNIX_EPOCH);
        assert!(is_ready(&node) && node["status"]["addresses"].is_null());
        assert_eq!(
            node["spec"]["taints"],
            json!([{ "key": "kubewright.dev/simulated", "effect": "NoSchedule" }])
        );
    }

    #[test]
    fn only_pods_of_daemon_sets_pass_for_running() {
        let pod = |owner: &str| {
            json!({
                "metadata": { "ownerReferences": [{ "kind": owner }] },
                "spec": { "containers": [{ "name": "c" }] },
                "status": { "phase": "Pending", "qosClass": "BestEffort" },
            })
        };
        let running = pod_status(&pod("DaemonSet"), Timestamp::UNIX_EPOCH);
        assert!(is_ready(&json!({ "status": running })) && running["podIP"].is_null());
        assert_eq!([&running["phase"], &running["qosClass"]], ["Running", "BestEffort"]);
        assert!(is_to_start(&pod("DaemonSet")) && !is_to_start(&pod("ReplicaSet")));
    }
}
