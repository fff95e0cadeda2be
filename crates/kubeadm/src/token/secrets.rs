//! Access to the Secrets of bootstrap tokens, for real or in a dry run.
//!
//! The dry run prints what upstream's `apiclient.DryRun` prints for token commands. Unlike other dry runs, it shows the
//! content of Secrets, because these commands print the same tokens as their result.

use cluster::artifacts::object::{KUBE_SYSTEM, Object};
use cluster::kube::{self, ApiError, Client, Deadline, ObjectPath};
use serde_json::{Value, json};

use crate::Context;
use crate::context::event::Notice;

/// Selects the Secrets that are bootstrap tokens.
const SELECTOR: &str = "fieldSelector=type%3Dbootstrap.kubernetes.io%2Ftoken";

/// A client for the Secrets of tokens.
pub(super) enum Secrets<'a> {
    Real(Client),
    /// A dry run: reads from the cluster, changes nothing, and reports every call.
    Rehearsed {
        client: Client,
        context: Context<'a>,
    },
}

impl Secrets<'_> {
    /// Whether a Secret of this name exists. An unreachable server counts as "no": the following attempt to create the
    /// Secret retries, and reports the error.
    pub(super) async fn exists(&self, name: &str) -> bool {
        self.tell_action("GET", Some(name));
        let (Self::Real(client) | Self::Rehearsed { client, .. }) = self;
        let found = match path(name) {
            Ok(path) => client.find(&path).await.ok().flatten(),
            Err(_) => None,
        };
        match &found {
            Some(secret) => self.tell_object(secret),
            None => self.tell_absence("GET"),
        }
        found.is_some()
    }

    /// Creates a Secret.
    pub(super) async fn create(&self, secret: &Object, deadline: Deadline<'_>) -> Result<(), ApiError> {
        match self {
            Self::Real(client) => kube::apply(client, secret, deadline).await,
            Self::Rehearsed { .. } => {
                self.tell_action("CREATE", None);
                self.tell_object(&secret.document);
                Ok(())
            }
        }
    }

    pub(super) async fn list(&self) -> Result<Vec<Value>, ApiError> {
        let collection = ObjectPath::collection("v1", "Secret", KUBE_SYSTEM)?;
        let query = format!("{}?{SELECTOR}", collection.collection_path());
        self.tell_action("LIST", None);
        let mut list = match self {
            Self::Real(client) => client.get_raw(&query).await?,
            Self::Rehearsed { client, .. } => match client.get_raw(&query).await {
                Ok(mut list) => {
                    complete_items(&mut list);
                    self.tell_object(&list);
                    list
                }
                Err(_) => {
                    self.tell_absence("LIST");
                    Value::Null
                }
            },
        };
        match list.get_mut("items").map(Value::take) {
            Some(Value::Array(items)) => Ok(items),
            _ => Ok(Vec::new()),
        }
    }

    /// Deletes a Secret. Returns whether it existed.
    pub(super) async fn delete(&self, name: &str) -> Result<bool, ApiError> {
        match self {
            Self::Real(client) => client.delete(&path(name)?).await,
            Self::Rehearsed { .. } => {
                self.tell_action("DELETE", Some(name));
                self.tell_object(&json!({
                    "apiVersion": "v1",
                    "kind": "Secret",
                    "metadata": { "name": name, "namespace": KUBE_SYSTEM },
                }));
                Ok(true)
            }
        }
    }

    fn tell(&self, sentence: String) {
        if let Self::Rehearsed { context, .. } = self {
            context.tell(Notice::Would(sentence).into());
        }
    }

    fn tell_action(&self, verb: &str, name: Option<&str>) {
        self.tell(format!("Would perform action {verb} on resource \"secrets\" in API group \"core/v1\""));
        if let Some(name) = name {
            self.tell(format!("Resource name \"{name}\", namespace \"{KUBE_SYSTEM}\""));
        }
    }

    fn tell_absence(&self, verb: &str) {
        self.tell(format!(
            "Real object does not exist. Attempting to {verb} from followup reactors or from the fake client tracker"
        ));
    }

    fn tell_object(&self, object: &Value) {
        self.tell(format!("Attached object:\n{}", yaml::to_string(object)));
    }
}

fn path(name: &str) -> Result<ObjectPath, kube::PathError> {
    Ok(ObjectPath::collection("v1", "Secret", KUBE_SYSTEM)?.named(name))
}

/// Adds `apiVersion` and `kind`, which the API server omits from the items of a list.
fn complete_items(list: &mut Value) {
    let items = list.get_mut("items").and_then(Value::as_array_mut);
    for item in items.into_iter().flatten().filter_map(Value::as_object_mut) {
        item.insert("apiVersion".into(), "v1".into());
        item.insert("kind".into(), "Secret".into());
    }
}
