use std::net::Ipv4Addr;

use cri::Image;
use host::probe::{Probe, ProbeError};
use kubeadm::testbed::Testbed;
use kubeadm::testbed::api::{Api, status};
use kubeadm::testbed::fake_host::FakeHost;
use serde_json::{Value, json};
use simple_dns::rdata::RData;
use simple_dns::{CLASS, Packet, ResourceRecord};

use super::FunctionOutcome::{Fails, MayBeDenied, NotTried, Unknown, Works};
use super::*;

const API_SERVICE: Ipv4Addr = Ipv4Addr::new(10, 96, 0, 1);
const POLICIES: &str = "networkpolicies";

type Response = (&'static str, (u16, Value));
type Network = fn(&Probe<'_>) -> Result<Vec<u8>, ProbeError>;

/// A cluster with the Ready node `w1`. A request that contains the text of one of the `responses` gets that response.
fn cluster(responses: Vec<Response>) -> Api {
    let version = json!({ "groupVersion": "networking.k8s.io/v1" });
    let policy_kind =
        json!({ "kind": "NetworkPolicy", "name": POLICIES, "namespaced": true, "verbs": ["list", "delete"] });
    let usual = [
        (
            "default/services/kubernetes",
            json!({ "spec": { "clusterIP": API_SERVICE, "ports": [{ "port": 443 }] } }),
        ),
        ("nodes/w1", json!({ "status": { "conditions": [{ "type": "Ready", "status": "True" }] } })),
        (POLICIES, json!({ "items": [] })),
        ("daemonsets", json!({ "items": [] })),
        ("spec.nodeName", json!({ "items": [] })),
        ("limitranges", json!({ "items": [] })),
        ("k8s-app=kube-dns", json!({ "items": [] })),
        ("GET /apis/networking.k8s.io/v1", json!({ "resources": [policy_kind] })),
    ];
    let all = [responses, usual.map(|(text, body)| (text, (200, body))).into()].concat();
    Api::start(move |request| match all.iter().find(|(text, _)| request.contains(text)) {
        Some((_, response)) => response.clone(),
        None if request == "GET /apis" => {
            (200, json!({ "groups": [{ "name": "networking.k8s.io", "preferredVersion": version }] }))
        }
        None => status(404, "NotFound"),
    })
}

fn reply_with(query: &[u8], address: Option<Ipv4Addr>) -> Vec<u8> {
    let mut reply = Packet::parse(query).unwrap().into_reply();
    let name = reply.questions[0].qname.clone();
    assert_eq!(name.to_string(), "kubernetes.default.svc.shop.test");
    reply
        .answers
        .extend(address.map(|address| ResourceRecord::new(name, CLASS::IN, 30, RData::A(address.into()))));
    reply.build_bytes_vec().unwrap()
}

fn working(probe: &Probe<'_>) -> Result<Vec<u8>, ProbeError> {
    Ok(probe.datagram.map(|query| reply_with(query, Some(API_SERVICE))).unwrap_or_default())
}

/// The outcomes for Services and DNS of one attempt without a Pod.
fn attempt(responses: Vec<Response>, network: Network) -> Vec<FunctionOutcome> {
    let (mut machine, directory) = (FakeHost::ready(), tempfile::tempdir().unwrap());
    let socket = format!("unix://{}/runtime.sock", directory.path().display());
    machine.file(
        "/var/lib/kubelet/config.yaml",
        format!("clusterDNS: [10.96.0.10]\nclusterDomain: shop.test\ncontainerRuntimeEndpoint: {socket}\n"),
    );
    machine.on_probe = network;
    let api = cluster(responses);
    let check = FunctionCheck::as_it_is(Duration::ZERO);
    let run = async |_: kubeadm::Context<'_>| {
        check.run_here(&machine, &api.client().await, "w1", FunctionDepth::WithoutPod, |_| {}).await
    };
    let report = Testbed::new(FakeHost::ready()).run(run).0;
    assert!(api.requests().iter().all(|request| request.starts_with("GET ")));
    [Function::Service, Function::Dns].iter().filter_map(|it| report.outcome(it).cloned()).collect()
}

#[test]
fn a_service_and_dns_work_only_with_the_right_replies() {
    assert_eq!(attempt(Vec::new(), working), [Works, Works]);
    let dns_fails =
        |network, reason: &str| assert_eq!(attempt(Vec::new(), network), [Works, Fails(reason.into())]);
    dns_fails(
        |probe| Ok(probe.datagram.map(|query| reply_with(query, None)).unwrap_or_default()),
        "the name server at 10.96.0.10 does not know kubernetes.default.svc.shop.test",
    );
    dns_fails(
        |probe| {
            Ok(probe.datagram.map(|query| reply_with(query, Some(Ipv4Addr::LOCALHOST))).unwrap_or_default())
        },
        "the name server at 10.96.0.10 says that kubernetes.default.svc.shop.test is 127.0.0.1, but it is 10.96.0.1",
    );
    dns_fails(|_| Ok(vec![1]), "the name server at 10.96.0.10 sends something else than DNS");
    // One Pod of cluster DNS is unreachable, and gets only the fifth query.
    dns_fails(
        |probe| {
            if probe.datagram.is_some_and(|query| query[1] == 5) {
                Err(ProbeError::TimedOut)
            } else {
                working(probe)
            }
        },
        "the name server at 10.96.0.10:53 does not respond",
    );
}

#[test]
fn a_policy_may_explain_the_silence_of_dns_but_not_that_of_the_api_servers() {
    let policy = json!({ "items": [{ "metadata": { "namespace": "kube-system", "name": "deny" } }] });
    for response in [(200, policy), status(403, "Forbidden")] {
        let outcomes = attempt(vec![(POLICIES, response.clone())], |_| Err(ProbeError::TimedOut));
        assert!(matches!(outcomes[..], [Fails(_), MayBeDenied(_)]), "{outcomes:?}");
        assert_eq!(attempt(vec![(POLICIES, response)], working), [Works, Works]);
    }
}

#[test]
fn what_cannot_be_tried_neither_works_nor_fails() {
    let outcomes = attempt(Vec::new(), FakeHost::ready().on_probe);
    assert!(matches!(outcomes[..], [NotTried(_), NotTried(_)]), "{outcomes:?}");
    let outcomes = attempt(vec![("nodes/w1", (200, json!({})))], working);
    assert!(matches!(outcomes[..], [Works, Unknown(_)]), "{outcomes:?}");
    let outcomes = attempt(vec![("nodes/w1", status(404, "NotFound"))], working);
    assert!(matches!(outcomes[..], [Unknown(_), Unknown(_)]), "{outcomes:?}");
}

#[test]
fn admission_may_forbid_the_pod_but_a_webhook_that_is_down_is_a_failure() {
    let outcomes = |response| {
        let api = cluster(vec![("pods?dryRun", response)]);
        let pod: TrialPod =
            serde_json::from_value(json!({ "name": "a", "image": { "Ok": "pause" } })).unwrap();
        let run = async |_: kubeadm::Context<'_>| {
            FunctionTargets::observe(&api.client().await, "w1", Some(&pod)).await
        };
        let targets = Testbed::new(FakeHost::ready()).run(run).0.unwrap();
        assert!(
            api.requests().iter().all(|request| request.starts_with("GET ") || request.contains("dryRun"))
        );
        (targets.pod.unwrap().unwrap_err(), targets.webhooks.unwrap())
    };
    assert!(matches!(outcomes(status(403, "no team label")), (NotTried(_), Works)));
    assert!(matches!(outcomes(status(409, "Conflict")), (NotTried(_), Works)));
    assert!(matches!(outcomes(status(500, "InternalError")), (Fails(_), Fails(_))));
}

#[test]
fn the_pod_lives_as_long_as_its_check() {
    let created = jiff::Timestamp::UNIX_EPOCH;
    let job = |deadline: i64| json!({ "metadata": { "creationTimestamp": created.to_string() }, "spec": { "activeDeadlineSeconds": deadline } });
    let postponed = |deadline, age| {
        let patch = trial_pod::postponement(&job(deadline), created + Duration::from_secs(age))?;
        patch["spec"]["activeDeadlineSeconds"].as_i64()
    };
    assert_eq!([0, 30, 31, 80].map(|age| postponed(90, age)), [None, None, Some(121), Some(170)]);
    assert_eq!([61, 62].map(|age| postponed(121, age)), [None, Some(152)]);

    let api = cluster(vec![("jobs/a", (200, job(90)))]);
    let pod: TrialPod = serde_json::from_value(json!({ "name": "a", "image": { "Ok": "pause" } })).unwrap();
    let run = async |_: kubeadm::Context<'_>| {
        pod.ensure(&api.client().await, trial_pod::PodPlacement::Bound("w1")).await.is_ok()
    };
    Testbed::new(FakeHost::ready()).run(run);
    let requests = api.requests();
    assert!(requests.iter().any(|it| it.starts_with("PATCH ") && it.contains("jobs/a")), "{requests:?}");
}

#[test]
fn the_pod_has_the_image_of_the_sandboxes() {
    let image = |tag: &str, pinned| Image {
        id: String::new(),
        tags: vec![tag.into()],
        digests: Vec::new(),
        size: 1,
        pinned,
    };
    let images =
        [image("mirror/pause:3.9", false), image("mirror/pause:3.10", true), image("pause/etcd:3", true)];
    assert_eq!(trial_pod::sandbox_image(&images).unwrap(), "mirror/pause:3.10");
    assert_eq!(trial_pod::sandbox_image(&images[2..]), None);
}

#[test]
fn an_operation_is_blamed_unless_the_function_failed_before() {
    let (fails, denied, unknown, not_tried) =
        (Fails("x".into()), MayBeDenied("x".into()), Unknown("x".into()), NotTried("x".into()));
    let (none, whole) = (Duration::ZERO, RECOVERY_TIMEOUT);
    // The outcome before and afterwards, how long the check waits, and the numbers of errors and warnings.
    for (before, after, timeout, expected) in [
        (Some(&fails), &Works, none, (0, 0)),
        (Some(&Works), &fails, whole, (1, 0)),
        (Some(&Works), &denied, whole, (1, 0)),
        (Some(&Works), &unknown, whole, (1, 0)),
        (Some(&Works), &not_tried, none, (0, 1)),
        (Some(&fails), &fails, none, (0, 1)),
        (Some(&unknown), &unknown, none, (0, 1)),
        (Some(&unknown), &fails, whole, (1, 0)),
        (None, &fails, whole, (1, 0)),
        (None, &denied, DENIED_TIMEOUT, (0, 1)),
        (None, &unknown, whole, (0, 1)),
    ] {
        let report = |outcome: Option<&FunctionOutcome>| {
            FunctionReport::from_iter(outcome.map(|it| (Function::PodDns, it.clone())))
        };
        let (case, former) = (format!("{before:?} {after:?}"), report(before));
        let findings = report(Some(after)).findings(&former);
        assert_eq!((findings.errors.len(), findings.warnings.len()), expected, "{case}");
        assert_eq!(
            FunctionCheck::after_change(whole, &former).timeout_of(&Function::PodDns, after),
            timeout,
            "{case}"
        );
    }
}

#[test]
fn a_policy_excuses_the_query_of_a_node_whose_name_server_may_have_moved() {
    let report = |outcome: &FunctionOutcome| FunctionReport::from_iter([(Function::Dns, outcome.clone())]);
    let (before, denied) = (report(&Works), MayBeDenied("x".into()));
    let findings = report(&denied).findings(&before);
    assert_eq!((findings.errors.len(), findings.warnings.len()), (0, 1));
    let check = FunctionCheck::after_change(RECOVERY_TIMEOUT, &before);
    assert_eq!(check.timeout_of(&Function::Dns, &denied), DENIED_TIMEOUT);
    assert_eq!(report(&Fails("x".into())).findings(&before).errors.len(), 1);
}

#[test]
fn the_other_parts_of_the_verdict_count_only_if_they_worked_before() {
    let (fails, starting) = (Fails("x".into()), Unknown("x".into()));
    let (daemon, registry) = (Function::DaemonSet("a/b".into()), Function::Registry("r".into()));
    let (none, minute) = (Duration::ZERO, Duration::from_mins(1));
    // The outcome before and afterwards, how long the check waits, and the numbers of errors and warnings.
    for (function, before, after, timeout, expected) in [
        (&daemon, Some(&Works), &fails, minute, (1, 0)),
        (&daemon, Some(&Works), &starting, RECOVERY_TIMEOUT, (1, 0)),
        (&daemon, Some(&fails), &fails, none, (0, 0)),
        (&daemon, Some(&starting), &fails, none, (0, 0)),
        (&daemon, None, &fails, none, (0, 1)),
        (&registry, Some(&Works), &fails, minute, (1, 0)),
        (&registry, Some(&fails), &fails, none, (0, 0)),
        (&Function::NodeReady, Some(&Works), &fails, minute, (1, 0)),
        (&Function::SwapAtBoot, Some(&Works), &fails, none, (1, 0)),
        (&Function::SwapAtBoot, None, &fails, none, (0, 0)),
        (&Function::CurrentPod("a/b".into()), Some(&Works), &fails, none, (0, 0)),
        (&Function::Quorum, Some(&Works), &fails, none, (0, 0)),
    ] {
        let report = |outcome: Option<&FunctionOutcome>| {
            let own = outcome.map(|it| (function.clone(), it.clone()));
            FunctionReport::from_iter(own.into_iter().chain([(Function::Dns, Works)]))
        };
        let (case, former) = (format!("{function:?} {before:?} {after:?}"), report(before));
        let findings = report(Some(after)).findings(&former);
        assert_eq!((findings.errors.len(), findings.warnings.len()), expected, "{case}");
        assert_eq!(
            FunctionCheck::after_change(minute, &former).timeout_of(function, after),
            timeout,
            "{case}"
        );
        assert_eq!(FunctionCheck::as_it_is(minute).timeout_of(function, after), none, "{case}");
        assert_eq!(serde_json::from_value::<FunctionReport>(json!(former)).unwrap(), former, "{case}");
    }
}

#[test]
fn after_a_restore_a_daemon_set_gets_the_time_of_its_back_off() {
    let (unknown, fails) = (FunctionReport::default(), Fails("x".into()));
    let check = FunctionCheck::after_change(RECOVERY_TIMEOUT, &unknown);
    assert_eq!(check.timeout_of(&Function::DaemonSet("a/b".into()), &fails), Duration::from_mins(2));
    assert_eq!(check.timeout_of(&Function::NodeReady, &fails), STEADY_TIMEOUT);
}

#[test]
fn the_wait_for_webhooks_does_not_use_up_the_time_of_the_pod() {
    let report = |function, outcome| FunctionReport::from_iter([(function, outcome)]);
    let before = report(Function::Webhooks, Works).or(&report(Function::PodStart, Works));
    let (minute, starting) = (Duration::from_mins(1), report(Function::PodStart, Fails("starting".into())));
    let mut check = FunctionCheck::after_change(minute, &before);
    check.awaited(&starting).unwrap();
    assert_eq!(check.extension, Duration::ZERO);
    check.awaited(&report(Function::Webhooks, Fails("down".into()))).unwrap();
    assert!(check.extension > Duration::ZERO);
}
