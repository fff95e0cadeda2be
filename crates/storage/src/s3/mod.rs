//! A folder in an S3 bucket.

mod listing;
mod request;
mod settings;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::path::Path;

use bytes::Bytes;
use cluster::kube::WebServer;
use futures_util::{StreamExt, TryStreamExt, stream};
use host::{Host, HostError, Observe};
use http::{Method, StatusCode};
use http_body_util::BodyExt;
use pki::Certificate;

use self::request::{Client, Request, child, header, repeated};
use self::settings::Settings;
use crate::comparison::Comparison;
use crate::{Access, Deletion, Object, PATIENCE, StorageError, read_named};

/// S3 demands at least 5 MiB for each part but the last, and at most 10,000 parts.
const PART: u64 = 8 << 20;
const MOST_PARTS: u64 = 10_000;
const PARTS_AT_ONCE: usize = 3;
const STORE: &str = "store an object";

pub(crate) struct Bucket {
    client: Client,
    name: String,
    prefix: String,
}

impl Bucket {
    pub fn open(
        host: &dyn Observe,
        (bucket, prefix): (&str, &str),
        access: Access<'_>,
    ) -> Result<Self, StorageError> {
        let unusable = |path: &Path, reason| StorageError::Unusable { path: path.into(), reason };
        let path = access.credentials.ok_or(StorageError::NoCredentials)?;
        let settings = Settings::parse(read_named(host, path)?.expose(), bucket);
        let settings = settings.map_err(|reason| unusable(path, reason))?;
        let named = settings.authorities.as_ref().map(|name| path.parent().unwrap_or(path).join(name));
        let authorities = access.trust.or(named.as_deref()).map(|path| {
            let all = Certificate::parse_all_pem(read_named(host, path)?.expose().as_bytes())
                .map_err(|e| unusable(path, e.to_string()))?;
            Ok::<_, StorageError>(all.iter().map(|it| it.der().to_vec()).collect())
        });
        let server = settings.server.to_string();
        let proxy = settings.proxy(access.variables);
        let web =
            WebServer::new(settings.server.clone(), authorities.transpose()?, &server, &|_, _| proxy.clone());
        // What precedes the last `@` may be a password.
        let proxy = proxy.as_deref().and_then(|it| it.rsplit('@').next()?.rsplit("://").next());
        let proxy = proxy.map(|it| it.trim_end_matches('/').to_owned());
        let web = web.map_err(|e| StorageError::of_request(&server, proxy.as_deref(), e))?;
        let client = Client { settings, web, proxy, place: format!("s3://{bucket}"), skew: Cell::default() };
        Ok(Self { client, name: bucket.into(), prefix: prefix.into() })
    }

    fn key(&self, object: &Object) -> String {
        format!("{}{}", self.prefix, object.path())
    }

    pub async fn put(&self, host: &dyn Observe, object: &Object, file: &Path) -> Result<(), StorageError> {
        let (client, key, size) = (&self.client, &self.key(object), object.size);
        let length = PART.max(size.div_ceil(MOST_PARTS));
        let part = |index: u64| {
            let (offset, expected) = (index * length, length.min(size - index * length));
            match host.read_part(file, offset, expected as usize)? {
                part if part.len() as u64 == expected => Ok(Bytes::from(part)),
                part => Err(StorageError::Incomplete {
                    name: object.path(),
                    size: offset + part.len() as u64,
                    expected: size,
                }),
            }
        };
        if size <= length {
            return client
                .exchange(&Request { body: part(0)?, ..Request::new(STORE, Method::PUT, key, &[]) })
                .await
                .map(drop);
        }
        let (_, text) = client.exchange(&Request::new(STORE, Method::POST, key, &[("uploads", "")])).await?;
        let begun = client.document(&text, "InitiateMultipartUploadResult")?;
        let id = child(begun.root_element(), "UploadId").ok_or_else(|| client.odd("the upload has no ID"))?;
        let upload = async |index: u64| {
            let number = (index + 1).to_string();
            let request = Request::new(STORE, Method::PUT, key, &[("partNumber", &number), ("uploadId", id)]);
            let (headers, _) = client.exchange(&Request { body: part(index)?, ..request }).await?;
            let tag = header(&headers, "etag").ok_or_else(|| client.odd("a part has no ETag"))?;
            let tag = tag.replace('&', "&amp;").replace('<', "&lt;");
            Ok::<_, StorageError>(format!("<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>"))
        };
        let completed = async {
            let parts = stream::iter(0..size.div_ceil(length)).map(&upload).buffered(PARTS_AT_ONCE);
            let parts: String = parts.try_collect().await?;
            let body = format!(
                "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{parts}</CompleteMultipartUpload>"
            );
            client
                .exchange(&Request {
                    body: body.into(),
                    ..Request::new(STORE, Method::POST, key, &[("uploadId", id)])
                })
                .await
        };
        let Err(error) = completed.await else { return Ok(()) };
        // The answer to the first attempt may have been lost.
        if matches!(error, StorageError::Refused { status: 404, .. })
            && self.list(Some(&object.folder), PATIENCE).await?.contains(object)
        {
            return Ok(());
        }
        // If the server is away, the next upload sweeps.
        let _ = self.abort(key, id).await;
        Err(error)
    }

    async fn abort(&self, key: &str, id: &str) -> Result<(), StorageError> {
        self.client
            .send(&Request::new("abort an upload", Method::DELETE, key, &[("uploadId", id)]))
            .await
            .map(drop)
    }

    /// Takes one page of uploads, which is far more than a run leaves.
    pub async fn sweep(&self, folder: &str, is_abandoned: impl Fn(&str) -> bool) -> Result<(), StorageError> {
        let prefix = format!("{}{folder}/", self.prefix);
        let request = Request::new("list uploads", Method::GET, "", &[("prefix", &prefix), ("uploads", "")]);
        let (_, text) = self.client.exchange(&request).await?;
        let page = self.client.document(&text, "ListMultipartUploadsResult")?;
        for upload in page.root_element().children().filter(|it| it.has_tag_name("Upload")) {
            if let (Some(key), Some(id)) = (child(upload, "Key"), child(upload, "UploadId"))
                && key.strip_prefix(&prefix).is_some_and(&is_abandoned)
            {
                self.abort(key, id).await?;
            }
        }
        Ok(())
    }

    pub async fn get(&self, host: &dyn Host, object: &Object, path: &Path) -> Result<(), StorageError> {
        let mut file = host.begin_file(path, 0o600)?;
        if self.download(object, object.size, |data| file.append(data).map(|()| true)).await? {
            Ok(file.complete(&[])?)
        } else {
            Err(self.client.odd(format!("{} does not have the size with which it is listed", object.path())))
        }
    }

    pub async fn holds(&self, object: &Object, mut comparison: Comparison<'_>) -> Result<bool, StorageError> {
        self.download(object, comparison.size, |data| comparison.continues_with(data)).await
    }

    /// Hands an object to `accept` piece by piece, and resumes after a break. Returns whether the object has the expected size, and
    /// every piece was accepted.
    async fn download(
        &self,
        object: &Object,
        expected: u64,
        mut accept: impl FnMut(&[u8]) -> Result<bool, HostError>,
    ) -> Result<bool, StorageError> {
        let (client, key, mut size) = (&self.client, self.key(object), 0);
        let version = object.version.as_deref().map(|version| ("versionId", version));
        let request = Request::new("hand out an object", Method::GET, &key, version.as_slice());
        repeated(async || {
            let response = client.send(&Request { from: size, ..request.clone() }).await?;
            if size > 0 && response.status() != StatusCode::PARTIAL_CONTENT {
                return Err(client.odd("it cannot resume a download"));
            }
            let length = header(response.headers(), "content-length").and_then(|it| it.parse::<u64>().ok());
            if length.is_some_and(|length| length != expected - size) {
                return Ok(false);
            }
            let mut body = response.into_body();
            while let Some(frame) = client.within(PATIENCE, body.frame()).await? {
                let data = frame.map_err(|e| client.unreachable(e))?.into_data().unwrap_or_default();
                size += data.len() as u64;
                if size > expected || !accept(&data)? {
                    return Ok(false);
                }
            }
            if size == expected {
                Ok(true)
            } else {
                Err(StorageError::Incomplete { name: object.path(), size, expected })
            }
        })
        .await
    }

    pub async fn delete(&self, object: &Object) -> Result<Deletion, StorageError> {
        if object.version.is_some() {
            return Ok(Deletion::Hidden);
        }
        let key = self.key(object);
        match self.client.exchange(&Request::new("delete an object", Method::DELETE, &key, &[])).await {
            Ok((headers, _)) if header(&headers, "x-amz-delete-marker") == Some("true") => {
                Ok(Deletion::Hidden)
            }
            // Unlike Amazon's, some servers report that an object was gone already.
            Ok(_) | Err(StorageError::Refused { status: 404, .. }) => Ok(Deletion::Removed),
            Err(e) => Err(e),
        }
    }
}
