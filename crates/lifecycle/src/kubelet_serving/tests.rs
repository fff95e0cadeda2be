//! Tests of approval against an in-memory API server.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::artifacts::layout::KUBELET_CONFIG;
use host::{Diagnostic, Explain};
use kubeadm::testbed::Testbed;
use kubeadm::testbed::api::{Api, status};
use kubeadm::testbed::fake_host::FakeHost;
use pki::{CertificateRequest, Identity, KeyAlgorithm, PrivateKey};
use serde_json::{Value, json};

use super::nodes::tests::node;
use super::*;

const CLUSTER: &str =
    "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\nkubernetesVersion: v1.37.0\n";
/// The name of a CSR whose approval the API server rejects.
const REFUSED: &str = "refused; echo hi";
const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";

/// What a cluster holds.
#[derive(Default)]
struct State {
    nodes: Vec<Value>,
    requests: Vec<Value>,
    /// `None` if the ConfigMap does not exist.
    notes: Option<Value>,
    /// How many approvals fail with a conflict, because another approver was faster.
    conflicts: usize,
}

impl State {
    fn answer(&mut self, request: &str, body: &Value) -> (u16, Value) {
        let (method, path) = request.split_once(' ').unwrap();
        let items = |items: &Value| (200, json!({ "items": items }));
        let data = |name: &str, text: &str| (200, json!({ "data": { name: text } }));
        match (method, path) {
            ("GET", REQUESTS) => items(&json!(self.requests)),
            ("GET", "/api/v1/nodes") => items(&json!(self.nodes)),
            ("GET", "configmaps/kubeadm-config") => data("ClusterConfiguration", CLUSTER),
            ("GET", "configmaps/kubelet-config") => data("kubelet", ""),
            ("GET", "/api/v1/namespaces/default/endpoints/kubernetes") => {
                (200, json!({ "subsets": [{ "addresses": [{ "ip": "10.0.0.1" }] }] }))
            }
            ("GET", "configmaps/kubewright-node-addresses") => match &self.notes {
                Some(notes) => (200, json!({ "data": notes })),
                None => status(404, "NotFound"),
            },
            ("POST", "configmaps") => {
                self.notes = Some(json!({}));
                (201, body.clone())
            }
            ("PATCH", "configmaps/kubewright-node-addresses") => match &mut self.notes {
                Some(notes) => {
                    for (name, note) in body["data"].as_object().unwrap() {
                        notes[name] = note.clone();
                    }
                    (200, json!({}))
                }
                None => status(404, "NotFound"),
            },
            ("GET", path) if path.starts_with(REQUESTS) => {
                (200, self.request(path.rsplit_once('/').unwrap().1).clone())
            }
            ("PUT", path) if path.ends_with("/approval") => {
                let name = body["metadata"]["name"].as_str().unwrap();
                // Any name must be a single path segment.
                assert_eq!(path.matches('/').count(), REQUESTS.matches('/').count() + 2, "{path}");
                if name == REFUSED {
                    return status(422, "Invalid");
                }
                self.request(name)["status"] = body["status"].clone();
                match self.conflicts {
                    0 => (200, body.clone()),
                    _ => {
                        self.conflicts -= 1;
                        status(409, "Conflict")
                    }
                }
            }
            _ => status(404, "NotFound"),
        }
    }

    fn request(&mut self, name: &str) -> &mut Value {
        self.requests.iter_mut().find(|request| request["metadata"]["name"] == name).unwrap()
    }

    fn ask(&mut self, name: &str, node: &str, address: [u8; 4]) {
        let user = format!("system:node:{node}");
        let identity = Identity {
            common_name: user.clone(),
            organizations: vec!["system:nodes".into()],
            dns_names: vec![node.into()],
            ip_addresses: vec![address.into()],
        };
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let pem = CertificateRequest::new(&key, &identity).unwrap().to_pem();
        self.requests.push(json!({
            "apiVersion": "certificates.k8s.io/v1",
            "kind": "CertificateSigningRequest",
            "metadata": { "name": name },
            "spec": { "username": user, "signerName": SIGNER, "request": STANDARD.encode(pem) },
        }));
    }
}

struct Cluster {
    state: Arc<Mutex<State>>,
    testbed: Testbed,
}

impl Cluster {
    fn new(state: State) -> Self {
        let state = Arc::new(Mutex::new(state));
        let shared = Arc::clone(&state);
        let api = Api::reading(move |request, body| shared.lock().unwrap().answer(request, body));
        let mut machine = FakeHost::ready();
        machine.file("/k.conf", api.kubeconfig(""));
        Self { state, testbed: Testbed::new(machine) }
    }

    fn approve(&self, wanted: &CsrSelection) -> Result<Vec<(String, RequestState)>, String> {
        let approve = async |context: Context<'_>| approve(context, Path::new("/k.conf"), wanted).await;
        let decided = self.testbed.run(approve).0.map_err(|e| Diagnostic::of(&e).one_line())?;
        Ok(decided.into_iter().map(|request| (request.name, request.state)).collect())
    }
}

fn named(name: &str) -> CsrSelection {
    CsrSelection::Named(vec![name.into()])
}

#[test]
fn a_node_that_changes_its_addresses_waits_for_a_person() {
    let mut state = State { nodes: vec![node("a", &["10.0.0.5", "a"])], ..State::default() };
    state.ask("first", "a", [10, 0, 0, 5]);
    let cluster = Cluster::new(state);
    let approved = |name: &str| Ok(vec![(name.to_owned(), RequestState::Approved)]);
    assert_eq!(cluster.approve(&CsrSelection::Pending), approved("first"));
    {
        let mut state = cluster.state.lock().unwrap();
        assert_eq!(state.notes, Some(json!({ "a": "a 10.0.0.5" })));
        state.nodes = vec![node("a", &["10.0.0.6", "a"])];
        state.ask("second", "a", [10, 0, 0, 6]);
    }
    let waits = Ok(vec![("second".to_owned(), RequestState::Pending)]);
    assert_eq!(cluster.approve(&CsrSelection::Pending), waits);
    assert_eq!(cluster.approve(&named("second")), approved("second"));
    assert_eq!(cluster.state.lock().unwrap().notes, Some(json!({ "a": "a 10.0.0.6" })));
}

#[test]
fn all_that_is_named_of_a_node_is_confirmed() {
    let notes = Some(json!({ "a": "a 10.0.0.5" }));
    let mut state = State { nodes: vec![node("a", &["10.0.0.5"])], notes, ..State::default() };
    for (name, last) in [("first", 5), ("second", 6), ("third", 7)] {
        state.ask(name, "a", [10, 0, 0, last]);
    }
    let cluster = Cluster::new(state);
    let names = ["first", "second", "third"].map(str::to_owned);
    let approved = names.clone().map(|name| (name, RequestState::Approved));
    assert_eq!(cluster.approve(&CsrSelection::Named(names.into())), Ok(approved.into()));
    let notes = cluster.state.lock().unwrap().notes.clone();
    assert_eq!(notes, Some(json!({ "a": "a 10.0.0.5 10.0.0.6 10.0.0.7" })));
}

#[test]
fn nobody_confirms_that_a_node_is_an_api_server() {
    let mut state = State { nodes: vec![node("a", &["10.0.0.1", "a"])], ..State::default() };
    state.ask("evil", "a", [10, 0, 0, 1]);
    let cluster = Cluster::new(state);
    assert_eq!(cluster.approve(&CsrSelection::Pending), Ok(vec![("evil".to_owned(), RequestState::Pending)]));
    let refused = cluster.approve(&named("evil"));
    let reason = "the certificate signing request \"evil\" asks for something that its node may not have: 10.0.0.1 belongs to the API servers";
    assert_eq!(refused, Err(reason.to_owned()));
    assert_eq!(cluster.state.lock().unwrap().notes, None);
}

#[test]
fn whoever_keeps_an_address_from_a_new_node_is_named_with_the_way_out() {
    let nodes = vec![node("evil", &["10.0.0.9"]), node("new", &["10.0.0.20"])];
    let notes = Some(json!({ "evil": "evil 10.0.0.9 10.0.0.20" }));
    let mut state = State { nodes, notes, ..State::default() };
    state.ask("csr-1", "new", [10, 0, 0, 20]);
    let cluster = Cluster::new(state);
    let approve = async |context: Context<'_>| {
        approve(context, Path::new("/k.conf"), &named("csr-1")).await.unwrap_err()
    };
    let help = cluster.testbed.run(approve).0.help().unwrap();
    assert!(
        help.contains("if it is not node evil") && help.ends_with(": kubewright node remove evil"),
        "{help}"
    );
}

#[test]
fn all_are_approved_although_others_approve_as_well() {
    let mut state = State { nodes: vec![node("a", &["10.0.0.5", "a"])], conflicts: 1, ..State::default() };
    state.ask("first", "a", [10, 0, 0, 5]);
    state.ask("second", "a", [10, 0, 0, 5]);
    let cluster = Cluster::new(state);
    let approved = ["first", "second"].map(|name| (name.to_owned(), RequestState::Approved));
    assert_eq!(cluster.approve(&CsrSelection::Pending), Ok(approved.into()));
}

#[test]
fn an_odd_request_keeps_no_other_waiting() {
    let mut state = State { nodes: vec![node("a", &["10.0.0.5", "a"])], ..State::default() };
    for name in ["a b?c#d", REFUSED, "csr-1"] {
        state.ask(name, "a", [10, 0, 0, 5]);
    }
    let cluster = Cluster::new(state);
    let refused = cluster.approve(&CsrSelection::Pending).unwrap_err();
    assert!(
        refused.starts_with("the API server refused to approve the certificate signing requests \"refused;")
    );
    let state = cluster.state.lock().unwrap();
    let approved = |request: &&Value| request["status"]["conditions"][0]["type"] == "Approved";
    let approved: Vec<&Value> =
        state.requests.iter().filter(approved).map(|it| &it["metadata"]["name"]).collect();
    assert_eq!(approved, ["a b?c#d", "csr-1"]);
}

#[test]
fn a_certificate_of_ones_own_is_found_before_anything_changes() {
    let api = Api::start(|_| status(404, "NotFound"));
    let mut machine = FakeHost::ready();
    machine
        .file("/k.conf", api.kubeconfig(""))
        .file(KUBELET_CONFIG, "kind: KubeletConfiguration\ntlsCertFile: /a.crt\n");
    let request = SwitchRequest {
        is_signed: true,
        kubeconfig: "/k.conf".into(),
        hosts: Vec::new(),
        limit: Duration::ZERO,
    };
    let testbed = Testbed::new(machine);
    let (enabled, _) = testbed.run(async |context| switch(context, &request).await);
    assert!(matches!(enabled, Err(ServingError::OwnCertificate { .. })), "{enabled:?}");
    assert_eq!(api.requests(), Vec::<String>::new());
}
