//! Fixes the structure of old documents.
//!
//! Arguments used to be mappings, and many guides put a bare number or boolean in them. Until `v1beta2`,
//! unknown fields only caused a warning, so files that have them worked. Fields that the kubelet or
//! kube-proxy ignores had no effect in any version.

use yaml::{Entry, Node, Value};

use super::Remarks;
use crate::api::api_version::ApiVersion;
use crate::api::documents::{ConfigDocument, scalar_text};
use crate::api::schema::{Dialect, Object, Type, find_in_document, nearest};
use crate::release::Release;

/// Fields that kube-proxy once had, and one that the kubelet had only as a flag.
const GONE: [&str; 4] = ["conntrack.max", "dynamicConfigDir", "resourceContainer", "udpIdleTimeout"];

/// Converts argument values to strings, and removes unknown fields where the file's API version tolerated them.
pub(super) fn renew(
    document: &mut ConfigDocument,
    table: &'static Object,
    version: ApiVersion,
    release: &Release,
    remarks: &mut Remarks<'_>,
) {
    let dialect = Dialect { package: &document.gvk.version, release };
    Renewal { version, dialect, root: table, remarks }.value(
        &mut document.yaml.root,
        &Type::Object(table),
        "",
    );
}

struct Renewal<'a, 'b> {
    version: ApiVersion,
    dialect: Dialect<'a>,
    root: &'static Object,
    remarks: &'a mut Remarks<'b>,
}

impl Renewal<'_, '_> {
    fn value(&mut self, node: &mut Node, shape: &Type, path: &str) {
        match (shape.underlying(), &mut node.value) {
            (Type::Object(object), Value::Mapping(entries)) => {
                entries.retain_mut(|entry| self.field(entry, object, path));
            }
            (Type::List(item), Value::Sequence(nodes)) => {
                for (index, node) in nodes.iter_mut().enumerate() {
                    self.value(node, item, &format!("{path}[{index}]"));
                }
            }
            (Type::Arguments(_), Value::Mapping(entries)) => {
                entries.iter_mut().for_each(|entry| make_text(&mut entry.value));
            }
            _ => {}
        }
    }

    /// Converts one field, and returns whether to keep it.
    fn field(&mut self, entry: &mut Entry, object: &'static Object, parent: &str) -> bool {
        let path = if parent.is_empty() { entry.key.clone() } else { format!("{parent}.{}", entry.key) };
        if let Some(field) = object.field(&entry.key, self.dialect) {
            self.value(&mut entry.value, field.shape, &path);
            return true;
        }
        if self.version > ApiVersion::V1Beta2 && !GONE.contains(&path.as_str()) {
            return true;
        }
        let meant = nearest(&entry.key, object).or_else(|| find_in_document(&entry.key, object, self.root));
        let meant = meant.map(|name| format!("; did you mean {name}?"));
        let remark = format!("unknown field, dropped{}", meant.unwrap_or_default());
        self.remarks.add(entry.key_span, &path, &remark);
        false
    }
}

fn make_text(node: &mut Node) {
    if let Value::Bool(_) | Value::Int(_) | Value::Uint(_) | Value::Float(_) = node.value
        && let Some(text) = scalar_text(node)
    {
        node.value = Value::String(text);
    }
}
