//! Tests which archives are accepted as bundles and which are rejected.
#![allow(clippy::disallowed_methods, reason = "files of the tests themselves")]

use std::fs;
use std::path::PathBuf;

use crate::frame::{self, DIGEST, END, MANIFEST};
use crate::{Bundle, BundleError, Content, Source, write};

/// Creates two input files in a new temporary directory.
fn contents(name: &str) -> Vec<Content> {
    let directory = std::env::temp_dir().join(format!("bundle-{name}-{}", std::process::id()));
    fs::create_dir_all(&directory).unwrap();
    let file = |path: &str, mode, text: &str| {
        let source: PathBuf = directory.join(path.replace('/', "_"));
        fs::write(&source, text).unwrap();
        Content { path: path.to_owned(), mode, source: source.into() }
    };
    vec![file("root/usr/bin/kubelet", 0o755, "a program"), file("images/pause.tar", 0o644, &"x".repeat(512))]
}

fn archive(name: &str) -> (Vec<u8>, String) {
    let mut bytes = Vec::new();
    let digest = write(&mut bytes, "v1.37.0", "amd64", &contents(name)).unwrap();
    (bytes, digest)
}

fn verify(bytes: &[u8]) -> Result<String, BundleError> {
    Bundle::open(bytes)?.verify().map(|verified| verified.digest)
}

fn next_file<'a>(bundle: &'a mut Bundle<&[u8]>) -> Option<(&'a crate::Entry, Vec<u8>)> {
    let mut content = Vec::new();
    Some((bundle.next_file(&mut content).unwrap()?, content))
}

#[test]
fn what_was_written_is_read_back_and_does_not_depend_on_the_directory() {
    let (bytes, digest) = archive("one");
    assert_eq!(archive("two"), (bytes.clone(), digest.clone()));
    let mut bundle = Bundle::open(bytes.as_slice()).unwrap();
    assert_eq!(
        (bundle.digest(), bundle.manifest().kubernetes_version.as_str()),
        (digest.as_str(), "v1.37.0")
    );
    let (entry, content) = next_file(&mut bundle).unwrap();
    assert_eq!((entry.path.as_str(), content.len()), ("images/pause.tar", 512));
    let (entry, content) = next_file(&mut bundle).unwrap();
    assert_eq!(
        (entry.path.as_str(), entry.mode, content.as_slice()),
        ("root/usr/bin/kubelet", 0o755, b"a program".as_slice())
    );
    assert!(next_file(&mut bundle).is_none());
}

#[test]
fn what_has_changed_since_it_was_verified_does_not_become_part_of_a_bundle() {
    let mut contents = contents("changed");
    let Source::File(path) = contents[0].source.clone() else { unreachable!("it is a file") };
    contents[1].source = Source::Text("x".repeat(512));
    let mut create = |sha256: String| {
        contents[0].source = Source::Verified { path: path.clone(), sha256 };
        write(&mut Vec::new(), "v1.37.0", "amd64", &contents)
    };
    assert_eq!(create(frame::digest(b"a program")).unwrap(), archive("unchanged").1);
    let refused = create(frame::digest(b"another program")).unwrap_err();
    assert!(matches!(refused, BundleError::Changed { path: found } if found == path));
}

#[test]
#[cfg(unix)]
fn a_pipe_takes_a_bundle_as_it_comes() {
    use std::io::Read;
    use std::os::fd::AsRawFd;

    let (mut reader, writer) = std::io::pipe().unwrap();
    let path = PathBuf::from(format!("/proc/self/fd/{}", writer.as_raw_fd()));
    let digest = crate::create(&path, "v1.37.0", "amd64", &contents("pipe")).unwrap();
    drop(writer);
    let mut bytes = Vec::new();
    reader.read_to_end(&mut bytes).unwrap();
    assert_eq!(verify(&bytes).unwrap(), digest);
}

#[test]
fn a_bundle_of_version_1_opens_whole() {
    const BUNDLE: &[u8] = include_bytes!("../../../tests/stored/v1/bundle/tiny.bundle");
    let mut bundle = Bundle::open(BUNDLE).unwrap();
    assert_eq!(bundle.digest(), "1ed1f01ec247f3c784336b39f6244276a946f3dd97b82bbbb941920db7917109");
    let manifest = bundle.manifest();
    assert_eq!((manifest.kubernetes_version.as_str(), manifest.architecture.as_str()), ("v1.37.0", "amd64"));
    let mut files = Vec::new();
    while let Some((entry, content)) = next_file(&mut bundle) {
        files.push((entry.path.clone(), entry.mode, String::from_utf8(content).unwrap()));
    }
    let expected = [
        ("images/registry.k8s.io/pause/3.10.2.tar", 0o644, "made up\n"),
        ("root/etc/crictl.yaml", 0o644, "runtime-endpoint: unix:///run/containerd/containerd.sock\n"),
        ("root/usr/bin/crictl", 0o755, "#!/bin/sh\n"),
        ("root/usr/bin/kubelet", 0o755, "#!/bin/sh\necho \"Kubernetes v1.37.0\"\n"),
    ];
    assert_eq!(files, expected.map(|(path, mode, content)| (path.to_owned(), mode, content.to_owned())));
}

#[test]
fn contents_are_found_without_reading_everything_before_them() {
    let (bytes, _) = archive("places");
    let verified = Bundle::open(bytes.as_slice()).unwrap().verify().unwrap();
    for (entry, place) in verified.files().unwrap() {
        let place = usize::try_from(place).unwrap();
        assert!(entry.is(&bytes[place..place + usize::try_from(entry.size).unwrap()]), "{}", entry.path);
    }
}

#[test]
fn other_programs_can_read_it() {
    let (bytes, _) = archive("tar");
    let mut archive = tar::Archive::new(bytes.as_slice());
    let paths: Vec<_> = archive
        .entries()
        .unwrap()
        .map(|entry| entry.unwrap().path().unwrap().display().to_string())
        .collect();
    assert_eq!(paths, ["manifest.json", "manifest.json.sha256", "images/pause.tar", "root/usr/bin/kubelet"]);
}

#[test]
fn every_changed_missing_or_further_byte_is_noticed() {
    let (bytes, _) = archive("bytes");
    for place in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[place] ^= 1;
        assert!(verify(&changed).is_err(), "byte {place}");
    }
    for length in (0..bytes.len()).step_by(97) {
        assert!(verify(&bytes[..length]).is_err(), "{length} bytes");
    }
    assert!(verify(&[bytes.as_slice(), &[0]].concat()).is_err());
}

/// Builds an archive from this manifest, its correct digest, and the blocks in `rest`.
fn forged(manifest: &str, rest: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let digest = format!("{}\n", frame::digest(manifest.as_bytes()));
    for (path, text) in [(MANIFEST, manifest), (DIGEST, &digest)] {
        bytes.extend(frame::header(path, 0o644, text.len() as u64).unwrap());
        bytes.extend(text.as_bytes());
        bytes.extend(vec![0; frame::padding(text.len() as u64)]);
    }
    rest.iter().for_each(|part| bytes.extend(*part));
    bytes
}

/// Returns a manifest with these entries, in the canonical format if it can be parsed.
fn manifest(files: &str) -> String {
    let text = format!(
        r#"{{"schema":"kubewright.dev/bundle/v1","kubernetesVersion":"v1.37.0","architecture":"amd64","files":[{files}]}}"#
    );
    let parsed: Option<crate::Manifest> = serde_json::from_str(&text).ok();
    parsed.map_or(text, |manifest| String::from_utf8(manifest.to_bytes().unwrap()).unwrap())
}

fn entry(path: &str, mode: u32, size: u64) -> String {
    let sha256 = frame::digest(b"");
    format!(r#"{{"path":{path:?},"mode":{mode},"size":{size},"sha256":"{sha256}"}}"#)
}

/// Returns a tar header of any entry type, such as a link or a device.
fn special(path: &str, kind: tar::EntryType, link: &str) -> Vec<u8> {
    let mut header = tar::Header::new_ustar();
    header.set_path(path).unwrap();
    header.set_entry_type(kind);
    if !link.is_empty() {
        header.set_link_name(link).unwrap();
    }
    header.set_mode(0o644);
    header.set_size(0);
    header.set_cksum();
    header.as_bytes().to_vec()
}

#[test]
fn hostile_archives_are_none() {
    use tar::EntryType as Kind;
    let refused = |name: &str, bytes: Vec<u8>| {
        let error = verify(&bytes).expect_err(name);
        assert!(!error.to_string().is_empty(), "{name}");
    };
    let plain = entry("root/a", 0o644, 0);
    let header = frame::header("root/a", 0o644, 0).unwrap();
    assert!(verify(&forged(&manifest(&plain), &[&header, &END])).is_ok(), "the forger works");

    // Entries that a manifest must not list.
    for path in [
        "../etc/passwd",
        "root/../../etc/passwd",
        "root/..",
        "/etc/passwd",
        "root//etc/passwd",
        "root/./a",
        "root/",
        "etc/a",
        "",
        "root/a\\nb",
        "root/a b",
        "root/\\u0000",
        "images",
        "rootkit/a",
        "root/a\\\\b",
    ] {
        let entry = format!(r#"{{"path":"{path}","mode":420,"size":0,"sha256":"{}"}}"#, frame::digest(b""));
        refused(path, forged(&manifest(&entry), &[&header, &END]));
    }
    let long = format!("root/{}", "a".repeat(100));
    refused("a long path", forged(&manifest(&entry(&long, 0o644, 0)), &[&END]));
    refused("a path twice", forged(&manifest(&format!("{plain},{plain}")), &[&header, &header, &END]));
    refused("setuid", forged(&manifest(&entry("root/a", 0o4755, 0)), &[&END]));
    refused("writable by all", forged(&manifest(&entry("root/a", 0o777, 0)), &[&END]));
    refused("larger than any file", forged(&manifest(&entry("root/a", 0o644, 1 << 40)), &[&END]));

    // Archive entries that differ from the file in the manifest.
    for (name, kind, link) in [
        ("a symbolic link", Kind::Symlink, "/etc/passwd"),
        ("a hard link", Kind::Link, "/etc/passwd"),
        ("a device", Kind::Block, ""),
        ("a terminal", Kind::Char, ""),
        ("a pipe", Kind::Fifo, ""),
        ("a directory", Kind::Directory, ""),
        ("a longer name", Kind::GNULongName, ""),
        ("a longer link", Kind::GNULongLink, ""),
        ("an extension", Kind::XHeader, ""),
        ("an extension for all", Kind::XGlobalHeader, ""),
        ("a file with holes", Kind::GNUSparse, ""),
    ] {
        refused(name, forged(&manifest(&plain), &[&special("root/a", kind, link), &END]));
    }
    refused("another file", forged(&manifest(&plain), &[&frame::header("root/b", 0o644, 0).unwrap(), &END]));
    refused("a further file", forged(&manifest(&plain), &[&header, &header, &END]));
    refused("a file that is missing", forged(&manifest(&plain), &[&END]));
    refused("a file that is larger than it says", forged(&manifest(&plain), &[&header, &[1; 512], &END]));

    // Invalid manifests.
    refused("another schema", forged(&manifest("").replace("v1\"", "v2\""), &[&END]));
    refused("another way of writing", forged(&manifest(&plain).replace("  ", " "), &[&header, &END]));
    refused(
        "an unknown field",
        forged(&manifest("").replace("\"files\"", "\"run\":\"sh\",\"files\""), &[&END]),
    );
    refused("deep nesting", forged(&"[".repeat(100_000), &[&END]));
    refused("an ordinary archive", [special("a", Kind::Regular, ""), END.to_vec()].concat());
    refused("a manifest without end", frame::header(MANIFEST, 0o644, 1 << 40).unwrap().to_vec());
}

#[test]
fn images_with_digests_get_paths_that_fit_and_differ() {
    let path =
        |last: u8| crate::image_path(&format!("registry.k8s.io/ingress-nginx/controller@sha256:{last:064}"));
    assert!(path(1).len() <= 100 && path(1) != path(2), "{}", path(1));
    assert_eq!(crate::image_path("registry.k8s.io/pause:3.10"), "images/registry.k8s.io/pause/3.10.tar");
}

#[test]
fn an_excerpt_is_the_bundle_that_its_files_alone_would_make() {
    let (bytes, _) = archive("whole");
    let whole = Bundle::open(bytes.as_slice()).unwrap().verify().unwrap();
    for kept in ["", "root/", "images/", "nothing"] {
        let excerpt = whole.excerpt(|entry| entry.path.starts_with(kept)).unwrap();
        let parts = excerpt.ranges.iter().map(|range| &bytes[range.start as usize..range.end as usize]);
        let found = [excerpt.head, Vec::from_iter(parts).concat()].concat();
        let (mut files, mut expected) = (contents("whole"), Vec::new());
        files.retain(|file| file.path.starts_with(kept));
        assert_eq!(excerpt.digest, write(&mut expected, "v1.37.0", "amd64", &files).unwrap());
        assert_eq!(found, expected, "{kept}");
    }
}
