use serde_json::json;

use super::*;
use crate::MAX_NODES;

fn read(text: &str) -> Result<Vec<(usize, Json)>, ParseError> {
    let documents = StreamReader::default().yaml_or_json(text)?;
    Ok(documents.into_iter().map(|document| (document.first_line, document.value)).collect())
}

#[test]
fn every_json_value_is_read_and_yaml_may_follow_the_first() {
    let (first, second) = (json!({"a": 1}), json!({"b": 2}));
    assert_eq!(read("{\"a\":\n1.0}\n\n{\"b\": 2} null").unwrap(), [(1, first.clone()), (4, second.clone())]);
    assert_eq!(read("{\"a\": 1}\n---\nb: 2").unwrap(), [(1, first.clone()), (2, second.clone())]);
    assert_eq!(read("\n{a: 1}\n---\n---\n{b: 2}").unwrap(), [(2, first), (4, second)]);
}

#[test]
fn broken_json_is_named_by_its_line_and_not_quoted() {
    for text in
        ["{}\n{}\n{\"a\": secret}", "{}\n{}\n--- secret", "{}\n\n--- secret", "{}\n\n{\"a\": \"secret"]
    {
        let error = read(text).unwrap_err();
        let is_quoted =
            error.to_string().contains("secret") && !matches!(error, ParseError::Separator { .. });
        assert!(error.span().is_some_and(|span| span.line == 3) && !is_quoted, "{text:?}: {error}");
    }
}

#[test]
fn yaml_of_version_1_1_is_read_as_go_reads_it() {
    for (text, expected) in [
        ("- b: \"c\nd\n\n\te\"", json!([{"b": "c d\ne"}])),
        ("- [-, cat, -]", json!([["-", "cat", "-"]])),
        (
            "- [fd00::, it's:]\n- {b: fd00::}\n- '[c:]' # [d:]",
            json!([["fd00::", "it's:"], {"b": "fd00::"}, "[c:]"]),
        ),
        ("- [b]#c\n- \"d\"#e", json!([["b"], "d"])),
        ("- b: [\n\tc,\n\t]\n  d:\n  |\n    e", json!([{"b": ["c"], "d": "e\n"}])),
        ("- &b c\n- *b: d", json!(["c", {"c": "d"}])),
    ] {
        assert_eq!(read(text), Ok(vec![(1, expected)]), "{text:?}");
    }
    let unclosed = read("a: [-]\nb: \"c\nd: e\nf: \"g\"\n").unwrap_err().to_string();
    assert!(unclosed.starts_with("line 3, column 1: the quote is not closed"), "{unclosed}");
}

#[test]
fn files_share_the_size_limit() {
    let mut reader = StreamReader::default();
    assert!(reader.yaml(&"#".repeat(MAX_STREAM_BYTES - 1)).is_ok() && reader.yaml_or_json("a").is_ok());
    let expected = ParseError::TooLarge { bytes: MAX_STREAM_BYTES + 1, limit: MAX_STREAM_BYTES };
    assert_eq!(reader.yaml("a").err(), Some(expected));
}

#[test]
fn yaml_and_json_share_the_limit_of_keys_and_values() {
    let map = |nodes: u64| format!(r#"{{"a,\"[": [{}[ ]]}}"#, "0,".repeat(nodes as usize - 4));
    for (last, is_read) in [(MAX_NODES / 2, true), (MAX_NODES / 2 + 1, false)] {
        for [first_prefix, last_prefix] in [["", "---\n"], ["---\n", ""]] {
            let mut reader = StreamReader::default();
            assert!(reader.yaml_or_json(&format!("{first_prefix}{}", map(MAX_NODES / 2))).is_ok());
            let error = reader.yaml_or_json(&format!("{last_prefix}{}", map(last))).err();
            assert_eq!(
                error.map(|it| matches!(it, ParseError::TooManyNodes { .. })),
                (!is_read).then_some(true)
            );
        }
    }
}

#[test]
fn aliases_cannot_multiply_a_file_through_many_documents() {
    let long_text = format!("---\na: &a {}\nb: [{}]\n", "x".repeat(1 << 16), "*a, ".repeat(40));
    assert!(matches!(read(&long_text.repeat(100)), Err(ParseError::ExcessiveAliasing { .. })));
    let many_values = format!("---\na: &a [{}]\nb: [{}]\n", "0,".repeat(1000), "*a, ".repeat(50));
    assert!(matches!(read(&many_values.repeat(100)), Err(ParseError::TooManyNodes { .. })));
}
