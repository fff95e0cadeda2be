//! The existing certificates of a node: expiration, verification, renewal, and CSRs for an external CA.
//!
//! Only renewal through the certificates API needs a working API server. Corresponds to upstream's
//! `cmd/kubeadm/app/cmd/certs.go` and `phases/certs/renewal`.

mod accounts;
mod addresses;
mod attention;
mod catalog;
mod components;
mod configuration;
pub mod copies;
mod copy;
mod delivered;
pub(crate) mod error;
mod expiration;
mod import;
mod kubelet;
mod names;
mod other_nodes;
mod pairs;
mod plan;
mod private_place;
mod renew;
mod renewal_requests;
mod requests;
mod signer_manifest;
pub mod stored;
mod successor;
mod through_api;
mod upkeep;
mod verify;

#[cfg(test)]
mod tests;

pub use addresses::{CertificateAddresses, NodeCertificates};
pub use components::{Aftermath, Components};
pub use configuration::{CertsRequest, Story};
pub use copy::copy_to;
pub use error::CertsError;
pub use expiration::{
    Expiration, Expirations, KUBELET_SERVING, State, check_expiration, kubelet_expirations,
};
pub use import::{ImportError, ImportRequest, import};
pub use kubelet::load_serving as kubelet_serving_certificate;
pub use plan::{PlanError, plan};
pub use renew::{Issuer, RenewRequest, Selection, renew, renew_with};
pub use renewal_requests::{RenewalCsrRequest, request_renewal};
pub use requests::{CsrRequest, Requested, RequestsError, generate_requests};
pub use signer_manifest::{SignerRequest, signer_manifest};
pub use stored::KubeconfigFault;
pub(crate) use successor::renew_of;
pub use successor::{Renewal, RenewalOutcome, issue_elsewhere, rename_api_server};
pub use upkeep::{Renewed, Upkeep};
pub use verify::{Difference, PkiSeverity, Verified, VerifyError, VerifyRequest, verify};
