//! Tests on fake hosts, including kinds of machine that cannot be booted for a test.

use kubeadm::preflight::OTHER_NETWORKS;
use kubeadm::testbed::Testbed;
use kubeadm::testbed::fake_host::{FakeHost, output};

use super::*;

fn look_at(machine: FakeHost, request: &CheckRequest) -> Checked {
    let mut testbed = Testbed::new(machine);
    testbed.called_as = kubeadm::CalledAs::Kubewright;
    testbed.run(async |context| check(context, request).await).0.unwrap()
}

/// Returns the value and the readiness of the named fact.
fn fact(machine: &FakeHost, name: &str) -> (CheckResult, HostReadiness) {
    let checked = look_at(machine.clone(), &CheckRequest::default());
    let fact = checked.facts.into_iter().find(|fact| fact.name == name).unwrap();
    (fact.found.clone(), fact.verdict())
}

fn text(text: &str) -> CheckResult {
    CheckResult::Text(text.into())
}

#[test]
fn selinux_is_noted_where_a_policy_is_applied() {
    let check = |mode: Option<&str>, expected: &str, verdict| {
        let mut host = FakeHost::ready();
        mode.iter().for_each(|mode| _ = host.file("/sys/fs/selinux/enforce", mode));
        assert_eq!(fact(&host, "selinux"), (text(expected), verdict));
    };
    check(None, "disabled", HostReadiness::Ok);
    check(Some("0"), "permissive", HostReadiness::Ok);
    check(Some("1"), "enforcing", HostReadiness::Note);
}

#[test]
fn a_policy_that_would_confine_the_kubelet_is_named_until_its_label_is_overridden() {
    const LABELS: &str = "/etc/selinux/default/contexts/files/file_contexts";
    for (local, expected) in [("", true), ("/usr/bin/kubelet    system_u:object_r:bin_t:s0\n", false)] {
        let mut host = FakeHost::ready();
        host.file("/sys/fs/selinux/enforce", "1")
            .file(LABELS, "/usr/bin/kubelet\t--\tsystem_u:object_r:kubelet_exec_t:s0\n")
            .file(&format!("{LABELS}.local"), local);
        let checked = format!("{:?}", look_at(host, &CheckRequest::default()));
        assert_eq!(checked.contains("semanage fcontext"), expected, "{checked}");
    }
}

#[test]
fn the_kind_of_iptables_is_that_of_its_program() {
    let check = |program: Option<&str>, expected: &str, verdict| {
        let mut host = FakeHost::ready();
        if let Some(program) = program {
            host.programs.insert("iptables");
            host.file(program, "").link("/usr/bin/iptables", program);
        }
        assert_eq!(fact(&host, "iptables"), (text(expected), verdict));
    };
    check(Some("/usr/sbin/xtables-nft-multi"), "nft", HostReadiness::Ok);
    check(Some("/usr/sbin/xtables-legacy-multi"), "legacy", HostReadiness::Ok);
    check(None, "none", HostReadiness::Note);
}

#[test]
fn firewalls_are_named_with_the_ports_that_others_must_reach() {
    let mut host = FakeHost::ready();
    host.file("/etc/ufw/ufw.conf", "# on\nENABLED=yes\nLOGLEVEL=low\n")
        .says("ServiceActive(\"firewalld\")", output(true, "active\n"));
    let request = CheckRequest { is_worker: true, ..CheckRequest::default() };
    let checked = look_at(host, &request);
    let fact = checked.facts.iter().find(|fact| fact.name == "firewalls").unwrap();
    assert_eq!(fact.found, CheckResult::texts(["firewalld", "ufw"]));
    let is_complete = |remark: &Remark| remark.message.ends_with(OTHER_NETWORKS);
    assert!(fact.remarks.iter().all(is_complete), "{:?}", fact.remarks);
    let help: Vec<_> = fact.remarks.iter().filter_map(|remark| remark.help.as_deref()).collect();
    assert!(
        help[0].starts_with(
            "firewall-cmd --permanent --add-port=10250/tcp --add-port=4789/udp --add-port=8472/udp && "
        ),
        "{help:?}"
    );
    assert!(
        help[0].contains("--zone=trusted --add-source=10.244.0.0/16 --add-source=10.96.0.0/12 "),
        "{help:?}"
    );
    assert!(
        help[1]
            .starts_with("ufw allow 10250/tcp && ufw allow 4789,8472/udp && ufw allow from 10.244.0.0/16 "),
        "{help:?}"
    );
}

#[test]
fn modules_may_be_built_into_the_kernel() {
    let mut host = FakeHost::ready();
    assert_eq!(fact(&host, "kernel-modules"), (CheckResult::List(Vec::new()), HostReadiness::Prepare));
    let built_in = "kernel/fs/overlayfs/overlay.ko\nkernel/net/bridge/br_netfilter.ko\n";
    host.file("/lib/modules/6.18.44/modules.builtin", built_in);
    assert_eq!(
        fact(&host, "kernel-modules"),
        (CheckResult::texts(["overlay", "br_netfilter"]), HostReadiness::Ok)
    );
}

#[test]
fn a_host_name_has_to_name_one_machine() {
    let check = |name: &str, verdict| {
        let mut host = FakeHost::ready();
        host.facts.host_name = name.into();
        assert_eq!(fact(&host, "host-name"), (text(name), verdict));
    };
    check("Node-1", HostReadiness::Ok);
    check("node_1", HostReadiness::Fix);
    check("localhost", HostReadiness::Fix);
}

#[test]
fn packages_that_are_not_held_are_noted() {
    let mut host = FakeHost::ready();
    let package =
        |state: &str| format!("Package: kubelet\nStatus: {state} ok installed\nVersion: 1.37.0-1.1\n");
    host.file("/var/lib/dpkg/status", package("install"));
    assert_eq!(fact(&host, "kubernetes-packages").1, HostReadiness::Note);
    host.file("/var/lib/dpkg/status", package("hold"));
    assert_eq!(fact(&host, "kubernetes-packages").1, HostReadiness::Ok);
}

#[test]
fn the_kubelet_of_every_supported_cluster_is_accepted() {
    for (version, is_too_old) in [("1.30.9", true), ("1.33.4", false), ("1.34.3", false)] {
        let mut host = FakeHost::ready();
        host.says("KubeletVersion", output(true, &format!("Kubernetes v{version}\n")));
        assert_eq!(fact(&host, "kubelet").1 == HostReadiness::Fix, is_too_old, "{version}");
    }
}

#[test]
fn a_worker_needs_less_than_a_control_plane() {
    let mut host = FakeHost::ready();
    host.facts.processors = 1;
    host.listening("[::]:6443");
    let verdict = |is_worker| {
        let checked = look_at(host.clone(), &CheckRequest { is_worker, ..CheckRequest::default() });
        let verdict = |name| checked.facts.iter().find(|fact| fact.name == name).unwrap().verdict();
        (verdict("cpus"), verdict("ports-in-use"))
    };
    assert_eq!(verdict(false), (HostReadiness::Fix, HostReadiness::Fix));
    assert_eq!(verdict(true), (HostReadiness::Ok, HostReadiness::Ok));
}

#[test]
fn the_adapter_of_the_default_route_is_the_one_that_counts() {
    use host::facts::{Interface, NetworkFacts, Route};
    let interface = |name: &str, address: [u8; 4]| Interface {
        name: name.into(),
        up: true,
        loopback: false,
        point_to_point: false,
        addresses: vec![(address.into(), 24)],
    };
    let route = Route { destination: ([0, 0, 0, 0].into(), 0), gateway: None, interface: "eth0".into() };
    let interfaces = vec![interface("eth0", [10, 0, 0, 2]), interface("eth1", [192, 168, 5, 2])];
    let adapters = [("eth0", [10, 0, 0, 2].into()), ("eth1", [192, 168, 5, 2].into())];
    let judge = |routes: &[Route], adapters| {
        let network = NetworkFacts { interfaces: interfaces.clone(), routes: Some(routes.to_vec()) };
        network::judge_adapters(&network, adapters, "kubewright node prepare")
            .map(|remark| remark.help.unwrap())
    };
    assert_eq!(judge(std::slice::from_ref(&route), &adapters[..1]), None);
    let help = judge(&[route], &adapters).unwrap();
    assert!(help.contains("node prepare --route eth1"), "{help}");
    let help = judge(&[], &adapters).unwrap();
    assert!(help.contains("--apiserver-advertise-address 10.0.0.2"), "{help}");
}

#[test]
fn interfaces_of_the_cluster_are_no_adapters() {
    for name in ["flannel.1", "flannel-v6.1", "tunl0", "vxlan.calico", "cilium_host", "kube-ipvs0"] {
        assert!(network::is_of_cluster(name), "{name}");
    }
    for name in ["eth1", "bond0.12", "wg0", "vxlan0"] {
        assert!(!network::is_of_cluster(name), "{name}");
    }
}

/// Models a machine that gets its routes only from router advertisements.
#[test]
fn the_parameters_are_those_that_init_wants_for_its_address() {
    let mut host = FakeHost::ready();
    host.addresses = vec![[10, 0, 2, 15].into(), "fd00::5".parse().unwrap()];
    host.routes = vec![(("0.0.0.0".parse().unwrap(), 0), "eth0")];
    host.file("/proc/sys/net/bridge/bridge-nf-call-iptables", "1")
        .file("/proc/sys/net/bridge/bridge-nf-call-ip6tables", "1")
        .file("/proc/sys/net/ipv6/conf/default/forwarding", "0\n");
    assert_eq!(fact(&host, "kernel-parameters").1, HostReadiness::Ok);
    host.file("/proc/sys/net/bridge/bridge-nf-call-iptables", "0");
    assert_eq!(fact(&host, "kernel-parameters").1, HostReadiness::Prepare);
    host.file("/proc/sys/net/bridge/bridge-nf-call-iptables", "1");
    host.routes = vec![(("::".parse().unwrap(), 0), "eth0")];
    assert_eq!(fact(&host, "kernel-parameters").1, HostReadiness::Prepare);
    let checked = look_at(host, &CheckRequest::default());
    let adapters = checked.facts.iter().find(|fact| fact.name == "network-adapters").unwrap();
    let help = adapters.remarks[0].help.as_deref().unwrap();
    assert!(help.ends_with("--apiserver-advertise-address 10.0.2.15"), "{help}");
}

#[test]
fn a_module_that_is_not_installed_needs_its_package() {
    let mut host = FakeHost::ready();
    let release = host.facts().unwrap().kernel_release;
    host.file("/etc/os-release", "ID=rhel\n").file(&format!("/lib/modules/{release}/modules.dep"), "");
    assert_eq!(fact(&host, "kernel-modules").1, HostReadiness::Fix);
    assert!(
        format!("{:?}", look_at(host, &CheckRequest::default()))
            .contains(&format!("kernel-modules-extra-{release}"))
    );
}

#[test]
fn an_unfinished_preparation_is_reported() {
    let mut host = FakeHost::ready();
    let facts = look_at(host.clone(), &CheckRequest::default()).facts;
    assert!(facts.iter().all(|fact| fact.name != "preparation"));
    host.file("/var/lib/kubewright/earlier/unfinished", "");
    assert_eq!(fact(&host, "preparation"), (text("unfinished"), HostReadiness::Prepare));
}
