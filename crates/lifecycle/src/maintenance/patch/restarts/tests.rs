use std::io::ErrorKind;

use kubeadm::CalledAs;
use kubeadm::testbed::Testbed;
use kubeadm::testbed::fake_host::{FakeHost, output};

use super::super::processes::tests::{LIBRARY, add_process};
use super::super::{Order, Prospect, Reboot, look};
use super::OutdatedReason::{
    Connection, Disruptive, Due, Essential, Excluded, NotRestartable, UnknownExclusion, Unreadable,
};
use super::*;

/// Lets systemd describe a unit. The given properties override those of an ordinary service.
fn describe(host: &mut FakeHost, unit: &str, properties: &str) {
    let answer = format!("{properties}\nLoadState=loaded\nType=notify\nKillMode=control-group\nMainPID=7\n");
    host.says(&format!("{:?}", Query::ServiceRestart(unit)), output(true, &answer));
}

/// A host whose process 7 belongs to this unit, and maps a replaced library.
fn with_service(unit: &str, program: &str, properties: &str) -> FakeHost {
    let mut host = FakeHost::ready();
    add_process(&mut host, 1, "systemd", "/init.scope", &[]);
    add_process(&mut host, 7, program, &format!("/system.slice/{unit}"), &[LIBRARY]);
    describe(&mut host, unit, properties);
    host
}

fn reasons(host: &FakeHost) -> Vec<OutdatedReason> {
    observe(host).unwrap().into_iter().map(|it| it.reason).collect()
}

fn plan(host: FakeHost, reboot: Reboot) -> Prospect {
    let order = Order { command: vec!["true".into()], reboot, with_runtime: false };
    let mut testbed = Testbed::new(host);
    testbed.called_as = CalledAs::Kubewright;
    Prospect { has_command: false, ..testbed.run(async |context| look(context, &order).await).0.unwrap() }
}

#[test]
fn a_service_is_due_unless_its_restart_does_harm_or_nothing() {
    for (unit, program, properties, expected) in [
        ("cron.service", "cron", "KillMode=process", Due),
        ("systemd-resolved.service", "systemd-resolve", "", Due),
        ("kubelet.service", "kubelet", "", Due),
        ("nginx.service", "nginx", "MainPID=5\nKillMode=mixed", Due),
        ("ssh.service", "sshd", "KillMode=process", Due),
        ("ssh.service", "sshd", "", Connection),
        ("containerd.service", "containerd-shim", "", Essential),
        ("etcd.service", "sh", "", Essential),
        ("snap.store.daemon.service", "etcd", "", Essential),
        ("kubewright-proxy.service", "kubewright", "", Essential),
        ("dbus.service", "dbus-daemon", "", Disruptive),
        ("getty@tty1.service", "agetty", "", Disruptive),
        ("systemd-networkd.service", "systemd-network", "", Disruptive),
        ("ceph-osd@3.service", "ceph-osd", "", Disruptive),
        ("nfs-mountd.service", "rpc.mountd", "", Disruptive),
        ("session-3.scope", "bash", "", NotRestartable),
        ("cron.service", "backup", "KillMode=process\nMainPID=5", NotRestartable),
        ("backup.service", "backup", "Type=oneshot", NotRestartable),
        ("run-u5.service", "backup", "Transient=yes", NotRestartable),
        ("auditd.service", "auditd", "RefuseManualStop=yes", NotRestartable),
        ("removed.service", "removed", "LoadState=not-found", NotRestartable),
    ] {
        assert_eq!(reasons(&with_service(unit, program, properties)), [expected], "{unit} {properties}");
    }
}

#[test]
fn the_runtime_is_not_restarted_through_a_dependency() {
    let mut host = with_service("vault.service", "vault", r#"RequiredBy=a.target "srv-a\\x2db.service""#);
    describe(&mut host, "a.target", "ConsistsOf=vault.service");
    describe(&mut host, r"srv-a\x2db.service", "");
    assert_eq!(reasons(&host), [Due]);
    for properties in ["RefuseManualStop=yes", "BoundBy=srv.mount"] {
        describe(&mut host, r"srv-a\x2db.service", properties);
        describe(&mut host, "srv.mount", "");
        assert_eq!(reasons(&host), [Disruptive], "{properties}");
    }
    describe(&mut host, r"srv-a\x2db.service", "BoundBy=containerd.service");
    describe(&mut host, "containerd.service", "");
    assert_eq!(reasons(&host), [Essential]);
}

#[test]
fn another_version_of_the_kubelet_is_not_started() {
    let mut host = with_service("kubelet.service", "kubelet", "");
    add_process(&mut host, 7, "kubelet", "/system.slice/kubelet.service", &["/usr/bin/kubelet"]);
    host.link("/proc/7/exe", "/usr/bin/kubelet (deleted)");
    assert_eq!(reasons(&host), [Essential]);
}

#[test]
fn the_service_that_has_started_a_run_stays_unless_it_is_openssh() {
    for (unit, expected) in [("teleport.service", Connection), ("sshd.service", Due)] {
        let mut host = with_service(unit, "listener", "KillMode=process");
        add_process(&mut host, 8, "kubewright", "/user.slice/user-0.slice/session-3.scope", &[]);
        assert_eq!(reasons(&host), [Due]);
        host.file("/proc/8/status", "Name:\tkubewright\nPPid:\t7\n");
        assert_eq!(reasons(&host), [expected]);
    }
}

#[test]
fn the_exclusions_of_the_administrator_hold() {
    for (text, expected) in [
        ("$nrconf{override_rc}{qr(^redis)} = 0;", Excluded),
        ("$nrconf{blacklist} = [qr(^/usr/bin/redis-server$)];", Excluded),
        ("$nrconf{override_rc}{qr(^(?!cron))} = 0;", UnknownExclusion),
        ("$nrconf{restart} = 'l';", Due),
    ] {
        let mut host = with_service("redis.service", "redis-server", "");
        assert_eq!(reasons(host.file("/etc/needrestart/needrestart.conf", text)), [expected], "{text}");
    }
}

#[test]
fn a_process_that_cannot_be_read_is_named_and_causes_no_drain() {
    let mut host = with_service("guard.service", "guard", "");
    host.unreadable("/proc/7/maps", ErrorKind::PermissionDenied);
    assert_eq!(reasons(&host), [Unreadable]);
    let prospect = plan(host, Reboot::Auto);
    let expected = "old libraries or binaries may still be used by guard.service [guard] (the memory maps cannot be read)";
    assert_eq!((prospect.has_work(), OutdatedUnit::notes(&prospect.outdated)[0].as_str()), (false, expected));
}

#[test]
fn code_that_others_have_replaced_is_work_only_if_a_restart_is_due() {
    let mut host = with_service("dbus.service", "dbus-daemon", "");
    let named = plan(host.clone(), Reboot::Auto);
    assert_eq!((named.has_work(), named.outdated.len()), (false, 1));
    add_process(&mut host, 1, "systemd", "/init.scope", &[LIBRARY]);
    let due = plan(host.clone(), Reboot::Auto);
    assert_eq!((due.has_work(), due.reboots, due.summary().as_str()), (true, false, "restart systemd"));
    assert_eq!(plan(host, Reboot::Always).summary(), "reboot");
}

#[test]
fn a_service_that_fails_after_its_restart_fails_the_patch() {
    for (state, is_running) in
        [("active", true), ("inactive", true), ("failed", false), ("activating", false)]
    {
        let mut host = FakeHost::ready();
        host.says(r#"ServiceActive("kubelet.service")"#, output(state == "active", state));
        let units = BTreeSet::from(["kubelet.service".into(), MANAGER.into()]);
        let checked = Testbed::new(host).run(async |context| require_running(context.host, &units)).0;
        assert_eq!(checked.is_ok(), is_running, "{state}");
    }
}
