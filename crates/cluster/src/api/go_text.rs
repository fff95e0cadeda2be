//! Formats values like Go's `%q` and `%v`, which kubeadm's messages use.

pub use yaml::go_quote as quote;

/// A list as `%v` prints it: `[a b]`.
pub fn list<T: AsRef<str>>(items: &[T]) -> String {
    format!("[{}]", items.iter().map(AsRef::as_ref).collect::<Vec<_>>().join(" "))
}

/// A number as `encoding/json` writes it.
pub fn json_number(number: &serde_json::Number) -> String {
    let float = match number.as_f64() {
        Some(float) if number.is_f64() => float,
        _ => return number.to_string(),
    };
    let magnitude = float.abs();
    if magnitude != 0.0 && !(1e-6..1e21).contains(&magnitude) {
        let text = format!("{float:e}");
        return if text.contains("e-") { text } else { text.replace('e', "e+") };
    }
    float.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_quoted_as_go_does() {
        let check = |text: &str, expected: &str| assert_eq!(quote(text), expected);
        check("plain", r#""plain""#);
        check("a\"b\\c\n\t\u{1}\u{7f}", r#""a\"b\\c\n\t\x01\x7f""#);
        check("\u{7}\u{8}\u{b}\u{c}\r", r#""\a\b\v\f\r""#);
        check("\u{e9}\u{200b}\u{e0001}", "\"\u{e9}\\u200b\\U000e0001\"");
        check("e\u{301}\u{1f600}\u{ad}", "\"e\u{301}\u{1f600}\\u00ad\"");
    }

    #[test]
    fn lists_are_shown_as_go_does() {
        assert_eq!(list(&["a", "b"]), "[a b]");
        assert_eq!(list::<&str>(&[]), "[]");
    }

    #[test]
    fn numbers_are_written_as_go_does() {
        let check = |value: serde_json::Value, expected: &str| {
            let serde_json::Value::Number(number) = value else { panic!("{value} is no number") };
            assert_eq!(json_number(&number), expected);
        };
        check(serde_json::json!(7), "7");
        check(serde_json::json!(-1.5), "-1.5");
        check(serde_json::json!(1e21), "1e+21");
        check(serde_json::json!(1.5e-7), "1.5e-7");
        check(serde_json::json!(1e20), "100000000000000000000");
    }
}
