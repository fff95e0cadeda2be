//! Compares nodes with and without a record against a cluster file.

use bundle::{Entry, Manifest};
use cluster::artifacts::layout::{API_SERVER_MANIFEST, KUBELET_FLAGS_ENV};
use host::Observe;
use kubeadm::config::remembered::former_patches;
use kubeadm::testbed::Testbed;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::planted_secrets::{assert_hidden, planted};

use super::*;

const OF_KUBELET: &str = "kubeletconfiguration.yaml";
const OF_SCHEDULER: &str = "kube-scheduler+merge.yaml";
const RUNC: &str = "/usr/local/bin/runc";

fn node(flags: &str) -> FakeHost {
    let mut machine = FakeHost::ready();
    machine.file(KUBELET_FLAGS_ENV, format!("KUBELET_KUBEADM_ARGS=\"{flags}\"\n"));
    machine
}

fn with_arguments(arguments: &[(&str, &str)]) -> OwnSettings {
    let arguments = arguments.iter().map(|(name, value)| ((*name).into(), vec![(*value).into()]));
    OwnSettings { arguments: arguments.collect(), ..OwnSettings::default() }
}

fn with_patches(files: &[(&str, &str)]) -> OwnSettings {
    let patches = files.iter().map(|(path, text)| ((*path).into(), (*text).into())).collect();
    OwnSettings { patches, ..OwnSettings::default() }
}

/// Returns settings with a bundle whose runc and Kubewright binaries have the given contents.
fn with_bundle(version: &str, runc: &str, itself: &str) -> OwnSettings {
    let entry = |(path, content): (&str, &str)| Entry {
        path: format!("root{path}"),
        mode: 0o755,
        size: content.len() as u64,
        sha256: bundle::digest(content.as_bytes()),
    };
    let files = [(RUNC, runc), ("/usr/local/bin/containerd", "1"), ("/usr/bin/kubewright", itself)];
    let manifest = Manifest::new(version, "amd64", files.map(entry).into()).unwrap();
    OwnSettings { bundle: Some(manifest.into()), ..OwnSettings::default() }
}

/// Records `received`, then compares the machine with `settings`.
fn compare(machine: FakeHost, received: Option<Received>, settings: &OwnSettings) -> OwnChanges {
    let (changes, _) = Testbed::new(machine).run(async |context| {
        if let Some(received) = received {
            remember_own_settings(context, received).await.unwrap();
        }
        compare_own_settings(context, settings).await.unwrap()
    });
    changes
}

fn lines(all: &[Altered]) -> Vec<String> {
    let value = |value: &Option<String>| value.clone().unwrap_or_else(|| "-".into());
    all.iter().map(|it| format!("{} {} {}", it.name, value(&it.from), value(&it.to))).collect()
}

fn names(all: &[Altered]) -> Vec<&str> {
    all.iter().map(|it| it.name.as_str()).collect()
}

#[test]
fn arguments_that_the_file_has_never_named_stay() {
    let machine = || node("--max-pods=110 --v=2 --node-ip=10.0.0.5,fd00::5");
    let first = with_arguments(&[("max-pods", "110"), (NODE_IP, "10.0.0.5")]);
    assert_eq!(compare(machine(), None, &first), OwnChanges { is_news: true, ..OwnChanges::default() });
    let known = || Some(Received::Unchanged(first.clone()));
    assert_eq!(compare(machine(), known(), &first), OwnChanges::default());
    let changed = compare(machine(), None, &with_arguments(&[("max-pods", "200"), (NODE_IP, "10.0.0.6")]));
    assert_eq!(lines(&changed.arguments), ["max-pods 110 200"]);
    assert_eq!(lines(&changed.fixed_arguments), ["node-ip 10.0.0.5 10.0.0.6"]);
    let deleted = compare(machine(), known(), &OwnSettings::default());
    assert_eq!(lines(&deleted.arguments), ["max-pods 110 -"]);
    assert_eq!(names(&deleted.fixed_arguments), [NODE_IP]);
    assert_eq!(compare(machine(), None, &OwnSettings::default()).arguments, []);
}

#[test]
fn former_arguments_include_those_of_others_and_are_restored_without_a_needless_restart() {
    let wanted = with_arguments(&[("max-pods", "1"), ("v", "4")]);
    Testbed::new(node("--max-pods=110")).run(async |context| {
        let former = FormerArguments::observe(context.host, &wanted.arguments).unwrap();
        let expected = serde_json::json!({ "values": { "max-pods": ["110"], "v": [] }, "of_file": [] });
        assert_eq!(serde_json::to_value(&former).unwrap(), expected);
        // A step that fails early has only recorded the names.
        remember_own_settings(context, Received::All(wanted.clone())).await.unwrap();
        former.restore(context).await.unwrap();
        assert_eq!(compare_own_settings(context, &OwnSettings::default()).await.unwrap().arguments, []);
    });
}

#[test]
fn no_changed_argument_shows_a_secret() {
    for (text, secret) in planted().into_iter().filter(|(text, secret)| !text.starts_with(secret)) {
        // The kubelet's arguments are on one line, so skip texts that cannot be written there unchanged.
        if flags::written(&text) == text {
            let changes = compare(node(""), None, &with_arguments(&[("v", &text), ("password", &secret)]));
            assert_eq!(changes.arguments.len(), 2);
            assert_hidden(&serde_json::to_string(&changes).unwrap(), &text, &secret);
        }
    }
}

#[test]
fn a_kubelet_does_not_bring_a_former_zone_back() {
    let check = |flags: &str, value: Option<&str>, expected: &str| {
        let changed = [("zone".to_owned(), value.map(str::to_owned))].into();
        let testbed = Testbed::new(node(flags));
        let (_, host) = testbed.run(async |context| follow_labels(context, &changed).unwrap());
        let text = String::from_utf8(host.read(KUBELET_FLAGS_ENV.as_ref()).unwrap().unwrap()).unwrap();
        assert_eq!(text, format!("KUBELET_KUBEADM_ARGS=\"{expected}\"\n"));
    };
    check("--node-labels=a=1,zone=a", Some("b"), "--node-labels=a=1,zone=b");
    check("--node-labels=zone=a --v=2", None, "--v=2");
    check("--v=2", Some("b"), "--v=2");
}

#[test]
fn a_node_of_an_earlier_release_has_the_patches_that_were_sent_last() {
    let machine = |has_control_plane: bool| {
        let mut machine = node("");
        for name in [OF_KUBELET, OF_SCHEDULER] {
            machine.file(&format!("/var/lib/kubewright/fleet/patches/{name}"), "a: 1");
        }
        if has_control_plane {
            machine.file(API_SERVER_MANIFEST, "");
        }
        machine
    };
    let same = with_patches(&[(OF_KUBELET, "a: 1"), (OF_SCHEDULER, "a: 1")]);
    assert_eq!(compare(machine(true), None, &same).patches, []);
    let other = with_patches(&[(OF_KUBELET, "a: 2")]);
    assert_eq!(names(&compare(machine(true), None, &other).patches), [OF_SCHEDULER, OF_KUBELET]);
    assert_eq!(names(&compare(machine(false), None, &other).patches), [OF_KUBELET]);
    // An uploaded patch takes effect only when a phase has applied it.
    Testbed::new(machine(true)).run(async |context| {
        show_former_patches(context).unwrap();
        keep_patches(context, &other.patches).unwrap();
        let former = former_patches(context.host).unwrap();
        assert_eq!(context.host.list(former.as_ref()).unwrap().unwrap(), [OF_SCHEDULER, OF_KUBELET]);
        let received = Received::Patches { files: other.patches.clone(), phases: vec![Phase::ControlPlane] };
        remember_own_settings(context, received).await.unwrap();
        assert_eq!(former_patches(context.host), None);
        assert_eq!(names(&compare_own_settings(context, &other).await.unwrap().patches), [OF_KUBELET]);
    });
}

#[test]
fn programs_are_replaced_only_if_the_bundle_has_changed() {
    let machine = |runc: &str| {
        let mut machine = node("");
        machine.file(RUNC, runc).file("/usr/local/bin/containerd", "1");
        machine.file("/var/lib/kubewright/earlier/notes.json", format!(r#"{{"files": {{"{RUNC}": null}}}}"#));
        machine
    };
    let (old, new) = (with_bundle("v1.37.0", "1", "1"), with_bundle("v1.37.0", "2", "1"));
    let known = || Some(Received::Unchanged(old.clone()));
    let nothing = BundleChanges::default();
    assert_eq!(names(&compare(machine("1"), known(), &new).bundle.programs), [RUNC]);
    assert_eq!(compare(machine("1"), known(), &with_bundle("v1.37.0", "1", "2")).bundle, nothing);
    // An administrator has installed a fix.
    assert_eq!(compare(machine("3"), Some(Received::All(old.clone())), &old).bundle, nothing);
    // Without a record, it is unknown which of the two is newer.
    assert_eq!(compare(machine("1"), None, &old).bundle, nothing);
    let unexplained = BundleChanges { unexplained: vec![RUNC.into()], ..BundleChanges::default() };
    assert_eq!(compare(machine("3"), known(), &old).bundle, unexplained);
    // The node was upgraded by hand.
    let earlier = Some(Received::All(with_bundle("v1.36.0", "1", "1")));
    assert_eq!(compare(machine("2"), earlier, &new).bundle, nothing);
    // The container runtime did not come from a bundle.
    assert_eq!(compare(node(""), known(), &new).bundle, nothing);
}

#[test]
fn only_a_new_host_of_another_bundle_lacks_the_network_manifest() {
    const MANIFEST: &str = "/opt/kubewright/networks/calico.yaml";
    const NOTES: (&str, &str) =
        ("/var/lib/kubewright/earlier/notes.json", r#"{"files": {"/usr/bin/kubelet": null}}"#);
    let entry = Entry { path: format!("root{MANIFEST}"), mode: 0o644, size: 0, sha256: bundle::digest(b"") };
    let wanted = Manifest::new("v1.37.0", "amd64", vec![entry]).unwrap().into();
    let lacks = |files: &[(&str, &str)]| {
        let mut machine = FakeHost::ready();
        files.iter().for_each(|(path, text)| _ = machine.file(path, *text));
        let (changes, _) =
            Testbed::new(machine).run(async |context| programs::compare(context, None, &wanted).await);
        changes.unwrap().lacks_network_manifest
    };
    assert!(lacks(&[NOTES]));
    assert!(!lacks(&[]));
    assert!(!lacks(&[NOTES, (MANIFEST, "")]));
    assert!(!lacks(&[NOTES, ("/etc/kubernetes/kubelet.conf", "")]));
}

#[test]
fn a_memory_of_version_1_opens_whole() {
    let (mut machine, stored) = (node(""), kubeadm::testbed::stored("received.json"));
    machine.file("/var/lib/kubelet/kubewright/received.json", stored.clone());
    let memory = Memory::load(&machine).unwrap();
    assert_eq!(memory.bundle.as_ref().unwrap().version, "v1.37.0");
    assert_eq!(serde_json::to_vec(&memory).unwrap(), stored);
}
