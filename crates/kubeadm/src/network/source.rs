//! Loads the manifest of a Pod network: that of a known plugin, a file, or a URL.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};

use super::error::NetworkError;
use super::known::{CHOICES, Choice};
use super::manifest::Manifest;
use super::published::recognize;
use crate::Context;

/// The timeout for downloading a manifest.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Where the manifest of the Pod network comes from, as the user has specified it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    Known(&'static Choice),
    File(PathBuf),
    Url(String),
}

/// A parsed manifest, and where it came from.
pub(super) struct LoadedManifest {
    pub manifest: Manifest,
    /// The source, as messages name it.
    pub origin: String,
    /// The plugin's version, if the text is exactly a manifest that the plugin's authors have published.
    pub published: Option<&'static str>,
}

impl Source {
    /// Parses the user's argument. Known names have priority, so a file called `flannel` must be given as `./flannel`.
    pub fn parse(text: &str) -> Self {
        if let Some(choice) = CHOICES.iter().find(|choice| choice.name == text) {
            return Self::Known(choice);
        }
        if text.starts_with("https://") || text.starts_with("http://") {
            Self::Url(text.to_owned())
        } else {
            Self::File(text.into())
        }
    }

    /// The Flannel backend, if the user chose one.
    pub(super) fn backend(&self) -> Option<Value> {
        let Self::Known(Choice { backend: Some(backend), .. }) = self else { return None };
        Some(json!({ "Type": backend }))
    }

    /// The name, path or URL that the user gave.
    pub fn name(&self) -> String {
        match self {
            Self::Known(choice) => choice.name.to_owned(),
            Self::File(path) => path.display().to_string(),
            Self::Url(url) => url.clone(),
        }
    }

    pub(super) async fn read(&self, context: Context<'_>) -> Result<LoadedManifest, NetworkError> {
        let (text, origin) = match self {
            Self::Known(choice) => {
                let title = choice.network.title;
                let published = choice.network.published().ok_or(NetworkError::Rendered { title })?;
                let text = match published.text() {
                    Some(text) => text.to_owned(),
                    None => download(context, published.url, Some(published.digest)).await?,
                };
                (text, format!("the manifest of {title}"))
            }
            Self::Url(url) => (download(context, url, None).await?, url.clone()),
            Self::File(path) => {
                let name = path.display().to_string();
                let missing = || NetworkError::Unknown { name: name.clone() };
                let text = context.host.read_text(path)?.ok_or_else(missing)?;
                (String::from_utf8_lossy(&text).into_owned(), name)
            }
        };
        let published = recognize(text.as_bytes()).map(|published| published.version);
        match Manifest::parse(&text) {
            Ok(manifest) => Ok(LoadedManifest { manifest, origin, published }),
            Err(source) => Err(NetworkError::Manifest { origin, source }),
        }
    }
}

/// Downloads a manifest, and checks its SHA-256 digest if one is known.
async fn download(
    context: Context<'_>,
    url: &str,
    digest: Option<&'static str>,
) -> Result<String, NetworkError> {
    let failed = |source| NetworkError::Download { url: url.to_owned(), digest, source };
    let text = context.fetch(url, DOWNLOAD_TIMEOUT).await.map_err(failed)?;
    if is_wanted(&text, digest) { Ok(text) } else { Err(NetworkError::Changed { url: url.to_owned() }) }
}

/// Whether the text has the expected digest. A server might send another plugin's manifest, or an older version.
fn is_wanted(text: &str, digest: Option<&str>) -> bool {
    digest.is_none_or(|wanted| recognize(text.as_bytes()).is_some_and(|found| found.digest == wanted))
}

#[cfg(test)]
mod tests {
    use super::super::known::{CALICO, FLANNEL};
    use super::*;

    #[test]
    fn another_manifest_that_is_known_is_not_the_one_that_was_asked_for() {
        let flannel = FLANNEL.published().unwrap();
        let text = flannel.text().unwrap();
        assert!(is_wanted(text, Some(flannel.digest)) && is_wanted("anything", None));
        assert!(!is_wanted(text, Some(CALICO.published().unwrap().digest)));
        assert!(!is_wanted("anything", Some(flannel.digest)));
    }
}
