//! Turns retries and waits of the API client into events.

use std::fmt::Display;

use cluster::kube::{Listener, Wait};

use crate::{Event, Reporter};

/// Reports failed attempts as kubeadm logs them.
pub(crate) struct Told<'a> {
    pub reporter: &'a dyn Reporter,
    /// The lowest verbosity at which attempts are shown.
    pub level: u8,
    /// The text before each error.
    pub prefix: &'static str,
}

impl Listener for Told<'_> {
    fn retrying(&self, error: &dyn Display) {
        self.reporter.event(&Event::detail(self.level, format!("{}{error}", self.prefix)));
    }

    fn waiting(&self, wait: &Wait) {
        self.reporter.event(&Event::Waiting(wait.clone()));
    }
}

/// The default wording, for retries that kubeadm does not log.
impl Listener for &dyn Reporter {
    fn retrying(&self, error: &dyn Display) {
        Told { reporter: *self, level: 1, prefix: "Retrying due to error: " }.retrying(error);
    }

    fn waiting(&self, wait: &Wait) {
        self.event(&Event::Waiting(wait.clone()));
    }
}
