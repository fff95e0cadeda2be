//! Looks up the processor architectures for which an image is published.

use serde_json::Value;

use crate::registry::Repository;
use crate::{DownloadError, Source};

/// The registry of images whose name has no host: its name, and its API host.
const DOCKER_HUB: (&str, &str) = ("docker.io", "registry-1.docker.io");

/// The Linux architectures of an image, such as `amd64`.
pub async fn processors(source: &Source<'_>, image: &str) -> Result<Vec<String>, DownloadError> {
    let Place { host, path, reference } = Place::of(image);
    let mut repository = Repository::new(source, &host, &path);
    let parsed = |text: &[u8]| {
        let bad = |_| DownloadError::Form { url: image.to_owned(), reason: "its manifest is no JSON".into() };
        serde_json::from_slice::<Value>(text).map_err(bad)
    };
    let published = repository.manifest(&reference).await?;
    let manifest = parsed(&published.content)?;
    if manifest.get("manifests").is_some() {
        return Ok(of_index(&manifest));
    }
    let Some(digest) = manifest.pointer("/config/digest").and_then(Value::as_str) else {
        return Err(DownloadError::Form { url: image.to_owned(), reason: "it has no configuration".into() });
    };
    let configuration = parsed(&repository.document(&published, digest).await?)?;
    Ok(configuration.get("architecture").and_then(Value::as_str).map(str::to_owned).into_iter().collect())
}

fn of_index(index: &Value) -> Vec<String> {
    let variants = index.get("manifests").and_then(Value::as_array).into_iter().flatten();
    let platforms = variants.filter_map(|variant| variant.get("platform"));
    let linux = platforms.filter(|platform| platform.get("os").and_then(Value::as_str) == Some("linux"));
    linux.filter_map(|platform| platform.get("architecture")?.as_str().map(str::to_owned)).collect()
}

/// An image reference, parsed by the rules of container runtimes.
#[derive(Debug, PartialEq, Eq)]
struct Place {
    host: String,
    path: String,
    /// A tag or a digest. The digest takes precedence.
    reference: String,
}

impl Place {
    fn of(image: &str) -> Self {
        let (name, digest) =
            image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
        let (name, tag) = match name.rsplit_once(':') {
            // A colon that is followed by a slash belongs to a port, not to a tag.
            Some((name, tag)) if !tag.contains('/') => (name, Some(tag)),
            _ => (name, None),
        };
        let is_host = |part: &str| part.contains(['.', ':']) || part == "localhost";
        let (host, path) =
            name.split_once('/').filter(|(first, _)| is_host(first)).unwrap_or((DOCKER_HUB.0, name));
        let (host, path) = match host == DOCKER_HUB.0 {
            true if path.contains('/') => (DOCKER_HUB.1, path.to_owned()),
            true => (DOCKER_HUB.1, format!("library/{path}")),
            false => (host, path.to_owned()),
        };
        Self { host: host.to_owned(), path, reference: digest.or(tag).unwrap_or("latest").to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn images_are_where_container_runtimes_look() {
        let check = |image: &str, host: &str, path: &str, reference: &str| {
            let expected = Place { host: host.into(), path: path.into(), reference: reference.into() };
            assert_eq!(Place::of(image), expected, "{image}");
        };
        check("busybox", "registry-1.docker.io", "library/busybox", "latest");
        check("flannel/flannel:v1", "registry-1.docker.io", "flannel/flannel", "v1");
        check("docker.io/a/b@sha256:0", "registry-1.docker.io", "a/b", "sha256:0");
        check("localhost:5000/a:1", "localhost:5000", "a", "1");
        check("registry.k8s.io/kube-proxy:v1.37.0@sha256:0", "registry.k8s.io", "kube-proxy", "sha256:0");
    }

    #[test]
    fn an_index_lists_processors_and_also_what_is_no_image() {
        let variant =
            |os: &str, architecture: &str| json!({ "platform": { "os": os, "architecture": architecture } });
        let variants =
            [variant("linux", "amd64"), variant("windows", "arm64"), variant("unknown", "unknown")];
        assert_eq!(of_index(&json!({ "manifests": variants })), ["amd64"]);
    }
}
