//! The content of the fake upstream sites, with our own programs and images.

use std::path::Path;

use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::server::{Body, Manner, Reply, Site};
use super::sigstore::{Occasion, Signature, Sigstore};

/// The identity that signs programs.
pub const PROGRAMS: &str = "krel-staging@k8s-releng-prod.iam.gserviceaccount.com";
/// The identity that signs images.
pub const IMAGES: &str = "krel-trust@k8s-releng-prod.iam.gserviceaccount.com";

pub fn digest(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

impl Site {
    /// Publishes a program with its signature. `path` is relative to the host, such as
    /// `release/v1.37.0/bin/linux/amd64/kubelet`.
    pub fn add_program(&mut self, path: &str, content: &[u8], signed: &Signature) {
        use base64::Engine as _;
        let url = format!("dl.k8s.io/{path}");
        let certificate = base64::engine::general_purpose::STANDARD.encode(&signed.certificate);
        self.log.insert(digest(content), signed.entry.clone());
        self.files.insert(format!("{url}.sig"), Reply::of(signed.signature.clone()));
        self.files.insert(format!("{url}.cert"), Reply::of(certificate));
        self.files.insert(format!("{url}.sha256"), Reply::of(digest(content)));
        self.files.insert(url, Reply::of(content));
    }

    /// Publishes the provenance of containerd's archive at `path`, signed by the release workflow of a tag such as `v2.3.9`.
    pub fn add_provenance(
        &mut self,
        path: &str,
        archive: &[u8],
        sigstore: &Sigstore,
        tag: &str,
    ) -> Result<(), rcgen::Error> {
        let (folder, name) = path.rsplit_once('/').unwrap_or_default();
        let (_, version) = folder.rsplit_once("/v").unwrap_or_default();
        let workflow =
            format!("https://github.com/containerd/containerd/.github/workflows/release.yml@refs/tags/{tag}");
        let occasion =
            Occasion { issuer: "https://token.actions.githubusercontent.com", ..Occasion::of(&workflow) };
        let statement = json!({
            "_type": "https://in-toto.io/Statement/v1",
            "subject": [
                { "name": "another.tar.gz", "digest": { "sha256": digest(b"another") } },
                { "name": name, "digest": { "sha256": digest(archive) } },
            ],
            "predicateType": "https://slsa.dev/provenance/v1",
            "predicate": {},
        });
        let line = format!("{}\n", sigstore.attest(&statement, occasion)?);
        self.files.insert(format!("{folder}/containerd-{version}-attestation.intoto.jsonl"), Reply::of(line));
        Ok(())
    }

    /// Publishes an image of one layer for amd64 and arm64, as a registry has it. Returns its SHA-256.
    pub fn add_image(
        &mut self,
        name: &str,
        tag: &str,
        config: &[u8],
        layer: &Path,
        sigstore: &Sigstore,
        occasion: Occasion<'_>,
    ) -> Result<String, rcgen::Error> {
        let bytes = std::fs::read(layer).unwrap_or_default();
        let repository = format!("v2/registry.k8s.io/{name}");
        let part = |kind: &str, bytes: &[u8]| json!({ "mediaType": kind, "digest": format!("sha256:{}", digest(bytes)), "size": bytes.len() });
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "config": part("application/vnd.oci.image.config.v1+json", config),
            "layers": [part("application/vnd.oci.image.layer.v1.tar+gzip", &bytes)],
        })
        .to_string();
        let variant = |architecture: &str| {
            let mut variant = part("application/vnd.oci.image.manifest.v1+json", manifest.as_bytes());
            variant["platform"] = json!({ "os": "linux", "architecture": architecture });
            variant
        };
        let index =
            json!({ "schemaVersion": 2, "manifests": [variant("amd64"), variant("arm64")] }).to_string();
        let sha256 = digest(index.as_bytes());
        let payload = payload(name, &index);
        let signed = sigstore.sign(payload.as_bytes(), occasion)?;
        let signatures = json!({ "schemaVersion": 2, "layers": [attached(&payload, &signed)] }).to_string();
        let mut add = |path: String, reply: Reply| self.files.insert(format!("{repository}/{path}"), reply);
        add(format!("manifests/sha256-{sha256}.sig"), Reply::of(signatures));
        add(format!("manifests/sha256:{}", digest(manifest.as_bytes())), Reply::of(manifest));
        // containerd needs these headers, and then asks for the index by its digest.
        let headers = vec![
            ("Content-Type".into(), "application/vnd.oci.image.index.v1+json".into()),
            ("Docker-Content-Digest".into(), format!("sha256:{sha256}")),
        ];
        let index = Reply { headers, ..Reply::of(index) };
        add(format!("manifests/sha256:{sha256}"), index.clone());
        add(format!("manifests/{tag}"), index);
        add(format!("blobs/sha256:{}", digest(payload.as_bytes())), Reply::of(payload));
        add(format!("blobs/sha256:{}", digest(config)), Reply::of(config));
        let layer =
            Reply { status: 200, headers: Vec::new(), body: Body::File(layer.into()), manner: Manner::Well };
        add(format!("blobs/sha256:{}", digest(&bytes)), layer);
        Ok(sha256)
    }
}

impl Site {
    /// Moves the image signatures to another server and redirects to it, as a registry with several regions does.
    pub fn move_signatures(&mut self, elsewhere: &str) {
        let is_signature = |path: &&String| path.contains("/manifests/sha256-") && path.ends_with(".sig");
        for path in self.files.keys().filter(is_signature).cloned().collect::<Vec<_>>() {
            let moved = path.replacen("v2/", "v2/region/", 1);
            let Some(signatures) =
                self.files.insert(path.clone(), Reply::redirect(&format!("{elsewhere}/{moved}")))
            else {
                continue;
            };
            for digest in layers(&signatures) {
                let (repository, _) = path.split_once("/manifests/").unwrap_or_default();
                if let Some(blob) = self.files.remove(&format!("{repository}/blobs/{digest}")) {
                    self.files.insert(
                        format!("{}/blobs/{digest}", repository.replacen("v2/", "v2/region/", 1)),
                        blob,
                    );
                }
            }
            self.files.insert(moved, signatures);
        }
    }

    /// Makes the site busy: the first request for each signature is refused or interrupted.
    pub fn be_busy(&mut self) {
        let broken = Reply { manner: Manner::Breaking(1), ..Reply::of("broken") };
        let moods = [
            ("v2/region/", ".sig", Reply::later(429, 1)),
            ("dl.k8s.io/", ".sha256", Reply::later(503, 0)),
            ("dl.k8s.io/", ".sig", Reply::status(502)),
            ("dl.k8s.io/", ".cert", broken),
        ];
        for path in self.files.keys() {
            let mood = moods.iter().find(|(begin, end, _)| path.starts_with(begin) && path.ends_with(end));
            if let Some((_, _, reply)) = mood {
                self.first.insert(path.clone(), [reply.clone()].into());
            }
        }
    }
}

fn layers(manifest: &Reply) -> Vec<String> {
    let Body::Bytes(text) = &manifest.body else { return Vec::new() };
    let manifest: Value = serde_json::from_slice(text).unwrap_or_default();
    let layers = manifest["layers"].as_array().into_iter().flatten();
    layers.filter_map(|layer| layer["digest"].as_str().map(str::to_owned)).collect()
}

/// The payload that is signed for an image.
pub fn payload(name: &str, manifest: &str) -> String {
    json!({
        "critical": {
            "identity": { "docker-reference": format!("registry.k8s.io/{name}") },
            "image": { "docker-manifest-digest": format!("sha256:{}", digest(manifest.as_bytes())) },
            "type": "cosign container image signature",
        },
        "optional": null,
    })
    .to_string()
}

/// A signature as it is attached to an image.
pub fn attached(payload: &str, signed: &Signature) -> Value {
    let mut entry = signed.entry.clone();
    let promise = entry["verification"]["signedEntryTimestamp"].take();
    if let Some(entry) = entry.as_object_mut() {
        entry.remove("verification");
    }
    json!({
        "mediaType": "application/vnd.dev.cosign.simplesigning.v1+json",
        "digest": format!("sha256:{}", digest(payload.as_bytes())),
        "size": payload.len(),
        "annotations": {
            "dev.cosignproject.cosign/signature": signed.signature,
            "dev.sigstore.cosign/certificate": signed.certificate,
            "dev.sigstore.cosign/bundle": json!({ "SignedEntryTimestamp": promise, "Payload": entry }).to_string(),
        },
    })
}
