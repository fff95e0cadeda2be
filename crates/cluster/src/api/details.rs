//! Configuration errors in Kubewright's own wording, with their positions in the file.

use yaml::Span;

use super::documents::GroupVersionKind;
use super::error::{BadDocument, ConfigError, Location, PlacedType};
use super::registry;
use super::schema::Problem;

/// One problem, in Kubewright's own wording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Detail {
    /// The position, if the value came from a file.
    pub location: Option<Location>,
    /// The document and the field, `ClusterConfiguration networking.podSubnet`.
    pub field: String,
    pub message: String,
    /// What was probably meant.
    pub suggestion: Option<String>,
}

/// The API groups of other tools whose files users pass to kubeadm by mistake, with the name of each tool.
const OTHERS: [(&str, &str); 4] = [
    ("kind.x-k8s.io", "kind"),
    ("k0sctl.k0sproject.io", "k0sctl"),
    ("k3d.io", "k3d"),
    ("cluster.x-k8s.io", "Cluster API"),
];

/// Whether a document is the file of `kubewright cluster`.
pub(super) fn is_cluster_file(document: &PlacedType) -> bool {
    document.gvk.group == "kubewright.dev" && document.gvk.kind == "Cluster"
}

impl ConfigError {
    /// Lists every problem that this error stands for.
    pub fn details(&self) -> Vec<Detail> {
        match self {
            Self::Yaml { source_name, error } => {
                let text = error.to_string();
                // Strip the position from the message, because `location` holds it.
                let place = error.span().map(|span| format!("{span}: ")).unwrap_or_default();
                vec![Detail {
                    location: error.span().map(|span| Location { source: source_name.clone(), span }),
                    field: String::new(),
                    message: text.strip_prefix(&place).unwrap_or(&text).to_owned(),
                    suggestion: None,
                }]
            }
            Self::Strict { source_name, documents } => {
                documents.iter().flat_map(|bad| shape_details(source_name, bad)).collect()
            }
            Self::Unreadable { source_name, document } => shape_details(source_name, document),
            Self::Invalid { unresolved, findings } => {
                let unresolved = unresolved.iter().map(|unresolved| Detail {
                    location: unresolved.location.clone(),
                    field: unresolved.field.clone(),
                    message: unresolved.plain.as_ref().unwrap_or(&unresolved.reason).clone(),
                    suggestion: None,
                });
                let findings = findings.iter().filter(|(finding, _)| finding.plain.as_deref() != Some(""));
                let findings = findings.map(|(finding, location)| Detail {
                    location: location.clone(),
                    field: format!("{} {}", finding.kind.name(), finding.path),
                    message: finding.plain.clone().unwrap_or_else(|| finding.message()),
                    suggestion: None,
                });
                let mut details: Vec<Detail> = unresolved.collect();
                let open = details.len();
                // A value that could not be resolved also fails validation. Report the field only once.
                for finding in findings {
                    if !details.iter().take(open).any(|earlier| earlier.field == finding.field) {
                        details.push(finding);
                    }
                }
                details
            }
            Self::UnknownTypes(documents) => documents.iter().map(unknown).collect(),
            Self::UnknownType(document) => vec![unknown(document)],
            Self::OldVersion { document, .. } if registry::is_component_kind(&document.gvk.kind) => {
                vec![unknown(document)]
            }
            Self::OldVersion { document, last_reader } => {
                let message = format!(
                    "API version {}, last supported by kubeadm 1.{last_reader}",
                    document.gvk.api_version()
                );
                vec![first_line(&document.source, document.line, document.gvk.kind.clone(), message)]
            }
            Self::Unidentified { source_name, line, plain, .. } => {
                vec![first_line(source_name, *line, String::new(), (*plain).to_owned())]
            }
            Self::NotUtf8 { source_name, line, .. } => {
                vec![first_line(source_name, *line, String::new(), host::text::NotText::REASON.to_owned())]
            }
            Self::Stored { source, .. } => source.details(),
            Self::RepeatedKinds { source_name, kinds } => kinds
                .iter()
                .map(|(kind, line)| {
                    first_line(
                        source_name,
                        *line,
                        kind.clone(),
                        "each kind can occur only once in a file".to_owned(),
                    )
                })
                .collect(),
            _ => Vec::new(),
        }
    }
}

fn first_line(source: &str, line: usize, field: String, message: String) -> Detail {
    let location = Location { source: source.to_owned(), span: Span { line, column: 1 } };
    Detail { location: Some(location), field, message, suggestion: None }
}

fn unknown(document: &PlacedType) -> Detail {
    let GroupVersionKind { group, kind, .. } = &document.gvk;
    let (message, suggestion) = match OTHERS.iter().find(|(other, _)| other == group) {
        Some((_, tool)) => (format!("this is a configuration of {tool} ({group}), not of kubeadm"), None),
        None if is_cluster_file(document) => {
            ("this is a cluster file, not a configuration of kubeadm".to_owned(), None)
        }
        None => {
            let message = format!("there is no such kind in {}", document.gvk.api_version());
            (message, registry::meant(&document.gvk))
        }
    };
    Detail { suggestion, ..first_line(&document.source, document.line, kind.clone(), message) }
}

fn shape_details(source: &str, bad: &BadDocument) -> Vec<Detail> {
    let detail = |problem: &Problem| Detail {
        location: Some(Location { source: source.to_owned(), span: problem.span }),
        field: format!("{} {}", bad.gvk.kind, problem.path).trim_end().to_owned(),
        message: problem.message(),
        suggestion: problem.suggestion().map(str::to_owned),
    };
    bad.problems.iter().map(detail).collect()
}
