//! Conversion of files in API versions that are no longer supported.
//!
//! Whatever the last release that read them accepted is rewritten into a readable form. Anything without an
//! equivalent is dropped with a warning. Positions in the file are preserved. Only
//! `kubewright config validate` and `kubewright config migrate` do this: a command that acts on a file
//! requires a current one.

mod arguments;
mod shape;
mod values;

use yaml::Span;

use super::api_version::ApiVersion;
use super::documents::{ConfigDocument, Documents, GroupVersionKind};
use super::error::Location;
use super::registry;
use super::v1beta4;
use super::warning::{Warning, WarningCode};
use crate::release::Release;

/// The kind that listed a cluster's API servers until 1.21. It was stored in the same ConfigMap as the configuration.
const CLUSTER_STATUS: &str = "ClusterStatus";

/// Whether a document can be converted. It cannot if its API version never had that kind.
pub fn is_renewable(gvk: &GroupVersionKind) -> bool {
    gvk.kind == CLUSTER_STATUS || registry::had_kind(gvk)
}

/// Rewrites old documents into a readable form, and returns a warning for each change of meaning.
pub fn renew(documents: &mut Documents, release: &Release) -> Vec<Warning> {
    let source = documents.source.clone();
    let mut warnings = Vec::new();
    let oldest = documents.documents.iter().filter_map(old_version).min();
    documents.documents.retain_mut(|document| {
        let mut remarks =
            Remarks { source: &source, kind: document.gvk.kind.clone(), warnings: &mut warnings };
        let Some(version) = old_version(document) else {
            if let Some(oldest) = oldest.filter(|_| registry::is_component_group(&document.gvk.group)) {
                renew_component(document, oldest, release, &mut remarks);
            }
            return true;
        };
        if document.gvk.kind == CLUSTER_STATUS {
            remarks.add(
                document.yaml.root.span,
                "",
                "this is status that the cluster stores itself; it was dropped",
            );
            return false;
        }
        if let Some(table) = registry::table_of(&document.gvk, release) {
            shape::renew(document, table, version, release, &mut remarks);
            values::renew(document, release, &mut remarks);
            arguments::renew(document, release, &mut remarks);
        }
        true
    });
    warnings
}

/// Keeps the text of a component configuration as written, unless a field has to be removed.
fn renew_component(
    document: &mut ConfigDocument,
    version: ApiVersion,
    release: &Release,
    remarks: &mut Remarks<'_>,
) {
    let Some(table) = registry::table_of(&document.gvk, release) else { return };
    let before = remarks.warnings.len();
    shape::renew(document, table, version, release, remarks);
    if remarks.warnings.len() > before {
        document.yaml.text = yaml::to_string(&document.yaml.root.to_json());
    }
}

/// The API version of a kubeadm document, if it is older than `v1beta4`.
fn old_version(document: &ConfigDocument) -> Option<ApiVersion> {
    let version = ApiVersion::parse(&document.gvk.version).filter(|_| document.gvk.group == v1beta4::GROUP);
    version.filter(|version| *version < ApiVersion::V1Beta4)
}

/// Collects the warnings about one document.
struct Remarks<'a> {
    source: &'a str,
    kind: String,
    warnings: &'a mut Vec<Warning>,
}

impl Remarks<'_> {
    fn add(&mut self, span: Span, path: &str, remark: &str) {
        let place = Location { source: self.source.to_owned(), span };
        let field = format!("{} {path}", self.kind);
        let text = format!("{place}: {}: {remark}", field.trim_end());
        self.warnings.push(Warning::new(WarningCode::OldFile, text));
    }
}
