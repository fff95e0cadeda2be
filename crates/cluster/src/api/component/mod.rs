//! The kubelet and kube-proxy configurations: their schemas, and the values that kubeadm sets.
//!
//! A configuration stays a JSON document, because the program passes most fields through untouched. The table
//! for its kind says which fields exist and how they are written. Corresponds to upstream
//! `cmd/kubeadm/app/componentconfigs`.

mod base;
pub mod kube_proxy;
pub mod kubelet;
mod recommend;

#[cfg(test)]
mod tests;

use serde_json::Value as Json;

use super::finding::Kind;
use super::schema::{Dialect, Object, Problem, decode, encode};
use crate::release::Release;

/// The warning for a cluster whose kube-proxy uses IPVS (KEP-5495).
pub const IPVS_ENDS: &str =
    "kube-proxy uses the mode ipvs, which Kubernetes plans to turn off in v1.40, and to remove in v1.43";

/// A component that has its own configuration document.
#[derive(Clone, Copy, Debug)]
pub struct Component {
    pub kind: Kind,
    pub group: &'static str,
    /// The only supported API version.
    pub version: &'static str,
    /// The schema of the document.
    pub(super) object: &'static Object,
}

/// All components, in the order in which kubeadm processes them.
pub const COMPONENTS: [&Component; 2] = [&kube_proxy::COMPONENT, &kubelet::COMPONENT];

impl Component {
    /// `group/version`.
    pub fn api_version(&self) -> String {
        format!("{}/{}", self.group, self.version)
    }

    /// The document as Go would serialize it: with the zero values that Go writes, and without unknown fields.
    pub fn complete(&self, document: &Json) -> Json {
        let mut complete = encode(document, self.object);
        if let Json::Object(fields) = &mut complete {
            fields.insert("apiVersion".into(), Json::from(self.api_version()));
            fields.insert("kind".into(), Json::from(self.kind.name()));
        }
        complete
    }

    /// The first problem that would make the component misread a document or a patch. Patch directives
    /// (`$...`) are ignored.
    pub fn first_problem(&self, document: &Json, release: &Release) -> Option<Problem> {
        let root = yaml::parse(&yaml::to_string(document)).ok()?.root;
        let dialect = Dialect { package: self.version, release };
        let is_directive =
            |problem: &Problem| problem.path.rsplit('.').next().is_some_and(|name| name.starts_with('$'));
        decode(&root, self.object, dialect).problems.into_iter().find(|problem| !is_directive(problem))
    }

    /// The document as it is written to files and ConfigMaps.
    pub fn render(&self, document: &Json) -> String {
        yaml::to_string(&self.complete(document))
    }
}
