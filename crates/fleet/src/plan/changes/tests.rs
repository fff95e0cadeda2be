//! Tests the plans for a running cluster whose file has changed.

use std::path::Path;

use kubeadm::testbed::fake_host::FakeHost;
use lifecycle::agent::facts::HostFacts;
use lifecycle::settings::KnownNode;
use lifecycle::settings::own_settings::BundleChanges;

use super::*;
use crate::plan::{Plan, plan};

const TAINT: &str = "node-role.kubernetes.io/control-plane:NoSchedule";

fn file(fields: &str, of_host: &str) -> ClusterFile {
    let text = format!(
        "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nkubernetesVersion: v1.37.0\n{fields}\nhosts:\n\
         - {{name: cp1, role: control-plane, {of_host}}}\n"
    );
    let mut file = ClusterFile::parse(Path::new("c"), &text).unwrap();
    file.read_documents(Path::new("c"), &text, &FakeHost::ready(), cluster::release::Release::newest())
        .unwrap();
    file
}

/// Returns a one-node cluster as an earlier release left it, without recorded values.
fn cluster() -> FleetState {
    let facts = HostFacts {
        node: Some("cp1".into()),
        authority: Some("sha256:1".into()),
        is_control_plane: true,
        kubelet: Some("v1.37.0".into()),
        reaches: Some("old:6443".into()),
        ..HostFacts::default()
    };
    FleetState {
        hosts: [("cp1".into(), (facts, 0))].into(),
        nodes: vec![KnownNode { name: "cp1".into(), is_ready: true, ..KnownNode::default() }],
        own: [("cp1".into(), OwnChanges::default())].into(),
        ..FleetState::default()
    }
}

fn own(seen: &mut FleetState) -> &mut OwnChanges {
    seen.own.get_mut("cp1").unwrap()
}

fn altered(name: &str, from: &str, to: &str) -> Vec<Altered> {
    vec![Altered { name: name.into(), from: Some(from.into()), to: Some(to.into()) }]
}

/// Checks that the steps and notes of the plan begin with the `expected` texts.
#[track_caller]
fn check(file: &ClusterFile, seen: &FleetState, expected: &[&str]) -> Plan {
    let plan = plan(file, seen).unwrap();
    let steps = plan.steps.iter().map(ToString::to_string);
    let lines: Vec<String> =
        steps.chain(plan.notes.iter().map(|it| format!("{} {}", it.field, it.message))).collect();
    let fits = lines.len() == expected.len()
        && lines.iter().zip(expected).all(|(line, begin)| line.starts_with(begin));
    assert!(fits, "{lines:#?}");
    plan
}

#[test]
fn the_plan_of_a_new_cluster_names_a_missing_bundle() {
    let seen =
        FleetState { hosts: [("cp1".into(), (HostFacts::default(), 0))].into(), ..FleetState::default() };
    let notes = plan(&file("bundle: b", ""), &seen).unwrap().notes;
    assert!(
        notes.iter().any(|it| it.field == "bundle" && it.message.starts_with("cannot be installed")),
        "{notes:?}"
    );
}

#[test]
fn a_network_is_updated_and_never_replaced() {
    let with = |plugin: Option<&str>, former: Option<&str>| {
        let mut seen = cluster();
        seen.cluster.plugin = plugin.map(str::to_owned);
        seen.cluster.remembered.extend(former.map(|former| (NETWORK.into(), former.into())));
        seen
    };
    let remembers = |plan: Plan| plan.remembered.get(NETWORK).cloned();
    let flannel = file("network: flannel", "");
    assert_eq!(remembers(check(&flannel, &with(Some("Flannel"), None), &[])).unwrap(), "flannel");
    check(&flannel, &with(None, Some("flannel")), &[]);
    check(&flannel, &with(None, Some("")), &["set network to \"flannel\" (currently not set)"]);
    let unknown = check(&flannel, &with(None, None), &["network is flannel, but the cluster has no"]);
    assert_eq!(remembers(unknown), None);
    let seen = with(Some("Flannel"), Some("flannel"));
    check(&file("network: flannel-host-gw", ""), &seen, &["set network to \"flannel-host-gw\""]);
    let other = check(&file("network: calico", ""), &seen, &["network stays Flannel (the file has calico)"]);
    assert_eq!(remembers(other).unwrap(), "flannel");
    assert_eq!(remembers(check(&file("", ""), &seen, &["network stays Flannel"])).unwrap(), "");
    check(&file("", ""), &with(Some("Flannel"), None), &[]);
}

#[test]
fn a_running_network_keeps_its_variant_and_its_manager() {
    let mut seen = cluster();
    (seen.cluster.plugin, seen.cluster.plugin_version) = (Some("Calico".into()), Some("v3.31.0".into()));
    seen.cluster.plugin_choice = Some("calico-vxlan".into());
    check(&file("network: calico-vxlan", ""), &seen, &[]);
    check(
        &file("network: calico-vxlan@v3.31.2", ""),
        &seen,
        &["set network to \"calico-vxlan@v3.31.2\" (currently \"v3.31.0\")"],
    );
    check(&file("network: calico", ""), &seen, &["network stays calico-vxlan (the file has calico)"]);
    seen.cluster.plugin_manager = Some("the Helm release calico".into());
    check(
        &file("network: calico-vxlan@v3.31.2", ""),
        &seen,
        &["network stays Calico (the file has calico-vxlan@v3.31.2): it belongs to the Helm"],
    );
}

#[test]
fn nodes_follow_another_load_balancer_only_if_the_file_has_changed() {
    const SWITCH: &str = "switch to the new control-plane endpoint";
    let mut seen = cluster();
    seen.cluster.endpoint = Some("old:6443".into());
    check(&file("endpoint: old", ""), &seen, &[]);
    check(&file("endpoint: 'new:6443'", ""), &seen, &[SWITCH]);
    check(&file("", ""), &seen, &["endpoint stays old:6443"]);
    // The node may keep its own route to the endpoint, unless a switch was interrupted.
    seen.cluster.endpoint = Some("new:6443".into());
    check(&file("endpoint: new", ""), &seen, &[]);
    seen.cluster.remembered.insert(NEXT_ENDPOINT.into(), "new".into());
    assert!(!check(&file("endpoint: new", ""), &seen, &[SWITCH]).remembered.contains_key(NEXT_ENDPOINT));
    // The address of the only API server becomes the endpoint.
    seen.cluster.endpoint = Some(String::new());
    check(&file("", ""), &seen, &[]);
    check(&file("endpoint: old", ""), &seen, &[SWITCH]);
}

#[test]
fn a_proxy_follows_its_zone_and_keeps_its_virtual_address() {
    let mut seen = cluster();
    let facts = &mut seen.hosts.get_mut("cp1").unwrap().0;
    (facts.proxy, facts.reaches) = (Some("10.0.0.9:7443".into()), Some("10.0.0.9:7443".into()));
    let shared = file("endpoint: {virtualAddress: 10.0.0.9}", "");
    check(&shared, &seen, &[]);
    own(&mut seen).fields = shared.proxy_fields(&shared.hosts[0]);
    let moved = file("endpoint: {virtualAddress: 10.0.0.9, interface: eth1}", "zone: b");
    check(
        &moved,
        &seen,
        &["set proxy.interface to \"eth1\" (currently not set); set proxy.zone to \"b\"", "set label"],
    );
    check(
        &file("endpoint: proxy", ""),
        &seen,
        &["switch to the new control-plane endpoint", "endpoint keeps the virtual address"],
    );
    check(&file("endpoint: api", ""), &seen, &["endpoint needs no proxy"]);
}

#[test]
fn a_proxy_with_a_zone_learns_the_zones_of_new_api_servers() {
    let with = |own: &str, other: &str| {
        let mut file = file("endpoint: proxy", own);
        let labels = [(cluster::artifacts::node_labels::ZONE.to_owned(), other.to_owned())].into();
        let second = HostSpec { name: "cp2".into(), labels, ..file.hosts[0].clone() };
        file.hosts.extend((!other.is_empty()).then_some(second));
        file
    };
    let steps = |former: &ClusterFile, file: &ClusterFile| -> Vec<String> {
        let own = OwnChanges { fields: former.proxy_fields(&former.hosts[0]), ..OwnChanges::default() };
        Consequences::of_node(file, &file.hosts[0], &own, &[]).steps.iter().map(ToString::to_string).collect()
    };
    let (one, two) = (with("zone: a", ""), with("zone: a", "b"));
    assert_eq!(steps(&one, &two), ["set proxy.apiServerZones to \"cp1=a,cp2=b\" (currently \"cp1=a\")"]);
    assert_eq!(steps(&two, &with("zone: a", "c")).len(), 1);
    assert!(steps(&two, &two).is_empty() && steps(&two, &one).is_empty());
    assert!(steps(&with("", ""), &with("", "b")).is_empty());
}

#[test]
fn an_addon_gets_its_sizes_and_keeps_them_if_the_file_drops_them() {
    let sized = file("addons: [{name: coredns, replicas: 5, memory: 340Mi}]", "");
    let mut seen = cluster();
    seen.addons.altered = altered("addons.coredns.memory", "170Mi", "340Mi");
    let size = altered("addons.coredns.replicas", "9", "5").remove(0);
    seen.addons.unapplied =
        vec![UnappliedSize { size, reason: "scaler has set it".into(), help: String::new() }];
    let lines = [
        "set addons.coredns.memory to \"340Mi\" (currently \"170Mi\")",
        "addons.coredns.replicas stays 9 (the file has 5): scaler has set it",
    ];
    let remembered = check(&sized, &seen, &lines).remembered;
    assert_eq!(remembered["addons.coredns.memory"], "340Mi");
    assert!(!remembered.contains_key("addons.coredns.replicas"));
    let mut seen = cluster();
    seen.cluster.remembered = remembered_of(&sized);
    assert!(!check(&sized, &seen, &[]).has_news(&seen));
    let fewer = file("addons: [{name: coredns, memory: 340Mi}]", "");
    seen.cluster.remembered = check(&fewer, &seen, &["addons.coredns.replicas stays as it is"]).remembered;
    check(&fewer, &seen, &[]);
}

#[test]
fn sizes_are_set_after_each_step_that_installs_an_addon() {
    const SIZES: &str = "set the replicas and resources of add-ons";
    let sized = file("addons: [{name: coredns, memory: 340Mi}]", "");
    let mut seen = cluster();
    own(&mut seen).patches = altered("etcd.yaml", "1", "2");
    check(&sized, &seen, &["apply the changed patch"]);
    own(&mut seen).patches = altered("corednsdeployment.yaml", "1", "2");
    check(&sized, &seen, &["apply the changed patch", SIZES]);
    check(&file("", ""), &seen, &["apply the changed patch"]);
    let facts = HostFacts { kubelet: Some("v1.37.0".into()), has_runtime: true, ..HostFacts::default() };
    let new = FleetState { hosts: [("cp1".into(), (facts, 0))].into(), ..FleetState::default() };
    check(&sized, &new, &["create the cluster", SIZES]);
}

#[test]
fn the_name_at_the_provider_stays() {
    let mut seen = cluster();
    let named = |name: &str| file(&format!("provider: {{program: p, cluster: {name}}}"), "");
    seen.cluster.remembered = check(&named("a"), &seen, &[]).remembered;
    let renamed = check(&named("b"), &seen, &["provider.cluster stays a (the file has b)"]);
    assert_eq!(renamed.remembered, seen.cluster.remembered);
    assert!(!check(&file("", ""), &seen, &[]).remembered.contains_key(PROVIDER));
}

#[test]
fn a_kubelet_is_not_restarted_with_what_it_refuses() {
    let mut seen = cluster();
    own(&mut seen).awaits_restart = true;
    check(&file("", ""), &seen, &["restart the kubelet"]);
    own(&mut seen).arguments = altered("max-pods", "110", "200");
    own(&mut seen).fixed_arguments = altered(NODE_IP, "10.0.0.5", "10.0.0.6");
    let address = "internalAddress stays 10.0.0.5 (the file has 10.0.0.6)";
    check(&file("", ""), &seen, &["set kubelet argument max-pods to \"200\" (currently \"110\")", address]);
    let refused = file("", "kubeletExtraArgs: [{name: container-runtime, value: remote}]");
    check(&refused, &seen, &[address, "kubeletExtraArgs stay as they are: kubelet would not start"]);
}

#[test]
fn a_node_is_drained_for_programs_alone() {
    let mut seen = cluster();
    own(&mut seen).bundle = BundleChanges { images: altered("a:1", "1", "2"), ..BundleChanges::default() };
    check(&file("", ""), &seen, &["load image a:1"]);
    own(&mut seen).bundle.programs = altered("/bin/runc", "1", "2");
    check(&file("", ""), &seen, &["drain the node; replace /bin/runc"]);
    own(&mut seen).bundle =
        BundleChanges { unexplained: vec!["/bin/runc".into()], ..BundleChanges::default() };
    check(&file("bundle: b", ""), &seen, &["bundle differs in /bin/runc", "bundle is not compared"]);
}

#[test]
fn the_taint_of_a_control_plane_node_follows_only_a_change_of_the_file() {
    let (usual, none) = (file("", ""), file("", "taints: []"));
    let mut seen = cluster();
    own(&mut seen).fields = usual.own_settings(&usual.hosts[0]).fields;
    // The taint was removed by hand.
    check(&usual, &seen, &[]);
    seen.nodes[0].marks.taints.insert(TAINT.into(), String::new());
    check(&none, &seen, &["remove taint node-role"]);
    own(&mut seen).fields.clear();
    check(&none, &seen, &[]);
    own(&mut seen).fields = none.own_settings(&none.hosts[0]).fields;
    // The previous file listed the taint explicitly.
    seen.nodes[0].applied = seen.nodes[0].marks.clone();
    check(&usual, &seen, &[]);
    seen.nodes[0].marks.taints.clear();
    check(&usual, &seen, &["set taint node-role"]);
}
