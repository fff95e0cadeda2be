//! Validation of `JoinConfiguration`.

use super::node::{validate_endpoint, validate_registration};
use super::text::validate_certificate_key;
use super::token::validate_token;
use crate::api::System;
use crate::api::endpoint::{explain_host_port, split_host_port};
use crate::api::finding::{Field, Finding, Kind};
use crate::api::login::without_login;
use crate::api::url::Url;
use crate::api::v1beta4::JoinConfiguration;
use crate::api::v1beta4::types::{BootstrapTokenDiscovery, Discovery};

const NOWHERE: &str = "join needs the address of the cluster and a token; on a control-plane node, `kubewright token create \
                       --print-join-command` prints the whole command";

/// Whether the discovery file exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::api) enum DiscoveryFile {
    Present,
    Absent,
}

pub(super) fn validate(join: &JoinConfiguration, system: System, file: DiscoveryFile) -> Vec<Finding> {
    let root = Field::root(Kind::Join);
    let mut findings = validate_discovery(&join.discovery, system, file, &root.child("discovery"));
    findings.extend(validate_registration(&join.node_registration, system, &root.child("nodeRegistration")));
    if let Some(control_plane) = &join.control_plane {
        let field = root.child("controlPlane");
        findings
            .extend(validate_endpoint(&control_plane.local_api_endpoint, &field.child("localAPIEndpoint")));
        findings
            .extend(validate_certificate_key(&control_plane.certificate_key, &field.child("certificateKey")));
    }
    if !system.is_absolute(&join.ca_cert_path) || !join.ca_cert_path.ends_with(".crt") {
        let detail = "the ca certificate path must be an absolute path";
        findings.push(root.child("caCertPath").invalid(&join.ca_cert_path, detail));
    }
    findings
}

fn validate_discovery(
    discovery: &Discovery,
    system: System,
    file: DiscoveryFile,
    field: &Field,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    match (&discovery.bootstrap_token, &discovery.file) {
        (None, None) => {
            let finding = field.invalid("", "bootstrapToken or file must be set");
            findings.push(finding.plainly(Some(NOWHERE.into())));
        }
        (Some(_), Some(_)) => findings.push(field.invalid("", "bootstrapToken and file cannot both be set")),
        _ => {}
    }
    let tls_token = || validate_token(&discovery.tls_bootstrap_token, &field.child("tlsBootstrapToken"));
    if let Some(bootstrap) = &discovery.bootstrap_token {
        findings.extend(validate_bootstrap_token(bootstrap, &field.child("bootstrapToken")));
        findings.extend(tls_token());
    }
    if let Some(kubeconfig) = &discovery.file {
        let field = field.child("file").child("kubeConfigPath");
        findings.extend(validate_kubeconfig(&kubeconfig.kube_config_path, system, file, &field));
        if !discovery.tls_bootstrap_token.is_empty() {
            findings.extend(tls_token());
        }
    }
    findings
}

fn validate_bootstrap_token(discovery: &BootstrapTokenDiscovery, field: &Field) -> Vec<Finding> {
    let mut findings = Vec::new();
    let endpoint = &discovery.api_server_endpoint;
    if endpoint.is_empty() {
        findings.push(field.required("APIServerEndpoint is not set"));
    }
    if discovery.ca_cert_hashes.is_empty() && !discovery.unsafe_skip_ca_verification {
        findings.push(field.child("caCertHashes").invalid(
            "",
            "using token-based discovery without caCertHashes can be unsafe. Set unsafeSkipCAVerification as true in \
             your kubeadm config file or pass --discovery-token-unsafe-skip-ca-verification flag to continue",
        ));
    }
    findings.extend(validate_token(&discovery.token, &field.child("token")));
    if let Err(error) = split_host_port(endpoint) {
        let plain = explain_host_port(endpoint);
        findings.push(field.child("apiServerEndpoint").invalid(endpoint, error).plainly(plain));
    }
    findings
}

/// Accepts an existing file or an https URL.
fn validate_kubeconfig(path: &str, system: System, file: DiscoveryFile, field: &Field) -> Option<Finding> {
    let shown = without_login(path);
    let neither = || Some(field.invalid(shown.as_str(), "not a valid HTTPS URL or a file on disk"));
    // A drive is no scheme.
    if system == System::Windows && system.is_absolute(path) {
        return neither().filter(|_| file == DiscoveryFile::Absent);
    }
    match Url::parse(path) {
        Err(_) => neither(),
        Ok(url) if url.scheme.is_empty() && file == DiscoveryFile::Absent => neither(),
        Ok(url) if url.scheme.is_empty() || url.scheme == "https" => None,
        Ok(_) => Some(field.invalid(shown.as_str(), "if a URL is used, the scheme must be https")),
    }
}
