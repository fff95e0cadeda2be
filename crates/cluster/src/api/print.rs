//! `config print`: the default configurations.
//!
//! Corresponds to upstream `cmd/kubeadm/app/cmd/config.go`.

use thiserror::Error;

use super::component::{Component, kube_proxy, kubelet};
use super::error::ConfigError;
use super::load::{InitDraft, JoinDraft, ResetDraft, UpgradeDraft};
use super::published::{PLACEHOLDER_TOKEN, PublishedSecrets};
use super::render::SEPARATOR;
use super::resolve::{CriSockets, Resolution, ResolveFacts};
use super::sensitive::Sensitive;
use super::system::System;
use super::v1beta4::types::{
    ApiEndpoint, BootstrapToken, BootstrapTokenDiscovery, Discovery, NodeRegistration,
};
use super::v1beta4::{
    ClusterConfiguration, InitConfiguration, JoinConfiguration, ResetConfiguration, UpgradeConfiguration,
};
use crate::release::Release;

/// `--component-configs` names an unknown kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("--component-configs needs to contain some of [KubeProxyConfiguration KubeletConfiguration]")]
pub struct UnknownComponent;

/// The component whose configuration has that kind.
pub fn find_component(kind: &str) -> Result<&'static Component, UnknownComponent> {
    let components = [&kubelet::COMPONENT, &kube_proxy::COMPONENT];
    components.into_iter().find(|component| component.kind.name() == kind).ok_or(UnknownComponent)
}

/// The default configuration of `init`, followed by the default configuration of each of `components`.
pub fn init_defaults(
    release: &'static Release,
    components: &[&Component],
    system: System,
    published: PublishedSecrets,
) -> String {
    let mut draft = InitDraft::new(
        release,
        InitConfiguration {
            bootstrap_tokens: vec![BootstrapToken {
                token: PLACEHOLDER_TOKEN.parse().ok().filter(|_| published == PublishedSecrets::Used),
                ..BootstrapToken::default()
            }],
            local_api_endpoint: ApiEndpoint { advertise_address: "1.2.3.4".into(), bind_port: 0 },
            node_registration: NodeRegistration {
                name: "node".into(),
                cri_socket: system.cri_socket().into(),
                ..NodeRegistration::default()
            },
            ..InitConfiguration::default()
        },
        ClusterConfiguration {
            kubernetes_version: release.version.minor_release(0).to_string(),
            ..ClusterConfiguration::default()
        },
    );
    draft.default_components(&mut Resolution::new(&mut Vec::new()));
    let mut documents = vec![draft.render().replace("  token: null\n", "")];
    for component in components {
        documents.push(component.render(&draft.components.of_mut(component.kind).document));
    }
    documents.join(SEPARATOR)
}

/// The default configuration of `join`, for a host of that name.
pub fn join_defaults(
    host_name: &str,
    system: System,
    published: PublishedSecrets,
) -> Result<String, ConfigError> {
    let draft = JoinDraft::new(JoinConfiguration {
        discovery: Discovery {
            bootstrap_token: Some(BootstrapTokenDiscovery {
                token: Sensitive(PLACEHOLDER_TOKEN.into()),
                api_server_endpoint: "kube-apiserver:6443".into(),
                // Validation requires this when there are no CA hashes. It is not a recommendation.
                unsafe_skip_ca_verification: true,
                ..BootstrapTokenDiscovery::default()
            }),
            ..Discovery::default()
        },
        ..JoinConfiguration::default()
    });
    let mut draft = draft.complete(&facts(host_name, system), &mut Vec::new())?.draft().clone();
    if published == PublishedSecrets::LeftOut {
        // Only the cluster knows these values, so the file is not valid until the user has filled them in.
        let discovery = &mut draft.join.discovery;
        discovery.tls_bootstrap_token = Sensitive::default();
        if let Some(by_token) = &mut discovery.bootstrap_token {
            by_token.token = Sensitive("TOKEN".into());
            by_token.ca_cert_hashes = vec!["sha256:HASH".into()];
            by_token.unsafe_skip_ca_verification = false;
        }
    }
    Ok(draft.render())
}

/// The default configuration of `reset`.
pub fn reset_defaults(system: System) -> Result<String, ConfigError> {
    let draft = ResetDraft::new(ResetConfiguration::default());
    Ok(draft.complete(&facts("", system), &mut Vec::new())?.draft().render())
}

/// The default configuration of `upgrade`.
pub fn upgrade_defaults() -> Result<String, ConfigError> {
    Ok(UpgradeDraft::new(UpgradeConfiguration::default()).complete()?.draft().render())
}

/// Facts that contain only the host name and the system. Printed defaults depend on nothing else of the host.
fn facts(host_name: &str, system: System) -> ResolveFacts {
    ResolveFacts {
        system,
        host_name: host_name.to_owned(),
        network: None,
        cri_sockets: CriSockets::NotLookedFor,
        new_tokens: Vec::new(),
        kubernetes_version: None,
        discovery_file_exists: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn safe_defaults_have_no_token_and_check_the_ca() {
        let init = init_defaults(Release::newest(), &[], System::Linux, PublishedSecrets::LeftOut);
        assert!(init.contains("  ttl: 24h") && !init.contains("token:"), "{init}");
        let join = join_defaults("node", System::Linux, PublishedSecrets::LeftOut).unwrap();
        assert!(join.contains("- sha256:HASH\n    token: TOKEN\n"), "{join}");
        assert!(!join.contains(PLACEHOLDER_TOKEN) && !join.contains("unsafeSkip"), "{join}");
    }

    #[test]
    fn components_are_named_by_the_kind_of_their_configuration() {
        assert_eq!(find_component("KubeletConfiguration").unwrap().group, "kubelet.config.k8s.io");
        assert_eq!(
            find_component("kubelet").unwrap_err().to_string(),
            "--component-configs needs to contain some of [KubeProxyConfiguration KubeletConfiguration]"
        );
    }
}
