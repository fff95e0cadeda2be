//! Rules for etcd, based on what its members report.

use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::static_pod::Component;
use cluster::etcd::{AlarmKind, Member};
use host::{Code, ShellWord};
use kubeadm::actions::etcd::member_host::stored_members;
use kubeadm::observed::etcd::members::agreement;
use kubeadm::observed::etcd::status::{ClusterStatus, Raised, alarm_name};
use pki::Validity;

use super::Rule;
use super::static_pods::on;
use crate::doctor::advice::{Step, StepPlace};
use crate::doctor::events_override::{put_back, take_out};
use crate::doctor::fault::Fault;
use crate::doctor::fix::Fix;
use crate::doctor::look::Look;
use crate::doctor::part::Part;
use crate::etcd::utility::{UtilityShortage, pull_commands};

pub(super) const RULES: &[Rule] = &[
    silent,
    members,
    alarms,
    disagreement,
    even,
    few_hosts,
    restore,
    events,
    events_unused,
    host_certificates,
];

const STATUS: &str = "kubewright etcd status";
const DISARM: &str = "kubewright etcd alarm disarm";

/// Certificates of members on separate hosts that should have been renewed by now, which happens with a third of their lifetime left.
fn host_certificates(look: &Look<'_>) -> Vec<Fault> {
    let steps = [
        Step::repair("renew it", "kubewright certs renew due")
            .on(StepPlace::Other("the host where you ran `etcd create`")),
        Step::alternative(
            "or, if that host is gone, run the same `etcd create` command on one with the key of the etcd CA",
        ),
        Step::alternative("for an etcd of another tool, use that tool"),
    ];
    let fault = |(url, Validity { not_before, not_after }): &(String, Validity)| {
        let (left, lifetime) = (not_after.duration_since(look.now), not_after.duration_since(*not_before));
        let certificate = format!("the certificate of the etcd member at {url}");
        if left.is_negative() {
            Some(Fault::cause(
                Part::Etcd,
                Code("doctor.certificate-expired"),
                format!("{certificate} expired at {not_after}"),
            ))
        } else {
            let message = format!("{certificate} expires at {not_after}");
            (left < lifetime / 4).then(|| Fault::note(Part::Etcd, Code("doctor.certificates"), message))
        }
    };
    look.etcd_hosts.iter().filter_map(fault).map(|fault| fault.advise_all(steps.clone())).collect()
}

fn etcd<'a>(look: &'a Look<'_>) -> Option<&'a ClusterStatus> {
    look.status.etcd.as_ref()?.as_ref().ok()
}

/// The ways on, if this node's member exits because its data is damaged. Only its log shows whether that is so.
pub(super) fn damaged_data_advice(look: &Look<'_>) -> Vec<Step> {
    let manifest = look.component(Component::Etcd).and_then(|view| view.manifest.as_ref());
    let is_other = |member: &&Member| Some(member.name.as_str()) != look.argument(Component::Etcd, "name");
    let rejoin = |condition: &str, other: &Member| {
        let text = format!("or, if {condition}, move that data aside, and get it from the other members");
        let url = ShellWord::new(other.client_urls.first()?);
        Some(Step::alternative(text).running(format!("kubewright etcd rejoin {url}")))
    };
    if let Some(working) = etcd(look).filter(|etcd| etcd.has_quorum()) {
        let serving = working.members.iter().filter(|found| found.is_serving());
        let other = serving.map(|found| &found.member).find(is_other);
        return Vec::from_iter(other.and_then(|other| rejoin("its data is damaged", other)));
    }
    // The other members are found through an API server, so they may work although none was asked.
    let directory = manifest.and_then(|manifest| manifest.file("data-dir"));
    let stored = directory.map(|directory| stored_members(look.host, &directory)).unwrap_or_default();
    let other = stored.iter().find(is_other);
    let condition = if other.is_some() || stored.is_empty() { " and etcd has no quorum" } else { "" };
    let recover = Step::alternative(format!(
        "or, if its data is damaged{condition}, continue from a copy of its database, which needs no backup"
    ));
    let restore = Step::alternative("or, if its database is damaged too, restore a backup");
    let rejoin = other.and_then(|other| rejoin("its data is damaged and the other members work", other));
    let alone =
        [recover.running("kubewright etcd recover"), restore.running("kubewright etcd restore --help")];
    rejoin.into_iter().chain(alone).collect()
}

fn silent(look: &Look<'_>) -> Vec<Fault> {
    let Some(Err(reason)) = &look.status.etcd else { return Vec::new() };
    // etcd was queried with the API server's settings. If the local member is healthy, those settings are at fault.
    let (part, message) = match look.component(Component::Etcd).map(|etcd| &etcd.complaint) {
        None => (Part::Etcd, "etcd does not respond"),
        Some(None) => (Part::ApiServer, "etcd does not respond to the API server"),
        // The rules for the member's container give more detail.
        Some(Some(_)) => return Vec::new(),
    };
    vec![
        Fault::effect(part, Code("doctor.etcd-failing"), message)
            .seen(reason)
            .slowness_if(look.status.is_etcd_slow && look.component(Component::Etcd).is_some())
            .inspect("see all members", STATUS),
    ]
}

fn members(look: &Look<'_>) -> Vec<Fault> {
    let Some(etcd) = etcd(look) else { return Vec::new() };
    let is_slow = |member: &String| {
        let own = look.component(Component::Etcd).filter(|_| look.node.as_ref() == Some(member));
        own.is_some_and(|view| view.complaint.is_none() || view.is_slow())
    };
    let mut found: Vec<Fault> = etcd
        .unanswering()
        .into_iter()
        .map(|member| {
            let message = format!("etcd member {member} does not respond");
            Fault::effect(Part::Etcd, Code("doctor.etcd-failing"), message)
                .on(&member)
                .slowness_if(is_slow(&member))
                .inspect("see all members", STATUS)
        })
        .collect();
    if !etcd.has_quorum() {
        let message = "etcd has lost its quorum, so the cluster cannot be changed";
        found.push(
            Fault::effect(Part::Etcd, Code("doctor.etcd-no-majority"), message)
                .slowness_if(etcd.unanswering().iter().all(is_slow))
                .decide("start the members that do not respond")
                .advise(
                    Step::alternative("or, if they are gone for good, see how to recover")
                        .running("kubewright etcd recover --help"),
                ),
        );
    }
    found
}

/// etcd's default database quota, in bytes.
const DEFAULT_QUOTA: i64 = 2 << 30;

fn alarms(look: &Look<'_>) -> Vec<Fault> {
    let Some(etcd) = etcd(look) else { return Vec::new() };
    let quota = |alarm: &Raised| {
        let member = etcd.members.iter().find(|member| member.member.id == alarm.id)?;
        member.answer.as_ref().ok()?.quota.filter(|quota| *quota < DEFAULT_QUOTA)
    };
    let fault = |alarm: &Raised| {
        let code = Code("doctor.etcd-alarm");
        match quota(alarm).filter(|_| alarm.kind == AlarmKind::NoSpace) {
            Some(quota) => {
                let message = format!(
                    "{alarm}: --quota-backend-bytes allows its database only {quota} bytes, and 2 GiB are usual"
                );
                Fault::cause(Part::Etcd, code, message)
                    .decide(format!(
                        "raise or delete this argument in {}, and wait until etcd has restarted",
                        Component::Etcd.manifest()
                    ))
                    .repair("then allow writes again", DISARM)
            }
            None if alarm.kind != AlarmKind::NoSpace => Fault::cause(Part::Etcd, code, alarm.to_string())
                .repair("compare the members, and allow writes again if their data is the same", DISARM)
                .decide("replace the member whose data differs, or restore a snapshot"),
            None => Fault::cause(Part::Etcd, code, alarm.to_string())
                .repair("free the unused space", "kubewright etcd defrag --compact")
                .repair("then allow writes again", DISARM),
        }
    };
    etcd.alarms.iter().map(fault).collect()
}

fn disagreement(look: &Look<'_>) -> Vec<Fault> {
    let Some(Err(views)) = etcd(look).map(agreement) else { return Vec::new() };
    let message = "the etcd members disagree on the member list";
    let mut fault = Fault::cause(Part::Etcd, Code("doctor.etcd-split"), message);
    fault.seen = views;
    vec![
        fault.advise(
            Step::decision("save a snapshot first")
                .running("kubewright etcd snapshot save FILE")
                .with_placeholders(&["FILE"])
                .on(StepPlace::Other("each control-plane node")),
        ),
    ]
}

fn even(look: &Look<'_>) -> Vec<Fault> {
    let voters = etcd(look).map_or(0, ClusterStatus::voters);
    if voters == 0 || !voters.is_multiple_of(2) {
        return Vec::new();
    }
    let message =
        format!("etcd has {voters} voting members, and survives no more failures than with {}", voters - 1);
    vec![
        Fault::note(Part::Etcd, Code("doctor.etcd-even"), message)
            .decide("add or remove a control-plane node"),
    ]
}

/// People move etcd to separate hosts for high availability, which takes three hosts of each kind.
fn few_hosts(look: &Look<'_>) -> Vec<Fault> {
    const NEEDED: usize = 3;
    let argument = |name| look.argument(Component::KubeApiServer, name);
    let (Some(servers), Some(own), Some(etcd), Ok(cluster)) =
        (argument("etcd-servers"), argument("advertise-address"), etcd(look), &look.status.cluster)
    else {
        return Vec::new();
    };
    let is_here = |url: &str| {
        let host = url.split_once("://").and_then(|(_, address)| parse_host_port(address).ok());
        host.is_some_and(|(host, _)| [own, "127.0.0.1", "::1", "localhost"].contains(&host.as_str()))
    };
    let (members, nodes) = (etcd.voters(), cluster.nodes.iter().filter(|it| it.is_control_plane).count());
    if look.component(Component::Etcd).is_some()
        || servers.split(',').any(is_here)
        || members.min(nodes) >= NEEDED
    {
        return Vec::new();
    }
    let message = format!(
        "high availability with an external etcd needs {NEEDED} hosts of each kind; etcd members: {members}, control-plane nodes: {nodes}"
    );
    vec![Fault::note(Part::Etcd, Code("doctor.few-hosts"), message).decide("add the hosts that are missing")]
}

/// Reports a missing `etcdutl` now, before a disaster requires it.
fn restore(look: &Look<'_>) -> Vec<Fault> {
    let message = "this machine cannot restore etcd snapshots without a network";
    let fault = |UtilityShortage { advice, image }: &UtilityShortage| {
        let [crictl, ctr] = pull_commands(image);
        Fault::note(Part::Etcd, Code("doctor.etcdutl"), message)
            .advise(Step::repair(advice, crictl).or_running(ctr))
    };
    look.restore_shortage.iter().map(fault).collect()
}

fn events(look: &Look<'_>) -> Vec<Fault> {
    let Some(health) = &look.events_etcd else { return Vec::new() };
    if health.serving == 0 {
        return vec![Fault { seen: health.failures.clone(), ..events_lost(look) }];
    }
    let fault = |message: String| Fault::cause(Part::Events, Code("doctor.etcd-for-events-failing"), message);
    let down = health.failures.iter().map(|failure| {
        fault("a member of the etcd for events does not work".into())
            .seen(failure)
            .inspect("see all members", format!("{STATUS} --events"))
    });
    let alarms = health.alarms.iter().map(|kind| {
        fault(format!("the etcd for events has the alarm {}, so it stores no new events", alarm_name(*kind)))
            .repair("free the space of old events", "kubewright etcd defrag --events --compact")
            .repair("then allow writes again", format!("{DISARM} --events"))
    });
    down.chain(alarms).collect()
}

fn events_lost(look: &Look<'_>) -> Fault {
    let code = Code("doctor.etcd-for-events-lost");
    let is_failing = look.component(Component::KubeApiServer).is_some_and(|view| view.complaint.is_some());
    // Both etcds are asked with the same credentials. If the main one fails too, the cause is probably another.
    if !is_failing || !etcd(look).is_some_and(ClusterStatus::has_quorum) {
        let message = "the etcd for events is lost: no events are stored, and an API server that stops cannot start again";
        return Fault::cause(Part::Events, code, message)
            .decide("start its members, and restart no API server until then");
    }
    let path = Component::KubeApiServer.manifest();
    let fault = on(
        look,
        Fault::cause(Part::ApiServer, code, "kube-apiserver fails, because the etcd for events is lost"),
    )
    .decide(format!(
        "start its members, or take /events out of --etcd-servers-overrides in {path} until they are back"
    ));
    match look.text(&path).and_then(|text| take_out(&text)) {
        Some(_) => fault.repaired_by(Fix::TakeOutEventsEtcd),
        None => fault,
    }
}

/// Reminds of an override that `doctor --fix` has taken out.
fn events_unused(look: &Look<'_>) -> Vec<Fault> {
    if look.text(Component::KubeApiServer.manifest()).and_then(|text| put_back(&text)).is_none() {
        return Vec::new();
    }
    let message = "since `doctor --fix`, the API server of this node stores events in the main etcd";
    let fault = Fault::note(Part::Events, Code("doctor.etcd-for-events-unused"), message);
    vec![on(look, fault).advise(
        Step::decision("when the etcd for events is back, use it again; later runs of `doctor --fix` are undone first, one at a time").running("kubewright doctor undo"),
    )]
}
