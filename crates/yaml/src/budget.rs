//! Limits the memory and the time that reading may take.

/// The size limit of a file of objects or values, in bytes.
pub const MAX_STREAM_BYTES: usize = 24 << 20;

/// The most keys and values, counted together and with aliases expanded. A mapping takes about 700 bytes of memory, however short
/// its text is. Real add-ons would have 400,000 to 850,000 in [`MAX_STREAM_BYTES`].
pub const MAX_NODES: u64 = 1_000_000;

/// What is left of the limits, which all documents of a file share.
#[derive(Debug)]
pub(crate) struct Budget {
    pub(crate) nodes: u64,
    /// The bytes of text that may be copied for aliases. DIFFERS: go-yaml shares them, but converting to JSON then copies them until
    /// memory runs out.
    pub(crate) copied_bytes: usize,
    /// The bytes that [`crate::respelling`] may scan.
    pub(crate) respelled_bytes: usize,
}

impl Default for Budget {
    fn default() -> Self {
        Self { nodes: MAX_NODES, copied_bytes: MAX_STREAM_BYTES, respelled_bytes: 4 * MAX_STREAM_BYTES }
    }
}
