//! The tar headers, padding and end marker of a bundle. Only one form of each is valid.

use crate::{BundleError, Checksum};

/// The size of a tar block in bytes.
pub const BLOCK: usize = 512;
/// The name of the first file in the archive.
pub const MANIFEST: &str = "manifest.json";
/// The name of the second file, which holds the digest of the manifest.
pub const DIGEST: &str = "manifest.json.sha256";
/// The end-of-archive marker: two blocks of zeros.
pub const END: [u8; 2 * BLOCK] = [0; 2 * BLOCK];

/// Returns the ustar header of a regular file, with owner, group and modification time set to 0.
pub fn header(path: &str, mode: u32, size: u64) -> Result<[u8; BLOCK], BundleError> {
    let mut header = tar::Header::new_ustar();
    header.set_path(path)?;
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header.set_cksum();
    Ok(*header.as_bytes())
}

/// Returns the number of zero bytes that pad a file of this size to a whole block.
pub fn padding(size: u64) -> usize {
    // The padding is smaller than a block, so the cast cannot truncate.
    (size.next_multiple_of(BLOCK as u64) - size) as usize
}

/// Returns the SHA-256 of `bytes` in hexadecimal.
pub fn digest(bytes: &[u8]) -> String {
    let mut checksum = Checksum::default();
    checksum.add(bytes);
    checksum.sha256()
}
