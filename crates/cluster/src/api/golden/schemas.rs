//! Checks that printed and accepted documents satisfy the JSON Schema of their kind.

use regex::Regex;
use serde_json::Value as Json;

use super::{Case, parse_cases};
use crate::api::System;
use crate::api::component::{kube_proxy, kubelet};
use crate::api::{json_schemas, print};
use crate::release::Release;

/// A validator for the JSON Schema keywords that our schemas use.
fn violations(value: &Json, schema: &Json, path: &str, found: &mut Vec<String>) {
    let types = match &schema["type"] {
        Json::Array(types) => types.as_slice(),
        single => std::slice::from_ref(single),
    };
    let is = |name: &str| match name {
        "null" => value.is_null(),
        "boolean" => value.is_boolean(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "array" => value.is_array(),
        "object" => value.is_object(),
        other => panic!("unknown type {other}"),
    };
    let mut refuse = |why: &str| found.push(format!("{path}: {why}"));
    if let Some(only) = schema.get("const") {
        if only != value {
            refuse("another constant");
        }
        return;
    }
    if !types.iter().filter_map(Json::as_str).any(is) {
        return refuse(&format!("{value} is none of {types:?}"));
    }
    if let (Some(pattern), Some(text)) = (schema["pattern"].as_str(), value.as_str())
        && !Regex::new(pattern).unwrap().is_match(text)
    {
        refuse(&format!("{text} does not match"));
    }
    let limit = |name: &str| schema[name].as_i64();
    if let (Some(least), Some(most), Some(number)) = (limit("minimum"), limit("maximum"), value.as_i64())
        && !(least..=most).contains(&number)
    {
        refuse(&format!("{number} is out of range"));
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        violations(item, &schema["items"], &format!("{path}[{index}]"), found);
    }
    for (key, item) in value.as_object().into_iter().flatten() {
        let path = format!("{path}.{key}");
        match (schema["properties"].get(key), &schema["additionalProperties"]) {
            (Some(schema), _) | (None, schema @ Json::Object(_)) => violations(item, schema, &path, found),
            (None, _) => found.push(format!("{path}: unknown")),
        }
    }
}

#[track_caller]
fn check(name: &str, text: &str) {
    let schemas = json_schemas(Release::newest());
    for document in yaml::parse_documents(text).unwrap() {
        let document = document.root.to_json();
        let (kind, schema) =
            schemas.iter().find(|(kind, _)| document["kind"] == *kind).unwrap_or_else(|| panic!("{name}"));
        let mut found = Vec::new();
        violations(&document, schema, kind, &mut found);
        assert_eq!(found, Vec::<String>::new(), "{name}");
    }
}

#[test]
fn printed_defaults_satisfy_the_schemas() {
    check(
        "init",
        &print::init_defaults(
            Release::newest(),
            &[&kubelet::COMPONENT, &kube_proxy::COMPONENT],
            System::Linux,
            crate::api::PublishedSecrets::LeftOut,
        ),
    );
    check("join", &print::join_defaults("node", System::Linux, crate::api::PublishedSecrets::Used).unwrap());
    check("reset", &print::reset_defaults(System::Linux).unwrap());
    check("upgrade", &print::upgrade_defaults().unwrap());
}

#[test]
fn accepted_configurations_satisfy_the_schemas() {
    let files = [
        include_str!("../testdata/init.cases"),
        include_str!("../testdata/cluster.cases"),
        include_str!("../testdata/node.cases"),
        include_str!("../testdata/examples-v1beta4.cases"),
    ];
    let is_strict = |case: &Case<'_>| case.success && matches!(case.command[0], "migrate" | "validate");
    let cases = files.into_iter().flat_map(|text| parse_cases(text, Release::newest())).filter(is_strict);
    let mut count = 0;
    for case in cases {
        check(case.name, &case.input);
        count += 1;
    }
    assert!(count >= 40, "{count} cases");
}
