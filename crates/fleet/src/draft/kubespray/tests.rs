use std::path::PathBuf;

use host::Host;
use host::files::FileSpec;
use host::local::LocalHost;
use serde_json::json;
use tempfile::TempDir;

use super::*;
use crate::draft::tests::{notes, read_back};
use crate::file::{Argument, ClusterFile};

pub(super) const ONE: &str = "[kube_control_plane]\ncp1 ansible_host=192.0.2.11\n";

/// An inventory in a temporary directory.
pub(super) struct Files(TempDir);

impl Files {
    pub(super) fn new(files: &[(&str, &str)]) -> Self {
        let directory = Self(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, text)| directory.write(name, text.as_bytes()));
        directory
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, content: &[u8]) {
        let machine = LocalHost::new(None);
        machine.create_directories(self.path(name).parent().unwrap(), 0o700).unwrap();
        machine.write_file(&FileSpec::new(&self.path(name), 0o600, content)).unwrap();
    }

    pub(super) fn import(&self, name: &str) -> Result<Draft, FleetError> {
        from_kubespray(&LocalHost::new(None), &self.path(name))
    }

    #[track_caller]
    fn read(&self, name: &str) -> (ClusterFile, String) {
        let draft = self.import(name).unwrap_or_else(|e| panic!("{e:?}"));
        let directory = format!("{}/", self.0.path().display());
        (read_back(&draft), notes(&draft).join("\n").replace(&directory, ""))
    }
}

/// Imports a cluster of one host with these variables.
#[track_caller]
fn with_variables(text: &str) -> (ClusterFile, String) {
    Files::new(&[("hosts", ONE), ("group_vars/all.yml", text)]).read("hosts")
}

/// Returns the kubeadm document of this kind.
fn document<'a>(file: &'a ClusterFile, kind: &str) -> &'a Value {
    file.kubeadm.iter().find(|document| document["kind"] == kind).unwrap_or(&Value::Null)
}

const INI: &str = "\
[all]
node1 ansible_host=95.54.0.12 ip=10.3.0.1 etcd_member_name=etcd1
node[2:3]:2222   # two more
gate ansible_host=95.54.0.9 ansible_user=jump

[kube_control_plane]
node1

[etcd:children]
kube_control_plane

[kube_node]
node1
node[2:3]

[bastion]
gate

[kube_node:vars]
node_labels={'disk': 'ssd', 'node-role.kubernetes.io/x': ''}

[all:vars]
ansible_user=admin
";

const YAML: &str = "\
x-login: &login {ansible_user: admin}
all:
  vars: {<<: *login}
  hosts:
    node1: {ansible_host: 95.54.0.12, ip: 10.3.0.1}
    node[2:3]:2222:
    gate: {ansible_host: 95.54.0.9, ansible_user: jump}
  children:
    kube_control_plane: {hosts: {node1: }}
    etcd: {children: kube_control_plane}
    kube_node:
      hosts: {node1: , 'node[2:3]': }
      vars: {node_labels: {disk: ssd, node-role.kubernetes.io/x: ''}}
    bastion: {hosts: {gate: }}
";

#[test]
fn both_notations_of_an_inventory_say_the_same() {
    for (name, text) in [("hosts.ini", INI), ("hosts.yaml", YAML), ("hosts", INI), ("hosts", YAML)] {
        let files = Files::new(&[
            (name, text),
            (
                "group_vars/all/all.yml",
                "kube_proxy_mode: iptables\nhelm_enabled: false\nhelm_version: 3\nkube_reserved: true\n",
            ),
            (
                "group_vars/k8s_cluster/k8s-cluster.yml",
                "kube_version: 1.36.1\ncluster_name: example\ndns_domain: '{{ cluster_name }}'\nkube_proxy_mode: ipvs\n\
                 kube_network_plugin: cilium\ncalico_mtu: 1400\nkube_image_repo: '{{ a | b }}'\nkube_pods_subnet: 10.1.0.0/16\n",
            ),
            (
                "host_vars/node3.yml",
                "node_taints: ['gpu=a100:NoSchedule']\nkubelet_max_pods: 50\nkubelet_healthz_port: 9\n",
            ),
            ("host_vars/node2.yml", "$ANSIBLE_VAULT;1.1;AES256\n3132\n"),
        ]);
        let (file, notes) = files.read(name);
        assert_eq!((file.kubernetes_version.as_str(), file.network_name()), ("v1.36.1", Some("cilium")));
        let [node1, node2, node3] = file.hosts.as_slice() else { panic!("{:?}", file.hosts) };
        assert_eq!((node1.role, node1.taints.clone()), (Role::ControlPlane, Some(Vec::new())));
        assert_eq!(node1.internal_address, "10.3.0.1".parse().ok());
        assert_eq!((node2.ssh.address.as_deref(), node2.ssh.port), (Some("node2"), Some(2222)));
        assert_eq!(
            (node2.ssh.user.as_deref(), node2.ssh.jump.as_deref()),
            (Some("admin"), Some("jump@95.54.0.9"))
        );
        assert_eq!((node3.labels["disk"].as_str(), node3.taints.as_ref().map(Vec::len)), ("ssd", Some(1)));
        assert_eq!(node3.kubelet_extra_args, [Argument { name: "max-pods".into(), value: "50".into() }]);
        let networking =
            json!({ "dnsDomain": "example", "podSubnet": "10.1.0.0/16", "serviceSubnet": "10.233.0.0/18" });
        assert_eq!(document(&file, "ClusterConfiguration")["networking"], networking);
        assert_eq!(document(&file, "KubeProxyConfiguration")["mode"], "ipvs");
        let expected = [
            "host_vars/node2.yml: the file is encrypted",
            ": nodes cannot give themselves this label: kubectl label node node1 node2 node3 node-role.kubernetes.io/x=",
            "k8s-cluster.yml:4:1: the mode ipvs of kube-proxy is deprecated",
            "k8s-cluster.yml:7:1: kube_image_repo has a value that only Ansible can compute",
            "all.yml:4:1: kube_reserved has no equivalent",
            "node3.yml:3:1: kubelet_healthz_port counts only for some hosts",
        ];
        assert_eq!(notes.lines().count(), expected.len(), "{notes}");
        notes
            .lines()
            .zip(expected)
            .for_each(|(note, expected)| assert!(note.contains(expected), "{note}\n{expected}"));
    }
}

#[test]
fn only_files_count_that_ansible_reads() {
    let version = |number: u32| format!("kubelet_max_pods: {number}\n");
    let files = Files::new(&[
        ("hosts", ONE),
        ("group_vars/all/b.yml", &version(2)),
        ("group_vars/all/a/c", &version(1)),
    ]);
    for name in
        ["b.yml.bak", "c.yml~", ".d.yml", ".b.yml.swp", "e.orig", "f.ini", "g.txt", "README.md", "h.yml.j2"]
    {
        files.write(&format!("group_vars/all/{name}"), version(9).as_bytes());
    }
    // The directory `all` hides the file `all.yml`. Files that are named after no group or host are ignored too.
    files.write("group_vars/all.yml", version(9).as_bytes());
    files.write("group_vars/kube-control-plane.yml", version(9).as_bytes());
    files.write("host_vars/cp1.bak", version(9).as_bytes());
    let (file, notes) = files.read("hosts");
    assert_eq!((document(&file, "KubeletConfiguration")["maxPods"].as_u64(), notes.as_str()), (Some(2), ""));
    files.write("group_vars/all/Z.YML", version(9).as_bytes());
    assert_eq!(
        files.read("hosts").1,
        "group_vars/all/Z.YML: Ansible takes only endings in small letters, so this file does not count"
    );
}

#[test]
fn links_lead_to_variables() {
    let files = Files::new(&[("hosts", ONE), ("sample/all.yml", "kubelet_max_pods: 50\n")]);
    std::os::unix::fs::symlink("sample", files.path("group_vars")).unwrap();
    assert_eq!(document(&files.read("hosts").0, "KubeletConfiguration")["maxPods"], 50);
}

#[test]
fn a_directory_may_have_several_inventories() {
    let files = Files::new(&[
        ("a.yaml", "kube_control_plane: {hosts: {cp1: }}\n"),
        ("b", "[kube_node]\nw1\n"),
        ("inventory.ini", "[kube_node]\nw2\n"),
        ("group_vars/all.yml", "kubelet_max_pods: 50\n"),
        ("patches/kube-scheduler+merge.yaml", "spec: {priority: 1}\n"),
    ]);
    let (file, _) = files.read("");
    assert_eq!(file.hosts.iter().map(|host| host.name.as_str()).collect::<Vec<_>>(), ["cp1", "w1"]);
    assert_eq!(document(&file, "KubeletConfiguration")["maxPods"], 50);
    let other = Files::new(&[("inventory.ini", ONE)]);
    assert!(format!("{:?}", other.import("").unwrap_err()).contains("name the file itself"));
}

#[test]
fn templates_are_computed_wherever_they_stand() {
    let (file, notes) = with_variables(
        "ansible_private_key_file: '{{ inventory_dir }}/id'\nkube_vip_address: 192.0.2.10\nloadbalancer_apiserver: {address: '{{ kube_vip_address }}', port: 6443}\n\
         supplementary_addresses_in_ssl_keys: ['{{ kube_vip_address }}', \"{{ hostvars['cp1'].ansible_host }}\", '{{ lookup(\"env\", \"X\") }}']\n\
         kube_kubeadm_apiserver_extra_args: {external-hostname: '{{ kube_vip_address }}', event-ttl: '{{ ansible_default_ipv4.address }}'}\n",
    );
    assert_eq!(file.endpoint_address().as_deref(), Some("192.0.2.10:6443"));
    assert!(file.hosts[0].ssh.key.as_deref().is_some_and(|key| key.starts_with('/') && key.ends_with("/id")));
    let api = json!({ "certSANs": ["192.0.2.10", "192.0.2.11"], "extraArgs": [{ "name": "external-hostname", "value": "192.0.2.10" }] });
    assert_eq!(document(&file, "ClusterConfiguration")["apiServer"], api);
    assert_eq!(
        notes,
        "group_vars/all.yml:4:1: supplementary_addresses_in_ssl_keys has a value that only Ansible can compute\n\
         group_vars/all.yml:5:1: kube_kubeadm_apiserver_extra_args has a value that only Ansible can compute"
    );
}

#[test]
fn addresses_are_of_the_families_that_the_cluster_has() {
    let networking = |text: &str| {
        let (file, notes) = with_variables(text);
        assert_eq!(notes, "");
        let cluster = document(&file, "ClusterConfiguration").clone();
        let text = |name: &str| cluster["networking"][name].as_str().unwrap_or_default().to_owned();
        (text("podSubnet"), text("serviceSubnet"), cluster["controllerManager"].clone())
    };
    let (v4, v6) = (
        ("10.233.64.0/18", "10.233.0.0/18"),
        ("fd85:ee78:d8a6:8607::1:0000/112", "fd85:ee78:d8a6:8607::1000/116"),
    );
    let mask = json!({ "extraArgs": [{ "name": "node-cidr-mask-size-ipv6", "value": "120" }] });
    let both = (format!("{},{}", v4.0, v6.0), format!("{},{}", v4.1, v6.1), mask.clone());
    assert_eq!(networking(""), (v4.0.into(), v4.1.into(), Value::Null));
    assert_eq!(networking("enable_dual_stack_networks: true\n"), both);
    assert_eq!(networking("ipv6_stack: true\n"), both);
    assert_eq!(networking("ipv4_stack: false\nipv6_stack: true\n"), (v6.0.into(), v6.1.into(), mask));
}

#[test]
fn variables_go_where_kubeadm_has_their_settings() {
    let (file, notes) = with_variables(
        "apiserver_loadbalancer_domain_name: api.example.org\nloadbalancer_apiserver: {port: 8443}\nkubelet_fail_swap_on: false\n\
         kubelet_swap_behavior: LimitedSwap\nkube_network_plugin: cilium\ncilium_kube_proxy_replacement: strict\n\
         kube_memory_reserved: 1Gi\nkube_pid_reserved: 1000\nkube_profiling: false\ntls_min_version: VersionTLS12\n\
         kube_apiserver_enable_admission_plugins: [NodeRestriction, EventRateLimit]\nkube_feature_gates: [ImageVolume=true, GoneForGood]\n\
         apiserver_extra_volumes: [{name: a, hostPath: /a, mountPath: /b, writable: true}]\nkube_image_repo: k8s.gcr.io\n\
         kube_oidc_auth: true\nkube_oidc_url: https://id\nkube_oidc_client_id: k\netcd_quota_backend_bytes: 8589934592\nkubelet_custom_flags: [--v=2, --exit-on-lock-contention, --node-ip=10.9.0.1]\n",
    );
    assert_eq!(file.endpoint_address().as_deref(), Some("api.example.org:8443"));
    let cluster = document(&file, "ClusterConfiguration");
    let arguments = |component: &Value| {
        let all = component["extraArgs"].as_array().into_iter().flatten();
        all.map(|it| format!("{}={}", it["name"].as_str().unwrap(), it["value"].as_str().unwrap()))
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(cluster["proxy"], json!({ "disabled": true }));
    assert_eq!(cluster["imageRepository"], Value::Null);
    assert_eq!(
        arguments(&cluster["apiServer"]),
        "enable-admission-plugins=NodeRestriction oidc-issuer-url=https://id oidc-client-id=k profiling=false tls-min-version=VersionTLS12 \
         feature-gates=ImageVolume=true"
    );
    assert_eq!(cluster["apiServer"]["extraVolumes"][0]["readOnly"], false);
    assert_eq!(arguments(&cluster["etcd"]["local"]), "quota-backend-bytes=8589934592");
    let kubelet = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "failSwapOn": false,
        "memorySwap": { "swapBehavior": "LimitedSwap" }, "kubeReserved": { "memory": "1Gi", "pid": "1000" },
        "tlsMinVersion": "VersionTLS12", "featureGates": { "ImageVolume": true },
    });
    assert_eq!(document(&file, "KubeletConfiguration"), &kubelet);
    assert_eq!(
        (file.hosts[0].internal_address, file.hosts[0].kubelet_extra_args.len()),
        ("10.9.0.1".parse().ok(), 2)
    );
    assert_eq!(
        notes,
        "group_vars/all.yml:11:1: EventRateLimit is left out of kube_apiserver_enable_admission_plugins, because it needs a file with its limits"
    );
}

#[test]
fn certificates_are_those_of_the_new_cluster() {
    for directory in ["", "kube_config_dir: /opt/k8s\nkube_cert_dir: '{{ kube_config_dir }}/ssl'\n"] {
        let (file, notes) = with_variables(&format!(
            "{directory}kube_kubeadm_apiserver_extra_args: {{service-account-signing-key-file: '{{{{ kube_cert_dir }}}}/sa.key'}}\n"
        ));
        let arguments = &document(&file, "ClusterConfiguration")["apiServer"]["extraArgs"];
        assert_eq!(
            (arguments[0]["value"].as_str(), notes.contains("kube_cert")),
            (Some("/etc/kubernetes/pki/sa.key"), false)
        );
    }
}

#[test]
fn a_host_keeps_its_own_settings_also_if_they_are_usual_ones() {
    let hosts = "[kube_control_plane]\ncp1\n[kube_node]\nw1\nw2\n";
    let common =
        "kubelet_max_pods: 250\nkubelet_seccomp_default: true\nkubelet_rotate_server_certificates: true\n";
    let own =
        "kubelet_max_pods: 110\nkubelet_seccomp_default: no\nkubelet_rotate_server_certificates: false\n";
    let (file, notes) =
        Files::new(&[("hosts", hosts), ("group_vars/all.yml", common), ("host_vars/w1.yml", own)])
            .read("hosts");
    let arguments = |number: usize| {
        let all = file.hosts[number].kubelet_extra_args.iter();
        all.map(|it| format!("{}={}", it.name, it.value)).collect::<Vec<_>>().join(" ")
    };
    assert_eq!([0, 1, 2].map(arguments), ["", "max-pods=110 seccomp-default=false", ""]);
    assert_eq!(
        notes,
        "host_vars/w1.yml:3:1: kubelet_rotate_server_certificates counts only for some hosts, and is not in the new file"
    );
    // The settings of the control plane apply to all hosts in the new file.
    let files = Files::new(&[("hosts", hosts), ("group_vars/kube_control_plane.yml", common)]);
    let (file, notes) = files.read("hosts");
    assert_eq!(file.hosts[2].kubelet_extra_args.len(), 2);
    assert_eq!(
        notes,
        "group_vars/kube_control_plane.yml:3:1: kubelet_rotate_server_certificates counts only for some hosts, and for all in the new file"
    );
}

#[test]
fn settings_that_kubernetes_no_longer_takes_have_their_line() {
    let (file, notes) = with_variables(
        "kubelet_custom_flags: [--network-plugin=cni]\nkube_api_anonymous_auth: false\nkubelet_config_extra_args: {nonsense: 1}\n\
         kube_feature_gates: [SidecarContainers=true]\nnode_labels: {disk: 'a b'}\n",
    );
    assert!(file.hosts[0].kubelet_extra_args.is_empty() && file.hosts[0].labels.is_empty());
    assert_eq!(document(&file, "KubeletConfiguration"), &Value::Null);
    for (line, name) in [(1, "network-plugin"), (3, "nonsense"), (4, "SidecarContainers"), (5, "\"a b\"")] {
        let note = notes.lines().find(|note| note.contains(name)).unwrap_or_default();
        assert!(note.starts_with(&format!("group_vars/all.yml:{line}:1: ")), "{name} in {notes}");
    }
    assert!(notes.contains("group_vars/all.yml:2:1: anonymous-auth=false is left out"), "{notes}");
}

#[test]
fn notes_tell_only_what_changes_the_result() {
    let (_, notes) = with_variables(
        "krew_enabled: false\nkrew_root_dir: /x\nenable_nodelocaldns: true\ncontainerd_registries_mirrors: []\nip: 10.0.0.1\n\
         access_ip: 10.0.0.1\nmetallb_enabled: true\nmetallb_config: {a: 1}\nkube_log_level: 4\nansible_python_interpreter: /x\n\
         calico_version: 1\ncalico_mtu: 1400\nmy_own: x\nkube_ovn_mtu: 1\nupstream_dns_servers: [10.0.0.2]\n\
         etcd_listen_metrics_urls: 'http://127.0.0.1:2381'\netcd_metrics_port: 2381\n",
    );
    let expected =
        ["7:1: metallb_enabled", "11:1: calico_version", "12:1: calico_mtu", "15:1: upstream_dns_servers"];
    let expected = expected.map(|it| format!("group_vars/all.yml:{it} has no equivalent"));
    assert_eq!(notes, expected.join("\n"));
    // Without `etcd_listen_metrics_urls`, the variable opens a port to other hosts, so it gets a note.
    let (_, notes) = with_variables("etcd_metrics_port: 2381\n");
    assert_eq!(notes, "group_vars/all.yml:1:1: etcd_metrics_port has no equivalent");
}

#[test]
fn hosts_are_reached_as_ansible_reaches_them() {
    let text = "[kube_control_plane]\ncp1 ansible_host=a ansible_ssh_host=b ansible_ssh_common_args='-F x -p 2222 -o \"ProxyCommand ssh gate\"'\n\
                cp2 ansible_host=fd00::2\n[bastion]\ngate ansible_host=fd00::1 ansible_port=2222 ansible_user=jump\n";
    let (file, notes) = Files::new(&[("hosts", text)]).read("hosts");
    let [cp1, cp2] = file.hosts.as_slice() else { panic!("{:?}", file.hosts) };
    assert_eq!((cp1.ssh.address.as_deref(), cp1.ssh.port, &cp1.ssh.jump), (Some("b"), Some(2222), &None));
    assert_eq!(cp1.ssh.options["ProxyCommand"], "ssh gate");
    assert_eq!(cp2.ssh.jump.as_deref(), Some("jump@[fd00::1]:2222"));
    assert_eq!(notes, "hosts:2: -F in ansible_ssh_common_args has no equivalent; use ~/.ssh/config");
}

#[test]
fn the_encoding_of_a_file_does_not_matter() {
    let expected = Files::new(&[("hosts", INI)]).read("hosts").0.hosts;
    let windows = INI.replace('\n', "\r\n");
    let utf16: Vec<u8> =
        std::iter::once(0xfeff).chain(windows.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    let comment = [b"# Z\xfcrich\n", INI.as_bytes()].concat();
    for content in [format!("\u{feff}{windows}").into_bytes(), utf16, comment] {
        let files = Files::new(&[]);
        files.write("hosts.ini", &content);
        let found = files.read("hosts.ini").0.hosts;
        assert_eq!(format!("{found:?}"), format!("{expected:?}"));
    }
}

#[track_caller]
fn check_refusal(files: &[(&str, &str)], expected: &str) {
    let Err(FleetError::File { faults, .. }) = Files::new(files).import(files[0].0) else {
        panic!("{files:?}")
    };
    let found = format!("{}: {}", faults[0].place.as_deref().unwrap_or_default(), faults[0].message);
    assert!(found.contains(expected), "{found}");
}

#[test]
fn what_is_no_inventory_is_refused_with_its_reason() {
    let check = |name: &str, text: &str, expected: &str| check_refusal(&[(name, text)], expected);
    check("hosts", "[kube_control_plane]\nnode1 port\n", "hosts:2: \"port\" is no variable");
    check("hosts", "[a:b]\n", "hosts:1: \"b\" is no kind of section");
    check("hosts", "node1\n", "it has no hosts in the group kube_control_plane");
    check("hosts", "node1 a='b\n", "hosts:1: a quote is not closed");
    check("hosts", "node[1:]\n", "hosts:1: \"node[1:]\" has a range");
    check("hosts", "[a:children]\na\n", "the group a contains itself");
    check("hosts.ini", "all:\n  hosts:\n    node1:\n      ip: 192.0.2.11\n", "hosts.ini: it is in YAML");
    check("hosts.YAML", YAML, "rename it");
    check("hosts.yaml", "all: {hosts: [node1]}\n", "hosts.yaml:1:14: hosts of the group all is a mapping");
    check("hosts.yaml", "all: {hosts\n", "hosts.yaml:");
    check("hosts", "#!/usr/bin/env python3\n", "only Ansible can read this inventory");
    check("aws.yaml", "plugin: aws_ec2\n", "only Ansible can read this inventory");
}

#[test]
fn an_empty_inventory_names_the_filled_one_beside_it() {
    let check = |other: &str, text: &str, is_named: bool| {
        let files =
            Files::new(&[("inventory.ini", "[kube_control_plane]\n"), ("README.md", "# A"), (other, text)]);
        let Err(FleetError::File { faults, .. }) = files.import("inventory.ini") else { panic!("{other}") };
        let hint = format!(", but {} has; name that file", files.path(other).display());
        let expected = "it has no hosts in the group kube_control_plane";
        assert_eq!(faults[0].message, format!("{expected}{}", if is_named { &hint } else { "" }));
    };
    check("hosts.yaml", YAML, true);
    check("hosts.ini", ONE, true);
    check("hosts.yaml", "all: {hosts: {node1: }}\n", false);
    check("hosts.yaml.bak", YAML, false);
}

#[test]
fn variables_that_ansible_cannot_read_are_refused() {
    let check = |text: &str, expected: &str| {
        check_refusal(&[("hosts", ONE), ("group_vars/all.yml", text)], expected);
    };
    check("a: b: c\n", "all.yml:1:5: ");
    check("- a\n", "all.yml:1:1: this is no mapping");
    check("a: 1\n---\nb: 2\n", "all.yml:3:1: ");
}

#[test]
fn files_and_comments_that_say_nothing_change_nothing() {
    let files =
        Files::new(&[("hosts", ONE), ("group_vars/all.yml", "---\n# a: 1\n"), ("group_vars/etcd.yml", "")]);
    assert_eq!(files.read("hosts").1, "");
    let text = format!("{ONE}[all:vars]\nansible_user=admin # me\nansible_port='22' # usual\n");
    assert_eq!(
        Files::new(&[("hosts", &text)]).read("hosts").1,
        "hosts:4: for Ansible, what follows # is a part of this value"
    );
}

#[test]
fn kube_proxy_is_left_out_where_something_else_does_its_work() {
    let check = |variables: &str, expected: Value| {
        let (file, _) = with_variables(variables);
        assert_eq!(document(&file, "ClusterConfiguration")["proxy"], expected, "{variables}");
    };
    let disabled = || json!({ "disabled": true });
    check("kube_proxy_remove: true\n", disabled());
    check("kube_proxy_remove: false\n", Value::Null);
    check("calico_bpf_enabled: true\n", disabled());
    // Cilium's variables apply only if Cilium is the network.
    check("cilium_kube_proxy_replacement: true\n", Value::Null);
}

/// Joining nodes have to use the same cgroup driver as the existing ones.
#[test]
fn kubelets_keep_their_cgroup_driver() {
    let driver = |variables: &str| {
        let (file, _) = with_variables(variables);
        document(&file, "KubeletConfiguration")["cgroupDriver"].clone()
    };
    assert_eq!(driver("kubelet_cgroup_driver: cgroupfs\n"), "cgroupfs");
    assert_eq!(driver("kubelet_cgroup_driver: systemd\n"), Value::Null, "it is the usual one");
}
