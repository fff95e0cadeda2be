//! Writes image archives: an OCI image layout in a tar file, plus the `manifest.json` that Docker reads instead.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType};

use super::layer::header;

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
const LAYER: &str = "application/vnd.oci.image.layer.v1.tar";
const PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The default process of an image.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Process<'a> {
    pub entrypoint: &'a [&'a str],
    pub command: &'a [&'a str],
    /// The user ID; empty means root.
    pub user: &'a str,
}

/// An image to be written.
#[derive(Debug)]
pub(super) struct Packed<'a> {
    /// All names of the image.
    pub references: Vec<String>,
    pub process: Process<'a>,
    /// Tar archives, the lowest first.
    pub layers: Vec<&'a [u8]>,
}

/// Writes an archive of images. Shared blobs are stored once.
pub(super) fn write(archive: impl io::Write, architecture: &str, images: &[Packed<'_>]) -> io::Result<()> {
    let mut blobs: Vec<Cow<'_, [u8]>> = Vec::new();
    let (mut named, mut for_docker) = (Vec::new(), Vec::new());
    for image in images {
        let config = config(architecture, image).to_string();
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": MANIFEST,
            "config": descriptor(CONFIG, config.as_bytes()),
            "layers": image.layers.iter().map(|layer| descriptor(LAYER, layer)).collect::<Vec<_>>(),
        })
        .to_string();
        for_docker.push(json!({
            "Config": place(config.as_bytes()),
            "RepoTags": image.references,
            "Layers": image.layers.iter().map(|layer| place(layer)).collect::<Vec<_>>(),
        }));
        for reference in &image.references {
            let mut manifest = descriptor(MANIFEST, manifest.as_bytes());
            // containerd names the image by the first annotation. The second is the one in the OCI specification.
            manifest["annotations"] = json!({ "io.containerd.image.name": reference, "org.opencontainers.image.ref.name": reference });
            named.push(manifest);
        }
        blobs.extend(image.layers.iter().map(|layer| Cow::Borrowed(*layer)));
        blobs.extend([config, manifest].map(|text| Cow::Owned(text.into_bytes())));
    }
    let index = json!({ "schemaVersion": 2, "manifests": named }).to_string();

    let mut archive = Builder::new(archive);
    append(&mut archive, "oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    append(&mut archive, "index.json", index.as_bytes())?;
    append(&mut archive, "manifest.json", Value::from(for_docker).to_string().as_bytes())?;
    let mut written = BTreeSet::new();
    for blob in blobs {
        let place = place(&blob);
        if !written.contains(&place) {
            append(&mut archive, &place, &blob)?;
            written.insert(place);
        }
    }
    archive.into_inner()?.flush()
}

fn config(architecture: &str, image: &Packed<'_>) -> Value {
    let Process { entrypoint, command, user } = image.process;
    let mut process = json!({ "Env": [PATH] });
    for (field, words) in [("Entrypoint", entrypoint), ("Cmd", command)] {
        if !words.is_empty() {
            process[field] = json!(words);
        }
    }
    if !user.is_empty() {
        process["User"] = json!(user);
    }
    json!({
        "architecture": architecture,
        "os": "linux",
        "config": process,
        "rootfs": {
            "type": "layers",
            "diff_ids": image.layers.iter().map(|layer| digest(layer)).collect::<Vec<_>>(),
        },
    })
}

fn descriptor(media_type: &str, blob: &[u8]) -> Value {
    json!({ "mediaType": media_type, "digest": digest(blob), "size": blob.len() })
}

/// Where a blob is in the archive.
fn place(blob: &[u8]) -> String {
    format!("blobs/{}", digest(blob).replace(':', "/"))
}

fn digest(blob: &[u8]) -> String {
    let hash = Sha256::digest(blob);
    format!("sha256:{}", hex::encode(hash))
}

fn append(archive: &mut Builder<impl io::Write>, path: &str, content: &[u8]) -> io::Result<()> {
    archive.append_data(&mut header(EntryType::Regular, 0o644, content.len()), path, content)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::io::Read as _;

    use super::*;

    const REFERENCE: &str = "registry.k8s.io/pause:3.10.2";

    fn archive() -> Vec<u8> {
        let image = |reference: &str, layers| Packed {
            references: vec![reference.to_owned()],
            process: Process { entrypoint: &["/pause"], ..Process::default() },
            layers,
        };
        let images =
            [image(REFERENCE, vec![b"a layer"]), image("registry.k8s.io/b:1", vec![b"a layer", b"above it"])];
        let mut bytes = Vec::new();
        write(&mut bytes, "amd64", &images).expect("an archive");
        bytes
    }

    fn files() -> BTreeMap<String, Vec<u8>> {
        let archive = archive();
        let mut archive = tar::Archive::new(archive.as_slice());
        let read = |entry: io::Result<tar::Entry<'_, &[u8]>>| {
            let mut entry = entry.expect("an entry");
            let mut content = Vec::new();
            entry.read_to_end(&mut content).expect("content");
            (entry.path().expect("a path").display().to_string(), content)
        };
        archive.entries().expect("entries").map(read).collect()
    }

    /// Follows a descriptor to its blob.
    fn blob(descriptor: &Value) -> Vec<u8> {
        let digest = descriptor["digest"].as_str().expect("a digest").replace("sha256:", "blobs/sha256/");
        let blob = files().remove(&digest).expect("the blob");
        assert_eq!(descriptor["size"], blob.len());
        blob
    }

    fn parsed(bytes: &[u8]) -> Value {
        serde_json::from_slice(bytes).expect("JSON")
    }

    #[test]
    fn the_same_image_gives_the_same_bytes() {
        assert_eq!(archive(), archive());
    }

    #[test]
    fn the_index_leads_to_manifest_configuration_and_layer() {
        let index = parsed(&files()["index.json"]);
        let manifest = &index["manifests"][0];
        assert_eq!(manifest["annotations"]["io.containerd.image.name"], REFERENCE);
        let manifest = parsed(&blob(manifest));
        let config = parsed(&blob(&manifest["config"]));
        assert_eq!(blob(&manifest["layers"][0]), b"a layer");
        assert_eq!(config["rootfs"]["diff_ids"][0], manifest["layers"][0]["digest"]);
        assert_eq!(config["config"]["Entrypoint"], json!(["/pause"]));
    }

    #[test]
    fn images_share_layers() {
        let index = parsed(&files()["index.json"]);
        let layers = |number: usize| parsed(&blob(&index["manifests"][number]))["layers"].clone();
        assert_eq!(layers(0)[0], layers(1)[0]);
        // Three files that describe the archive, two layers, and the configuration and manifest of each image.
        assert_eq!(tar::Archive::new(archive().as_slice()).entries().expect("entries").count(), 3 + 2 + 4);
    }

    #[test]
    fn docker_finds_the_same_parts() {
        let files = files();
        let table = parsed(&files["manifest.json"]);
        assert_eq!(table[0]["RepoTags"], json!([REFERENCE]));
        let part = |place: &Value| files[place.as_str().expect("a path")].clone();
        assert_eq!(part(&table[0]["Layers"][0]), b"a layer");
        assert_eq!(parsed(&part(&table[0]["Config"]))["os"], "linux");
    }

    #[test]
    fn digests_are_those_of_sha256() {
        // sha256sum of nothing.
        let expected = "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
        assert_eq!(digest(b""), expected);
    }
}
