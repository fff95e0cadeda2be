//! Large collections, page by page, so that memory does not grow with the cluster.

use serde_json::Value;

use super::object::encoded;
use super::{ApiError, Client, ObjectPath};

/// The number of objects per response. Secrets and ConfigMaps can be a megabyte each.
const PAGE_SIZE: usize = 250;

impl Client {
    /// Calls `visit` with each item of a collection.
    pub async fn for_each(&self, path: &ObjectPath, mut visit: impl FnMut(Value)) -> Result<(), ApiError> {
        let first = format!("{}?limit={PAGE_SIZE}", path.collection_path());
        let mut url = first.clone();
        loop {
            let mut page = self.get_raw(&url).await?;
            if let Some(Value::Array(items)) = page.get_mut("items").map(Value::take) {
                items.into_iter().for_each(&mut visit);
            }
            match page.pointer("/metadata/continue").and_then(Value::as_str) {
                Some(token) if !token.is_empty() => url = format!("{first}&continue={}", encoded(token)),
                _ => return Ok(()),
            }
        }
    }
}
