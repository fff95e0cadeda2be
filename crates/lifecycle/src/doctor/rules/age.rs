//! Rules for a cluster that is newer than this program, and for releases that time has left behind.

use cluster::api::version::KubernetesVersion;
use cluster::release::{Age, Release};
use host::Code;
use jiff::tz::TimeZone;

use super::Rule;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[age];

const UPDATE: &str = "install a later release of Kubewright";

fn age(look: &Look<'_>) -> Vec<Fault> {
    let running = look.status.cluster.as_ref().ok().and_then(|cluster| cluster.version.parse().ok());
    // During an upgrade, the configuration is newer than most API servers.
    let stored = look.status.situation.stored_version.clone().filter(Release::is_beyond);
    let Some(version) = stored.or(running) else { return Vec::new() };
    let all = Age::of(&version, look.now.to_zoned_datetime(TimeZone::UTC).date());
    all.into_iter().map(|age| note(&version, age)).collect()
}

fn note(version: &KubernetesVersion, age: Age) -> Fault {
    let (code, message, step) = match age {
        Age::NewerThan(minor) => (
            Code("doctor.newer-cluster"),
            format!(
                "the cluster has Kubernetes v{version}, and this binary knows releases up to v1.{minor}: timers and \
                 repairs work, but it does not join or upgrade nodes"
            ),
            Step::decision(UPDATE),
        ),
        Age::EndOfLife(month) => (
            Code("doctor.end-of-life"),
            format!(
                "Kubernetes v1.{} has reached its end of life: it gets no fixes after {month}",
                version.minor
            ),
            Step::inspection("see the next upgrade", "kubewright upgrade plan"),
        ),
        Age::StaleSince(day) => (
            Code("doctor.old-program"),
            format!(
                "this binary knows of no release of Kubernetes after {day}, and its pinned programs are as old"
            ),
            Step::decision(UPDATE),
        ),
    };
    Fault::note(Part::Administration, code, message).advise(step)
}
