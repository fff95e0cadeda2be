//! Generates the reference page of the cluster file.

use serde_json::Value;

use super::ClusterFile;
use super::described::{Changes, Described, Field};

const HEAD: &str = "# The cluster file

`cargo run -p fleet --example reference` makes this page from the description of the format; do not edit.

These are all fields of the file that [`kubewright cluster`](../guides/clusters-from-one-file.md) works with. `kubewright cluster example`
prints a file with all of them, and `kubewright cluster schema` prints a JSON Schema for editors.

If you change a field while the cluster runs, `cluster plan` shows a step or a note for it, unless the field concerns only this run.

| when it changes | meaning |
|---|---|
";
/// Groups have the same fields as hosts, so the page does not list them again.
const GROUPS: &str = "groups";

/// Makes `docs/reference/cluster-file.md`.
pub fn reference() -> String {
    let words = Changes::ALL.map(|(_, word, meaning)| format!("| {word} | {meaning} |\n")).concat();
    let mut page = format!(
        "{HEAD}{words}\n## Fields\n\n| field | type | meaning | when it changes |\n|---|---|---|---|\n"
    );
    add_rows(&mut page, "", ClusterFile::fields());
    page
}

fn add_rows(page: &mut String, parent: &str, fields: Vec<Field>) {
    for field in fields {
        let name = format!("{parent}{}", field.name);
        let required = if field.is_required { ", required" } else { "" };
        let change = format!("**{}**. {}", field.changes.word(), field.how);
        let kind = kind(&field.schema);
        page.push_str(&format!(
            "| `{name}` | {kind}{required} | {} | {} |\n",
            field.meaning,
            change.trim_end()
        ));
        if name != GROUPS {
            let items = if field.schema["type"] == "array" { "[]" } else { "" };
            add_rows(page, &format!("{name}{items}."), field.parts);
        }
    }
}

/// Describes the type of a schema in words.
fn kind(schema: &Value) -> String {
    let any_of = |all: &Value, word: &dyn Fn(&Value) -> String| {
        all.as_array().into_iter().flatten().map(word).collect::<Vec<_>>().join(" or ")
    };
    match schema["type"].as_str() {
        Some("array") => format!("list of {}s", kind(&schema["items"])),
        Some("object") if schema["additionalProperties"].is_object() => {
            format!("map of {}s", kind(&schema["additionalProperties"]))
        }
        Some("string") if schema["anyOf"].is_array() => "IP address".into(),
        Some("string") if schema["pattern"].is_string() => "duration".into(),
        Some(name) => name.into(),
        None if schema["enum"].is_array() => {
            any_of(&schema["enum"], &|word| format!("`{}`", word.as_str().unwrap_or_default()))
        }
        None => any_of(&schema["anyOf"], &kind),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_present_format() {
        let command = "cargo run -p fleet --example reference >docs/reference/cluster-file.md";
        assert!(reference() == include_str!("../../../../docs/reference/cluster-file.md"), "run: {command}");
    }

    #[test]
    fn only_a_field_with_parts_leaves_it_to_them_what_a_change_does() {
        let mut left = ClusterFile::fields();
        while let Some(field) = left.pop() {
            assert!(field.changes != Changes::ByField || !field.parts.is_empty(), "{}", field.name);
            assert!(field.changes != Changes::Fixed || !field.how.is_empty(), "{} names no way", field.name);
            left.extend(field.parts);
        }
    }
}
