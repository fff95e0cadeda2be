//! The fields that Kubewright knows in each kind of document.

use std::sync::LazyLock;

use cluster::api::json_schemas;
use cluster::artifacts::api_types::{Shape, fields};
use cluster::release::Release;
use serde_json::Value;

/// The schema of one position in a document.
#[derive(Clone, Copy, Debug)]
pub(super) enum Known {
    /// A type of Kubernetes' API.
    Type(&'static str),
    /// The value of a field of such a type.
    Shape(&'static Shape),
    /// The configuration of kubeadm, a kubelet or a kube-proxy.
    Schema(&'static Value),
    /// Only fields with these names, at any depth.
    Names(&'static [&'static str]),
    /// A ConfigMap, whose `data` holds files in their own formats.
    Texts,
}

/// The kinds whose fields are all in the API type tables.
const TYPES: [&str; 4] = ["DaemonSet", "Deployment", "Pod", "Service"];
static SCHEMAS: LazyLock<Vec<(&str, Value)>> = LazyLock::new(|| json_schemas(Release::last()));

const KUBECONFIG: &[&str] = &[
    "apiVersion",
    "certificate-authority",
    "certificate-authority-data",
    "client-certificate",
    "client-key",
    "cluster",
    "clusters",
    "context",
    "contexts",
    "current-context",
    "insecure-skip-tls-verify",
    "kind",
    "name",
    "namespace",
    "password",
    "preferences",
    "server",
    "tls-server-name",
    "token",
    "tokenFile",
    "user",
    "users",
];
const AUDIT_POLICY: &[&str] = &[
    "apiVersion",
    "group",
    "kind",
    "level",
    "metadata",
    "name",
    "namespaces",
    "nonResourceURLs",
    "omitManagedFields",
    "omitStages",
    "resourceNames",
    "resources",
    "rules",
    "userGroups",
    "users",
    "verbs",
];
const ROLE_BINDING: &[&str] =
    &["apiGroup", "apiVersion", "kind", "metadata", "name", "namespace", "roleRef", "subjects"];
const CRICTL: &[&str] = &[
    "debug",
    "disable-pull-on-run",
    "image-endpoint",
    "pull-image-on-create",
    "runtime-endpoint",
    "timeout",
];
const POD_NETWORK: &[&str] = &[
    "assign_ipv4",
    "assign_ipv6",
    "bandwidth",
    "bridge",
    "capabilities",
    "cniVersion",
    "cniVersions",
    "container_settings",
    "datastore_type",
    "delegate",
    "disableCheck",
    "dns",
    "dst",
    "enable-debug",
    "forceAddress",
    "gateway",
    "gw",
    "hairpinMode",
    "hasBridge",
    "ipMasq",
    "ipam",
    "isDefaultGateway",
    "isGateway",
    "kubeconfig",
    "kubernetes",
    "log-file",
    "log_file_path",
    "log_level",
    "master",
    "mode",
    "mtu",
    "name",
    "nodename",
    "plugins",
    "policy",
    "portMappings",
    "promiscMode",
    "rangeEnd",
    "rangeStart",
    "ranges",
    "routes",
    "snat",
    "subnet",
    "type",
    "vlan",
];

impl Known {
    /// The schema of a document of this kind.
    pub fn of_kind(kind: &str) -> Option<Self> {
        match kind {
            "ConfigMap" => Some(Self::Texts),
            "Config" => Some(Self::Names(KUBECONFIG)),
            "Policy" => Some(Self::Names(AUDIT_POLICY)),
            "ClusterRoleBinding" => Some(Self::Names(ROLE_BINDING)),
            _ => {
                let schema = SCHEMAS.iter().find(|(known, _)| *known == kind);
                let known = TYPES.into_iter().find(|known| *known == kind).map(Self::Type);
                known.or_else(|| schema.map(|(_, schema)| Self::Schema(schema)))
            }
        }
    }

    /// The schema of a file that has no `kind`, by its path.
    pub fn of_place(place: &str) -> Option<Self> {
        match place {
            "/etc/crictl.yaml" => Some(Self::Names(CRICTL)),
            _ if place.starts_with("/etc/cni/net.d/") => Some(Self::Names(POD_NETWORK)),
            _ => None,
        }
    }

    /// The schema of a field; `None` if the field is unknown.
    pub fn field(self, name: &str) -> Option<Self> {
        match self {
            Self::Type(of) => fields(Release::last(), of)?.get(name).map(|field| Self::Shape(&field.shape)),
            Self::Shape(Shape::Object(of)) => Self::Type(of).field(name),
            Self::Shape(Shape::Pointer(target)) => Self::Shape(target).field(name),
            Self::Shape(Shape::Map(value)) => Some(Self::Shape(value)),
            Self::Schema(schema) => {
                let named = schema["properties"].get(name);
                named
                    .or_else(|| schema.get("additionalProperties").filter(|it| it.is_object()))
                    .map(Self::Schema)
            }
            Self::Names(names) => names.contains(&name).then_some(self),
            Self::Shape(_) | Self::Texts => None,
        }
    }

    /// The schema of a list's items.
    pub fn item(self) -> Option<Self> {
        match self {
            Self::Shape(Shape::Pointer(target)) => Self::Shape(target).item(),
            Self::Shape(Shape::List(item)) => Some(Self::Shape(item)),
            Self::Schema(schema) => schema.get("items").map(Self::Schema),
            Self::Names(_) => Some(self),
            Self::Type(_) | Self::Shape(_) | Self::Texts => None,
        }
    }

    /// Whether a string is valid at this position.
    pub fn is_text(self) -> bool {
        match self {
            Self::Shape(Shape::Pointer(target)) => Self::Shape(target).is_text(),
            Self::Shape(shape) => {
                matches!(shape, Shape::Text | Shape::Quantity | Shape::Time | Shape::IntOrString)
            }
            Self::Schema(schema) => match &schema["type"] {
                Value::Array(types) => types.iter().any(|one| one == "string"),
                only => only == "string" || schema.get("const").is_some(),
            },
            Self::Names(_) => true,
            Self::Type(_) | Self::Texts => false,
        }
    }
}
