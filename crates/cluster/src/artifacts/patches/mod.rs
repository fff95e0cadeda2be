//! Patches: a directory of files that modify the generated manifests and configuration.
//!
//! This module decides which file patches which target, in which order, and applies them. The caller reads
//! the directory and prints [`PatchReport`] and the log in [`Patched`]. Corresponds to upstream
//! `cmd/kubeadm/app/util/patches`.

mod file_name;
mod json_patch;
mod misfit;
mod strategic;
mod target;

#[cfg(test)]
mod tests;

use serde_json::Value;
use thiserror::Error;
use yaml::Node;

use crate::api::go_text::{list, quote};
use crate::artifacts::conversion_error::conversion_error;
use crate::release::Release;

use misfit::Patch;

pub use file_name::{Ignored, PatchFileName, UnknownPatchType};
pub use json_patch::JsonPatchError;
pub use misfit::Misfit;
pub use strategic::StrategicError;
pub use target::{PatchTarget, PatchType};

/// A file in the patch directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PatchFile {
    /// The path relative to the patch directory. Subdirectories affect only the order.
    pub path: String,
    pub content: Vec<u8>,
}

/// The patches of a directory, in the order in which they apply.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Patches {
    sets: Vec<PatchSet>,
    /// The release whose schemas the patches must match. `None` applies everything that can be applied.
    judge: Option<&'static Release>,
    pub report: PatchReport,
}

#[derive(Clone, Debug, PartialEq)]
struct PatchSet {
    target: PatchTarget,
    patch_type: PatchType,
    patches: Vec<Patch>,
}

/// Which files of a patch directory are used, and which are ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PatchReport {
    pub directory: String,
    /// Files with patches.
    pub found: Vec<String>,
    /// Ignored files, with the reason.
    pub ignored: Vec<(String, Ignored)>,
}

/// A document after its patches.
#[derive(Clone, Debug, PartialEq)]
pub struct Patched {
    pub document: Value,
    /// One line for each patch, as kubeadm prints it.
    pub log: Vec<String>,
}

/// A directory whose patches cannot be read.
#[derive(Debug, Error)]
pub enum PatchFilesError {
    /// A file name has an unknown patch type.
    #[error("could not list patch files for path {}: {reason}", quote(.directory))]
    FileName { directory: String, reason: UnknownPatchType },
    /// A file cannot be split into documents.
    #[error("could not list patch files for path {}: could not split patches for data:\n{text}\n: {}", quote(.directory), .reason.go_text())]
    Split {
        directory: String,
        /// The file's text.
        text: String,
        reason: Box<yaml::ParseError>,
    },
    /// A document is not YAML.
    #[error("could not list patch files for path {}: could not convert patch to JSON:\n{text}\n: {}", quote(.directory), conversion_error(.reason))]
    Yaml {
        directory: String,
        /// The document's text.
        text: String,
        reason: Box<yaml::ParseError>,
    },
    /// A file is not text.
    #[error("could not list patch files for path {}: {reason}", quote(.directory))]
    NotText { directory: String, reason: host::text::NotText },
    /// A file looks like a patch, but would be ignored for its name.
    #[error("the file {} in {} would not be applied as a patch: {reason}", quote(.file), quote(.directory))]
    Misnamed { directory: String, file: String, reason: Ignored },
}

/// A patch that does not apply.
#[derive(Clone, Debug, PartialEq, Error)]
#[error("could not apply the following patch of type {} to target {}:\n{patch}\n: {reason}", quote(.patch_type.media_type()), quote(.target.name()))]
pub struct ApplyError {
    pub target: PatchTarget,
    pub patch_type: PatchType,
    /// The patch, as JSON.
    pub patch: String,
    pub reason: Box<ApplyReason>,
}

/// Why a patch does not apply.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum ApplyReason {
    /// A strategic merge patch.
    #[error(transparent)]
    Strategic(#[from] StrategicError),
    /// A JSON patch.
    #[error(transparent)]
    Json(#[from] JsonPatchError),
    /// A JSON merge patch that is a plain value.
    #[error("Invalid JSON Patch")]
    Merge,
    /// The patch applies, but not as its author intended.
    #[error(transparent)]
    Misfit(#[from] Misfit),
}

impl Patches {
    /// Reads the files of a directory, given in any order.
    pub fn parse(
        directory: &str,
        mut files: Vec<PatchFile>,
        release: &'static Release,
    ) -> Result<Self, PatchFilesError> {
        files.sort_by(|a, b| a.path.split('/').cmp(b.path.split('/')));
        let mut patches = Self::default();
        patches.report.directory = directory.to_owned();
        for file in files {
            let name = file.path.rsplit('/').next().unwrap_or_default().to_owned();
            let parsed = PatchFileName::parse(&name, release)
                .map_err(|reason| PatchFilesError::FileName { directory: directory.to_owned(), reason })?;
            match parsed {
                Err(reason) => patches.report.ignored.push((name, reason)),
                Ok(_) if file.content.is_empty() => patches.report.ignored.push((name, Ignored::Empty)),
                Ok(PatchFileName { target, patch_type }) => {
                    let text = host::text::decode(file.path.as_ref(), &file.content).map_err(|reason| {
                        PatchFilesError::NotText { directory: directory.to_owned(), reason }
                    })?;
                    let documents = documents(directory, &file.path, &text)?;
                    patches.sets.push(PatchSet { target, patch_type, patches: documents });
                    patches.report.found.push(name);
                }
            }
        }
        Ok(patches)
    }

    /// Makes each patch fail unless it matches the schemas of a release. kubeadm applies unknown fields,
    /// which are then silently dropped.
    pub fn judged_by(self, release: &'static Release) -> Self {
        Self { judge: Some(release), ..self }
    }

    /// A single strategic merge patch that does not come from a file.
    pub(super) fn single(target: PatchTarget, patch: Node) -> Self {
        let patch = Patch { value: patch.to_json(), file: String::new(), node: patch, line: 1 };
        let set = PatchSet { target, patch_type: PatchType::Strategic, patches: vec![patch] };
        Self { sets: vec![set], ..Self::default() }
    }

    /// Applies all patches for a target.
    pub fn apply(&self, target: PatchTarget, document: &Value) -> Result<Patched, ApplyError> {
        let mut patched = Patched { document: document.clone(), log: Vec::new() };
        for set in self.sets.iter().filter(|set| set.target == target) {
            for patch in &set.patches {
                let before = self.judge.map(|release| (release, patched.document.clone()));
                let applied = apply_one(target, set.patch_type, &mut patched.document, &patch.value);
                let judged = applied.and_then(|()| match &before {
                    None => Ok(()),
                    Some((release, before)) => {
                        let kind = (target, set.patch_type);
                        Ok(misfit::check(kind, patch, before, &patched.document, release)?)
                    }
                });
                judged.map_err(|reason| ApplyError {
                    target,
                    patch_type: set.patch_type,
                    patch: patch.value.to_string(),
                    reason: Box::new(reason),
                })?;
                let (media_type, name) = (quote(set.patch_type.media_type()), quote(target.name()));
                patched.log.push(format!("[patches] Applied patch of type {media_type} to target {name}"));
            }
        }
        Ok(patched)
    }
}

impl PatchReport {
    /// Fails if a file is ignored for a mistake in its name.
    pub fn check_names(&self) -> Result<(), PatchFilesError> {
        match self.ignored.iter().find(|(name, reason)| reason.is_mistake_in(name)).cloned() {
            Some((file, reason)) => {
                Err(PatchFilesError::Misnamed { directory: self.directory.clone(), file, reason })
            }
            None => Ok(()),
        }
    }

    /// The lines that kubeadm prints.
    pub fn log(&self) -> Vec<String> {
        let mut lines = vec![format!("[patches] Reading patches from path {}", quote(&self.directory))];
        lines.extend(self.ignored.iter().map(|(name, reason)| match reason {
            Ignored::Empty => format!("[patches] Ignoring empty file: {}", quote(name)),
            reason => format!("[patches] Ignoring file {}: {reason}", quote(name)),
        }));
        if !self.found.is_empty() {
            lines.push(format!("[patches] Found the following patch files: {}", list(&self.found)));
        }
        if !self.ignored.is_empty() {
            let names: Vec<&str> = self.ignored.iter().map(|(name, _)| name.as_str()).collect();
            lines.push(format!("[patches] Ignored the following files: {}", list(&names)));
        }
        lines
    }
}

fn apply_one(
    target: PatchTarget,
    patch_type: PatchType,
    document: &mut Value,
    patch: &Value,
) -> Result<(), ApplyReason> {
    match patch_type {
        PatchType::Strategic => *document = strategic::apply(target.type_name(), document, patch)?,
        PatchType::Json => json_patch::apply(document, patch)?,
        PatchType::Merge if patch.is_object() || patch.is_array() => ::json_patch::merge(document, patch),
        PatchType::Merge => return Err(ApplyReason::Merge),
    }
    Ok(())
}

/// Reads the documents of a file, skipping empty ones.
fn documents(directory: &str, file: &str, text: &str) -> Result<Vec<Patch>, PatchFilesError> {
    let file = format!("{}/{file}", directory.trim_end_matches('/'));
    let directory = directory.to_owned();
    if let Err(reason @ yaml::ParseError::Separator { .. }) = yaml::parse_documents(text) {
        return Err(PatchFilesError::Split { directory, text: text.to_owned(), reason: Box::new(reason) });
    }
    let pieces = yaml::split_documents(text).into_iter().map(|(line, piece)| {
        let blank = piece.len() - piece.trim_start().len();
        (line + piece.get(..blank).unwrap_or_default().matches('\n').count(), piece.trim())
    });
    pieces
        .filter(|(_, piece)| !piece.is_empty())
        .map(|(line, piece)| match yaml::parse(piece) {
            Ok(document) => {
                Ok(Patch { value: document.root.to_json(), file: file.clone(), node: document.root, line })
            }
            Err(reason) => {
                let (directory, text) = (directory.clone(), piece.to_owned());
                Err(PatchFilesError::Yaml { directory, text, reason: Box::new(reason) })
            }
        })
        .collect()
}
