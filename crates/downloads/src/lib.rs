//! Downloads upstream programs and images, and verifies their origin.
//!
//! Kubernetes programs and images are signed, and each signature is recorded in a public transparency log.
//! Both are stored as [`Evidence`], which can be verified again later, without a network and whatever the
//! clock says. containerd signs the provenance of its archives. Those of other projects are [pinned](pinned):
//! their digests are known in advance.
//!
//! Files are cached in a directory of the user, by the address that they come from.

#![allow(missing_docs, reason = "not published: a comment is there where a name does not say it")]
#![allow(
    clippy::disallowed_methods,
    reason = "it writes below a cache of the user's, on no host that is cared for"
)]

mod archive;
mod concurrency;
mod containerd;
mod error;
mod evidence;
mod image;
mod image_archive;
mod kubernetes;
mod mirrors;
pub mod pinned;
mod processors;
mod registry;
mod store;
mod transfer;
mod trust;
mod version_text;

pub use archive::{KnownFile, unpack};
pub use concurrency::TransferQueue;
pub use containerd::{ContainerdChoice, VerifiedContainerd, fetch_containerd};
pub use error::DownloadError;
pub use evidence::{Evidence, Signed};
pub use image::{FoundImage, Image, find_image, full_reference, proven_image};
pub use kubernetes::{Program, fetch_program, newest_patch, proven_program};
pub use mirrors::{BadMirror, Mirrors};
pub use processors::processors;
pub use store::Store;
pub use transfer::{Course, FileRequest, Patience, Source};
pub use trust::{Refusal, Trust};
