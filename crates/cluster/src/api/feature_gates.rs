//! The feature gates of kubeadm itself.
//!
//! Corresponds to upstream `cmd/kubeadm/app/features`.

use std::collections::BTreeMap;

use thiserror::Error;

use super::warning::{Warning, WarningCode};
use crate::release::Release;

/// A feature gate of a release.
#[derive(Debug, PartialEq, Eq)]
pub struct FeatureGate {
    pub name: &'static str,
    pub stage: Stage,
    /// The value if the gate is not set.
    pub default: bool,
}

/// The maturity of a feature. The default of a gate is not derived from its stage: see `FeatureGate::default`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Experimental.
    Alpha,
    /// Well tested, but can still be switched off.
    Beta,
    /// Generally available.
    Stable,
    /// About to be removed.
    Deprecated,
}

impl FeatureGate {
    /// Reads a row of name, default and stage.
    pub(crate) fn parse(row: &'static str) -> Option<Self> {
        let [name, default, stage] = row.split(' ').collect::<Vec<_>>()[..] else { return None };
        let stage = match stage {
            "alpha" => Stage::Alpha,
            "beta" => Stage::Beta,
            "stable" => Stage::Stable,
            "deprecated" => Stage::Deprecated,
            _ => return None,
        };
        Some(Self { name, stage, default: default.parse().ok()? })
    }
}

/// Runs the control plane as unprivileged users.
pub const ROOTLESS_CONTROL_PLANE: &str = "RootlessControlPlane";
/// If set, overrides `encryptionAlgorithm`: `true` selects ECDSA-P256 keys, and `false` RSA-2048 keys.
pub const PUBLIC_KEYS_ECDSA: &str = "PublicKeysECDSA";
/// Stores a node's CRI socket in a local file instead of an annotation.
pub const NODE_LOCAL_CRI_SOCKET: &str = "NodeLocalCRISocket";
/// The kubelet of a control-plane node talks to the API server of that node.
pub const CONTROL_PLANE_KUBELET_LOCAL_MODE: &str = "ControlPlaneKubeletLocalMode";

/// A `--feature-gates` value that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum FeatureGateError {
    /// No `=`.
    #[error("missing bool value for feature-gate key:{0}")]
    MissingValue(String),
    /// No such gate.
    #[error("unrecognized feature-gate key: {0}")]
    Unknown(String),
    /// Neither true nor false.
    #[error("invalid value {value} for feature-gate key: {key}, use true|false instead")]
    NotBoolean { key: String, value: String },
}

/// Gates that were removed long ago, each with the command that replaces it.
const RETIRED: [(&str, &str); 2] = [
    ("SelfHosting", "kubewright alpha selfhosting pivot"),
    ("StoreCertsInSecrets", "kubewright alpha selfhosting pivot --store-certs-in-secrets"),
];

impl FeatureGateError {
    /// The command that replaces an unknown gate, if it is a retired one.
    pub fn successor(&self) -> Option<&'static str> {
        let Self::Unknown(name) = self else { return None };
        RETIRED.iter().find_map(|(retired, command)| (retired == name).then_some(*command))
    }
}

impl Release {
    /// The feature gate of that name.
    pub fn feature_gate(&self, name: &str) -> Option<&'static FeatureGate> {
        self.feature_gates.iter().find(|gate| gate.name == name)
    }

    /// One line per feature gate for help texts.
    pub fn describe_feature_gates(&self) -> String {
        let describe = |gate: &FeatureGate| {
            let stage = match gate.stage {
                Stage::Alpha => "ALPHA - ",
                Stage::Beta => "BETA - ",
                Stage::Deprecated => "DEPRECATED - ",
                Stage::Stable => "",
            };
            format!("{}=true|false ({stage}default={})", gate.name, gate.default)
        };
        self.feature_gates.iter().map(describe).collect::<Vec<_>>().join("\n")
    }

    /// Parses `Name=true,Other=false`, and warns about deprecated gates.
    pub fn parse_feature_gates(
        &self,
        text: &str,
        warnings: &mut Vec<Warning>,
    ) -> Result<BTreeMap<String, bool>, FeatureGateError> {
        let items = text.split(',').filter(|item| !item.is_empty());
        items.map(|item| self.parse_feature_gate(item, warnings)).collect()
    }

    fn parse_feature_gate(
        &self,
        item: &str,
        warnings: &mut Vec<Warning>,
    ) -> Result<(String, bool), FeatureGateError> {
        let (key, value) =
            item.split_once('=').ok_or_else(|| FeatureGateError::MissingValue(item.to_owned()))?;
        let (key, value) = (key.trim(), value.trim());
        let gate = self.feature_gate(key).ok_or_else(|| FeatureGateError::Unknown(key.to_owned()))?;
        if gate.stage == Stage::Deprecated {
            let text = format!(
                "Setting deprecated feature gate {key}={value}. It will be removed in a future release."
            );
            warnings.push(Warning::new(WarningCode::DeprecatedFeatureGate, text));
        }
        match value {
            "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok((key.to_owned(), true)),
            "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok((key.to_owned(), false)),
            _ => Err(FeatureGateError::NotBoolean { key: key.to_owned(), value: value.to_owned() }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retired_gates_have_successors() {
        let successor = |text| {
            Release::newest().parse_feature_gates(text, &mut Vec::new()).err().and_then(|e| e.successor())
        };
        assert_eq!(successor("SelfHosting=true"), Some("kubewright alpha selfhosting pivot"));
        assert_eq!(successor("Nope=true"), None);
    }

    #[track_caller]
    fn check(text: &str, expected: &str) {
        let shown = match Release::newest().parse_feature_gates(text, &mut Vec::new()) {
            Ok(gates) => format!("{gates:?}"),
            Err(error) => error.to_string(),
        };
        assert_eq!(shown, expected, "for {text:?}");
    }

    #[test]
    fn gates_are_read_from_flags() {
        check("", "{}");
        check("RootlessControlPlane=true", "{\"RootlessControlPlane\": true}");
        check(" RootlessControlPlane = F ,", "{\"RootlessControlPlane\": false}");
        check("RootlessControlPlane", "missing bool value for feature-gate key:RootlessControlPlane");
        check("Nope=true", "unrecognized feature-gate key: Nope");
        check(
            "RootlessControlPlane=yes",
            "invalid value yes for feature-gate key: RootlessControlPlane, use true|false instead",
        );
    }

    #[test]
    fn gates_that_will_go_are_told_of() {
        let mut warnings = Vec::new();
        let gates = Release::nearest(36).parse_feature_gates("PublicKeysECDSA=true", &mut warnings);
        assert!(gates.is_ok_and(|gates| gates.contains_key("PublicKeysECDSA")));
        assert_eq!(warnings.len(), 1);
    }

    #[test]
    fn help_describes_every_gate() {
        let check = |minor, expected: &str| {
            assert_eq!(Release::nearest(minor).describe_feature_gates(), expected);
        };
        check(37, "RootlessControlPlane=true|false (ALPHA - default=false)");
        check(
            36,
            "NodeLocalCRISocket=true|false (default=true)\nPublicKeysECDSA=true|false (DEPRECATED - default=false)\n\
             RootlessControlPlane=true|false (ALPHA - default=false)",
        );
    }
}
