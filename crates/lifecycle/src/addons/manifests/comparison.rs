//! Compares objects with the cluster by a server-side dry run, and names the fields that would change.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use cluster::kube::{ApiError, FieldManager, ObjectPath, ServedKinds, Storage};
use futures_util::future::join_all;
use kubeadm::config::object_file::{fields_at, kind, substance};
use kubeadm::secrets::{self, HIDDEN};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::removal::{CREATED, is_created_by_file};
use super::{Cluster, DEFINITION, KubectlFields, ObjectId, Objects};
use crate::addons::addon_sizes::OWN_MANAGER;
use crate::drift::fields;
use crate::settings::own_settings::Altered;

/// The file wins over other managers, and the plan shows what they lose.
pub(super) const MANAGER: FieldManager = FieldManager { name: "kubewright-manifests", takes_over: true };
/// The values of fields whose names end like this are shown. Any other field may hold a secret.
const VISIBLE: [&str; 8] = [".image", ".replicas", ".type", ".port", "Port", ".cpu", ".memory", ".storage"];
/// The kinds whose fields have names that users choose.
const FREE_FORM: [&str; 2] = ["ConfigMap", "Secret"];
/// At most this many fields of one object are named.
const FIELDS_SHOWN: usize = 12;
/// So many objects are compared at once.
const PARALLEL_DRY_RUNS: usize = 4;
/// The namespace in which an object is tried while its own is missing.
const TRIAL_NAMESPACE: &str = "default";

/// What applying one object would do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectComparison {
    /// The object, with the namespace that it gets.
    pub id: ObjectId,
    /// The result of the dry run.
    pub outcome: ObjectOutcome,
    /// The fields that stay although the manifest lacks them, because `kubectl apply` has set them.
    pub kubectl_fields: Option<KubectlFields>,
}

/// The result of the dry run of one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ObjectOutcome {
    /// The cluster has the object as it is.
    Same,
    /// The object would be created.
    Missing,
    /// These fields would change. `is_drift` says that somebody else has set some of them.
    Differs { fields: Vec<Altered>, is_drift: bool },
    /// The cluster does not serve the kind.
    UnknownKind,
    /// The namespace of the object does not exist.
    NoNamespace,
    /// The object cannot be applied. `is_lasting` says that the object itself is at fault, not the state of the cluster.
    Refused { reason: String, is_lasting: bool },
}

impl ObjectOutcome {
    /// Whether the object does not exist.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Missing | Self::UnknownKind | Self::NoNamespace)
    }
}

/// An object that cannot be applied.
pub(super) struct Rejection {
    pub reason: String,
    pub is_lasting: bool,
}

impl From<ApiError> for Rejection {
    fn from(error: ApiError) -> Self {
        // A field that the schema lacks is a status 500 without causes. A webhook that fails is one with a cause.
        let is_unknown_field =
            matches!(&error, ApiError::Status { code: 500, causes, .. } if causes.is_empty());
        Self { reason: without_secrets(&error.to_string()), is_lasting: error.is_final() || is_unknown_field }
    }
}

impl Cluster {
    /// Compares several objects at once, and returns the comparisons in the order of the objects.
    pub(super) async fn compare(
        &self,
        Objects { all, namespace, is_of_release }: Objects,
    ) -> Vec<ObjectComparison> {
        let (waiting, comparisons) =
            (RefCell::new(all.into_iter().enumerate()), RefCell::new(BTreeMap::new()));
        let next = || waiting.borrow_mut().next();
        let compare_rest = async || {
            let mut cluster = Self { client: self.client.clone(), kinds: ServedKinds::default() };
            while let Some((number, mut object)) = next() {
                let comparison = cluster.compare_one(&mut object, &namespace, is_of_release).await;
                comparisons.borrow_mut().insert(number, comparison);
            }
        };
        join_all((0..PARALLEL_DRY_RUNS).map(|_| compare_rest())).await;
        comparisons.into_inner().into_values().collect()
    }

    /// Compares one object, and makes it ready to be applied.
    pub(super) async fn compare_one(
        &mut self,
        object: &mut Value,
        namespace: &str,
        is_of_release: bool,
    ) -> ObjectComparison {
        let refused =
            |Rejection { reason, is_lasting }| (ObjectOutcome::Refused { reason, is_lasting }, None);
        let (outcome, kubectl_fields) =
            self.dry_run(object, namespace, is_of_release).await.unwrap_or_else(refused);
        ObjectComparison { id: ObjectId::of(object), outcome, kubectl_fields }
    }

    async fn dry_run(
        &mut self,
        object: &mut Value,
        namespace: &str,
        is_of_release: bool,
    ) -> Result<(ObjectOutcome, Option<KubectlFields>), Rejection> {
        let Some(path) = self.locate(object, namespace).await? else {
            return Ok((ObjectOutcome::UnknownKind, None));
        };
        if self.spent_job(&path, object).await?.is_some() {
            return Ok((ObjectOutcome::Missing, None));
        }
        if let Some((present, applied)) = self.adapt(&path, object, is_of_release).await? {
            let is_drift = !losing_managers(&present, &applied).is_empty();
            let kubectl_fields = if is_of_release {
                None
            } else {
                KubectlFields::observe(&self.client, &path, &present, &applied).await
            };
            let fields = changed_fields(&substance(present), &substance(applied));
            let outcome = if fields.is_empty() {
                ObjectOutcome::Same
            } else {
                ObjectOutcome::Differs { fields, is_drift }
            };
            return Ok((outcome, kubectl_fields));
        }
        let outcome = match self.client.apply_server_side(&path, object, MANAGER, Storage::DryRun).await {
            Err(e) if e.is_not_found() => self.dry_run_elsewhere(object.clone()).await?,
            tried => tried.map(|_| ObjectOutcome::Missing)?,
        };
        Ok((outcome, None))
    }

    /// Validates an object whose namespace is missing.
    async fn dry_run_elsewhere(&mut self, mut object: Value) -> Result<ObjectOutcome, Rejection> {
        fields_at(&mut object, &["metadata"]).map(|metadata| metadata.remove("namespace"));
        if let Some(path) = self.locate(&mut object, TRIAL_NAMESPACE).await?
            && self.client.find(&path).await?.is_none()
            && let Err(error) = self.client.apply_server_side(&path, &object, MANAGER, Storage::DryRun).await
            && let rejection @ Rejection { is_lasting: true, .. } = error.into()
        {
            return Err(rejection);
        }
        Ok(ObjectOutcome::NoNamespace)
    }

    /// Makes an object ready to be applied. If it exists, returns it as it is, and as it would become.
    pub(super) async fn adapt(
        &self,
        path: &ObjectPath,
        object: &mut Value,
        is_of_release: bool,
    ) -> Result<Option<(Value, Value)>, Rejection> {
        let present = self.client.find(path).await?;
        if !is_of_release && let Some(annotations) = fields_at(object, &["metadata", "annotations"]) {
            annotations.remove(CREATED.0);
            let is_own = present.as_ref().is_none_or(is_created_by_file);
            annotations.extend(is_own.then(|| (CREATED.0.into(), CREATED.1.into())));
        }
        let Some(present) = present else { return Ok(None) };
        if let Some(owner) = other_owner(&present).filter(|_| !is_of_release) {
            return Err(Rejection { reason: format!("it belongs to {owner}"), is_lasting: true });
        }
        if is_of_release && is_applied_definition(object, &present) {
            return Ok(Some((present.clone(), present)));
        }
        let dry_run = async |object: &Value| {
            self.client.apply_server_side(path, object, MANAGER, Storage::DryRun).await
        };
        let mut applied = dry_run(object).await?;
        let losers = losing_managers(&present, &applied);
        if !losers.is_empty() {
            leave_to_controllers(object, &present, &losers);
            applied = dry_run(object).await?;
        }
        Ok(Some((present, applied)))
    }
}

/// Whether applying a CRD certainly changes nothing. The dry run of a large one costs the API server up to a second.
fn is_applied_definition(wanted: &Value, present: &Value) -> bool {
    // Applying removes the fields that this manager has set, and that the object now lacks.
    let mut managers = present["metadata"]["managedFields"].as_array().into_iter().flatten();
    let mut fields = wanted.as_object().into_iter().flatten().filter(|(name, _)| *name != "status");
    kind(wanted) == DEFINITION
        && managers.all(|entry| entry["manager"] != MANAGER.name)
        && fields.all(|(name, field)| is_part_of(field, &present[name]))
}

/// Whether `whole` has each field of `part` with the same value. Lists have to be equal, because applying replaces them.
fn is_part_of(part: &Value, whole: &Value) -> bool {
    match part {
        Value::Object(fields) => {
            whole.is_object() && fields.iter().all(|(name, field)| is_part_of(field, &whole[name]))
        }
        _ => part == whole,
    }
}

/// The Helm release or the controller that would undo changes of an object.
fn other_owner(object: &Value) -> Option<String> {
    let metadata = &object["metadata"];
    let release = metadata["annotations"][kubeadm::network::HELM_RELEASE]
        .as_str()
        .filter(|_| !is_created_by_file(object));
    let mut owners = metadata["ownerReferences"].as_array().into_iter().flatten();
    let controller = owners.find(|owner| owner["controller"] == true).filter(|_| !is_created_by_file(object));
    let controller =
        controller.and_then(|owner| Some(format!("{} {}", owner["kind"].as_str()?, owner["name"].as_str()?)));
    release.map(|name| format!("the Helm release {name}")).or(controller)
}

/// The other field managers that lose fields when `present` becomes `applied`.
fn losing_managers<'a>(present: &'a Value, applied: &Value) -> Vec<&'a str> {
    let remaining = applied["metadata"]["managedFields"].as_array().map_or(&[][..], Vec::as_slice);
    let keeps_all = |entry: &&Value| {
        remaining.iter().any(|it| it["manager"] == entry["manager"] && it["fieldsV1"] == entry["fieldsV1"])
    };
    let entries = present["metadata"]["managedFields"].as_array().into_iter().flatten();
    entries
        .filter(|entry| !keeps_all(entry))
        .filter_map(|entry| entry["manager"].as_str())
        .filter(|name| *name != MANAGER.name)
        .collect()
}

/// Takes over the present values of fields for which manifests have only a placeholder: injected CA certificates, aggregated
/// rules, the replicas of an autoscaler, and the sizes from the field `addons`.
fn leave_to_controllers(object: &mut Value, present: &Value, losers: &[&str]) {
    let webhooks = object["webhooks"].as_array().map_or(0, Vec::len);
    let mut pointers: Vec<String> = (0..webhooks)
        .filter(|number| object["webhooks"][number]["name"] == present["webhooks"][number]["name"])
        .map(|number| format!("/webhooks/{number}/clientConfig/caBundle"))
        .collect();
    pointers.extend(["/spec/caBundle", "/spec/conversion/webhook/clientConfig/caBundle"].map(String::from));
    if !has_injected_ca(present) {
        pointers.clear();
    }
    pointers.extend(object["aggregationRule"].is_object().then(|| "/rules".into()));
    pointers.extend(
        losers
            .iter()
            .any(|name| ["kube-controller-manager", OWN_MANAGER].contains(name))
            .then(|| "/spec/replicas".into()),
    );
    if losers.contains(&OWN_MANAGER) {
        let containers = object["spec"]["template"]["spec"]["containers"].as_array().map_or(0, Vec::len);
        pointers.extend(
            (0..containers).map(|number| format!("/spec/template/spec/containers/{number}/resources")),
        );
        pointers.extend(
            ["strategy", "updateStrategy"].map(|field| format!("/spec/{field}/rollingUpdate/maxUnavailable")),
        );
    }
    for pointer in pointers {
        if let (Some(wanted), Some(found)) = (object.pointer_mut(&pointer), present.pointer(&pointer)) {
            wanted.clone_from(found);
        }
    }
}

/// Whether another manager has set a CA certificate, but not the server that it is for.
fn has_injected_ca(object: &Value) -> bool {
    let others = object["metadata"]["managedFields"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|entry| entry["manager"] != MANAGER.name);
    others.map(|entry| entry["fieldsV1"].to_string()).any(|fields| {
        let has = |name: &str| fields.contains(&format!("\"f:{name}\""));
        has("caBundle") && !has("service") && !has("url")
    })
}

/// Redacts an error of the API server or of Helm. The API server quotes whole parts of an object, such as a Pod template.
pub fn without_secrets(message: &str) -> String {
    let parts = message
        .split_once('{')
        .map(|(before, rest)| (before, rest.rsplit_once('}').map_or("", |(_, after)| after)));
    secrets::text(
        &parts.map_or_else(|| message.to_owned(), |(before, after)| format!("{before}{HIDDEN}{after}")),
    )
    .trim_end()
    .to_owned()
}

/// The fields in which two states of an object differ, without secrets.
pub fn changed_fields(before: &Value, after: &Value) -> Vec<Altered> {
    if before == after {
        return Vec::new();
    }
    let is_free_form = FREE_FORM.contains(&kind(after));
    let [old, new] = [before, after].map(|object| fields::of_value(&with_empty_maps_as_text(object)));
    let names: BTreeSet<&String> =
        old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name)).collect();
    let change = |name: &&String| {
        let is_visible = !is_free_form && VISIBLE.iter().any(|end| name.ends_with(end));
        let shown = |value: &String| if is_visible { secrets::value(value) } else { HIDDEN.to_owned() };
        Altered { name: (*name).clone(), from: old.get(*name).map(shown), to: new.get(*name).map(shown) }
    };
    let mut changes: Vec<Altered> = names.iter().take(FIELDS_SHOWN).map(change).collect();
    let hidden = |name: String| Altered { name, from: Some(HIDDEN.into()), to: Some(HIDDEN.into()) };
    changes.extend(
        (names.len() > FIELDS_SHOWN).then(|| hidden(format!("{} more fields", names.len() - FIELDS_SHOWN))),
    );
    changes.extend(names.is_empty().then(|| hidden("the order or the form of its values".into())));
    changes
}

/// An empty map is a value too: in a NetworkPolicy, it allows everything.
fn with_empty_maps_as_text(value: &Value) -> Value {
    match value {
        Value::Object(fields) if fields.is_empty() => "{}".into(),
        Value::Object(fields) => {
            fields.iter().map(|(name, field)| (name.clone(), with_empty_maps_as_text(field))).collect()
        }
        Value::Array(items) => items.iter().map(with_empty_maps_as_text).collect(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_harmless_values_are_shown() {
        let pod = |value: &str| json!({ "kind": "Pod", "spec": { "containers": [{ "name": "a", "image": value, "args": [value], "env": [{ "name": "image", "value": value }] }] } });
        let shown: Vec<_> =
            changed_fields(&pod("one"), &pod("two")).into_iter().filter_map(|field| field.to).collect();
        assert_eq!(shown, [HIDDEN, HIDDEN, "two"]);
        let secret = |value: &str| json!({ "kind": "Secret", "data": { "image": value } });
        assert_eq!(changed_fields(&secret("one"), &secret("two"))[0].to.as_deref(), Some(HIDDEN));
    }

    #[test]
    fn objects_that_differ_have_a_changed_field() {
        let names = |before, after| {
            Vec::from_iter(changed_fields(&before, &after).into_iter().map(|field| field.name))
        };
        assert_eq!(names(json!({ "a": 1, "ingress": [{}] }), json!({ "a": 1 })), ["ingress[0]"]);
        assert_eq!(
            names(json!([{ "name": "a" }, { "name": "b" }]), json!([{ "name": "b" }, { "name": "a" }])).len(),
            1
        );
        assert_eq!(names(json!({ "port": 80 }), json!({ "port": "80" })).len(), 1);
    }

    #[test]
    fn a_ca_is_left_to_an_injector_but_not_to_the_creator_of_the_object() {
        let bundle_after = |fields: Value| {
            let present = json!({ "metadata": { "managedFields": [{ "manager": "other", "fieldsV1": { "f:spec": fields } }] }, "spec": { "caBundle": "old" } });
            let mut object = json!({ "spec": { "caBundle": "new" } });
            leave_to_controllers(&mut object, &present, &["other"]);
            object["spec"]["caBundle"].take()
        };
        assert_eq!(
            [json!({ "f:caBundle": {} }), json!({ "f:caBundle": {}, "f:service": {} })].map(bundle_after),
            ["old", "new"]
        );
    }

    #[test]
    fn only_a_definition_that_the_cluster_has_whole_needs_no_dry_run() {
        let is_applied = |change: &dyn Fn(&mut Value, &mut Value)| {
            let mut wanted = json!({ "kind": DEFINITION, "metadata": { "labels": { "a": "1" } }, "spec": { "versions": [{ "name": "v1" }] } });
            let mut present = wanted.clone();
            present["spec"]["conversion"] = json!({ "strategy": "None" });
            change(&mut wanted, &mut present);
            is_applied_definition(&wanted, &present)
        };
        assert!(is_applied(&|wanted, _| wanted["status"] = json!({ "conditions": [] })));
        assert!(!is_applied(&|wanted, _| wanted["kind"] = json!("Deployment")));
        assert!(!is_applied(&|wanted, _| wanted["metadata"]["labels"]["a"] = Value::Null));
        assert!(!is_applied(&|wanted, _| wanted["metadata"]["labels"]["b"] = json!("2")));
        assert!(!is_applied(&|_, present| present["spec"]["versions"][0]["served"] = json!(true)));
        assert!(!is_applied(
            &|_, present| present["metadata"]["managedFields"] = json!([{ "manager": MANAGER.name }])
        ));
    }

    #[test]
    fn a_quoted_pod_template_is_hidden() {
        let message = r#"spec.template: Invalid value: {"env":[{"name":"DB","value":"swordfish"}]}: field is immutable"#;
        assert_eq!(without_secrets(message), "spec.template: Invalid value: (hidden): field is immutable");
    }

    #[test]
    fn replicas_are_left_to_an_autoscaler_but_not_to_a_person() {
        let replicas_after = |manager: &str| {
            let present = json!({ "metadata": { "managedFields": [{ "manager": manager, "fieldsV1": { "f:spec": {} } }] }, "spec": { "replicas": 5 } });
            let mut object = json!({ "spec": { "replicas": 1 } });
            let losers = losing_managers(&present, &object);
            leave_to_controllers(&mut object, &present, &losers);
            object["spec"]["replicas"].as_u64()
        };
        assert_eq!(["kube-controller-manager", "kubectl"].map(replicas_after), [Some(5), Some(1)]);
    }
}
