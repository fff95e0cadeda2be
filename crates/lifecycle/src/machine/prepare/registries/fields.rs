//! Reads the fields of a file of registries, and collects its faults with line and field. Values are never repeated.

use std::path::Path;

use cluster::api::login::Login;
use host::diagnostic::Fault;
use kubeadm::config::user_file;
use yaml::{Entry, Node, Span, Value};

use super::hosts_file::ANY_REGISTRY;

/// The faults and warnings of one file.
pub(super) struct FieldReader<'a> {
    pub path: &'a Path,
    pub faults: Vec<Fault>,
    pub warnings: Vec<Fault>,
}

impl FieldReader<'_> {
    pub fn refuse(&mut self, span: Span, message: String) {
        self.faults.push(user_file::fault(self.path, Some(span), message));
    }

    /// Adds a warning, unless the file has it already.
    pub fn warn(&mut self, span: Span, message: String) {
        let warning = user_file::fault(self.path, Some(span), message);
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    /// The entries of a mapping. A field without a value has none.
    pub fn entries<'n>(&mut self, node: &'n Node, field: &str) -> &'n [Entry] {
        match &node.value {
            Value::Mapping(entries) => return entries,
            Value::Null => {}
            _ => self.refuse(
                node.span,
                format!("{field}: expected fields, each with a colon and a space after its name"),
            ),
        }
        &[]
    }

    /// Refuses each field of a mapping that is not one of `known`.
    pub fn allow_only(&mut self, node: &Node, field: &str, known: &[&str]) {
        for Entry { key, key_span, value } in self.entries(node, field) {
            if known.contains(&key.as_str()) {
                continue;
            }
            let help = match host::nearest(key, known.iter().copied()) {
                _ if key.to_lowercase().contains("verify") && known.contains(&"ca") => {
                    "certificates are always verified, so name the CA certificate under ca".to_owned()
                }
                Some(meant) => format!("did you mean `{meant}`?"),
                None => format!("the fields are {}", known.join(", ")),
            };
            // A name without a value may be part of a password that lacks its quotes.
            let name = if value.value == Value::Null { String::new() } else { format!(" `{key}`") };
            self.refuse(*key_span, format!("{field}: unknown field{name}; {help}"));
        }
    }

    /// The text of a value, unless it has none.
    pub fn text<'n>(&mut self, node: &'n Node, field: &str) -> Option<&'n str> {
        if !matches!(node.value, Value::String(_) | Value::Null) {
            self.refuse(node.span, format!("{field}: expected a string; put the value in quotes"));
        }
        node.as_str()
    }

    /// The text of the field `name` in a mapping.
    pub fn text_of<'n>(&mut self, node: &'n Node, field: &str, name: &str) -> Option<&'n str> {
        self.text(node.get(name)?, &format!("{field}.{name}"))
    }

    /// The items of the list `name` in a mapping, each with the name of its field.
    pub fn items_of<'n>(&mut self, node: &'n Node, field: &str, name: &str) -> Vec<(String, &'n Node)> {
        let Some(list) = node.get(name).filter(|list| list.value != Value::Null) else { return Vec::new() };
        let Value::Sequence(items) = &list.value else {
            self.refuse(
                list.span,
                format!(
                    "{field}.{name}: expected a list; write it in brackets: [https://mirror.example.com]"
                ),
            );
            return Vec::new();
        };
        items.iter().enumerate().map(|(number, item)| (format!("{field}.{name}[{number}]"), item)).collect()
    }

    /// The fields `username` and `password` of a mapping.
    pub fn login_of(&mut self, node: &Node, field: &str) -> Option<Login> {
        let has = |name| node.get(name).is_some_and(|it| it.value != Value::Null);
        if has("username") != has("password") {
            self.refuse(node.span, format!("{field} has a username or a password, but not both"));
        }
        let (username, password) =
            (self.text_of(node, field, "username"), self.text_of(node, field, "password"));
        Some(Login::new(&format!("{}:{}", username?, password?)))
    }

    /// Whether a key can be the name of a registry, and so of a directory. Refuses it otherwise.
    pub fn check_name(&mut self, name: &str, span: Span) -> bool {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | ':' | '_');
        let is_valid = !name.is_empty() && !name.starts_with('.') && name.chars().all(is_allowed);
        if !is_valid {
            let help = if name.contains('*') {
                format!("for all registries that have no entry, write {ANY_REGISTRY}")
            } else {
                "write it like registry.example.com:5000, without https:// and without a path".into()
            };
            self.refuse(span, format!("this is not the host name of a registry; {help}"));
        }
        is_valid
    }
}
