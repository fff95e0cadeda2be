//! The values of a chart: read and merged as Helm does, and written so that Helm reads them unchanged.

use std::path::Path;

use host::Observe;
use host::diagnostic::Fault;
use kubeadm::config::user_file;
use serde_json::{Value, json};
use yaml::{Span, StreamReader};

use super::source::{parse_fault, read_file};
use crate::file::named_file::NamedFile;

/// Reads and merges files of values.
pub(super) fn read(files: &mut [NamedFile], beside: &Path, host: &dyn Observe) -> Result<Value, Vec<Fault>> {
    let (mut values, mut reader) = (json!({}), StreamReader::default());
    for file in files {
        file.path = beside.parent().unwrap_or(Path::new("")).join(&file.path);
        merge(&mut values, &read_one(&mut reader, &file.path, host).map_err(|fault| vec![fault])?);
    }
    Ok(values)
}

/// Helm merges the documents of a file first, so a null that a later document replaces removes nothing from earlier files.
fn read_one(reader: &mut StreamReader, path: &Path, host: &dyn Observe) -> Result<Value, Fault> {
    let text = user_file::text(path, read_file(host, path)?.expose())?;
    let remedy = "leave out the values that the chart has by default";
    let mut values = json!({});
    for document in reader.yaml(&text).map_err(|error| parse_fault(path, &error, remedy))? {
        if !document.value.is_object() {
            let span = Span { line: document.first_line, column: 1 };
            return Err(user_file::fault(path, Some(span), "values must be a map"));
        }
        merge(&mut values, &document.value);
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
