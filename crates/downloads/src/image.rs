//! Downloads and verifies the images of Kubernetes.

use std::fs::File;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use sigstore_verify::rekor::entry::LogEntry;
use tar::Archive;

use crate::concurrency::on_thread;
use crate::evidence::{ImageEvidence, form, join};
use crate::image_archive::{Part, image_digest, parts, write_image};
use crate::mirrors::DOCKER_HUB;
use crate::pinned::Pins;
use crate::registry::{Manifest, Repository};
use crate::transfer::sha256;
use crate::trust::Signer;
use crate::version_text::says;
use crate::{DownloadError, Evidence, KnownFile, Refusal, Signed, Source, Trust};

/// The identity that signs published images.
const SIGNER: Signer<'static> = Signer {
    identity: "krel-trust@k8s-releng-prod.iam.gserviceaccount.com",
    issuer: "https://accounts.google.com",
};
/// The name prefix of the images that contain Kubernetes programs and are tagged with the Kubernetes version.
const KUBERNETES: &str = "kube-";

/// An image that has been downloaded and checked.
#[derive(Clone, Debug)]
pub struct Image {
    /// `registry.k8s.io/pause:3.10.2`
    pub reference: String,
    /// An OCI layout in an archive.
    pub archive: KnownFile,
    /// The compressed layers, lowest first.
    pub layers: Vec<PathBuf>,
    /// `None` if the signature was not checked.
    pub proof: Option<(Evidence, Signed)>,
}

/// An image whose manifest has been verified, and whose layers are still to be downloaded.
pub struct FoundImage<'a> {
    /// `registry.k8s.io/pause:3.10.2`
    pub reference: String,
    /// `None` if the signature was not checked.
    pub proof: Option<(Evidence, Signed)>,
    repository: Repository<'a>,
    /// The last part of the name, for display.
    short_name: String,
    manifest: Vec<u8>,
    /// The configuration and the layers, each with its file in the cache.
    blobs: Vec<(Part, PathBuf)>,
    archive: PathBuf,
    /// The Kubernetes version that a layer must contain.
    required_version: Option<String>,
}

/// Completes a reference as container runtimes do: with a registry, and with either a tag or a digest.
pub fn full_reference(image: &str) -> String {
    let (tagged, digest) =
        image.split_once('@').map_or((image, None), |(tagged, digest)| (tagged, Some(digest)));
    let (name, tag) =
        tagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((tagged, "latest"));
    let (host, path) = name
        .split_once('/')
        .filter(|(host, _)| host.contains(['.', ':']) || *host == "localhost")
        .unwrap_or((DOCKER_HUB, name));
    let library = if host == DOCKER_HUB && !path.contains('/') { "library/" } else { "" };
    digest.map_or_else(
        || format!("{host}/{library}{path}:{tag}"),
        |digest| format!("{host}/{library}{path}@{digest}"),
    )
}

/// Splits a full reference into its registry, its path, and its tag or digest.
pub(crate) fn split_reference(reference: &str) -> Result<(&str, &str, &str), DownloadError> {
    let bad = |reason: &str| DownloadError::Form { url: reference.to_owned(), reason: reason.into() };
    let (name, tag) = reference.rsplit_once(':').ok_or_else(|| bad("it has no tag"))?;
    let (name, tag) = reference.split_once('@').unwrap_or((name, tag));
    let (host, path) = name.split_once('/').ok_or_else(|| bad("it names no registry"))?;
    Ok((host, path, tag))
}

/// Looks up an image for an architecture, and verifies its manifest. Without `trust`, no signature is checked. `pins` give the
/// expected digests of tags.
pub async fn find_image<'a>(
    source: &'a Source<'a>,
    trust: Option<&Trust>,
    pins: &Pins,
    store: &Path,
    reference: &str,
    architecture: &str,
) -> Result<FoundImage<'a>, DownloadError> {
    let bad = |reason: &str| DownloadError::Form { url: reference.to_owned(), reason: reason.into() };
    let (host, path, tag) = split_reference(reference)?;
    let name = format!("{host}/{path}");
    let is_fit = |part: &str| {
        !part.starts_with('.') && part.chars().all(|c| c.is_ascii_alphanumeric() || "._-:".contains(c))
    };
    // Its parts become file names.
    if !name.split('/').chain([tag]).all(is_fit) {
        return Err(bad("it is not the name of an image"));
    }
    let short = path.rsplit('/').next().unwrap_or(path);
    let mut repository = Repository::new(source, host, path);
    let published = repository.manifest(tag).await?.content;
    let proof = match trust {
        Some(trust) => Some(prove(&mut repository, trust, &name, &published).await?),
        None => None,
    };
    // Signatures do not cover tags. Believe the project's own registry about a tag, but not a mirror.
    let is_doubted = proof.is_some() && source.mirrors.instead_of(host).is_some();
    if is_doubted && pins.image(short, tag).is_some_and(|known| known != sha256(&published)) {
        let source = Refusal::Release { wanted: format!("{short} {tag}") };
        return Err(DownloadError::Unproven { what: reference.to_owned(), source });
    }
    let parsed = |manifest: &[u8]| {
        serde_json::from_slice::<Value>(manifest).map_err(|_| bad("its manifest is no JSON"))
    };
    let (mut bytes, mut manifest) = (published.clone(), parsed(&published)?);
    if manifest.get("manifests").is_some() {
        let variant = variant(&manifest, architecture);
        let digest = variant.ok_or_else(|| bad(&format!("it has no variant for {architecture}")))?;
        bytes = repository.manifest(&digest).await?.content;
        manifest = parsed(&bytes)?;
    }
    let mut blobs = Vec::new();
    for part in parts(&manifest) {
        // The digest becomes a file name, so validate it.
        let name =
            part.digest.strip_prefix("sha256:").filter(|name| name.bytes().all(|it| it.is_ascii_hexdigit()));
        let name = name.ok_or_else(|| bad("its manifest names a part without a SHA-256"))?;
        let file = store.join("blobs").join(name);
        blobs.push((part, file));
    }
    if blobs.len() < 2 {
        return Err(bad("its manifest lists no layers"));
    }
    Ok(FoundImage {
        reference: reference.to_owned(),
        proof,
        repository,
        short_name: short.to_owned(),
        manifest: bytes,
        blobs,
        archive: store.join(host).join(format!("{path}-{tag}-{architecture}.tar")),
        required_version: (is_doubted && short.starts_with(KUBERNETES)).then(|| tag.to_owned()),
    })
}

impl FoundImage<'_> {
    /// Downloads and verifies the layers, and writes the archive.
    pub async fn download(&self) -> Result<Image, DownloadError> {
        let downloads = self.blobs.iter().map(async |(part, file)| {
            self.repository.save(&self.short_name, &part.digest, part.size, file).await?;
            Ok::<_, DownloadError>(file.clone())
        });
        let mut files = try_join_all(downloads).await?;
        let (reference, proof, archive) = (self.reference.clone(), self.proof.clone(), self.archive.clone());
        let (manifest, required_version) = (self.manifest.clone(), self.required_version.clone());
        on_thread(move || {
            if let Some(version) = required_version {
                require_version(&reference, &version, files.get(1..).unwrap_or_default())?;
            }
            let sha256 = write_image(&archive, &reference, &manifest, &files)?;
            let archive = KnownFile { path: archive, sha256 };
            Ok(Image { reference, archive, layers: files.split_off(1), proof })
        })
        .await
    }
}

/// Refuses an image unless one of its layers contains a program of this version.
fn require_version(reference: &str, version: &str, layers: &[PathBuf]) -> Result<(), DownloadError> {
    for layer in layers {
        let found = File::open(layer).and_then(|layer| says(GzDecoder::new(layer), version));
        if found.map_err(|e| DownloadError::file(layer, e))? {
            return Ok(());
        }
    }
    let source = Refusal::Release { wanted: format!("Kubernetes {version}") };
    Err(DownloadError::Unproven { what: reference.to_owned(), source })
}

/// Verifies evidence against the image in an archive. It also checks that the image is not an older one,
/// which signatures do not cover: a Kubernetes image must be of this release, and another image must match
/// `pins`.
pub fn proven_image(
    trust: &Trust,
    pins: Option<&Pins>,
    evidence: &Evidence,
    (reference, version): (&str, &str),
    archive: &[u8],
) -> Result<Signed, Refusal> {
    let found = image_digest(archive, reference).map_err(form)?.ok_or(Refusal::Content)?;
    let image = evidence.image.as_ref().ok_or_else(|| form("it is that of a file"))?;
    let manifest = STANDARD.decode(&image.manifest).map_err(form)?;
    let lists = |manifest: &Value| {
        let variants = manifest.get("manifests")?.as_array()?;
        Some(variants.iter().any(|variant| variant.get("digest").and_then(Value::as_str) == Some(&found)))
    };
    let is_listed = serde_json::from_slice(&manifest).ok().as_ref().and_then(lists).unwrap_or_default();
    if !is_listed && format!("sha256:{}", sha256(&manifest)) != found {
        return Err(Refusal::Content);
    }
    let (name, tag) = reference.rsplit_once(':').unwrap_or((reference, ""));
    let signed = check(trust, evidence, name, &manifest)?;
    let short = name.rsplit('/').next().unwrap_or(name);
    if pins.and_then(|pins| pins.image(short, tag)).is_some_and(|known| known != sha256(&manifest)) {
        return Err(Refusal::Release { wanted: format!("{short} {tag}") });
    }
    if short.starts_with(KUBERNETES) && !has_program(archive, version) {
        return Err(Refusal::Release { wanted: format!("Kubernetes {version}") });
    }
    Ok(signed)
}

/// Whether a layer of the image in an archive has a program of this version.
fn has_program(archive: &[u8], version: &str) -> bool {
    let mut archive = Archive::new(archive);
    let mut entries = archive.entries().into_iter().flatten().flatten();
    // An entry that cannot be decompressed is not a layer.
    entries.any(|entry| says(GzDecoder::new(entry), version).unwrap_or_default())
}

fn variant(index: &Value, architecture: &str) -> Option<String> {
    let fits = |variant: &&Value| {
        let platform = |field: &str| variant.pointer(&format!("/platform/{field}")).and_then(Value::as_str);
        platform("os") == Some("linux")
            && platform("architecture") == Some(architecture)
            && platform("variant").is_none_or(|variant| matches!(variant, "v7" | "v8"))
    };
    index.get("manifests")?.as_array()?.iter().find(fits)?.get("digest")?.as_str().map(str::to_owned)
}

/// Finds a valid signature of the image under the tag that `cosign` 2 uses. `cosign` 3 attaches signatures as
/// referrers instead, and those do not name the image.
async fn prove(
    repository: &mut Repository<'_>,
    trust: &Trust,
    name: &str,
    published: &[u8],
) -> Result<(Evidence, Signed), DownloadError> {
    let unproven = |source| DownloadError::Unproven { what: name.to_owned(), source };
    let tag = format!("sha256-{}.sig", sha256(published));
    let signatures = match repository.manifest(&tag).await {
        Err(e) if e.is_missing() => return Err(unproven(Refusal::Untagged { tag })),
        other => other?,
    };
    let parsed: Value = serde_json::from_slice(&signatures.content).map_err(|e| unproven(form(e)))?;
    let mut refused = unproven(Refusal::Unsigned);
    for layer in parsed.get("layers").and_then(Value::as_array).into_iter().flatten() {
        let signature = match repository.signature(&signatures, layer, published).await {
            Ok(signature) => signature,
            // Another signature may still work.
            Err(e) if e.is_passing() => {
                refused = e;
                continue;
            }
            Err(e) => Err(form(e)),
        };
        match signature.and_then(|evidence| Ok((check(trust, &evidence, name, published)?, evidence))) {
            Ok((signed, evidence)) => return Ok((evidence, signed)),
            Err(e) => refused = unproven(e),
        }
    }
    Err(refused)
}

impl Repository<'_> {
    /// Reads a signature in `cosign`'s layout: the signed payload is a blob, and everything else is in its annotations.
    async fn signature(
        &self,
        signatures: &Manifest,
        layer: &Value,
        manifest: &[u8],
    ) -> Result<Result<Evidence, Refusal>, DownloadError> {
        let Some(digest) = layer.get("digest").and_then(Value::as_str) else {
            return Ok(Err(form("it has no digest")));
        };
        let payload = self.document(signatures, digest).await?;
        Ok(evidence(layer, &payload, manifest))
    }
}

fn evidence(layer: &Value, payload: &[u8], manifest: &[u8]) -> Result<Evidence, Refusal> {
    let annotation = |name: &str| {
        let value = layer.get("annotations").and_then(|annotations| annotations.get(name)?.as_str());
        value.ok_or_else(|| form(format!("it lacks {name}")))
    };
    let promise: Value = serde_json::from_str(annotation("dev.sigstore.cosign/bundle")?).map_err(form)?;
    let mut entry = promise.get("Payload").cloned().unwrap_or_default();
    if let Some(entry) = entry.as_object_mut() {
        let time = promise.get("SignedEntryTimestamp").cloned().unwrap_or_default();
        entry.insert("verification".into(), json!({ "signedEntryTimestamp": time }));
    }
    let entry: LogEntry = serde_json::from_value(entry).map_err(form)?;
    let signature = annotation("dev.cosignproject.cosign/signature")?;
    let bundle = join(signature, annotation("dev.sigstore.cosign/certificate")?, &entry)?;
    let image = ImageEvidence { payload: STANDARD.encode(payload), manifest: STANDARD.encode(manifest) };
    Ok(Evidence { bundle, image: Some(image) })
}

/// Checks that the signed payload is valid and names this image and this manifest.
fn check(trust: &Trust, evidence: &Evidence, name: &str, manifest: &[u8]) -> Result<Signed, Refusal> {
    let image = evidence.image.as_ref().ok_or_else(|| form("it is that of a file"))?;
    let payload = STANDARD.decode(&image.payload).map_err(form)?;
    let at = trust.check(&evidence.bundle, &sha256(&payload), SIGNER)?;
    let document: Value = serde_json::from_slice(&payload).map_err(form)?;
    let field = |path: &str| document.pointer(path).and_then(Value::as_str).unwrap_or_default();
    let digest = format!("sha256:{}", sha256(manifest));
    // The signed name may have another registry path in front and a tag at the end, so compare only the last element.
    let signed_name = field("/critical/identity/docker-reference");
    let signed_name = signed_name.split('@').next().unwrap_or_default();
    let last =
        |name: &str| name.rsplit('/').next().and_then(|last| last.split(':').next()).map(str::to_owned);
    if field("/critical/image/docker-manifest-digest") != digest || last(signed_name) != last(name) {
        return Err(Refusal::Content);
    }
    Ok(Signed { at })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_is_completed_as_runtimes_do() {
        let cases = [
            ("nginx", "docker.io/library/nginx:latest"),
            ("calico/node:v3", "docker.io/calico/node:v3"),
            ("localhost:5000/a", "localhost:5000/a:latest"),
            ("quay.io/a/b:v1@sha256:00", "quay.io/a/b@sha256:00"),
        ];
        cases.into_iter().for_each(|(image, expected)| assert_eq!(full_reference(image), expected));
    }

    #[test]
    fn a_colon_may_begin_a_port_a_tag_or_a_digest() {
        assert_eq!(split_reference("localhost:5000/a:1").unwrap(), ("localhost:5000", "a", "1"));
        assert_eq!(split_reference("docker.io/a/b@sha256:0").unwrap(), ("docker.io", "a/b", "sha256:0"));
    }
}
