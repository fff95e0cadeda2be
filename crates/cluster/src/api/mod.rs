//! The kubeadm configuration API: decoding and encoding of `kubeadm.k8s.io` documents.
//!
//! A file is parsed into [`Documents`]. These are decoded strictly, with static defaults, into the draft for
//! one command ([`InitDraft`], [`JoinDraft`], [`ResetDraft`], [`UpgradeDraft`]). Flags can also produce a
//! draft. `complete` fills in the host-dependent values from [`ResolveFacts`] and validates, which gives a
//! [`Valid`] draft. That converts to the types of [`internal`].
//!
//! Nothing here performs I/O. Corresponds to upstream `cmd/kubeadm/app/apis` and `app/util/config`.

pub mod address_moves;
pub mod advertise;
pub mod api_version;
pub mod component;
pub mod core_v1;
pub mod defaults;
pub mod dns_name;
pub mod endpoint;
pub mod feature_gates;
pub mod file;
pub mod go_text;
pub mod http_proxy;
pub mod image_reference;
pub mod internal;
pub mod ip;
pub mod login;
pub mod node_ranges;
pub mod print;
pub mod proxies;
mod published;
pub mod schema;
pub mod token;
pub mod url;
pub mod v1beta4;
pub mod version;

mod complete;
mod details;
mod documents;
mod error;
mod finding;
mod load;
mod old;
mod path;
mod registry;
mod render;
mod resolve;
mod sensitive;
mod system;
mod validate;
mod warning;

#[cfg(test)]
mod golden;

pub use complete::Valid;
pub use details::Detail;
pub(crate) use documents::locate;
pub use documents::{ConfigDocument, Documents, GroupVersionKind};
pub use error::{BadDocument, ConfigError, Location, PlacedType, Unresolved};
pub use finding::{Finding, Kind};
pub use load::{
    CiBuild, Deprecated, Experimental, InitDraft, JoinDraft, Old, Policy, ResetDraft, StoredComponent,
    StoredConfiguration, Strictness, UpgradeDraft, check_known, check_useful,
};
pub use old::renew as renew_old_documents;
pub use published::PublishedSecrets;
pub use registry::json_schemas;
pub use render::{SEPARATOR, render_cluster_configuration};
pub use resolve::{CriSockets, ResolveFacts};
pub use sensitive::Sensitive;
pub use system::System;
pub use validate::{ignored_checks, validate_mixed_arguments};
pub use warning::{Warning, WarningCode, WarningPrefix};
