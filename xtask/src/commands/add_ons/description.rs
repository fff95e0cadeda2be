//! The directory of add-ons, whose layout `docs/contributing/testing.md` describes.

use std::path::Path;

use serde::Deserialize;

use crate::documents::read_toml;
use crate::error::Error;

/// A part of the campaign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Part {
    #[serde(rename = "helm-4")]
    Helm4,
    #[serde(rename = "helm-3")]
    Helm3,
    #[serde(rename = "benchmark")]
    Benchmark,
}

impl Part {
    /// In the order in which they run.
    pub const ALL: [Self; 3] = [Self::Helm4, Self::Helm3, Self::Benchmark];

    /// The word that selects it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Helm4 => "helm-4",
            Self::Helm3 => "helm-3",
            Self::Benchmark => "benchmark",
        }
    }
}

/// The file `add-on.toml`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct AddOn {
    /// The name of its directory, its entry and its release.
    #[serde(skip)]
    pub name: String,
    pub version: String,
    /// The namespace of its release. A manifest has none.
    pub namespace: Option<String>,
    /// What the files in `changed` change. Without it, the add-on is only installed.
    pub change: Option<String>,
    /// What differs from the published add-on, or from its guide.
    #[serde(default)]
    pub note: String,
    /// The objects that the judge deletes and Kubewright must keep, because they may hold data. Each is `STEP KIND/NAMESPACE/NAME`.
    #[serde(default)]
    pub stays: Vec<String>,
    #[serde(default)]
    further_parts: Vec<Part>,
}

impl AddOn {
    /// Reads all add-ons of a directory, sorted by name.
    pub fn load_all(directory: &Path) -> Result<Vec<Self>, Error> {
        let failed = |source| Error::File { path: directory.into(), source };
        let mut add_ons = Vec::new();
        for entry in directory.read_dir().map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let name = entry.file_name().to_string_lossy().into_owned();
            add_ons.push(Self { name, ..read_toml(&entry.path().join("add-on.toml"))? });
        }
        add_ons.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(add_ons)
    }

    /// Whether a part uses it.
    pub fn is_in(&self, part: Part) -> bool {
        part == Part::Helm4 || self.further_parts.contains(&part)
    }

    /// The variables that `functions.sh` needs for it.
    pub fn variables(&self) -> String {
        let stays = self.stays.join("\n");
        format!(
            "NAME='{}' NAMESPACE='{}' STAYS='{stays}'",
            self.name,
            self.namespace.as_deref().unwrap_or_default()
        )
    }
}
