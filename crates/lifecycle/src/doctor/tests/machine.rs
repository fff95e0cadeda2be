//! Tests of the rules for the machine itself, and for an etcd member that does not start.

use cluster::artifacts::static_pod::Component;
use kubeadm::observed::manifest::Manifest;
use kubeadm::testbed::etcd_members::{answering, cluster as etcd_with, silent};

use super::this_node::api_server;
use super::*;

/// The faults after a change to a healthy case.
fn found(change: impl FnOnce(&mut Case)) -> Vec<Fault> {
    let mut case = healthy();
    case.machine.programs.extend(["du", "sort", "tail"]);
    change(&mut case);
    faults(case)
}

fn commands(fault: &Fault) -> Vec<&str> {
    fault.steps.iter().filter_map(|step| step.command.as_deref()).collect()
}

/// The member `cp1`, with its data in `/srv/etcd`.
fn member(complaint: Option<&str>) -> ComponentView {
    let container = json!({ "name": "etcd", "image": "x", "command": ["etcd", "--name=cp1", "--data-dir=/srv/etcd"],
        "volumeMounts": [{ "name": "data", "mountPath": "/srv/etcd" }] });
    let volume = json!({ "name": "data", "hostPath": { "path": "/srv/etcd" } });
    let pod = json!({ "spec": { "containers": [container], "volumes": [volume] } });
    let manifest = Some(Manifest::of(pod, Component::Etcd));
    ComponentView { component: Component::Etcd, manifest, ..api_server(&[], complaint) }
}

#[test]
fn a_full_disk_is_measured_from_its_mount_point() {
    let full = |mounts: Vec<(&'static str, &'static str)>| {
        found(|case| {
            case.components = vec![member(None)];
            case.machine.directory("/srv/etcd");
            (case.machine.free_space, case.machine.mounts) = (0, mounts);
        })
    };
    let root = full(vec![("/", "ext4")]).remove(0);
    assert_eq!(root.message, "the disk with /etc/kubernetes, /srv/etcd, /var/lib/kubelet is full");
    assert_eq!(commands(&root), ["du -xhd3 / | sort -h | tail -n 20"]);
    let separate = full(vec![("/srv", "ext4")]);
    let of_etcd = separate.iter().find(|fault| fault.message == "the disk with /srv/etcd is full").unwrap();
    assert_eq!(commands(of_etcd), ["du -xhd3 /srv | sort -h | tail -n 20"]);
}

#[test]
fn what_fails_only_after_a_boot_is_a_note() {
    const TABLE: &str = "/swap none swap sw 0 0\n";
    check(|case| _ = case.machine.file("/etc/fstab", TABLE), &["-swap"]);
    let allowed = |case: &mut Case| {
        case.machine.file("/etc/fstab", TABLE);
        case.kubelet.config["failSwapOn"] = json!(false);
    };
    check(allowed, &[]);
    let note = found(|case| _ = case.machine.file("/etc/sysctl.d/99-own.conf", "net.ipv4.ip_forward = 0\n"))
        .remove(0);
    assert_eq!((note.code.0, note.is_error()), ("doctor.host-check", false));
    assert_eq!(note.message, "/etc/sysctl.d/99-own.conf sets net.ipv4.ip_forward to 0 at boot");
    check(|case| _ = case.machine.programs.remove("losetup"), &["-host-check"]);
    check(|case| _ = case.machine.says("ClockSynchronized", output(true, "no\n")), &["-host-check"]);
}

#[test]
fn only_a_pod_network_with_a_bridge_needs_its_parameters() {
    let unfiltered = |case: &mut Case| {
        case.machine.file("/proc/sys/net/bridge/bridge-nf-call-iptables", "0\n");
        case.machine.file("/proc/sys/net/bridge/bridge-nf-call-ip6tables", "1\n");
    };
    check(unfiltered, &[]);
    let with_bridge = found(|case| {
        unfiltered(case);
        case.machine.directory("/sys/class/net/cni0");
    });
    assert_eq!(with_bridge[0].message, "net.bridge.bridge-nf-call-iptables has to be 1");
    assert!(with_bridge[0].help().unwrap().contains("kubewright node prepare"));
}

#[test]
fn forwarding_is_not_turned_on_if_that_would_cost_the_machine_its_routes() {
    let fault = |accepts: &str| {
        let route = format!("{0} 00 {0} 00 {0} 00000400 00000001 00000000 00450003 eth0\n", "0".repeat(32));
        let mut all = found(|case| {
            case.kubelet.config["clusterDNS"] = json!(["fd00::a"]);
            case.machine
                .file("/proc/net/ipv6_route", route)
                .file("/proc/sys/net/ipv6/conf/all/forwarding", "0\n");
            case.machine.file("/proc/sys/net/ipv6/conf/eth0/accept_ra", accepts);
        });
        all.remove(0)
    };
    assert!(fault("2\n").fix.is_some());
    let endangered = fault("1\n");
    assert!(endangered.fix.is_none() && endangered.steps[0].text.contains("eth0.accept_ra to 2"));
}

#[test]
fn a_member_that_does_not_start_gets_its_data_from_the_others_or_from_its_database() {
    let advice = |etcd: Result<ClusterStatus, String>| {
        let all =
            found(|case| (case.components, case.status.etcd) = (vec![member(Some("refused"))], Some(etcd)));
        let failing = all.iter().find(|fault| fault.code.0 == "doctor.component-failing").unwrap();
        commands(failing)[1..].join("; ")
    };
    let others = etcd_with(vec![silent(1), answering(2, &[1, 2, 3]), answering(3, &[1, 2, 3])]);
    assert_eq!(advice(Ok(others)), "kubewright etcd rejoin https://10.0.0.2:2379");
    assert_eq!(advice(Err("refused".into())), "kubewright etcd recover; kubewright etcd restore --help");
}

#[test]
fn the_default_limit_of_open_files_is_a_note_where_containerd_runs_the_pods() {
    let notes = |endpoint, limit: u32| {
        let mut all = found(|case| {
            case.endpoint = endpoint;
            case.machine.programs.extend(["mkdir", "printf", "tee"]);
            case.machine.says("ServiceExists(\"containerd\")", output(true, "LoadState=loaded\n")).unit(
                "containerd",
                "/usr/bin/containerd",
                &format!("OOMScoreAdjust=-999\nLimitNOFILESoft={limit}"),
            );
        });
        all.retain(|fault| fault.code.0 == "doctor.runtime-unit");
        all
    };
    let note = notes(cri::endpoint::CONTAINERD, 1024).remove(0);
    assert_eq!((note.message.as_str(), note.is_error()), ("Pods can open only 1024 files", false));
    assert!(commands(&note)[1].starts_with(r"printf '\n[Service]\nLimitNOFILE=1048576\n' |"));
    assert!(
        notes(cri::endpoint::CONTAINERD, 20000).is_empty() && notes(cri::endpoint::CRIO, 1024).is_empty()
    );
}
