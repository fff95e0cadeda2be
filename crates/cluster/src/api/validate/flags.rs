//! Validation of flags that are used together with a configuration file.

use std::collections::BTreeSet;

use crate::api::error::ConfigError;

/// Flags that may be combined with `--config`. So may all flags that start with `skip-`.
const ALLOWED: [&str; 16] = [
    "config",
    "ignore-preflight-errors",
    "dry-run",
    "kubeconfig",
    "node-name",
    "kubeconfig-dir",
    "upload-certs",
    "print-manifest",
    "allow-missing-template-keys",
    "output",
    "show-managed-fields",
    "print-join-command",
    "rootfs",
    "v",
    "log-file",
    "yes",
];
/// Flags that only `kubewright` has and that may be combined with `--config`.
const OURS: [&str; 14] = [
    "allow-new-keys",
    "network",
    "hardened",
    "certificate-timers",
    "drain",
    "join-file",
    "manifest-edits",
    "bundle",
    "packages",
    "digest",
    "delete-emptydir-data",
    "delete-unmanaged",
    "drain-timeout",
    "allow-quorum-loss",
];

/// Refuses flags whose values belong in the configuration file. `given` are the names of the flags on the command line.
pub fn validate_mixed_arguments(given: &[&str]) -> Result<(), ConfigError> {
    let is_allowed =
        |name: &str| ALLOWED.contains(&name) || OURS.contains(&name) || name.starts_with("skip-");
    let mixed: BTreeSet<&str> = given.iter().copied().filter(|name| !is_allowed(name)).collect();
    if mixed.is_empty() || !given.contains(&"config") {
        return Ok(());
    }
    Err(ConfigError::MixedArguments(mixed.into_iter().map(str::to_owned).collect()))
}

/// The names of the checks whose errors are ignored, in lower case. `all` cannot be combined with other names.
pub fn ignored_checks(flag: &[String], file: &[String]) -> Result<BTreeSet<String>, ConfigError> {
    let checks: BTreeSet<String> = file.iter().chain(flag).map(|check| check.to_lowercase()).collect();
    if checks.contains("all") && checks.len() > 1 {
        return Err(ConfigError::IgnoredChecks(checks.into_iter().collect::<Vec<_>>().join(",")));
    }
    Ok(checks)
}
