//! Runs every case in `testdata/patches.txt`, and tests the handling of patch files.

use super::*;
use crate::release::Release;

fn json(text: &str) -> Value {
    yaml::parse(text).unwrap().root.to_json()
}

#[test]
fn every_patch_does_what_it_does_in_the_reference() {
    let mut count = 0;
    for entry in include_str!("../testdata/patches.txt").split("\n\n").skip(1) {
        let lines: Vec<(&str, &str)> = entry.lines().filter_map(|line| line.split_once(": ")).collect();
        let [(kind, name), ("document", document), ("patch", patch), expected] = lines[..] else {
            panic!("{entry}");
        };
        let (mut document, patch) = (json(document), json(patch));
        let target = |type_name: &str| {
            PatchTarget::all(Release::newest()).find(|(target, _)| target.type_name() == type_name).unwrap().0
        };
        let result = match kind.split_once(' ') {
            Some((_, type_name)) => apply_one(target(type_name), PatchType::Strategic, &mut document, &patch),
            None if kind == "json" => apply_one(PatchTarget::Etcd, PatchType::Json, &mut document, &patch),
            None => apply_one(PatchTarget::Etcd, PatchType::Merge, &mut document, &patch),
        };
        let shown = match result {
            Ok(()) => ("result", document.to_string()),
            Err(reason) => ("error", Value::from(reason.to_string()).to_string()),
        };
        assert_eq!((shown.0, shown.1.as_str()), expected, "\n{kind}: {name}");
        count += 1;
    }
    assert!(count > 150);
}

#[test]
fn a_list_that_starts_with_null_is_refused() {
    let document = json("{metadata: {finalizers: [null, a]}}");
    let error = strategic::apply("Pod", &document, &json("{metadata: {finalizers: [b]}}")).unwrap_err();
    assert_eq!(error.to_string(), "list element types are not identical: [[<nil> a] [b]]");
}

fn file(path: &str, content: &str) -> PatchFile {
    PatchFile { path: path.into(), content: content.into() }
}

#[test]
fn files_apply_in_the_order_of_a_walk_through_the_directory() {
    let names = ["etcd2.yaml", "sub/etcd0.yaml", "etcd1.yaml", "etcd/etcd9.yaml", "etcd.yaml"];
    let files = names.map(|name| file(name, "a: 1\n")).into();
    let patches = Patches::parse("/p", files, Release::newest()).unwrap();
    assert_eq!(patches.report.found, ["etcd9.yaml", "etcd.yaml", "etcd1.yaml", "etcd2.yaml", "etcd0.yaml"]);
}

#[test]
fn a_directory_without_patches_changes_nothing() {
    let patches = Patches::parse("/p", Vec::new(), Release::newest()).unwrap();
    let patched = patches.apply(PatchTarget::Etcd, &json("{a: 1}")).unwrap();
    assert_eq!(patched, Patched { document: json("{a: 1}"), log: Vec::new() });
    assert_eq!(patches.report.log(), ["[patches] Reading patches from path \"/p\""]);
}

#[test]
fn a_file_that_cannot_be_read_is_named() {
    let check = |content: &[u8], expected: &str| {
        let file = PatchFile { path: "etcd.yaml".into(), content: content.into() };
        assert_eq!(Patches::parse("/p", vec![file], Release::newest()).unwrap_err().to_string(), expected);
    };
    check(
        b"# \xe4",
        "could not list patch files for path \"/p\": etcd.yaml:1: this line is not valid UTF-8; save the file as UTF-8",
    );
    check(
        b"a: 1\n--- b\n",
        "could not list patch files for path \"/p\": could not split patches for data:\na: 1\n--- b\n\n: invalid Yaml \
         document separator: b",
    );
    check(
        b"a: 1\n---\nb: [\n",
        "could not list patch files for path \"/p\": could not convert patch to JSON:\nb: [\n: yaml: line 1: did not \
         find expected node content",
    );
}

#[test]
fn a_patch_that_does_not_apply_is_shown() {
    let patches =
        Patches::parse("/p", vec![file("etcd+json.yaml", "- op: remove\n  path: /x\n")], Release::newest())
            .unwrap();
    assert_eq!(
        patches.apply(PatchTarget::Etcd, &json("{}")).unwrap_err().to_string(),
        "could not apply the following patch of type \"application/json-patch+json\" to target \"etcd\":\n\
         [{\"op\":\"remove\",\"path\":\"/x\"}]\n: error in remove for path: '/x': Unable to remove nonexistent key: x: \
         missing value"
    );
    assert_eq!(patches.apply(PatchTarget::KubeScheduler, &json("{}")).unwrap().document, json("{}"));
}

#[test]
fn a_patch_cannot_make_a_document_grow_without_end() {
    let check = |operation: &str, expected: &str| {
        let content = format!("{operation}\n").repeat(300);
        let patches =
            Patches::parse("/p", vec![file("etcd+json.yaml", &content)], Release::newest()).unwrap();
        let document = json(&format!("{{a: {{b: {}}}}}", "x".repeat(100)));
        let error = patches.apply(PatchTarget::Etcd, &document).unwrap_err();
        assert_eq!(error.reason.to_string(), expected);
    };
    check(
        "- {op: copy, from: /a, path: /a/a}",
        "error while adding value during copy: the copies have more than 3145728 values and characters",
    );
    check(
        "- {op: copy, from: /a, path: /b}\n- {op: replace, path: /a, value: {}}\n- {op: move, from: /b, path: /a/b}",
        "move operation does not apply: more than 255 levels at '/a/b'",
    );
}

/// Applies a patch with schema checks, as `kubewright` does, and returns the error message.
fn judged(name: &str, patch: &str) -> Result<(), String> {
    let target = if name.starts_with("kubelet") {
        PatchTarget::KubeletConfiguration
    } else {
        PatchTarget::KubeApiServer
    };
    let document = match target {
        PatchTarget::KubeletConfiguration => json("{maxPods: 110}"),
        _ => json("{spec: {containers: [{name: kube-apiserver, image: a}]}}"),
    };
    let patches = Patches::parse("/p/", vec![file(name, patch)], Release::newest()).unwrap();
    assert!(patches.apply(target, &document).is_ok(), "the reference applies {patch}");
    let applied = patches.judged_by(Release::newest()).apply(target, &document);
    applied.map(drop).map_err(|error| match *error.reason {
        ApplyReason::Misfit(misfit) => {
            let meant = misfit.fault.suggestion.as_ref().map(|meant| format!(" ({meant}?)"));
            format!("{misfit}{}", meant.unwrap_or_default())
        }
        other => other.to_string(),
    })
}

#[test]
fn a_patch_that_does_something_else_than_was_meant_is_named_with_its_place() {
    let check = |name: &str, patch: &str, expected: Result<(), &str>| {
        assert_eq!(judged(name, patch), expected.map_err(str::to_owned), "{patch}");
    };
    let container = "spec:\n  containers:\n  - name: ";
    check("kube-apiserver.yaml", &format!("{container}kube-apiserver\n    resources: {{}}\n"), Ok(()));
    check(
        "kube-apiserver.yaml",
        &format!("---\n\n{container}kube-apiserver\n    resource: {{}}\n"),
        Err("/p/kube-apiserver.yaml:6:5: spec.containers[0].resource: unknown field (resources?)"),
    );
    check(
        "kube-apiserver.yaml",
        &format!("{container}apiserver\n    resources: {{}}\n"),
        Err(
            "/p/kube-apiserver.yaml:3:5: spec.containers[0]: the Pod has no container \"apiserver\" to patch, and a \
             new container needs an image (kube-apiserver?)",
        ),
    );
    check("kube-apiserver.yaml", &format!("{container}sidecar\n    image: b\n"), Ok(()));
    check("kube-apiserver.yaml", "spec: {containers: [{name: kube-apiserver, $patch: delete}]}\n", Ok(()));
    check(
        "kube-apiserver+json.yaml",
        "- {op: add, path: /spec/hostNetworks, value: true}\n",
        Err("/p/kube-apiserver+json.yaml:1:1: spec.hostNetworks: unknown field (hostNetwork?)"),
    );
    check("kubeletconfiguration.yaml", "maxPods: 60\nsyncFrequency: 1m\n", Ok(()));
    check(
        "kubeletconfiguration.yaml",
        "syncFrequency: 1m\nmaxPods: '60'\n",
        Err(
            "/p/kubeletconfiguration.yaml:2:1: maxPods: wanted a whole number, found text; write it without quotes, and fill in \
             templates first",
        ),
    );
    check(
        "kubeletconfiguration+merge.json",
        "{\"maxPod\": 60}",
        Err("/p/kubeletconfiguration+merge.json:1:2: maxPod: unknown field (maxPods?)"),
    );
}
