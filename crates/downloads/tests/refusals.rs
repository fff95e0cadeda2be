//! Correctly published files are accepted. Everything else is refused with its reason, and nothing of it is cached.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "this is a test")]

mod stage;

use std::fs;
use std::path::{Path, PathBuf};

use downloads::pinned::{self, Pins};
use downloads::{DownloadError, Trust, proven_image, proven_program};
use host::diagnostic::Diagnostic;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use stage::server::{self, Manner, Reply, Site};
use stage::sigstore::{Occasion, Sigstore};
use stage::site::{IMAGES, PROGRAMS, attached, digest, payload};
use stage::{CONFIG, KUBELET, PAUSE, Stage, alter, program};

const UNKNOWN_KEY: &str = "a key that Kubewright does not know";

/// Files that are complete.
fn kept(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().map(|entry| entry.unwrap().path());
    let files = entries.flat_map(|path| if path.is_dir() { kept(&path) } else { vec![path] });
    files.filter(|path| path.extension().is_none_or(|extension| extension != "partial")).collect()
}

fn flip(reply: &mut Reply) {
    let mut bytes = match &reply.body {
        server::Body::Bytes(bytes) => bytes.clone(),
        server::Body::File(path) => fs::read(path).unwrap(),
    };
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    reply.body = server::Body::Bytes(bytes);
}

/// A site whose kubelet was signed by another identity or at another time.
fn signed(stage: &Stage, occasion: Occasion<'_>) -> Site {
    let mut site = stage.site.clone();
    site.add_program(KUBELET, &program(), &stage.sigstore.sign(&program(), occasion).unwrap());
    site
}

#[test]
fn downloads_are_proven_or_refused() {
    let stage = Stage::set();
    good(&stage);
    let (sites, mut refused) = (bad_programs(&stage), 0);
    for (number, (name, site, reason)) in sites.into_iter().enumerate() {
        stage.server.publish(site);
        let store = stage.store(&format!("program-{number}"));
        check(name, reason, stage.kubelet(&stage.trust(), &store).unwrap_err(), &store);
        refused += 1;
    }
    for (number, (name, site, reason)) in bad_images(&stage).into_iter().enumerate() {
        stage.server.publish(site);
        let store = stage.store(&format!("image-{number}"));
        let error = stage.pause(&stage.trust(), &store).unwrap_err();
        check(name, reason, error, &store.join("registry.k8s.io"));
        refused += 1;
    }
    stage.server.publish(stage.site.clone());
    for (name, root, reason) in bad_roots(&stage) {
        let store = stage.store(name);
        let trust = Trust::from_json(&root.to_string()).unwrap();
        check(name, reason, stage.kubelet(&trust, &store).unwrap_err(), &store);
        refused += 1;
    }
    let runc = "github.com/opencontainers/runc/releases/download/v1.5.4/runc.amd64";
    let files = [(runc.to_owned(), Reply::of("something else"))].into();
    stage.server.publish(Site { files, ..Site::default() });
    let store = stage.store("pinned");
    let fetched = stage
        .fetch(async |source| pinned::fetch(source, &store, &pinned::RUNC, &Pins::default(), "amd64").await);
    check("another runc", "its SHA-256 is", fetched.unwrap_err(), &store);
    assert!(refused >= 40, "{refused}");
}

#[track_caller]
fn check(name: &str, reason: &str, error: DownloadError, store: &Path) {
    let told = Diagnostic::of(&error).one_line();
    assert!(told.contains(reason), "{name}: {told}");
    assert_eq!(kept(store), [] as [PathBuf; 0], "{name}");
}

/// A valid download is accepted, can be verified again offline, and is resumed after an interruption.
fn good(stage: &Stage) {
    let (store, trust) = (stage.store("good"), stage.trust());
    let kubelet = stage.kubelet(&trust, &store).unwrap();
    assert_eq!(fs::read(&kubelet.file.path).unwrap(), program());
    let pause = stage.pause(&trust, &store).unwrap();
    let (evidence, signed) = pause.proof.unwrap();
    let archive = fs::read(&pause.archive.path).unwrap();
    let proven = |reference: &str| proven_image(&trust, None, &evidence, (reference, "v1.37.0"), &archive);
    assert_eq!(proven(PAUSE).unwrap(), signed);
    assert!(proven("registry.k8s.io/etcd:3.10").is_err());
    let (evidence, signed) = kubelet.proof.unwrap();
    let evidence = downloads::Evidence::from_json(&evidence.to_json().unwrap()).unwrap();
    assert_eq!(proven_program(&trust, &evidence, &program(), ("kubelet", "v1.37.0")).unwrap(), signed);
    assert!(proven_program(&trust, &evidence, b"v1.37.0", ("kubelet", "v1.37.0")).is_err());

    // Each response is interrupted after a while.
    let mut breaking = stage.site.clone();
    alter(&mut breaking, "/kubelet", |reply| reply.manner = Manner::Breaking(70_000));
    stage.server.publish(breaking);
    let store = stage.store("resumed");
    assert_eq!(fs::read(stage.kubelet(&trust, &store).unwrap().file.path).unwrap(), program());
    stage.server.publish(Site::default());
    assert!(stage.kubelet(&trust, &store).unwrap().proof.is_some(), "it is there already");

    // A partial download of other content does no harm.
    stage.server.publish(stage.site.clone());
    let store = stage.store("left");
    let place = store.join("blobs");
    fs::create_dir_all(&place).unwrap();
    fs::write(place.join(format!("{}.partial", digest(&program()))), "something else").unwrap();
    assert!(stage.pause(&trust, &store).is_ok());
}

type Case = (&'static str, Site, &'static str);

fn bad_programs(stage: &Stage) -> Vec<Case> {
    let with = |end: &str, change: &dyn Fn(&mut Reply)| {
        let mut site = stage.site.clone();
        alter(&mut site, end, change);
        site
    };
    let reply = |end: &str, reply: Reply| with(end, &|found| *found = reply.clone());
    let (now, hour) = (Timestamp::now(), SignedDuration::from_hours(1));
    let usual = Occasion::of(PROGRAMS);
    let other = stage.sigstore.sign(b"another program", usual).unwrap();
    let stranger = Sigstore::new().unwrap().sign(&program(), usual).unwrap();
    let certificate = |certificate: &str| {
        use base64::Engine as _;
        Reply::of(base64::engine::general_purpose::STANDARD.encode(certificate))
    };
    let entry = |change: &dyn Fn(&mut Value)| {
        let mut site = stage.site.clone();
        change(site.log.get_mut(&digest(&program())).unwrap());
        site
    };
    let by_stranger = |change: &dyn Fn(&mut Site)| {
        let mut site = stage.site.clone();
        site.add_program(KUBELET, &program(), &stranger);
        change(&mut site);
        site
    };
    let page = Reply::of("<html>Please log in</html>");
    let mut replaced = with("/kubelet", &flip);
    let server::Body::Bytes(flipped) = &replaced.files[&format!("dl.k8s.io/{KUBELET}")].body else {
        unreachable!("programs are in memory")
    };
    let flipped = digest(flipped);
    alter(&mut replaced, "/kubelet.sha256", |reply| *reply = Reply::of(flipped.clone()));
    vec![
        ("flipped byte", with("/kubelet", &flip), "its SHA-256 is"),
        ("flipped byte, with its digest", replaced, "not what was signed"),
        ("flipped byte in the signature", with("/kubelet.sig", &flip), ""),
        (
            "signature of another program",
            reply("/kubelet.sig", Reply::of(other.signature.clone())),
            "not what was signed",
        ),
        (
            "certificate of another program",
            reply("/kubelet.cert", certificate(&other.certificate)),
            "not what was signed",
        ),
        (
            "another signer",
            signed(stage, Occasion::of("somebody@example.com")),
            "signed by somebody@example.com, not by krel",
        ),
        (
            "another issuer",
            signed(stage, Occasion { issuer: "https://example.com", ..usual }),
            "https://example.com",
        ),
        (
            "logged after the certificate had expired",
            signed(stage, Occasion { at: now - hour, ..usual }),
            "certificate",
        ),
        (
            "logged before the certificate was issued",
            signed(stage, Occasion { logged: now - hour, ..usual }),
            "certificate",
        ),
        (
            "signed in the future",
            signed(stage, Occasion { at: now + hour, logged: now + hour, ..usual }),
            "in the future, by the clock of this machine",
        ),
        ("all by another instance", by_stranger(&|_| ()), UNKNOWN_KEY),
        ("no signature", reply("/kubelet.sig", Reply::status(404)), "it is not signed"),
        ("no certificate", reply("/kubelet.cert", Reply::status(404)), "it is not signed"),
        ("a signature that is none", reply("/kubelet.sig", page.clone()), "cannot be read"),
        ("a certificate that is none", reply("/kubelet.cert", page.clone()), "cannot be read"),
        (
            "not in the log",
            {
                let mut site = stage.site.clone();
                site.log.clear();
                site
            },
            "no such entry",
        ),
        ("entry of another program", entry(&|entry| *entry = other.entry.clone()), "not what was signed"),
        (
            "entry at another time",
            entry(&|entry| entry["integratedTime"] = json!(now.as_second() - 1)),
            "log",
        ),
        ("entry with another index", entry(&|entry| entry["logIndex"] = json!(7)), "log"),
        ("entry of an unknown log", entry(&|entry| entry["logID"] = json!("00".repeat(32))), UNKNOWN_KEY),
        (
            "entry without a promise",
            entry(&|entry| entry["verification"]["signedEntryTimestamp"] = Value::Null),
            "cannot be read",
        ),
        (
            "promise by another log",
            entry(&|entry| entry["verification"] = stranger.entry["verification"].clone()),
            "log",
        ),
        (
            "another root of the tree",
            entry(&|entry| entry["verification"]["inclusionProof"]["rootHash"] = json!("00".repeat(32))),
            "",
        ),
        (
            "too large",
            with("/kubelet", &|reply| reply.headers.push(("Content-Length".into(), "99999999999".into()))),
            "",
        ),
        ("slow", with("/kubelet", &|reply| reply.manner = Manner::Slow), "next to nothing"),
        ("truncated", with("/kubelet", &|reply| reply.manner = Manner::Breaking(0)), "interrupted"),
        (
            "redirect to http",
            reply("/kubelet", Reply::redirect("http://localhost/kubelet")),
            "is not an https URL",
        ),
        (
            "redirect without end",
            reply("/kubelet", Reply::redirect("/dl.k8s.io/release/v1.37.0/bin/linux/amd64/kubelet")),
            "redirects",
        ),
        ("missing", reply("/kubelet", Reply::status(404)), "status 404"),
        ("forbidden", reply("/kubelet", Reply::status(403)), "status 403"),
        ("server in trouble", reply("/kubelet", Reply::status(503)), "status 503"),
        ("a page that asks for a password", reply("/kubelet", page), "its SHA-256 is"),
    ]
}

fn bad_images(stage: &Stage) -> Vec<Case> {
    let with = |end: &str, change: &dyn Fn(&mut Reply)| {
        let mut site = stage.site.clone();
        alter(&mut site, end, change);
        site
    };
    let layer = format!("/blobs/sha256:{}", digest(&program()));
    let config = format!("/blobs/sha256:{}", digest(CONFIG));
    let other = |name: &str, identity: &str| {
        let mut site = stage.site.clone();
        let path = stage.store("layer");
        site.add_image(name, "3.10", CONFIG, &path, &stage.sigstore, Occasion::of(identity)).unwrap();
        site
    };
    // The manifest of another image, with its own valid signature.
    let mut swapped = other("etcd", IMAGES);
    for (path, reply) in swapped.files.clone() {
        if let Some(rest) = path.strip_prefix("v2/registry.k8s.io/etcd/") {
            swapped.files.insert(format!("v2/registry.k8s.io/pause/{rest}"), reply);
        }
    }
    let mut of_another = stage.site.clone();
    let server::Body::Bytes(index) = stage.site.files["v2/registry.k8s.io/pause/manifests/3.10"].body.clone()
    else {
        unreachable!("manifests are in memory")
    };
    let document = payload("pause", "another manifest");
    let signature = stage.sigstore.sign(document.as_bytes(), Occasion::of(IMAGES)).unwrap();
    let signatures = json!({ "layers": [attached(&document, &signature)] }).to_string();
    let repository = "v2/registry.k8s.io/pause";
    of_another
        .files
        .insert(format!("{repository}/manifests/sha256-{}.sig", digest(&index)), Reply::of(signatures));
    of_another
        .files
        .insert(format!("{repository}/blobs/sha256:{}", digest(document.as_bytes())), Reply::of(document));
    vec![
        ("flipped byte in a layer", with(&layer, &flip), "its SHA-256 is"),
        ("flipped byte in the configuration", with(&config, &flip), "its SHA-256 is"),
        ("layer without end", with(&layer, &|reply| reply.manner = Manner::Endless), "more than"),
        (
            "layer that is larger than its manifest says",
            with(&layer, &|reply| reply.body = server::Body::Bytes(vec![0; 300_000])),
            "more than",
        ),
        ("no layer", with(&layer, &|reply| *reply = Reply::status(404)), "status 404"),
        ("another manifest", with("/manifests/3.10", &|reply| *reply = Reply::of("{}")), "no signature"),
        ("no signature", with(".sig", &|reply| *reply = Reply::status(404)), "referrers, are not read"),
        ("signatures that are none", with(".sig", &|reply| *reply = Reply::of("<html>")), "cannot be read"),
        ("signed by somebody else", other("pause", "somebody@example.com"), "signed by somebody@example.com"),
        ("another image with its signature", swapped, "not what was signed"),
        ("signature of another manifest", of_another, "not what was signed"),
    ]
}

fn bad_roots(stage: &Stage) -> Vec<(&'static str, Value, &'static str)> {
    let expired = stage.sigstore.trusted_root(Some(Timestamp::now() - SignedDuration::from_hours(24)));
    let other = Sigstore::new().unwrap().trusted_root(None);
    let mut other_authority = stage.sigstore.trusted_root(None);
    other_authority["certificateAuthorities"] = other["certificateAuthorities"].clone();
    let mut other_certificate_log = stage.sigstore.trusted_root(None);
    other_certificate_log["ctlogs"] = other["ctlogs"].clone();
    vec![
        ("expired authority", expired, UNKNOWN_KEY),
        ("unknown authority", other_authority, UNKNOWN_KEY),
        ("certificate in an unknown log", other_certificate_log, UNKNOWN_KEY),
    ]
}
