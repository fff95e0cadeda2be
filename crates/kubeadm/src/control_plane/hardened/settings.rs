//! The hardened settings, as data. `tests/guests/cis` says which requirement each one meets.

use serde_json::{Value, json};

use crate::situation::names::AUDIT_POLICY;

/// Suites with forward secrecy and authenticated encryption. Those of TLS 1.3 are always allowed.
const SUITES: &str = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,\
    TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,\
    TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256";

/// Arguments of the API server.
pub const API_SERVER: &[(&str, &str)] = &[
    ("audit-log-maxage", "30"),
    ("audit-log-maxbackup", "10"),
    ("audit-log-maxsize", "100"),
    ("audit-log-path", "/var/log/kubernetes/audit/audit.log"),
    ("audit-policy-file", AUDIT_POLICY),
    ("enable-admission-plugins", "NodeRestriction,DenyServiceExternalIPs"),
    ("profiling", "false"),
    ("request-timeout", "300s"),
    ("service-account-extend-token-expiration", "false"),
    ("tls-cipher-suites", SUITES),
    ("tls-min-version", "VersionTLS12"),
];

/// Arguments of the controller manager.
pub const CONTROLLER_MANAGER: &[(&str, &str)] = &[
    ("profiling", "false"),
    ("terminated-pod-gc-threshold", "1000"),
    ("tls-cipher-suites", SUITES),
    ("tls-min-version", "VersionTLS12"),
];

/// Arguments of the scheduler.
pub const SCHEDULER: &[(&str, &str)] =
    &[("profiling", "false"), ("tls-cipher-suites", SUITES), ("tls-min-version", "VersionTLS12")];

/// Fields of the kubelet's configuration.
pub fn kubelet() -> [(&'static str, Value); 6] {
    [
        ("eventRecordQPS", json!(50)),
        ("podPidsLimit", json!(4096)),
        ("seccompDefault", json!(true)),
        // The cluster CA signs the kubelet's serving certificate, so that the API server can verify it.
        ("serverTLSBootstrap", json!(true)),
        ("streamingConnectionIdleTimeout", json!("5m0s")),
        ("tlsCipherSuites", json!(SUITES.split(',').collect::<Vec<_>>())),
    ]
}
