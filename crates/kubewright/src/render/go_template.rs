//! `-o go-template`: Go templates, as in `kubectl`.
//!
//! Corresponds to upstream's `k8s.io/cli-runtime/pkg/printers/template.go`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use gtmpl_ng::{Context, FuncError, Template, Value};

use super::document::Document;
use super::jsonpath::MissingKeys;

/// An error message of the template engine.
pub type Problem = String;

/// Checks that a template parses.
pub fn check(text: &str) -> Result<(), Problem> {
    parse(text).map(drop)
}

/// Executes a template on a document.
pub fn render(text: &str, document: &Document, missing: MissingKeys) -> Result<String, Problem> {
    parse(text)?.render(&Context::from(value(document, missing))).map_err(|e| e.to_string())
}

fn parse(text: &str) -> Result<Template, Problem> {
    let mut template = Template::default();
    template.add_func("base64decode", decode);
    template.add_func("exists", exists);
    template.parse(text).map_err(|e| e.to_string())?;
    Ok(template)
}

fn decode(arguments: &[Value]) -> Result<Value, FuncError> {
    let [Value::String(text)] = arguments else {
        return Err(FuncError::Generic("base64decode needs one text".into()));
    };
    let decoded = STANDARD.decode(text).map_err(|e| FuncError::Generic(e.to_string()))?;
    Ok(String::from_utf8_lossy(&decoded).into_owned().into())
}

/// Whether a value exists at a path of field names and list indexes.
fn exists(arguments: &[Value]) -> Result<Value, FuncError> {
    let (document, path) =
        arguments.split_first().ok_or(FuncError::Generic("exists needs a value".into()))?;
    let found = path.iter().try_fold(document, |inner, step| match (inner, step) {
        (Value::Map(fields) | Value::Object(fields), Value::String(name)) => fields.get(name),
        (Value::Array(items), Value::Number(place)) => items.get(usize::try_from(place.as_i64()?).ok()?),
        _ => None,
    });
    Ok(found.is_some().into())
}

/// Converts a document for the template engine. A missing field is an error in a `Value::Object`, but not in a `Value::Map`.
fn value(document: &Document, missing: MissingKeys) -> Value {
    match document {
        Document::Null => Value::Nil,
        Document::Text(text) => text.as_str().into(),
        Document::Number(number) => (*number).into(),
        Document::Bool(is_true) => (*is_true).into(),
        Document::List(items) => Value::Array(items.iter().map(|item| value(item, missing)).collect()),
        Document::Object(fields) => {
            let fields =
                fields.iter().map(|(name, field)| ((*name).to_owned(), value(field, missing))).collect();
            match missing {
                MissingKeys::Allowed => Value::Map(fields),
                MissingKeys::Refused => Value::Object(fields),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn templates_of_go_are_interpreted() {
        let document = Document::Object(vec![
            ("token", Document::text("abcdef")),
            ("images", Document::texts(["a", "b"])),
            ("left", Document::Number(3)),
        ]);
        let check = |text: &str, expected: &str| {
            assert_eq!(render(text, &document, MissingKeys::Allowed).as_deref(), Ok(expected), "{text}");
        };
        check(r#"{{.token}}{{"\n"}}"#, "abcdef\n");
        check("{{range $i, $e := .images}}{{$i}}={{$e}} {{end}}", "0=a 1=b ");
        check("{{if .description}}a{{else}}{{.left}}{{end}} {{.none.deeper}}", "3 <no value>");
        check(r#"{{exists . "images" 1}} {{exists . "images" 2}} {{base64decode "YQ=="}}"#, "true false a");
        check("{{.images}}", "[a b]");
        assert!(render("{{.none}}", &document, MissingKeys::Refused).is_err());
        assert!(check_fails("{{") && check_fails("{{foo}}"));
    }

    fn check_fails(text: &str) -> bool {
        check(text).is_err()
    }
}
