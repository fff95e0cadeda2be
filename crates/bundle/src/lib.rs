//! Bundles: everything that makes a machine a node, in one file that proves itself.
//!
//! A bundle is a tar archive of plain files: first the [`Manifest`], which tells the path, mode, size and SHA-256 of each
//! further one, then the digest of the manifest, then the files. Everything that the manifest leaves open is fixed: owners,
//! dates, padding, order. So there is exactly one archive to a manifest, and whatever reads a bundle accepts that one alone.
//! An archive with links, devices, paths that lead elsewhere or occur twice, or with a single byte changed, is none.
//!
//! The digest of the manifest is the digest of the bundle. It tells two bundles apart, and pins one; that a bundle agrees with
//! itself does not tell who has made it.

mod collect;
mod error;
mod frame;
mod manifest;
mod read;
mod write;

pub use collect::files_below;
pub use error::BundleError;
pub use frame::digest;
pub use manifest::{CONFORMANCE, Entry, IMAGES, Manifest, ROOT};
pub use read::{Bundle, Verified};
pub use write::{Content, Source, create, write};

#[cfg(test)]
mod tests;
