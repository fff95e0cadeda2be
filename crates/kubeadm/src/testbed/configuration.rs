//! Configurations of a node `node-1`.

use cluster::api::internal::InitConfiguration;
use cluster::api::{
    CriSockets, Documents, Experimental, InitDraft, Policy, ResolveFacts, Strictness, System,
};
use cluster::release::Release;
use host::facts::NetworkFacts;

/// A minimal configuration for `init`.
pub const INIT: &str = "
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.1.2.3}
nodeRegistration: {name: node-1}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.37.0
";

/// The decoding policy of kubeadm.
pub fn policy() -> Policy {
    Policy::new(Strictness::Warn, Experimental::Refused, Release::newest())
}

/// What a host adds to a configuration.
pub fn facts() -> ResolveFacts {
    ResolveFacts {
        system: System::Linux,
        host_name: "node-1".into(),
        network: Some(NetworkFacts { routes: Some(Vec::new()), ..NetworkFacts::default() }),
        cri_sockets: CriSockets::NotLookedFor,
        new_tokens: vec!["abcdef.0123456789abcdef".parse().unwrap()],
        kubernetes_version: None,
        discovery_file_exists: false,
    }
}

/// The complete configuration of `init`, from YAML.
pub fn init(yaml: &str) -> InitConfiguration {
    let documents = Documents::parse("init.yaml", yaml).unwrap();
    let draft = InitDraft::load(&documents, policy(), &mut Vec::new()).unwrap();
    draft.complete(&facts(), &mut Vec::new()).unwrap().into_internal().unwrap()
}
