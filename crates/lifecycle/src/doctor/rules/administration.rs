//! Rules for unfinished commands and the user's credentials.

use host::Code;
use kubeadm::notes::Note;
use kubeadm::observed::manifest::certificates_dir;
use kubeadm::situation::{Condition, Disagreement, Unfinished};

use super::Rule;
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[under_way, unfinished, disagreements, refused];

fn under_way(look: &Look<'_>) -> Vec<Fault> {
    let fault = |holder: &crate::status::Holder| {
        let message =
            format!("a command is changing this machine, and some things may not work meanwhile: {holder}");
        Fault::note(Part::Administration, Code("doctor.under-way"), message)
    };
    look.status.under_way.iter().map(fault).collect()
}

fn unfinished(look: &Look<'_>) -> Vec<Fault> {
    // A node that takes part in a rotation has a reminder among the warnings about its certificates.
    let is_told = |it: &Unfinished| {
        it.condition == Condition::Rotation
            && Note::Rotation.below(&certificates_dir(look.host)).exists(look.host)
    };
    let all =
        look.status.situation.unfinished.iter().filter(|it| look.status.under_way.is_none() && !is_told(it));
    let fault = |it: &Unfinished| {
        let fault = if it.condition.is_of_cluster() { Fault::note } else { Fault::cause };
        let ways = it.condition.ways_out().iter().enumerate().map(|(index, (text, command))| {
            let step = if index == 0 { Step::decision(*text) } else { Step::alternative(*text) };
            with_command(step, *command)
        });
        fault(Part::Administration, Code("doctor.unfinished"), it.sentence()).advise_all(ways)
    };
    all.map(fault).collect()
}

fn disagreements(look: &Look<'_>) -> Vec<Fault> {
    let fault = |it: &Disagreement| {
        let fault = if it.is_failure { Fault::cause } else { Fault::note };
        fault(Part::Administration, Code("doctor.disagreement"), it.message.clone())
            .advise(with_command(Step::decision(it.advice), it.command))
    };
    look.status
        .situation
        .disagreements
        .iter()
        .filter(|_| look.status.under_way.is_none())
        .map(fault)
        .collect()
}

fn with_command(step: Step, command: Option<&str>) -> Step {
    command.into_iter().fold(step, Step::running).with_placeholders(&["FILE"])
}

/// The API server responds, but not to this kubeconfig.
fn refused(look: &Look<'_>) -> Vec<Fault> {
    let (Err(reason), Some(server)) = (&look.status.cluster, &look.status.server) else { return Vec::new() };
    if look.node.is_some() && look.endpoint_complaint.is_some() {
        return Vec::new();
    }
    let message =
        format!("the cluster at {server} cannot be accessed with {}", look.status.kubeconfig.display());
    let advice = if reason.contains("is forbidden") {
        "have an administrator allow this user to list Nodes, or name another kubeconfig file"
    } else {
        "name another kubeconfig file"
    };
    vec![
        Fault::effect(Part::Administration, Code("doctor.kubeconfig"), message)
            .seen(reason)
            .slowness_if(look.status.is_cluster_slow)
            .advise(
                Step::decision(advice)
                    .running("kubewright doctor --kubeconfig FILE")
                    .with_placeholders(&["FILE"]),
            ),
    ]
}
