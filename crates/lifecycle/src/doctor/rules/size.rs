//! Rules for a cluster that is near one of its limits, and for add-ons that run into theirs. The numbers are those of `capacity`.

use cluster::artifacts::addons::coredns::COREDNS;
use cluster::artifacts::addons::kube_proxy::KUBE_PROXY;
use cluster::artifacts::upload::KUBEADM_CONFIG;
use host::Code;
use jiff::SignedDuration;

use super::Rule;
use crate::capacity::{Addon, Configuration, EtcdSize, Facts, Row, Strain, Symptom, addon_entries, assess};
use crate::doctor::advice::Step;
use crate::doctor::fault::Fault;
use crate::doctor::load::limited_containers;
use crate::doctor::look::Look;
use crate::doctor::part::Part;

pub(super) const RULES: &[Rule] = &[limits, addons];

/// The kubelet restarts a container within five minutes. After twice that time without a kill, the container works.
const CRASH_LOOP: SignedDuration = SignedDuration::from_mins(10);

fn limits(look: &Look<'_>) -> Vec<Fault> {
    let Ok(view) = &look.status.cluster else { return Vec::new() };
    let count = look.objects.as_ref().and_then(|objects| objects.load.count);
    let mut config_maps = look.objects.iter().flat_map(|objects| objects.config_maps.iter().flatten());
    let stored = config_maps.find(|map| map["metadata"]["name"] == KUBEADM_CONFIG);
    let facts = Facts {
        pods: count.map(|count| count.pods),
        containers: count.and_then(|count| count.containers),
        etcd: look.status.etcd.as_ref().and_then(|etcd| EtcdSize::of(etcd.as_ref().ok()?)),
        configuration: stored.and_then(Configuration::stored),
        ..Facts::of_nodes(&view.nodes)
    };
    let fault = |Row { rule, subject, usage, advice, source, .. }: Row| {
        let (usage, advice) = (usage?, advice?);
        let place = if usage.is_exceeded() { "above" } else { "near" };
        let (now, limit) = (usage.now, usage.limit);
        let message = match rule {
            "max-pods" => {
                format!("a node allows {now} Pods (maxPods); Kubernetes is tested with up to {limit}")
            }
            "node-range" => format!("a node allows {now} Pods (maxPods), but has only {limit} Pod addresses"),
            _ => format!("the cluster is {place} a limit: {subject}, {usage}"),
        };
        let fault = Fault::note(Part::Administration, Code("doctor.limit"), message);
        Some(
            fault.seen(format!("the limit is from {source}; all limits: kubewright capacity")).decide(advice),
        )
    };
    assess(&facts, facts.nodes).rows.into_iter().filter_map(fault).collect()
}

fn addons(look: &Look<'_>) -> Vec<Fault> {
    let Some(objects) = &look.objects else { return Vec::new() };
    let workloads = objects.deployments.iter().chain(&objects.daemon_sets).flatten();
    let addons: Vec<Addon> = workloads.map(Addon::of).collect();
    let killed = Strain::killed(&limited_containers(objects.pods.as_deref().unwrap_or_default()), look.now);
    let fault = |strain: &Strain| {
        let part = match strain.addon.as_str() {
            COREDNS => Part::Dns,
            KUBE_PROXY => Part::Proxy,
            _ => Part::Pods,
        };
        let message = strain.to_string();
        let fault = match strain.symptom {
            Symptom::Killed { last, .. } => {
                let kind =
                    if look.now.duration_since(last) < CRASH_LOOP { Fault::cause } else { Fault::note };
                kind(part, Code("doctor.addon-killed"), message).seen(format!("the last kill was at {last}"))
            }
            Symptom::Throttled { .. } => Fault::note(part, Code("doctor.addon-throttled"), message),
        };
        let step = strain.remedy(&addons).map(|(remedy, settings)| {
            let entries = addon_entries(&settings).join(", ");
            Step::decision(format!(
                "{remedy}: with `kubectl edit`, or in the cluster file with addons: [{entries}]"
            ))
        });
        Fault { node: strain.node.clone(), ..fault.advise_all(step) }
    };
    killed.iter().chain(&objects.load.throttling.strains).map(fault).collect()
}
