use host::Explain;
use kubeadm::testbed::fake_host::FakeHost;
use serde_json::json;

use super::*;

const MAP: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}";

/// Reads a cluster file with these entries, beside these files. Every URL has [`MAP`].
fn read(entries: &str, files: &[(&str, &str)]) -> Result<Vec<ManifestEntry>, String> {
    let mut machine = FakeHost::ready();
    files.iter().for_each(|(name, text)| _ = machine.file(&format!("/home/{name}"), *text));
    let text = format!(
        "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nhosts: [{{name: cp1, role: control-plane}}]\nmanifests: [{entries}]"
    );
    let path = Path::new("/home/cluster.yaml");
    let messages = |error: FleetError| {
        error.faults().into_iter().map(|fault| fault.message).collect::<Vec<_>>().join("\n")
    };
    let mut file = ClusterFile::parse(path, &text).map_err(messages)?;
    assert!(file.manifest_entries().is_none(), "unread entries would look empty");
    file.read_manifests(path, &machine, &|_| Ok(MAP.into())).map_err(messages)?;
    Ok(file.manifest_entries().unwrap().to_vec())
}

#[test]
fn a_directory_gives_its_manifests_in_the_order_of_need() {
    let files = [
        ("all/a.YAML", "{apiVersion: example.org/v1, kind: Pool, metadata: {name: a}}"),
        (
            "all/below/b.json",
            r#"{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "b", "uid": "1"}}"#,
        ),
        ("all/README.md", "text"),
        ("all/.hidden.yaml", "text"),
    ];
    let entries = read("{name: a, from: all}", &files).unwrap();
    let names: Vec<&Value> = entries[0].objects().iter().map(|object| &object["metadata"]).collect();
    assert_eq!(names, [&json!({ "name": "b" }), &json!({ "name": "a" })]);
}

#[test]
fn what_would_remove_or_apply_the_wrong_objects_is_refused() {
    let check = |entries: &str, text: &str, expected: &str| {
        let message = read(entries, &[("a.yaml", text)]).unwrap_err();
        assert!(message.contains(expected) && !message.contains("314159"), "{entries}: {message}");
    };
    check("{name: a, from: a.yaml}", "# emptied", "it has no objects");
    check("{name: a, from: b.yaml}", MAP, "there is no such file");
    check("{name: a, from: a.yaml}, {name: a, from: a.yaml}", MAP, "two entries have the name a");
    check("{name: a}", MAP, "needs either from or chart");
    check("{name: a, from: a.yaml, values: {}}", MAP, "only an entry with a chart");
    check("{name: a, from: 'https://example.org/a'}", MAP, "a URL needs the field sha256");
    check(
        &format!("{{name: a, from: 'https://example.org/a', sha256: {}}}", "a".repeat(64)),
        MAP,
        "its digest is",
    );
    check(
        "{name: a, chart: a, repository: 'https://example.org', version: '1.x.0'}",
        MAP,
        "needs an exact version",
    );
    check(
        "{name: a, from: a.yaml}",
        "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {pin: 314159}}",
        "put it in quotes",
    );
    assert!(read("{name: a, from: gone.yaml, state: absent}, {name: b, state: absent}", &[]).is_ok());
}

#[test]
fn a_charts_inputs_follow_its_files_and_merged_values() {
    let chart = |template: &str| {
        let files = [("chart/templates/a.yaml", template), ("values.yaml", "a: {b: 1, c: [1]}")];
        read("{name: a, chart: chart, valuesFiles: [values.yaml], values: {a: {c: [2], d: null}}}", &files)
            .unwrap()
            .remove(0)
            .chart
            .unwrap()
    };
    assert_eq!(chart("one").values.expose(), concat!(r#"{"a":{"b":1,"c":[2],"d":null}}"#, "\n"));
    assert_eq!(chart("one").inputs.expose(), chart("one").inputs.expose());
    assert_ne!(chart("one").inputs.expose(), chart("two").inputs.expose());
}

fn inputs(fields: &str, files: &[(&str, &str)]) -> String {
    read(&format!("{{name: a, {fields}}}"), files).unwrap().remove(0).chart.unwrap().inputs.expose().clone()
}

#[test]
fn inputs_are_those_that_existing_releases_have_stored() {
    let large = "x".repeat((2 << 20) + 5);
    let files = [
        ("chart/Chart.yaml", "name: a"),
        ("chart/large", &large),
        ("chart/.helmignore", "large"),
        ("a.tgz", "packed"),
    ];
    for (fields, expected) in [
        ("chart: chart", "6f67ec46b50b8a27e1e73c141ddd27e5a9fd4bc7e03f8201ee8c9ef0c09c758d {}"),
        ("chart: a.tgz", "715061174bd99feb06b08a66e3e77389f14344f63fbe95d1ac9345d5060d80f6 {}"),
        (
            "chart: shop, repository: 'https://example.org/', version: 1.0.0, values: {b: 1}",
            r#"--repo=https://example.org/ --version=1.0.0 -- shop {"b":1}"#,
        ),
        ("chart: 'oci://example.org/shop', version: 1.0.0", "--version=1.0.0 -- oci://example.org/shop {}"),
        (
            "chart: 'oci://example.org/shop', repository: '', version: 1.0.0",
            "--repo= --version=1.0.0 -- oci://example.org/shop {}",
        ),
    ] {
        assert_eq!(inputs(fields, &files), expected);
    }
}

#[test]
fn a_release_whose_values_helm_may_have_dropped_is_upgraded() {
    for (length, ending) in [(4095, "}"), (4096, "}\n"), (4097, "}"), (8192, "}\n")] {
        let text = "x".repeat(length - r#"{"a":""}"#.len());
        assert!(inputs(&format!("chart: a.tgz, values: {{a: {text}}}"), &[("a.tgz", "")]).ends_with(ending));
    }
}

#[test]
fn a_chart_in_a_registry_has_a_version_or_a_digest() {
    let whole = inputs("chart: 'oci://example.org/charts/shop', version: 1.0.0", &[]);
    assert_eq!(inputs("chart: shop, repository: 'oci://example.org/charts/', version: 1.0.0", &[]), whole);
    let pinned = format!("oci://example.org/shop@sha256:{}", "0a".repeat(32));
    assert_eq!(inputs(&format!("chart: '{pinned}'"), &[]), format!("-- {pinned} {{}}"));
    for (fields, expected) in [
        (format!("chart: '{pinned}', version: latest"), "needs an exact version"),
        (format!("chart: '{}'", pinned.replace("oci", "https")), "needs an exact version"),
        ("chart: shop, repository: 'oci://example.org'".into(), "needs an exact version"),
        (format!("chart: '{pinned}0'"), "a digest has 64"),
        (format!("chart: '{pinned}', repository: 'oci://example.org'"), "needs no repository"),
    ] {
        let message = read(&format!("{{name: a, {fields}}}"), &[]).unwrap_err();
        assert!(message.contains(expected), "{fields}: {message}");
    }
}
