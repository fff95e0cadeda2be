//! Downloads cope with the everyday behaviour of the real servers, and a lasting failure is reported with its cause.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "this is a test")]

mod stage;

use std::fs;
use std::io::Write as _;
use std::time::Duration;

use downloads::pinned::Pins;
use downloads::{DownloadError, fetch_program, find_image, newest_patch, proven_image, proven_program};
use flate2::Compression;
use flate2::write::GzEncoder;
use host::diagnostic::Diagnostic;
use serde_json::{Value, json};
use stage::server::{Body, Manner, Reply, Server, Site};
use stage::sigstore::Occasion;
use stage::site::{IMAGES, PROGRAMS, digest};
use stage::{CONFIG, KUBELET, Stage, alter, program};

const SIGNATURES: &str = "v2/registry.k8s.io/pause/manifests/sha256-";

#[test]
fn servers_may_be_busy_and_have_files_in_several_places() {
    let stage = Stage::set();
    busy(&stage);
    too_busy(&stage);
    strangers(&stage);
    signatures_elsewhere(&stage);
    layers_elsewhere(&stage);
    one_bad_signature(&stage);
    rejected_by_the_log(&stage);
    old_releases(&stage);
    old_images(&stage);
    old_news(&stage);
    expired_token(&stage);
}

/// A layer is requested once more, with a new token.
fn expired_token(stage: &Stage) {
    let challenge = ("WWW-Authenticate".into(), format!("Bearer realm=\"{}/token\"", stage.server.url));
    let refusal = Reply { headers: vec![challenge], ..Reply::status(401) };
    for (refusals, succeeds) in [(1, true), (2, false)] {
        let mut site = stage.site.clone();
        site.files.insert("token".into(), Reply::of(r#"{"token": "a"}"#));
        site.first.insert("v2/registry.k8s.io/pause/manifests/3.10".into(), [refusal.clone()].into());
        let layer = format!("v2/registry.k8s.io/pause/blobs/sha256:{}", digest(&program()));
        site.first.insert(layer, vec![refusal.clone(); refusals].into());
        stage.server.publish(site);
        assert_eq!(stage.pause(&stage.trust(), &stage.store(&format!("token-{refusals}"))).is_ok(), succeeds);
    }
}

/// Transient refusals and interruptions, for files of any size.
fn busy(stage: &Stage) {
    let mut site = stage.site.clone();
    site.move_signatures(&stage.server.elsewhere);
    site.be_busy();
    let program = format!("dl.k8s.io/{KUBELET}");
    site.first.insert(program, [Reply::later(429, 0), Reply::status(502)].into());
    let log = "rekor.example/api/v1/log/entries/retrieve".to_owned();
    site.first.insert(log, [Reply::later(503, 0)].into());
    let broken = Reply { manner: Manner::Breaking(1), ..Reply::of("broken") };
    site.first.insert("v2/registry.k8s.io/pause/manifests/3.10".into(), [broken].into());
    stage.server.publish(site);
    let store = stage.store("busy");
    assert!(stage.kubelet(&stage.trust(), &store).unwrap().proof.is_some());
    assert_eq!(stage.pauses().len(), 6, "digest, program twice, signature, certificate and log");
    assert!(stage.pause(&stage.trust(), &store).unwrap().proof.is_some());
    let asked = Duration::from_secs(1);
    let pauses = stage.pauses();
    assert_eq!(
        (pauses.len(), pauses.iter().max()),
        (2, Some(&asked)),
        "a server gets the pause that it asks for"
    );
}

/// A server that asks for too long a delay is not retried.
fn too_busy(stage: &Stage) {
    let mut site = stage.site.clone();
    alter(&mut site, "/kubelet.sha256", |reply| *reply = Reply::later(429, 3600));
    stage.server.publish(site);
    let refused = stage.kubelet(&stage.trust(), &stage.store("too busy")).unwrap_err();
    let refused = Diagnostic::of(&refused);
    assert_eq!((refused.code.0, stage.pauses()), ("download.interrupted", Vec::new()));
    assert!(refused.help.unwrap().contains("3600 s"));
}

/// A server that this machine does not trust is not retried.
fn strangers(stage: &Stage) {
    let (mut site, stranger) = (stage.site.clone(), Server::start(stage.site.clone()).unwrap());
    alter(&mut site, "/kubelet.sha256", |reply| *reply = Reply::redirect(&stranger.url));
    stage.server.publish(site);
    let refused = stage.kubelet(&stage.trust(), &stage.store("stranger")).unwrap_err();
    let refused = Diagnostic::of(&refused);
    assert!(refused.one_line().contains("x509: certificate signed by unknown authority"), "{refused:?}");
    assert!(refused.help.unwrap().contains("update-ca-certificates"));
    assert!(stage.pauses().is_empty());
}

/// One region of the registry has the signatures, and the others redirect to it.
fn signatures_elsewhere(stage: &Stage) {
    let mut site = stage.site.clone();
    site.move_signatures(&stage.server.elsewhere);
    stage.server.publish(site.clone());
    assert!(stage.pause(&stage.trust(), &stage.store("region")).unwrap().proof.is_some());
    // A registry may also redirect only for the signature manifest, and serve the blobs itself.
    for (path, reply) in stage.site.files.iter().filter(|(path, _)| path.contains("/blobs/")) {
        site.files.insert(path.clone(), reply.clone());
    }
    site.files.retain(|path, _| !path.starts_with("v2/region/") || path.ends_with(".sig"));
    stage.server.publish(site);
    assert!(stage.pause(&stage.trust(), &stage.store("list alone")).unwrap().proof.is_some());
}

fn layers_elsewhere(stage: &Stage) {
    let mut site = stage.site.clone();
    let layer = format!("/blobs/sha256:{}", digest(&program()));
    let content = stage.site.files[&format!("v2/registry.k8s.io/pause{layer}")].clone();
    site.files.insert("layers/one".into(), content);
    let place = format!("{}/layers/one?signature=1", stage.server.elsewhere);
    alter(&mut site, &layer, |reply| *reply = Reply::redirect(&place));
    stage.server.publish(site);
    assert!(stage.pause(&stage.trust(), &stage.store("another host")).is_ok());
}

/// An image can have several signatures, and one valid signature is enough.
fn one_bad_signature(stage: &Stage) {
    let mut site = stage.site.clone();
    let signatures = site.files.iter_mut().find(|(path, _)| path.starts_with(SIGNATURES)).unwrap().1;
    let Body::Bytes(text) = &signatures.body else { unreachable!("manifests are in memory") };
    let mut listed: Value = serde_json::from_slice(text).unwrap();
    let lost = json!({ "digest": format!("sha256:{}", digest(b"lost")) });
    listed["layers"].as_array_mut().unwrap().insert(0, lost.clone());
    signatures.body = Body::Bytes(listed.to_string().into_bytes());
    stage.server.publish(site.clone());
    assert!(stage.pause(&stage.trust(), &stage.store("two signatures")).unwrap().proof.is_some());
    alter(&mut site, ".sig", |reply| {
        reply.body = Body::Bytes(json!({ "layers": [lost] }).to_string().into_bytes())
    });
    stage.server.publish(site);
    let refused = stage.pause(&stage.trust(), &stage.store("lost signature")).unwrap_err();
    check(&refused, "its signature cannot be read");
}

fn rejected_by_the_log(stage: &Stage) {
    let mut site = stage.site.clone();
    site.files.insert("rekor.example/api/v1/log/entries/retrieve".into(), Reply::status(400));
    stage.server.publish(site);
    let refused = stage.kubelet(&stage.trust(), &stage.store("rejected")).unwrap_err();
    check(&refused, "rejects the signature");
}

/// A server may offer an old release, with all its signatures, under the name of a new one.
fn old_releases(stage: &Stage) {
    let mut site = stage.site.clone();
    let signature = stage.sigstore.sign(&program(), Occasion::of(PROGRAMS)).unwrap();
    for path in [KUBELET, "release/v1.37.4/bin/linux/amd64/kubelet"] {
        site.add_program(path, &program(), &signature);
    }
    let mut layer = GzEncoder::new(Vec::new(), Compression::fast());
    layer.write_all(&program()).unwrap();
    let path = stage.store("compressed");
    fs::write(&path, layer.finish().unwrap()).unwrap();
    for tag in ["v1.37.0", "v1.37.4"] {
        let occasion = Occasion::of(IMAGES);
        site.add_image("kube-proxy", tag, CONFIG, &path, &stage.sigstore, occasion).unwrap();
    }
    stage.server.publish(site);
    let (store, trust) = (stage.store("old"), stage.trust());
    let program = |version: &str, trust| {
        stage.fetch(async |source| fetch_program(source, trust, &store, "kubelet", (version, "amd64")).await)
    };
    check(&program("v1.37.4", Some(&trust)).unwrap_err(), "it is not Kubernetes v1.37.4");
    assert!(!store.join("dl.k8s.io/v1.37.4/amd64/kubelet").exists());
    let kubelet = program("v1.37.0", Some(&trust)).unwrap();
    assert!(program("v1.37.4", None).is_ok(), "whoever wants no proof believes the server");
    // A bundle may name another release as well.
    let (content, (evidence, _)) = (fs::read(&kubelet.file.path).unwrap(), kubelet.proof.unwrap());
    let proven = |version| proven_program(&trust, &evidence, &content, ("kubelet", version));
    assert!(proven("v1.37.0").is_ok());
    assert_eq!(proven("v1.37.4").unwrap_err().to_string(), "it is not Kubernetes v1.37.4");
    let image = |tag: &str| {
        let reference = format!("registry.k8s.io/kube-proxy:{tag}");
        let pins = Pins::default();
        stage.fetch(async |source| {
            find_image(source, Some(&trust), &pins, &store, &reference, "amd64").await?.download().await
        })
    };
    check(&image("v1.37.4").unwrap_err(), "it is not Kubernetes v1.37.4");
    let proxy = image("v1.37.0").unwrap();
    let (archive, (evidence, _)) = (fs::read(&proxy.archive.path).unwrap(), proxy.proof.unwrap());
    let proven = |version| proven_image(&trust, None, &evidence, (&proxy.reference, version), &archive);
    assert!(proven("v1.37.0").is_ok());
    assert_eq!(proven("v1.37.4").unwrap_err().to_string(), "it is not Kubernetes v1.37.4");
}

/// Neither the signature of the etcd image nor its programs reliably give its version. The pinned digest does.
fn old_images(stage: &Stage) {
    let (mut site, path) = (stage.site.clone(), stage.store("layer"));
    let mut add = |tag: &str, config: &[u8]| {
        site.add_image("etcd", tag, config, &path, &stage.sigstore, Occasion::of(IMAGES)).unwrap()
    };
    let old = add("3.6.5-0", b"{\"os\":\"linux\",\"created\":\"2025-09-19T00:00:00Z\"}");
    let new = add("3.6.8-0", CONFIG);
    let pinned = |sha256: &str| Pins::default().with(&format!("etcd 3.6.8-0 any {sha256}")).unwrap();
    let (pins, wrong) = (pinned(&new), pinned(&old));
    let (store, trust, etcd) = (stage.store("old images"), stage.trust(), "registry.k8s.io/etcd:3.6.8-0");
    let fetch = |trust, pins| {
        stage.fetch(async |source| {
            find_image(source, trust, pins, &store, etcd, "amd64").await?.download().await
        })
    };
    let image = |trust| fetch(trust, &pins);
    stage.server.publish(site.clone());
    assert!(image(Some(&trust)).is_ok());
    let manifests = "v2/registry.k8s.io/etcd/manifests";
    let reply = site.files[&format!("{manifests}/3.6.5-0")].clone();
    site.files.insert(format!("{manifests}/3.6.8-0"), reply);
    stage.server.publish(site);
    check(&image(Some(&trust)).unwrap_err(), "it is not etcd 3.6.8-0");
    assert!(image(None).is_ok(), "whoever wants no proof believes the server");
    // A bundle could be made from the old image.
    let old = fetch(Some(&trust), &wrong).unwrap();
    let (archive, (evidence, _)) = (fs::read(&old.archive.path).unwrap(), old.proof.unwrap());
    let proven = |pins| proven_image(&trust, pins, &evidence, (etcd, "v1.36.3"), &archive);
    assert!(proven(None).is_ok());
    assert_eq!(proven(Some(&pins)).unwrap_err().to_string(), "it is not etcd 3.6.8-0");
}

/// A server cannot choose the installed release by withholding newer ones.
fn old_news(stage: &Stage) {
    let newest = |named: &str| {
        let files =
            [("dl.k8s.io/release/stable-1.36.txt".to_owned(), Reply::of(format!("{named}\n")))].into();
        stage.server.publish(Site { files, ..Site::default() });
        stage.fetch(async |source| newest_patch(source, "1.36").await)
    };
    let known = "v1.36.3";
    for current in [known, "v1.36.99"] {
        assert_eq!(newest(current).unwrap(), current);
    }
    for old in ["v1.36.0", "v1.35.99"] {
        let refused = newest(old).unwrap_err();
        check(&refused, &format!("{old} is the newest release, but there is {known}"));
        assert!(Diagnostic::of(&refused).help.unwrap().ends_with(&format!("--kubernetes-version {old}")));
    }
}

#[track_caller]
fn check(error: &DownloadError, reason: &str) {
    let told = Diagnostic::of(error);
    assert!(told.one_line().contains(reason), "{}", told.one_line());
    assert_eq!(told.code.0, "download.refused");
}
