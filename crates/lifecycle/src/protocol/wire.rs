//! The lines of requests and answers.
//!
//! A request without fields is its name, `"facts"`, and any other is an object with its name as the only key,
//! `{"uncordon":{"node":"w1"}}`.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Refusal, Request};

/// Returns the line of a request, without a line ending.
pub fn render_request<R: Request>(request: &R) -> String {
    // Only a path that is not UTF-8 cannot be serialized. The line is then no JSON, and the agent refuses it.
    match serde_json::to_string(request).unwrap_or_default().as_str() {
        "null" => format!("\"{}\"", R::NAME),
        fields => format!("{{\"{}\":{fields}}}", R::NAME),
    }
}

/// Returns the fields of a request if it has this name. They are null for a request without fields.
pub fn fields_of<'a>(request: &'a Value, name: &str) -> Option<&'a Value> {
    match request {
        Value::String(bare) if bare == name => Some(&Value::Null),
        Value::Object(object) if object.len() == 1 => object.get(name),
        _ => None,
    }
}

/// Returns the line of an answer or a refusal, without a line ending.
pub fn render_answer(answer: &Result<Value, Refusal>) -> String {
    // Serializing cannot fail, because all map keys are strings.
    serde_json::to_string(answer).unwrap_or_default()
}

/// Parses a line as an answer or a refusal. A line that is neither counts as a refusal.
pub fn parse_answer<T: DeserializeOwned>(line: &str) -> Result<T, Refusal> {
    serde_json::from_str(line).unwrap_or_else(|e| Err(Refusal { reason: e.to_string(), help: None }))
}
