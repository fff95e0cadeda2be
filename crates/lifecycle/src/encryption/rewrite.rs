//! Rewrites the objects that are stored under any key other than the write key.
//!
//! The API server stores an unchanged object again if it decrypted the object with another key. No position is saved:
//! each pass asks etcd what is left, so an interrupted run loses nothing.

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use cluster::etcd::Protection;
use cluster::kube::{self, ApiError, FieldManager, ObjectPath};
use futures_util::{StreamExt, stream};
use kubeadm::Event;
use kubeadm::context::event::Item;
use serde_json::json;
use tokio::time::sleep;

use super::EncryptionError;
use super::keyring::Keyring;
use super::resources::{Resource, Storage};
use super::site::Site;

/// How many requests run at the same time.
const CONCURRENT_REQUESTS: usize = 8;
/// A pass ends after this many consecutive failures, because the cause is then not in individual objects.
const MAX_CONSECUTIVE_FAILURES: usize = 50;
/// The timeout for passes that make no progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const PASS_RETRY_INTERVAL: Duration = Duration::from_secs(3);
/// The interval between two progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
const MANAGER: FieldManager = FieldManager { name: "kubewright-encryption", takes_over: false };

/// Rewrites all objects with the writers of `now`, and proves that no value in etcd needs a key which `then` lacks.
///
/// `kms_key_id` is the key with which a KMS writes. Returns how many objects were rewritten.
pub(super) async fn rewrite(
    site: &Site<'_>,
    (now, then): (&Keyring, &Keyring),
    kms_key_id: Option<String>,
) -> Result<usize, EncryptionError> {
    let storage = Storage::observe(site, &now.resources).await?;
    let mut rewritten = 0;
    for resource in storage.resources.iter().filter(|resource| now.covers(&resource.name)) {
        let writer = now.writer_of(&resource.name);
        let target =
            Protection { key: writer.key(), kms_key_id: kms_key_id.clone().filter(|_| writer.is_kms()) };
        rewritten += rewrite_resource(site, &storage, resource, (now, &target)).await?;
    }
    // This scan does not depend on discovery, which misses resources that are not served.
    let custom = now.resources.iter().filter_map(|name| name.split_once('.'));
    let custom: Vec<String> =
        custom.map(|(plural, group)| format!("{}/{group}/{plural}/", storage.root)).collect();
    let (mut left, mut unreadable) = (Vec::new(), Vec::new());
    let scan = storage.etcd.scan(&storage.root, |key, found| {
        let is_covered = found.key.encrypts() || custom.iter().any(|directory| key.starts_with(directory));
        let is_outdated = found.key == now.writer.key() && found.kms_key_id != kms_key_id;
        if is_covered && !now.has(&found.key) {
            unreadable.push(key);
        } else if is_covered && (!then.has(&found.key) || is_outdated) {
            left.push(key);
        }
    });
    scan.await?;
    if let Some(first) = unreadable.first() {
        site.context.tell(Event::warning(format!(
            "{} values in etcd were unreadable before this change and remain so, because no key opens them; the first is {first:?}",
            unreadable.len()
        )));
    }
    match left.first() {
        None => Ok(rewritten),
        Some(first) => Err(EncryptionError::NotRewritten {
            count: left.len(),
            first: first.clone(),
            reason: "the API server does not serve its resource, or has just written it with an old key"
                .into(),
        }),
    }
}

async fn rewrite_resource(
    site: &Site<'_>,
    storage: &Storage,
    resource: &Resource,
    (keyring, target): (&Keyring, &Protection),
) -> Result<usize, EncryptionError> {
    let begin = Instant::now();
    let (mut at_first, mut fewest, mut progressed) = (None, usize::MAX, begin);
    let mut failure = None;
    loop {
        let mut stale = Vec::new();
        let scan = storage.etcd.scan(&resource.directory, |key, found| {
            stale.extend((found != *target && keyring.has(&found.key)).then_some(key));
        });
        scan.await?;
        let total = *at_first.get_or_insert(stale.len());
        let Some(first) = stale.first() else {
            if total > 0 {
                let seconds = begin.elapsed().as_secs_f64();
                let message = format!("Rewrote {total} {} in {seconds:.1} s.", resource.name);
                site.context.tell(Item::new("resource", &resource.name, "rewritten", message).into());
            }
            return Ok(total);
        };
        if stale.len() < fewest {
            (fewest, progressed) = (stale.len(), Instant::now());
        } else if progressed.elapsed() > STALL_TIMEOUT {
            let unchanged =
                || (first.clone(), "the API server accepts the request, but keeps the old key".into());
            let (first, reason) = failure.unwrap_or_else(unchanged);
            return Err(EncryptionError::NotRewritten { count: stale.len(), first, reason });
        } else {
            sleep(PASS_RETRY_INTERVAL).await;
        }
        site.context.say(format!("Rewriting {} {}.", stale.len(), resource.name));
        failure = pass(site, resource, &stale).await;
    }
}

/// Makes one pass over the objects. Returns the first key that failed, with the reason.
async fn pass(site: &Site<'_>, resource: &Resource, keys: &[String]) -> Option<(String, String)> {
    let (failure, in_a_row) = (RefCell::new(None), Cell::new(0));
    let (done, told) = (Cell::new(0), Cell::new(Instant::now()));
    let one = async |key: &String| {
        match touch(&site.client, resource, key).await {
            // "Not found" and conflicts are not failures: another client has deleted or written the object.
            Err(e) if !e.is_not_found() && !e.is_conflict() => {
                in_a_row.set(in_a_row.get() + 1);
                failure.borrow_mut().get_or_insert((key.clone(), e.cause()));
            }
            _ => in_a_row.set(0),
        }
        done.set(done.get() + 1);
        if told.get().elapsed() > PROGRESS_INTERVAL {
            told.set(Instant::now());
            site.context.say(format!("  {} of {}", done.get(), keys.len()));
        }
    };
    let keys = keys.iter().take_while(|_| in_a_row.get() < MAX_CONSECUTIVE_FAILURES);
    stream::iter(keys).for_each_concurrent(CONCURRENT_REQUESTS, &one).await;
    failure.into_inner()
}

/// Sends a no-op patch, which makes the API server store the object again.
async fn touch(client: &kube::Client, resource: &Resource, key: &str) -> Result<(), ApiError> {
    let (namespace, name) = resource.object(key);
    let path = ObjectPath::served_collection(&resource.api_version, &resource.kind, namespace).named(name);
    if !resource.is_custom {
        return client.patch_strategic(&path, &json!({})).await.map(drop);
    }
    // Custom resources do not support strategic merge patches. The UID prevents recreating an object that was just
    // deleted.
    let found = client.get(&path).await?;
    let metadata = json!({ "name": name, "uid": found["metadata"]["uid"] });
    let nothing = json!({ "apiVersion": found["apiVersion"], "kind": found["kind"], "metadata": metadata });
    client.apply_server_side(&path, &nothing, MANAGER, kube::Storage::Stored).await.map(drop)
}
