//! The bundles that the cluster file names.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use host::{Diagnostic, Observe};
use kubeadm::actions::bundled::manifest;
use lifecycle::settings::own_settings::BundleContents;
use serde::de::value::SeqAccessDeserializer;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use super::described::Described;
use super::{ClusterFile, HostSpec, Role, document};
use crate::FleetError;

/// A file that `bundle create` has written.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub struct Bundle {
    /// The name as written in the cluster file.
    pub name: String,
    /// The path on this machine.
    pub path: PathBuf,
    /// The summary of the manifest, or why it cannot be read. An unreadable bundle is an error only if a host needs it.
    pub contents: Result<BundleContents, String>,
    /// Whether this machine has no such file.
    pub is_missing: bool,
}

impl From<String> for Bundle {
    fn from(name: String) -> Self {
        Self {
            path: name.clone().into(),
            contents: Err(format!("{name} has not been read")),
            name,
            is_missing: true,
        }
    }
}

/// Bundles of one Kubernetes version, one for each processor. The file can name a single one without a list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bundles(pub Vec<Bundle>);

impl Bundles {
    /// Returns the bundle for a processor. If none matches, returns an unreadable bundle, which might be the right one.
    pub fn for_processor(&self, processor: &str) -> Option<&Bundle> {
        let fits = |bundle: &&Bundle| bundle.contents.as_ref().is_ok_and(|it| it.architecture == processor);
        self.0.iter().find(fits).or_else(|| self.0.iter().find(|bundle| bundle.contents.is_err()))
    }
}

impl<'de> Deserialize<'de> for Bundles {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;
        impl<'de> Visitor<'de> for Reader {
            type Value = Vec<Bundle>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the name of a file, or a list of them")
            }

            fn visit_str<E: Error>(self, name: &str) -> Result<Self::Value, E> {
                Ok(vec![name.to_owned().into()])
            }

            fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
                Ok(Vec::new())
            }

            fn visit_seq<A: SeqAccess<'de>>(self, names: A) -> Result<Self::Value, A::Error> {
                Vec::deserialize(SeqAccessDeserializer::new(names))
            }
        }
        deserializer.deserialize_any(Reader).map(Self)
    }
}

impl Described for Bundles {
    fn schema() -> Value {
        json!({ "anyOf": [Bundle::schema(), Vec::<Bundle>::schema()] })
    }
}

impl Described for Bundle {
    fn schema() -> Value {
        String::schema()
    }
}

impl ClusterFile {
    /// Resolves the bundle paths relative to the cluster file and reads their manifests. Rejects two bundles for the
    /// same processor.
    pub fn read_bundles(&mut self, path: &Path, host: &dyn Observe) -> Result<(), FleetError> {
        for bundle in self.bundle.0.iter_mut().chain(&mut self.upgrade_through) {
            bundle.path = path.parent().unwrap_or(Path::new(".")).join(&bundle.name);
            bundle.is_missing = matches!(host.canonical(&bundle.path), Ok(None));
            let read = manifest(host, &bundle.path);
            bundle.contents = read.map(Into::into).map_err(|e| Diagnostic::of(&e).one_line());
        }
        let mut by_processor = BTreeMap::new();
        for Bundle { name, contents, .. } in &self.bundle.0 {
            if let Ok(BundleContents { architecture, .. }) = contents
                && let Some(other) = by_processor.insert(architecture, name)
            {
                let message = format!(
                    "bundle: {other} and {name} are both for {architecture}; name one for each architecture"
                );
                return Err(document::refused(path, path.display(), message));
            }
        }
        Ok(())
    }

    /// Returns what a host needs of the bundle for its processor, if that has the Kubernetes version of the cluster file.
    pub(crate) fn bundle_contents(&self, host: &HostSpec, processor: &str) -> Option<BundleContents> {
        let contents = self.bundle.for_processor(processor)?.contents.as_ref().ok()?;
        (contents.version == self.kubernetes_version)
            .then(|| contents.clone().for_node(host.role == Role::ControlPlane))
    }
}
