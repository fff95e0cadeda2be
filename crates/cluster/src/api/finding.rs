//! Validation errors: a field, its value and the problem.
//!
//! Corresponds to `apimachinery/pkg/util/validation/field`. The texts and their order are kubeadm's.

use std::collections::BTreeSet;
use std::fmt;

use super::go_text;
use super::token::REDACTED;

/// The kind of a configuration document.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    Init,
    Cluster,
    Join,
    Reset,
    Upgrade,
    Kubelet,
    KubeProxy,
}

impl Kind {
    /// The value of the `kind` field, such as `InitConfiguration`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Init => "InitConfiguration",
            Self::Cluster => "ClusterConfiguration",
            Self::Join => "JoinConfiguration",
            Self::Reset => "ResetConfiguration",
            Self::Upgrade => "UpgradeConfiguration",
            Self::Kubelet => "KubeletConfiguration",
            Self::KubeProxy => "KubeProxyConfiguration",
        }
    }
}

/// One validation error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The kind of the document.
    pub kind: Kind,
    /// The field as kubeadm names it, `bootstrapTokens.0.token`.
    pub field: String,
    /// The field as a document spells it, `bootstrapTokens[0].token`.
    pub path: String,
    /// The value as it is printed, including quotes; `None` if the value is missing.
    pub shown: Option<String>,
    pub detail: String,
    /// A clearer message that includes the value, if kubeadm's does not say what to do. An empty string means
    /// that another finding already covers this one.
    pub plain: Option<String>,
}

impl Finding {
    /// The message with the value, but without the field name.
    pub fn message(&self) -> String {
        match &self.shown {
            Some(value) => format!("Invalid value: {value}: {}", self.detail),
            None => format!("Required value: {}", self.detail),
        }
    }

    /// Sets the clearer message.
    pub(super) fn plainly(self, plain: Option<String>) -> Self {
        Self { plain, ..self }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.message())
    }
}

/// Joins messages on one line as kubeadm does: without duplicates, and in brackets if there are two or more.
pub(super) fn aggregate(messages: impl Iterator<Item = String>) -> String {
    let mut seen = BTreeSet::new();
    let different: Vec<String> = messages.filter(|message| seen.insert(message.clone())).collect();
    match different.as_slice() {
        [only] => only.clone(),
        _ => format!("[{}]", different.join(", ")),
    }
}

/// A field under validation.
#[derive(Clone, Debug)]
pub(super) struct Field {
    kind: Kind,
    reference: String,
    document: String,
}

impl Field {
    /// A document as a whole.
    pub(super) fn root(kind: Kind) -> Self {
        Self { kind, reference: String::new(), document: String::new() }
    }

    /// A field of this object.
    pub(super) fn child(&self, name: &str) -> Self {
        let join = |path: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
        Self { kind: self.kind, reference: join(&self.reference), document: join(&self.document) }
    }

    /// An item of this list, which kubeadm names `list.0`.
    pub(super) fn item(&self, index: usize) -> Self {
        Self {
            kind: self.kind,
            reference: format!("{}.{index}", self.reference),
            document: format!("{}[{index}]", self.document),
        }
    }

    /// An item of this list, for which kubeadm names the list alone.
    pub(super) fn unnamed_item(&self, index: usize) -> Self {
        Self { document: format!("{}[{index}]", self.document), ..self.clone() }
    }

    /// The finding for a missing value.
    pub(super) fn required(&self, detail: impl Into<String>) -> Finding {
        self.finding(None, detail.into())
    }

    /// The finding for an invalid string.
    pub(super) fn invalid(&self, value: &str, detail: impl Into<String>) -> Finding {
        self.finding(Some(go_text::quote(value)), detail.into())
    }

    /// The finding for an invalid value of another type, which is shown as JSON.
    pub(super) fn invalid_json(&self, value: &impl serde::Serialize, detail: impl Into<String>) -> Finding {
        let json = serde_json::to_string(value).unwrap_or_default();
        // Go's JSON encoder escapes HTML characters.
        let shown = json.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026");
        self.finding(Some(shown), detail.into())
    }

    /// The finding for an invalid secret, which is redacted.
    ///
    /// DIFFERS: kubeadm shows the secret.
    pub(super) fn invalid_secret(&self, secret: &str, detail: impl Into<String>) -> Finding {
        self.invalid(if secret.is_empty() { "" } else { REDACTED }, detail)
    }

    fn finding(&self, shown: Option<String>, detail: String) -> Finding {
        let (field, path) = (self.reference.clone(), self.document.clone());
        Finding { kind: self.kind, field, path, shown, detail, plain: None }
    }
}
