use kubeadm::testbed::fake_host::FakeHost;
use serde_json::json;

use super::*;
use crate::file::ClusterFile;
use crate::file::manifests::values;

const MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";

fn machine_with(files: &[&str]) -> FakeHost {
    let mut machine = FakeHost::ready();
    for (number, text) in files.iter().enumerate() {
        machine.file(&format!("/home/all/{number}.yaml"), *text);
    }
    machine
}

fn first_message(mut faults: Vec<Fault>) -> String {
    user_file::as_warning(faults.remove(0))
}

/// Reads a directory with these files.
fn read(files: &[&str]) -> Result<Vec<Value>, String> {
    let mut source = ManifestSource::from("all".to_owned());
    let read =
        source.read(Path::new("/home/cluster.yaml"), &machine_with(files), (&|url| Err(url.into()), None));
    read.map(|()| source.objects().to_vec()).map_err(first_message)
}

fn read_values(files: &[&str]) -> Result<Value, String> {
    let mut names =
        Vec::from_iter((0..files.len()).map(|number| PathBuf::from(format!("all/{number}.yaml")).into()));
    values::read(&mut names, Path::new("/home/cluster.yaml"), &machine_with(files)).map_err(first_message)
}

/// A text that a comment fills up to this size.
fn padded(text: &str, bytes: usize) -> String {
    text.to_owned() + &"#".repeat(bytes - text.len())
}

#[test]
fn a_key_overrides_a_merged_one_in_manifests_values_and_the_cluster_file() {
    let sizes = "small: &size {cpu: '1', disk: ssd}\nlarge: {<<: *size, cpu: '8'}\n";
    let expected = json!({"cpu": "8", "disk": "ssd"});
    assert_eq!(read(&[&format!("{MAP}{sizes}")]).unwrap()[0]["large"], expected);
    assert_eq!(read_values(&[sizes]).unwrap()["large"], expected);
    let cluster_file = |values: &str| {
        let text = format!(
            "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\nhosts: [{{name: cp1, role: control-plane}}]\n\
             manifests: [{{name: a, chart: a, values: {{{}}}}}]",
            values.replace('\n', ", ")
        );
        ClusterFile::parse(Path::new("cluster.yaml"), &text)
            .map(|file| file.manifests.unwrap().entries.remove(0))
    };
    assert_eq!(cluster_file(sizes).unwrap().values.unwrap()["large"], expected);
    assert!(cluster_file("a: 1\na: 2\n").is_err());
}

#[test]
fn all_json_objects_of_a_file_are_read() {
    let object = |name: &str| json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}});
    let objects = ["web", "cache", "queue"].map(object);
    assert_eq!(read(&[&objects.each_ref().map(|it| format!("{it:#}\n")).concat()]).unwrap(), objects);
}

#[test]
fn the_documents_of_a_values_file_are_merged_before_the_files() {
    assert_eq!(
        read_values(&["a: {b: 1}", "a: null\n---\na: {c: 2}"]).unwrap(),
        json!({"a": {"b": 1, "c": 2}})
    );
}

#[test]
fn an_entry_has_at_most_24_mib() {
    let large = format!("---\n{MAP}data: {{text: {}}}\n", "x".repeat(1_000_000)).repeat(25);
    let largest = padded(&large, 24 << 20);
    assert_eq!(read(&[&largest]).unwrap().len(), 25);
    assert_eq!(read(&[&format!("{largest}#")]).unwrap_err(), "/home/all/0.yaml: it is larger than 24 MiB");
    assert_eq!(
        read(&[MAP, &largest]).unwrap_err(),
        "/home/all/1.yaml: with this file, the entry has more than 24 MiB; split it into several entries"
    );
}

#[test]
fn the_values_files_of_an_entry_have_at_most_24_mib() {
    let largest = padded("a: 1\n", 24 << 20);
    assert_eq!(read_values(&[&largest]).unwrap(), json!({"a": 1}));
    assert_eq!(
        read_values(&[&format!("{largest}#")]).unwrap_err(),
        "/home/all/0.yaml: it is larger than 24 MiB"
    );
    assert!(read_values(&["#", &largest]).unwrap_err().contains("the entry has more than 24 MiB"));
}

#[test]
fn the_digest_of_a_download_is_that_of_its_bytes() {
    let content = ["\u{feff}".as_bytes(), MAP.as_bytes()].concat();
    let digest = hex::encode(Sha256::digest(&content));
    let mut source = ManifestSource::from("https://example.org/a".to_owned());
    source
        .read(Path::new("cluster.yaml"), &FakeHost::ready(), (&|_| Ok(content.clone()), Some(&digest)))
        .unwrap();
    assert_eq!(source.objects().len(), 1);
}

#[test]
fn an_object_has_at_most_100_levels() {
    let nested =
        |levels: usize| read(&[&format!("{MAP}a: {}{}", "[".repeat(levels - 1), "]".repeat(levels - 1))]);
    assert!(nested(100).is_ok());
    assert!(
        nested(101).unwrap_err().ends_with("ConfigMap a: its values are nested more than 100 levels deep")
    );
}
