//! Machines in memory, their cluster, and the requests that a user would make on them.

use std::io;
use std::net::TcpListener;
use std::sync::LazyLock;
use std::thread;

use cluster::artifacts::layout::{ADMIN_KUBECONFIG, KUBELET_KUBECONFIG};
use cluster::artifacts::static_pod::API_SERVER_ENDPOINT;
use host::Observe;
use kubeadm::CalledAs;
use kubeadm::config::settings::Runtimes;
use kubeadm::init::{self, InitRequest};
use kubeadm::join::{ClusterSource, JoinRequest};
use kubeadm::reset::ResetRequest;
use kubeadm::testbed::Testbed;
use kubeadm::testbed::api::{Api, status};
use kubeadm::testbed::fake_host::FakeHost;
use serde_json::{Value, json};

pub const CONFIG: &str = "/root/kubeadm.yaml";
const SOCKET: &str = "unix:///nowhere/runtime.sock";
const ADDRESS: &str = "192.0.2.1";
const CLUSTER: &str = "\
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.0
encryptionAlgorithm: ECDSA-P256
controlPlaneEndpoint: 192.0.2.1:6443
";

/// Stands in for each etcd member and API server that a file names. It closes every connection at once.
static DEAD_SERVER: LazyLock<String> = LazyLock::new(|| {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    thread::spawn(move || listener.incoming().for_each(drop));
    address
});

/// A machine that is not a node yet.
pub fn empty() -> FakeHost {
    let node = format!(
        "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\nlocalAPIEndpoint: {{advertiseAddress: {ADDRESS}}}\n\
         nodeRegistration: {{name: vm, criSocket: '{SOCKET}'}}\nbootstrapTokens: [{{token: tested.0123456789abcdef}}]"
    );
    let mut machine = FakeHost::ready();
    machine.file(CONFIG, format!("{node}\n---\n{CLUSTER}"));
    machine.file("/etc/passwd", "root:x:0:0::/root:/bin/sh\n").file("/etc/group", "root:x:0:\n");
    machine.file("/usr/bin/kubewright", "program").link("/proc/self/exe", "/usr/bin/kubewright");
    machine
}

/// A control-plane node with the files that `init` writes. None of its components responds.
pub fn control_plane() -> FakeHost {
    let mut testbed = Testbed::new(empty());
    testbed.called_as = CalledAs::Kubewright;
    let (_, host) = testbed.run(async |context| {
        for phase in ["certs", "kubeconfig", "etcd/local", "control-plane", "kubelet-start"] {
            init::run(context, &init_phase(phase)).await.unwrap();
        }
    });
    let mut machine = empty();
    for (path, file) in host.files() {
        let servers = [format!("{ADDRESS}:6443"), format!("{ADDRESS}:2379"), "127.0.0.1:2379".into()];
        let text = String::from_utf8(file.content).unwrap();
        let text = servers.iter().fold(text, |text, server| text.replace(server, &DEAD_SERVER));
        machine.file(path.to_str().unwrap(), text).owned(path.to_str().unwrap(), 0, 0, file.mode);
    }
    machine.file("/var/lib/etcd/member/wal/0.wal", "");
    machine
}

/// Lets a machine reach a cluster with one node, which knows only its configuration.
pub fn in_cluster(mut machine: FakeHost) -> FakeHost {
    let kubeconfig = cluster_kubeconfig();
    machine.file(ADMIN_KUBECONFIG, &kubeconfig).file(KUBELET_KUBECONFIG, &kubeconfig);
    machine
}

/// A request for a dry run of `join`, whose configuration is added to the machine.
pub fn join(machine: &mut FakeHost, fields: &str) -> JoinRequest {
    machine.file("/root/discovery.conf", cluster_kubeconfig());
    machine.file(
        CONFIG,
        format!(
            "apiVersion: kubeadm.k8s.io/v1beta4\nkind: JoinConfiguration\nnodeRegistration: {{name: new, criSocket: '{SOCKET}'}}\n\
             discovery: {{file: {{kubeConfigPath: /root/discovery.conf}}}}\n{fields}"
        ),
    );
    JoinRequest {
        config: Some(CONFIG.into()),
        join: Default::default(),
        node_name: None,
        cri_socket: None,
        ignore_preflight_errors: vec!["all".into()],
        dry_run: Some(true),
        patches: None,
        skip_phases: Vec::new(),
        phase: None,
        hardened: false,
        certificate_timers: true,
        runtimes: Runtimes::OfNoConsequence,
        cluster_source: ClusterSource::Flags,
    }
}

/// Starts a cluster. The kubeconfig has a CA, because each client would otherwise parse all CAs of the machine that runs the test.
fn cluster_kubeconfig() -> String {
    let admin = control_plane().read(ADMIN_KUBECONFIG.as_ref()).unwrap().unwrap();
    let admin = String::from_utf8(admin).unwrap();
    let authority = admin.lines().find(|line| line.contains("certificate-authority-data")).unwrap().trim();
    let kubeconfig = Api::start(answer).kubeconfig("token: abcdef.0123456789abcdef");
    kubeconfig.replace("{server:", &format!("{{{authority}, server:"))
}

fn answer(request: &str) -> (u16, Value) {
    let data = |key: &str, text: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": key}, "data": {key: text}});
    let node = json!({"metadata": {"name": "vm"}, "status": {"nodeInfo": {"kubeletVersion": "v1.37.0"}}});
    let api_server = json!({
        "metadata": {"labels": {"component": "kube-apiserver"}, "annotations": {API_SERVER_ENDPOINT: *DEAD_SERVER}},
        "spec": {"nodeName": "vm", "containers": [{"name": "kube-apiserver", "image": "kube-apiserver:v1.37.0"}]},
    });
    let path = request.trim_start_matches("GET ").split('?').next().unwrap();
    let found = match path.rsplit('/').next().unwrap() {
        "kubeadm-config" => data("ClusterConfiguration", CLUSTER),
        "kubelet-config" => {
            data("kubelet", "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n")
        }
        "cluster-info" | "ping" => json!({}),
        "version" => json!({"gitVersion": "v1.37.0"}),
        "vm" => node,
        "nodes" => json!({"items": [node]}),
        "pods" => json!({"items": [api_server]}),
        "deployments" | "daemonsets" => json!({"items": []}),
        _ => return status(404, "NotFound"),
    };
    (200, found)
}

pub fn init_phase(phase: &str) -> InitRequest {
    InitRequest {
        config: Some(CONFIG.into()),
        init: Default::default(),
        cluster: Default::default(),
        typed_flags: Vec::new(),
        allows_new_keys: false,
        node_name: None,
        ignore_preflight_errors: vec!["all".into()],
        dry_run: None,
        patches: None,
        upload_certs: false,
        show_tokens: true,
        show_certificate_key: true,
        kubeconfig: ADMIN_KUBECONFIG.into(),
        kubeconfig_directory: "/etc/kubernetes".into(),
        skip_phases: Vec::new(),
        phase: Some(phase.into()),
        runtimes: Runtimes::OfNoConsequence,
        hardened: false,
        shutdown_delay: None,
        certificate_timers: true,
        print_manifest: false,
        network: None,
    }
}

/// A request to reset a node whose cluster is out of reach.
pub fn reset(answers: &mut io::Empty) -> ResetRequest<'_> {
    ResetRequest {
        config: None,
        reset: Default::default(),
        force: Some(true),
        dry_run: None,
        allow_quorum_loss: false,
        cleanup_tmp_dir: None,
        certificates_directory: None,
        cri_socket: Some(SOCKET.into()),
        ignore_preflight_errors: Vec::new(),
        kubeconfig: "/nowhere/admin.conf".into(),
        skip_phases: Vec::new(),
        phase: None,
        only_recorded: false,
        runtimes: Runtimes::OfNoConsequence,
        answers,
    }
}
