//! A folder in an S3 bucket.

mod request;
mod settings;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use cluster::kube::{Proxies, WebServer};
use futures_util::{StreamExt, TryStreamExt, stream};
use host::{Host, Observe};
use http::{Method, StatusCode};
use http_body_util::BodyExt;
use pki::Certificate;

use self::request::{Client, Request, child, header, repeated};
use self::settings::Settings;
use crate::{Access, Object, PATIENCE, StorageError, read_named};

/// S3 demands at least 5 MiB for each part but the last, and at most 10,000 parts.
const PART: u64 = 8 << 20;
const MOST_PARTS: u64 = 10_000;
const PARTS_AT_ONCE: usize = 3;
/// With 1000 objects on each, more than any folder of backups has.
const MOST_PAGES: usize = 200;
const STORE: &str = "store an object";

pub(crate) struct Bucket {
    client: Client,
    prefix: String,
}

impl Bucket {
    pub fn open(
        host: &dyn Observe,
        (bucket, prefix): (&str, &str),
        access: Access<'_>,
        proxies: &Proxies<'_>,
    ) -> Result<Self, StorageError> {
        let unusable = |path: &Path, reason| StorageError::Unusable { path: path.into(), reason };
        let path = access.credentials.ok_or(StorageError::NoCredentials)?;
        let settings = Settings::parse(&String::from_utf8_lossy(read_named(host, path)?.expose()), bucket);
        let settings = settings.map_err(|reason| unusable(path, reason))?;
        let named = settings.authorities.as_ref().map(|name| path.parent().unwrap_or(path).join(name));
        let authorities = access.trust.or(named.as_deref()).map(|path| {
            let all = Certificate::parse_all_pem(read_named(host, path)?.expose())
                .map_err(|e| unusable(path, e.to_string()))?;
            Ok::<_, StorageError>(all.iter().map(|it| it.der().to_vec()).collect())
        });
        let server = settings.server.to_string();
        let web = WebServer::new(settings.server.clone(), authorities.transpose()?, &server, proxies);
        let web = web.map_err(|e| StorageError::of_request(&server, e))?;
        let client = Client { settings, web, place: format!("s3://{bucket}"), skew: Cell::default() };
        Ok(Self { client, prefix: prefix.into() })
    }

    fn key(&self, object: &Object) -> String {
        format!("{}{}", self.prefix, object.path())
    }

    pub async fn list(&self, folder: Option<&str>, limit: Duration) -> Result<Vec<Object>, StorageError> {
        let prefix = folder.map_or_else(|| self.prefix.clone(), |folder| format!("{}{folder}/", self.prefix));
        let (client, mut objects, mut token) = (&self.client, Vec::new(), None::<String>);
        for _ in 0..MOST_PAGES {
            let mut request =
                Request::new("list objects", Method::GET, "", &[("list-type", "2"), ("prefix", &prefix)]);
            request.query.extend(token.as_deref().map(|token| ("continuation-token", token)));
            let (_, text) = client.within(limit, client.exchange(&request)).await??;
            let page = client.document(&text, "ListBucketResult")?;
            let page = page.root_element();
            objects.extend(page.children().filter(|it| it.has_tag_name("Contents")).filter_map(|it| {
                Object::at(
                    child(it, "Key")?.strip_prefix(&self.prefix)?,
                    child(it, "Size").map_or(Ok(0), str::parse).ok()?,
                )
            }));
            if child(page, "IsTruncated") != Some("true") {
                return Ok(objects);
            }
            let next = child(page, "NextContinuationToken").filter(|next| Some(*next) != token.as_deref());
            token = Some(
                next.ok_or_else(|| client.odd("its list of objects is incomplete, and names no next page"))?
                    .into(),
            );
        }
        Err(client.odd(format!(
            "the folder has more than {MOST_PAGES} pages of objects; use one for backups alone"
        )))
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

    /// After a break, goes on where it was.
    pub async fn get(&self, host: &dyn Host, object: &Object, path: &Path) -> Result<(), StorageError> {
        let (client, key) = (&self.client, self.key(object));
        let (mut file, mut size) = (host.begin_file(path, 0o600)?, 0);
        repeated(async || {
            let response = client
                .send(&Request { from: size, ..Request::new("hand out an object", Method::GET, &key, &[]) })
                .await?;
            if size > 0 && response.status() != StatusCode::PARTIAL_CONTENT {
                return Err(client.odd("it cannot resume a download"));
            }
            let mut body = response.into_body();
            while size < object.size {
                let incomplete =
                    || StorageError::Incomplete { name: object.path(), size, expected: object.size };
                let frame = client.within(PATIENCE, body.frame()).await?.ok_or_else(incomplete)?;
                let data = frame.map_err(|e| client.unreachable(e))?.into_data().unwrap_or_default();
                file.append(&data)?;
                size += data.len() as u64;
            }
            if size == object.size {
                Ok(())
            } else {
                Err(client.odd("an object is larger than it is listed"))
            }
        })
        .await?;
        Ok(file.complete(&[])?)
    }

    pub async fn delete(&self, object: &Object) -> Result<(), StorageError> {
        match self
            .client
            .exchange(&Request::new("delete an object", Method::DELETE, &self.key(object), &[]))
            .await
        {
            // Unlike Amazon's, some servers report that an object was gone already.
            Ok(_) | Err(StorageError::Refused { status: 404, .. }) => Ok(()),
            Err(e) => Err(e),
        }
    }
}
