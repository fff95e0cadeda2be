//! What a run does about the reads that have failed on its host. Called `kubeadm`, it does nothing, as kubeadm.

use host::failed_reads::{AfterFailedRead, FailedRead};
use host::{Diagnostic, HostError};

use crate::{Context, Difference, Event};

impl Context<'_> {
    /// Sets the rule of an operation that begins now. Fails if the rule is to stop, and a read has failed already.
    pub(crate) fn after_failed_read(&self, rule: AfterFailedRead) -> Result<(), HostError> {
        let failed_reads = self.host.failed_reads();
        failed_reads.set_rule(if self.does(Difference::NoticesFailedReads) {
            rule
        } else {
            AfterFailedRead::Continue
        });
        failed_reads.check()
    }

    /// Warns of each failed read that the user does not know of yet. Runs before a question, and before a result.
    pub fn name_failed_reads(&self) {
        self.name_reads(self.host.failed_reads().all());
    }

    /// Names the reads that have failed so far. They then stop nothing, so no later change may depend on them.
    pub fn dismiss_failed_reads(&self) {
        self.name_reads(self.host.failed_reads().take());
    }

    /// Like [`Self::name_failed_reads`], before an error. It leaves out the files that the error names, and those that only
    /// root can read: they are rarely the cause.
    pub fn name_failed_reads_beside(&self, error: &Diagnostic) {
        let text = error.one_line();
        let is_news = |read: &FailedRead| !read.needs_root && !text.contains(&*read.path.to_string_lossy());
        self.name_reads(self.host.failed_reads().all().into_iter().filter(is_news));
    }

    /// Runs checks that the user can override. A read that fails in them is named, and stops nothing.
    pub(crate) fn naming_failed_reads<T>(&self, check: impl FnOnce() -> T) -> T {
        let (checked, failed) = self.host.failed_reads().during(check);
        self.name_reads(failed);
        checked
    }

    /// Ends a change of a plan. It is too late to stop for a read that has failed in it, and nothing may stop the rollback
    /// that follows an error.
    pub(crate) fn after_change<E>(&self, outcome: Result<(), E>) -> Result<(), E> {
        match &outcome {
            Ok(()) => self.dismiss_failed_reads(),
            Err(_) => self.host.failed_reads().set_rule(AfterFailedRead::Continue),
        }
        outcome
    }

    fn name_reads(&self, reads: impl IntoIterator<Item = FailedRead>) {
        for read in reads {
            if self.does(Difference::NoticesFailedReads) && self.host.failed_reads().mark_as_named(&read) {
                self.tell(Event::warning(read.warning()));
            }
        }
    }
}
