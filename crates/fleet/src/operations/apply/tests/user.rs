//! A user who applies a file to a cluster in memory, and a record of everything that happens meanwhile.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use host::{Explain, Observe};
use kubeadm::actions::bundled::Pin;
use kubeadm::testbed::Testbed;
use kubeadm::testbed::fake_host::FakeHost;
use serde_json::Value;

use super::cluster::{Cluster, Sessions};
use crate::FleetError;
use crate::connection::hosts::{Arrival, Fleet};
use crate::connection::played::{BROKEN, Call, OFF};
use crate::file::ClusterFile;
use crate::observed::off_workers::LeftOut;
use crate::operations::apply::{Confirmation, Convergence, Notice, Operator, Purpose, RejectedFiles, Scope};
use crate::plan::{Action, Plan, Step};
use crate::run::HostEvent;
use crate::run::bundles::WantedBundle;
use crate::run::conclusion::FailedRun;

const PATH: &str = "/etc/cluster.yaml";
/// The reason that a host gives for a refusal.
pub(super) const REFUSED: &str = "the disk is full";
/// A run without steps sends these without a lock, because they can be repeated at any time.
const NEED_NO_LOCK: [&str; 2] = ["renewUnits", "endRestore"];

/// Why a run has not succeeded.
#[derive(Debug)]
pub(super) enum Failure {
    Fleet(FleetError),
    Steps(FailedRun),
    Rejected(RejectedFiles),
    Declined(Confirmation),
    /// With the steps of the last stage.
    LeftOut(LeftOut, Vec<(String, Action)>),
}

impl From<FleetError> for Failure {
    fn from(error: FleetError) -> Self {
        Self::Fleet(error)
    }
}

impl From<FailedRun> for Failure {
    fn from(run: FailedRun) -> Self {
        Self::Steps(run)
    }
}

impl From<RejectedFiles> for Failure {
    fn from(files: RejectedFiles) -> Self {
        Self::Rejected(files)
    }
}

/// How a call fails.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Mishap {
    /// The host does nothing, and says so.
    Refusal,
    /// The host does the work, and the connection breaks before the response.
    BrokenConnection,
}

/// A cluster file with its cluster.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct World {
    pub(super) file: String,
    pub(super) cluster: Cluster,
}

/// The circumstances of a run.
#[derive(Clone, Default)]
pub(super) struct Script {
    pub(super) declines: Option<Confirmation>,
    /// What others do while the user reads the plan.
    pub(super) meanwhile: Option<fn(&mut Cluster, &mut Sessions)>,
    pub(super) is_offline: bool,
    pub(super) saved_plan: Option<Plan>,
    /// The command has been confirmed beforehand, for this scope.
    pub(super) confirmed: Option<Scope>,
    /// The call that fails, by its host and its number there.
    pub(super) failing: Option<(String, usize, Mishap)>,
}

/// What has happened in a run.
#[derive(Debug, Default)]
pub(super) struct Log {
    /// The names of the calls, by host.
    pub(super) calls: BTreeMap<String, Vec<String>>,
    /// The calls that change something, in order, each after its host.
    pub(super) changes: Vec<String>,
    /// Whether a call has failed while the run still checked or locked.
    pub(super) has_failed_early: bool,
    pub(super) shown: Vec<(Plan, Purpose)>,
    pub(super) questions: Vec<Confirmation>,
    pub(super) downloads: Vec<String>,
    pub(super) file_notes: Vec<String>,
    /// The steps of each report of success.
    pub(super) reports: Vec<Vec<(String, Action)>>,
    pub(super) warnings: Vec<String>,
    pub(super) sessions: Sessions,
    pub(super) failure: Option<Failure>,
}

impl Log {
    /// The error code of the run, or `None` if it has succeeded.
    pub(super) fn code(&self) -> Option<&'static str> {
        self.failure.as_ref().map(|failure| match failure {
            Failure::Fleet(error) => error.code().0,
            Failure::Steps(run) => run.error().code().0,
            Failure::Rejected(_) => "rejected",
            Failure::Declined(_) => "declined",
            Failure::LeftOut(error, _) => error.code().0,
        })
    }
}

/// The state that the hosts and the user share during a run.
struct Shared {
    cluster: Cluster,
    log: Log,
    failing: Option<(String, usize, Mishap)>,
}

impl Shared {
    fn respond(&mut self, host: &str, call: Call<'_>) -> Result<Value, String> {
        if call == Call::End {
            self.log.sessions.end(host);
            return Ok(Value::Null);
        }
        let calls = self.log.calls.entry(host.into()).or_default();
        let failing = self.failing.take_if(|(name, number, _)| name == host && *number == calls.len());
        calls.push(call.name());
        if self.cluster.machines[host].is_off {
            return Err(OFF.into());
        }
        self.log.has_failed_early |=
            failing.is_some() && self.log.changes.is_empty() && !self.log.sessions.has_checked_all();
        match failing {
            None => Ok(self.carry_out(host, call)),
            Some((.., Mishap::Refusal)) => Err(REFUSED.into()),
            Some((.., Mishap::BrokenConnection)) => {
                self.carry_out(host, call);
                Err(BROKEN.into())
            }
        }
    }

    fn carry_out(&mut self, host: &str, call: Call<'_>) -> Value {
        let Log { sessions, changes, .. } = &mut self.log;
        self.cluster.observe(sessions, host, call).unwrap_or_else(|| {
            let name = call.name();
            if !NEED_NO_LOCK.contains(&name.as_str()) {
                sessions.require_locks(host, &name);
                changes.push(format!("{host} {name}"));
            }
            self.cluster.change(sessions, host, call)
        })
    }
}

struct User<'a> {
    shared: Arc<Mutex<Shared>>,
    script: &'a Script,
    bundle: &'a Path,
}

impl User<'_> {
    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap()
    }
}

impl Operator for User<'_> {
    type Error = Failure;
    type Story = ();
    type Report = Vec<(String, Action)>;

    fn connect<'f>(&self, file: &'f ClusterFile, skipped: &BTreeSet<String>) -> Result<Arrival<'f>, Failure> {
        {
            let Shared { cluster, log, .. } = &mut *self.shared();
            let hosts = file.hosts.iter().map(|host| host.name.clone());
            log.sessions.begin(hosts.filter(|host| !cluster.machines[host].is_off), cluster);
        }
        let shared = self.shared.clone();
        Ok(Fleet::played_except(file, skipped, move |host, call| shared.lock().unwrap().respond(host, call)))
    }

    fn holder(&self) -> String {
        "this run".into()
    }

    fn download(&self, wanted: WantedBundle<'_>) -> Result<(PathBuf, Pin), Failure> {
        let WantedBundle::Kubernetes { version, .. } = wanted else { panic!("{wanted:?} is not needed") };
        self.shared().log.downloads.push(version.into());
        Ok((if self.script.is_offline { Path::new("/missing") } else { self.bundle }.into(), Pin::Unpinned))
    }

    fn confirm(&self, confirmation: Confirmation) -> Result<(), Failure> {
        let Shared { cluster, log, .. } = &mut *self.shared();
        assert_eq!(log.sessions.locks, BTreeMap::new(), "hosts are locked while the user thinks");
        log.questions.push(confirmation);
        if let Some(meanwhile) = self.script.meanwhile {
            meanwhile(cluster, &mut log.sessions);
        }
        if self.script.declines == Some(confirmation) { Err(Failure::Declined(confirmation)) } else { Ok(()) }
    }

    fn notify(&self, notice: Notice<'_>) {
        if let Notice::FileNote(note) = notice {
            self.shared().log.file_notes.push(note.into());
        }
    }

    fn show(&self, _: &ClusterFile, plan: &Plan, purpose: Purpose) {
        let Shared { log, .. } = &mut *self.shared();
        if plan.steps.is_empty() {
            log.sessions.expect_no_steps();
        }
        log.shown.push((plan.clone(), purpose));
    }

    fn follow<T>(&self, (): &(), work: impl FnOnce(&(dyn Fn(&str, HostEvent<'_>) + Sync)) -> T) -> T {
        work(&|_, _| {})
    }

    fn end(&self, (): (), _: &Plan, done: &[Step]) -> Self::Report {
        done.iter().map(|step| (step.host.clone(), step.action)).collect()
    }

    fn end_partly(&self, report: Self::Report, left_out: LeftOut) -> Failure {
        Failure::LeftOut(left_out, report)
    }
}

impl World {
    /// Applies the file.
    pub(super) fn apply(&mut self, script: &Script) -> Log {
        let (reports, mut log) = self.run(script, |convergence, file| {
            let mut reports = Vec::new();
            let on_report = |report| reports.push(report);
            let result = match &script.confirmed {
                Some(scope) => convergence.apply_confirmed(file, scope).map(on_report),
                None => convergence.apply(file, &Scope::File, script.saved_plan.clone(), on_report),
            };
            (reports, result.err())
        });
        (log.reports, log.failure) = reports;
        log
    }

    /// The plan that `cluster plan` would save.
    pub(super) fn plan(&self) -> Plan {
        let (plan, log) =
            self.clone().run(&Script::default(), |convergence, file| convergence.first_plan(file).unwrap().1);
        assert!(log.changes.is_empty(), "{log:?}");
        serde_json::from_value(serde_json::to_value(plan).unwrap()).unwrap()
    }

    fn run<T>(
        &mut self,
        script: &Script,
        work: impl FnOnce(&Convergence<'_, User<'_>>, &ClusterFile) -> T,
    ) -> (T, Log) {
        let (path, directory) = (Path::new(PATH), tempfile::tempdir().unwrap());
        let bundle = directory.path().join("bundle");
        let mut machine = FakeHost::ready();
        machine.file(PATH, &self.file).file(bundle.to_str().unwrap(), write_bundle(&bundle));
        let mut file = ClusterFile::parse(path, &self.file).unwrap();
        super::cloud::add_manifests(&mut machine);
        file.read_manifests(path, &machine, &|_| panic!("no entry has a URL")).unwrap();
        let testbed = Testbed::new(machine);
        let (cluster, failing) = (self.cluster.clone(), script.failing.clone());
        let shared = Arc::new(Mutex::new(Shared { cluster, log: Log::default(), failing }));
        let (result, machine_after) = testbed.run(async |context| {
            let operator = User { shared: shared.clone(), script, bundle: &bundle };
            work(&Convergence { context, path, batches: None, operator }, &file)
        });
        let shared = Arc::into_inner(shared).expect("a session is still open");
        let Shared { cluster, log, failing } = shared.into_inner().unwrap();
        assert_eq!(failing, None, "this call was never made");
        self.file = String::from_utf8(machine_after.read(path).unwrap().unwrap()).unwrap();
        self.cluster = cluster;
        (result, Log { warnings: testbed.warnings(), ..log })
    }
}

/// Writes an empty bundle, and returns its content.
#[allow(clippy::disallowed_methods, reason = "uploads read real files")]
fn write_bundle(path: &Path) -> Vec<u8> {
    bundle::create(path, super::VERSION, "amd64", &[]).unwrap();
    std::fs::read(path).unwrap()
}
