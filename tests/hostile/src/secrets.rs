//! Finds the secrets in an input, and checks that no output shows them.

use yaml::{Node, Value};

/// The fields that hold secrets, in configurations, kubeconfigs and Secrets.
const FIELDS: [&str; 8] = [
    "token",
    "tlsBootstrapToken",
    "certificateKey",
    "password",
    "client-key-data",
    "token-secret",
    "id-token",
    "refresh-token",
];
/// The minimum length of a secret. A shorter text, or one without a digit, could appear in a message by chance.
const SHORTEST: usize = 12;

/// The secrets in a document.
pub struct Secrets(Vec<String>);

impl Secrets {
    /// Finds the secrets in a document. A text that also occurs elsewhere in the input does not count,
    /// because it is not secret there.
    pub fn of(root: &Node, input: &str) -> Self {
        let mut found = Vec::new();
        collect(root, &mut found);
        found.retain(|secret| {
            secret.len() >= SHORTEST
                && secret.bytes().any(|byte| byte.is_ascii_digit())
                && secret.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'.')
                && input.matches(secret.as_str()).count() == 1
        });
        Self(found)
    }

    /// Panics if a text contains one of the secrets.
    pub fn assert_hidden(&self, shown: &str) {
        for secret in &self.0 {
            assert!(!shown.contains(secret.as_str()), "the secret {secret} is shown: {shown}");
        }
    }
}

fn collect(node: &Node, found: &mut Vec<String>) {
    match &node.value {
        Value::Sequence(items) => items.iter().for_each(|item| collect(item, found)),
        Value::Mapping(entries) => {
            for entry in entries {
                match &entry.value.value {
                    Value::String(text) if FIELDS.contains(&entry.key.as_str()) => found.push(text.clone()),
                    _ => collect(&entry.value, found),
                }
            }
        }
        _ => {}
    }
}
