//! The values of a chart: read and merged as Helm does, and written so that Helm reads them unchanged.

use std::path::Path;

use host::Observe;
use host::diagnostic::Fault;
use kubeadm::config::user_file;
use serde_json::{Value, json};

use crate::file::named_file::NamedFile;

/// Reads and merges files of values.
pub(super) fn read(files: &mut [NamedFile], beside: &Path, host: &dyn Observe) -> Result<Value, Vec<Fault>> {
    let mut values = json!({});
    for file in files {
        file.read(host, beside).map_err(|fault| vec![fault])?;
        let text = user_file::text(&file.path, file.content.expose()).map_err(|fault| vec![fault])?;
        let documents = user_file::documents(&file.path, &text).map_err(|fault| vec![fault])?;
        let duplicates = user_file::duplicates(&file.path, &documents);
        if !duplicates.is_empty() {
            return Err(duplicates);
        }
        for document in documents.iter().map(|document| document.root.to_json()) {
            if !document.is_object() {
                return Err(vec![file.fault("values must be a map".into())]);
            }
            merge(&mut values, &document);
        }
    }
    Ok(values)
}

/// Merges values as Helm does: maps key by key, and anything else as a whole.
pub(super) fn merge(values: &mut Value, later: &Value) {
    match (values, later) {
        (Value::Object(values), Value::Object(later)) => {
            later.iter().for_each(|(key, value)| merge(values.entry(key).or_insert(Value::Null), value))
        }
        (values, later) => values.clone_from(later),
    }
}

/// Renders values as one line of JSON. Helm reads that as YAML, which rejects or folds some characters that JSON allows.
pub(super) fn render(values: &Value) -> String {
    let mut rendered = String::new();
    for character in values.to_string().chars() {
        if character.is_control()
            || matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
        {
            rendered.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            rendered.push(character);
        }
    }
    rendered
}
