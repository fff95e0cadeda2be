//! A snapshot with everything else that a restore needs, as one tar file in the age format.
//!
//! | member | content |
//! |---|---|
//! | `README` | what a reader without Kubewright needs to know |
//! | `files/PATH` | the files of the node, by their paths |
//! | `etcd.db` | the snapshot, which is last because it is streamed |

use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use host::{HostError, Secret};
use jiff::Timestamp;
use tar::{Archive, Builder, Header};

use super::{SnapshotError, Source};

const SNAPSHOT: &str = "etcd.db";
const FILES: &str = "files";
const BLOCK: u64 = 512;
/// The most that the files may take together, because they are read into memory.
const FILES_LIMIT: u64 = 256 << 20;
const README: &str = "A backup of a Kubernetes cluster, made by Kubewright. Whoever has it controls the cluster.

etcd.db   a snapshot of etcd, for `etcdutl snapshot restore`
files/    the files of a control-plane node, by their paths: certificates, keys, and what its components mount.
          Its static Pods are in var/lib/kubewright/restored-manifests, with the ClusterConfiguration as cluster.yaml.
";

/// A file of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedFile {
    /// The absolute path.
    pub path: PathBuf,
    pub mode: u32,
    pub content: Secret<Vec<u8>>,
}

/// All that precedes a snapshot of this size.
pub fn beginning(files: &[SavedFile], size: u64, time: Timestamp) -> Result<Secret<Vec<u8>>, HostError> {
    let mut archive = Builder::new(Vec::new());
    let mut add = |name: &Path, mode: u32, size: u64, content: &[u8]| {
        let mut header = Header::new_gnu();
        header.set_size(size);
        header.set_mode(mode);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(time.as_second().try_into().unwrap_or_default());
        archive.append_data(&mut header, name, content).map_err(|e| HostError::file("archive", name, e))
    };
    add("README".as_ref(), 0o644, README.len() as u64, README.as_bytes())?;
    for SavedFile { path, mode, content } in files {
        let (name, content) =
            (Path::new(FILES).join(path.strip_prefix("/").unwrap_or(path)), content.expose());
        add(&name, *mode, content.len() as u64, content)?;
    }
    add(SNAPSHOT.as_ref(), 0o600, size, &[])?;
    Ok(Secret::new(std::mem::take(archive.get_mut())))
}

/// All that follows a snapshot of this size.
pub fn end(size: u64) -> Vec<u8> {
    vec![0; (size.next_multiple_of(BLOCK) - size + 2 * BLOCK) as usize]
}

/// Finds the snapshot in a decrypted archive, and reads the other files.
pub(super) fn index(source: &Source<'_>) -> Result<(Range<u64>, Vec<SavedFile>), SnapshotError> {
    let mut reader = Reader { source, offset: 0, failure: None };
    let found = members(&mut reader).ok().filter(|(snapshot, _)| snapshot.end <= source.size());
    let foreign = || SnapshotError::Foreign {
        path: source.path().into(),
        reason: "it is an age file, but has no tar archive with etcd.db",
    };
    found.ok_or_else(|| reader.failure.unwrap_or_else(foreign))
}

fn members(reader: &mut Reader<'_>) -> io::Result<(Range<u64>, Vec<SavedFile>)> {
    let (mut snapshot, mut files, mut left) = (None, Vec::new(), FILES_LIMIT);
    for entry in Archive::new(reader).entries_with_seek()? {
        let mut entry = entry?;
        if !entry.header().entry_type().is_file() {
            continue;
        }
        let name: PathBuf = entry.path()?.components().filter(|it| *it != Component::CurDir).collect();
        if name == Path::new(SNAPSHOT) {
            snapshot =
                Some(entry.raw_file_position()..entry.raw_file_position().saturating_add(entry.size()));
        } else if let Ok(path) = name.strip_prefix(FILES) {
            left = left.checked_sub(entry.size().max(BLOCK)).ok_or(io::ErrorKind::FileTooLarge)?;
            if path.components().any(|it| it == Component::ParentDir) {
                return Err(io::ErrorKind::InvalidFilename.into());
            }
            let (mode, mut content) = (entry.header().mode()?, Vec::new());
            entry.read_to_end(&mut content)?;
            files.push(SavedFile { path: Path::new("/").join(path), mode, content: Secret::new(content) });
        }
    }
    Ok((snapshot.ok_or(io::ErrorKind::NotFound)?, files))
}

/// A source as the library reads it.
struct Reader<'a> {
    source: &'a Source<'a>,
    offset: u64,
    failure: Option<SnapshotError>,
}

impl Read for Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let part = self.source.read(self.offset, buffer.len());
        let part =
            Secret::new(part.map_err(|e| self.failure = Some(e)).map_err(|()| io::ErrorKind::InvalidData)?);
        let length = part.expose().as_slice().read(buffer)?;
        self.offset += length as u64;
        Ok(length)
    }
}

impl Seek for Reader<'_> {
    fn seek(&mut self, place: SeekFrom) -> io::Result<u64> {
        self.offset = pki::seek_offset(place, self.offset, self.source.size())?;
        Ok(self.offset)
    }
}
