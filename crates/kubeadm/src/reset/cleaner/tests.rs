//! Tests of the warnings about things that a reset cannot remove.

use std::io;

use host::failed_reads::AfterFailedRead;
use host::files::FileSpec;
use host::local::LocalHost;

use super::*;
use crate::testbed::Testbed;
use crate::testbed::fake_host::FakeHost;

fn cleaner(context: Context<'_>) -> Cleaner<'_> {
    Cleaner {
        context,
        cluster: None,
        permit: Permit::on_host(context, crate::situation::Operation::Reset).unwrap(),
        spared: Vec::new(),
        allows_quorum_loss: false,
        has_left: false,
        emptied_etcd_directories: Vec::new(),
        before: None,
        left: Vec::new(),
        kept: Vec::new(),
        incomplete: false,
        mounted: None,
    }
}

#[test]
fn a_kubelet_that_does_not_stop_is_told_as_the_reference_tells_it() {
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join("systemctl");
    stand_in::write(&program, "#!/bin/sh\necho 'Access denied' >&2\nexit 1\n").unwrap();
    let host = LocalHost::new(directory.path().to_str());
    let told = |called_as| {
        let mut bed = Testbed::new(FakeHost::ready());
        bed.called_as = called_as;
        let stop = async |context: Context<'_>| {
            cleaner(Context { host: &host, ..context }).perform(&ResetChange::StopKubelet).await.unwrap();
        };
        bed.run(stop);
        bed.warnings()
    };
    let expected = [
        "[reset] The kubelet service could not be stopped by kubeadm: [exit status 1]",
        "[reset] Please ensure kubelet is stopped manually",
    ];
    assert_eq!(told(CalledAs::Kubeadm), expected);
    assert!(told(CalledAs::Kubewright)[0].contains("Access denied"));
}

#[test]
fn a_file_that_stays_is_told_as_go_tells_it() {
    let path = "/etc/kubernetes/admin.conf";
    let error = HostError::file("remove", path, io::Error::from_raw_os_error(1));
    let expected = "unlinkat /etc/kubernetes/admin.conf: operation not permitted";
    assert_eq!(reason(CalledAs::Kubeadm, &error), expected);
    assert!(reason(CalledAs::Kubewright, &error).starts_with("cannot remove /etc/kubernetes/admin.conf"));
}

#[test]
fn a_member_leaves_also_without_data() {
    let reset = |has_data: bool| {
        let mut machine = FakeHost::ready();
        let manifest = "spec: {containers: [{name: etcd, image: etcd, command: [etcd, --name=cp1, --data-dir=/var/lib/etcd, \
                        --initial-advertise-peer-urls=https://10.0.0.1:2380, --advertise-client-urls=https://10.0.0.1:2379, \
                        '--initial-cluster=cp1=https://10.0.0.1:2380,cp2=https://10.0.0.2:2380']}]}";
        machine.file("/etc/kubernetes/manifests/etcd.yaml", manifest).directory("/var/lib/etcd");
        if has_data {
            machine.directory("/var/lib/etcd/member");
        }
        let mut bed = Testbed::new(machine);
        bed.called_as = CalledAs::Kubewright;
        let (done, _) = bed.run(async |context| {
            let mut cleaner = cleaner(context);
            let change = ResetChange::EmptyEtcd { directory: "/var/lib/etcd".into() };
            assert_eq!(cleaner.survey(&change).await.unwrap(), Survey::Needed);
            cleaner.perform(&change).await.map(|()| cleaner.left)
        });
        done
    };
    assert!(matches!(reset(true), Err(ResetError::Member(MemberError::StillMember { .. }))));
    let left = reset(false).unwrap();
    assert!(left[0].starts_with("[reset] Failed to remove etcd member: "), "{left:?}");
    assert!(left[0].contains("counts towards the quorum of cp2"), "{left:?}");
}

#[test]
fn only_a_file_that_exists_needs_to_be_removed() {
    let mut machine = FakeHost::ready();
    machine.file("/present", "");
    Testbed::new(machine).run(async |context| {
        for (path, expected) in [("/present", Survey::Needed), ("/absent", Survey::Done)] {
            assert_eq!(cleaner(context).survey(&ResetChange::Remove(path.into())).await.unwrap(), expected);
        }
    });
}

#[test]
fn only_kubewright_continues_after_a_mount_that_stays() {
    for (called_as, continues) in [(CalledAs::Kubeadm, false), (CalledAs::Kubewright, true)] {
        let mut machine = FakeHost::ready();
        machine.mounts.push(("/var/lib/kubelet/pods/a", "tmpfs"));
        machine.unreadable("/damaged", io::ErrorKind::Other);
        Testbed::new(machine).run(async |context| {
            let mut cleaner = cleaner(Context { called_as, ..context });
            // After a failed read, this rule makes the host refuse to unmount.
            context.host.failed_reads().set_rule(AfterFailedRead::Stop);
            context.host.read(Path::new("/damaged")).unwrap_err();
            let unmounted = cleaner.unmount_below(Path::new("/var/lib/kubelet"), UnmountFlags::default());
            assert_eq!((unmounted.is_ok(), cleaner.mounted.is_some()), (continues, continues));
        });
    }
}

#[test]
fn a_reset_without_a_container_runtime_is_incomplete() {
    let directory = tempfile::tempdir().unwrap();
    let cri_socket = format!("unix://{}/absent.sock", directory.path().display());
    Testbed::new(FakeHost::ready()).run(async |context| {
        let mut cleaner = cleaner(context);
        cleaner.remove_pods(&cri_socket).await;
        assert!(cleaner.incomplete);
        assert!(cleaner.left[0].starts_with("[reset] Failed to remove containers: "), "{:?}", cleaner.left);
    });
}

#[test]
fn only_the_entries_of_etcd_are_deleted_from_its_directory() {
    let (data, foreign) = ("/var/lib/etcd/member/snap/db", "/var/lib/etcd/notes");
    let mut machine = FakeHost::ready();
    machine.file(data, "").file(foreign, "");
    Testbed::new(machine).run(async |context| {
        let mut cleaner = Cleaner { has_left: true, ..cleaner(context) };
        cleaner.remove_etcd_data(Path::new("/var/lib/etcd")).await.unwrap();
        assert!(context.host.info(Path::new(data)).unwrap().is_none());
        assert!(context.host.info(Path::new(foreign)).unwrap().is_some());
    });
}

#[test]
fn what_etcd_writes_after_its_data_was_deleted_is_deleted_too() {
    let (directory, member) = (Path::new("/var/lib/etcd"), Path::new("/var/lib/etcd/member"));
    let remove_pods = ResetChange::RemovePods { cri_socket: "unix:///nowhere/runtime.sock".into() };
    // `reset phase cleanup-node` alone leaves the data.
    for (had_data, deletes_data) in [(true, true), (false, true), (true, false)] {
        let mut machine = FakeHost::ready();
        machine.directory(if had_data { "/var/lib/etcd/member" } else { "/var/lib/etcd" });
        Testbed::new(machine).run(async |context| {
            let mut cleaner = Cleaner { has_left: true, ..cleaner(context) };
            if deletes_data {
                cleaner.remove_etcd_data(directory).await.unwrap();
            }
            context.host.write_file(&FileSpec::new(member, 0o600, b"")).unwrap();
            cleaner.perform(&remove_pods).await.unwrap();
            assert_eq!(context.host.info(member).unwrap().is_none(), deletes_data);
        });
    }
}

#[test]
fn a_link_to_the_certificates_is_followed_only_to_a_directory_beside_it() {
    for (target, is_followed) in [("/etc/kubernetes/ssl", true), ("/srv/ssl", false)] {
        let key = format!("{target}/ca.key");
        let mut machine = FakeHost::ready();
        machine.file(&key, "").link(CERTIFICATES_DIR, target);
        Testbed::new(machine).run(async |context| {
            let emptied = cleaner(context).empty(Path::new(CERTIFICATES_DIR), Some(&["ca.key"]));
            assert_eq!(emptied.is_ok(), is_followed, "{target}");
            assert_eq!(context.host.info(Path::new(&key)).unwrap().is_none(), is_followed, "{target}");
        });
    }
}
