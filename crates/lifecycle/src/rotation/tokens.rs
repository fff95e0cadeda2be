//! The service account tokens and bootstrap tokens that a cluster stores in Secrets.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cluster::artifacts::bootstrap_token;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{ApiError, Client, Deadline, ObjectPath, Poll};
use jiff::Timestamp;
use kubeadm::observed::node_object::created;
use kubeadm::{Context, Event};
use serde_json::{Value, json};

use super::record::patiently;

const TOKEN_TYPE: &str = "kubernetes.io/service-account-token";

/// Makes the controller manager reissue the tokens that none of `key_ids` signed, and waits for them until `timeout`. This
/// invalidates the old tokens at once, so it is done only when API servers reject them anyway.
pub(super) async fn renew(
    context: Context<'_>,
    client: &Client,
    key_ids: &[String],
    timeout: Duration,
) -> Result<(), ApiError> {
    if key_ids.is_empty() {
        return Ok(());
    }
    let secrets = ObjectPath::collection("v1", "Secret", "")?;
    let selector = format!("fieldSelector=type={TOKEN_TYPE}");
    let mut awaited = Vec::new();
    for secret in patiently(async || client.list(&secrets, Some(&selector)).await).await? {
        let text = |field: &str| secret["metadata"][field].as_str().unwrap_or_default();
        let path = ObjectPath::collection("v1", "Secret", text("namespace"))?.named(text("name"));
        let is_outdated = key_ids.iter().all(|id| is_of_another_key(&secret, id));
        if is_outdated {
            let patch = json!({ "data": { "token": null } });
            match patiently(async || client.patch_strategic(&path, &patch).await).await {
                Err(e) if !e.is_not_found() => return Err(e),
                _ => {}
            }
        }
        // A run that was killed may have emptied it.
        if is_outdated || lacks_token(&secret) {
            awaited.push((format!("{}/{}", text("namespace"), text("name")), path));
        }
    }
    // Scripts read the new tokens next, and the controller manager may have restarted with the API server.
    let (deadline, mut poll) = (Deadline::after(timeout), Poll::shared());
    for (name, path) in awaited {
        while client.find(&path).await.map_or(true, |found| found.as_ref().is_some_and(lacks_token)) {
            if !poll.pause(deadline).await {
                context.tell(Event::unfinished(format!(
                    "Secret {name} has no new token yet, and others may have none. kube-controller-manager issues \
                     them; 'kubewright doctor' shows why it does not"
                )));
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Deletes the bootstrap tokens from before a rotation `began`. Earlier backups have them, and each one yields certificates of the new CA.
pub(super) async fn delete_bootstrap_tokens(
    context: Context<'_>,
    client: &Client,
    began: Timestamp,
) -> Result<(), ApiError> {
    let secrets = ObjectPath::collection("v1", "Secret", KUBE_SYSTEM)?;
    let selector = format!("fieldSelector=type={}", bootstrap_token::SECRET_TYPE);
    let found = patiently(async || client.list(&secrets, Some(&selector)).await).await?;
    for secret in found.iter().filter(|secret| is_earlier_bootstrap_token(secret, began)) {
        let name = secret["metadata"]["name"].as_str().unwrap_or_default();
        let path = secrets.clone().named(name);
        patiently(async || client.delete(&path).await).await?;
        context.say(format!("Deleted {name}, which is from before the rotation; for a new one: kubewright token create --print-join-command"));
    }
    Ok(())
}

/// Whether a Secret is a bootstrap token from before a rotation `began`.
pub(super) fn is_earlier_bootstrap_token(secret: &Value, began: Timestamp) -> bool {
    secret["type"] == bootstrap_token::SECRET_TYPE
        && secret["metadata"]["namespace"] == KUBE_SYSTEM
        && created(secret).is_none_or(|time| time <= began)
}

fn lacks_token(secret: &Value) -> bool {
    secret["data"]["token"].is_null()
}

/// Whether a Secret has a service account token that the key with this ID has not signed.
pub(super) fn is_of_another_key(secret: &Value, key_id: &str) -> bool {
    let header = || {
        let token = STANDARD.decode(secret["data"]["token"].as_str()?).ok()?;
        let header = URL_SAFE_NO_PAD.decode(token.split(|byte| *byte == b'.').next()?).ok()?;
        serde_json::from_slice::<Value>(&header).ok()
    };
    secret["type"] == TOKEN_TYPE
        && header().is_some_and(|header| header["kid"].as_str().unwrap_or_default() != key_id)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::api::Api;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    /// The Secret `ci`, with a token of this key or without one.
    fn secret(key_id: Option<&str>) -> Value {
        let token = |id| STANDARD.encode(URL_SAFE_NO_PAD.encode(json!({ "kid": id }).to_string()) + ".e30.x");
        let metadata = json!({ "namespace": "kube-system", "name": "ci" });
        json!({ "type": TOKEN_TYPE, "metadata": metadata, "data": { "token": key_id.map(token) } })
    }

    /// Renews the tokens in a cluster whose Secret has these keys in turn, one for each reading, and then the key `new`.
    /// Returns the requests after the list, and the warnings.
    fn renew_with(keys: &'static [Option<&'static str>], timeout: Duration) -> (Vec<String>, Vec<String>) {
        let mut keys = keys.iter().copied();
        let api = Api::reading(move |request, _| {
            let found =
                secret(if request.starts_with("GET") { keys.next().unwrap_or(Some("new")) } else { None });
            (200, if request.contains('?') { json!({ "items": [found] }) } else { found })
        });
        let testbed = Testbed::new(FakeHost::ready());
        testbed.run(async |context| {
            let client = Client::from_kubeconfig(&api.kubeconfig(""), &Default::default()).await.unwrap();
            renew(context, &client, &["new".to_owned()], timeout).await.unwrap();
        });
        (api.requests().split_off(1), testbed.warnings())
    }

    #[test]
    fn only_a_token_of_another_key_is_replaced_and_awaited() {
        let (requests, warnings) = renew_with(&[Some("old"), None], Duration::from_secs(600));
        assert_eq!(requests, ["PATCH secrets/ci", "GET secrets/ci", "GET secrets/ci"]);
        assert!(warnings.is_empty(), "{warnings:?}");
        assert_eq!(renew_with(&[Some("new")], Duration::ZERO), (vec![], vec![]));
    }

    #[test]
    fn a_secret_that_an_earlier_run_has_emptied_is_awaited() {
        let (requests, _) = renew_with(&[None, None], Duration::from_secs(600));
        assert_eq!(requests, ["GET secrets/ci", "GET secrets/ci"]);
    }

    #[test]
    fn only_bootstrap_tokens_from_before_the_rotation_are_deleted() {
        let token = |name: &str, time: &str| {
            let metadata = json!({ "namespace": "kube-system", "name": name, "creationTimestamp": time });
            json!({ "type": bootstrap_token::SECRET_TYPE, "metadata": metadata })
        };
        let items = [token("before", "2026-01-01T00:00:00Z"), token("during", "2026-01-03T00:00:00Z")];
        let api = Api::reading(move |_, _| (200, json!({ "items": items })));
        Testbed::new(FakeHost::ready()).run(async |context| {
            let client = Client::from_kubeconfig(&api.kubeconfig(""), &Default::default()).await.unwrap();
            delete_bootstrap_tokens(context, &client, "2026-01-02T00:00:00Z".parse().unwrap()).await.unwrap();
        });
        assert_eq!(api.requests().split_off(1), ["DELETE secrets/before"]);
    }

    #[test]
    fn a_token_that_does_not_come_is_named() {
        let (_, warnings) = renew_with(&[Some("old"), None], Duration::ZERO);
        assert!(
            matches!(&warnings[..], [it] if it.contains("Secret kube-system/ci has no new token")),
            "{warnings:?}"
        );
    }
}
