//! Generates the JSON Schema of the cluster file, for editors.

use std::path::Path;

use cluster::api::json_schemas;
use cluster::release::Release;
use host::files::FileSpec;
use host::{Host, HostError};
use serde_json::{Map, Value, json};

use super::described::Described;
use super::{API_VERSION, ClusterFile, DOCUMENTS, KIND, groups};

/// The file beside a new cluster file, to which its first line points editors.
pub(super) const SCHEMA_FILE: &str = "cluster.schema.json";

/// The patterns that string fields must match, by JSON pointer into the schema.
const PATTERNS: [(&str, &str); 3] = [
    ("/properties/caCertHash", "^sha256:[0-9a-fA-F]{64}$"),
    ("/properties/kubernetesVersion", r"^v1\.[0-9]+\.[0-9]+"),
    ("/properties/hosts/items/properties/name", "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"),
];

/// Former names of fields. Files that use them stay valid.
const FORMER: [&str; 1] = ["/properties/drain/properties/force"];

/// Returns the JSON Schema of the cluster file. The kubeadm documents in it have the schemas of `release`.
pub fn schema(release: &Release) -> Value {
    let mut schema = ClusterFile::schema();
    schema["$schema"] = "https://json-schema.org/draft/2020-12/schema".into();
    schema["title"] = KIND.into();
    for (field, constant) in [("apiVersion", API_VERSION), ("kind", KIND)] {
        schema["properties"][field]["const"] = constant.into();
    }
    for (place, pattern) in PATTERNS {
        if let Some(field) = schema.pointer_mut(place) {
            field["pattern"] = pattern.into();
        }
    }
    for place in FORMER {
        if let Some(field) = schema.pointer_mut(place) {
            field["deprecated"] = true.into();
        }
    }
    let group = &mut schema["properties"]["groups"]["additionalProperties"];
    group["required"] = json!([]);
    without(&mut group["properties"], &groups::OWN);
    without(&mut group["properties"]["ssh"]["properties"], &[groups::OWN_SSH]);
    let kinds = json_schemas(release).into_iter().filter(|(kind, _)| DOCUMENTS.contains(kind));
    let mut choices = Vec::new();
    for (kind, mut document) in kinds {
        // A subschema inherits the dialect of the root schema.
        without(&mut document, &["$schema"]);
        schema["$defs"][kind] = document;
        choices.push(json!({
            "if": { "properties": { "kind": { "const": kind } } },
            "then": { "$ref": format!("#/$defs/{kind}") },
        }));
    }
    schema["properties"]["kubeadm"]["items"] = json!({
        "type": "object",
        "required": ["apiVersion", "kind"],
        "properties": { "kind": { "enum": DOCUMENTS } },
        "allOf": choices,
    });
    schema
}

/// Writes the schema beside a new cluster file, unless a file of that name exists.
pub(super) fn save_beside(host: &dyn Host, cluster_file: &Path, release: &Release) -> Result<(), HostError> {
    let path = Path::new(".").join(cluster_file).with_file_name(SCHEMA_FILE);
    if host.info(&path)?.is_none() {
        host.write_file(&FileSpec::new(&path, 0o644, format!("{:#}\n", schema(release)).as_bytes()))?;
    }
    Ok(())
}

fn without(object: &mut Value, names: &[&str]) {
    if let Value::Object(fields) = object {
        let kept = std::mem::take(fields).into_iter().filter(|(name, _)| !names.contains(&name.as_str()));
        *fields = kept.collect::<Map<_, _>>();
    }
}
