//! Reports the decision on a CSR.

use std::borrow::Cow;

use cluster::api::dns_name::is_valid_subdomain;
use kubeadm::context::event::Item;

use super::{CsrDecision, RequestState, ServingRequest};

/// Formats an untrusted name. An invalid one is quoted, because spaces or line breaks could pass for several columns or lines.
pub fn name_of_others(name: &str) -> Cow<'_, str> {
    if is_valid_subdomain(name) { name.into() } else { format!("{name:?}").into() }
}

pub(super) fn item(request: &ServingRequest) -> Item {
    let (name, node) = (name_of_others(&request.name), name_of_others(&request.node));
    let faults = request.faults.join("; ");
    let (outcome, text) = match (request.state, request.verdict) {
        (RequestState::Approved | RequestState::Issued, _) => ("approved", "approved".to_owned()),
        (RequestState::Refused, _) => ("refused", "refused".to_owned()),
        (RequestState::Pending, CsrDecision::Unconfirmed) if is_valid_subdomain(&name) => (
            "pending",
            format!(
                "not approved: {faults}; if the address is right, approve the request: kubewright certs kubelet-serving approve {name}"
            ),
        ),
        // No kubelet names its CSR like this, and the user should not be invited to paste such a name into a shell.
        (RequestState::Pending, CsrDecision::Unconfirmed) => (
            "pending",
            format!(
                "not approved: {faults}; find out who has sent this request: no kubelet gives it such a name"
            ),
        ),
        (RequestState::Pending, _) => ("pending", format!("not approved: {faults}")),
    };
    // Keep the message on one line, whatever the requester has written.
    let line = format!("{name} of node {node} {text}").replace('\n', "\\n").replace('\t', "\\t");
    Item::new("request", &request.name, outcome, line)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(name: &str, node: &str, fault: &str) -> ServingRequest {
        ServingRequest {
            name: name.into(),
            node: node.into(),
            names: Vec::new(),
            state: RequestState::Pending,
            verdict: CsrDecision::Unconfirmed,
            faults: vec![fault.into()],
        }
    }

    #[test]
    fn a_person_sees_who_asks_and_what_to_do() {
        let mut request = request("csr-1", "evil\ncsr-2     a", "10.0.0.6 is new");
        let told = item(&request);
        assert_eq!((told.name.as_str(), told.outcome), ("csr-1", "pending"));
        assert_eq!(
            told.message,
            "csr-1 of node \"evil\\ncsr-2     a\" not approved: 10.0.0.6 is new; if the address is right, approve the \
             request: kubewright certs kubelet-serving approve csr-1"
        );
        request.state = RequestState::Approved;
        assert_eq!(item(&request).message, "csr-1 of node \"evil\\ncsr-2     a\" approved");
    }

    #[test]
    fn nobody_is_invited_to_run_what_a_node_has_written() {
        let message = item(&request("a;echo hi\tb", "a", "")).message;
        assert!(!message.contains("kubewright"), "{message}");
    }
}
