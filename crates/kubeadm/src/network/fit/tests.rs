use super::super::known::FLANNEL as KNOWN_FLANNEL;
use super::*;

fn flannel_manifest() -> Manifest {
    let published = KNOWN_FLANNEL.published().and_then(|published| published.text());
    Manifest::parse(published.unwrap()).unwrap()
}

fn ranges(list: &str) -> PodRanges {
    PodRanges::parse(list).unwrap()
}

/// A plugin with this name, container and ConfigMap entries.
fn manifest(name: &str, variables: &str, entries: &str) -> Manifest {
    let text = format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: net}}, data: {{{entries}}}}}\n---\n\
         apiVersion: apps/v1\nkind: DaemonSet\nmetadata: {{name: {name}, namespace: net}}\nspec:\n  template:\n    spec:\n      \
         hostNetwork: true\n      volumes: [{{name: v, hostPath: {{path: /etc/cni/net.d}}}}]\n      \
         containers: [{{name: {name}, image: 'r/{name}:v1', env: [{variables}]}}]\n"
    );
    Manifest::parse(&text).unwrap()
}

#[test]
fn pod_traffic_takes_the_adapter_with_the_address_of_the_node() {
    let count = |manifest: &mut Manifest, list: &str, text: &str| {
        fit(manifest, &ranges(list), None).unwrap();
        manifest.to_yaml().matches(text).count()
    };
    let mut flannel = flannel_manifest();
    assert_eq!(count(&mut flannel, "10.9.0.0/16,fd00:9::/56", "--iface"), 0);
    assert_eq!(count(&mut flannel, "10.9.0.0/16", "--iface=$(NODE_IP)"), 1);
    assert_eq!(count(&mut flannel, "10.9.0.0/16", "--iface"), 1);
    assert_eq!(count(&mut manifest("calico-node", "", ""), "10.9.0.0/16", "kubernetes-internal-ip"), 1);
    let mut chosen = manifest("calico-node", "{name: IP_AUTODETECTION_METHOD, value: interface=eth1}", "");
    assert_eq!(count(&mut chosen, "10.9.0.0/16", "kubernetes-internal-ip"), 0);
}

#[test]
fn flannel_gets_the_ranges_of_the_cluster() {
    let fits = |list: &str, backend: Option<Value>, expected: Value| {
        let mut manifest = flannel_manifest();
        assert_eq!(check(&manifest).unwrap(), [""; 0]);
        assert_eq!(fit(&mut manifest, &ranges(list), backend).unwrap(), [""; 0]);
        let settings = manifest.entries_with(FLANNEL).unwrap()[FLANNEL].as_str().unwrap().to_owned();
        assert_eq!(serde_json::from_str::<Value>(&settings).unwrap(), expected, "{list}");
    };
    fits(
        "10.9.0.0/16",
        None,
        json!({
            "Network": "10.9.0.0/16", "EnableIPv4": true, "EnableIPv6": false, "EnableNFTables": false,
            "Backend": { "Type": "vxlan" },
        }),
    );
    fits(
        "fd00:9::/56",
        Some(json!({ "Type": "host-gw" })),
        json!({
            "IPv6Network": "fd00:9::/56", "EnableIPv4": false, "EnableIPv6": true, "EnableNFTables": false,
            "Backend": { "Type": "host-gw" },
        }),
    );
}

#[test]
fn pods_of_the_plugin_are_replaced_when_its_settings_change() {
    let annotation = |list: &str| {
        let mut manifest = flannel_manifest();
        fit(&mut manifest, &ranges(list), None).unwrap();
        let agent = manifest.agent().unwrap().object().clone();
        agent["spec"]["template"]["metadata"]["annotations"][CONFIGURATION].clone()
    };
    assert!(annotation("10.9.0.0/16").is_string());
    assert_eq!(annotation("10.9.0.0/16"), annotation("10.9.0.0/16"));
    assert_ne!(annotation("10.9.0.0/16"), annotation("10.8.0.0/16"));
}

#[test]
fn calico_and_cilium_get_them_where_they_look_for_them() {
    let old = "{name: CALICO_IPV4POOL_CIDR, value: 192.168.0.0/16}";
    let mut calico = manifest("calico-node", old, "");
    fit(&mut calico, &ranges("10.9.0.0/16"), None).unwrap();
    let pod = calico.agent().unwrap().pod().clone();
    assert_eq!(
        pod["containers"][0]["env"],
        json!([{ "name": CALICO_DETECTION, "value": "kubernetes-internal-ip" }, { "name": "CALICO_IPV4POOL_CIDR", "value": "10.9.0.0/16" }])
    );
    // These are the defaults of Cilium's Helm chart.
    let masks = "cluster-pool-ipv4-mask-size: '24', cluster-pool-ipv6-mask-size: '120'";
    let mut cilium = manifest("cilium", "", &format!("ipam: cluster-pool, enable-ipv6: 'true', {masks}"));
    fit(&mut cilium, &ranges("10.9.0.0/16,fd00:9::/56"), None).unwrap();
    let entries = cilium.entries_with("ipam").unwrap();
    let found = |name: &str| entries[&format!("cluster-pool-{name}")].as_str().unwrap().to_owned();
    assert_eq!((found("ipv4-cidr"), found("ipv4-mask-size")), ("10.9.0.0/16".into(), "24".into()));
    assert_eq!((found("ipv6-cidr"), found("ipv6-mask-size")), ("fd00:9::/56".into(), "64".into()));
}

#[test]
fn cilium_can_divide_the_range_among_nodes() {
    let check =
        |range, given, usual, expected| assert_eq!(node_mask(range, given, usual), expected, "/{range}");
    check(56, Some(120), 64, 64);
    check(112, Some(120), 64, 120);
    check(40, None, 64, 56);
    check(64, Some(64), 64, 66);
    check(16, Some(25), 24, 25);
    check(24, Some(24), 24, 26);
}

#[test]
fn a_plugin_that_cannot_do_ipv6_is_refused() {
    let refused = |mut manifest: Manifest| {
        fit(&mut manifest, &ranges("10.9.0.0/16,fd00:9::/56"), None).err().map(|error| error.to_string())
    };
    let ipv4_only = |title| {
        Some(format!("this manifest of {title} is for IPv4 only, but the cluster has IPv6 addresses"))
    };
    assert_eq!(refused(manifest("calico-node", "", "")), ipv4_only("Calico"));
    assert_eq!(refused(manifest("calico-node", "{name: FELIX_IPV6SUPPORT, value: 'true'}", "")), None);
    assert_eq!(refused(manifest("cilium", "", "ipam: kubernetes")), ipv4_only("Cilium"));
    let with_cni =
        |version: &str| manifest("other", "", &format!("conf: '{{\"cniVersion\": \"{version}\"}}'"));
    let old = "its CNI version 0.2.0 does not support IPv6, which the cluster has";
    assert_eq!(refused(with_cni("0.2.0")).as_deref(), Some(old));
    assert_eq!(refused(with_cni("1.0.0")), None);
}

#[test]
fn a_plugin_without_permissions_or_images_is_noticed() {
    let warnings = check(&manifest("other", "", "")).unwrap();
    assert!(
        warnings[0].contains("no permissions to the ServiceAccount net/default of other"),
        "{warnings:?}"
    );
    let mut without_image = manifest("other", "", "");
    let container = without_image.agent_mut().unwrap().pointer_mut("/spec/template/spec/containers/0");
    container.unwrap()["image"] = Value::Null;
    let error = check(&without_image).unwrap_err().to_string();
    assert_eq!(error, "container \"other\" of DaemonSet net/other has no image");
}

#[test]
fn pools_that_were_chosen_for_the_range_stay() {
    for (given, is_kept) in
        [("10.244.0.0/18", true), ("10.244.0.0/16 10.50.0.0/16", true), ("10.0.0.0/8", false)]
    {
        let mut warnings = Vec::new();
        assert_eq!(keeps_pools("pool", Some(given), "10.244.0.0/16", &mut warnings), is_kept);
        assert_eq!(warnings.is_empty(), is_kept);
    }
}

#[test]
fn settings_in_another_spelling_do_not_override_those_of_the_cluster() {
    let settings = r#"{"network": "10.1.0.0/16", "enableIPv6": true, "ipv6network": "fd00::/56", "backend": {"Type": "udp"}}"#;
    let mut flannel = manifest("kube-flannel-ds", "", &format!("{FLANNEL}: '{settings}'"));
    assert_eq!(flannel.flannel_backend(), Some(json!({ "Type": "udp" })));
    fit(&mut flannel, &ranges("10.9.0.0/16"), Some(json!({ "Type": "host-gw" }))).unwrap();
    assert_eq!(
        serde_json::from_str::<Value>(flannel.entries_with(FLANNEL).unwrap()[FLANNEL].as_str().unwrap())
            .unwrap(),
        json!({ "Network": "10.9.0.0/16", "EnableIPv4": true, "EnableIPv6": false, "Backend": { "Type": "host-gw" } })
    );
    let indirect = "{name: CALICO_IPV4POOL_CIDR, valueFrom: {configMapKeyRef: {name: c, key: pool}}}";
    let warnings = fit(&mut manifest("calico-node", indirect, ""), &ranges("10.9.0.0/16"), None).unwrap();
    assert!(warnings[0].starts_with("CALICO_IPV4POOL_CIDR takes its value from another object"));
}
