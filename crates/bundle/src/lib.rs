//! Bundles: everything that a machine needs to become a node, in one file with its own checksums.
//!
//! A bundle is a tar archive of regular files. The [`Manifest`] comes first and lists the path, mode, size and SHA-256
//! of every file. The digest of the manifest follows, then the files. Everything that the manifest does not specify is
//! fixed: owners, dates, padding and order. So each manifest has exactly one valid archive, and the reader accepts no
//! other. It rejects an archive with links, devices, escaping or duplicate paths, or a single changed byte.
//!
//! The digest of the manifest is the digest of the bundle. It identifies a bundle and can be used to pin one. A bundle
//! that matches its own manifest is intact, but that does not prove who created it.

mod checksum;
mod collect;
mod error;
mod excerpt;
mod frame;
mod image;
mod manifest;
mod read;
pub mod windows;
mod write;

pub use checksum::Checksum;
pub use collect::files_below;
pub use error::BundleError;
pub use excerpt::Excerpt;
pub use frame::digest;
pub use image::{ArchivedImage, IMAGE_TABLE_BYTES, archived_images};
pub use manifest::{CONFORMANCE, Entry, IMAGES, Manifest, ROOT, image_path};
pub use read::{Bundle, Verified};
pub use write::{Content, Source, create, write};

#[cfg(test)]
mod tests;
