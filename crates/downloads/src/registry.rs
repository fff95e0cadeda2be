//! A read-only client for image registries, following the OCI distribution specification.
//!
//! `oci-client` cannot replace it. That library takes no certificate verifier, follows redirects to plain HTTP, and reads
//! manifests of any size. It also hides `Retry-After`, and the URL after redirects, which [`Repository::document`] needs.

use std::path::Path;

use cluster::kube::{Answer, Question};
use http::{StatusCode, header};
use serde_json::Value;

use crate::transfer::sha256;
use crate::{DownloadError, FileRequest, Source};

/// The media types that are accepted for a manifest.
const MANIFESTS: &str = "application/vnd.oci.image.index.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, \
                         application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json";
const LARGEST_MANIFEST: u64 = 4 << 20;

/// A manifest as a server has sent it.
pub(crate) struct Manifest {
    pub content: Vec<u8>,
    /// The final URL, after redirects.
    url: String,
}

/// One repository in a registry.
pub(crate) struct Repository<'a> {
    source: &'a Source<'a>,
    /// `https://registry.k8s.io/v2/coredns/coredns`
    url: String,
    /// The anonymous bearer token, if the registry requires one.
    token: Option<String>,
    /// Where the token comes from.
    token_url: Option<String>,
}

impl<'a> Repository<'a> {
    pub fn new(source: &'a Source<'a>, host: &str, name: &str) -> Self {
        Self {
            source,
            url: format!("{}/{name}", source.mirrors.registry(host)),
            token: None,
            token_url: None,
        }
    }

    /// A manifest by its tag or digest.
    pub async fn manifest(&mut self, reference: &str) -> Result<Manifest, DownloadError> {
        let url = format!("{}/manifests/{reference}", self.url);
        let found = match self.ask(&url).await? {
            Ok(manifest) => manifest,
            Err(refused) => {
                self.token_url = token_url(&refused);
                self.token = Some(self.fetch_token().await?.ok_or_else(|| DownloadError::status(&refused))?);
                self.ask(&url).await?.map_err(|refused| DownloadError::status(&refused))?
            }
        };
        match reference.strip_prefix("sha256:") {
            Some(expected) => check(&url, expected, found.content.as_slice()).map(|()| found),
            None => Ok(found),
        }
    }

    /// Fetches a small blob that this manifest names.
    ///
    /// A registry can consist of several servers, not all of which have every signature. The server that
    /// returned the manifest is therefore tried first.
    pub async fn document(&self, manifest: &Manifest, digest: &str) -> Result<Vec<u8>, DownloadError> {
        let usual = format!("{}/blobs/{digest}", self.url);
        let nearby =
            manifest.url.rsplit_once("/manifests/").map(|(server, _)| format!("{server}/blobs/{digest}"));
        if let Some(nearby) = nearby.filter(|nearby| *nearby != usual)
            && let Ok(found) = self.blob(&nearby, digest).await
        {
            return Ok(found);
        }
        self.blob(&usual, digest).await
    }

    async fn blob(&self, url: &str, digest: &str) -> Result<Vec<u8>, DownloadError> {
        // Do not send the token to other servers.
        let authorization = self.token.as_deref().filter(|_| url.starts_with(&self.url));
        let question = Question { authorization, ..Question::get(url) };
        let found = self.source.answer(&question, LARGEST_MANIFEST).await?;
        check(url, digest.trim_start_matches("sha256:"), &found).map(|()| found)
    }

    /// Saves a blob of a digest such as `sha256:0123`.
    pub async fn save(&self, what: &str, digest: &str, size: u64, path: &Path) -> Result<(), DownloadError> {
        let url = format!("{}/blobs/{digest}", self.url);
        let Some(sha256) = digest.strip_prefix("sha256:") else {
            return Err(DownloadError::Form { url, reason: "its digest is no SHA-256".into() });
        };
        let wanted = FileRequest {
            what,
            url: &url,
            sha256: Some(sha256),
            largest: size,
            authorization: self.token.as_deref(),
        };
        let download = async {
            match self.source.save_now(&wanted, path).await {
                // Tokens last a few minutes, which a download may have spent in the queue.
                Err(e) if e.is_unauthorized() => {
                    let token = self.fetch_token().await?.ok_or(e)?;
                    self.source.save_now(&FileRequest { authorization: Some(&token), ..wanted }, path).await
                }
                saved => saved,
            }
        };
        self.source.queue.run(path, download).await.map(drop)
    }

    /// Requests a manifest. The inner `Err` is a response that asks for a token.
    async fn ask(&self, url: &str) -> Result<Result<Manifest, Answer>, DownloadError> {
        let question = Question {
            authorization: self.token.as_deref(),
            headers: vec![(header::ACCEPT, MANIFESTS.into())],
            ..Question::get(url)
        };
        let attempt = async || {
            let answer = self.source.ask(&question).await?;
            match answer.status {
                StatusCode::UNAUTHORIZED => Ok(Err(answer)),
                status if status.is_success() => {
                    let url = answer.url.clone();
                    let content = self.source.body(answer, LARGEST_MANIFEST).await?;
                    Ok(Ok(Manifest { content, url }))
                }
                _ => Err(DownloadError::status(&answer)),
            }
        };
        self.source.persist(attempt).await
    }

    /// Requests a new token; `None` if the registry offers none.
    async fn fetch_token(&self) -> Result<Option<String>, DownloadError> {
        let Some(url) = &self.token_url else { return Ok(None) };
        let answer: Value =
            serde_json::from_slice(&self.source.read(url, 1 << 20).await?).unwrap_or_default();
        let token = ["token", "access_token"].iter().find_map(|name| answer.get(name)?.as_str());
        Ok(token.map(|token| format!("Bearer {token}")))
    }
}

/// The URL that the registry's challenge names.
fn token_url(refused: &Answer) -> Option<String> {
    let challenge = refused.headers.get(header::WWW_AUTHENTICATE)?.to_str().ok()?.strip_prefix("Bearer ")?;
    let field = |name: &str| {
        let (_, rest) = challenge.split_once(&format!("{name}=\""))?;
        rest.split_once('"').map(|(value, _)| value)
    };
    let (service, scope) = (field("service").unwrap_or_default(), field("scope").unwrap_or_default());
    Some(format!("{}?service={service}&scope={scope}", field("realm")?))
}

fn check(url: &str, expected: &str, content: &[u8]) -> Result<(), DownloadError> {
    let found = sha256(content);
    if found == expected {
        Ok(())
    } else {
        Err(DownloadError::Content { url: url.to_owned(), expected: expected.to_owned(), found })
    }
}
