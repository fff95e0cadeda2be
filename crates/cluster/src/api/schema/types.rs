//! The types that schema tables are made of.

use std::collections::BTreeMap;

use super::GoDuration;
use crate::api::api_version::ApiVersion;
use crate::release::Release;

/// The type of a value.
///
/// Go type names are recorded because kubeadm's messages show them. A name with a dot is complete
/// (`v1.Taint`). A name without one belongs to the package of the document's API version (`Networking` is
/// `v1beta4.Networking`).
#[derive(Debug)]
pub enum Type {
    /// `bool`.
    Bool,
    /// An integer, with the name of its Go type and its range.
    Integer {
        /// `int32`, `v1.VerbosityLevel`.
        name: &'static str,
        min: i64,
        max: i64,
    },
    /// `float32`.
    Float32,
    /// `float64`.
    Float64,
    /// A string, with the name of its Go type: `string` or a named type.
    Text(&'static str),
    /// `metav1.Duration`: text, written normalised.
    Duration,
    /// The logging API's duration: text stays text, a number of nanoseconds stays a number.
    TimeOrDuration,
    /// `metav1.Time`.
    Time,
    /// `resource.Quantity`: text or number, written normalised.
    Quantity,
    /// A bootstrap token, `id.secret`.
    Token,
    List(&'static Type),
    /// The arguments of a component: a list of name and value objects, or a mapping of strings before `v1beta4`.
    Arguments(&'static Type),
    /// A map with string keys: the name of its Go type, such as `map[string]bool`, and the type of its values.
    Map(&'static str, &'static Type),
    /// A named Go type, with its underlying type.
    Named(&'static str, &'static Type),
    /// A Go pointer: absent and zero differ.
    Pointer(&'static Type),
    /// An object with known fields.
    Object(&'static Object),
}

/// An object and its fields.
#[derive(Debug)]
pub struct Object {
    /// The name of its Go type.
    pub name: &'static str,
    pub fields: &'static [Field],
}

/// A field of an object.
#[derive(Debug)]
pub struct Field {
    /// The key in a document.
    pub name: &'static str,
    pub shape: &'static Type,
    /// Whether an empty value is omitted (`omitempty`).
    pub omit_empty: bool,
    /// The Go struct the field is embedded through, which messages mention.
    pub via: &'static str,
    /// The first and the last API version that have the field.
    pub versions: (ApiVersion, ApiVersion),
    /// The field that replaces it in later versions; may be empty.
    pub successor: &'static str,
    /// The minor version of the first release that knows it.
    pub since_release: u64,
    /// The description for users who write documents; may be empty.
    pub doc: &'static str,
}

/// The API version and the kubeadm release, which together decide which fields exist.
#[derive(Clone, Copy, Debug)]
pub struct Dialect<'a> {
    /// The Go package of the document's version, `v1beta4`.
    pub package: &'a str,
    /// The release that reads the document.
    pub release: &'a Release,
}

impl Dialect<'_> {
    /// The version of the kubeadm API. Other APIs have no version-dependent fields, so they count as `v1beta4`.
    pub(super) fn api_version(self) -> ApiVersion {
        ApiVersion::parse(self.package).unwrap_or(ApiVersion::V1Beta4)
    }
}

impl Field {
    /// A field that is left out when empty (`omitempty`).
    pub const fn optional(name: &'static str, shape: &'static Type) -> Self {
        let versions = (ApiVersion::V1Beta1, ApiVersion::V1);
        Self { name, shape, omit_empty: true, via: "", versions, successor: "", since_release: 0, doc: "" }
    }

    /// A field that is always written.
    pub const fn always(name: &'static str, shape: &'static Type) -> Self {
        Self { omit_empty: false, ..Self::optional(name, shape) }
    }

    /// Sets the first API version that has the field.
    pub const fn since(self, first: ApiVersion) -> Self {
        Self { versions: (first, self.versions.1), ..self }
    }

    /// Sets the last API version that has the field. The field is still read, but never written.
    pub const fn until(self, last: ApiVersion) -> Self {
        Self { versions: (self.versions.0, last), ..self }
    }

    /// Names the field that replaces this one.
    pub const fn followed_by(self, successor: &'static str) -> Self {
        Self { successor, ..self }
    }

    /// Sets the minor version of the first release that knows the field.
    pub const fn since_release(self, minor: u64) -> Self {
        Self { since_release: minor, ..self }
    }

    pub const fn described(self, doc: &'static str) -> Self {
        Self { doc, ..self }
    }

    /// Sets the embedded Go struct through which the field is reached.
    pub const fn via(self, embedded: &'static str) -> Self {
        Self { via: embedded, ..self }
    }

    /// Whether an API version has the field.
    pub(super) fn is_in(&self, version: ApiVersion) -> bool {
        let (first, last) = self.versions;
        (first..=last).contains(&version)
    }
}

impl Object {
    /// The name of its Go type without the package, as messages name the owner of a field.
    pub fn bare_name(&self) -> &'static str {
        self.name.rsplit('.').next().unwrap_or(self.name)
    }

    /// The field of that name, if there is one for that dialect.
    pub fn field(&self, name: &str, dialect: Dialect<'_>) -> Option<&'static Field> {
        let minor = dialect.release.version.minor;
        let known = |field: &&Field| field.is_in(dialect.api_version()) && field.since_release <= minor;
        self.fields.iter().filter(known).find(|field| field.name == name)
    }
}

impl Type {
    /// `int32`.
    pub const INT32: Self = Self::Integer { name: "int32", min: i32::MIN as i64, max: i32::MAX as i64 };
    /// `int64`.
    pub const INT64: Self = Self::Integer { name: "int64", min: i64::MIN, max: i64::MAX };
    /// `int`.
    pub const INT: Self = Self::Integer { name: "int", min: i64::MIN, max: i64::MAX };
    /// `string`.
    pub const STRING: Self = Self::Text("string");

    /// The type with pointers and names stripped.
    pub(in crate::api) fn underlying(&self) -> &Self {
        match self {
            Self::Pointer(target) | Self::Named(_, target) => target.underlying(),
            _ => self,
        }
    }

    /// The name of the type for users who don't know Go.
    pub fn plain_name(&self) -> &'static str {
        match self.underlying() {
            Self::Bool => "true or false",
            Self::Integer { .. } => "a whole number",
            Self::Float32 | Self::Float64 => "a number",
            Self::Quantity => "an amount",
            Self::List(_) => "a list",
            // Show an example, because guides for versions before `v1beta4` use a mapping.
            Self::Arguments(_) => "a list of names and values, as in [{name: v, value: \"4\"}]",
            Self::Map(..) | Self::Object(_) => "a mapping",
            _ => "text",
        }
    }

    /// How Go prints the type in a document of a package (`v1beta4`).
    pub fn go_name(&self, dialect: Dialect<'_>) -> String {
        let package = dialect.package;
        match self {
            Self::Bool => "bool".into(),
            Self::Float32 => "float32".into(),
            Self::Float64 => "float64".into(),
            // A type with its own parser reports that it expected a string.
            Self::Duration | Self::Time | Self::Token => "string".into(),
            Self::TimeOrDuration => "time.Duration".into(),
            Self::Quantity => "resource.Quantity".into(),
            Self::Integer { name, .. } | Self::Text(name) | Self::Map(name, _) | Self::Named(name, _) => {
                qualified(name, package)
            }
            Self::Arguments(_) if dialect.api_version() < ApiVersion::V1Beta4 => "map[string]string".into(),
            Self::List(item) | Self::Arguments(item) => format!("[]{}", item.go_name(dialect)),
            Self::Pointer(target) => target.go_name(dialect),
            Self::Object(object) => qualified(object.name, package),
        }
    }
}

/// A Rust type that has a schema.
pub trait Shaped {
    const TYPE: Type;
}

impl Shaped for bool {
    const TYPE: Type = Type::Bool;
}

impl Shaped for i32 {
    const TYPE: Type = Type::INT32;
}

impl Shaped for i64 {
    const TYPE: Type = Type::INT;
}

impl Shaped for String {
    const TYPE: Type = Type::STRING;
}

impl Shaped for GoDuration {
    const TYPE: Type = Type::Duration;
}

impl<T: Shaped> Shaped for Vec<T> {
    const TYPE: Type = Type::List(&T::TYPE);
}

impl<T: Shaped> Shaped for Option<T> {
    const TYPE: Type = Type::Pointer(&T::TYPE);
}

impl Shaped for BTreeMap<String, bool> {
    const TYPE: Type = Type::Map("map[string]bool", &Type::Bool);
}

/// Adds the package to a Go type name, unless it already has one or is a built-in type, which is lower case.
fn qualified(name: &str, package: &str) -> String {
    if name.contains('.') || name.starts_with(|first: char| first.is_ascii_lowercase()) {
        name.to_owned()
    } else {
        format!("{package}.{name}")
    }
}
