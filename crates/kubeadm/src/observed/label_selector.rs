//! Label selectors, as Kubernetes matches them.

use serde_json::Value;

/// Whether the selector matches the labels. An empty selector matches everything.
pub(crate) fn selects(selector: &Value, labels: &Value) -> bool {
    let label = |key: &str| labels.get(key).and_then(Value::as_str);
    let wanted = selector.get("matchLabels").and_then(Value::as_object);
    let expressions = selector.get("matchExpressions").and_then(Value::as_array);
    let fits = |expression: &Value| {
        let text = |field: &str| expression.get(field).and_then(Value::as_str).unwrap_or_default();
        let found = label(text("key"));
        let values = expression.get("values").and_then(Value::as_array);
        let is_among = values.into_iter().flatten().any(|value| found.is_some() && value.as_str() == found);
        match text("operator") {
            "In" => is_among,
            "NotIn" => !is_among,
            "Exists" => found.is_some(),
            "DoesNotExist" => found.is_none(),
            _ => false,
        }
    };
    wanted.into_iter().flatten().all(|(key, value)| label(key) == value.as_str())
        && expressions.into_iter().flatten().all(fits)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn all_demands_must_hold() {
        let check = |selector: Value, expected: bool| {
            assert_eq!(selects(&selector, &json!({ "a": "1" })), expected, "{selector}");
        };
        check(json!({}), true);
        check(Value::Null, true);
        check(json!({ "matchLabels": { "a": "1" } }), true);
        check(json!({ "matchLabels": { "a": "1", "b": "2" } }), false);
        let expression = |operator: &str, key: &str| json!({ "matchExpressions": [{ "key": key, "operator": operator, "values": ["1"] }] });
        check(expression("In", "a"), true);
        check(expression("NotIn", "a"), false);
        check(expression("NotIn", "b"), true);
        check(expression("Exists", "b"), false);
        check(expression("DoesNotExist", "b"), true);
    }
}
