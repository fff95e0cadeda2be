//! The mask, listed in `tests/differential/mask.toml`: the values that may differ between any two runs.

use std::path::Path;

use regex::{Captures, Regex};
use serde::Deserialize;
use serde_json::Value;

use super::case::{DataError, load};

/// Everything that is not compared.
#[derive(Debug)]
pub struct Mask {
    texts: Vec<(Regex, String)>,
    lists: Vec<Regex>,
    fields: Vec<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    text: Vec<Text>,
    list: Vec<List>,
    field: Vec<Field>,
}

/// The kubeadm release that the program is compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reference {
    /// The one that cases are written for.
    Newest,
    /// An earlier one.
    Older,
}

/// A text pattern and its replacement.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Text {
    #[serde(rename = "what")]
    _what: String,
    pattern: String,
    becomes: String,
    /// Applies only when kubeadm is older than the release that the cases are written for.
    #[serde(default)]
    older: bool,
}

/// A comma-separated list in a text whose order does not matter.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct List {
    #[serde(rename = "what")]
    _what: String,
    pattern: String,
}

/// A field of API objects that is not compared.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Field {
    #[serde(rename = "what")]
    _what: String,
    path: String,
}

impl Mask {
    pub fn load(path: &Path, reference: Reference) -> Result<Self, DataError> {
        let file: File = load(path)?;
        let compile = |pattern: &str| {
            Regex::new(pattern)
                .map_err(|error| DataError::Pattern { path: path.to_owned(), source: Box::new(error) })
        };
        let texts = file
            .text
            .into_iter()
            .filter(|text| !text.older || reference == Reference::Older)
            .map(|text| Ok((compile(&text.pattern)?, text.becomes)));
        let lists = file.list.iter().map(|list| compile(&list.pattern));
        let fields = file.field.iter().map(|field| field.path.split('.').map(str::to_owned).collect());
        Ok(Self {
            texts: texts.collect::<Result<_, DataError>>()?,
            lists: lists.collect::<Result<_, DataError>>()?,
            fields: fields.collect(),
        })
    }

    pub fn text(&self, text: &str) -> String {
        let masked = self.texts.iter().fold(text.to_owned(), |text, (pattern, becomes)| {
            pattern.replace_all(&text, becomes.as_str()).into_owned()
        });
        self.lists.iter().fold(masked, |text, list| list.replace_all(&text, sorted).into_owned())
    }

    /// Removes the masked fields from an object.
    pub fn object(&self, object: &mut Value) {
        for field in &self.fields {
            let Some((name, parents)) = field.split_last() else { continue };
            let parent = parents.iter().try_fold(&mut *object, |value, name| value.get_mut(name));
            if let Some(fields) = parent.and_then(Value::as_object_mut) {
                fields.remove(name);
            }
        }
    }
}

/// Sorts the entries of a comma-separated list.
fn sorted(list: &Captures<'_>) -> String {
    let mut entries: Vec<_> = list[0].split(',').collect();
    entries.sort_unstable();
    entries.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mask() -> Mask {
        Mask::load(&Path::new(env!("CARGO_MANIFEST_DIR")).join("differential/mask.toml"), Reference::Newest)
            .unwrap()
    }

    #[test]
    fn what_differs_between_runs_is_masked() {
        let check = |a: &str, b: &str| assert_eq!(mask().text(a), mask().text(b));
        check("serial number: 0a0b\n", "serial number: 77\n");
        check("until 2026-11-21T17:00:00Z", "until 2027-01-01T00:00:59Z");
        check("W1120 17:24:17.123456   12345 a.go:1] x", "W0101 00:00:00.000000       1 a.go:1] x");
        check("--token a1b2c3.0123456789abcdef", "--token zzzzzz.zzzzzzzzzzzzzzzz");
        check("kubelet-client-2026-11-20-19-18-13.pem", "kubelet-client-2027-01-01-00-00-00.pem");
        check("issuer: CN=w1-ca@1795204779 (301b)", "issuer: CN=w1-ca@1795204807 (301c)");
        check("https://10.213.0.11:6443", "https://10.213.17.11:6443");
        check("[fd4b:7770:213::b]:6443", "[fd4b:7770:213:1f::b]:6443");
        check(
            "--initial-cluster=a=https://10.0.0.1:2380,b=https://10.0.0.2:2380",
            "--initial-cluster=b=https://10.0.0.2:2380,a=https://10.0.0.1:2380",
        );
    }

    #[test]
    fn what_does_not_differ_between_runs_is_not_masked() {
        let check = |a: &str, b: &str| assert_ne!(mask().text(a), mask().text(b));
        check("valid for: 8760h5m\n", "valid for: 8759h5m\n");
        check("--cert-dir=/etc/kubernetes/pki", "--cert-dir=/etc/kubernetes");
        check("https://10.213.0.11:6443", "https://10.213.0.12:6443");
        check("[fd4b:7770:213::b]:6443", "[fd4b:7770:213::c]:6443");
        check("W1120 17:24:17.123456   12345 a.go:1] x", "W1120 17:24:17.123456   12345 a.go:2] x");
        check("--initial-cluster=a=https://10.0.0.1:2380", "--initial-cluster=b=https://10.0.0.1:2380");
        check("--service-account-issuer=a,b", "--service-account-issuer=b,a");
    }

    #[test]
    fn fields_are_left_out_of_objects() {
        let mut object =
            serde_json::json!({"metadata": {"resourceVersion": "1", "name": "a"}, "uid": "kept"});
        mask().object(&mut object);
        assert_eq!(object, serde_json::json!({"metadata": {"name": "a"}, "uid": "kept"}));
    }
}
