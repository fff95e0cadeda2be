//! Merges the user's configuration into the one that the development machines need.

use serde_json::Value;

/// Merges each document of `wished` into the document of the same kind in `needed`, or appends it.
pub fn merge(needed: &str, wished: &str) -> Result<String, String> {
    let mut documents = parse(needed)?;
    for wish in parse(wished)? {
        let kind = wish.get("kind").cloned();
        match documents.iter_mut().find(|document| document.get("kind") == kind.as_ref()) {
            Some(document) => lay_over(document, wish),
            None => documents.push(wish),
        }
    }
    Ok(documents.iter().map(yaml::to_string).collect::<Vec<_>>().join("---\n"))
}

fn parse(text: &str) -> Result<Vec<Value>, String> {
    let documents = yaml::parse_documents(text).map_err(|e| e.to_string())?;
    Ok(documents.iter().map(|document| document.root.to_json()).collect())
}

/// Objects are merged by field; everything else is replaced.
fn lay_over(document: &mut Value, wish: Value) {
    match (document, wish) {
        (Value::Object(fields), Value::Object(wishes)) => {
            for (name, wish) in wishes {
                lay_over(fields.entry(name).or_insert(Value::Null), wish);
            }
        }
        (document, wish) => *document = wish,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_added_and_lists_replaced() {
        let needed = "kind: A\na: {b: 1, c: [1, 2]}\n---\nkind: B\n";
        let merged = merge(needed, "kind: A\na: {c: [3]}\n---\nkind: C\n").unwrap();
        assert_eq!(merged, "a:\n  b: 1\n  c:\n  - 3\nkind: A\n---\nkind: B\n---\nkind: C\n");
        assert!(merge(needed, "a: [").is_err());
    }
}
