//! Looks up the processor architectures for which an image is published.

use serde_json::Value;

use crate::image::{full_reference, split_reference};
use crate::registry::Repository;
use crate::{DownloadError, Source};

/// The Linux architectures of an image, such as `amd64`.
pub async fn processors(source: &Source<'_>, image: &str) -> Result<Vec<String>, DownloadError> {
    let reference = full_reference(image);
    let (host, path, tag) = split_reference(&reference)?;
    let mut repository = Repository::new(source, host, path);
    let parsed = |text: &[u8]| {
        let bad = |_| DownloadError::Form { url: image.to_owned(), reason: "its manifest is no JSON".into() };
        serde_json::from_slice::<Value>(text).map_err(bad)
    };
    let published = repository.manifest(tag).await?;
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_index_lists_processors_and_also_what_is_no_image() {
        let variant =
            |os: &str, architecture: &str| json!({ "platform": { "os": os, "architecture": architecture } });
        let variants =
            [variant("linux", "amd64"), variant("windows", "arm64"), variant("unknown", "unknown")];
        assert_eq!(of_index(&json!({ "manifests": variants })), ["amd64"]);
    }
}
