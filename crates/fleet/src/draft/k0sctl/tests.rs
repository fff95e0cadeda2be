use std::path::Path;

use cluster::release::Release;
use serde_json::json;

use super::*;
use crate::draft::tests::{check_notes, notes, read_back};
use crate::file::ClusterFile;

const HEAD: &str = "apiVersion: k0sctl.k0sproject.io/v1beta1\nkind: Cluster\n";
const CONTROLLER: &str = "spec:\n  hosts:\n  - role: controller\n    ssh: {address: 10.0.0.1}\n";

fn import(text: &str) -> Result<Draft, FleetError> {
    from_k0sctl(Path::new("k.yaml"), text, &|name| (name == "ADDRESS").then(|| "10.0.0.9".to_owned()))
}

#[track_caller]
fn read(text: &str) -> (ClusterFile, Draft) {
    let draft = import(text).unwrap_or_else(|e| panic!("{e:?}"));
    (read_back(&draft), draft)
}

/// Imports a cluster with these k0s settings.
#[track_caller]
fn with_settings(spec: &str) -> (ClusterFile, Draft) {
    read(&format!("{HEAD}{CONTROLLER}  k0s: {{config: {{spec: {spec}}}}}\n"))
}

#[track_caller]
fn check_refusal(text: &str, expected: &str) {
    let Err(FleetError::File { faults, .. }) = import(text) else { panic!("{text}") };
    let found = format!("{}: {}", faults[0].place.as_deref().unwrap_or_default(), faults[0].message);
    assert!(found.contains(expected), "{found}");
}

#[test]
fn a_file_of_k0sctl_becomes_one_of_ours() {
    let text = "\
metadata: {name: prod}
spec:
  hosts:
  - role: controller
    ssh: {address: 10.0.0.1, port: 22, keyPath: ~/.ssh/id}
    privateAddress: 10.9.0.1
    installFlags: [--debug, '--labels=disk=ssd,tier=a', '--taints=gpu=a100:NoExecute', --cri-socket=x]
  - role: worker
    hostname: Node-2
    openSSH:
      address: node2
      bastion: {address: 10.0.0.9, user: jump}
      options: {StrictHostKeyChecking: true}
    hooks:
      apply: {before: [date]}
  - role: worker
    winRM: {address: 10.0.0.3, password: secret}
  k0s:
    version: 1.36.2+k0s.0
    config:
      kind: ClusterConfig
      spec:
        api: {externalAddress: lb.example.org, sans: [lb.example.org], extraArgs: {v: 4}}
        network: {provider: calico, podCIDR: 10.244.0.0/16, calico: {mode: vxlan, mtu: 1400}}
        workerProfiles:
        - {name: default, values: {maxPods: 200}}
        - {name: unused, values: {maxPods: 300}}
  options: {concurrency: {limit: 30}}
";
    let (file, draft) = read(&format!("{HEAD}{text}"));
    assert_eq!(file.kubernetes_version, "v1.36.2");
    assert_eq!(file.endpoint_address().as_deref(), Some("lb.example.org:6443"));
    assert_eq!(file.network_name(), Some("calico"));
    let [cp1, node2] = file.hosts.as_slice() else { panic!("{:?}", file.hosts) };
    assert_eq!((cp1.name.as_str(), cp1.ssh.user.as_deref(), cp1.ssh.port), ("cp1", Some("root"), None));
    assert_eq!(cp1.internal_address, "10.9.0.1".parse().ok());
    // The default taint of control-plane nodes stays.
    assert_eq!((cp1.labels.len(), cp1.taints.as_ref().map(Vec::len)), (2, Some(2)));
    assert_eq!((node2.name.as_str(), node2.ssh.jump.as_deref()), ("node-2", Some("jump@10.0.0.9")));
    assert_eq!(node2.ssh.options["StrictHostKeyChecking"], "yes");
    let api = json!({ "certSANs": ["lb.example.org"], "extraArgs": [{ "name": "v", "value": "4" }] });
    assert_eq!(file.kubeadm[0]["apiServer"], api);
    assert_eq!(file.kubeadm[1]["maxPods"], 200);
    check_notes(
        &draft,
        &[
            "k.yaml:9:88: the flag --cri-socket has no equivalent",
            "k.yaml:18:5: this host is not reached over SSH, and is left out",
            "k.yaml:16:5: spec.hosts[1].hooks has no equivalent",
            "k.yaml:26:83: spec.k0s.config.spec.network.calico.mtu has no equivalent",
        ],
    );
}

#[test]
fn without_settings_they_are_those_of_k0s() {
    for settings in
        ["", "  k0s: {version: null}\n", "  k0s: {config: {spec: {telemetry: {enabled: false}}}}\n"]
    {
        let (file, draft) = read(&format!("{HEAD}{CONTROLLER}{settings}"));
        assert_eq!(file.network_name(), Some("flannel"), "{settings}");
        check_notes(&draft, &[": kube-router is replaced by Flannel"]);
    }
    assert_eq!(with_settings("{network: {provider: custom}}").0.network, None);
}

#[test]
fn settings_may_be_in_a_document_of_their_own() {
    let settings = "---\napiVersion: k0s.k0sproject.io/v1beta1\nkind: ClusterConfig\nspec:\n  network: {provider: calico}\n  \
                    api: {externalAddress: lb, port: 6443}\n";
    let (file, draft) = read(&format!("{HEAD}{CONTROLLER}{settings}---\n# nothing\n"));
    assert_eq!((file.network_name(), file.endpoint_address().as_deref()), (Some("calico"), Some("lb:6443")));
    check_notes(&draft, &[]);
    // Settings in the `Cluster` document take precedence.
    let own = "  k0s: {config: {spec: {network: {provider: custom}}}}\n";
    let object = "---\napiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n";
    let (file, draft) = read(&format!("{settings}---\n{HEAD}{CONTROLLER}{own}{object}"));
    assert_eq!((file.endpoint_address().as_deref(), file.network_name()), (Some("lb:6443"), None));
    check_notes(
        &draft,
        &["k.yaml:14:45: k0s leaves this network to you", "k.yaml:16:1: k0sctl also applies objects"],
    );
}

#[test]
fn flags_say_what_a_node_is() {
    let hosts = "\
spec:
  hosts:
  - role: controller
    ssh: {address: 10.0.0.1}
    installFlags: [--enable-worker, --no-taints, '--kubelet-extra-args=\"--node-ip=10.9.0.1 --max-pods=200\"', '--disable-components=kube-proxy,metrics-server']
  - role: worker
    ssh: {address: 10.0.0.2}
    installFlags: ['--labels disk=ssd', --taints, 'gpu=yes:NoSchedule', '--kubelet-extra-args=--max-pods=100', --profile=large]
  k0s: {config: {spec: {network: {provider: calico}, workerProfiles: [{name: large, values: {a: 1}}]}}}
";
    let (file, draft) = read(&format!("{HEAD}{hosts}"));
    let [cp1, w1] = file.hosts.as_slice() else { panic!("{:?}", file.hosts) };
    assert_eq!((cp1.taints.clone(), cp1.internal_address), (Some(Vec::new()), "10.9.0.1".parse().ok()));
    assert_eq!(cp1.kubelet_extra_args[0].value, "200");
    assert_eq!((w1.labels["disk"].as_str(), w1.taints.as_ref().map(Vec::len)), ("ssd", Some(1)));
    assert_eq!(file.kubeadm[0]["proxy"], json!({ "disabled": true }));
    check_notes(&draft, &["k.yaml:11:71: the settings of the profile large count only for some hosts"]);
}

#[test]
fn labels_have_two_notations_and_those_that_a_node_can_have_stay() {
    for labels in [
        "'--labels=disk=ssd,node-role.kubernetes.io/x=,a=b c'",
        "--labels, 'disk=ssd,node-role.kubernetes.io/x=,a=b c'",
    ] {
        let host = format!("{CONTROLLER}    installFlags: [{labels}]\n");
        let (file, draft) =
            read(&format!("{HEAD}{host}  k0s: {{config: {{spec: {{network: {{provider: calico}}}}}}}}\n"));
        assert_eq!(file.hosts[0].labels, [("disk".to_owned(), "ssd".to_owned())].into());
        check_notes(
            &draft,
            &[
                "k.yaml:7:20: a node cannot give itself the label node-role.kubernetes.io/x; set it later: kubectl label",
                "k.yaml:7:20: \"b c\" cannot be the value of a label",
            ],
        );
    }
}

#[test]
fn a_balancer_on_every_node_stays_one() {
    let balanced = |others: &str, api: &str| {
        let settings = format!(
            "  k0s: {{config: {{spec: {{api: {{{api}}}, network: {{provider: calico, nodeLocalLoadBalancing: {{enabled: true, type: \
             EnvoyProxy}}}}}}}}}}\n"
        );
        let (file, draft) = read(&format!("{HEAD}{CONTROLLER}{others}{settings}"));
        check_notes(&draft, &[]);
        file.endpoint_address()
    };
    let second = "  - role: controller\n    ssh: {address: 10.0.0.2}\n";
    assert_eq!(balanced("", ""), None);
    assert_eq!(balanced(second, "externalAddress: lb").as_deref(), Some("lb:6443"));
    assert_eq!(balanced(second, "").as_deref(), Some("127.0.0.1:7443"));
}

#[test]
fn a_profile_that_all_kubelets_have_is_that_of_the_cluster() {
    let hosts = "spec:\n  hosts:\n  - {role: controller, ssh: {address: 10.0.0.1}}\n  - {role: worker, ssh: {address: 10.0.0.2}, \
                 installFlags: [--profile=large]}\n  k0s: {config: {spec: {network: {provider: calico}, workerProfiles: \
                 [{name: large, values: {maxPods: 250}}]}}}\n";
    let (file, draft) = read(&format!("{HEAD}{hosts}"));
    assert_eq!(file.kubeadm[0]["maxPods"], 250);
    check_notes(&draft, &[]);
}

#[test]
fn settings_go_where_kubeadm_has_them() {
    let (file, draft) = with_settings(
        "{api: {port: 8443, sans: 192.0.2.10, rawArgs: [--event-ttl=2h]}, storage: {type: etcd, etcd: {extraArgs: {quota-backend-bytes: 1}}}, network: \
         {provider: custom, podCIDR: 10.1.0.0/16, dualStack: {enabled: true, IPv6podCIDR: 'fd00:1::/108', IPv6serviceCIDR: \
         'fd00:2::/108'}, kubeProxy: {disabled: true, mode: iptables, ipvs: {minSyncPeriod: 0s}}}, featureGates: [{name: NodeSwap, \
         enabled: true, components: [kubelet]}]}",
    );
    let cluster = &file.kubeadm[0];
    assert_eq!(
        cluster["networking"],
        json!({ "podSubnet": "10.1.0.0/16,fd00:1::/108", "serviceSubnet": "10.96.0.0/12,fd00:2::/108" })
    );
    assert_eq!(
        cluster["apiServer"],
        json!({ "certSANs": ["192.0.2.10"], "extraArgs": [{ "name": "event-ttl", "value": "2h" }] })
    );
    assert_eq!(cluster["proxy"], json!({ "disabled": true }));
    assert_eq!(
        cluster["etcd"],
        json!({ "local": { "extraArgs": [{ "name": "quota-backend-bytes", "value": "1" }] } })
    );
    assert_eq!(cluster["controllerManager"]["extraArgs"][0]["name"], "node-cidr-mask-size-ipv6");
    assert_eq!(file.kubeadm[1]["mode"], "iptables");
    assert_eq!(file.kubeadm[2]["featureGates"], json!({ "NodeSwap": true }));
    check_notes(
        &draft,
        &[
            "k.yaml:7:37: the API servers listen at port 6443",
            "k.yaml:7:177: k0s leaves this network to you: name its manifest",
        ],
    );
    let (file, draft) = with_settings(
        "{network: {provider: calico}, storage: {type: etcd, etcd: {externalCluster: {endpoints: ['https://10.0.0.7:2379'], \
         etcdPrefix: k0s}}}}",
    );
    assert_eq!(file.kubeadm[0]["etcd"], json!({ "external": { "endpoints": ["https://10.0.0.7:2379"] } }));
    assert_eq!(notes(&draft).len(), 1);
}

#[test]
fn the_part_of_a_node_in_ipv6_is_that_of_k0s_or_of_the_file() {
    let masks = |pods: &str, own: &str| {
        let spec =
            format!("{{network: {{provider: calico, {pods}}}, controllerManager: {{extraArgs: {{{own}}}}}}}");
        let (file, _) = with_settings(&spec);
        let all = file.kubeadm[0]["controllerManager"]["extraArgs"].as_array().cloned().unwrap_or_default();
        all.iter().map(|it| format!("{}={}", it["name"], it["value"]).replace('"', "")).collect::<Vec<_>>()
    };
    let both = "dualStack: {enabled: true, IPv6podCIDR: 'fd00:1::/88'}";
    assert_eq!(masks(both, ""), ["node-cidr-mask-size-ipv6=117"]);
    assert_eq!(masks(both, "node-cidr-mask-size-ipv6: '96'"), ["node-cidr-mask-size-ipv6=96"]);
    assert_eq!(masks("podCIDR: 'fd00:1::/108'", ""), ["node-cidr-mask-size=117"]);
    assert_eq!(masks("podCIDR: 'fd00:1::/48'", "node-cidr-mask-size: 64"), ["node-cidr-mask-size=64"]);
}

#[test]
fn settings_beside_their_place_are_named() {
    let (file, draft) =
        read(&format!("{HEAD}{CONTROLLER}  k0s: {{config: {{network: {{provider: calico}}}}}}\n"));
    assert_eq!(file.network_name(), Some("flannel"));
    let misplaced = "k.yaml:7:18: network counts only in spec.k0s.config.spec.network";
    check_notes(&draft, &[": kube-router is replaced by Flannel", misplaced]);
}

#[test]
fn a_list_without_equivalent_needs_one_note() {
    let charts = "[{name: a, values: b, bgp: {enabled: false}}, {name: c, chartname: d}]";
    let (_, draft) = with_settings(&format!(
        "{{network: {{provider: calico}}, extensions: {{other: {{repositories: [{{name: r}}], charts: {charts}}}}}}}"
    ));
    check_notes(&draft, &["k.yaml:7:54: spec.k0s.config.spec.extensions has no equivalent"]);
}

#[test]
fn what_k0s_prints_by_itself_needs_no_note() {
    let (_, draft) = with_settings(
        "{api: {address: 10.0.0.1, k0sApiPort: 9443, port: 6443, ca: {expiresAfter: 87600h, certificatesExpireAfter: 8760h}}, \
         controllerManager: {}, extensions: {helm: {concurrencyLevel: 5, charts: null, repositories: null}, storage: \
         {create_default_storage_class: false, type: external_storage}}, installConfig: {users: {etcdUser: etcd}}, images: \
         {default_pull_policy: IfNotPresent, coredns: {image: x, version: y}}, konnectivity: {adminPort: 8133, agentPort: 8132}, \
         network: {provider: calico, calico: null, clusterDomain: cluster.local, dualStack: {enabled: false}, kubeProxy: \
         {disabled: false, mode: iptables, iptables: {minSyncPeriod: 0s, syncPeriod: 0s}, metricsBindAddress: '0.0.0.0:10249'}, \
         kuberouter: {autoMTU: true, metricsPort: 8080}, nodeLocalLoadBalancing: {enabled: false, type: EnvoyProxy}, podCIDR: \
         10.244.0.0/16, serviceCIDR: 10.96.0.0/12}, podSecurityPolicy: {defaultPolicy: 00-k0s-privileged}, scheduler: {}, storage: \
         {etcd: {peerAddress: 10.0.0.1}, type: etcd}, telemetry: {enabled: true}}",
    );
    check_notes(&draft, &[]);
}

#[test]
fn routers_that_knew_the_way_to_pods_are_named() {
    let check = |router: &str, place: &str| {
        let (_, draft) = with_settings(&format!("{{network: {{kuberouter: {{{router}}}}}}}"));
        check_notes(&draft, &[": kube-router is replaced by Flannel", place]);
    };
    check(
        "peerRouterIPs: '10.0.0.8,10.0.0.9', peerRouterASNs: '65000,65000'",
        "k.yaml:7:63: these routers no longer",
    );
    check(
        "peerRouterIPs: '', extraArgs: {peer-router-ips: 10.0.0.8}",
        "k.yaml:7:96: these routers no longer",
    );
}

#[test]
fn an_interface_leads_to_the_internal_address() {
    let told = |fields: &str| {
        let hosts = format!("{CONTROLLER}    privateInterface: tun0\n{fields}");
        notes(
            &read(&format!("{HEAD}{hosts}  k0s: {{config: {{spec: {{network: {{provider: calico}}}}}}}}\n"))
                .1,
        )
    };
    assert_eq!(
        told(""),
        ["k.yaml:7:23: add the address that this host has at tun0 to the new file, as its internalAddress"]
    );
    assert!(told("    privateAddress: 10.9.0.1\n").is_empty());
}

#[test]
fn variables_of_the_environment_are_put_in() {
    let text = format!("{HEAD}{CONTROLLER}")
        .replace("10.0.0.1}", "$ADDRESS, user: '${LOGIN:-admin}', keyPath: $KEY}");
    let (file, draft) =
        read(&format!("{text}  k0s: {{config: {{spec: {{network: {{provider: calico}}}}}}}}\n"));
    let ssh = &file.hosts[0].ssh;
    assert_eq!((ssh.address.as_deref(), ssh.user.as_deref()), (Some("10.0.0.9"), Some("admin")));
    check_notes(&draft, &["k.yaml:6:54: k0sctl puts variables into this text"]);
}

#[test]
fn a_host_may_be_this_machine_itself() {
    let (file, draft) = read(&format!(
        "{HEAD}spec: {{hosts: [{{role: single, localhost: {{enabled: true}}}}], k0s: {{config: {{spec: {{network: {{provider: \
         calico}}}}}}}}}}\n"
    ));
    let host = &file.hosts[0];
    assert_eq!((host.name.as_str(), host.ssh.address.as_deref()), ("cp1", Some("localhost")));
    assert_eq!(host.taints, Some(Vec::new()));
    check_notes(&draft, &["k.yaml:3:16: this host is the machine itself"]);
}

#[test]
fn versions_are_taken_as_they_are_written() {
    let version = |text: &str| {
        let (file, draft) = read(&format!(
            "{HEAD}{CONTROLLER}  k0s: {{version: {text}, config: {{spec: {{network: {{provider: calico}}}}}}}}\n"
        ));
        (file.kubernetes_version, notes(&draft).concat())
    };
    assert_eq!(version("v1.36.2+k0s.0"), ("v1.36.2".into(), String::new()));
    assert!(version("1.35").0.starts_with("v1.35."));
    let (found, told) = version("1.30");
    assert_eq!(found, Release::newest().tag());
    assert!(told.contains("Kubernetes 1.30 cannot be installed"), "{told}");
}

#[test]
fn what_k0sctl_refuses_is_refused_with_its_line() {
    check_refusal("apiVersion: v1\nkind: Pod\n", "k.yaml:1:1: it is no file of k0sctl");
    check_refusal("", "empty");
    check_refusal(HEAD, "no hosts");
    check_refusal(&format!("{HEAD}spec: {{hosts: []}}\n"), "no hosts");
    let text = format!("{HEAD}{CONTROLLER}");
    check_refusal(&format!("{text}---\n{text}"), "k.yaml:8:1: a second cluster begins here");
    check_refusal(
        &text.replace("controller", "controler"),
        "k.yaml:5:11: \"controler\" is no role; did you mean controller?",
    );
    check_refusal(&text.replace("controller", "worker"), "no host has the role controller");
    check_refusal(&text.replace("role: controller", "os: debian"), "k.yaml:5:5: this host has no role");
    check_refusal(&text.replace("address: 10.0.0.1", "user: a"), "k.yaml:6:10: this host has no address");
    let second = "  - role: worker\n    ssh: {address: 10.0.0.1}\n";
    check_refusal(
        &format!("{text}{second}"),
        "k.yaml:8:10: 10.0.0.1 is another host already, see k.yaml:6:10",
    );
    check_refusal(&format!("{text}    privateAddress: 10.0.0.1/24\n"), "\"10.0.0.1/24\" is no IP address");
}

/// Imports a cluster with these repositories and charts, and returns its entries as they are in the new file.
fn with_charts(repositories: &str, charts: &str) -> (serde_json::Value, Draft) {
    let helm = format!("{{repositories: [{repositories}], charts: [{charts}]}}");
    let (_, draft) =
        with_settings(&format!("{{network: {{provider: calico}}, extensions: {{helm: {helm}}}}}"));
    let text = draft.to_yaml("k.bundle");
    assert!(!text.contains("314159") && !notes(&draft).concat().contains("314159"), "{text}");
    (yaml::parse_documents(&text).unwrap()[0].root.to_json()["manifests"].take(), draft)
}

#[test]
fn charts_become_entries_in_their_order() {
    let (entries, draft) = with_charts(
        "{name: corp, url: 'https://example.org/charts'}",
        r#"{name: a, chartname: 'oci://example.org/a', version: 2.0.0, order: 1, timeout: 20m, values: ''},
           {name: b, chartname: corp/shop, version: 1.0.0, namespace: apps, values: "web: {level: warn, page: \"x\\n\\nz\\n\"}"}"#,
    );
    let expected = json!([
        {
            "name": "b", "chart": "shop", "repository": "https://example.org/charts", "version": "1.0.0", "namespace": "apps",
            "timeout": "10m", "values": { "web": { "level": "warn", "page": "x\n\nz\n" } },
        },
        { "name": "a", "chart": "oci://example.org/a", "version": "2.0.0", "timeout": "20m" },
    ]);
    assert_eq!(entries, expected);
    check_notes(&draft, &[]);
}

#[test]
fn logins_and_charts_that_cannot_be_written_get_notes() {
    for repository in [
        "url: 'https://example.org', username: anna, password: '314159'",
        "url: 'https://anna:314159@example.org'",
    ] {
        let (entries, draft) = with_charts(
            &format!("{{name: corp, {repository}}}"),
            "{name: a, chartname: corp/a, version: 1.0.0}",
        );
        assert_eq!(entries[0]["repository"], "https://example.org");
        assert!(notes(&draft).concat().ends_with("give them to: helm repo add corp https://example.org"));
    }
    for (fields, reason) in [
        ("chartname: /srv/a.tgz", "it is a file on the hosts"),
        ("chartname: 'oci://example.org/a'", "it has no version"),
        ("chartname: 'oci://example.org/a', version: 1.0.0, values: '[1]'", "not one map"),
        (
            "chartname: 'oci://example.org/a', version: 1.0.0, values: 'adminPassword: x314159'",
            "may have a secret",
        ),
    ] {
        let (entries, draft) = with_charts("", &format!("{{name: a, {fields}}}"));
        let notes = notes(&draft).concat();
        assert!(
            entries.is_null() && notes.contains(reason) && notes.ends_with("add it under manifests"),
            "{notes}"
        );
    }
}
