//! Tests of `pki verify`: a directory created with `openssl` and `kubectl`, and each defect that it can have.

use std::path::Path;

use host::Observe;

use super::*;
use crate::observed::certificates::authority::load_authority;

const NODE_CONFIG: &str = "\
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [{token: a1b2c3.0123456789abcdef}]
nodeRegistration: {name: node-1}
localAPIEndpoint: {advertiseAddress: 10.0.0.5}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.0
";

/// The files of `testdata/by-hand`, in `/root/made`.
#[allow(clippy::disallowed_methods, reason = "files of the tests themselves")]
fn made_by_hand() -> FakeHost {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/certs/tests/testdata/by-hand");
    let mut machine = FakeHost::ready();
    machine.file("/config.yaml", NODE_CONFIG);
    for folder in ["", "pki", "pki/etcd"] {
        for entry in std::fs::read_dir(source.join(folder)).unwrap() {
            let entry = entry.unwrap();
            if entry.file_type().unwrap().is_file() {
                let name = entry.file_name().into_string().unwrap();
                let path = Path::new("/root/made").join(folder).join(name).display().to_string();
                machine.file(&path, std::fs::read(entry.path()).unwrap()).owned(&path, 0, 0, 0o600);
            }
        }
    }
    machine
}

fn compare(machine: FakeHost) -> Verified {
    let request = VerifyRequest {
        certificates: request(),
        directory: Some("/root/made/pki".into()),
        is_etcd_host: false,
    };
    Testbed::new(machine).run(async |context| verify(context, &request).await).0.unwrap()
}

/// The differences of at least this severity, as `file: field`.
fn found(verified: &Verified, at_least: PkiSeverity) -> Vec<String> {
    let shown =
        |it: &Difference| format!("{}: {}", it.file.strip_prefix("/root/made").unwrap().display(), it.field);
    verified.differences.iter().filter(|it| it.verdict >= at_least).map(shown).collect()
}

/// Reissues a certificate for the same key and with the same CA, after applying `change`.
fn reissue(machine: &mut FakeHost, base_name: &str, authority: &str, change: fn(&mut LeafSpec)) {
    let directory = Path::new("/root/made/pki");
    let (root, root_key) = load_authority(machine, directory, authority).unwrap();
    let path = format!("/root/made/pki/{base_name}.crt");
    let old = Certificate::from_pem(&machine.read(Path::new(&path)).unwrap().unwrap()).unwrap();
    let usages = old.extended_usages().to_vec();
    let mut spec = LeafSpec { identity: old.identity(), usages, validity: old.validity() };
    change(&mut spec);
    let new = pki::issue_leaf(&root, &root_key, old.public_key(), &spec).unwrap();
    machine.file(&path, new.to_pem());
}

#[test]
fn what_openssl_makes_by_the_documentation_is_right() {
    let verified = compare(made_by_hand());
    assert_eq!(verified.files, 27);
    assert_eq!(
        found(&verified, PkiSeverity::Harmless),
        [
            "pki/ca.crt: key usage",
            "pki/apiserver.crt: alternative names",
            "pki/apiserver-kubelet-client.crt: organization",
            "pki/front-proxy-ca.crt: key usage",
            "pki/etcd/ca.crt: key usage",
            "pki/etcd/server.crt: common name",
            "pki/etcd/server.crt: alternative names",
            "pki/etcd/peer.crt: common name",
            "pki/etcd/peer.crt: alternative names",
        ]
    );
    assert_eq!(verified.verdict(), Some(PkiSeverity::Harmless));
    let surplus = &verified.differences[1];
    assert_eq!((&*surplus.found, &*surplus.wanted), ("kubernetes.default.svc.cluster", "none"));
}

#[test]
fn a_host_with_only_etcd_needs_each_of_its_files_and_no_other() {
    const FILES: [&str; 9] = [
        "apiserver-etcd-client.crt",
        "apiserver-etcd-client.key",
        "etcd/ca.crt",
        "etcd/healthcheck-client.crt",
        "etcd/healthcheck-client.key",
        "etcd/peer.crt",
        "etcd/peer.key",
        "etcd/server.crt",
        "etcd/server.key",
    ];
    let faults = |files: &mut dyn Iterator<Item = &&str>| {
        let (all, mut machine) = (made_by_hand(), FakeHost::ready());
        machine.file("/config.yaml", NODE_CONFIG);
        for path in files.map(|file| format!("/root/made/pki/{file}")) {
            machine.file(&path, all.read(Path::new(&path)).unwrap().unwrap()).owned(&path, 0, 0, 0o600);
        }
        let directory = Some("/root/made/pki".into());
        let request = VerifyRequest { certificates: request(), directory, is_etcd_host: true };
        let verified = Testbed::new(machine).run(async |context| verify(context, &request).await).0;
        found(&verified.unwrap(), PkiSeverity::Missing)
    };
    assert_eq!(faults(&mut FILES.iter()), [""; 0]);
    assert_eq!(faults(&mut FILES[2..].iter()), [""; 0], "the API servers' certificate may be elsewhere");
    for gone in FILES {
        let faults = faults(&mut FILES.iter().filter(|file| **file != gone));
        assert!(faults.contains(&format!("pki/{gone}: file")), "{gone}: {faults:?}");
    }
}

#[test]
fn every_single_defect_is_named() {
    type Change = fn(&mut FakeHost);
    let check = |change: Change, expected: &[&str]| {
        let mut machine = made_by_hand();
        change(&mut machine);
        assert_eq!(found(&compare(machine), PkiSeverity::Missing), expected);
    };
    check(
        |machine| _ = machine.file("/root/made/pki/apiserver.crt", "garbage"),
        &["pki/apiserver.crt: file"],
    );
    check(|machine| _ = machine.owned("/root/made/pki/sa.key", 0, 0, 0o644), &["pki/sa.key: permissions"]);
    check(
        |machine| {
            let other = machine.read(Path::new("/root/made/pki/sa.key")).unwrap().unwrap();
            machine.file("/root/made/pki/apiserver.key", other);
        },
        &["pki/apiserver.key: key"],
    );
    check(
        |machine| {
            reissue(machine, "front-proxy-client", "front-proxy-ca", |it| {
                it.identity.common_name = "x".into()
            })
        },
        &["pki/front-proxy-client.crt: common name"],
    );
    check(
        |machine| {
            reissue(machine, "apiserver", "ca", |it| it.identity.dns_names.retain(|name| name != "node-1"))
        },
        &["pki/apiserver.crt: alternative names"],
    );
    check(
        |machine| reissue(machine, "etcd/peer", "etcd/ca", |it| it.usages = vec![ExtendedUsage::ServerAuth]),
        &["pki/etcd/peer.crt: extended key usage"],
    );
    check(
        |machine| reissue(machine, "apiserver-etcd-client", "etcd/ca", |it| it.validity = period(200, -100)),
        &["pki/apiserver-etcd-client.crt: validity"],
    );
    check(
        |machine| {
            let other = machine.read(Path::new("/root/made/pki/etcd/ca.crt")).unwrap().unwrap();
            machine.file("/root/made/pki/front-proxy-ca.crt", other);
        },
        &["pki/front-proxy-ca.key: key", "pki/front-proxy-client.crt: issuer"],
    );
    check(
        |machine| {
            let other = machine.read(Path::new("/root/made/scheduler.conf")).unwrap().unwrap();
            machine.file("/root/made/kubelet.conf", other);
        },
        &["kubelet.conf: common name", "kubelet.conf: organization"],
    );
}

#[test]
fn a_ca_with_its_key_is_one_certificate() {
    let mut machine = made_by_hand();
    let mut bundle = machine.read(Path::new("/root/made/pki/ca.crt")).unwrap().unwrap();
    bundle.extend(machine.read(Path::new("/root/made/pki/front-proxy-ca.crt")).unwrap().unwrap());
    machine.file("/root/made/pki/ca.crt", bundle);
    assert_eq!(found(&compare(machine.clone()), PkiSeverity::Missing), ["pki/ca.crt: file"]);
    machine.without_file("/root/made/pki/ca.key");
    assert_eq!(found(&compare(machine), PkiSeverity::Missing), [""; 0]);
}

#[test]
fn a_private_key_is_found_wherever_others_can_read_it() {
    let check = |name: &str, mode: u32, expected: &[&str]| {
        let mut machine = made_by_hand();
        let path = format!("/root/made/pki/{name}");
        let mut text = machine.read(Path::new(&path)).unwrap().unwrap_or_default();
        text.extend(machine.read(Path::new("/root/made/pki/sa.key")).unwrap().unwrap());
        machine.file(&path, text).owned(&path, 0, 0, mode);
        assert_eq!(found(&compare(machine), PkiSeverity::Missing), expected, "{name}");
    };
    check("apiserver.crt", 0o644, &["pki/apiserver.crt: permissions"]);
    check("apiserver.crt", 0o600, &[]);
    check("backup.pem", 0o644, &["pki/backup.pem: permissions"]);
}

#[test]
fn what_init_can_make_is_missing_and_what_it_cannot_is_wrong() {
    let mut machine = made_by_hand();
    machine.without_file("/root/made/pki/apiserver.crt").without_file("/root/made/admin.conf");
    let verified = compare(machine.clone());
    assert_eq!(found(&verified, PkiSeverity::Missing), ["pki/apiserver.crt: file", "admin.conf: file"]);
    assert_eq!(verified.verdict(), Some(PkiSeverity::Missing));

    machine.without_file("/root/made/pki/ca.key");
    let verified = compare(machine);
    assert_eq!(found(&verified, PkiSeverity::Wrong), ["pki/apiserver.crt: file", "admin.conf: file"]);
    assert!(found(&verified, PkiSeverity::Harmless).contains(&"pki/ca.key: file".to_owned()));
}

#[test]
fn no_key_is_ever_shown() {
    let mut machine = made_by_hand();
    let key = machine.read(Path::new("/root/made/pki/sa.key")).unwrap().unwrap();
    let line = String::from_utf8(key.clone()).unwrap().lines().nth(3).unwrap().to_owned();
    for path in
        ["/root/made/pki/ca.crt", "/root/made/pki/sa.pub", "/root/made/admin.conf", "/root/made/pki/x"]
    {
        machine.file(path, &key);
    }
    let shown = format!("{:?}", compare(machine).differences);
    assert!(!shown.contains(&line), "{shown}");
}
