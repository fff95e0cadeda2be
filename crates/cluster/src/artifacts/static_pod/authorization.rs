//! The authorization modes of kube-apiserver.

use thiserror::Error;

use crate::api::internal::Arg;
use crate::release::{Practice, Release};

const DEFAULT_MODES: &str = "Node,RBAC";
/// The modes that the API server has.
pub const AUTHORIZATION_MODES: [&str; 6] = ["Node", "RBAC", "Webhook", "ABAC", "AlwaysAllow", "AlwaysDeny"];

/// A warning about the authorization modes.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AuthorizationWarning {
    /// A mode does not exist.
    #[error("ignoring unknown kube-apiserver authorization-mode \"{mode}\"")]
    UnknownMode { mode: String },
    /// The modes are not the default ones.
    #[error("the default kube-apiserver authorization-mode is \"{DEFAULT_MODES}\"; using \"{modes}\"")]
    NotDefault { modes: String },
}

/// The default modes, or those that replace them.
pub(super) fn modes(release: &Release, argument: Option<&Arg>) -> (String, Vec<AuthorizationWarning>) {
    let requested = argument.map(|arg| arg.value.as_str()).unwrap_or_default();
    let skips_nothing = !requested.is_empty() && !release.does(Practice::SkipsEmptyAuthorizationModes);
    let wanted = requested.split(',').filter(|mode| skips_nothing || !mode.is_empty());
    let (known, unknown): (Vec<&str>, Vec<&str>) =
        wanted.partition(|mode| AUTHORIZATION_MODES.contains(mode));
    let unknown = unknown.into_iter().map(|mode| AuthorizationWarning::UnknownMode { mode: mode.to_owned() });
    let mut warnings: Vec<AuthorizationWarning> = unknown.collect();
    let modes = known.join(",");
    let merges = argument.is_some_and(|arg| arg.merge_method.is_some());
    if modes.is_empty() || merges || modes == DEFAULT_MODES {
        return (DEFAULT_MODES.to_owned(), warnings);
    }
    warnings.push(AuthorizationWarning::NotDefault { modes: modes.clone() });
    (modes, warnings)
}
