//! One run of an operation on this host: exclusive, recorded, and resumable.

use std::collections::BTreeMap;
use std::path::Path;

use host::Host;

use cluster::artifacts::layout::KUBELET_KUBECONFIG;

use super::Change;
use crate::Context;
use crate::actions::act::Executor;
use crate::actions::error::ChangeError;
use crate::observed::before;
use crate::plan::{self, Entry, Fold, Plan, Record, RecordError, RunError, RunState};
use crate::situation::{Permit, records};

/// A run that holds the host lock.
pub struct Run<'a> {
    context: Context<'a>,
    record: Record,
    /// What earlier runs of the operation have recorded.
    pub earlier: Fold,
    /// The host lock, and the right to run.
    pub permit: Permit,
}

impl<'a> Run<'a> {
    /// Reads what earlier runs of the operation have recorded.
    pub fn open(context: Context<'a>, operation: &str, permit: Permit) -> Result<Self, RecordError> {
        let record = Record::of(context.state_directory, operation);
        let earlier = record.load(context.host)?;
        Ok(Self { context, record, earlier, permit })
    }

    /// Records the current state of these directories, which `undo` restores. The first one is the certificate directory.
    ///
    /// If an earlier run has left changes, its recorded state is kept, and extended by the files that others have added
    /// since.
    pub fn note_before(&self, places: &[&Path]) -> Result<(), RecordError> {
        let host = self.context.host;
        let now = before::observe(host, places)?;
        let Fold { before: earlier, touched, .. } = &self.earlier;
        let before = match earlier {
            Some(_) if before::is_cleaned(host, touched)? => {
                self.record.clear(host)?;
                now
            }
            Some(earlier) => before::with_new(host, earlier, &now, touched, places)?,
            None => now,
        };
        if earlier.as_ref() == Some(&before) { Ok(()) } else { self.append(&Entry::Before(before)) }
    }

    /// Records the start of the run, with its settings.
    pub fn begin(&self, intent: BTreeMap<String, String>) -> Result<(), RecordError> {
        self.append(&Entry::begin(self.context, intent))
    }

    /// Executes a plan. Each change is recorded before it is made.
    pub async fn carry_out(
        &self,
        executor: &mut Executor<'_>,
        plan: &Plan<Change>,
    ) -> Result<(), RunError<ChangeError>> {
        plan::run(executor, plan, Some(self.record())).await
    }

    /// The record, and the host that has it.
    pub(crate) fn record(&self) -> (&dyn Host, &Record) {
        (self.context.host, &self.record)
    }

    /// The record so far, including earlier runs.
    pub fn recorded(&self) -> Result<Fold, RecordError> {
        self.record.load(self.context.host)
    }

    /// Forgets earlier runs.
    pub fn forget_earlier(&self) -> Result<(), RecordError> {
        self.record.clear(self.context.host)
    }

    /// Forgets what other operations have left unfinished on a node that no longer exists. kubeadm's `reset` leaves that.
    pub(crate) fn forget_former_node(&self) -> Result<(), RecordError> {
        let Context { host, state_directory, .. } = self.context;
        if host.exists(Path::new(KUBELET_KUBECONFIG)) {
            return Ok(());
        }
        let others = records::ALL.map(|name| Record::of(state_directory, name));
        let mut others = others.iter().filter(|it| it.path() != self.record.path());
        others.try_for_each(|other| match other.load(host) {
            Ok(Fold { state: RunState::Unfinished, .. }) => other.clear(host),
            _ => Ok(()),
        })
    }

    /// Records that the run has finished.
    pub fn end(&self) -> Result<(), RecordError> {
        self.append(&Entry::End)
    }

    fn append(&self, entry: &Entry) -> Result<(), RecordError> {
        self.record.append(self.context.host, entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::situation::Operation;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    const CA: &str = "/etc/kubernetes/pki/ca.crt";

    /// Whether a new run treats the CA as the administrator's, after an earlier run has recorded writing these files.
    fn is_kept(machine: FakeHost, written: &[&str]) -> bool {
        let lines = written.iter().map(|path| {
            format!(r#"{{"entry":"change","step":"a","verb":"write","target":"{path}"}}"#) + "\n"
        });
        let before = r#"{"entry":"before","places":[],"existing":{},"mounts":[],"services":[]}"#;
        let record = format!("{before}\n{}", lines.collect::<String>());
        let mut machine = machine;
        machine.file("/var/lib/kubewright/records/init.jsonl", record);
        let (noted, _) = Testbed::new(machine).run(async |context| {
            let run = Run::open(context, "init", Permit::on_host(context, Operation::Init).unwrap()).unwrap();
            run.note_before(&[Path::new("/etc/kubernetes/pki")]).unwrap();
            run.recorded().unwrap().before.unwrap()
        });
        noted.existing.contains_key(CA)
    }

    #[test]
    fn what_others_have_brought_since_is_theirs() {
        let mut machine = FakeHost::ready();
        machine.file(CA, "").file("/etc/kubernetes/admin.conf", "");
        let admin = "/etc/kubernetes/admin.conf";
        assert!(!is_kept(machine.clone(), &[CA, admin, "/next"]));
        assert!(is_kept(machine.clone(), &[admin, "/next"]));
        // The host was reset by other means than Kubewright.
        assert!(is_kept(machine, &[CA, "/gone/1", "/gone/2", "/next"]));
    }
}
