//! The checks and decoding that apply to every document, whatever its kind.

use serde::de::DeserializeOwned;

use crate::api::PublishedSecrets;
use crate::api::api_version::Support;
use crate::api::documents::{ConfigDocument, Documents};
use crate::api::error::{BadDocument, ConfigError, PlacedType};
use crate::api::finding::Kind;
use crate::api::go_text::quote;
use crate::api::registry;
use crate::api::v1beta4;
use crate::api::warning::{Warning, WarningCode};
use crate::release::Release;

/// How unknown and duplicate fields are treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strictness {
    /// As warnings, like the kubeadm commands that change a node.
    Warn,
    /// As errors, like `config validate` and `config migrate`.
    Refuse,
}

/// How experimental API versions are treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Experimental {
    Refused,
    Allowed,
}

/// How API versions that the release no longer supports are treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Old {
    /// Refuse them, and name a release that reads them.
    Refused,
    /// Read them, if this program knows them.
    Read,
}

/// How deprecated API versions are treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deprecated {
    /// Read them with a warning.
    Warned,
    /// Read them without a warning.
    Allowed,
}

/// How documents are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    pub strictness: Strictness,
    pub experimental: Experimental,
    pub old: Old,
    pub deprecated: Deprecated,
    pub published: PublishedSecrets,
    /// The kubeadm release whose rules apply.
    pub release: &'static Release,
}

impl Policy {
    /// The policy of commands that change a node: refuse unsupported API versions, and warn about deprecated ones.
    pub const fn new(strictness: Strictness, experimental: Experimental, release: &'static Release) -> Self {
        let (old, deprecated, published) = (Old::Refused, Deprecated::Warned, PublishedSecrets::Used);
        Self { strictness, experimental, old, deprecated, published, release }
    }
}

/// Refuses document types that never existed. This check comes before all others.
pub fn check_known(documents: &Documents, release: &Release) -> Result<(), ConfigError> {
    let is_unknown = |document: &&ConfigDocument| {
        let is_old = matches!(registry::support(&document.gvk, release), Support::Old(_));
        !is_old && registry::table_of(&document.gvk, release).is_none()
    };
    let unknown = documents.documents.iter().filter(is_unknown);
    let unknown: Vec<_> = unknown.map(|document| PlacedType::of(&documents.source, document)).collect();
    if unknown.is_empty() { Ok(()) } else { Err(ConfigError::UnknownTypes(unknown)) }
}

/// Refuses a file that has no kubeadm document, and documents that no command reads. kubeadm's
/// `config validate` and `config migrate` ignore such documents.
pub fn check_useful(documents: &Documents, policy: Policy) -> Result<(), ConfigError> {
    check_known(documents, policy.release)?;
    let own: Vec<_> =
        documents.documents.iter().filter(|document| document.gvk.group == v1beta4::GROUP).collect();
    if own.is_empty() {
        return Err(ConfigError::Missing("the file has no document of the API group kubeadm.k8s.io"));
    }
    own.into_iter()
        .try_for_each(|document| check_version(&documents.source, document, policy, &mut Vec::new()))
}

/// Collects the schema problems of several documents.
pub(super) struct Inspection<'a> {
    pub(super) source: &'a str,
    pub(super) policy: Policy,
    /// The warning code for schema problems.
    pub(super) strict: WarningCode,
    pub(super) bad: Vec<BadDocument>,
}

impl Inspection<'_> {
    /// Inspects one document. Schema errors are deferred to [`Inspection::finish`], so that all documents are
    /// inspected. An error about the type of the document is returned at once.
    pub(super) fn inspect(
        &mut self,
        document: &ConfigDocument,
        warnings: &mut Vec<Warning>,
    ) -> Result<(), ConfigError> {
        if let Err(error) = check_version(self.source, document, self.policy, warnings) {
            // kubeadm reports a problem in an earlier document first.
            return Err(self.take_bad().unwrap_or(error));
        }
        let Some(table) = registry::table_of(&document.gvk, self.policy.release) else {
            let error = ConfigError::UnknownType(PlacedType::of(self.source, document));
            return match self.policy.strictness {
                Strictness::Warn => {
                    warnings.push(Warning::new(self.strict, error.to_string()));
                    Ok(())
                }
                Strictness::Refuse => Err(self.take_bad().unwrap_or(error)),
            };
        };
        let problems = registry::read(document, table, self.policy.release).problems;
        if let Some(text) = registry::strict_text(&document.gvk, &problems) {
            match self.policy.strictness {
                Strictness::Warn => warnings.push(Warning::new(self.strict, text)),
                Strictness::Refuse => self.bad.push(BadDocument { gvk: document.gvk.clone(), problems }),
            }
        }
        Ok(())
    }

    /// Returns all collected problems as one error, if there are any.
    pub(super) fn finish(mut self) -> Result<(), ConfigError> {
        self.take_bad().map_or(Ok(()), Err)
    }

    fn take_bad(&mut self) -> Option<ConfigError> {
        let documents = std::mem::take(&mut self.bad);
        let source_name = self.source.to_owned();
        (!documents.is_empty()).then_some(ConfigError::Strict { source_name, documents })
    }
}

/// Refuses an unsupported or experimental API version, and warns about a deprecated one.
fn check_version(
    source: &str,
    document: &ConfigDocument,
    policy: Policy,
    warnings: &mut Vec<Warning>,
) -> Result<(), ConfigError> {
    let (gvk, release) = (&document.gvk, policy.release);
    let is_readable = policy.old == Old::Read && registry::table_of(gvk, release).is_some();
    match registry::support(gvk, release) {
        Support::Old(last_reader) if !is_readable => {
            return Err(ConfigError::OldVersion { document: PlacedType::of(source, document), last_reader });
        }
        Support::Experimental if policy.experimental == Experimental::Refused => {
            return Err(ConfigError::Experimental(gvk.clone()));
        }
        Support::Deprecated if policy.deprecated == Deprecated::Warned => {
            let text = format!(
                "your configuration file uses a deprecated API spec: {} (kind: {}). Please use 'kubeadm config \
                 migrate --old-config old-config-file --new-config new-config-file', which will write the new, \
                 similar spec using a newer API version.",
                quote(&gvk.api_version()),
                quote(&gvk.kind)
            );
            warnings.push(Warning::new(WarningCode::DeprecatedVersion, text));
        }
        _ => {}
    }
    Ok(())
}

/// Decodes a `kubeadm.k8s.io` document into its type. The schema has already been checked.
///
/// DIFFERS: kubeadm treats a document that starts with `{` as JSON here. It therefore refuses YAML's flow
/// style, which this program reads like any other YAML, and of several type errors in JSON it names the first
/// in file order.
pub(super) fn read_typed<T: DeserializeOwned>(
    source: &str,
    document: &ConfigDocument,
    kind: Kind,
    release: &Release,
) -> Result<T, ConfigError> {
    let table = registry::table_of(&document.gvk, release).filter(|_| document.gvk.group == v1beta4::GROUP);
    let Some(table) = table else { return Err(ConfigError::NotRegistered(document.gvk.clone())) };
    let mut value = read_json(source, document, table, release)?;
    if let serde_json::Value::Object(fields) = &mut value {
        fields.insert("apiVersion".into(), v1beta4::API_VERSION.into());
        fields.insert("kind".into(), kind.name().into());
    }
    // Drop serde's message, because it could contain a secret.
    serde_json::from_value(value).map_err(|_| ConfigError::Mismatch(document.gvk.clone()))
}

/// Decodes a document against its schema. Fails only where kubeadm cannot read the document at all.
pub(super) fn read_json(
    source: &str,
    document: &ConfigDocument,
    table: &'static crate::api::schema::Object,
    release: &Release,
) -> Result<serde_json::Value, ConfigError> {
    let decoded = registry::read(document, table, release);
    if registry::fatal_text(&decoded.problems).is_some() {
        return Err(ConfigError::Unreadable {
            source_name: source.to_owned(),
            document: BadDocument { gvk: document.gvk.clone(), problems: decoded.problems },
        });
    }
    Ok(decoded.value)
}
