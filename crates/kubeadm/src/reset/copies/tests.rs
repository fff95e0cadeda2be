//! Tests of which copies a reset deletes.

use std::io;

use cluster::artifacts::kubeconfig::Credentials;
use pki::{CaSpec, KeyAlgorithm, PrivateKey, Validity};

use super::super::tests::cleanup;
use super::super::{ResetRequest, run};
use super::*;
use crate::CalledAs;
use crate::testbed::fake_host::FakeHost;
use crate::testbed::{Testbed, now};

fn authority() -> String {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let validity = Validity { not_before: now(), not_after: now() };
    pki::issue_ca(&key, &CaSpec { common_name: "kubernetes".into(), validity }).unwrap().to_pem()
}

/// The first reset may be incomplete, as it is here, where no container runtime responds.
#[test]
fn the_first_reset_removes_only_what_opens_this_cluster() {
    let (own, other) = (authority(), authority());
    let config = |authority: &str| {
        let (server, ca) = ("https://10.0.0.1:6443", authority.as_bytes());
        Kubeconfig::new(server, "kubernetes", "admin", ca, &Credentials::None).render()
    };
    let by_file = |path: &str| {
        format!("{{kind: Config, clusters: [{{name: a, cluster: {{certificate-authority: {path}}}}}]}}")
    };
    let mut machine = FakeHost::ready();
    machine.file("/etc/kubernetes/own/ca.crt", &own);
    let files = [
        ("set-aside/a", config(&own), false),
        ("set-aside/b", by_file("/etc/kubernetes/own/ca.crt"), false),
        ("set-aside/c", by_file("own/ca.crt"), false),
        ("set-aside/d", by_file("/srv/ca.crt"), true),
        ("set-aside/etc_crictl.yaml", "timeout: 1".into(), true),
        ("fixes/0", config(&own), false),
        ("fixes/1", config(&other), true),
    ];
    let path = |name: &str| format!("/var/lib/kubewright/{name}");
    for (name, text, _) in &files {
        machine.file(&path(name), text);
    }
    let mut testbed = Testbed::new(machine);
    testbed.called_as = CalledAs::Kubewright;
    let (mut answers, certificates) = (io::empty(), Some("/etc/kubernetes/own".into()));
    let mut request = ResetRequest { certificates_directory: certificates, ..cleanup(&mut answers) };
    let (report, host) = testbed.run(async |context| run(context, &mut request).await.unwrap());
    assert!(report.incomplete);
    for (name, _, stays) in files {
        assert_eq!(host.exists(Path::new(&path(name))), stays, "{name}");
    }
}

/// Resets a host with these files, and compares which of them stay. Returns the warnings.
#[track_caller]
fn check(files: &[(&str, bool)], change: impl FnOnce(&mut FakeHost, &mut ResetRequest<'_>)) -> String {
    let mut testbed = Testbed::new(FakeHost::ready());
    testbed.called_as = CalledAs::Kubewright;
    testbed.machine.file("/etc/kubernetes/pki/ca.crt", "");
    for (path, _) in files {
        testbed.machine.file(path, "-----BEGIN PRIVATE KEY-----");
    }
    let mut answers = io::empty();
    let mut request = cleanup(&mut answers);
    change(&mut testbed.machine, &mut request);
    let (_, host) = testbed.run(async |context| run(context, &mut request).await.unwrap());
    for (path, stays) in files {
        assert_eq!(host.exists(Path::new(path)), *stays, "{path}");
    }
    testbed.warnings().join("\n")
}

const ENCRYPTION_KEYS: &str = "/etc/kubernetes/pki/kubewright-encryption.yaml";
const FORMER_DATA: &str = "/var/lib/etcd-before-20260101T000000Z-2/member/snap/db";

#[test]
fn a_host_that_leaves_keeps_no_copy_of_etcd_and_no_key_but_those_of_its_users() {
    let files = [
        ("/etc/kubernetes/tmp/kubeadm-backup-manifests-2026-01-01-00-00-00/etcd-snapshot.db", false),
        ("/etc/kubernetes/tmp/mine.db", true),
        (FORMER_DATA, false),
        ("/var/lib/etcd-recovery-20260101T000000Z.db", false),
        ("/var/lib/etcd-restoring/snapshot.db", false),
        ("/var/lib/etcd-before-upgrade.db", true),
        ("/var/lib/etcd-recovery-20260101T000000Z.db.mine", true),
        (ENCRYPTION_KEYS, false),
        ("/etc/kubernetes/pki/kubewright-encryption.yaml.former-1", true),
        ("/var/lib/kubewright/former-encryption-keys/0123.yaml", false),
        ("/var/lib/kubewright/local-backups/uid/etcd.tar.age", false),
        ("/var/lib/kubewright/backup-keys/0123.key", false),
        ("/etc/kubernetes/pki/ca.key.former-2", false),
        ("/etc/kubernetes/pki/mine.key", true),
        ("/var/lib/kubewright/snapshot-keys/0123.key", false),
        ("/var/lib/kubewright/unsent/uid/etcd.tar.age", false),
        ("/var/lib/kubewright/sandbox/data", false),
        ("/var/lib/kubewright/before-phases/etcd.yaml.1", false),
        ("/var/lib/kubewright/fixes/0", false),
        ("/var/lib/kubewright/fleet/copy.key", false),
        (ADMIN_KUBECONFIG, false),
        ("/root/.kube/config", false),
        ("/home/alice/.kube/config", true),
    ];
    let warnings =
        check(&files, |machine, _| _ = machine.file("/home/alice/.kube/config", "another cluster"));
    for named in [ENCRYPTION_KEYS, "0123.key", "/var/lib/etcd-recovery-", "/root/.kube/config"] {
        assert!(warnings.contains(named), "{named}: {warnings}");
    }
}

#[test]
fn a_restore_keeps_the_data_that_it_has_replaced() {
    check(&[(FORMER_DATA, true), (ENCRYPTION_KEYS, true)], |_, request| {
        request.cleanup_tmp_dir = Some(false)
    });
}

#[test]
fn a_reset_that_keeps_no_data_after_all_keeps_no_key() {
    check(&[(ENCRYPTION_KEYS, false)], |_, request| request.cleanup_tmp_dir = Some(false));
}

#[test]
fn the_node_that_has_saved_a_plain_snapshot_keeps_its_key_for_good() {
    let files = [(ENCRYPTION_KEYS, true), ("/var/lib/kubewright/snapshots-without-keys", true)];
    let warnings = check(&files, |_, _| ());
    assert!(warnings.contains("saved without --with-pki"), "{warnings}");
}

#[test]
fn the_key_of_backups_in_a_directory_of_the_user_stays_with_them() {
    let files = [("/srv/b/uid/etcd.tar.age", true), ("/var/lib/kubewright/backup-keys/0123.key", true)];
    check(&files, |machine, _| _ = machine.file("/var/lib/kubewright/snapshots.json", r#"{"/srv/b":{}}"#));
}

#[test]
fn only_keys_with_a_date_alone_are_of_an_earlier_release() {
    for (name, is_earlier) in [("20261231-0123abcd", true), ("key-20270105-0123abcd", false)] {
        let mut machine = FakeHost::ready();
        let providers = format!("[{{secretbox: {{keys: [{{name: {name}, secret: YQ==}}]}}}}]");
        let text = format!(
            "{{kind: EncryptionConfiguration, resources: [{{resources: [secrets], providers: {providers}}}]}}"
        );
        machine.file(ENCRYPTION_KEYS, text);
        let found =
            async |context: Context<'_>| has_keys_of_earlier_release(context, CERTIFICATES_DIR.as_ref());
        assert_eq!(Testbed::new(machine).run(found).0.unwrap(), is_earlier);
    }
}

#[test]
fn the_last_copy_of_the_key_to_an_external_etcd_stays() {
    let warnings = check(&[(ENCRYPTION_KEYS, true), (FORMER_DATA, true)], |machine, _| {
        machine.file("/etc/kubernetes/manifests/kube-apiserver.yaml", "spec: {}");
    });
    assert!(warnings.contains("the Secrets in the external etcd"), "{warnings}");
}

#[test]
fn a_repeated_reset_leaves_the_key_that_the_first_has_kept() {
    check(&[(ENCRYPTION_KEYS, true)], |machine, _| _ = machine.without_file("/etc/kubernetes/pki/ca.crt"));
}

#[test]
fn a_separate_log_and_an_interrupted_first_start_go_with_the_data() {
    let with_log_in = |directory: &str, machine: &mut FakeHost| {
        let volumes =
            "[{name: etcd-data, hostPath: {path: /var/lib/etcd}}, {name: fast, hostPath: {path: /fast}}]";
        let mounts = "[{name: fast, mountPath: /fast}]";
        let etcd = format!(
            "{{name: etcd, command: [etcd, --data-dir=/var/lib/etcd, --wal-dir={directory}], volumeMounts: {mounts}}}"
        );
        let manifest = format!("spec: {{containers: [{etcd}], volumes: {volumes}}}");
        machine.file("/etc/kubernetes/manifests/etcd.yaml", &manifest);
    };
    let files = [
        ("/fast/log/0-0.wal", false),
        ("/fast/mine", true),
        ("/var/lib/etcd/first-start/member/snap/db", false),
    ];
    check(&files, |machine, _| with_log_in("/fast/log", machine));
    let shared = [("/fast/0-0.wal", false), ("/fast/shop.wal", true), ("/fast/mine", true)];
    check(&shared, |machine, _| with_log_in("/fast", machine));
}
