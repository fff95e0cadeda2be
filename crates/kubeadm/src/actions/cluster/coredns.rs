//! Applies the CoreDNS addon, taking an existing installation into account.
//!
//! Corresponds to upstream's `deployedDNSReplicas` and `GetCoreDNSInfo`.

use cluster::artifacts::addons::coredns::{COREDNS, COREFILE_KEY, CoreDnsAddon, Installed, LABEL_SELECTOR};
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use serde_json::Value;

use super::api;
use crate::actions::error::ChangeError;
use crate::{Context, Event};

/// The message that wraps errors, in kubeadm's wording.
const FAILURE: &str = "error applying the CoreDNS addon";

/// Applies CoreDNS, and keeps the user's changes to an existing installation.
pub(crate) async fn perform(
    context: Context<'_>,
    client: &Client,
    addon: &CoreDnsAddon,
    deadline: Deadline<'_>,
) -> Result<(), ChangeError> {
    let installed = look_up(client, deadline).await?;
    let (objects, obstacle) = addon.beside(&installed).map_err(ChangeError::Corefile)?;
    if let Some(reason) = obstacle {
        context.tell(Event::unfinished(format!(
            "CoreDNS stays as it is, because its Corefile cannot be migrated: {reason}"
        )));
    }
    for object in &objects {
        api::perform(client, object, FAILURE, deadline).await?;
    }
    Ok(())
}

/// Reads the existing CoreDNS installation.
pub(crate) async fn look_up(client: &Client, deadline: Deadline<'_>) -> Result<Installed, ChangeError> {
    let found = client.persist(deadline, Poll::local(), ApiError::is_final, ask).await;
    let (deployments, config_map) =
        found.map_err(ChangeError::api("couldn't retrieve DNS addon deployments"))?;
    installed(&deployments, config_map.as_ref())
}

async fn ask(client: &Client) -> Result<(Vec<Value>, Option<Value>), ApiError> {
    let deployments = ObjectPath::collection("apps/v1", "Deployment", KUBE_SYSTEM)?;
    let selector = format!("labelSelector={LABEL_SELECTOR}");
    let deployments = client.list(&deployments, Some(&selector)).await?;
    let config_map = ObjectPath::collection("v1", "ConfigMap", KUBE_SYSTEM)?.named(COREDNS);
    Ok((deployments, client.find(&config_map).await?))
}

fn installed(deployments: &[Value], config_map: Option<&Value>) -> Result<Installed, ChangeError> {
    let refused =
        |reason: &str, help: &str| ChangeError::Refused { reason: reason.into(), help: help.into() };
    let deployment = match deployments {
        [] => None,
        [only] => Some(only),
        // DIFFERS: kubeadm prints the whole objects, not only their names.
        several => {
            let name = |one: &Value| {
                one.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default().to_owned()
            };
            let names: Vec<String> = several.iter().map(name).collect();
            let help = "keep one of them: kubectl -n kube-system get deployments -l k8s-app=kube-dns";
            let reason = format!("multiple DNS addon deployments found: {}", names.join(", "));
            return Err(refused(&reason, help));
        }
    };
    let corefile = match config_map.map(|map| map.pointer(&format!("/data/{COREFILE_KEY}"))) {
        None => None,
        Some(Some(Value::String(corefile))) => Some(corefile.clone()),
        Some(_) => {
            let help = "remove the ConfigMap: kubectl -n kube-system delete configmap coredns";
            return Err(refused("unable to find the CoreDNS Corefile data", help));
        }
    };
    let image = deployment.and_then(|found| found.pointer("/spec/template/spec/containers/0/image"));
    Ok(Installed {
        corefile,
        image: image.and_then(Value::as_str).map(str::to_owned),
        replicas: deployment.and_then(|found| found.pointer("/spec/replicas")).and_then(Value::as_i64),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn deployment() -> Value {
        json!({"metadata": {"name": "a"}, "spec": {"replicas": 3, "template": {"spec": {"containers": [{"image": "coredns:v1"}]}}}})
    }

    #[test]
    fn what_runs_is_read_from_its_objects() {
        let check = |deployments: &[Value], map: Option<Value>, expected: (Option<&str>, Option<i64>)| {
            let found = installed(deployments, map.as_ref()).unwrap();
            assert_eq!((found.corefile.as_deref(), found.replicas), expected);
        };
        check(&[], None, (None, None));
        check(&[deployment()], Some(json!({"data": {"Corefile": "x"}})), (Some("x"), Some(3)));
        check(&[], Some(json!({"data": {"Corefile": ""}})), (Some(""), None));
    }

    #[test]
    fn what_cannot_be_judged_is_refused() {
        let check = |deployments: &[Value], map: Option<Value>, expected: &str| {
            let error = installed(deployments, map.as_ref()).unwrap_err().to_string();
            assert_eq!(error, expected);
        };
        check(&[deployment(), deployment()], None, "multiple DNS addon deployments found: a, a");
        check(&[], Some(json!({"data": {}})), "unable to find the CoreDNS Corefile data");
    }
}
