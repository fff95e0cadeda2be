//! Tests of `upgrade node --drain --bundle` on an in-memory Windows machine.

use host::windows::{Service, ServiceState};

use super::super::Programs;
use super::*;
use crate::actions::act::Act;
use crate::actions::bundled::Pin;
use crate::actions::node::drain::Losses;
use crate::testbed::Testbed;
use crate::testbed::fake_host::FakeHost;
use crate::upgrade::drain_and_replace::{Care, plan};

const BUNDLE: &str = "/node.bundle";
const FILES: [&str; 4] =
    ["/k/containerd.exe", "/k/flanneld.exe", "/k/kubelet.exe", "/opt/cni/bin/flannel.exe"];
const TIMEOUT: Duration = Duration::from_secs(1);

/// A node on which these programs are old, and whose service `containerd` runs `runtime`.
fn node(old: &[&str], runtime: &str) -> FakeHost {
    let content = |path: &str| bundle::Content {
        path: format!("root{path}"),
        mode: 0o755,
        source: bundle::Source::Text("new".into()),
    };
    let mut bytes = Vec::new();
    bundle::write(&mut bytes, "v1.37.1", bundle::windows::ARCHITECTURE, &FILES.map(content)).unwrap();
    let mut machine = FakeHost::plain_windows();
    machine.file(BUNDLE, bytes);
    for path in FILES.into_iter().chain([THIS_PROGRAM, WINDOWS_KUBEWRIGHT, WINDOWS_KUBEADM]) {
        machine.file(path, if old.contains(&path) { "old" } else { "new" });
    }
    let service = Service {
        name: "containerd".into(),
        command: vec![runtime.into()],
        depends_on: Vec::new(),
        starts_at_boot: true,
    };
    machine.windows.as_mut().unwrap().services.push((service, ServiceState::Running));
    machine
}

/// What the optional steps of an upgrade do, in order.
fn planned(machine: FakeHost) -> Vec<String> {
    let care = Care {
        drain: Some((Losses::default(), TIMEOUT)),
        bundle: Some((BUNDLE.into(), Pin::Unpinned)),
        packages: false,
    };
    let testbed = Testbed::new(machine);
    let (around, _) = testbed.run(async |context| {
        let package = care.open(context, "v1.37.0").unwrap();
        plan(context, care.drain, package.as_ref().map(Programs::Bundle), TIMEOUT, None, None).await.unwrap()
    });
    let in_words = |change: &Change| {
        let touch = match change {
            Change::Host(change) => change.touch(),
            Change::Kubelet(change) => change.touch(),
            Change::Node(change) => change.touch(),
            other => panic!("{other:?}"),
        };
        touch.map_or("wait".to_owned(), |touch| format!("{} {}", touch.verb, touch.target))
    };
    around.drain.iter().chain(&around.after).flat_map(|step| &step.changes).map(in_words).collect()
}

#[test]
fn the_node_is_drained_while_all_its_programs_are_replaced() {
    let old = [&FILES[..], &[WINDOWS_KUBEWRIGHT, WINDOWS_KUBEADM][..]].concat();
    let expected = [
        "drain Node vm",
        "write /k/kubewright.exe",
        "write /k/kubeadm.exe",
        "stop kubelet",
        "write root/k/containerd.exe",
        "write root/k/flanneld.exe",
        "write root/k/kubelet.exe",
        "write root/opt/cni/bin/flannel.exe",
        "restart containerd",
        "start kubelet",
        "wait",
        "wait",
        "open Node vm",
    ];
    assert_eq!(planned(node(&old, r"c:\k\containerd.exe")), expected);
}

#[test]
fn a_containerd_from_elsewhere_is_left_to_the_administrator() {
    let machine =
        node(&["/k/containerd.exe", "/k/kubelet.exe"], r"C:\Program Files\containerd\containerd.exe");
    let expected = [
        "drain Node vm",
        "stop kubelet",
        "write root/k/kubelet.exe",
        "start kubelet",
        "wait",
        "wait",
        "open Node vm",
    ];
    assert_eq!(planned(machine), expected);
}

#[test]
fn replacing_kubeadm_alone_does_not_stop_the_kubelet() {
    let machine = node(&[WINDOWS_KUBEADM], r"C:\k\containerd.exe");
    assert_eq!(planned(machine), ["drain Node vm", "write /k/kubeadm.exe", "wait", "open Node vm"]);
}

#[test]
fn a_resumed_upgrade_replaces_nothing_again_and_uncordons() {
    assert_eq!(planned(node(&[], r"C:\k\containerd.exe")), ["drain Node vm", "wait", "open Node vm"]);
}
