//! "Cannot read" is not "absent": each read of each operation fails in turn, and none makes another plan in silence.
//!
//! Operations that wait for real components run as dry runs, which make the same plan.

#![allow(clippy::unwrap_used, reason = "a machine that cannot be built fails the test")]

mod machines;

use std::fmt::Debug;
use std::io::{self, ErrorKind};
use std::path::Path;

use cluster::artifacts::layout::{ADMIN_KUBECONFIG, API_SERVER_MANIFEST, CERTIFICATES_DIR, ETCD_MANIFEST};
use host::failed_reads::AfterFailedRead::{Continue, Stop};
use host::files::FileSpec;
use host::{Diagnostic, Explain, Observe};
use kubeadm::certs::{self, CertsRequest, Components, Issuer, RenewRequest, Selection};
use kubeadm::context::backup_first::without_backup;
use kubeadm::init::{self, InitRequest};
use kubeadm::reset::{self, ResetRequest};
use kubeadm::situation::{Operation, Permit};
use kubeadm::testbed::failing_reads::fail_each_read;
use kubeadm::testbed::fake_host::FakeHost;
use kubeadm::testbed::{Testbed, stored};
use kubeadm::upgrade::{self, CommonRequest, Edits, Scope, Switches, UpgradeRequest};
use kubeadm::{CalledAs, Context, join};
use lifecycle::endpoint::proxy::{self, ProxyRequest};
use lifecycle::machine::prepare;
use lifecycle::settings::features;
use machines::{CONFIG, control_plane, empty, in_cluster, init_phase};

fn described(result: Result<impl Debug, impl Explain>) -> Result<String, Diagnostic> {
    result.map(|report| format!("{report:?}")).map_err(|error| Diagnostic::of(&error))
}

#[test]
fn init() {
    let request =
        InitRequest { phase: None, dry_run: Some(true), skip_phases: vec!["addon".into()], ..init_phase("") };
    fail_each_read(&empty(), Continue, async |context| described(init::run(context, &request).await));
}

#[test]
fn phases_of_init_on_a_node() {
    let machine = control_plane();
    for phase in ["certs", "etcd/local", "control-plane/apiserver"] {
        fail_each_read(&machine, Stop, async |context| {
            described(init::run(context, &init_phase(phase)).await)
        });
    }
}

#[test]
fn join_of_a_worker() {
    let mut machine = empty();
    let request = machines::join(&mut machine, "");
    fail_each_read(&machine, Continue, async |context| described(join::run(context, &request).await));
}

#[test]
fn join_of_a_control_plane_node() {
    let (mut machine, first) = (empty(), control_plane());
    for name in [
        "ca.crt",
        "ca.key",
        "sa.key",
        "sa.pub",
        "front-proxy-ca.crt",
        "front-proxy-ca.key",
        "etcd/ca.crt",
        "etcd/ca.key",
    ] {
        let path = format!("{CERTIFICATES_DIR}/{name}");
        machine.file(&path, first.read(Path::new(&path)).unwrap().unwrap());
    }
    let mut request =
        machines::join(&mut machine, "controlPlane: {localAPIEndpoint: {advertiseAddress: 192.0.2.2}}");
    (request.phase, request.dry_run) = (Some("control-plane-prepare/control-plane".into()), None);
    fail_each_read(&machine, Stop, async |context| described(join::run(context, &request).await));
}

#[test]
fn upgrade() {
    let mut worker = in_cluster(control_plane());
    worker.without_file(API_SERVER_MANIFEST).without_file(ETCD_MANIFEST);
    for (machine, scope) in [(in_cluster(control_plane()), Scope::Cluster), (worker, Scope::Node)] {
        fail_each_read(&machine, Stop, async |context| {
            let mut request = UpgradeRequest {
                scope,
                common: CommonRequest {
                    versions: Vec::from_iter((scope == Scope::Cluster).then(|| "v1.37.1".into())),
                    switches: Switches { dry_run: Some(true), ..Switches::default() },
                    ..CommonRequest::default()
                },
                patches: None,
                skip_phases: vec!["preflight".into()],
                phase: None,
                yes: true,
                edits: Edits::Keep,
                care: Default::default(),
                words: Vec::new(),
                answers: &mut io::empty(),
            };
            described(upgrade::upgrade(context, &mut request, without_backup()).await)
        });
    }
}

#[test]
fn reset() {
    let mut machine = control_plane();
    machine.file("/var/lib/kubewright/records/init.jsonl", stored("records/init.jsonl"));
    for (dry_run, phase) in [(Some(true), None), (None, Some("cleanup-node".to_owned()))] {
        fail_each_read(&machine, Continue, async |context| {
            let mut answers = io::empty();
            let mut request = ResetRequest { dry_run, phase: phase.clone(), ..machines::reset(&mut answers) };
            described(reset::run(context, &mut request).await)
        });
    }
}

#[test]
fn certs_renew() {
    let request = RenewRequest {
        certificates: CertsRequest {
            config: Some(CONFIG.into()),
            certificates: CERTIFICATES_DIR.into(),
            kubeconfig: ADMIN_KUBECONFIG.into(),
        },
        selection: Selection::One("apiserver"),
        issuer: Issuer::Authorities,
        components: Components::Left,
    };
    fail_each_read(&control_plane(), Continue, async |context| {
        described(certs::renew(context, &request).await)
    });
}

#[test]
fn hardening_and_the_proxy() {
    fail_each_read(&control_plane(), Stop, async |context| described(features::harden(context)));
    let request = ProxyRequest { servers: vec!["192.0.2.1".into()], ..ProxyRequest::default() };
    fail_each_read(&empty(), Stop, async |context| described(proxy::start(context, &request).await));
}

#[test]
fn node_unprepare() {
    let mut machine = empty();
    for name in ["notes.json", "0", "2", "5"] {
        machine.file(&format!("/var/lib/kubewright/earlier/{name}"), stored(&format!("earlier/{name}")));
    }
    machine.file("/usr/bin/crictl", "new").file("/usr/bin/kubelet", "new").file("/etc/fstab", "");
    fail_each_read(&machine, Stop, async |context| described(prepare::unprepare(context, false)));
}

#[test]
fn the_end_of_backups() {
    let mut machine = empty();
    machine.file("/var/lib/kubewright/backup/key-0123456789abcdef", "key");
    fail_each_read(&machine, Continue, async |context| described(lifecycle::backup::end(context).await));
}

/// An operation that takes a file for absent if it cannot be read, and writes it.
fn careless(context: Context<'_>, operation: Operation) -> Result<String, Diagnostic> {
    let (host, path) = (context.host, Path::new("/etc/key"));
    let _permit = Permit::on_host(context, operation).unwrap();
    let key = host.read(path).ok().flatten().unwrap_or_else(|| b"new".into());
    described(host.write_file(&FileSpec::new(path, 0o600, &key)))
}

#[test]
fn a_swallowed_read_stops_root_and_is_named_to_others() {
    let check = |called_as, uid, error, operation, expected: (Option<&str>, usize)| {
        let mut testbed = Testbed::new(FakeHost::ready());
        testbed.machine.unreadable("/etc/key", error).facts.uid = uid;
        testbed.called_as = called_as;
        let (result, host) = testbed
            .run(async |context| careless(context, operation).inspect(|_| context.name_failed_reads()));
        assert_eq!(host.files().is_empty(), result.is_err());
        assert_eq!((result.err().map(|error| error.code.0), testbed.warnings().len()), expected);
    };
    let (stopped, named, silent) = ((Some("host.unreadable"), 0), (None, 1), (None, 0));
    check(CalledAs::Kubewright, 0, ErrorKind::Other, Operation::Init, stopped);
    check(CalledAs::Kubewright, 0, ErrorKind::PermissionDenied, Operation::Init, stopped);
    check(CalledAs::Kubewright, 1000, ErrorKind::PermissionDenied, Operation::Init, named);
    check(CalledAs::Kubewright, 0, ErrorKind::Other, Operation::CertsRenew, named);
    check(CalledAs::Kubewright, 0, ErrorKind::NotADirectory, Operation::Init, silent);
    check(CalledAs::Kubeadm, 0, ErrorKind::Other, Operation::Init, silent);
}

#[test]
#[should_panic(expected = "failed reads have changed what the operation does")]
fn a_hint_that_decides_a_change_is_found() {
    let mut machine = FakeHost::ready();
    machine.file("/etc/key", "old");
    fail_each_read(&machine, Continue, async |context| {
        context.host.failed_reads().ignore_for_hint(|| careless(context, Operation::Reset))
    });
}
