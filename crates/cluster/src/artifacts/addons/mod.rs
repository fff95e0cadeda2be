//! The addons: CoreDNS and kube-proxy.
//!
//! Their objects are kept as manifests, in the form that `--print-manifest` prints, and are filled in from
//! the configuration. Corresponds to upstream `cmd/kubeadm/app/phases/addons`.

pub mod coredns;
pub mod corefile;
pub mod corefile_versions;
pub mod kube_proxy;
pub mod sizes;
pub mod windows;

use serde_json::Value;
use thiserror::Error;

use super::api_types::{DecodeError, complete};
use super::object::Object;
use super::patches::{ApplyError, PatchTarget, Patches};
use super::service_addresses::ServiceAddressError;
use crate::api::Warning;
use crate::api::endpoint::EndpointError;
use crate::release::Release;

/// An addon that is ready to be applied.
#[derive(Clone, Debug, PartialEq)]
pub struct Addon {
    /// The objects, in the order in which they are applied.
    pub objects: Vec<Object>,
    /// One line for each patch that was applied.
    pub log: Vec<String>,
    pub warnings: Vec<Warning>,
}

/// An addon as `--print-manifest` prints it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrintedAddon {
    /// The manifests.
    pub text: String,
    /// One line for each patch that was applied.
    pub log: Vec<String>,
    pub warnings: Vec<Warning>,
}

/// A failure to build an addon.
#[derive(Debug, Error)]
pub enum AddonError {
    /// There is no address for the Service.
    #[error("unable to get internal Kubernetes Service IP from the given service CIDR: {0}")]
    ServiceAddress(#[from] ServiceAddressError),
    /// The control-plane endpoint is not a valid `host[:port]`.
    #[error("invalid value \"{endpoint}\" given for controlPlaneEndpoint: {reason}")]
    Endpoint { endpoint: String, reason: EndpointError },
    /// A patch does not apply.
    #[error("could not apply patches to the {workload}: {reason}")]
    Patch { workload: &'static str, reason: ApplyError },
    /// The manifest is not valid YAML after the values were filled in.
    #[error("unable to decode {workload}: {}", .reason.go_text())]
    Yaml { workload: &'static str, reason: yaml::ParseError },
    /// The patched manifest does not decode as its type.
    #[error("unable to decode {workload}: {reason}")]
    Decode { workload: &'static str, reason: DecodeError },
}

/// A workload that patches can change.
struct Workload {
    name: &'static str,
    type_name: &'static str,
    target: PatchTarget,
}

/// A manifest after its patches.
struct PatchedManifest {
    document: Value,
    text: String,
    log: Vec<String>,
}

impl Workload {
    /// Applies patches to a manifest. Without a patch directory the text is unchanged. With one it is
    /// serialized again, even if no patch targets it, and then lacks the leading line break that the other
    /// manifests have.
    fn patch(&self, manifest: String, patches: Option<&Patches>) -> Result<PatchedManifest, AddonError> {
        let document = read(self.name, &manifest)?;
        let Some(patches) = patches else {
            return Ok(PatchedManifest { document, text: format!("\n{manifest}"), log: Vec::new() });
        };
        let patched = patches
            .apply(self.target, &document)
            .map_err(|reason| AddonError::Patch { workload: self.name, reason })?;
        Ok(PatchedManifest {
            text: yaml::to_string(&patched.document),
            document: patched.document,
            log: patched.log,
        })
    }

    /// Decodes a manifest as the workload's type.
    fn decode(&self, release: &Release, document: &Value) -> Result<Value, AddonError> {
        complete(release, self.type_name, document)
            .map_err(|reason| AddonError::Decode { workload: self.name, reason })
    }
}

fn read(workload: &'static str, manifest: &str) -> Result<Value, AddonError> {
    let document = yaml::parse(manifest).map_err(|reason| AddonError::Yaml { workload, reason })?;
    Ok(document.root.to_json())
}

/// Replaces the placeholders in a manifest.
fn fill(manifest: &str, values: &[(&str, &str)]) -> String {
    values.iter().fold(manifest.to_owned(), |text, (place, value)| text.replace(place, value))
}
