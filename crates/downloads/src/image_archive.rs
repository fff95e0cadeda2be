//! Image archives. They are written in one exact form, and verified only in that form.
//!
//! Container runtimes read archives differently: they clean paths, take the last of two equal entries, import
//! every image of an index, or use Docker's `manifest.json` instead. An archive that contains a signed image
//! could therefore also contain another one, which is then the one that is imported. The exact form leaves no
//! room for that.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tar::{EntryType, Header};

use crate::DownloadError;
use crate::transfer::{beside, sha256};

const LAYOUT: &str = r#"{"imageLayoutVersion":"1.0.0"}"#;
/// The index that Docker reads.
const TABLE: &str = "manifest.json";
/// The size limit for an image's JSON documents. Layers are not held in memory.
const LARGEST_DOCUMENT: u64 = 4 << 20;
const BLOCK: usize = 512;
const END: [u8; 2 * BLOCK] = [0; 2 * BLOCK];

/// Writes an image as runtimes import it: an OCI layout in an archive, with the table that Docker reads instead. Returns the SHA-256 of the
/// archive. The same image gives the same bytes.
pub(crate) fn write_image(
    path: &Path,
    reference: &str,
    manifest: &[u8],
    blobs: &[PathBuf],
) -> Result<String, DownloadError> {
    let partial = beside(path, ".partial");
    let write = || -> io::Result<String> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let file = BufWriter::new(File::create(&partial)?);
        let mut archive = Hashed { inner: file, hash: Sha256::new() };
        let parsed = serde_json::from_slice(manifest)?;
        add(&mut archive, "oci-layout", LAYOUT.as_bytes())?;
        add(&mut archive, "index.json", index(reference, manifest, &parsed).as_bytes())?;
        add(&mut archive, TABLE, table(reference, &parsed).as_bytes())?;
        add(&mut archive, &format!("blobs/sha256/{}", sha256(manifest)), manifest)?;
        for blob in blobs {
            let name = blob.file_name().unwrap_or_default().to_string_lossy();
            let size = blob.metadata()?.len();
            add_from(&mut archive, &format!("blobs/sha256/{name}"), size, &mut File::open(blob)?)?;
        }
        archive.write_all(&END)?;
        archive.inner.into_inner()?.sync_all()?;
        fs::rename(&partial, path)?;
        Ok(hex::encode(archive.hash.finalize()))
    };
    write().map_err(|e| DownloadError::file(path, e))
}

/// The digest of the image in an archive, provided that the archive is exactly what [`write_image`] writes
/// for this name and that each blob matches its digest.
pub(crate) fn image_digest(archive: impl Read, reference: &str) -> io::Result<Option<String>> {
    match (Archive { source: archive }).image(reference) {
        Err(e) if matches!(e.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData) => Ok(None),
        other => other.map(Some),
    }
}

/// An archive that is read sequentially.
struct Archive<R> {
    source: R,
}

impl<R: Read> Archive<R> {
    fn image(mut self, reference: &str) -> io::Result<String> {
        self.expect("oci-layout", LAYOUT)?;
        let (path, size) = self.next()?;
        let found_index = self.document(size)?;
        let (mut next, mut size) = self.next()?;
        // The earliest archives had no `manifest.json`.
        let mut found_table = None;
        if next == TABLE {
            found_table = Some(self.document(size)?);
            (next, size) = self.next()?;
        }
        let manifest = self.document(size)?;
        let digest = sha256(&manifest);
        let parsed = serde_json::from_slice(&manifest)?;
        let is_as_written = path == "index.json"
            && found_index == index(reference, &manifest, &parsed).as_bytes()
            && found_table.is_none_or(|found| found == table(reference, &parsed).as_bytes())
            && next == format!("blobs/sha256/{digest}");
        let parts = parts(&parsed);
        if !is_as_written || parts.is_empty() {
            return Err(other());
        }
        for part in parts {
            let (path, size) = self.next()?;
            let found = self.digest(size)?;
            if part.digest != format!("sha256:{found}") || path != format!("blobs/sha256/{found}") {
                return Err(other());
            }
        }
        self.zeros(END.len())?;
        match self.source.read(&mut [0])? {
            0 => Ok(format!("sha256:{digest}")),
            _ => Err(other()),
        }
    }

    /// The path and size of the next entry. Its header must contain nothing else.
    fn next(&mut self) -> io::Result<(String, u64)> {
        let mut found = [0; BLOCK];
        self.source.read_exact(&mut found)?;
        let parsed = Header::from_byte_slice(&found);
        let entry =
            parsed.path().map(|path| path.to_string_lossy().into_owned()).ok().zip(parsed.entry_size().ok());
        let is_as_written = |(path, size): &(String, u64)| {
            header(path, *size).is_ok_and(|header| *header.as_bytes() == found)
        };
        entry.filter(is_as_written).ok_or_else(other)
    }

    fn expect(&mut self, path: &str, content: &str) -> io::Result<()> {
        let (found, size) = self.next()?;
        if found == path && self.document(size)? == content.as_bytes() { Ok(()) } else { Err(other()) }
    }

    fn document(&mut self, size: u64) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        if size > LARGEST_DOCUMENT
            || self.source.by_ref().take(size).read_to_end(&mut content)? as u64 != size
        {
            return Err(other());
        }
        self.zeros(padding(size))?;
        Ok(content)
    }

    fn digest(&mut self, size: u64) -> io::Result<String> {
        let mut hashed = Hashed { inner: io::sink(), hash: Sha256::new() };
        if io::copy(&mut self.source.by_ref().take(size), &mut hashed)? != size {
            return Err(other());
        }
        self.zeros(padding(size))?;
        Ok(hex::encode(hashed.hash.finalize()))
    }

    fn zeros(&mut self, count: usize) -> io::Result<()> {
        let mut found = vec![0; count];
        self.source.read_exact(&mut found)?;
        if found.iter().all(|byte| *byte == 0) { Ok(()) } else { Err(other()) }
    }
}

fn other() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "it is another archive")
}

/// The index, which lists one image.
fn index(reference: &str, manifest: &[u8], parsed: &Value) -> String {
    let media_type = parsed.get("mediaType").and_then(Value::as_str);
    let annotations =
        json!({ "io.containerd.image.name": reference, "org.opencontainers.image.ref.name": reference });
    let image = json!({
        "mediaType": media_type.unwrap_or("application/vnd.oci.image.manifest.v1+json"),
        "digest": format!("sha256:{}", sha256(manifest)),
        "size": manifest.len(),
        "annotations": annotations,
    });
    json!({ "schemaVersion": 2, "manifests": [image] }).to_string()
}

fn table(reference: &str, manifest: &Value) -> String {
    let parts = parts(manifest);
    let mut places = parts.iter().map(|part| format!("blobs/{}", part.digest.replace(':', "/")));
    let (config, layers) = (places.next(), places.collect::<Vec<_>>());
    json!([{ "Config": config, "RepoTags": [reference], "Layers": layers }]).to_string()
}

/// A blob of an image.
pub(crate) struct Part {
    pub digest: String,
    pub size: u64,
}

/// Configuration and layers, as the manifest of an image lists them.
pub(crate) fn parts(manifest: &Value) -> Vec<Part> {
    let layers = manifest.get("layers").and_then(Value::as_array).into_iter().flatten();
    let part = |part: &Value| {
        Some(Part { digest: part.get("digest")?.as_str()?.to_owned(), size: part.get("size")?.as_u64()? })
    };
    manifest.get("config").into_iter().chain(layers).filter_map(part).collect()
}

fn add(archive: &mut impl Write, path: &str, content: &[u8]) -> io::Result<()> {
    add_from(archive, path, content.len() as u64, &mut &*content)
}

fn add_from(archive: &mut impl Write, path: &str, size: u64, content: &mut impl Read) -> io::Result<()> {
    archive.write_all(header(path, size)?.as_bytes())?;
    if io::copy(content, archive)? != size {
        return Err(io::Error::other("its size changes"));
    }
    archive.write_all(&vec![0; padding(size)])
}

fn header(path: &str, size: u64) -> io::Result<Header> {
    let mut header = Header::new_gnu();
    header.set_path(path)?;
    header.set_entry_type(EntryType::Regular);
    header.set_mode(0o644);
    header.set_size(size);
    header.set_cksum();
    Ok(header)
}

/// How many zeros follow a file of this size.
fn padding(size: u64) -> usize {
    // Less than a block, so it always fits.
    (size.next_multiple_of(BLOCK as u64) - size) as usize
}

/// A writer that hashes what is written.
pub(crate) struct Hashed<W> {
    pub inner: W,
    pub hash: Sha256,
}

impl<W: Write> Write for Hashed<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.inner.write(bytes)?;
        self.hash.update(bytes.get(..count).unwrap_or_default());
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAUSE: &str = "registry.k8s.io/pause:3.10";

    /// Files of an archive: their names and contents.
    type Entries = Vec<(String, Vec<u8>)>;

    /// An image with a configuration and two identical layers, which is allowed.
    struct Example {
        manifest: Vec<u8>,
        parts: Vec<&'static [u8]>,
    }

    impl Example {
        fn new() -> Self {
            let parts: Vec<&[u8]> = vec![b"{}", b"layer", b"layer"];
            let part =
                |bytes: &&[u8]| json!({ "digest": format!("sha256:{}", sha256(bytes)), "size": bytes.len() });
            let listed: Vec<Value> = parts.iter().map(part).collect();
            let manifest = json!({ "schemaVersion": 2, "config": listed[0], "layers": listed[1..] });
            Self { manifest: manifest.to_string().into_bytes(), parts }
        }

        /// The entries of its archive.
        fn entries(&self) -> Entries {
            let parsed = serde_json::from_slice(&self.manifest).unwrap();
            let blob = |bytes: &[u8]| (format!("blobs/sha256/{}", sha256(bytes)), bytes.to_vec());
            let mut entries = vec![
                ("oci-layout".into(), LAYOUT.into()),
                ("index.json".into(), index(PAUSE, &self.manifest, &parsed).into_bytes()),
                (TABLE.into(), table(PAUSE, &parsed).into_bytes()),
                blob(&self.manifest),
            ];
            entries.extend(self.parts.iter().map(|part| blob(part)));
            entries
        }
    }

    /// An archive as the `tar` library writes it.
    fn archive(entries: &[(String, Vec<u8>)]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (path, content) in entries {
            let mut header = Header::new_gnu();
            header.set_entry_type(EntryType::Regular);
            header.set_mode(0o644);
            header.set_size(content.len() as u64);
            archive.append_data(&mut header, path, content.as_slice()).unwrap();
        }
        archive.into_inner().unwrap()
    }

    fn digest(archive: &[u8]) -> Option<String> {
        image_digest(archive, PAUSE).unwrap()
    }

    #[test]
    fn what_is_written_is_proven_and_so_are_archives_of_earlier_releases() {
        let example = Example::new();
        let directory = tempfile::tempdir().unwrap();
        let blobs: Vec<PathBuf> = example
            .parts
            .iter()
            .map(|part| {
                let path = directory.path().join(sha256(part));
                fs::write(&path, part).unwrap();
                path
            })
            .collect();
        let path = directory.path().join("pause.tar");
        let written = write_image(&path, PAUSE, &example.manifest, &blobs).unwrap();
        let bytes = fs::read(&path).unwrap();
        let expected = Some(format!("sha256:{}", sha256(&example.manifest)));
        assert_eq!((written, digest(&bytes)), (sha256(&bytes), expected.clone()));
        // Releases up to 0.2.0 used the builder of the library, and the first of them wrote no table for Docker.
        let mut entries = example.entries();
        assert!(archive(&entries) == bytes, "the form has changed");
        entries.remove(2);
        assert_eq!(digest(&archive(&entries)), expected);
    }

    #[test]
    fn the_documents_of_archives_stay_as_they_were() {
        let manifest =
            br#"{"config":{"digest":"sha256:0a","size":1},"layers":[{"digest":"sha256:0b","size":2}]}"#;
        let parsed = serde_json::from_slice(manifest).unwrap();
        let image = format!(
            r#"{{"annotations":{{"io.containerd.image.name":"{PAUSE}","org.opencontainers.image.ref.name":"{PAUSE}"}},"digest":"sha256:{}","mediaType":"application/vnd.oci.image.manifest.v1+json","size":{}}}"#,
            sha256(manifest),
            manifest.len()
        );
        assert_eq!(
            index(PAUSE, manifest, &parsed),
            format!(r#"{{"manifests":[{image}],"schemaVersion":2}}"#)
        );
        let expected = format!(
            r#"[{{"Config":"blobs/sha256/0a","Layers":["blobs/sha256/0b"],"RepoTags":["{PAUSE}"]}}]"#
        );
        assert_eq!(table(PAUSE, &parsed), expected);
    }

    #[test]
    fn an_archive_with_anything_else_proves_nothing() {
        let entries = Example::new().entries();
        let changed = |change: &dyn Fn(&mut Entries)| {
            let mut changed = entries.clone();
            change(&mut changed);
            archive(&changed)
        };
        let replaced = |entry: usize, from: &str, to: &str| {
            changed(&|entries| {
                let text = String::from_utf8(entries[entry].1.clone()).unwrap();
                assert!(text.contains(from), "{text}");
                entries[entry].1 = text.replacen(from, to, 1).into_bytes();
            })
        };
        let whole = archive(&entries);
        let mut lone_block = whole[..whole.len() - END.len()].to_vec();
        lone_block.extend([0; BLOCK]);
        lone_block.extend(archive(&entries));
        let mut linked = whole.clone();
        let mut link = header("oci-layout", LAYOUT.len() as u64).unwrap();
        link.set_entry_type(EntryType::hard_link());
        link.set_cksum();
        linked[..BLOCK].copy_from_slice(link.as_bytes());
        let cases = [
            (
                "a second image in the index",
                replaced(1, r#""manifests":["#, r#""manifests":[{"digest":"sha256:00"},"#),
            ),
            ("another name for containerd", replaced(1, "pause", "etcd")),
            ("another name for Docker", replaced(2, "pause", "etcd")),
            (
                "a field that only some readers know",
                replaced(1, r#"{"manifests""#, r#"{"Manifests":[],"manifests""#),
            ),
            ("a field twice", replaced(1, r#"{"manifests""#, r#"{"manifests":[],"manifests""#)),
            ("a second index", changed(&|entries| entries.push(entries[1].clone()))),
            (
                "a second index by another path",
                changed(&|entries| entries.push(("./index.json".into(), b"{}".to_vec()))),
            ),
            (
                "a further blob",
                changed(&|entries| entries.push((format!("blobs/sha256/{}", sha256(b"x")), b"x".to_vec()))),
            ),
            (
                "no layout, so that containerd reads Docker's table",
                changed(&|entries| drop(entries.remove(0))),
            ),
            ("another layer", changed(&|entries| entries[5].1 = b"other".to_vec())),
            ("a layer less", changed(&|entries| drop(entries.pop()))),
            ("another order", changed(&|entries| entries.swap(1, 2))),
            ("a second archive behind a single empty block", lone_block),
            ("something behind its end", [whole.as_slice(), &[0]].concat()),
            ("no end", whole[..whole.len() - END.len()].to_vec()),
            ("a link in the place of a file", linked),
            ("nothing", Vec::new()),
        ];
        assert!(digest(&whole).is_some());
        for (name, archive) in cases {
            assert_eq!(digest(&archive), None, "{name}");
        }
    }
}
