//! Tests the files that the program creates, those that its shell commands create, and the diagnosis of a
//! misconfigured worker.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use cluster::artifacts::kubeconfig::{Credentials, Kubeconfig};
use host::{Explain, Observe, Secret};
use jiff::SignedDuration;
use kubeadm::actions::bundled::Pin;
use kubeadm::testbed::api::{Api, status};
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, now};
use pki::{CaSpec, Certificate, ExtendedUsage, Identity, KeyAlgorithm, LeafSpec, PrivateKey, Validity};

use super::action::NOTE;
use super::check::Check;
use super::*;

/// The files that are prepared on another machine and copied to the worker.
const BROUGHT: [&str; 8] = [
    "ca.crt",
    "vm.crt",
    "vm.key",
    "vm.kubeconfig",
    "kube-proxy.kubeconfig",
    "kubelet",
    "kube-proxy",
    "kubectl",
];

fn request() -> WorkerRequest {
    WorkerRequest {
        name: None,
        address: Some("10.0.0.21".into()),
        server: Some("https://10.0.0.11:6443".into()),
        authority: "/etc/kubernetes/pki/ca.crt".into(),
        authority_key: "/etc/kubernetes/pki/ca.key".into(),
        days: 1000,
        directory: None,
        bundle: Some("/node.bundle".into()),
        pin: Pin::Unpinned,
        config: Some("/own.yaml".into()),
    }
}

fn machine() -> FakeHost {
    let mut machine = FakeHost::ready();
    machine.directory("/usr/local/bin").directory("/etc/systemd/system");
    BROUGHT.iter().for_each(|name| _ = machine.file(&format!("vm/{name}"), name));
    machine.file(
        "/own.yaml",
        "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nclusterDNS: [10.32.0.10]\n",
    );
    machine
}

fn step(name: &str) -> Chosen {
    Chosen::One(STEPS.iter().find(|step| step.name == name).unwrap())
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the test looks at what a shell has done")]
fn a_shell_makes_the_same_files_of_the_commands_that_are_shown() {
    const STEPS: [&str; 4] = ["dirs", "place", "kubelet", "proxy"];
    let root = tempfile::tempdir().unwrap();
    let prefix = root.path().display().to_string();
    fs::create_dir(root.path().join("vm")).unwrap();
    BROUGHT.iter().for_each(|name| fs::write(root.path().join("vm").join(name), name).unwrap());
    let testbed = Testbed::new(machine());
    let (script, host) = testbed.run(async |context| {
        let mut script = String::from("set -eu\n");
        for name in STEPS {
            run(context, &request(), step(name)).await.unwrap();
            script += &show(context, &request(), step(name)).unwrap();
        }
        script
    });
    // Move the script's paths below this test's directory.
    let places = ["/etc/", "/opt/", "/usr/", "/var/"];
    let script =
        places.iter().fold(script, |script, place| script.replace(place, &format!("{prefix}{place}")));
    let made = ["/etc/systemd/system", "/usr/local/bin"].map(|path| format!("{prefix}{path}"));
    made.iter().for_each(|directory| fs::create_dir_all(directory).unwrap());
    let output = Command::new("sh").arg("-c").arg(&script).current_dir(root.path()).output().unwrap();
    assert!(output.status.success(), "{}\n{script}", String::from_utf8_lossy(&output.stderr));
    assert!(host.files().len() >= 13, "{:?}", host.files().keys());
    // The in-memory host represents a link as a copy of its target.
    for (path, expected) in host.files().into_iter().filter(|(path, _)| path != Path::new(files::DROP_IN)) {
        let found = format!("{prefix}{}", path.display());
        let content = fs::read_to_string(&found).unwrap_or_else(|e| panic!("{found}: {e}"));
        assert_eq!(content.replace(&prefix, ""), String::from_utf8(expected.content).unwrap(), "{found}");
        let mode = fs::metadata(&found).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode, expected.mode, "{found}");
    }
    assert_eq!(
        fs::read_link(format!("{prefix}{}", files::DROP_IN)).unwrap(),
        std::path::Path::new("/dev/null")
    );
}

#[test]
fn the_kubelet_has_the_documented_settings() {
    let mut machine = machine();
    machine.file("/run/systemd/resolve/resolv.conf", "");
    let request = WorkerRequest { config: None, ..request() };
    let (script, _) =
        Testbed::new(machine).run(async |context| show(context, &request, step("kubelet")).unwrap());
    for setting in [
        "anonymous:\n    enabled: false",
        "webhook:\n    enabled: true",
        "clientCAFile: /var/lib/kubernetes/ca.crt",
        "authorization:\n  mode: Webhook",
        "clusterDomain: cluster.local",
        "clusterDNS:\n- 10.96.0.10",
        "resolvConf: /run/systemd/resolve/resolv.conf",
        "runtimeRequestTimeout: 15m0s",
    ] {
        assert!(script.contains(setting), "{setting}\n{script}");
    }
}

#[test]
fn own_settings_come_before_others() {
    let testbed = Testbed::new(machine());
    let (script, _) = testbed.run(async |context| show(context, &request(), step("kubelet")).unwrap());
    assert!(script.contains("clusterDNS:\n- 10.32.0.10\n"), "{script}");
}

#[test]
fn all_steps_are_one_script_for_both_machines() {
    let testbed = Testbed::new(machine());
    let (script, _) = testbed.run(async |context| show(context, &request(), Chosen::All).unwrap());
    let titles = STEPS.iter().filter(|step| step.name != REMOVE).map(|step| format!("\n# {}\n", step.title));
    let places: Vec<usize> = titles.map(|title| script.find(&title).unwrap()).collect();
    assert!(places.is_sorted());
    let end = script.find("# The other steps run on the worker.").unwrap();
    assert!(places[1] < end && end < places[2], "{script}");
}

#[test]
fn a_worker_is_only_made_on_its_machine_and_never_of_another_node() {
    let check = |machine: FakeHost, name: &str, chosen, expected: Result<Arrival, &str>| {
        let request = WorkerRequest { name: Some(name.into()), ..request() };
        let testbed = Testbed::new(machine);
        let (arrival, host) = testbed.run(async |context| run(context, &request, chosen).await);
        assert_eq!(arrival.map_err(|e| e.code().0), expected);
        assert!(host.files().is_empty());
    };
    let mut made = machine();
    made.file("w1/kube-proxy.crt", "").file("w1/kube-proxy.kubeconfig", "");
    let elsewhere = Arrival::Elsewhere { directory: "w1".into(), node: "w1".into() };
    check(made, "w1", Chosen::All, Ok(elsewhere));
    check(machine(), "w1", step("place"), Err("hard-way.other-host"));
    check(machine(), "-w", step("place"), Err("hard-way.usage"));
    let mut node = machine();
    node.file("/etc/kubernetes/kubelet.conf", "");
    check(node, "vm", step("place"), Err("hard-way.is-node"));
    check(machine(), "vm", step("remove"), Err("hard-way.not-made"));
}

#[test]
fn what_was_there_before_is_neither_replaced_nor_removed() {
    let mut machine = machine();
    machine.file("/usr/local/bin/kubectl", "mine").directory("/var/lib/kubelet");
    machine.file("/opt/cni/bin/bridge", "");
    let testbed = Testbed::new(machine);
    let (error, host) = testbed.run(async |context| {
        run(context, &request(), step("dirs")).await.unwrap();
        run(context, &request(), step("place")).await.unwrap_err()
    });
    assert_eq!(error.code().0, "hard-way.taken");
    assert_eq!(host.read(Path::new("/usr/local/bin/kubectl")).unwrap().unwrap(), b"mine");
    let noted = String::from_utf8(host.read(Path::new(NOTE)).unwrap().unwrap()).unwrap();
    assert_eq!(
        noted.lines().collect::<Vec<_>>(),
        ["/opt/cni", "/opt/cni/bin", "/usr/local/bin/kubectl", "/var/lib/kubelet"]
    );
}

/// A CA that expires `end` hours from now.
fn authority(end: i64) -> (Certificate, PrivateKey) {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let hours = SignedDuration::from_hours;
    let validity = Validity { not_before: now() - hours(1000), not_after: now() + hours(end) };
    (pki::issue_ca(&key, &CaSpec { common_name: "kubernetes".into(), validity }).unwrap(), key)
}

/// A machine whose kubelet has a certificate for this name, and trusts a CA.
fn worker(name: &str, signer: &(Certificate, PrivateKey), trusted: &Certificate, server: &str) -> FakeHost {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
    let hours = SignedDuration::from_hours;
    let spec = LeafSpec {
        identity: Identity {
            common_name: format!("system:node:{name}"),
            organizations: vec!["system:nodes".into()],
            ..Identity::default()
        },
        usages: vec![ExtendedUsage::ClientAuth],
        validity: Validity { not_before: now() - hours(10), not_after: now() + hours(10) },
    };
    let certificate = pki::issue_leaf(&signer.0, &signer.1, key.public_key(), &spec).unwrap();
    let credentials = Credentials::Certificate {
        certificate: certificate.to_pem().into_bytes(),
        key: Secret::new(key.to_pem().as_bytes().to_vec()),
    };
    let kubeconfig = Kubeconfig::new(server, "kubernetes", name, trusted.to_pem().as_bytes(), &credentials);
    let mut machine = FakeHost::ready();
    machine
        .file(worker::CA_CERTIFICATE, trusted.to_pem())
        .file(worker::KUBELET_KUBECONFIG, kubeconfig.render());
    machine
}

fn diagnose(machine: FakeHost, check: &Check) -> Result<String, &'static str> {
    Testbed::new(machine).run(async |context| check.run(context).await).0.map_err(|e| e.code().0)
}

#[test]
fn each_cause_has_a_diagnosis_of_its_own() {
    let (ours, other, old) = (authority(1000), authority(1000), authority(-1));
    let name = Check::Name { node: "vm".into() };
    let server = "https://10.0.0.11:6443";
    assert_eq!(diagnose(worker("w2", &ours, &ours.0, server), &name), Err("hard-way.wrong-name"));
    assert!(diagnose(worker("vm", &ours, &ours.0, server), &name).is_ok());
    assert_eq!(diagnose(worker("vm", &ours, &other.0, server), &Check::Authority), Err("hard-way.wrong-ca"));
    assert_eq!(diagnose(worker("vm", &old, &old.0, server), &Check::Authority), Err("hard-way.expired-ca"));
    assert!(diagnose(worker("vm", &ours, &ours.0, server), &Check::Authority).is_ok());

    let member = |answer: (u16, serde_json::Value)| {
        let api = Api::start(move |_| answer.clone());
        diagnose(worker("vm", &ours, &ours.0, &api.server), &Check::Member { node: "vm".into() })
    };
    assert_eq!(member(status(403, "Forbidden")), Err("hard-way.no-node-authorizer"));
    assert_eq!(member(status(401, "Unauthorized")), Err("hard-way.wrong-ca"));
    let ready = serde_json::json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    assert_eq!(member((200, ready)), Ok("node vm is Ready".into()));
    assert!(member((200, serde_json::json!({}))).is_ok_and(|found| found.contains("network plugin")));
}
