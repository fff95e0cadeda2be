//! Tests the plans for hosts in various states.

mod removals;

use std::path::Path;

use host::Explain;
use lifecycle::settings::labels_and_taints::Marks;
use lifecycle::settings::own_settings::Altered;

use lifecycle::settings::own_settings::BundleChanges;
use lifecycle::settings::shared_settings::SettingChanges;

use super::*;

const FILE: &str = "\
apiVersion: kubewright.dev/v1alpha1
kind: Cluster
kubernetesVersion: v1.37.0
bundle: b
endpoint: api:6443
hosts:
- {name: w1}
- {name: cp1, role: control-plane}
- {name: cp2, role: control-plane}
- {name: old, state: absent}
";

fn prepared(name: &str) -> HostFacts {
    HostFacts {
        host_name: name.into(),
        identity: vec![format!("machine id: {name}")],
        kubelet: Some("v1.37.0".into()),
        has_runtime: true,
        ..HostFacts::default()
    }
}

fn member(name: &str, is_control_plane: bool) -> HostFacts {
    HostFacts {
        node: Some(name.into()),
        authority: Some("sha256:1".into()),
        is_control_plane,
        ..prepared(name)
    }
}

#[track_caller]
fn check(hosts: Vec<HostFacts>, expected: Result<&[(&str, Action)], &[&str]>) {
    check_with(Vec::new(), hosts, expected);
}

#[track_caller]
fn check_with(nodes: Vec<KnownNode>, hosts: Vec<HostFacts>, expected: Result<&[(&str, Action)], &[&str]>) {
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let hosts = hosts.into_iter().map(|found| (found.host_name.clone(), (found, 0))).collect();
    let seen = FleetState { hosts, nodes, silent: ["old".into()].into(), ..FleetState::default() };
    match (plan(&file, &seen), expected) {
        (Ok(plan), Ok(expected)) => {
            let found: Vec<_> = plan.steps.iter().map(|step| (step.host.as_str(), step.action)).collect();
            assert_eq!(found, expected);
        }
        (Err(FleetError::Unfit { faults }), Err(expected)) => {
            assert_eq!(faults.len(), expected.len(), "{faults:?}");
            faults
                .iter()
                .zip(expected)
                .for_each(|(fault, expected)| assert!(fault.message.contains(expected), "{fault:?}"));
        }
        (found, expected) => panic!("{found:?} instead of {expected:?}"),
    }
}

#[test]
fn new_hosts_become_a_cluster_in_the_right_order() {
    use Action::{Init, Join, JoinControlPlane, Prepare};
    let bare = HostFacts { kubelet: None, has_runtime: false, ..prepared("w1") };
    check(
        vec![bare, prepared("cp1"), prepared("cp2"), prepared("old")],
        Ok(&[("w1", Prepare), ("cp1", Init), ("cp2", JoinControlPlane), ("w1", Join)]),
    );
}

#[test]
fn a_prepared_host_gets_what_it_lacks_of_the_bundle_before_it_becomes_a_node() {
    use Action::{AddImages, Init, Join, Prepare};
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let actions = |host: HostFacts, others: &[HostFacts], lacks: &BundleChanges| -> Vec<Action> {
        let prepared = [(host.host_name.clone(), lacks.clone())].into();
        let all = others.iter().cloned().chain([host]);
        let hosts = all.map(|found| (found.host_name.clone(), (found, 0))).collect();
        let seen = FleetState { hosts, prepared, ..FleetState::default() };
        plan(&file, &seen).unwrap().steps.iter().map(|step| step.action).collect()
    };
    let image = Altered { name: "pause:3".into(), from: None, to: Some("1".into()) };
    let images = BundleChanges { images: vec![image], ..BundleChanges::default() };
    let programs = BundleChanges { unexplained: vec!["/bin/runc".into()], ..images.clone() };
    let cluster = [member("cp1", true)];
    assert_eq!(actions(prepared("w1"), &cluster, &BundleChanges::default()), [Join]);
    assert_eq!(actions(prepared("w1"), &cluster, &images), [AddImages, Join]);
    assert_eq!(actions(prepared("w1"), &cluster, &programs), [Prepare, Join]);
    assert_eq!(actions(prepared("cp1"), &[], &images), [AddImages, Init]);
    let manifest = BundleChanges { lacks_network_manifest: true, ..images.clone() };
    assert_eq!(actions(prepared("cp1"), &[], &manifest), [Prepare, Init]);
    let joining = || HostFacts { unfinished: Some("join".into()), ..member("w1", false) };
    assert_eq!(actions(joining(), &cluster, &images), [AddImages, Join]);
    assert_eq!(actions(joining(), &cluster, &programs), [Join]);
}

#[test]
fn an_interrupted_preparation_is_resumed_with_its_own_source_or_refused() {
    use Action::{Init, InstallPackages, Prepare};
    let planned = |source: &str, has_packages| {
        let file = ClusterFile::parse(Path::new("c"), &FILE.replace("bundle: b", source)).unwrap();
        let found = HostFacts { is_partly_prepared: true, has_packages, ..prepared("cp1") };
        let seen = FleetState {
            hosts: [("cp1".to_owned(), (found, 0))].into(),
            prepared: file.bundle.0.iter().map(|_| ("cp1".to_owned(), BundleChanges::default())).collect(),
            ..FleetState::default()
        };
        plan(&file, &seen).map(|plan| plan.steps.iter().map(|step| step.action).collect::<Vec<_>>())
    };
    assert_eq!(planned("", false).unwrap(), [Prepare, Init]);
    assert_eq!(planned("bundle: b", false).unwrap(), [Prepare, Init]);
    assert_eq!(planned("packages: {}", true).unwrap(), [InstallPackages, Init]);
    assert_eq!(planned("bundle: b", true).unwrap(), [Init]);
    for (source, has_packages) in [("", true), ("packages: {}", false)] {
        let refusal = format!("{:?}", planned(source, has_packages).unwrap_err());
        assert!(refusal.contains("`node prepare` has not finished"), "{source}: {refusal}");
    }
}

#[test]
fn a_prepared_host_without_ipv6_forwarding_is_prepared_again_or_named() {
    use Action::{Init, InstallPackages, Prepare};
    let planned = |source: &str, range: &str| {
        let fields = format!(
            "{source}\nkubeadm:\n- apiVersion: kubeadm.k8s.io/v1beta4\n  kind: ClusterConfiguration\n  \
             networking: {{podSubnet: '{range}'}}"
        );
        let file = ClusterFile::parse(Path::new("c"), &FILE.replace("bundle: b", &fields)).unwrap();
        let has_packages = file.packages.is_some();
        let found = HostFacts { lacks_ipv6_forwarding: true, has_packages, ..prepared("cp1") };
        assert_eq!(Basis::of("cp1", &found), Basis::of("cp1", &prepared("cp1")));
        let seen = FleetState {
            hosts: [("cp1".to_owned(), (found, 0))].into(),
            prepared: file.bundle.0.iter().map(|_| ("cp1".to_owned(), BundleChanges::default())).collect(),
            ..FleetState::default()
        };
        let Plan { steps, notes, .. } = plan(&file, &seen).unwrap();
        (
            steps.iter().map(|step| step.action).collect::<Vec<_>>(),
            notes.iter().filter(|it| it.field != "bundle").count(),
        )
    };
    assert_eq!(planned("bundle: b", "10.0.0.0/16"), (vec![Init], 0));
    assert_eq!(planned("bundle: b", "fd00::/56"), (vec![Prepare, Init], 0));
    assert_eq!(planned("packages: {}", "fd00::/56"), (vec![InstallPackages, Init], 0));
    assert_eq!(planned("", "fd00::/56"), (vec![Init], 1));
}

#[test]
fn only_what_differs_is_done() {
    use Action::{Join, Remove};
    check(vec![member("w1", false), member("cp1", true), member("cp2", true)], Ok(&[]));
    check(
        vec![prepared("w1"), member("cp1", true), member("cp2", true), member("old", false)],
        Ok(&[("w1", Join), ("old", Remove)]),
    );
    // The second control-plane node is a member, so the first one joins it.
    check(
        vec![member("w1", false), prepared("cp1"), member("cp2", true)],
        Ok(&[("cp1", Action::JoinControlPlane)]),
    );
}

#[test]
fn a_disabled_timer_is_enabled_again_unless_the_file_removes_it() {
    use kubeadm::situation::{IdleState, IdleUnit};
    let actions = |setting: &str| -> Vec<Action> {
        let file = ClusterFile::parse(Path::new("c"), &format!("{FILE}{setting}")).unwrap();
        let cp1 = HostFacts { renews_certificates: Some(true), ..member("cp1", true) };
        let unit = "kubewright-certs-renewal.timer".into();
        let idle_units = vec![IdleUnit { unit, state: IdleState::Disabled, consequence: String::new() }];
        let seen = FleetState {
            hosts: [cp1, member("w1", false)].map(|found| (found.host_name.clone(), (found, 0))).into(),
            nodes: vec![KnownNode { name: "cp1".into(), is_ready: true, ..KnownNode::default() }],
            situations: [("cp1".into(), Summary { idle_units, ..Summary::default() })].into(),
            ..FleetState::default()
        };
        plan(&file, &seen).unwrap().steps.into_iter().map(|step| step.action).collect()
    };
    assert_eq!(actions(""), [Action::StartUnits]);
    assert_eq!(actions("renewCertificates: false\n"), [Action::LeaveCertificates]);
}

#[test]
fn control_planes_renew_their_certificates_as_the_file_says() {
    let steps = |setting: &str, found: Option<bool>| -> Vec<(String, Action)> {
        let file = ClusterFile::parse(Path::new("c"), &format!("{FILE}{setting}")).unwrap();
        let cp1 = HostFacts { renews_certificates: found, ..member("cp1", true) };
        let seen = FleetState {
            hosts: [cp1, member("w1", false)].map(|found| (found.host_name.clone(), (found, 0))).into(),
            nodes: vec![KnownNode { name: "cp1".into(), is_ready: true, ..KnownNode::default() }],
            ..FleetState::default()
        };
        plan(&file, &seen).unwrap().steps.into_iter().map(|step| (step.host, step.action)).collect()
    };
    let on_cp1 = |action| vec![("cp1".to_owned(), action)];
    assert_eq!(steps("", Some(false)), on_cp1(Action::RenewCertificates));
    assert_eq!(steps("renewCertificates: false\n", Some(true)), on_cp1(Action::LeaveCertificates));
    assert!(steps("", Some(true)).is_empty());
    assert!(steps("renewCertificates: false\n", Some(false)).is_empty());
    // Without systemd, no timers can be installed.
    assert!(steps("", None).is_empty());
}

#[test]
fn nodes_follow_the_settings_that_concern_them() {
    use Action::{ConfigureCluster, ConfigureNode};
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let node = |name: &str, is_control_plane, has_old_settings| KnownNode {
        name: name.into(),
        is_ready: true,
        is_control_plane,
        has_old_settings,
        ..KnownNode::default()
    };
    let steps = |kind: Option<&str>, is_behind: bool| -> Vec<(String, Action)> {
        let found = [member("w1", false), member("cp1", true), member("cp2", true)];
        let edit = |kind: &str| Edit { place: kind.into(), field: Some("a".into()), from: None, to: None };
        let seen = FleetState {
            hosts: found.into_iter().map(|found| (found.host_name.clone(), (found, 0))).collect(),
            nodes: vec![node("w1", false, is_behind), node("cp1", true, false), node("cp2", true, false)],
            settings: SettingChanges { edits: kind.map(edit).into_iter().collect(), ..Default::default() },
            ..FleetState::default()
        };
        plan(&file, &seen).unwrap().steps.into_iter().map(|step| (step.host, step.action)).collect()
    };
    let check = |kind, is_behind, expected: &[(&str, Action)]| {
        let expected: Vec<_> = expected.iter().map(|(host, action)| ((*host).to_owned(), *action)).collect();
        assert_eq!(steps(kind, is_behind), expected, "{kind:?}");
    };
    let (cluster, [w1, cp1, cp2]) =
        (("cp1", ConfigureCluster), ["w1", "cp1", "cp2"].map(|host| (host, ConfigureNode)));
    check(None, false, &[]);
    check(Some("KubeletConfiguration"), false, &[cluster, w1, cp1, cp2]);
    check(Some("ClusterConfiguration"), false, &[cluster, cp1, cp2]);
    check(Some("KubeProxyConfiguration"), false, &[cluster]);
    // An earlier run was interrupted.
    check(None, true, &[w1]);
}

#[test]
fn a_cluster_whose_creation_was_interrupted_is_created_by_the_same_host() {
    use Action::{Init, JoinControlPlane};
    let begun = HostFacts { unfinished: Some("init".into()), ..member("cp2", true) };
    check(vec![prepared("cp1"), begun], Ok(&[("cp2", Init), ("cp1", JoinControlPlane)]));
}

#[test]
fn a_file_with_the_hash_of_a_ca_is_of_that_cluster_alone() {
    let hash = format!("sha256:{}", "1".repeat(64));
    let file =
        FILE.replace("bundle: b", &format!("caCertHash: {}", hash.to_uppercase().replace("SHA", "sha")));
    let file = ClusterFile::parse(Path::new("c"), &file).unwrap();
    let of = |ca: &str, name: &str| HostFacts {
        authority: Some(ca.into()),
        ..member(name, name.starts_with("cp"))
    };
    let judge = |hosts: Vec<HostFacts>| {
        let hosts: BTreeMap<_, _> =
            hosts.into_iter().map(|found| (found.host_name.clone(), (found, 0))).collect();
        let deleted = teardown(&file, &hosts).map_or_else(|e| e.faults().len(), |_| 0);
        let planned = plan(&file, &FleetState { hosts, ..FleetState::default() });
        (planned.map_or_else(|e| e.faults().len(), |_| 0), deleted)
    };
    assert_eq!(judge(vec![of(&hash, "cp1"), of(&hash, "w1")]), (0, 0));
    // Without its control plane, the cluster can still be deleted, but not changed.
    assert_eq!(judge(vec![of(&hash, "w1")]), (1, 0));
    assert_eq!(judge(vec![of("sha256:2", "cp1"), of("sha256:2", "w1")]), (2, 2));
    assert_eq!(judge(vec![of("sha256:2", "cp1"), of(&hash, "cp2")]), (1, 1));
}

#[test]
fn a_worker_that_claims_to_be_a_control_plane_node_is_not_asked() {
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let asked = |hosts: Vec<HostFacts>| {
        let hosts = hosts.into_iter().map(|found| (found.host_name.clone(), (found, 0))).collect();
        super::member(&file, &hosts).map(|host| host.name.clone())
    };
    assert_eq!(asked(vec![member("w1", true)]), None);
    assert_eq!(asked(vec![member("w1", true), member("cp2", true)]).as_deref(), Some("cp2"));
    // A host whose node name differs from the file is not preferred either.
    let renamed = HostFacts { node: Some("cp7".into()), ..member("cp1", true) };
    assert_eq!(asked(vec![renamed, member("cp2", true)]).as_deref(), Some("cp2"));
}

#[test]
fn a_host_that_was_joining_creates_no_cluster() {
    let joining = || HostFacts { unfinished: Some("join".into()), ..member("cp1", true) };
    check(vec![joining()], Err(&["begun to join"]));
    check(vec![joining(), member("cp2", true)], Ok(&[("cp1", Action::JoinControlPlane)]));
}

#[test]
fn a_node_that_an_interrupted_run_has_cordoned_takes_pods_again() {
    let node = |name: &str, is_cordoned_by_us| KnownNode {
        name: name.into(),
        is_cordoned_by_us,
        ..KnownNode::default()
    };
    let hosts = || vec![member("w1", false), member("cp1", true)];
    check_with(vec![node("w1", true), node("cp1", false)], hosts(), Ok(&[("w1", Action::Uncordon)]));
}

#[test]
fn labels_of_nodes_follow_the_file() {
    let applied = Marks { labels: [("a".into(), "1".into())].into(), ..Marks::default() };
    let node = KnownNode { name: "w1".into(), marks: applied.clone(), applied, ..KnownNode::default() };
    check_with(
        vec![node.clone()],
        vec![member("w1", false), member("cp1", true)],
        Ok(&[("w1", Action::Mark)]),
    );
    // A joining host gets its labels when it joins.
    check_with(vec![node], vec![prepared("w1"), member("cp1", true)], Ok(&[("w1", Action::Join)]));
}

#[test]
fn programs_read_the_names_that_they_are_shown() {
    use Action::*;
    for action in
        [Prepare, UpgradeCluster, UpgradeNode, Init, JoinControlPlane, Join, Remove, FinishRemoval, Uncordon]
    {
        assert_eq!(serde_json::to_value(action).unwrap(), action.name());
    }
}

#[test]
fn a_plan_is_stale_when_hosts_have_changed() {
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let plan = |host: HostFacts, clock| {
        let hosts = [("cp1".into(), (HostFacts { clock, ..host }, clock))].into();
        plan(&file, &FleetState { hosts, ..FleetState::default() }).unwrap()
    };
    let earlier = plan(prepared("cp1"), 0);
    let kept: Plan = serde_json::from_str(&serde_json::to_string(&earlier).unwrap()).unwrap();
    assert!(plan(prepared("cp1"), 5).changed_since(&kept).is_empty());
    let changed = HostFacts { endpoint: Some("10.0.0.1:6443".into()), ..prepared("cp1") };
    assert_eq!(plan(changed, 5).changed_since(&kept), ["cp1"]);
    assert_eq!(earlier.changed_since(&Plan::default()), ["cp1"]);
}

#[test]
fn nodes_of_an_older_version_are_upgraded_the_control_plane_first() {
    use Action::{LoadImages, UpgradeCluster, UpgradeNode};
    let old = |name: &str, is_control_plane: bool| HostFacts {
        kubelet: Some("v1.36.8".into()),
        api_server: is_control_plane.then(|| "v1.36.8".into()),
        ..member(name, is_control_plane)
    };
    check(
        vec![old("w1", false), old("cp1", true), old("cp2", true)],
        Ok(&[
            ("w1", LoadImages),
            ("cp1", LoadImages),
            ("cp2", LoadImages),
            ("cp1", UpgradeCluster),
            ("cp1", UpgradeNode),
            ("cp2", UpgradeNode),
            ("w1", UpgradeNode),
        ]),
    );
    // A run was interrupted.
    let half = HostFacts { api_server: Some("v1.37.0".into()), ..old("cp1", true) };
    check(
        vec![member("w1", false), half, old("cp2", true)],
        Ok(&[("cp1", LoadImages), ("cp2", LoadImages), ("cp1", UpgradeNode), ("cp2", UpgradeNode)]),
    );
    let newer = HostFacts { kubelet: Some("v1.38.0".into()), ..member("w1", false) };
    check(vec![newer, member("cp1", true)], Err(&["a newer version"]));
}

#[test]
fn an_upgrade_that_has_failed_before_it_stored_its_version_is_repeated() {
    use kubeadm::situation::{Condition, Remark};
    let file = ClusterFile::parse(Path::new("c"), FILE).unwrap();
    let upgrades = |stored: &str| {
        let remark = Remark { message: String::new(), help: Condition::UpgradeRest.advice() };
        let mut seen = FleetState {
            hosts: [(
                "cp1".into(),
                (HostFacts { api_server: Some("v1.37.0".into()), ..member("cp1", true) }, 0),
            )]
            .into(),
            situations: [("cp1".into(), Summary { unfinished: vec![remark], ..Summary::default() })].into(),
            ..FleetState::default()
        };
        seen.cluster.version = Some(stored.into());
        let steps = plan(&file, &seen).unwrap().steps.into_iter().map(|step| step.action);
        Vec::from_iter(steps.filter(|action| action.name().starts_with("upgrade")))
    };
    assert_eq!(upgrades("v1.36.8"), [Action::UpgradeCluster, Action::UpgradeNode]);
    assert_eq!(upgrades("v1.37.0"), [Action::UpgradeNode]);
}

#[test]
fn no_minor_version_is_left_out() {
    let old = HostFacts {
        kubelet: Some("v1.35.3".into()),
        api_server: Some("v1.35.3".into()),
        ..member("cp1", true)
    };
    assert_eq!(oldest(&[("cp1".into(), (old.clone(), 0))].into()), "v1.35.3".parse().ok());
    check(vec![old], Err(&["cannot skip a minor version"]));
}

#[test]
fn hosts_that_do_not_fit_are_named_before_anything_is_done() {
    let foreign = HostFacts { authority: Some("sha256:2".into()), ..member("w1", false) };
    check(vec![foreign, member("cp1", true)], Err(&["another cluster"]));
    check(vec![member("w1", false)], Err(&["it is a node already"]));
    let used = HostFacts { serves_others: true, ..prepared("w1") };
    check(vec![used, member("cp1", true)], Err(&["that others have set up"]));
    let twin = HostFacts { identity: prepared("cp1").identity, ..prepared("cp2") };
    check(vec![prepared("cp1"), twin], Err(&["the same machine id"]));
    let late = HostFacts { clock: -3600, ..prepared("cp1") };
    check(vec![late], Err(&["its clock differs"]));
    check(vec![member("cp1", false), member("cp2", true)], Err(&["another role"]));
}

#[test]
fn the_endpoint_is_provided_before_it_is_used() {
    use Action::{Init, Join, JoinControlPlane, StartProxy, SwitchEndpoint};
    let steps = |endpoint: &str, hosts: [HostFacts; 3]| {
        let text = FILE.replace("endpoint: api:6443\n", endpoint).replace("cp1,", "cp1, zone: a,");
        let file = ClusterFile::parse(Path::new("c"), &text).unwrap();
        let address = |found: HostFacts| HostFacts { address: Some([10, 0, 0, 1].into()), ..found };
        let hosts = hosts.into_iter().map(|found| (found.host_name.clone(), (address(found), 0))).collect();
        let plan =
            plan(&file, &FleetState { hosts, silent: ["old".into()].into(), ..FleetState::default() })?;
        assert_eq!(plan.api_servers, ["10.0.0.1:6443=a", "10.0.0.1:6443"]);
        Ok(plan.steps.into_iter().map(|step| (step.host, step.action)).collect::<Vec<_>>())
    };
    let check = |endpoint: &str, hosts: [HostFacts; 3], expected: &[(&str, Action)]| {
        let found = steps(endpoint, hosts).unwrap_or_else(|e: FleetError| panic!("{e:?}"));
        let found: Vec<_> = found.iter().map(|(host, action)| (host.as_str(), *action)).collect();
        assert_eq!(found, expected, "{endpoint}");
    };
    let new = || ["w1", "cp1", "cp2"].map(prepared);
    let proxies = [("w1", StartProxy), ("cp1", StartProxy), ("cp2", StartProxy)];
    let nodes = [("cp1", Init), ("cp2", JoinControlPlane), ("w1", Join)];
    check("endpoint: api:6443\n", new(), &nodes);
    check("", new(), &[&proxies[..], &nodes].concat());
    check("endpoint: {virtualAddress: 10.0.0.100}\n", new(), &[&proxies[1..], &nodes].concat());
    let running = |reaches: &str, proxy: Option<&str>| {
        [member("w1", false), member("cp1", true), member("cp2", true)].map(|found| HostFacts {
            reaches: Some(reaches.into()),
            proxy: proxy.map(str::to_owned),
            ..found
        })
    };
    let own = "127.0.0.1:7443";
    check("endpoint: proxy\n", running(own, Some(own)), &[]);
    let switched = [("w1", SwitchEndpoint), ("cp1", SwitchEndpoint), ("cp2", SwitchEndpoint)];
    check("endpoint: proxy\n", running("api:6443", None), &[&proxies[..], &switched].concat());
    check("endpoint: api:6443\n", running("10.0.0.1:6443", None), &[]);
    let taken = new().map(|found| HostFacts { is_proxy_port_taken: true, ..found });
    assert!(matches!(steps("", taken), Err(FleetError::Unfit { faults }) if faults.len() == 3));
}

#[test]
fn a_node_is_uncordoned_before_any_drain_and_a_saved_plan_may_say_otherwise() {
    assert!(Action::Uncordon < Action::UpgradeRuntime && Action::Uncordon < Action::UpgradeNode);
    let of = |actions: [Action; 2]| Plan {
        steps: actions.map(|action| Step::new("w1", action)).into(),
        hosts: vec![Basis::of("w1", &prepared("w1"))],
        ..Plan::default()
    };
    let saved = of([Action::ConfigureNode, Action::Uncordon]);
    assert!(of([Action::Uncordon, Action::ConfigureNode]).changed_since(&saved).is_empty());
}
