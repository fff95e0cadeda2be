//! The trait that every kind of change implements, and the state that changes work with.
//!
//! A real run has an [`Executor`]. A dry run has a [`DryRun`]: its host is an overlay that cannot write to the real one,
//! and it has no client for the API server.

use std::time::{Duration, Instant};

use cluster::api::token::BootstrapTokenString;
use cluster::kube::Deadline;
use host::Observe;
use jiff::Timestamp;

use super::certificates::issuer::Issuer;
use super::certificates::key_forge::KeyForge;
use super::cluster::api::ApiAccess;
use super::components::disruption::{Disruption, unproven};
use super::error::ChangeError;
use super::etcd::turn::Turn;
use crate::observed::certificates::period::PeriodWatch;
use crate::plan::overlay::Overlay;
use crate::plan::{Survey, Touch};
use crate::situation::Permit;
use crate::{Context, Event};

/// One kind of change.
pub(crate) trait Act {
    /// The entry for the record; `None` if the change only reads, waits or reports.
    fn touch(&self) -> Option<Touch>;

    /// Whether the change is still needed.
    fn survey(&self, _host: &dyn Observe) -> Result<Survey, ChangeError> {
        Ok(Survey::Needed)
    }

    /// Reports what would be done. Files are written, to an overlay in memory.
    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError>;

    /// Makes the change. Repeating it must be harmless, because a run may have been killed right after it.
    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError>;
}

/// The state that real runs and dry runs share: keys, tokens and times.
pub(crate) struct Progress<'a> {
    pub context: Context<'a>,
    pub keys: KeyForge,
    /// The bootstrap tokens that the run has created.
    pub tokens: Vec<BootstrapTokenString>,
    pub watch: PeriodWatch,
    /// The start of the run. All certificates of one run are valid from the same time.
    pub began: Timestamp,
    pub entered: Instant,
}

impl<'a> Progress<'a> {
    fn new(context: Context<'a>, keys: KeyForge) -> Self {
        Self {
            context,
            keys,
            tokens: Vec::new(),
            watch: PeriodWatch::default(),
            began: context.clock.now(),
            entered: Instant::now(),
        }
    }

    pub fn issuer(&mut self) -> Issuer<'_> {
        let Self { context, keys, watch, began, .. } = self;
        Issuer { context: *context, keys, watch, now: *began }
    }

    pub fn tell_all(&self, events: impl IntoIterator<Item = impl Into<Event>>) {
        events.into_iter().for_each(|event| self.context.tell(event.into()));
    }
}

/// Whether a run resumes an interrupted one with the same settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Beginning {
    /// There is no earlier run to resume.
    Anew,
    /// An earlier run is resumed, so the objects that it created belong to this run.
    GoingOn,
}

/// Makes changes on a real host and in a real cluster.
pub struct Executor<'a> {
    pub(crate) progress: Progress<'a>,
    pub(crate) api: ApiAccess,
    pub(crate) cri_socket: String,
    pub(crate) beginning: Beginning,
    /// When the kubelet was started last.
    pub(crate) kubelet_started: Timestamp,
    /// Whether the kubelet of the new release has started the static Pods already, so that they need not restart for it.
    pub(crate) is_handed_over: bool,
    /// The turn, which keeps other nodes from joining etcd while it is held.
    pub(crate) turn: Option<Turn>,
    permit: Option<Permit>,
    /// The right to stop components, between the changes that begin and end it.
    pub(crate) disruption: Option<Disruption>,
}

impl<'a> Executor<'a> {
    /// An executor for a run that resumes nothing.
    pub fn new(context: Context<'a>, keys: KeyForge, api: ApiAccess, cri_socket: String) -> Self {
        Self {
            progress: Progress::new(context, keys),
            api,
            cri_socket,
            beginning: Beginning::Anew,
            kubelet_started: context.clock.now(),
            is_handed_over: false,
            turn: None,
            permit: None,
            disruption: None,
        }
    }

    /// Lets the run stop components, as far as the row of its operation allows.
    pub fn permitted(self, permit: &Permit) -> Self {
        Self { permit: Some(permit.clone()), ..self }
    }

    pub(crate) fn permit(&self) -> Result<&Permit, ChangeError> {
        self.permit.as_ref().ok_or_else(unproven)
    }

    pub(crate) fn disruption(&self) -> Result<&Disruption, ChangeError> {
        self.disruption.as_ref().ok_or_else(unproven)
    }

    /// Sets whether the run resumes an earlier one.
    pub fn beginning(self, beginning: Beginning) -> Self {
        Self { beginning, ..self }
    }

    /// The bootstrap tokens that the run has created so far.
    pub fn tokens(&self) -> &[BootstrapTokenString] {
        &self.progress.tokens
    }

    /// The deadline for one API call, starting now. A long wait is reported.
    pub(crate) fn deadline(&self) -> Deadline<'_> {
        self.api.deadline().told_to(&self.progress.context.reporter)
    }

    /// Like [`Self::deadline`], with another timeout.
    pub(crate) fn deadline_after(&self, limit: Duration) -> Deadline<'_> {
        Deadline::after(limit).told_to(&self.progress.context.reporter)
    }
}

/// Reports the changes that would be made.
pub struct DryRun<'a> {
    pub(crate) progress: Progress<'a>,
}

impl<'a> DryRun<'a> {
    /// A dry run that writes files to the overlay, and changes nothing else.
    pub fn new(context: Context<'a>, overlay: &'a Overlay<'a>, keys: KeyForge) -> Self {
        Self { progress: Progress::new(Context { host: overlay, ..context }, keys) }
    }

    /// The bootstrap tokens that would be created.
    pub fn tokens(&self) -> &[BootstrapTokenString] {
        &self.progress.tokens
    }

    pub(crate) fn would(&self, what: impl Into<String>) {
        self.progress.context.tell(crate::context::event::Notice::Would(what.into()).into());
    }
}
