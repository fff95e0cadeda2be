//! Changing single fields of a KubeletConfiguration; all others stay as they are.

use serde_json::Value;

/// Returns the configuration with these fields set, or `None` if it already has these values.
pub fn with_fields(config: &str, fields: &[(&str, Value)]) -> Result<Option<String>, yaml::ParseError> {
    let mut document = yaml::parse(config)?.root.to_json();
    if fields.iter().all(|(name, value)| document[*name] == *value) {
        return Ok(None);
    }
    for (name, value) in fields {
        document[*name] = value.clone();
    }
    Ok(Some(yaml::to_string(&document)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_named_fields_change() {
        let check = |config: &str, expected: Option<&str>| {
            let made = with_fields(config, &[("b", json!(true)), ("c", json!("x"))]).unwrap();
            assert_eq!(made.as_deref(), expected, "{config}");
        };
        check("a: 1\nb: false\nz: [x]\n", Some("a: 1\nb: true\nc: x\nz:\n- x\n"));
        check("c: x\nb: true\n", None);
        check("", Some("b: true\nc: x\n"));
        assert!(with_fields("a: [", &[]).is_err());
    }
}
