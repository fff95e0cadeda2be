//! Error messages in the wording of Go's `yaml.YAMLToJSON`.

/// The reason without the prefix that reading a document adds.
pub(super) fn conversion_error(error: &yaml::ParseError) -> String {
    let text = error.go_text();
    text.strip_prefix("error converting YAML to JSON: ").unwrap_or(&text).to_owned()
}
