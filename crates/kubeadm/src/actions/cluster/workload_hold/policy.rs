//! The admission policy that keeps Pods from getting a node, and CronJobs from piling up Jobs.

use cluster::artifacts::object::{KUBE_PUBLIC, KUBE_SYSTEM};
use cluster::kube::{ApiError, Deadline, ObjectPath, Poll};
use serde_json::{Value, json};

use super::PatientClient;
use crate::actions::error::ChangeError;
use crate::observed::workload_hold::{
    ADMISSION_API, CLOUD_CONTROLLERS, DEFAULT_NAMESPACE, NAME, POLICY_BINDING, PREFIXES_ANNOTATION,
    WorkloadHold,
};

/// What the API server responds to a request that the policy refuses.
pub(super) const REFUSAL: &str = "a practice restore holds the workloads of this cluster";

/// What each request must meet, in CEL.
const RULES: [&str; 3] = [
    "request.kind.kind != 'Binding'",
    // A kubelet never starts a mirror Pod, which only shows one of its static Pods.
    "request.kind.kind != 'Pod' || !has(object.spec.nodeName) || \
     (has(object.metadata.annotations) && 'kubernetes.io/config.mirror' in object.metadata.annotations)",
    // The Jobs of the whole hold would all run at its end.
    "request.kind.kind != 'Job' || !has(object.metadata.ownerReferences) || \
     object.metadata.ownerReferences.all(owner, owner.kind != 'CronJob')",
];

/// Creates the policy, and waits until the API server refuses by it.
pub(super) async fn enforce(api: &PatientClient<'_>, hold: &WorkloadHold) -> Result<(), ChangeError> {
    for object in [policy(hold), binding(hold)] {
        api.apply(&object)
            .await
            .map_err(ChangeError::api("cannot create the policy that holds the workloads"))?;
    }
    Poll::shared().retry(Deadline::after(api.timeout), async || check_refusal(api).await).await.map_err(
        |response| ChangeError::Refused {
            reason: format!("the API server does not enforce the policy that holds the workloads: {response}"),
            help: "a practice restore needs the admission plugin ValidatingAdmissionPolicy. If the cluster has disabled it, check \
                   the backup with: kubewright etcd drill"
                .into(),
        },
    )
}

/// Asks for a node for a Pod that does not exist, in a dry run. Fails with the response, unless that is the policy's refusal.
async fn check_refusal(api: &PatientClient<'_>) -> Result<(), String> {
    let request = json!({
        "apiVersion": "v1",
        "kind": "Binding",
        "metadata": { "name": NAME },
        "target": { "kind": "Node", "name": NAME },
    });
    let pod = ObjectPath::collection("v1", "Pod", KUBE_PUBLIC).map_err(|e| e.to_string())?.named(NAME);
    match api.client.create_part(&pod, "binding?dryRun=All", &request).await {
        Err(ApiError::Status { message, .. }) if message.contains(REFUSAL) => Ok(()),
        Err(e) => Err(e.cause()),
        Ok(_) => Err("it would give a Pod a node".into()),
    }
}

pub(super) fn policy(hold: &WorkloadHold) -> Value {
    let creation_of = |group: &str, resources: &[&str]| json!({ "operations": ["CREATE"], "apiGroups": [group], "apiVersions": ["v1"], "resources": resources });
    let requests = [creation_of("", &["pods", "pods/binding", "bindings"]), creation_of("batch", &["jobs"])];
    let validations = RULES
        .map(|expression| json!({ "expression": expression, "message": REFUSAL, "reason": "Forbidden" }));
    // A Binding has the name of its Pod, but neither its labels nor its owner.
    let lacks_prefix = |prefix: &String| {
        let expression = format!(
            "request.namespace != '{DEFAULT_NAMESPACE}' || !object.metadata.name.startsWith('{prefix}')"
        );
        json!({ "name": format!("not-{}", prefix.trim_end_matches('-')), "expression": expression })
    };
    let expression = format!(
        "request.namespace != '{KUBE_SYSTEM}' || object.metadata.name.matches('{}')",
        CLOUD_CONTROLLERS.join("|")
    );
    let of_cloud = json!({ "name": "cloud-controllers", "expression": expression });
    let conditions: Vec<Value> = hold.exempt_prefixes.iter().map(lacks_prefix).chain([of_cloud]).collect();
    json!({
        "apiVersion": ADMISSION_API,
        "kind": "ValidatingAdmissionPolicy",
        "metadata": { "name": NAME },
        "spec": {
            "failurePolicy": "Fail",
            "matchConstraints": { "resourceRules": requests },
            "matchConditions": conditions,
            "validations": validations,
        },
    })
}

fn binding(hold: &WorkloadHold) -> Value {
    // In `kube-system`, the policy decides by a Pod's name. A selector may not have an empty list.
    let exempt = Vec::from_iter(hold.exempt_namespaces.iter().filter(|name| *name != KUBE_SYSTEM));
    let held = (!exempt.is_empty())
        .then(|| json!({ "key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": exempt }));
    json!({
        "apiVersion": ADMISSION_API,
        "kind": POLICY_BINDING,
        "metadata": { "name": NAME, "annotations": { PREFIXES_ANNOTATION: hold.exempt_prefixes.join(",") } },
        "spec": {
            "policyName": NAME,
            "validationActions": ["Deny"],
            "matchResources": { "namespaceSelector": { "matchExpressions": held.as_slice() } },
        },
    })
}
