//! Compares how files are read with the real kubectl and the real Helm. `cargo xtask test --only differential` provides both.
//!
//! Both sides must reject a file, or get the same from it. No API server takes part.

#![allow(clippy::disallowed_methods, reason = "the tools are run on files made for them")]

mod cases;
mod generator;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kubeadm::testbed::fake_host::FakeHost;
use serde_json::Value;
use tempfile::TempDir;

use super::{ManifestSource, values};
use crate::file::named_file::NamedFile;
use cases::{Difference, Reading};
use generator::Generator;

/// The number of generated inputs for each tool, unless the variable `KUBEWRIGHT_TEST_SEEDS` names another.
const SEEDS: u64 = 50;

/// What a reader has got from an input, or why it has rejected it.
type Outcome = Result<Value, String>;

/// A program, and a directory for its files.
struct Tool {
    program: PathBuf,
    directory: TempDir,
}

impl Tool {
    fn named_by(variable: &str) -> Self {
        let program =
            std::env::var_os(variable).unwrap_or_else(|| panic!("{variable} must name the program"));
        Self { program: program.into(), directory: tempfile::tempdir().unwrap() }
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    fn run(&self, arguments: &str) -> Result<String, String> {
        let mut command = Command::new(&self.program);
        command.args(arguments.split(' ')).current_dir(&self.directory).env_clear();
        let output = command.env("HOME", self.directory.path()).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }
}

fn generators() -> impl Iterator<Item = Generator> {
    let count = std::env::var("KUBEWRIGHT_TEST_SEEDS").map_or(SEEDS, |count| count.parse().unwrap());
    (0..count).map(Generator::new)
}

/// The objects that kubectl reads from a file, and those that an entry has.
fn read_objects(kubectl: &Tool, content: &[u8]) -> [Outcome; 2] {
    let sorted = |mut objects: Vec<Value>| {
        objects.sort_by_key(|object| object["metadata"]["name"].to_string());
        Value::from(objects)
    };
    kubectl.write("input.yaml", content);
    // An empty patch prints the objects as the reader that `kubectl apply` uses has got them.
    let theirs = kubectl
        .run("patch --local --filename=input.yaml --type=merge --patch={} --output=json")
        .map(|printed| {
            sorted(serde_json::Deserializer::from_str(&printed).into_iter().map(Result::unwrap).collect())
        });
    let mut machine = FakeHost::ready();
    machine.file("/home/input.yaml", content);
    let mut source = ManifestSource::from("input.yaml".to_owned());
    let read = source.read(Path::new("/home/cluster.yaml"), &machine, (&|url| Err(url.into()), None));
    [theirs, read.map(|()| sorted(source.objects().to_vec())).map_err(|faults| format!("{faults:?}"))]
}

/// The values that a chart gets from files that Helm reads itself, and from the same files in an entry.
fn read_values(helm: &Tool, contents: &[&[u8]]) -> [Outcome; 2] {
    let rendered = |files: &[String]| {
        let printed = helm.run(&format!("template release ./chart --values={}", files.join(",")))?;
        let encoded = printed.lines().find_map(|line| line.strip_prefix("values: ")).unwrap();
        Ok(serde_json::from_slice(&BASE64_STANDARD.decode(encoded).unwrap()).unwrap())
    };
    let mut machine = FakeHost::ready();
    let names: Vec<String> = (0..contents.len()).map(|number| format!("{number}.yaml")).collect();
    for (name, content) in names.iter().zip(contents) {
        helm.write(name, content);
        machine.file(&format!("/home/{name}"), *content);
    }
    let mut files: Vec<NamedFile> = names.iter().map(|name| PathBuf::from(name).into()).collect();
    let read = values::read(&mut files, Path::new("/home/cluster.yaml"), &machine);
    let ours = read.map_err(|faults| format!("{faults:?}")).map(|merged| {
        helm.write("merged.json", values::render(&merged) + "\n");
        rendered(&["merged.json".into()]).unwrap_or_else(|error: String| error.into())
    });
    [rendered(&names), ours]
}

fn reading([theirs, ours]: &[Outcome; 2]) -> Reading {
    match (theirs, ours) {
        (Ok(theirs), Ok(ours)) if theirs == ours => Reading::Same,
        (Ok(_), Ok(_)) => Reading::Different,
        (Ok(_), Err(_)) => Reading::OnlyTheirs,
        (Err(_), Ok(_)) => Reading::OnlyOurs,
        (Err(_), Err(_)) => Reading::Rejected,
    }
}

/// The inputs of one tool, by what is expected of them.
struct Inputs {
    accepted: Vec<Vec<u8>>,
    rejected: Vec<Vec<u8>>,
    differences: &'static [Difference],
}

fn compare(inputs: Inputs, read: impl Fn(&[u8]) -> [Outcome; 2]) {
    let accepted = inputs.accepted.iter().map(|input| (input.clone(), Reading::Same, ""));
    let rejected = inputs.rejected.iter().map(|input| (input.clone(), Reading::Rejected, ""));
    let different = inputs.differences.iter().map(|it| (cases::expanded(it.input), it.reading, it.reason));
    let mut surprises = Vec::new();
    for (input, expected, reason) in accepted.chain(rejected).chain(different) {
        let outcomes = read(&input);
        if reading(&outcomes) != expected {
            let [theirs, ours] =
                outcomes.map(|outcome| outcome.map_or_else(|error| error, |value| value.to_string()));
            let input = input.escape_ascii();
            surprises.push(format!(
                "{input}\n  expected: {expected:?} {reason}\n  theirs: {theirs}\n  ours:   {ours}"
            ));
        }
    }
    assert!(surprises.is_empty(), "{}", surprises.join("\n\n"));
}

fn all_expanded(inputs: &[&[u8]]) -> Vec<Vec<u8>> {
    inputs.iter().map(|input| cases::expanded(input)).collect()
}

#[test]
#[ignore = "needs kubectl"]
fn objects_are_read_as_kubectl_reads_them() {
    let kubectl = Tool::named_by("KUBEWRIGHT_TEST_KUBECTL");
    let as_object = |body: &&[u8]| cases::expanded(&[b"HEAD", *body].concat());
    let mut accepted = all_expanded(cases::OBJECTS);
    accepted.extend(cases::BODIES.iter().map(as_object));
    accepted.extend(cases::in_utf_16(&cases::expanded("HEADtext: \u{1f40b}\r\n".as_bytes())));
    accepted.extend(generators().map(|mut generator| generator.manifest().into()));
    let mut rejected = all_expanded(cases::REJECTED_OBJECTS);
    rejected.extend(cases::REJECTED_BODIES.iter().map(as_object));
    let inputs = Inputs { accepted, rejected, differences: cases::DIFFERENCES_FROM_KUBECTL };
    compare(inputs, |input| read_objects(&kubectl, input));
}

#[test]
#[ignore = "needs Helm"]
fn values_are_read_as_helm_reads_them() {
    let helm = Tool::named_by("KUBEWRIGHT_TEST_HELM");
    helm.write("chart/Chart.yaml", "{apiVersion: v2, name: chart, version: 1.0.0}");
    helm.write("chart/values.yaml", "{a: {default: 1, b: 1}, b: [1], c: text}");
    helm.write("chart/templates/values.yaml", "values: {{ toJson .Values | b64enc }}\n");
    let mut accepted = all_expanded(&[cases::VALUES, cases::BODIES].concat());
    accepted.extend(generators().map(|mut generator| generator.values().into()));
    let rejected = all_expanded(&[cases::REJECTED_VALUES, cases::REJECTED_BODIES].concat());
    let inputs = Inputs { accepted, rejected, differences: cases::DIFFERENCES_FROM_HELM };
    compare(inputs, |input| {
        read_values(&helm, &Vec::from_iter(input.split(|byte| *byte == cases::NEXT_FILE)))
    });
}
