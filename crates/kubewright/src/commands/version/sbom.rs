//! `version --sbom`: the packages that this program is made of, as a CycloneDX document.

use serde_json::{Value, json};

/// Name, version, SHA-256 and license of each package that is linked into a program for Linux. `cargo xtask docs` writes it.
const LINKED: &str = include_str!("linked.tsv");

/// The document, including its final newline.
pub fn document() -> String {
    let own = component("application", env!("CARGO_PKG_NAME"), env!("CARGO_PKG_VERSION"), "Apache-2.0");
    let mut document = json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": { "component": own },
        "components": LINKED.lines().filter_map(library).collect::<Vec<_>>(),
    });
    let serial_number = serial_number(&document.to_string());
    document["serialNumber"] = json!(serial_number);
    format!("{document:#}\n")
}

/// GitHub attests no SBOM without a serial number. The UUID (version 8) is derived from the content, so that releases stay
/// reproducible.
fn serial_number(content: &str) -> String {
    let hex = bundle::digest(content.as_bytes());
    format!("urn:uuid:{}-{}-8{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..32])
}

fn library(line: &str) -> Option<Value> {
    let [name, version, sha256, license] = line.split('\t').collect::<Vec<_>>()[..] else { return None };
    let mut library = component("library", name, version, license);
    library["hashes"] = json!([{ "alg": "SHA-256", "content": sha256 }]);
    Some(library)
}

fn component(kind: &str, name: &str, version: &str, license: &str) -> Value {
    let purl = format!("pkg:cargo/{name}@{version}");
    json!({
        "type": kind,
        "bom-ref": purl,
        "name": name,
        "version": version,
        "purl": purl,
        "licenses": [{ "expression": license }],
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_serial_number_is_a_uuid_of_the_content() {
        assert_eq!(serial_number("abc"), "urn:uuid:ba7816bf-8f01-8fea-8141-40de5dae2223");
        assert!(document().contains(r#""serialNumber": "urn:uuid:"#));
    }

    #[test]
    fn every_linked_package_is_listed_with_its_digest() {
        let document: Value = serde_json::from_str(&document()).unwrap();
        let components = document["components"].as_array().unwrap();
        assert_eq!(components.len(), LINKED.lines().count());
        let rustls = components.iter().find(|component| component["name"] == "rustls").unwrap();
        assert_eq!(rustls["hashes"][0]["content"].as_str().unwrap().len(), 64);
        assert!(rustls["purl"].as_str().unwrap().starts_with("pkg:cargo/rustls@0."));
        assert_eq!(document["metadata"]["component"]["name"], "kubewright");
    }
}
