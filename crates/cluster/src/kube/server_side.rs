//! Server-side apply, for objects of any kind that the API server serves.
//!
//! The server tracks which manager has set each field. An object can therefore be applied repeatedly without
//! touching the fields of other managers.

use std::collections::BTreeMap;

use http::Method;
use serde_json::{Value, json};

use super::{ApiError, Client, ObjectPath};

/// A field manager, and how it handles conflicts with other managers.
#[derive(Clone, Copy, Debug)]
pub struct FieldManager {
    /// The name under which the server records the fields.
    pub name: &'static str,
    /// Whether to force conflicts. If not, conflicting fields are an error ([`ApiError::is_conflict`]) that names them.
    pub takes_over: bool,
}

/// Whether an applied object is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    Stored,
    /// The server only returns what it would store.
    DryRun,
}

/// A kind from API discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServedKind {
    pub kind: String,
    pub(super) plural: String,
    pub namespaced: bool,
    /// Whether objects of this kind persist, which means that they can be listed and deleted.
    pub is_stored: bool,
}

/// A cache of the kinds that a cluster serves, by group and version.
#[derive(Debug, Default)]
pub struct ServedKinds(BTreeMap<String, Vec<ServedKind>>);

impl ServedKinds {
    /// Finds a kind. The server is asked again about a kind that it lacked, because a definition may have arrived since.
    pub async fn find(
        &mut self,
        client: &Client,
        api_version: &str,
        kind: &str,
    ) -> Result<Option<ServedKind>, ApiError> {
        let find = |kinds: &[ServedKind]| kinds.iter().find(|served| served.kind == kind).cloned();
        if let Some(served) = self.0.get(api_version).and_then(|kinds| find(kinds)) {
            return Ok(Some(served));
        }
        let kinds = client.served_kinds(api_version).await?;
        let found = find(&kinds);
        self.0.insert(api_version.into(), kinds);
        Ok(found)
    }
}

impl Client {
    /// Deletes the object with this UID, and lets the garbage collector delete the objects that it owns.
    pub async fn delete_with_dependents(&self, path: &ObjectPath, uid: &Value) -> Result<bool, ApiError> {
        let options = json!({ "apiVersion": "v1", "kind": "DeleteOptions", "preconditions": { "uid": uid }, "propagationPolicy": "Background" });
        self.delete_with(path, Some(&options)).await
    }

    /// Applies a JSON merge patch, which custom resources accept too.
    pub async fn patch_merge(&self, path: &ObjectPath, patch: &Value) -> Result<Value, ApiError> {
        self.request(Method::PATCH, &path.path(), Some("application/merge-patch+json"), Some(patch)).await
    }

    /// Returns the result that a JSON patch would have.
    pub async fn dry_run_json_patch(&self, path: &ObjectPath, patch: &Value) -> Result<Value, ApiError> {
        let path = format!("{}?dryRun=All", path.path());
        self.request(Method::PATCH, &path, Some("application/json-patch+json"), Some(patch)).await
    }

    /// Applies an object and returns the result, or in a dry run the result that it would have.
    pub async fn apply_server_side(
        &self,
        path: &ObjectPath,
        object: &Value,
        manager: FieldManager,
        storage: Storage,
    ) -> Result<Value, ApiError> {
        let FieldManager { name, takes_over } = manager;
        let dry_run = if storage == Storage::DryRun { "&dryRun=All" } else { "" };
        let path = format!("{}?fieldManager={name}&force={takes_over}{dry_run}", path.path());
        // JSON is valid YAML.
        self.request(Method::PATCH, &path, Some("application/apply-patch+yaml"), Some(object)).await
    }

    /// The preferred version of every API group that the server has.
    pub async fn served_versions(&self) -> Result<Vec<String>, ApiError> {
        let groups = self.get_raw("/apis").await?;
        let groups = groups.get("groups").and_then(Value::as_array).into_iter().flatten();
        let versions = groups.filter_map(|group| group.pointer("/preferredVersion/groupVersion")?.as_str());
        Ok(["v1"].into_iter().chain(versions).map(str::to_owned).collect())
    }

    /// All versions of every API group that the server has.
    pub async fn all_served_versions(&self) -> Result<Vec<String>, ApiError> {
        let groups = self.get_raw("/apis").await?;
        let versions = groups["groups"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|group| group["versions"].as_array())
            .flatten();
        Ok(["v1"]
            .into_iter()
            .chain(versions.filter_map(|version| version["groupVersion"].as_str()))
            .map(str::to_owned)
            .collect())
    }

    /// Lists the objects of a discovered kind, each with `apiVersion` and `kind`. An empty namespace means
    /// all namespaces.
    pub async fn list_served(
        &self,
        api_version: &str,
        kind: &ServedKind,
        namespace: &str,
    ) -> Result<Vec<Value>, ApiError> {
        let path = ObjectPath::served_collection(api_version, kind, namespace);
        let mut objects = self.list(&path, None).await?;
        // The items of a list do not repeat `apiVersion` and `kind`.
        for object in &mut objects {
            object["apiVersion"] = api_version.into();
            object["kind"] = kind.kind.clone().into();
        }
        Ok(objects)
    }

    /// The kinds of a group in a version, such as `apps/v1`; none if the server does not have it.
    pub async fn served_kinds(&self, api_version: &str) -> Result<Vec<ServedKind>, ApiError> {
        let root = if api_version.contains('/') { "apis" } else { "api" };
        let listed = match self.get_raw(&format!("/{root}/{api_version}")).await {
            Err(e) if e.is_not_found() => return Ok(Vec::new()),
            answer => answer?,
        };
        let resources = listed.get("resources").and_then(Value::as_array).into_iter().flatten();
        Ok(resources.filter_map(read).collect())
    }
}

/// Parses a discovery entry. Subresources such as `daemonsets/status` are skipped.
fn read(resource: &Value) -> Option<ServedKind> {
    let text = |field: &str| resource.get(field)?.as_str().map(str::to_owned);
    let plural = text("name").filter(|name| !name.contains('/'))?;
    let verbs = resource.get("verbs").and_then(Value::as_array);
    let may = |verb: &str| verbs.is_some_and(|verbs| verbs.iter().any(|known| known == verb));
    let (namespaced, is_stored) = (resource.get("namespaced")?.as_bool()?, may("list") && may("delete"));
    Some(ServedKind { kind: text("kind")?, plural, namespaced, is_stored })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn kinds_are_those_of_whole_objects() {
        let verbs = ["delete", "get", "list"];
        let read = |name: &str| {
            read(&json!({ "name": name, "kind": "DaemonSet", "namespaced": true, "verbs": verbs }))
        };
        let kind = ServedKind {
            kind: "DaemonSet".into(),
            plural: "daemonsets".into(),
            namespaced: true,
            is_stored: true,
        };
        assert_eq!((read("daemonsets"), read("daemonsets/status")), (Some(kind.clone()), None));
        let object = json!({
            "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": { "name": "a", "namespace": "b" }
        });
        let path = ObjectPath::served(&object, &kind).unwrap();
        assert_eq!(path.path(), "/apis/apps/v1/namespaces/b/daemonsets/a");
        assert_eq!(path.display(), "DaemonSet b/a");
    }
}
