//! The known document kinds, and decoding a document against its schema.
//!
//! Corresponds to the schemes of upstream `apis/kubeadm/scheme` and `componentconfigs`, and to `util/config/strict`.

use serde_json::Value as Json;

use super::api_version::{ApiVersion, Support};
use super::component::COMPONENTS;
use super::documents::{ConfigDocument, GroupVersionKind};
use super::finding::Kind;
use super::go_text::quote;
use super::schema::{
    Decoded, Dialect, MOST_UNKNOWN, Object, Problem, ProblemKind, Severity, Shaped, Type, decode,
    find_elsewhere, json_schema,
};
use super::v1beta4::{
    self, ClusterConfiguration, InitConfiguration, JoinConfiguration, ResetConfiguration,
    UpgradeConfiguration,
};
use crate::release::Release;

/// Each kind with the API version that introduced it, and its schema.
const KINDS: [(Kind, ApiVersion, Type); 5] = [
    (Kind::Init, ApiVersion::V1Beta1, InitConfiguration::TYPE),
    (Kind::Cluster, ApiVersion::V1Beta1, ClusterConfiguration::TYPE),
    (Kind::Join, ApiVersion::V1Beta1, JoinConfiguration::TYPE),
    (Kind::Reset, ApiVersion::V1Beta4, ResetConfiguration::TYPE),
    (Kind::Upgrade, ApiVersion::V1Beta4, UpgradeConfiguration::TYPE),
];

/// How a release supports the API version of a document.
pub(super) fn support(gvk: &GroupVersionKind, release: &Release) -> Support {
    if gvk.group == v1beta4::GROUP { Support::of(&gvk.version, release) } else { Support::Read }
}

/// Whether the group belongs to a component.
pub(super) fn is_component_group(group: &str) -> bool {
    COMPONENTS.iter().any(|component| component.group == group)
}

/// The schema of a document type; `None` if the release does not have the type.
///
/// DIFFERS: kubeadm also knows the kubelet's other kinds (`CredentialProviderConfig` and three more) and the
/// kinds every API group has (`ListOptions`, ...), which it then ignores or fails on.
pub(super) fn table_of(gvk: &GroupVersionKind, release: &Release) -> Option<&'static Object> {
    if support(gvk, release) == Support::Unknown {
        return None;
    }
    if gvk.group == v1beta4::GROUP {
        return own_table(gvk);
    }
    let component = COMPONENTS.into_iter().find(|component| {
        component.group == gvk.group && component.version == gvk.version && component.kind.name() == gvk.kind
    })?;
    Some(component.object)
}

/// The schema of a `kubeadm.k8s.io` kind, if the given API version has or had that kind.
fn own_table(gvk: &GroupVersionKind) -> Option<&'static Object> {
    let version = ApiVersion::parse(&gvk.version)?;
    let (_, _, shape) = KINDS.iter().find(|(kind, first, _)| kind.name() == gvk.kind && *first <= version)?;
    object_of(shape)
}

/// Suggests a correction for an unknown type: the right API version for a known kind, or the right spelling
/// of the kind.
pub(super) fn meant(gvk: &GroupVersionKind) -> Option<String> {
    let own = KINDS.iter().map(|(kind, ..)| (kind.name(), v1beta4::API_VERSION.to_owned()));
    let others = COMPONENTS.iter().map(|it| (it.kind.name(), format!("{}/{}", it.group, it.version)));
    let all: Vec<(&str, String)> = own.chain(others).collect();
    if let Some((_, api_version)) = all.iter().find(|(kind, _)| *kind == gvk.kind) {
        return Some(format!("apiVersion: {api_version}"));
    }
    host::nearest(&gvk.kind, all.iter().map(|(kind, _)| *kind)).map(|kind| format!("kind: {kind}"))
}

/// Whether the kind belongs to a component, and so to no version of `kubeadm.k8s.io`.
pub(super) fn is_component_kind(kind: &str) -> bool {
    COMPONENTS.iter().any(|component| component.kind.name() == kind)
}

/// Whether the given version of `kubeadm.k8s.io` has or had the kind.
pub(super) fn had_kind(gvk: &GroupVersionKind) -> bool {
    own_table(gvk).is_some()
}

fn object_of(shape: &Type) -> Option<&'static Object> {
    match shape {
        Type::Object(object) => Some(object),
        _ => None,
    }
}

/// The kinds that a configuration file can have, each with a JSON Schema of its documents as a release reads them.
pub fn json_schemas(release: &Release) -> Vec<(&'static str, Json)> {
    let dialect = |package| Dialect { package, release };
    let own = KINDS.iter().filter_map(|(kind, _, shape)| {
        let schema =
            json_schema(object_of(shape)?, v1beta4::API_VERSION, kind.name(), dialect(v1beta4::VERSION));
        Some((kind.name(), schema))
    });
    let components = COMPONENTS.into_iter().map(|component| {
        let (kind, api_version) = (component.kind.name(), component.api_version());
        (kind, json_schema(component.object, &api_version, kind, dialect(component.version)))
    });
    own.chain(components).collect()
}

/// Decodes a document against a schema. Duplicate keys are reported first, because upstream finds them in a
/// separate pass.
pub(super) fn read(document: &ConfigDocument, table: &'static Object, release: &Release) -> Decoded {
    let dialect = Dialect { package: &document.gvk.version, release };
    let mut decoded = decode(&document.yaml.root, table, dialect);
    for problem in decoded.problems.iter_mut().take(MOST_UNKNOWN) {
        if let ProblemKind::Unknown { suggestion: suggestion @ None } = &mut problem.kind {
            *suggestion = find_in_other_kinds(&problem.path, &document.gvk.kind);
        }
    }
    let duplicates = document.yaml.duplicates.iter().map(|duplicate| Problem {
        path: duplicate.path.clone(),
        span: duplicate.span,
        kind: ProblemKind::Duplicate(format!(
            "line {}: key {} already set in map",
            duplicate.value_line, duplicate.go_key
        )),
        severity: Severity::Strict,
    });
    decoded.problems = duplicates.chain(decoded.problems).collect();
    decoded
}

/// Looks for an unknown field in the other kinds, in case it was put into the wrong document.
fn find_in_other_kinds(path: &str, kind: &str) -> Option<String> {
    let name = path.rsplit('.').next()?;
    let others = KINDS.iter().filter(|(other, ..)| other.name() != kind);
    others.filter_map(|(other, _, shape)| Some((other, object_of(shape)?))).find_map(|(other, object)| {
        find_elsewhere(name, object).map(|path| format!("{path} of {}", other.name()))
    })
}

/// kubeadm's message for a document that fails strict decoding; `None` if there is no problem.
pub(super) fn strict_text(gvk: &GroupVersionKind, problems: &[Problem]) -> Option<String> {
    let text = fatal_text(problems).or_else(|| strictness_text(problems))?;
    Some(format!("error unmarshaling configuration {}: {text}", gvk.go_syntax()))
}

/// kubeadm's message for a document that cannot be decoded at all.
pub(super) fn fatal_text(problems: &[Problem]) -> Option<String> {
    let first = |severity| problems.iter().find(|problem| problem.severity == severity);
    first(Severity::Fatal).or_else(|| first(Severity::Error)).map(Problem::reference_text)
}

fn strictness_text(problems: &[Problem]) -> Option<String> {
    let mut texts: Vec<String> = Vec::new();
    let duplicates: Vec<String> = problems
        .iter()
        .filter(|problem| matches!(problem.kind, ProblemKind::Duplicate(_)))
        .map(|problem| format!("\n  {}", problem.reference_text()))
        .collect();
    if !duplicates.is_empty() {
        texts.push(format!("yaml: unmarshal errors:{}", duplicates.concat()));
    }
    let unknown = problems.iter().filter(|problem| matches!(problem.kind, ProblemKind::Unknown { .. }));
    texts.extend(unknown.take(MOST_UNKNOWN).map(Problem::reference_text));
    (!texts.is_empty()).then(|| format!("strict decoding error: {}", texts.join(", ")))
}

/// kubeadm's message for a type that its decoder does not know.
pub(super) fn not_registered_text(gvk: &GroupVersionKind) -> String {
    format!(
        "no kind {} is registered for version {} in scheme \"pkg/runtime/scheme.go:110\"",
        quote(&gvk.kind),
        quote(&gvk.api_version())
    )
}
