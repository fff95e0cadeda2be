//! Rules for machines that are too slow: everything on them is healthy, but responds too late.

use std::time::Duration;

use host::Code;

use super::Rule;
use super::static_pods::{on, part_of};
use crate::doctor::fault::Fault;
use crate::doctor::look::{ComponentView, Look};
use crate::doctor::part::Part;
use crate::doctor::pressure::{Overload, Resource, overload};

pub(super) const RULES: &[Rule] = &[ended_while_starting];

/// A container may take this much longer than its startup probe allows to be killed.
const GRACE: Duration = Duration::from_secs(90);

/// The load of a busy machine. It counts as a fault only if something responds too late.
pub(in crate::doctor) fn overloaded(look: &Look<'_>) -> Option<Fault> {
    let Overload { resource, share } = overload(look.host)?;
    let (what, command) = match resource {
        Resource::Processor => ("a processor", "top -b -n 1 -o %CPU | head -n 15"),
        Resource::Memory => ("memory", "top -b -n 1 -o %MEM | head -n 15"),
        Resource::Disk => ("a disk", "top -b -n 1 | grep ' D '"),
    };
    let message = format!("this machine is overloaded: work waits for {what} {share:.0} % of the time");
    let fault = Fault::cause(Part::Machine, Code("doctor.overloaded"), message);
    Some(on(look, fault).inspect("see what needs most", command).decide("stop it, or give the machine more"))
}

/// The kubelet restarts a component that fails its startup probe. On a slow machine this repeats forever.
fn ended_while_starting(look: &Look<'_>) -> Vec<Fault> {
    let fault = |view: &ComponentView| {
        let allowed = view.manifest.as_ref()?.startup_limit()?;
        let lived = view.earlier_lifetime.filter(|lived| (allowed..allowed + GRACE).contains(lived))?;
        view.complaint.as_ref()?;
        let name = view.component.name();
        let message = format!(
            "{name} needs more time to start than the {} s that the kubelet gives it",
            allowed.as_secs()
        );
        let help = format!(
            "double startupProbe.failureThreshold in {}. New nodes get more by timeouts.controlPlaneComponentHealthCheck",
            view.component.manifest()
        );
        let fault = Fault::cause(part_of(view.component), Code("doctor.startup-limit"), message)
            .seen(format!("it was killed {} s after its start", lived.as_secs()));
        Some(on(look, fault).decide(help))
    };
    look.components.iter().filter_map(fault).collect()
}
