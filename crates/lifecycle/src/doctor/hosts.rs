//! Makes one report of the diagnoses of several hosts, in which each fault stands once.
//!
//! The causes of a host are not arranged again, because a fault that names no node may still be one of that host alone.

use std::collections::BTreeMap;
use std::iter::once;

use host::Code;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::chain::put_prerequisites_first;
use super::{Cause, Diagnosis, Fault, Findings, Part, Step, StepPlace};

/// What `doctor` has found on one host, as the operator's machine gets it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", bound(deserialize = "'de: 'static"))]
pub struct HostDiagnosis {
    /// The faults, and what was not seen.
    pub findings: Findings,
    /// Whether the host is known not to be a node.
    is_no_node: bool,
    /// Why the host has not asked the cluster, if it has no kubeconfig for that.
    without_kubeconfig: Option<String>,
}

impl HostDiagnosis {
    pub(super) fn of(diagnosis: &Diagnosis) -> Self {
        let status = &diagnosis.status;
        let without_kubeconfig = status.cluster.as_ref().err().filter(|_| status.server.is_none()).cloned();
        Self { findings: diagnosis.findings(), is_no_node: diagnosis.node.is_none(), without_kubeconfig }
    }

    /// Parses the answer of a host. The answer stays in memory for good, because the codes and words in a fault are static strings.
    pub fn parse(answer: Value) -> Result<Self, serde_json::Error> {
        let answer: &'static Value = Box::leak(Box::new(answer));
        Self::deserialize(answer)
    }

    /// Stands for a host on which `doctor` could not run. One that does not respond at all explains the symptoms of its node.
    pub fn failed(host: &str, is_unresponsive: bool, reason: String, help: Option<String>) -> Self {
        let (part, state) = if is_unresponsive {
            (Part::Machine, "is unreachable")
        } else {
            (Part::Administration, "could not be examined")
        };
        let fault =
            Fault::cause(part, Code("cluster.unreachable"), format!("{host} {state}")).on(host).seen(reason);
        let start = is_unresponsive.then(|| "if the host is off, start it".to_owned());
        let causes = vec![alone(fault.advise_all(start.into_iter().chain(help).map(Step::decision)))];
        Self { findings: Findings { causes, unseen: Vec::new() }, ..Self::default() }
    }
}

/// Merges the diagnoses of hosts, which come with their names. Of a fault that several have found, the first host's evidence and advice stay.
pub fn merge(control_planes: Vec<(&str, HostDiagnosis)>, workers: Vec<(&str, HostDiagnosis)>) -> Findings {
    let overseers: Vec<&str> = control_planes.iter().map(|(host, _)| *host).collect();
    let (mut found, mut unseen) = (Vec::new(), BTreeMap::<String, Vec<&str>>::new());
    for (host, HostDiagnosis { findings, is_no_node, without_kubeconfig }) in
        control_planes.into_iter().chain(workers)
    {
        let causes = is_no_node.then(|| no_node(host)).into_iter().chain(findings.causes);
        found.extend(causes.map(|cause| Cause { hosts: vec![host.into()], ..cause }));
        // A worker needs no kubeconfig: the control-plane hosts see the cluster, or report why they do not.
        let excuse = without_kubeconfig.filter(|_| !overseers.contains(&host));
        let is_excused = |line: &String| excuse.as_ref().is_some_and(|reason| line.ends_with(reason));
        for line in findings.unseen.into_iter().filter(|line| !is_excused(line)) {
            unseen.entry(line).or_default().push(host);
        }
    }
    // A cause then comes before all that it explains.
    found.sort_by_key(|cause| (!cause.fault.is_error(), cause.fault.part, cause.fault.weight));
    let mut causes = Vec::new();
    found.into_iter().for_each(|cause| add(&mut causes, cause, &overseers));
    put_prerequisites_first(&mut causes);
    let unseen = unseen.into_iter().map(|(line, hosts)| format!("{line} (on {})", hosts.join(", ")));
    Findings { causes, unseen: unseen.collect() }
}

fn alone(fault: Fault) -> Cause {
    Cause { fault, consequences: Vec::new(), hosts: Vec::new() }
}

fn no_node(host: &str) -> Cause {
    let fault =
        Fault::cause(Part::Kubelet, Code("doctor.node-missing"), format!("{host} is not a node")).on(host);
    let plan = Step::inspection("see how it would become one", "kubewright cluster plan FILE")
        .with_placeholders(&["FILE"]);
    alone(fault.advise(plan.on(StepPlace::Other("your workstation"))))
}

/// Adds a host's cause to the same one of another host, or to one that explains it, or else to the end.
fn add(causes: &mut Vec<Cause>, new: Cause, control_planes: &[&str]) {
    let (index, consequences) =
        if let Some(index) = causes.iter().position(|it| is_same(&it.fault, &new.fault)) {
            causes[index].hosts.extend(new.hosts);
            causes[index].hosts.dedup();
            (index, new.consequences)
        } else if let Some(index) = causes.iter().position(|it| explains(it, &new.fault, control_planes)) {
            (index, once(new.fault).chain(new.consequences).collect())
        } else {
            return causes.push(new);
        };
    let known = &mut causes[index].consequences;
    for consequence in consequences {
        if !known.iter().any(|it| is_same(it, &consequence)) {
            known.push(consequence);
        }
    }
}

/// Faults of a machine itself are the same only with the same evidence.
fn is_same(one: &Fault, other: &Fault) -> bool {
    (one.code, one.weight, &one.message) == (other.code, other.weight, &other.message)
        && (one.part > Part::Kubelet || one.seen == other.seen)
}

/// A host's cause explains what others see of its node. That of a control-plane host may also explain symptoms elsewhere.
fn explains(cause: &Cause, symptom: &Fault, control_planes: &[&str]) -> bool {
    let is_own_node = symptom.node.as_ref().is_some_and(|node| cause.hosts.contains(node));
    let sees_cluster = cause.hosts.iter().any(|host| control_planes.contains(&host.as_str()));
    once(&cause.fault).chain(&cause.consequences).any(|fault| {
        let is_of_host = fault.node.is_none() && fault.part <= Part::Kubelet;
        let follows = fault.explains(symptom) || (is_same(fault, symptom) && fault.node == symptom.node);
        follows && (is_own_node || (sees_cluster && !is_of_host))
    })
}

#[cfg(test)]
mod tests {
    use super::super::chain::arrange;
    use super::super::fix::Fix;
    use super::*;

    fn cause(part: Part, message: &str) -> Fault {
        Fault::cause(part, Code("x"), message)
    }

    fn effect(part: Part, message: &str) -> Fault {
        Fault::effect(part, Code("x"), message)
    }

    fn found(faults: Vec<Fault>) -> HostDiagnosis {
        let findings = Findings { causes: arrange(faults, None), unseen: Vec::new() };
        HostDiagnosis { findings, ..HostDiagnosis::default() }
    }

    /// Each cause as `MESSAGE [HOSTS] CONSEQUENCES`.
    fn merged(cp1: HostDiagnosis, w1: HostDiagnosis, w2: HostDiagnosis) -> Vec<String> {
        let line = |Cause { fault, consequences, hosts }: Cause| {
            let consequences: String = consequences.iter().map(|it| format!(" {}", it.message)).collect();
            format!("{} [{}]{consequences}", fault.message, hosts.join(" "))
        };
        merge(vec![("cp1", cp1)], vec![("w1", w1), ("w2", w2)]).causes.into_iter().map(line).collect()
    }

    #[test]
    fn a_fault_survives_the_way_from_its_host() {
        let step =
            Step::repair("copy", "scp FILE .").with_placeholders(&["FILE"]).on(StepPlace::Other("\"there\""));
        let sent = found(vec![cause(Part::Kubelet, "a").advise(step).repaired_by(Fix::Start("kubelet"))]);
        let received = HostDiagnosis::parse(serde_json::to_value(&sent).unwrap()).unwrap();
        assert_eq!(received.findings.causes, sent.findings.causes);
        assert!(HostDiagnosis::parse(Value::Null).is_err());
    }

    #[test]
    fn what_the_cluster_sees_of_a_node_follows_from_the_fault_of_its_host() {
        let lost =
            || found(vec![effect(Part::Node, "w1-lost").on("w1"), effect(Part::Node, "w2-lost").on("w2")]);
        let stopped = found(vec![cause(Part::Runtime, "stopped")]);
        assert_eq!(merged(lost(), stopped, found(vec![])), ["stopped [w1] w1-lost", "w2-lost [cp1]"]);
        let failed = |host, is_unresponsive| HostDiagnosis::failed(host, is_unresponsive, "why".into(), None);
        assert_eq!(
            merged(lost(), failed("w1", true), failed("w2", false)),
            ["w1 is unreachable [w1] w1-lost", "w2-lost [cp1]", "w2 could not be examined [w2]"]
        );
    }

    #[test]
    fn a_fault_of_the_cluster_stands_once() {
        let dns = |node| effect(Part::Dns, "no-dns").on(node);
        let workers = |cp1| merged(found(cp1), found(vec![dns("w1")]), found(vec![dns("w2")]));
        assert_eq!(workers(vec![cause(Part::Dns, "no replicas"), dns("cp1")]), ["no replicas [cp1] no-dns"]);
        assert_eq!(workers(vec![dns("cp1")]), ["no-dns [cp1 w1 w2]"]);
    }

    #[test]
    fn the_fault_of_one_machine_hides_none_of_another() {
        let full = |place: &str| cause(Part::Machine, "full").seen(place);
        let dns = |node| effect(Part::Dns, "no-dns").on(node);
        assert_eq!(
            merged(found(vec![full("/")]), found(vec![full("/var"), dns("w1")]), found(vec![dns("w2")])),
            ["full [cp1]", "full [w1] no-dns", "no-dns [w2]"]
        );
    }

    #[test]
    fn only_a_worker_may_lack_a_kubeconfig_and_every_host_must_be_a_node() {
        let blind = || HostDiagnosis {
            findings: Findings { causes: Vec::new(), unseen: vec!["the cluster: no file".into()] },
            without_kubeconfig: Some("no file".into()),
            is_no_node: false,
        };
        let verdict = |cp1, w1| merge(vec![("cp1", cp1)], vec![("w1", w1)]).verdict();
        assert_eq!(verdict(found(vec![]), blind()).as_deref(), Some("Nothing is broken."));
        assert_eq!(
            merge(vec![("cp1", blind())], vec![("w1", blind())]).unseen,
            ["the cluster: no file (on cp1)"]
        );
        assert_eq!(verdict(found(vec![]), HostDiagnosis { is_no_node: true, ..blind() }), None);
    }
}
