//! containerd is accepted only with the provenance that its release workflow has signed for that tag.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "this is a test")]

mod stage;

use downloads::{ContainerdChoice, DownloadError, Trust, fetch_containerd};
use flate2::Compression;
use flate2::write::GzEncoder;
use host::Diagnostic;
use stage::server::{Reply, Site};
use stage::sigstore::Sigstore;
use stage::{Stage, alter};
use upstream::containerd::ContainerdVersion;
use upstream::node_files::CONTAINERD_PROGRAMS;

const FIRST: ContainerdVersion = ContainerdVersion::new(2, 3, 9);

/// An archive whose programs contain this text.
fn archive(text: &str) -> Vec<u8> {
    let mut builder = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    for name in CONTAINERD_PROGRAMS {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        builder.append_data(&mut header, format!("bin/{name}"), text.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap().finish().unwrap()
}

/// Adds a release whose provenance is signed for `tag`.
fn with_release(mut site: Site, sigstore: &Sigstore, version: &str, tag: &str) -> Site {
    let url = upstream::pins::url("containerd", version, "amd64").unwrap();
    let path = url.trim_start_matches("https://");
    site.add_provenance(path, &archive(version), sigstore, tag).unwrap();
    site.files.insert(path.into(), Reply::of(archive(version)));
    site
}

#[test]
fn only_a_release_with_its_own_provenance_is_accepted() {
    let stage = Stage::set();
    let fetch = |site: &Site, trust: &Trust, choice, architecture: &str| {
        stage.server.publish(site.clone());
        let store = tempfile::tempdir().unwrap();
        let fetched = stage
            .fetch(async |source| fetch_containerd(source, trust, store.path(), choice, architecture).await);
        let unpacked = store.path().join("containerd/2.3.9/amd64/programs");
        assert!(fetched.is_ok() || !unpacked.exists());
        fetched.map(|it| (it.version.to_string(), std::fs::read_to_string(&it.programs[0].path).unwrap()))
    };
    let (trust, newest) = (stage.trust(), ContainerdChoice::AtLeast(FIRST));
    let one = with_release(Site::default(), &stage.sigstore, "2.3.9", "v2.3.9");
    let two = with_release(one.clone(), &stage.sigstore, "2.3.10", "v2.3.10");
    assert_eq!(fetch(&two, &trust, newest, "amd64").unwrap(), ("2.3.10".into(), "2.3.10".into()));
    assert_eq!(fetch(&two, &trust, ContainerdChoice::Exactly(FIRST), "amd64").unwrap().1, "2.3.9");

    let missing = fetch(&Site::default(), &trust, newest, "amd64").unwrap_err();
    assert!(matches!(missing, DownloadError::NoProvenance { version: FIRST, .. }), "{missing:?}");
    let altered = |end: &str, reply: Reply| {
        let mut site = one.clone();
        alter(&mut site, end, |found| *found = reply.clone());
        site
    };
    let stranger = Sigstore::new().unwrap();
    for (site, architecture, expected) in [
        (altered(".tar.gz", Reply::of(archive("other"))), "amd64", "its SHA-256 is"),
        (altered(".jsonl", Reply::of("<html>")), "amd64", "its signature cannot be read"),
        (altered(".jsonl", Reply::of("")), "amd64", "it is not signed"),
        (with_release(one.clone(), &stage.sigstore, "2.3.9", "v2.3.4"), "amd64", "@refs/tags/v2.3.4, not by"),
        (with_release(one.clone(), &stranger, "2.3.10", "v2.3.10"), "amd64", "containerd 2.3.10 was refused"),
        (one.clone(), "arm64", "there is no containerd for arm64"),
    ] {
        let refused = Diagnostic::of(&fetch(&site, &trust, newest, architecture).unwrap_err()).one_line();
        assert!(refused.contains(expected), "{expected}: {refused}");
    }
}
