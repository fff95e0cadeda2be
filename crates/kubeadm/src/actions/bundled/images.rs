//! Imports the image archives of a bundle into the container runtime.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::{fmt, io};

use bundle::{ArchivedImage, Entry};
use cri::Runtime;
use host::action::Action;
use host::commands::LargeInput;
use host::parallel::in_parallel;
use host::{Host, HostError, Observe};

use super::error::PrepareError;
use super::{Bundled, Package, VerifiedFile, doing};
use crate::Context;
use crate::actions::node::known_runtime::{CONTAINERD, KnownRuntime};
use crate::observed::kubelet_settings::KubeletSettings;
use crate::situation::{Operation, Permit};

/// At most this many archives are imported at once. Each import uses one processor, or waits for the disk.
const PARALLEL_IMPORTS: usize = 4;

/// Whether a container runtime has the images of an archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// It has each of them, with the same content.
    Imported,
    /// The archive has to be imported.
    Missing,
    /// The archive does not begin with a table of its images.
    Unknown,
}

impl Package {
    /// Compares the archives that nodes need with a runtime, if one responds. Of two images with one name, the later counts.
    pub async fn compare_images(
        &self,
        host: &dyn Observe,
        runtime: Option<&Runtime>,
    ) -> Vec<(&Entry, Presence)> {
        let tables: Vec<_> = self.images().map(|archive| self.file.images_in(host, archive)).collect();
        self.images().zip(compare_tables(&tables, runtime).await).collect()
    }
}

/// Like [`Package::compare_images`], for the tables of the archives.
pub(super) async fn compare_tables(
    tables: &[Option<Vec<ArchivedImage>>],
    runtime: Option<&Runtime>,
) -> Vec<Presence> {
    let Some(runtime) = runtime else { return vec![Presence::Missing; tables.len()] };
    let wanted: BTreeMap<_, _> =
        tables.iter().flatten().flatten().map(|image| (&image.reference, &image.id)).collect();
    let mut outdated = BTreeSet::new();
    for (reference, id) in wanted {
        let found = runtime.image_id(reference).await.ok().flatten();
        if found.is_none_or(|found| found.trim_start_matches("sha256:") != id.as_str()) {
            outdated.insert(reference);
        }
    }
    let presences = tables.iter().map(|table| match table {
        None => Presence::Unknown,
        Some(images) if images.iter().any(|image| outdated.contains(&image.reference)) => {
            // The import replaces all of these, so later archives with one of the names must follow.
            outdated.extend(images.iter().map(|image| &image.reference));
            Presence::Missing
        }
        Some(_) => Presence::Imported,
    });
    presences.collect()
}

/// Imports a bundle's images into this node's container runtime, and returns the number of archives.
pub async fn import_images(context: Context<'_>, package: Package) -> Result<usize, PrepareError> {
    let endpoint = KubeletSettings::observe(context.host).cri_socket(context.host);
    // An unknown runtime is treated as containerd, and the import then reports the error.
    let runtime = KnownRuntime::on(&endpoint).await.ok().flatten().unwrap_or(&CONTAINERD);
    let package = Arc::new(package.with_runtime(runtime));
    let _permit = Permit::on_host(context, Operation::BundleLoad)?;
    let archives: Vec<_> = package
        .all_images()
        .map(|entry| Bundled { package: package.clone(), entry: entry.clone() })
        .collect();
    import_archives(context, &archives)?;
    Ok(archives.len())
}

/// Imports several archives at once, and reports each. After a failure, no further import begins.
pub fn import_archives(context: Context<'_>, archives: &[Bundled]) -> Result<(), PrepareError> {
    let failure = OnceLock::new();
    let limit = if are_independent(context.host, archives) { PARALLEL_IMPORTS } else { 1 };
    in_parallel(archives, limit, |archive| {
        if failure.get().is_none() {
            context.tell(doing(&import_sentence(archive)));
            if let Err(error) = import(context.host, &archive.package, &archive.entry) {
                failure.get_or_init(|| error);
            }
        }
    });
    failure.into_inner().map_or(Ok(()), Err)
}

/// Whether the imports may overlap. Of two images with one name, the later must win. Only containerd is tested with imports that overlap.
fn are_independent(host: &dyn Observe, archives: &[Bundled]) -> bool {
    let mut references = BTreeSet::new();
    archives.iter().all(|Bundled { package, entry }| {
        let images =
            package.file.images_in(host, entry).filter(|_| package.runtime.importers == CONTAINERD.importers);
        images.is_some_and(|images| images.into_iter().all(|image| references.insert(image.reference)))
    })
}

/// Describes an import as an imperative phrase.
pub fn import_sentence(archive: &Bundled) -> String {
    format!("import {}", archive.entry.path)
}

pub(super) fn import(host: &dyn Host, package: &Package, entry: &Entry) -> Result<(), PrepareError> {
    let archive = VerifiedArchive::of(host, package, entry)?;
    let mut done = Ok(());
    for importer in package.runtime.importers {
        done = host.act(Action::ImportImages(&archive, *importer));
        if !matches!(done, Err(HostError::Failed { .. })) {
            break;
        }
    }
    done.map_err(|source| PrepareError::Import { archive: entry.path.clone(), source })
}

/// An archive within a bundle. The runtime acts on each part as it arrives, so each is verified before it is passed on.
pub(super) struct VerifiedArchive<'a> {
    host: &'a dyn Observe,
    bundle: &'a VerifiedFile,
    entry: &'a Entry,
    range: Range<u64>,
}

impl<'a> VerifiedArchive<'a> {
    pub fn of(host: &'a dyn Observe, package: &'a Package, entry: &'a Entry) -> Result<Self, PrepareError> {
        Ok(Self { host, bundle: &package.file, entry, range: package.file.range_of(entry)? })
    }
}

impl LargeInput for VerifiedArchive<'_> {
    fn parts(&self) -> Box<dyn Iterator<Item = Result<Vec<u8>, HostError>> + '_> {
        let failed = |error| match error {
            PrepareError::Host(error) => error,
            _ => HostError::file(
                "read",
                &self.bundle.path,
                io::Error::other("it has changed since it was verified"),
            ),
        };
        Box::new(
            self.bundle
                .parts(self.host, self.range.clone(), self.entry)
                .map(move |part| part.map_err(failed)),
        )
    }
}

impl fmt::Debug for VerifiedArchive<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "bytes {:?} of {}", self.range, self.bundle.path.display())
    }
}
