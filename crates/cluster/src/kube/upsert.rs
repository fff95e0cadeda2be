//! Creates or updates an object.

use serde_json::Value;

use super::{ApiError, Client, Deadline, ObjectPath, Poll};
use crate::artifacts::object::{Object, Upsert};

/// Creates or updates an object, retrying until the deadline unless the request itself is wrong.
pub async fn apply(client: &Client, object: &Object, deadline: Deadline<'_>) -> Result<(), ApiError> {
    let ask = async |client: &Client| attempt(client, object).await;
    client.persist(deadline, Poll::local(), ApiError::is_final, ask).await
}

async fn attempt(client: &Client, object: &Object) -> Result<(), ApiError> {
    let document = &object.document;
    match client.create(document).await {
        Ok(_) => return Ok(()),
        Err(e) if e.is_already_exists() => {}
        // Creating an existing Service fails as invalid, because its own address is taken, before the name is checked.
        Err(e) if e.is_invalid() && object.upsert == Upsert::CreateOrUpdateService => {}
        Err(e) => return Err(e),
    }
    match object.upsert {
        Upsert::CreateOrRetain => Ok(()),
        Upsert::CreateOrUpdate => client.replace(document).await.map(drop),
        Upsert::CreateOrUpdateService => replace_service(client, document).await,
        Upsert::CreateOrSetData => set_data(client, document).await,
    }
}

/// Replaces a Service but keeps its cluster IPs, which the server refuses to change.
async fn replace_service(client: &Client, document: &Value) -> Result<(), ApiError> {
    let existing = client.get(&ObjectPath::of(document)?).await?;
    let mut replacement = document.clone();
    for pointer in ["/metadata/resourceVersion", "/spec/clusterIP", "/spec/clusterIPs"] {
        let Some(value) = existing.pointer(pointer) else { continue };
        let (parent, key) = pointer.rsplit_once('/').unwrap_or_default();
        if let Some(Value::Object(fields)) = replacement.pointer_mut(parent) {
            fields.insert(key.to_owned(), value.clone());
        }
    }
    client.replace(&replacement).await.map(drop)
}

/// Sets the entries of `data` one by one, and keeps all other entries.
async fn set_data(client: &Client, document: &Value) -> Result<(), ApiError> {
    let mut existing = client.get(&ObjectPath::of(document)?).await?;
    let Some(wanted) = document.get("data").and_then(Value::as_object) else { return Ok(()) };
    let Some(fields) = existing.as_object_mut() else { return Ok(()) };
    let data = fields.entry("data").or_insert_with(|| Value::Object(serde_json::Map::new()));
    if let Some(data) = data.as_object_mut() {
        data.extend(wanted.clone());
    }
    client.replace(&existing).await.map(drop)
}
