//! Reduces many faults to their few root causes.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::fault::{Fault, Weight};

/// Pairs of codes. The advice for the second works only once the first is repaired, whatever their parts are.
const PREREQUISITES: [(&str, &str); 1] = [("doctor.certificate-expired", "doctor.address-lost")];

/// A fault that no other explains, with those that it explains.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct Cause {
    pub fault: Fault,
    pub consequences: Vec<Fault>,
    /// The hosts that have found the fault. Empty in the diagnosis of one machine.
    pub hosts: Vec<String>,
}

/// Groups faults under their root causes, ordered by part and by [`PREREQUISITES`], with notes last.
///
/// `overload` is the last explanation: it takes the slow answers that nothing else explains, and is left out if there are none.
pub(super) fn arrange(mut faults: Vec<Fault>, overload: Option<Fault>) -> Vec<Cause> {
    faults.sort_by_key(|fault| (fault.weight == Weight::Note, fault.part, fault.weight));
    let explained = explanations(&faults, overload.is_some());
    // This loop ends, because a part never depends on itself.
    let root = |mut index: usize| {
        while let Some(cause) = explained[index] {
            index = cause;
        }
        index
    };
    let mut consequences = vec![Vec::new(); faults.len()];
    let mut causes = Vec::new();
    for (index, fault) in faults.into_iter().enumerate() {
        match root(index) {
            root if root == index => causes.push((index, fault)),
            root => consequences[root].push(fault),
        }
    }
    let cause = |(index, fault): (usize, Fault)| Cause {
        fault,
        consequences: std::mem::take(&mut consequences[index]),
        hosts: Vec::new(),
    };
    let mut causes: Vec<Cause> = causes.into_iter().map(cause).collect();
    put_prerequisites_first(&mut causes);
    let Some(overload) = overload else { return causes };
    let (slow, mut causes): (Vec<Cause>, Vec<Cause>) =
        causes.into_iter().partition(|cause| cause.fault.is_slowness && cause.fault.is_error());
    if !slow.is_empty() {
        let consequences = slow.into_iter().map(|cause| cause.fault).collect();
        let first_note = causes.partition_point(|cause| cause.fault.is_error());
        causes.insert(first_note, Cause { fault: overload, consequences, hosts: Vec::new() });
    }
    causes
}

pub(super) fn put_prerequisites_first(causes: &mut [Cause]) {
    for (first, second) in PREREQUISITES {
        let waiting = causes.iter().position(|cause| cause.fault.code.0 == second);
        if let Some(later) = waiting.and_then(|index| causes.get_mut(index..)) {
            later.sort_by_key(|cause| cause.fault.code.0 != first);
        }
    }
}

/// For each fault, the first one that explains it. A node's fault is compared only with those of that node and of the whole cluster,
/// so the time grows no faster than the number of nodes.
fn explanations(faults: &[Fault], is_overloaded: bool) -> Vec<Option<usize>> {
    let mut by_node: HashMap<Option<&str>, Vec<usize>> = HashMap::new();
    for (index, fault) in faults.iter().enumerate() {
        by_node.entry(fault.node.as_deref()).or_default().push(index);
    }
    let explanation = |fault: &Fault| {
        // A part that load has only slowed down works, so it would pass the blame for an error on to the load.
        let explains =
            |index: &usize| faults[*index].explains(fault) && !(is_overloaded && faults[*index].is_slowness);
        let first_of = |node| by_node.get(&node)?.iter().copied().find(explains);
        match fault.node.as_deref() {
            None => (0..faults.len()).find(explains),
            node => [first_of(None), first_of(node)].into_iter().flatten().min(),
        }
    };
    faults.iter().map(explanation).collect()
}

#[cfg(test)]
mod tests {
    use host::Code;

    use super::super::part::Part;
    use super::*;

    #[track_caller]
    fn check(faults: Vec<Fault>, expected: &[(&str, &[&str])]) {
        let found = arrange(faults, None);
        let found: Vec<(&str, Vec<&str>)> = found
            .iter()
            .map(|cause| {
                let consequences = cause.consequences.iter().map(|fault| fault.message.as_str()).collect();
                (cause.fault.message.as_str(), consequences)
            })
            .collect();
        let expected: Vec<_> = expected.iter().map(|(cause, others)| (*cause, others.to_vec())).collect();
        assert_eq!(found, expected);
    }

    fn cause(part: Part, message: &str) -> Fault {
        Fault::cause(part, Code("x"), message)
    }

    fn effect(part: Part, message: &str) -> Fault {
        Fault::effect(part, Code("x"), message)
    }

    #[test]
    fn what_follows_from_a_cause_is_no_cause() {
        check(
            vec![effect(Part::Dns, "dns"), effect(Part::ApiServer, "api"), cause(Part::Etcd, "alarm")],
            &[("alarm", &["api", "dns"])],
        );
        // Without a known cause, the first broken part counts as the cause.
        check(vec![effect(Part::Dns, "dns"), effect(Part::ApiServer, "api")], &[("api", &["dns"])]);
    }

    #[test]
    fn two_causes_stay_two() {
        check(
            vec![
                cause(Part::Dns, "no replicas"),
                cause(Part::Runtime, "stopped"),
                effect(Part::Kubelet, "kubelet"),
            ],
            &[("stopped", &["kubelet"]), ("no replicas", &[])],
        );
    }

    #[test]
    fn one_node_does_not_explain_another_but_a_cluster_in_between_does() {
        check(
            vec![cause(Part::Kubelet, "a").on("a"), effect(Part::Kubelet, "b").on("b")],
            &[("a", &[]), ("b", &[])],
        );
        check(
            vec![
                cause(Part::Etcd, "a").on("a"),
                effect(Part::PodNetwork, "net"),
                effect(Part::Node, "b").on("b"),
            ],
            &[("a", &["net", "b"])],
        );
    }

    #[test]
    fn certificates_are_renewed_before_a_node_moves() {
        let expired = |part, message: &str| Fault::cause(part, Code("doctor.certificate-expired"), message);
        check(
            vec![
                Fault::cause(Part::Etcd, Code("doctor.address-lost"), "address"),
                cause(Part::Etcd, "alarm"),
                expired(Part::ApiServer, "control plane"),
                expired(Part::Kubelet, "kubelet"),
            ],
            &[("kubelet", &[]), ("control plane", &[]), ("address", &[]), ("alarm", &[])],
        );
    }

    #[test]
    fn notes_explain_nothing_and_come_last() {
        check(
            vec![Fault::note(Part::Machine, Code("x"), "note"), effect(Part::Pods, "pods")],
            &[("pods", &[]), ("note", &[])],
        );
    }
}
