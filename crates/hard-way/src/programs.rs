//! Extracts a worker's programs from a bundle: the kubelet and kubectl as files, and kube-proxy from its image.

use std::io::{Cursor, Read};
use std::path::{Path, PathBuf};

use bundle::Entry;
use flate2::read::GzDecoder;
use host::files::FileSpec;
use kubeadm::Context;
use kubeadm::actions::bundled::{self, Pin};

use super::action::{word, write_input};
use super::error::HardWayError;

/// The paths in a bundle of the programs that it has as files.
const FILES: [&str; 2] = ["root/usr/bin/kubelet", "root/usr/bin/kubectl"];
const KUBE_PROXY: &str = "kube-proxy";
/// The path of kube-proxy in its image.
const IN_IMAGE: &str = "usr/local/bin/kube-proxy";
const MODE: u32 = 0o755;
/// The magic bytes of a compressed layer.
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// The programs of a worker.
#[derive(Clone, Debug)]
pub(super) struct Programs {
    pub bundle: PathBuf,
    pub pin: Pin,
    /// The target directory.
    pub directory: PathBuf,
}

impl Programs {
    pub fn shell(&self) -> String {
        let bundle = word(&self.bundle);
        let write = |name: &str| write_input(MODE, &self.directory.join(name));
        let mut shell = String::new();
        for file in FILES {
            let name = file.rsplit('/').next().unwrap_or(file);
            shell += &format!("tar -xOf {bundle} {file} | {}\n", write(name));
        }
        let (image, write_program) = (word(&self.directory.join("image")), write(KUBE_PROXY));
        shell
            + &format!(
                "mkdir -p {image}\n\
                 tar -xOf {bundle} --wildcards 'images/*/{KUBE_PROXY}/*' | tar -xC {image}\n\
                 for layer in {image}/blobs/sha256/*; do\n    \
                     if tar -tf \"$layer\" {IN_IMAGE} >/dev/null 2>&1; then\n        \
                         tar -xOf \"$layer\" {IN_IMAGE} | {write_program}\n    \
                     fi\ndone\n\
                 rm -r {image}\n"
            )
    }

    pub fn unpack(&self, context: Context<'_>) -> Result<(), HardWayError> {
        let host = context.host;
        let verified = bundled::VerifiedFile::open(host, &self.bundle, &self.pin)?;
        let find = |is_it: &dyn Fn(&Entry) -> bool, name: &'static str| {
            let lacking = || HardWayError::NoProgram { bundle: self.bundle.clone(), program: name };
            let entry =
                verified.contents.manifest.files.iter().find(|entry| is_it(entry)).ok_or_else(lacking)?;
            Ok::<_, HardWayError>(verified.read(host, entry)?)
        };
        let write = |name: &str, content: &[u8]| {
            host.write_file(&FileSpec::new(&self.directory.join(name), MODE, content))
        };
        for file in FILES {
            let name = file.rsplit('/').next().unwrap_or(file);
            write(name, &find(&|entry| entry.path == file, name)?)?;
        }
        let folder = format!("/{KUBE_PROXY}/");
        let image = find(
            &|entry| entry.path.starts_with(bundle::IMAGES) && entry.path.contains(&folder),
            KUBE_PROXY,
        )?;
        let unreadable = |source| HardWayError::Image { bundle: self.bundle.clone(), source };
        let program = program_of(&image).map_err(unreadable)?;
        let lacking = || HardWayError::NoProgram { bundle: self.bundle.clone(), program: KUBE_PROXY };
        // Write kube-proxy last, so that its presence means that all programs are there.
        Ok(write(KUBE_PROXY, &program.ok_or_else(lacking)?)?)
    }
}

/// Finds kube-proxy in an image. The layers are blobs of an OCI layout, whose other blobs are not archives.
fn program_of(image: &[u8]) -> std::io::Result<Option<Vec<u8>>> {
    let mut found = None;
    for blob in tar::Archive::new(Cursor::new(image)).entries()? {
        let mut blob = blob?;
        if !blob.path()?.starts_with("blobs") {
            continue;
        }
        let mut content = Vec::new();
        blob.read_to_end(&mut content)?;
        let in_layer = if content.starts_with(&GZIP) {
            in_layer(GzDecoder::new(content.as_slice()))
        } else {
            in_layer(content.as_slice())
        };
        found = in_layer.unwrap_or_default().or(found);
    }
    Ok(found)
}

fn in_layer(layer: impl Read) -> std::io::Result<Option<Vec<u8>>> {
    for file in tar::Archive::new(layer).entries()? {
        let mut file = file?;
        let path = file.path()?.into_owned();
        if path.strip_prefix(".").unwrap_or(&path) == Path::new(IN_IMAGE) {
            let mut content = Vec::new();
            file.read_to_end(&mut content)?;
            return Ok(Some(content));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn archive(files: &[(&str, &[u8])]) -> Vec<u8> {
        let mut archive = tar::Builder::new(Vec::new());
        for (path, content) in files {
            let mut header = tar::Header::new_ustar();
            header.set_size(content.len() as u64);
            header.set_mode(0o755);
            archive.append_data(&mut header, path, *content).unwrap();
        }
        archive.into_inner().unwrap()
    }

    #[test]
    fn the_program_is_found_in_plain_and_compressed_layers() {
        let layer = archive(&[("etc/passwd", b"x"), (IN_IMAGE, b"kube-proxy")]);
        let mut compressed = GzEncoder::new(Vec::new(), Compression::fast());
        compressed.write_all(&layer).unwrap();
        for layer in [layer, compressed.finish().unwrap()] {
            let image =
                archive(&[("oci-layout", b"{}"), ("blobs/sha256/a", b"{}"), ("blobs/sha256/b", &layer)]);
            assert_eq!(program_of(&image).unwrap().as_deref(), Some(b"kube-proxy".as_slice()));
        }
        assert_eq!(program_of(&archive(&[("blobs/sha256/a", b"{}")])).unwrap(), None);
    }
}
