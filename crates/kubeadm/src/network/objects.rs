//! Applies the objects of a manifest. A server-side dry run finds rejections before anything is changed.

use cluster::kube::{ApiError, Client, Deadline, FieldManager, ObjectPath, Poll, ServedKinds, Storage};
use serde_json::Value;

use super::error::NetworkError;
use super::manifest::Manifest;
use crate::config::object_file::{fields_at, kind, substance};

const DEFINITION: &str = "CustomResourceDefinition";

/// Applies objects under a separate field manager, so that the API server knows which fields belong to the network.
pub(super) struct Applier<'a> {
    client: &'a Client,
    manager: FieldManager,
    /// The name of an object whose fields are overwritten even without `--force`.
    pub forced: Option<&'static str>,
    kinds: ServedKinds,
}

impl<'a> Applier<'a> {
    pub fn new(client: &'a Client, takes_over: bool) -> Self {
        let manager = FieldManager { name: "kubewright-network", takes_over };
        Self { client, manager, forced: None, kinds: ServedKinds::default() }
    }

    fn manager_of(&self, object: &Value) -> FieldManager {
        let is_forced = self.forced.is_some_and(|name| object["metadata"]["name"] == name);
        FieldManager { takes_over: self.manager.takes_over || is_forced, ..self.manager }
    }

    /// Counts the objects that are missing or differ, with a server-side dry run.
    pub async fn survey(&mut self, manifest: &mut Manifest) -> Result<usize, NetworkError> {
        let defined: Vec<String> =
            manifest.of_kind(DEFINITION).map(|it| it["spec"]["group"].to_string()).collect();
        let mut changes = 0;
        for object in &mut manifest.objects {
            let Some(path) = self.locate(object).await? else {
                let api_version = object["apiVersion"].as_str().unwrap_or_default().to_owned();
                let group = api_version.split('/').next().map(|group| format!("{group:?}"));
                if !group.is_some_and(|group| defined.contains(&group)) {
                    return Err(NetworkError::UnknownKind { kind: kind(object).to_owned(), api_version });
                }
                changes += 1;
                continue;
            };
            let failed = |source| NetworkError::Apply { object: path.display(), source };
            let Some(existing) = self.client.find(&path).await.map_err(failed)? else {
                changes += 1;
                continue;
            };
            let applied =
                self.client.apply_server_side(&path, object, self.manager_of(object), Storage::DryRun);
            changes += usize::from(substance(applied.await.map_err(failed)?) != substance(existing));
        }
        Ok(changes)
    }

    /// Applies all objects in order. A custom resource waits until the cluster serves its kind.
    pub async fn apply(
        &mut self,
        manifest: &mut Manifest,
        deadline: Deadline<'_>,
    ) -> Result<(), NetworkError> {
        for object in &mut manifest.objects {
            let path = self.await_kind(object, deadline).await?;
            let client = self.client.until(deadline);
            let manager = self.manager_of(object);
            // A new namespace or CustomResourceDefinition may not be known to every API server yet.
            let may_pass = |e: &ApiError| !e.is_final() && !e.is_conflict() && !e.is_forbidden();
            let apply = async || client.apply_server_side(&path, object, manager, Storage::Stored).await;
            let applied = Poll::shared().retry_while(deadline, may_pass, apply).await;
            applied.map_err(|source| NetworkError::Apply { object: path.display(), source })?;
        }
        Ok(())
    }

    async fn await_kind(
        &mut self,
        object: &mut Value,
        deadline: Deadline<'_>,
    ) -> Result<ObjectPath, NetworkError> {
        let mut poll = Poll::shared();
        loop {
            if let Some(path) = self.locate(object).await? {
                return Ok(path);
            }
            if !poll.pause(deadline).await {
                let api_version = object["apiVersion"].as_str().unwrap_or_default().to_owned();
                return Err(NetworkError::UnknownKind { kind: kind(object).to_owned(), api_version });
            }
        }
    }

    /// The API path of an object; `None` if the cluster does not serve its kind. As with kubectl, the default namespace is
    /// `default`.
    async fn locate(&mut self, object: &mut Value) -> Result<Option<ObjectPath>, NetworkError> {
        let version = object["apiVersion"].as_str().unwrap_or_default();
        let Some(served) = self.kinds.find(self.client, version, kind(object)).await? else {
            return Ok(None);
        };
        if served.namespaced && object["metadata"]["namespace"].is_null() {
            let metadata = fields_at(object, &["metadata"]);
            metadata.map(|metadata| metadata.insert("namespace".to_owned(), "default".into()));
        }
        Ok(Some(ObjectPath::served(object, &served).map_err(ApiError::from)?))
    }
}
