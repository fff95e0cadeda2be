//! Rules for the copies that this node sends away, and for their drills.

use host::Code;
use jiff::{SignedDuration, Timestamp};

use super::Rule;
use crate::backup::Drill;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::sandbox::Verdict;

pub(super) const RULES: &[Rule] = &[copies, drill];

const SEND: &str = "see why: kubewright etcd snapshot send";
/// A drill's timer fires up to ten minutes late, and the drill takes time.
const DRILL_DELAY: SignedDuration = SignedDuration::from_hours(1);

fn copies(look: &Look<'_>) -> Vec<Fault> {
    let Some(copies) = &look.status.copies else { return Vec::new() };
    let (place, code) = (&copies.settings.place.to, Code("doctor.backups"));
    let silence = copies.listed.as_ref().err().cloned();
    let fault = if copies.is_taken_over {
        Fault::cause(
            Part::Administration,
            code,
            format!("another instance of this cluster has taken over {place}, so this one sends no copies"),
        )
    } else if copies.are_old(look.now) {
        let known = if silence.is_some() { "known " } else { "" };
        let message = match copies.newest {
            Some(newest) => format!("the newest {known}copy in {place} is {} old", age(newest, look.now)),
            None => format!("{place} has no {known}copy of this cluster"),
        };
        Fault::cause(Part::Administration, code, message)
    } else if silence.is_some() {
        Fault::note(Part::Administration, code, format!("{place} does not say which copies it has"))
    } else {
        return Vec::new();
    };
    vec![fault.seen_if(silence).fixed_by(SEND)]
}

fn drill(look: &Look<'_>) -> Vec<Fault> {
    let Some(copies) = &look.status.copies else { return Vec::new() };
    let Some(Drill { time, verdict, .. }) = &copies.drill else { return Vec::new() };
    let (code, ago) = (Code("doctor.drill"), age(*time, look.now));
    let is_overdue = |every: std::time::Duration| {
        (look.now.duration_since(*time) - DRILL_DELAY).as_secs_f64() > 2.0 * every.as_secs_f64()
    };
    let fault = match verdict {
        Verdict::Failed(reason) => {
            Fault::cause(Part::Administration, code, format!("a backup has failed its drill {ago} ago"))
                .seen(reason)
        }
        Verdict::NotRun(reason) => {
            Fault::note(Part::Administration, code, format!("the last drill could not run: {reason}"))
        }
        Verdict::Passed(_) if copies.settings.drill_every().is_some_and(is_overdue) => Fault::note(
            Part::Administration,
            code,
            format!("the last drill was {ago} ago, although a timer should run them"),
        ),
        Verdict::Passed(_) => return Vec::new(),
    };
    vec![fault.fixed_by("kubewright etcd snapshot send; kubewright etcd drill")]
}

fn age(time: Timestamp, now: Timestamp) -> String {
    match now.duration_since(time).as_mins() {
        ..2 => format!("{} seconds", now.duration_since(time).as_secs()),
        minutes @ ..120 => format!("{minutes} minutes"),
        minutes @ ..2880 => format!("{} hours", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    }
}
