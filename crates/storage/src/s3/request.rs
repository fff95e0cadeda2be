//! Requests to a bucket: signing, repeating, and reading refusals.

use std::cell::Cell;
use std::time::Duration;

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings,
    UriPathNormalizationMode, sign,
};
use aws_sigv4::sign::v4::SigningParams;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cluster::kube::{Body, WebServer};
use http::response::Parts;
use http::{HeaderMap, Method, Response};
use http_body_util::{BodyExt, Limited};
use jiff::fmt::rfc2822::DateTimeParser;
use jiff::{SignedDuration, Timestamp};
use md5::{Digest, Md5};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use roxmltree::{Document, Node};
use tokio::time::{sleep, timeout};

use super::settings::Settings;
use crate::{StorageError, transfer_limit};

/// What a signature wants encoded in a query, and in a path.
const QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const PATH: &AsciiSet = &QUERY.remove(b'/');
/// The pauses before a request is repeated, in seconds.
const PAUSES: [u64; 4] = [1, 2, 4, 8];
/// Servers accept a signature for at least five minutes.
const TOLERATED_SKEW: SignedDuration = SignedDuration::from_mins(4);
/// More than a page of 1000 objects with the longest names.
const ANSWER_LIMIT: usize = 8 << 20;
/// A larger body is covered by its signed MD5 alone, which saves hashing it twice.
const LARGEST_SIGNED: usize = 1 << 20;
const LONGEST_MESSAGE: usize = 200;

/// A request for an object, or with an empty key for the bucket.
#[derive(Clone)]
pub(super) struct Request<'a> {
    /// For messages: `list objects`.
    pub action: &'static str,
    pub method: Method,
    pub key: &'a str,
    pub query: Vec<(&'static str, &'a str)>,
    pub body: Bytes,
    /// The first byte that is wanted.
    pub from: u64,
}

impl<'a> Request<'a> {
    pub fn new(
        action: &'static str,
        method: Method,
        key: &'a str,
        query: &[(&'static str, &'a str)],
    ) -> Self {
        Self { action, method, key, query: query.into(), body: Bytes::new(), from: 0 }
    }
}

pub(super) struct Client {
    pub settings: Settings,
    pub web: WebServer,
    /// The host and port of the proxy, for messages.
    pub proxy: Option<String>,
    /// `s3://BUCKET`.
    pub place: String,
    /// How far the server's clock is ahead.
    pub skew: Cell<SignedDuration>,
}

impl Client {
    /// Sends a request until it succeeds or fails for good. Returns the headers and the text of the answer.
    pub async fn exchange(&self, request: &Request<'_>) -> Result<(HeaderMap, String), StorageError> {
        repeated(async || {
            let (parts, body) = self.send(request).await?.into_parts();
            let text = self.text(body).await?;
            // Completing an upload can fail after the status 200.
            let is_error = Document::parse(&text).is_ok_and(|it| it.root_element().has_tag_name("Error"));
            if is_error { Err(self.refusal(request, &parts, &text)) } else { Ok((parts.headers, text)) }
        })
        .await
    }

    /// Sends a request, and once more if the server's clock differs from this one.
    pub async fn send(&self, request: &Request<'_>) -> Result<Response<Body>, StorageError> {
        let mut is_corrected = false;
        loop {
            let (signed, server) = (self.signed(request)?, self.server());
            let sent = self
                .within(transfer_limit(request.body.len() as u64), self.web.send(signed, &server))
                .await?;
            let response = sent.map_err(|e| StorageError::of_request(&server, self.proxy.as_deref(), e))?;
            if response.status().is_success() {
                return Ok(response);
            }
            let (parts, body) = response.into_parts();
            let date =
                header(&parts.headers, "date").and_then(|it| DateTimeParser::new().parse_timestamp(it).ok());
            match date.map(|date| date.duration_since(Timestamp::now())) {
                Some(skew) if !is_corrected && (skew - self.skew.get()).abs() > TOLERATED_SKEW => {
                    self.skew.set(skew)
                }
                _ => return Err(self.refusal(request, &parts, &self.text(body).await.unwrap_or_default())),
            }
            is_corrected = true;
        }
    }

    /// Fails if the server takes longer.
    pub async fn within<T>(&self, limit: Duration, work: impl Future<Output = T>) -> Result<T, StorageError> {
        timeout(limit, work)
            .await
            .map_err(|_| self.unreachable(format!("no response within {} s", limit.as_secs())))
    }

    pub fn unreachable(&self, reason: impl ToString) -> StorageError {
        StorageError::Unreachable {
            server: self.server(),
            proxy: self.proxy.clone(),
            reason: reason.to_string(),
        }
    }

    pub fn odd(&self, reason: impl ToString) -> StorageError {
        StorageError::Answer { place: self.server(), reason: reason.to_string() }
    }

    /// Parses an answer that must have this root element.
    pub fn document<'t>(&self, text: &'t str, root: &str) -> Result<Document<'t>, StorageError> {
        let document = Document::parse(text).ok().filter(|it| it.root_element().has_tag_name(root));
        document.ok_or_else(|| self.odd(format!("the answer is no {root} of S3")))
    }

    fn server(&self) -> String {
        self.settings.server.to_string().trim_end_matches('/').into()
    }

    async fn text(&self, body: Body) -> Result<String, StorageError> {
        let collected = self
            .within(transfer_limit(ANSWER_LIMIT as u64), Limited::new(body, ANSWER_LIMIT).collect())
            .await?;
        // A server that takes long to complete an upload sends spaces meanwhile.
        Ok(String::from_utf8_lossy(&collected.map_err(|e| self.unreachable(e))?.to_bytes()).trim().to_owned())
    }

    fn signed(&self, request: &Request<'_>) -> Result<http::Request<Body>, StorageError> {
        let Settings { key_id, secret, token, region, server, root, .. } = &self.settings;
        let Request { method, key, query, body, from, .. } = request;
        let query: Vec<String> = query
            .iter()
            .map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, QUERY)))
            .collect();
        let slash = if key.is_empty() && !root.is_empty() { "" } else { "/" };
        let mark = if query.is_empty() { "" } else { "?" };
        let path = format!("{root}{slash}{}{mark}{}", utf8_percent_encode(key, PATH), query.join("&"));
        let mut headers = vec![("host", server.authority().map(ToString::to_string).unwrap_or_default())];
        headers.extend((*from > 0).then(|| ("range", format!("bytes={from}-"))));
        if matches!(*method, Method::PUT | Method::POST) {
            // Buckets with object lock demand the digest.
            headers.extend([
                ("content-length", body.len().to_string()),
                ("content-md5", STANDARD.encode(Md5::digest(body))),
            ]);
        }

        let mut settings = SigningSettings::default();
        settings.percent_encoding_mode = PercentEncodingMode::Single;
        settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
        settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;
        let token = token.as_ref().map(|token| token.expose().clone());
        let identity = Credentials::new(key_id, secret.expose(), token, None, "file").into();
        let now = Timestamp::now().checked_add(self.skew.get()).map_err(|e| self.odd(e))?;
        let parameters = SigningParams::builder()
            .identity(&identity)
            .region(region)
            .name("s3")
            .time(now.try_into().map_err(|e| self.odd(e))?)
            .settings(settings);
        let parameters = parameters.build().map_err(|e| self.odd(e))?.into();
        let payload = if body.len() > LARGEST_SIGNED {
            SignableBody::UnsignedPayload
        } else {
            SignableBody::Bytes(body)
        };
        let pairs = || headers.iter().map(|(name, value)| (*name, value.as_str()));
        let signable =
            SignableRequest::new(method.as_str(), format!("{}{path}", self.server()), pairs(), payload);
        let (instructions, _) =
            signable.and_then(|it| sign(it, &parameters)).map_err(|e| self.odd(e))?.into_parts();

        let built = http::Request::builder().method(method).uri(path);
        let built = pairs()
            .chain(instructions.headers())
            .fold(built, |built, (name, value)| built.header(name, value));
        built.body(body.clone().into()).map_err(|e| self.odd(e))
    }

    fn refusal(&self, request: &Request<'_>, answer: &Parts, text: &str) -> StorageError {
        let document = Document::parse(text).ok();
        let field = |name| document.as_ref().and_then(|it| child(it.root_element(), name));
        let shown =
            |text: &str| text.chars().filter(|c| !c.is_control()).take(LONGEST_MESSAGE).collect::<String>();
        let (server, status) = (self.server(), answer.status.as_u16());
        if field("Code").is_none() {
            if status == 400 && text.contains("HTTP request") && text.contains("HTTPS") {
                return StorageError::Scheme { server, is_tls_wanted: true };
            }
            // A proxy for requests without TLS answers in place of the server.
            if self.proxy.is_some()
                && server.starts_with("http:")
                && matches!(status, 401 | 403 | 407 | 500..)
            {
                return self.unreachable(format!("the response is {}", answer.status));
            }
        }
        let region = header(&answer.headers, "x-amz-bucket-region").or_else(|| field("Region"));
        StorageError::Refused {
            place: self.place.clone(),
            action: request.action,
            status,
            code: shown(field("Code").unwrap_or_default()),
            message: shown(field("Message").or(answer.status.canonical_reason()).unwrap_or_default()),
            region: region.filter(|region| !region.is_empty() && *region != self.settings.region).map(shown),
        }
    }
}

/// Repeats an attempt while its failure may pass.
pub(super) async fn repeated<T>(
    mut attempt: impl AsyncFnMut() -> Result<T, StorageError>,
) -> Result<T, StorageError> {
    let mut pauses = PAUSES.into_iter();
    loop {
        match (attempt().await, pauses.next()) {
            (Err(e), Some(pause)) if e.may_pass() => sleep(Duration::from_secs(pause)).await,
            (outcome, _) => return outcome,
        }
    }
}

pub(super) fn header<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

/// The text of an element's first child with this name.
pub(super) fn child<'a>(element: Node<'a, '_>, name: &str) -> Option<&'a str> {
    element.children().find(|it| it.has_tag_name(name))?.text()
}
