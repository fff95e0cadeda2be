use super::super::fit::fit;
use super::super::ranges::PodRanges;
use super::*;
use crate::testbed::configuration::{INIT, init};

fn cluster() -> ClusterConfiguration {
    init(&format!("{INIT}networking: {{podSubnet: 10.244.0.0/16}}\n")).cluster
}

fn published() -> Manifest {
    Manifest::parse(known::FLANNEL.published().unwrap().text().unwrap()).unwrap()
}

/// Fits a manifest as `network apply` does, and returns the image of kube-proxy.
fn prepare(manifest: &mut Manifest, installed: &Installed, request: Option<&WindowsRequest>) -> String {
    let backend = backend(&manifest.flannel_backend().unwrap()).unwrap();
    fit(manifest, &PodRanges::parse("10.244.0.0/16").unwrap(), Some(backend)).unwrap();
    add(manifest, &cluster(), installed, request).unwrap()
}

#[test]
fn flannel_gets_the_network_and_port_of_windows_and_restarts() {
    let (mut before, mut manifest) = (published(), published());
    fit(&mut before, &PodRanges::parse("10.244.0.0/16").unwrap(), None).unwrap();
    prepare(&mut manifest, &Installed::default(), Some(&WindowsRequest::default()));
    assert_eq!(manifest.flannel_backend(), Some(json!({ "Type": "vxlan", "VNI": 4096, "Port": 4789 })));
    let digests = |manifest: &Manifest| -> Vec<Value> {
        let digest = |it: &Value| it["spec"]["template"]["metadata"]["annotations"][CONFIGURATION].clone();
        manifest.of_kind("DaemonSet").map(digest).collect()
    };
    let after = digests(&manifest);
    assert!(after[0].is_string() && after[0] == after[1] && after[0] != digests(&before)[0], "{after:?}");
    let hurried = all_at_once(&manifest);
    let strategy = &hurried.agent().unwrap().object()["spec"]["updateStrategy"];
    assert_eq!(strategy["rollingUpdate"]["maxUnavailable"], "100%");
}

#[test]
fn each_daemon_set_selects_one_system() {
    let check = |mut manifest: Manifest| {
        prepare(&mut manifest, &Installed::default(), None);
        let on = |system: &str| -> Vec<&str> {
            let node = json!({ "metadata": { "labels": { "kubernetes.io/os": system } } });
            let all = manifest.of_kind("DaemonSet").map(Agent::of_windows);
            all.filter(|it| placement(it.pod(), &node) == Placement::Meant).map(Agent::name).collect()
        };
        assert_eq!(on("linux"), ["kube-flannel-ds"]);
        assert_eq!(on("windows"), [FLANNEL_WINDOWS, KUBE_PROXY_WINDOWS]);
    };
    check(published());
    let mut everywhere = published();
    everywhere.agent_mut().unwrap()["spec"]["template"]["spec"]["affinity"] = json!({});
    check(everywhere);
}

#[test]
fn a_printed_manifest_can_be_applied_again() {
    let mut manifest = published();
    prepare(&mut manifest, &Installed::default(), None);
    let mut again = Manifest::parse(&manifest.to_yaml()).unwrap();
    prepare(&mut again, &Installed::default(), None);
    assert_eq!(again, manifest);
    let request = WindowsRequest { kube_proxy_image: Some("mirror/proxy:1".into()) };
    assert_eq!(prepare(&mut again, &Installed::default(), Some(&request)), "mirror/proxy:1");
}

#[test]
fn the_image_of_kube_proxy_follows_the_cluster_and_keeps_its_registry() {
    let installed =
        Installed { flannel: None, kube_proxy: Some(windows::kube_proxy("mirror/proxy:v1.36.3-hp")) };
    let asked = WindowsRequest::default();
    let usual = "docker.io/sigwindowstools/kube-proxy:v1.37.0-calico-hostprocess";
    assert_eq!(Installed::default().next_image(Some(&asked), "v1.37.0"), usual);
    assert_eq!(installed.next_image(Some(&asked), "v1.37.0"), "mirror/proxy:v1.37.0-hp");
    assert_eq!(installed.next_image(None, "v1.37.0"), "mirror/proxy:v1.36.3-hp");
}

#[test]
fn a_backend_keeps_its_other_settings_or_is_refused() {
    let given = json!({ "type": "vxlan", "vni": 7, "MTU": 1400, "DirectRouting": false });
    let expected = json!({ "type": "vxlan", "VNI": 4096, "Port": 4789, "MTU": 1400, "DirectRouting": false });
    assert_eq!(backend(&given).unwrap(), expected);
    let refused = |given: Value| backend(&given).unwrap_err().to_string();
    assert_eq!(refused(json!({ "Type": "host-gw" })), "they need Flannel's backend vxlan, not host-gw");
    assert_eq!(refused(Value::Null), "they need Flannel's backend vxlan, not udp");
    assert_eq!(
        refused(json!({ "Type": "vxlan", "directRouting": true })),
        "they do not support DirectRouting in Flannel's backend"
    );
}

#[test]
fn only_another_transport_leads_to_the_question() {
    let check =
        |backend: Value, expected: Option<&str>| assert_eq!(other_transport(&backend).as_deref(), expected);
    check(json!({ "Type": "vxlan" }), Some("network 1 at port 8472"));
    check(json!({ "Type": "vxlan", "VNI": 4096, "Port": 0 }), Some("network 4096 at port 8472"));
    check(json!({ "Type": "wireguard" }), Some("the backend wireguard"));
    check(json!({ "Type": "vxlan", "vni": 4096, "port": 4789, "MTU": 1400 }), None);
    assert_eq!(
        question("network 1 at port 8472", 3),
        "Windows needs VXLAN network 4096 at UDP port 4789; this cluster has network 1 at port 8472.\n\
         Firewalls between all nodes must allow port 4789. Flannel restarts on 3 nodes, and until then Pods on different \
         nodes cannot reach each other. Continue?"
    );
}

#[test]
fn a_cluster_that_windows_cannot_join_is_refused() {
    let mut manifest = published();
    let refused = |manifest: &Manifest, cluster: &ClusterConfiguration, installed: &Installed| {
        check(manifest.agent().unwrap(), cluster, installed)
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default()
    };
    let none = Installed::default();
    assert_eq!(refused(&manifest, &cluster(), &none), "");
    for ranges in ["fd00::/56", "10.244.0.0/16,fd00::/56"] {
        let mut with_ipv6 = cluster();
        with_ipv6.networking.pod_subnet = ranges.into();
        let expected = format!("their VXLAN network supports only IPv4, and this cluster has {ranges}");
        assert_eq!(refused(&manifest, &with_ipv6, &none), expected);
    }
    let local = ClusterConfiguration { control_plane_endpoint: "127.0.0.1:7443".into(), ..cluster() };
    assert!(refused(&manifest, &local, &none).contains("run no proxy"));
    let without_proxy = ClusterConfiguration { proxy_disabled: true, ..cluster() };
    assert_eq!(
        refused(&manifest, &without_proxy, &none),
        "they need kube-proxy, which this cluster has disabled"
    );
    let upstream = json!({ "metadata": { "name": FLANNEL_WINDOWS, "namespace": "kube-flannel" } });
    let of_others = Installed { flannel: Some(upstream), kube_proxy: None };
    assert!(!of_others.has_ours());
    assert_eq!(
        refused(&manifest, &cluster(), &of_others),
        "DaemonSet kube-flannel/kube-flannel-ds-windows-amd64 exists, and Kubewright has not created it"
    );
    manifest.agent_mut().unwrap()["metadata"]["name"] = "calico-node".into();
    assert_eq!(
        refused(&manifest, &cluster(), &none),
        "Kubewright connects them only with Flannel, not with Calico"
    );
}
