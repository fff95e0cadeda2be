//! Repairs of a control-plane node in memory, which the phases of `init` have set up.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::api::StoredConfiguration;
use cluster::artifacts::layout::{KUBELET_CONFIG, KUBELET_FLAGS_ENV, KUBELET_INSTANCE_CONFIG, MANIFESTS_DIR};
use cluster::etcd::KeyName;
use host::Diagnostic;
use host::Secret;
use host::failed_reads::AfterFailedRead;
use kubeadm::config::cluster_records::{ClusterRecords, surviving_authorities};
use kubeadm::config::settings::Runtimes;
use kubeadm::control_plane::node_files::RenderedNodeFiles;
use kubeadm::init::{InitError, InitRequest};
use kubeadm::observed::manifest::Manifest;
use kubeadm::situation::{Operation, Permit};
use kubeadm::testbed::failing_reads::fail_each_read;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, configuration};
use kubeadm::{CalledAs, Context};
use pki::Certificate;

use super::sources::{SourceFile, SourceKind};
use super::*;

const PKI: &str = "/etc/kubernetes/pki";
const KEYS: &str = "/etc/kubernetes/pki/keys.yaml";
const CLUSTER: &str = "apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.0
encryptionAlgorithm: ECDSA-P256
networking: {podSubnet: 10.50.0.0/16}
apiServer: {certSANs: [api.own.test], extraArgs: [{name: encryption-provider-config, value: /etc/kubernetes/pki/keys.yaml}]}
";

type Files = BTreeMap<PathBuf, Vec<u8>>;

/// A value under the secret of [`key_file`].
const CIPHERTEXT: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXYpUSx5AoDnqpKT3PpioHEWo3z/YJrAJJZP6Rv31n9N4=";

fn config_file() -> String {
    format!("{}---\n{CLUSTER}", configuration::INIT.split("---").next().unwrap())
}

fn key_file(name: &str) -> Vec<u8> {
    let provider = format!("{{secretbox: {{keys: [{{name: {name}, secret: {}=}}]}}}}", "A".repeat(43));
    format!("kind: EncryptionConfiguration\nresources: [{{resources: [secrets], providers: [{provider}]}}]")
        .into()
}

async fn run_phase(context: Context<'_>, phase: &str, allows_new_keys: bool) -> Result<(), InitError> {
    let request = InitRequest {
        config: Some("/root/kubeadm.yaml".into()),
        init: Default::default(),
        cluster: Default::default(),
        typed_flags: Vec::new(),
        allows_new_keys,
        node_name: None,
        ignore_preflight_errors: Vec::new(),
        dry_run: None,
        patches: None,
        upload_certs: false,
        show_tokens: false,
        show_certificate_key: false,
        kubeconfig: ADMIN_KUBECONFIG.into(),
        kubeconfig_directory: KUBERNETES_DIR.into(),
        skip_phases: Vec::new(),
        phase: Some(phase.into()),
        runtimes: Runtimes::OfNoConsequence,
        hardened: false,
        shutdown_delay: None,
        certificate_timers: false,
        print_manifest: false,
        network: None,
    };
    kubeadm::init::run(context, &request).await.map(drop)
}

fn testbed(files: &Files) -> Testbed {
    let mut machine = FakeHost::ready();
    machine.addresses = vec!["10.1.2.3".parse().unwrap()];
    machine.file("/root/kubeadm.yaml", config_file());
    files.iter().for_each(|(path, content)| _ = machine.file(path.to_str().unwrap(), content));
    Testbed::new(machine)
}

/// The files of a new node, with new keys.
fn node() -> Files {
    let testbed = testbed(&Files::new());
    let (rendered, host) = testbed.run(async |context| {
        for phase in ["certs", "kubeconfig", "etcd", "control-plane"] {
            run_phase(context, phase, false).await.unwrap();
        }
        RenderedNodeFiles::render(context, &configuration::init(&config_file())).unwrap()
    });
    let mut files: Files = host.files().into_iter().map(|(path, file)| (path, file.content)).collect();
    files.insert(KUBELET_CONFIG.into(), rendered.kubelet_config.into());
    files.insert(KUBELET_FLAGS_ENV.into(), rendered.kubelet_flags.into());
    files.insert(KUBELET_INSTANCE_CONFIG.into(), b"containerRuntimeEndpoint: unix:///run/a.sock\n".into());
    files.insert(KEYS.into(), key_file("today"));
    files
}

fn backup(files: &Files) -> FileSource {
    let copy = |(path, content): (&PathBuf, &Vec<u8>)| {
        (path.clone(), SourceFile { mode: 0o600, content: Secret::new(content.clone()) })
    };
    FileSource {
        kind: SourceKind::Backup,
        name: "the backup".into(),
        time: None,
        files: files.iter().map(copy).collect(),
        links: BTreeMap::new(),
        stored: None,
    }
}

fn without(files: &Files, lost: &[&str]) -> Files {
    files.clone().into_iter().filter(|(path, _)| !lost.iter().any(|lost| path.starts_with(lost))).collect()
}

fn evidence(context: Context<'_>) -> Evidence {
    let mut records = ClusterRecords::default();
    records.stored = Some(StoredConfiguration { cluster: CLUSTER.into(), ..StoredConfiguration::default() });
    Evidence {
        node: "node-1".into(),
        authorities: surviving_authorities(context.host, Path::new(PKI)),
        records,
        data: None,
        is_data_named: false,
        needed_keys: Some(
            [(KeyName::new("secretbox", "v1", "today"), STANDARD.decode(CIPHERTEXT).unwrap())].into(),
        ),
        served: Vec::new(),
    }
}

/// Plans a repair, and returns the plan and the files after it.
fn repair(files: &Files, sources: &[FileSource], named: &[&str]) -> (RepairPlan, Files) {
    let (testbed, named) = (testbed(files), Vec::from_iter(named.iter().map(PathBuf::from)));
    let (plan, host) = testbed.run(async |context| {
        let plan = decide(context, &evidence(context), sources, &named).await.unwrap();
        plan.in_order_of_writing().for_each(|file| plan.write(context, file).unwrap());
        plan
    });
    let written = host.files().into_iter().map(|(path, file)| (path, file.content));
    (plan, files.clone().into_iter().chain(written).collect())
}

fn gaps(plan: &RepairPlan) -> Vec<String> {
    plan.gaps.iter().map(|gap| gap.lost.path.file_name().unwrap().to_string_lossy().into_owned()).collect()
}

#[test]
fn a_whole_node_has_lost_nothing() {
    assert_eq!(repair(&node(), &[], &[]).0.lost().count(), 0);
}

#[test]
fn each_file_comes_back_from_a_backup_whether_it_was_deleted_or_emptied() {
    let whole = node();
    let sources = [backup(&whole)];
    // etcd's manifest takes the member's data.
    for path in
        whole.keys().filter(|path| !path.ends_with("etcd.yaml") && !path.ends_with("instance-config.yaml"))
    {
        let name = path.to_str().unwrap();
        let named = Vec::from_iter(
            [name]
                .into_iter()
                .filter(|name| name.ends_with("pki/ca.key") || name.ends_with("super-admin.conf")),
        );
        let mut emptied = whole.clone();
        emptied.insert(path.clone(), Vec::new());
        for damaged in [without(&whole, &[name]), emptied] {
            let (plan, after) = repair(&damaged, &sources, &named);
            assert!(after == whole && plan.gaps.is_empty(), "{name}: {:?}", plan.gaps);
        }
    }
}

#[test]
fn what_people_remove_on_purpose_returns_only_when_it_is_named() {
    let whole = node();
    let (plan, after) =
        repair(&without(&whole, &[PKI, "/etc/kubernetes/super-admin.conf"]), &[backup(&whole)], &[]);
    assert!(after == without(&whole, &["/etc/kubernetes/pki/ca.key", "/etc/kubernetes/super-admin.conf"]));
    assert!(plan.command_with_backup().contains("--file /etc/kubernetes/pki/ca.key"));
}

#[test]
fn no_key_of_the_cluster_is_made_anew_or_taken_from_another_cluster() {
    let damaged = without(&node(), &[PKI]);
    for sources in [vec![], vec![backup(&node())]] {
        let (plan, after) = repair(&damaged, &sources, &["/etc/kubernetes/pki/ca.key"]);
        let written: Vec<_> = after.keys().filter(|path| path.starts_with(PKI)).collect();
        assert_eq!(written, [Path::new("/etc/kubernetes/pki/ca.crt")]);
        assert_eq!(plan.command(), None);
    }
}

#[test]
fn a_key_that_does_not_match_what_has_survived_is_passed_over() {
    let (whole, other) = (node(), node());
    for name in ["sa.key", "etcd/ca.key", "front-proxy-ca.crt", "keys.yaml"] {
        let path = Path::new(PKI).join(name);
        let mut stale = whole.clone();
        stale.insert(
            path.clone(),
            if name == "keys.yaml" { key_file("former") } else { other[&path].clone() },
        );
        let damaged = without(&whole, &[path.to_str().unwrap()]);
        let (plan, after) = repair(&damaged, &[backup(&stale)], &[]);
        assert!(
            after == damaged && plan.gaps[0].to_string().contains("does not match"),
            "{name}: {:?}",
            gaps(&plan)
        );
        assert!(repair(&damaged, &[backup(&stale), backup(&whole)], &[]).1 == whole, "{name}");
    }
}

#[test]
fn without_a_backup_certificates_keep_their_names_and_manifests_their_settings() {
    let whole = node();
    let lost = [
        "pki/apiserver.crt",
        "pki/etcd/peer.key",
        "pki/sa.pub",
        "scheduler.conf",
        "manifests/kube-controller-manager.yaml",
    ];
    let lost = lost.map(|name| format!("{KUBERNETES_DIR}/{name}"));
    let (plan, after) = repair(&without(&whole, &lost.each_ref().map(String::as_str)), &[], &[]);
    assert_eq!((gaps(&plan), repair(&after, &[], &[]).0.lost().count()), (vec![], 0));
    for name in ["apiserver.crt", "etcd/peer.crt"] {
        let identity =
            |files: &Files| Certificate::from_pem(&files[&Path::new(PKI).join(name)]).unwrap().identity();
        assert_eq!(identity(&after), identity(&whole));
    }
    let component = Component::KubeControllerManager;
    let pod = |files: &Files| {
        Manifest::parse(str::from_utf8(&files[Path::new(&component.manifest())]).unwrap(), component)
            .unwrap()
            .pod()
            .clone()
    };
    assert_eq!(pod(&after), pod(&whole));
    assert!(plan.gains_by_backup());
}

#[test]
fn etcd_gets_no_manifest_without_its_data() {
    let whole = node();
    let (plan, after) = repair(&without(&whole, &[MANIFESTS_DIR]), &[backup(&whole)], &[]);
    assert!(matches!(plan.gaps.as_slice(), [Gap { obstacle: Obstacle::Refused { .. }, .. }]));
    assert!(after == without(&whole, &[&Component::Etcd.manifest()]));
}

#[test]
fn a_phase_replaces_no_half_of_a_key_pair_unasked() {
    let mut testbed = testbed(&without(&node(), &["/etc/kubernetes/pki/sa.key"]));
    assert!(testbed.run(async |context| run_phase(context, "certs", false).await).0.is_ok());
    assert!(testbed.warnings().iter().any(|warning| warning.contains("sa.key")));
    testbed.called_as = CalledAs::Kubewright;
    let (refused, host) = testbed.run(async |context| run_phase(context, "certs", false).await);
    assert!(matches!(refused, Err(InitError::NewKeys { .. })) && host.files().is_empty());
    assert!(testbed.run(async |context| run_phase(context, "certs/sa", true).await).0.is_ok());
}

#[test]
fn a_new_signing_key_is_made_beside_an_external_ca_only_if_allowed() {
    let signing_key = "/etc/kubernetes/pki/sa.key";
    let mut testbed = testbed(&without(&node(), &["/etc/kubernetes/pki/ca.key", signing_key]));
    testbed.called_as = CalledAs::Kubewright;
    for is_allowed in [false, true] {
        let (_, host) = testbed.run(async |context| run_phase(context, "certs/sa", is_allowed).await);
        assert_eq!(host.files().contains_key(Path::new(signing_key)), is_allowed);
    }
}

#[test]
fn a_failed_read_stops_a_repair_or_changes_nothing_about_it() {
    let (files, lost) = (node(), ["/etc/kubernetes/pki/sa.key"]);
    let sources = [backup(&files)];
    fail_each_read(&testbed(&without(&files, &lost)).machine, AfterFailedRead::Stop, async |context| {
        let repaired = async {
            let plan = decide(context, &evidence(context), &sources, &[]).await?;
            let _permit = Permit::on_host(context, Operation::DoctorFix)?;
            plan.in_order_of_writing().try_for_each(|file| plan.write(context, file))?;
            Ok::<_, HostError>(format!("{} files", plan.files.len()))
        };
        repaired.await.map_err(|error| Diagnostic::of(&error))
    });
}

#[test]
fn a_stored_backup_gives_the_files_of_its_node() {
    let mut machine = FakeHost::ready();
    for name in ["key", "etcd.db.pki"] {
        machine.file(&format!("/root/{name}"), kubeadm::testbed::stored(&format!("../v3/snapshot/{name}")));
    }
    let files = (Path::new("/root/etcd.db"), Path::new("/root/key"));
    let (source, _) =
        Testbed::new(machine).run(async |context| FileSource::of_backup(context, "a", None, files));
    let source = source.unwrap();
    let text =
        |path: &str| String::from_utf8(source.files[Path::new(path)].content.expose().clone()).unwrap();
    assert!(text(KUBELET_CONFIG).contains("maxPods: 123"));
    assert!(text("/etc/kubernetes/manifests/etcd.yaml").contains("--heartbeat-interval=120"));
    assert!(text("/etc/kubernetes/scheduler.conf").contains("system:kube-scheduler"));
    assert!(source.stored.is_some());
}
