//! The events that rendering produces.

use std::collections::BTreeMap;

use crate::Event;

/// Events from rendering, grouped by the phase that reports them.
#[derive(Clone, Debug, Default)]
pub struct PhaseEvents(BTreeMap<&'static str, Vec<Event>>);

impl PhaseEvents {
    pub(super) fn add<E: Into<Event>>(&mut self, phase: &'static str, events: impl IntoIterator<Item = E>) {
        self.0.entry(phase).or_default().extend(events.into_iter().map(Into::into));
    }

    /// The events to report in a phase.
    pub fn of(&self, phase: &str) -> &[Event] {
        self.0.get(phase).map_or(&[], Vec::as_slice)
    }
}
