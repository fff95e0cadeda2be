//! Configuration errors, with their positions.
//!
//! [`ConfigError`] displays what kubeadm prints, which is only the first problem wherever kubeadm stops
//! there. [`ConfigError::details`] lists all problems, so that a user can fix a file in one pass.

use std::fmt;

use host::diagnostic::{Code, ExitStatus, Explain, Fault};
use thiserror::Error;
use yaml::Span;

use super::api_version::known_versions;
use super::details::{Detail, is_cluster_file};
use super::documents::{ConfigDocument, GroupVersionKind};
use super::finding::{Finding, aggregate};
use super::go_text::quote;
use super::old;
use super::registry;
use super::schema::Problem;
use super::v1beta4::GROUP;

/// A position in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    /// The file name, or another origin of the text.
    pub source: String,
    /// Line and column, from 1.
    pub span: Span,
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.source, self.span.line, self.span.column)
    }
}

/// The type of a document, and the document's position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacedType {
    pub gvk: GroupVersionKind,
    /// The file name.
    pub source: String,
    /// The document's first line.
    pub line: usize,
}

impl PlacedType {
    pub fn of(source: &str, document: &ConfigDocument) -> Self {
        Self { gvk: document.gvk.clone(), source: source.to_owned(), line: document.yaml.first_line }
    }
}

/// A document that does not match its schema.
#[derive(Clone, Debug, PartialEq)]
pub struct BadDocument {
    pub gvk: GroupVersionKind,
    pub problems: Vec<Problem>,
}

/// A value that cannot be resolved. kubeadm stops at such a value before it validates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unresolved {
    /// The document and field.
    pub field: String,
    pub location: Option<Location>,
    /// The reason, in kubeadm's wording.
    pub reason: String,
    /// A clearer reason, if kubeadm's does not say what to do.
    pub plain: Option<String>,
}

/// Why a configuration cannot be used.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// The text is not YAML.
    #[error("{}", yaml_text(.error))]
    Yaml { source_name: String, error: yaml::ParseError },
    /// The text is not UTF-8.
    #[error(
        "could not interpret GroupVersionKind; unmarshal error: error converting YAML to JSON: yaml: {reason}"
    )]
    NotUtf8 {
        source_name: String,
        /// The line of the first invalid byte.
        line: usize,
        /// go-yaml's message.
        reason: &'static str,
    },
    /// A document has no usable `apiVersion` or `kind`.
    #[error("{reason}")]
    Unidentified {
        source_name: String,
        /// The document's first line.
        line: usize,
        /// The reason, in kubeadm's wording.
        reason: String,
        /// The reason, in Kubewright's wording.
        plain: &'static str,
    },
    /// A kind occurs more than once.
    #[error("{}", repeated_text(.kinds))]
    RepeatedKinds {
        source_name: String,
        /// Each repeated kind, with the first line of the extra document.
        kinds: Vec<(String, usize)>,
    },
    /// Documents of types that never existed.
    #[error("unknown configuration APIs: []schema.GroupVersionKind{{{}}}", .0.iter().map(|document| document.gvk.go_syntax()).collect::<Vec<_>>().join(", "))]
    UnknownTypes(Vec<PlacedType>),
    /// An API version that is no longer supported.
    #[error("your configuration file uses an old API spec: {} (kind: {}). Please use kubeadm v1.{last_reader} instead and run 'kubeadm config migrate --old-config old-config-file --new-config new-config-file', which will write the new, similar spec using a newer API version.", quote(&.document.gvk.api_version()), quote(&.document.gvk.kind))]
    OldVersion {
        document: PlacedType,
        /// The minor version of the last release that read it.
        last_reader: u64,
    },
    /// An experimental API version, which was not allowed.
    #[error("experimental API spec: {} (kind: {}) is not allowed. You can use the --allow-experimental-api flag if the command supports it.", quote(&.0.api_version()), quote(&.0.kind))]
    Experimental(GroupVersionKind),
    /// Documents that fail strict decoding.
    #[error("{}", .documents.iter().find_map(|bad| registry::strict_text(&bad.gvk, &bad.problems)).unwrap_or_default())]
    Strict { source_name: String, documents: Vec<BadDocument> },
    /// A document of an unknown type where only known types are accepted.
    #[error("unknown configuration {}", .0.gvk.go_syntax())]
    UnknownType(PlacedType),
    /// A document that cannot be decoded at all.
    #[error("{}", registry::fatal_text(&.document.problems).unwrap_or_default())]
    Unreadable { source_name: String, document: BadDocument },
    /// A document that matches its schema but not its Rust type. This is a bug in this program.
    #[error("{0} cannot be held in memory")]
    Mismatch(GroupVersionKind),
    /// A document of the right kind in the wrong group or version.
    #[error("{}", registry::not_registered_text(.0))]
    NotRegistered(GroupVersionKind),
    /// A required document is missing.
    #[error("{0}")]
    Missing(&'static str),
    /// A component configuration has an unsupported API version.
    #[error("unsupported apiVersion {}, you may have to do manual conversion to {} and run kubeadm again", quote(.found), quote(.supported))]
    ComponentVersion { found: String, supported: String },
    /// The configuration has invalid values.
    #[error("{}", invalid_text(.unresolved, .findings))]
    Invalid {
        /// The values that stop kubeadm before validation. kubeadm reports only the first.
        unresolved: Vec<Unresolved>,
        /// The validation errors, in kubeadm's order, with their positions.
        findings: Vec<(Finding, Option<Location>)>,
    },
    /// The configuration that is stored in the cluster cannot be used.
    #[error("{context}")]
    Stored {
        /// What was attempted.
        context: &'static str,
        source: Box<ConfigError>,
    },
    /// Flags that cannot be combined with `--config`.
    #[error("can not mix '--config' with arguments {}", super::go_text::list(.0))]
    MixedArguments(Vec<String>),
    /// The ignored checks include both `all` and individual names.
    #[error("ignore-preflight-errors: Invalid value: {}: don't specify individual checks if 'all' is used", quote(.0))]
    IgnoredChecks(String),
}

fn yaml_text(error: &yaml::ParseError) -> String {
    match error {
        yaml::ParseError::Separator { .. } => error.go_text(),
        _ => format!("could not interpret GroupVersionKind; unmarshal error: {}", error.go_text()),
    }
}

fn repeated_text(kinds: &[(String, usize)]) -> String {
    aggregate(kinds.iter().map(|(kind, _)| {
        format!("invalid configuration: kind {} is specified twice in YAML file", quote(kind))
    }))
}

fn invalid_text(unresolved: &[Unresolved], findings: &[(Finding, Option<Location>)]) -> String {
    match unresolved.first() {
        Some(first) => first.reason.clone(),
        None => aggregate(findings.iter().map(|(finding, _)| finding.to_string())),
    }
}

impl ConfigError {
    /// A "did you mean" for each field that has a suggestion.
    fn suggestions(&self) -> Option<String> {
        let details = self.details();
        let suggestions = details.iter().filter_map(|detail| {
            let suggestion = detail.suggestion.as_ref()?;
            Some(format!("{}: did you mean {suggestion}?", detail.field))
        });
        Some(suggestions.collect::<Vec<_>>().join("; ")).filter(|help| !help.is_empty())
    }
}

impl Explain for ConfigError {
    fn code(&self) -> Code {
        Code(match self {
            Self::Yaml { .. } | Self::NotUtf8 { .. } => "config.yaml",
            Self::Stored { source, .. } => return source.code(),
            Self::Unidentified { .. } => "config.no-kind",
            Self::RepeatedKinds { .. } => "config.repeated-kind",
            Self::UnknownTypes(_) | Self::UnknownType(_) | Self::NotRegistered(_) => "config.unknown-kind",
            Self::OldVersion { document, .. } if registry::is_component_kind(&document.gvk.kind) => {
                "config.unknown-kind"
            }
            Self::OldVersion { .. } => "config.old-version",
            Self::Experimental(_) => "config.experimental-version",
            Self::Strict { .. } => "config.strict",
            Self::Unreadable { .. } | Self::Mismatch(_) => "config.unreadable",
            Self::Missing(_) => "config.missing-kind",
            Self::ComponentVersion { .. } => "config.component-version",
            Self::Invalid { .. } => "config.invalid",
            Self::MixedArguments(_) => "config.mixed-arguments",
            Self::IgnoredChecks(_) => "config.ignored-checks",
        })
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::OldVersion { document, .. } if registry::is_component_kind(&document.gvk.kind) => {
                self.suggestions()
            }
            Self::UnknownTypes(documents) if documents.iter().any(is_cluster_file) => {
                Some("to check a cluster file and its hosts: kubewright cluster plan FILE".into())
            }
            Self::UnknownTypes(documents) if documents.iter().all(|document| document.gvk.group != GROUP) => {
                Some("create a file to start from: kubeadm config print init-defaults".into())
            }
            Self::Unidentified { .. } => {
                Some("see what documents look like: kubeadm config print init-defaults".into())
            }
            Self::UnknownTypes(_) | Self::UnknownType(_) | Self::NotRegistered(_) => {
                let versions = known_versions();
                Some(format!("{versions}; kinds and fields: kubeadm config print init-defaults"))
            }
            // This program cannot convert documents before `v1beta1`, which had a different structure. A
            // later document may also use a kind from that time.
            Self::OldVersion { document, .. } if !old::is_renewable(&document.gvk) => {
                Some("rewrite the file, starting from: kubeadm config print init-defaults".into())
            }
            Self::OldVersion { .. } => {
                Some("convert the file: kubewright config migrate --old-config OLD --new-config NEW".into())
            }
            Self::MixedArguments(_) => Some("set these values in the file instead".into()),
            _ => self.suggestions(),
        }
    }

    fn place(&self) -> Option<String> {
        self.details().first()?.location.as_ref().map(ToString::to_string)
    }

    fn faults(&self) -> Vec<Fault> {
        let fault = |detail: Detail| Fault {
            place: detail.location.as_ref().map(ToString::to_string),
            message: match detail.field.as_str() {
                "" => detail.message,
                field => format!("{field}: {}", detail.message),
            },
            suggestion: detail.suggestion,
        };
        self.details().into_iter().map(fault).collect()
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Validation
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_version_is_answered_with_those_that_are_known() {
        let gvk = GroupVersionKind {
            group: "kubeadm.k8s.io".into(),
            version: "v9".into(),
            kind: "ClusterConfiguration".into(),
        };
        let document = PlacedType { gvk, source: "a.yaml".into(), line: 1 };
        let help = ConfigError::UnknownTypes(vec![document]).help().unwrap_or_default();
        assert!(
            help.contains("versions of kubeadm.k8s.io: v1beta4") && help.contains("v1beta3 (kubeadm v1.36)"),
            "{help}"
        );
    }

    #[test]
    fn a_cluster_file_is_named_and_keeps_the_message_of_kubeadm() {
        let gvk = GroupVersionKind {
            group: "kubewright.dev".into(),
            version: "v1alpha1".into(),
            kind: "Cluster".into(),
        };
        let error = ConfigError::UnknownTypes(vec![PlacedType { gvk, source: "a.yaml".into(), line: 1 }]);
        assert!(error.details().iter().any(|detail| detail.message.starts_with("this is a cluster file")));
        assert!(error.help().is_some_and(|help| help.ends_with("kubewright cluster plan FILE")));
        assert!(error.to_string().starts_with("unknown configuration APIs"));
    }
}
