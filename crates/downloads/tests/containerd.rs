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

/// A process can have only one stage, so this is one test.
#[test]
fn containerd_is_verified_by_its_provenance() {
    let stage = Stage::set();
    only_a_release_with_its_own_provenance_is_accepted(&stage);
    a_later_release_that_is_refused_gives_way_to_the_newest_that_verifies(&stage);
}

fn only_a_release_with_its_own_provenance_is_accepted(stage: &Stage) {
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
        (with_release(one.clone(), &stranger, "2.3.9", "v2.3.9"), "amd64", "containerd 2.3.9 was refused"),
        (one.clone(), "arm64", "there is no containerd for arm64"),
    ] {
        let refused = Diagnostic::of(&fetch(&site, &trust, newest, architecture).unwrap_err()).one_line();
        assert!(refused.contains(expected), "{expected}: {refused}");
    }
}

fn a_later_release_that_is_refused_gives_way_to_the_newest_that_verifies(stage: &Stage) {
    let stranger = Sigstore::new().unwrap();
    // The signers are those of 2.3.9, 2.3.10 and so on.
    let fetch = |signers: &[&Sigstore], trust: &Trust, choice| {
        let site = (FIRST.patch..).zip(signers).fold(Site::default(), |site, (patch, signer)| {
            with_release(site, signer, &format!("2.3.{patch}"), &format!("v2.3.{patch}"))
        });
        stage.server.publish(site);
        let store = tempfile::tempdir().unwrap();
        let fetched =
            stage.fetch(async |source| fetch_containerd(source, trust, store.path(), choice, "amd64").await);
        let fetched = fetched.map_err(|error| Diagnostic::of(&error).one_line())?;
        let content = std::fs::read_to_string(&fetched.programs[0].path).unwrap();
        assert_eq!(content, fetched.version.to_string());
        assert_eq!(std::fs::read_dir(store.path().join("containerd")).unwrap().count(), 1);
        Ok::<_, String>((content, fetched.refusal_of_newest.map(|error| Diagnostic::of(&error))))
    };
    let (known, trust, newest) = (&stage.sigstore, stage.trust(), ContainerdChoice::AtLeast(FIRST));

    let (version, refusal) = fetch(&[known, known, &stranger, &stranger], &trust, newest).unwrap();
    let refusal = refusal.unwrap();
    assert_eq!(version, "2.3.10");
    assert!(refusal.one_line().contains("containerd 2.3.12 was refused"), "{}", refusal.one_line());
    assert!(refusal.help.unwrap().contains("--trusted-root"));

    // The advice works, although the earlier releases have another key.
    let current = Trust::from_json(&stranger.trusted_root(None).to_string()).unwrap();
    assert!(
        matches!(fetch(&[known, &stranger], &current, newest), Ok((version, None)) if version == "2.3.10")
    );
    assert!(
        matches!(fetch(&[known, &stranger, known], &trust, newest), Ok((version, None)) if version == "2.3.11")
    );

    // A named release is never exchanged, and no release below the least one is taken.
    let second = ContainerdVersion { patch: 10, ..FIRST };
    for (signers, choice) in [
        ([known, &stranger, known], ContainerdChoice::Exactly(second)),
        ([known, &stranger, &stranger], ContainerdChoice::AtLeast(second)),
    ] {
        let refused = fetch(&signers, &trust, choice).unwrap_err();
        assert!(refused.contains("containerd 2.3.10 was refused"), "{refused}");
    }
}
