//! Tests of the rule for the shutdown delay.

use cluster::artifacts::static_pod::Component;
use kubeadm::observed::manifest::Manifest;

use super::*;

fn is_noted(control_planes: usize, argument: &str) -> bool {
    let mut case = healthy();
    case.status.cluster.as_mut().unwrap().nodes[..control_planes]
        .iter_mut()
        .for_each(|it| it.is_control_plane = true);
    let pod = json!({ "spec": { "containers": [{ "name": "kube-apiserver", "command": ["kube-apiserver", argument] }] } });
    case.components = vec![ComponentView {
        component: Component::KubeApiServer,
        manifest: Manifest::parse(&pod.to_string(), Component::KubeApiServer),
        complaint: None,
        container: None,
        earlier_lifetime: None,
        last_words: None,
    }];
    faults(case).iter().any(|it| it.code.0 == "doctor.shutdown-delay" && !it.is_error())
}

#[test]
fn only_one_of_several_api_servers_needs_a_delay() {
    assert!(is_noted(2, "--v=1") && !is_noted(1, "--v=1"));
    let with = |delay| is_noted(2, &format!("--shutdown-delay-duration={delay}"));
    assert_eq!(["0s", "1s", "3s", "1m"].map(with), [false, true, false, false]);
}
