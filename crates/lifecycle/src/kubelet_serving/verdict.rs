//! Decides whether a kubelet may have the certificate that it requests. Does no I/O.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster::artifacts::kubeconfig_files::{NODE_USER_PREFIX, NODES_GROUP};
use pki::CertificateRequest;
use serde_json::Value;

use super::nodes::{Nodes, Objection};
use super::{CsrDecision, RequestState, ServingRequest};

/// The signer of the kubelets' serving certificates.
pub(super) const SIGNER: &str = "kubernetes.io/kubelet-serving";
/// The usages that a serving certificate may have.
const USAGES: [&str; 3] = ["digital signature", "key encipherment", "server auth"];

/// Reads a CertificateSigningRequest, and compares it with the nodes of the cluster.
pub(super) fn request(object: &Value, nodes: &Nodes) -> ServingRequest {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let user = text("/spec/username");
    let node = user.strip_prefix(NODE_USER_PREFIX).unwrap_or_default();
    let pem = STANDARD.decode(text("/spec/request")).unwrap_or_default();
    let request = CertificateRequest::from_pem(&pem).ok().filter(|request| is_canonical(&pem, request));
    let names = request.as_ref().map(names_of).unwrap_or_default();
    let mut faults = Vec::new();
    match &request {
        None => faults.push("it cannot be read".to_owned()),
        Some(request) => {
            let identity = request.identity();
            if node.is_empty() || identity.common_name != user || identity.organizations != [NODES_GROUP] {
                faults.push(format!("{user} asks for a certificate for {}", request.subject()));
            }
        }
    }
    let usages = object.pointer("/spec/usages").and_then(Value::as_array).into_iter().flatten();
    let surplus = usages.filter_map(Value::as_str).filter(|usage| !USAGES.contains(usage));
    faults.extend(surplus.map(|usage| format!("it asks for the usage {usage}")));
    if !nodes.contains(node) {
        faults.push(format!("there is no node {node:?}"));
    }
    let mut unconfirmed = Vec::new();
    for objection in names.iter().filter_map(|name| nodes.objection(node, name)) {
        match objection {
            Objection::Forbidden { reason, .. } => faults.push(reason),
            Objection::Unconfirmed(reason) => unconfirmed.push(reason),
        }
    }
    let verdict = match (faults.is_empty(), unconfirmed.is_empty()) {
        (true, true) => CsrDecision::Fit,
        (true, false) => CsrDecision::Unconfirmed,
        (false, _) => CsrDecision::Unfit,
    };
    faults.extend(unconfirmed);
    ServingRequest {
        name: text("/metadata/name").into(),
        node: node.into(),
        names,
        state: state(object),
        verdict,
        faults,
    }
}

/// Whether the text is exactly one CSR, encoded as kubelets encode it. In any other text, the signer might find a different CSR
/// than the one that is judged here.
fn is_canonical(pem: &[u8], request: &CertificateRequest) -> bool {
    pem.trim_ascii() == request.to_pem().trim_ascii().as_bytes()
}

fn names_of(request: &CertificateRequest) -> Vec<String> {
    let identity = request.identity();
    let addresses = identity.ip_addresses.iter().map(ToString::to_string);
    identity.dns_names.iter().cloned().chain(addresses).collect()
}

fn state(object: &Value) -> RequestState {
    let conditions = object.pointer("/status/conditions").and_then(Value::as_array);
    let has = |kind: &str| conditions.into_iter().flatten().any(|condition| condition["type"] == kind);
    if has("Denied") || has("Failed") {
        RequestState::Refused
    } else if object.pointer("/status/certificate").is_some() {
        RequestState::Issued
    } else if has("Approved") {
        RequestState::Approved
    } else {
        RequestState::Pending
    }
}

#[cfg(test)]
mod tests {
    use pki::{Identity, KeyAlgorithm, PrivateKey};
    use serde_json::json;

    use super::super::nodes::tests::node;
    use super::super::notes::Notes;
    use super::super::reserved::tests::reserved;
    use super::*;

    fn pem(identity: &Identity) -> String {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        CertificateRequest::new(&key, identity).unwrap().to_pem()
    }

    fn ask(user: &str, identity: Identity, usages: &[&str]) -> ServingRequest {
        ask_by(user, &pem(&identity), usages)
    }

    fn ask_by(user: &str, pem: &str, usages: &[&str]) -> ServingRequest {
        let object = json!({
            "metadata": {"name": "csr-1"},
            "spec": {"username": user, "request": STANDARD.encode(pem), "usages": usages},
        });
        request(&object, &Nodes::observe(&[node("a", &["10.0.0.5", "a"])], Notes::new(), reserved()))
    }

    fn identity() -> Identity {
        Identity {
            common_name: "system:node:a".into(),
            organizations: vec!["system:nodes".into()],
            dns_names: vec!["a".into()],
            ip_addresses: vec![[10, 0, 0, 5].into()],
        }
    }

    #[test]
    fn a_node_may_have_its_own_names() {
        let request = ask("system:node:a", identity(), &USAGES);
        assert_eq!((request.node.as_str(), request.state), ("a", RequestState::Pending));
        assert_eq!(request.names, ["a", "10.0.0.5"]);
        assert_eq!((request.verdict, request.faults), (CsrDecision::Fit, Vec::new()));
    }

    #[test]
    fn forged_requests_are_told_apart() {
        let check = |user: &str, identity: Identity, usages: &[&str], expected: &str| {
            let found = ask(user, identity, usages);
            assert_eq!(
                (found.verdict, found.faults),
                (CsrDecision::Unfit, vec![expected.to_owned()]),
                "{user}"
            );
        };
        let api_server = Identity { dns_names: vec!["kubernetes".into()], ..identity() };
        check("system:node:a", api_server, &USAGES, "kubernetes belongs to the API servers");
        check(
            "system:node:a",
            identity(),
            &["server auth", "client auth"],
            "it asks for the usage client auth",
        );
        let other_node = Identity { common_name: "system:node:b".into(), ..identity() };
        check(
            "system:node:a",
            other_node,
            &USAGES,
            "system:node:a asks for a certificate for CN=system:node:b,O=system:nodes",
        );
        check(
            "system:node:gone",
            Identity { common_name: "system:node:gone".into(), ..identity() },
            &USAGES,
            "there is no node \"gone\"",
        );
    }

    /// Go's decoder takes every line with a colon after BEGIN for a header, even one that looks like an END line.
    #[test]
    fn what_the_signer_could_read_otherwise_is_unfit() {
        let fit = pem(&identity());
        let other = pem(&Identity { dns_names: vec!["kubernetes".into()], ..identity() });
        let (begin, rest) = other.split_once('\n').unwrap();
        let check = |text: &str, expected: CsrDecision| {
            assert_eq!(ask_by("system:node:a", text, &USAGES).verdict, expected, "{text}");
        };
        check(&format!("\n{fit}\n"), CsrDecision::Fit);
        check(&format!("{begin}\n-----END a: b\n{rest}{fit}"), CsrDecision::Unfit);
        check(&format!("{fit}{other}"), CsrDecision::Unfit);
        check(&format!("a comment\n{fit}"), CsrDecision::Unfit);
    }

    #[test]
    fn another_address_waits_for_a_person() {
        let found = ask(
            "system:node:a",
            Identity { ip_addresses: vec![[10, 0, 0, 6].into()], ..identity() },
            &USAGES,
        );
        let reason = "10.0.0.6 is new: until now the node had a, 10.0.0.5".to_owned();
        assert_eq!((found.verdict, found.faults), (CsrDecision::Unconfirmed, vec![reason]));
    }

    #[test]
    fn the_state_follows_from_conditions_and_certificate() {
        let check = |status: Value, expected: RequestState| {
            assert_eq!(state(&json!({"status": status})), expected);
        };
        check(json!({}), RequestState::Pending);
        check(json!({"conditions": [{"type": "Approved"}]}), RequestState::Approved);
        check(json!({"conditions": [{"type": "Approved"}], "certificate": "YQ=="}), RequestState::Issued);
        check(json!({"conditions": [{"type": "Denied"}]}), RequestState::Refused);
    }
}
