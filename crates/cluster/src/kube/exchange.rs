//! One request and its complete response, with a timeout, a size limit, and retries on `Retry-After`.
//!
//! Corresponds to `client-go/rest/with_retry.go`.

use std::sync::PoisonError;
use std::time::{Duration, Instant};

use http::{HeaderMap, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use kube::client::Body;
use tokio::time::{sleep, timeout};

use super::{ApiError, Client, Trust};

/// The size limit for responses of an untrusted server. Only single objects are read from one, and none is larger.
const UNTRUSTED_SIZE: usize = 4 << 20;
/// The size limit for responses of a trusted server. It exceeds any list in the largest clusters.
const TRUSTED_SIZE: usize = 512 << 20;
/// Timeout for the complete response of a trusted server, which may take longer than its first byte.
const TRUSTED_RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);
/// How many times a request is retried after `Retry-After`. client-go has the same limit.
const MAX_RETRIES: usize = 10;
/// The total time for those retries if the caller has set no deadline.
const RETRY_AFTER_TIMEOUT: Duration = Duration::from_secs(30);

/// A request gets at least this long even near the deadline, so that the last error is the real cause and not
/// a timeout.
const MIN_REQUEST_TIMEOUT: Duration = Duration::from_secs(1);

/// A complete response.
pub(super) struct Answer {
    pub(super) status: StatusCode,
    headers: HeaderMap,
    pub(super) body: Vec<u8>,
}

impl Answer {
    /// The body as text, without a copy if it is valid.
    pub(super) fn into_text(self) -> String {
        String::from_utf8_lossy_owned(self.body)
    }

    /// The delay from `Retry-After`, if the server has not processed the request, so that any request is safe
    /// to repeat. A PodDisruptionBudget uses the same status, but that is a refusal.
    fn later(&self) -> Option<Duration> {
        let busy = self.status == StatusCode::TOO_MANY_REQUESTS || self.status.is_server_error();
        let seconds = self.headers.get(header::RETRY_AFTER)?.to_str().ok()?.parse().ok()?;
        let asked_too_early = busy && !ApiError::refusal(self.status, &self.body).is_disruption_budget();
        asked_too_early.then_some(Duration::from_secs(seconds))
    }
}

impl Client {
    /// Sends a request, and retries it when the server asks for that.
    pub(super) async fn exchange(&self, request: &Request<Vec<u8>>) -> Result<Answer, ApiError> {
        let end = self.end.unwrap_or_else(|| Instant::now() + RETRY_AFTER_TIMEOUT);
        for _ in 0..MAX_RETRIES {
            let answer = self.ask(request).await?;
            match answer.later() {
                Some(pause) if pause < end.saturating_duration_since(Instant::now()) => sleep(pause).await,
                _ => return Ok(answer),
            }
        }
        self.ask(request).await
    }

    /// Sends a request once and reads the whole response.
    pub(super) async fn ask(&self, request: &Request<Vec<u8>>) -> Result<Answer, ApiError> {
        let (time, size) = match self.trust {
            Trust::Unverified => (self.request_timeout, UNTRUSTED_SIZE),
            Trust::Verified => (TRUSTED_RESPONSE_TIMEOUT.max(self.request_timeout), TRUSTED_SIZE),
        };
        self.within(time, request, async {
            let (head, body) = self.send(request).await?.into_parts();
            let (mut parts, mut body) = (Limited::new(body, size), Vec::new());
            // Each part is freed at once, so that a large response is not in memory twice.
            while let Some(part) = parts.frame().await {
                let part = part.map_err(|e| self.broken_off(request, e, size))?;
                body.extend_from_slice(part.data_ref().map_or(&[], |data| data));
            }
            Ok(Answer { status: head.status, headers: head.headers, body })
        })
        .await
    }

    /// Sends a request and returns as soon as the response headers arrive.
    pub(super) async fn begin(&self, request: &Request<Vec<u8>>) -> Result<Response<Body>, ApiError> {
        self.within(self.request_timeout, request, self.send(request)).await
    }

    async fn send(&self, request: &Request<Vec<u8>>) -> Result<Response<Body>, ApiError> {
        let mut proven = request.clone().map(Body::from);
        if let Some(tokens) = &self.tokens {
            let header = tokens.header().await.map_err(|cause| ApiError::Credentials {
                method: request.method().to_string(),
                url: self.url(request),
                cause,
            })?;
            proven.headers_mut().extend(header.map(|header| (header::AUTHORIZATION, header)));
        }
        let sent = self.inner.send(proven).await;
        sent.map_err(|e| ApiError::of(e, request.method().as_str(), self.url(request), self.proxy.as_ref()))
    }

    /// Runs `work` until `limit` or the client's deadline, whichever comes first.
    async fn within<T>(
        &self,
        limit: Duration,
        request: &Request<Vec<u8>>,
        work: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let left = self.end.map(|end| end.saturating_duration_since(Instant::now()));
        let limit = left.map_or(limit, |left| limit.min(left.max(MIN_REQUEST_TIMEOUT)));
        let ended = timeout(limit, work).await;
        let mut failure = self.failure.lock().unwrap_or_else(PoisonError::into_inner);
        let earlier = failure.take().filter(|_| limit < self.request_timeout);
        let ended = ended.unwrap_or_else(|_| {
            // A retry that the deadline has cut short says less than the attempt before it, such as a slow name lookup.
            let (reason, cause) = earlier.unwrap_or_else(|| {
                (
                    format!("no complete response within {} s", limit.as_secs_f64().ceil()),
                    "no response".into(),
                )
            });
            Err(ApiError::Unreachable {
                method: request.method().to_string(),
                url: self.url(request),
                reason,
                cause,
            })
        });
        if let Err(ApiError::Unreachable { reason, cause, .. }) = &ended {
            *failure = Some((reason.clone(), cause.clone()));
        }
        ended
    }

    fn broken_off(
        &self,
        request: &Request<Vec<u8>>,
        error: Box<dyn std::error::Error + Send + Sync>,
        size: usize,
    ) -> ApiError {
        let (method, url) = (request.method().to_string(), self.url(request));
        match error.downcast::<kube::Error>() {
            Ok(error) => ApiError::of(*error, &method, url, self.proxy.as_ref()),
            Err(error) if error.is::<LengthLimitError>() => {
                ApiError::Answer { method, url, reason: format!("it is larger than {} MiB", size >> 20) }
            }
            Err(error) => ApiError::Unreachable {
                method,
                url,
                reason: error.to_string(),
                cause: "the connection was closed".into(),
            },
        }
    }

    fn url(&self, request: &Request<Vec<u8>>) -> String {
        format!("{}{}", self.server(), request.uri())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::thread;

    use serde_json::Value;

    use super::*;
    use crate::kube::{Connection, Deadline};

    /// A fake API server on loopback. `answer` gets each connection and its sequence number.
    fn serve(answer: impl Fn(&mut TcpStream, usize) + Send + 'static) -> (String, Arc<AtomicUsize>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = format!("http://{}", listener.local_addr().unwrap());
        let asked = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&asked);
        thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.unwrap();
                let _ = stream.read(&mut [0; 4096]).unwrap();
                answer(&mut stream, counted.fetch_add(1, Ordering::SeqCst));
            }
        });
        (server, asked)
    }

    /// Gets a path from a fake server, with a deadline.
    fn ask(server: &str, connection: &Connection<'_>, limit: Duration) -> Result<Value, ApiError> {
        let kubeconfig = format!("clusters: [{{name: '', cluster: {{server: '{server}'}}}}]");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let client = Client::from_kubeconfig(&kubeconfig, connection).await.unwrap();
            client.until(Deadline::after(limit)).get_raw("/api").await
        })
    }

    #[test]
    fn who_asks_at_the_last_moment_still_gets_his_answer() {
        let (server, _) = serve(|stream, _| {
            thread::sleep(Duration::from_millis(50));
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}").unwrap();
        });
        assert!(ask(&server, &Connection::default(), Duration::from_millis(5)).is_ok());
    }

    #[test]
    fn a_retry_that_the_deadline_cuts_short_reports_the_earlier_cause() {
        let (server, _) = serve(|_, number| thread::sleep(Duration::from_secs(3) * u32::from(number > 0)));
        let kubeconfig = format!("clusters: [{{name: '', cluster: {{server: '{server}'}}}}]");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let [first, last] = runtime.block_on(async {
            let client = Client::from_kubeconfig(&kubeconfig, &Connection::default()).await.unwrap();
            let client = client.until(Deadline::after(Duration::ZERO));
            [client.get_raw("/api").await, client.get_raw("/api").await].map(|it| it.unwrap_err().cause())
        });
        assert_eq!(first, last);
    }

    #[test]
    fn a_token_goes_over_the_connection_of_the_anonymous_client_and_only_to_a_verified_server() {
        const EMPTY: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
        let (told, heads) = std::sync::mpsc::channel();
        let (server, connections) = serve(move |stream, _| {
            stream.write_all(EMPTY).unwrap();
            let mut head = [0; 4096];
            while let Ok(length @ 1..) = stream.read(&mut head) {
                told.send(String::from_utf8_lossy(&head[..length]).contains("authorization: Bearer a.b\r\n"))
                    .unwrap();
                stream.write_all(EMPTY).unwrap();
            }
        });
        let kubeconfig = format!("clusters: [{{name: '', cluster: {{server: '{server}'}}}}]");
        let token = host::Secret::new("a.b".to_owned());
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let anonymous = Client::from_kubeconfig(&kubeconfig, &Connection::default()).await.unwrap();
            for client in [&anonymous, &anonymous.with_token(&token).unwrap(), &anonymous] {
                client.get_raw("/api").await.unwrap();
            }
            let unverified = Connection { trust: Trust::Unverified, ..Connection::default() };
            let unverified = Client::from_kubeconfig(&kubeconfig, &unverified).await.unwrap();
            assert!(unverified.with_token(&token).is_none());
        });
        assert_eq!(heads.try_iter().collect::<Vec<_>>(), [true, false]);
        assert_eq!(connections.load(Ordering::SeqCst), 1);
    }

    const MINUTE: Duration = Duration::from_secs(60);
    const HEAD: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 314572800\r\n\r\n";

    #[test]
    fn an_answer_that_never_ends_does_not_hold_anybody() {
        let (server, _) = serve(|stream, _| {
            let mut drop = HEAD;
            while stream.write_all(drop).is_ok() {
                drop = b" ";
                thread::sleep(Duration::from_millis(20));
            }
        });
        let check = |trust: Trust, silence: Duration, limit: Duration| {
            let begin = Instant::now();
            let connection = Connection { trust, request_timeout: silence, ..Connection::default() };
            let error = ask(&server, &connection, limit).unwrap_err();
            assert!(matches!(error, ApiError::Unreachable { .. }), "{error}");
            assert!(begin.elapsed() < Duration::from_secs(5), "{trust:?} {:?}", begin.elapsed());
        };
        let short = Duration::from_millis(200);
        check(Trust::Unverified, short, MINUTE);
        check(Trust::Unverified, MINUTE, short);
        check(Trust::Verified, MINUTE, short);
    }

    #[test]
    fn nobody_fills_the_memory_before_he_is_trusted() {
        let sent = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&sent);
        let (server, _) = serve(move |stream, _| {
            let mut part = HEAD.to_vec();
            while stream.write_all(&part).is_ok() {
                counted.fetch_add(part.len(), Ordering::SeqCst);
                part = vec![b' '; 1 << 20];
            }
        });
        let connection = Connection { trust: Trust::Unverified, ..Connection::default() };
        let error = ask(&server, &connection, MINUTE).unwrap_err();
        assert!(matches!(error, ApiError::Answer { .. }), "{error}");
        assert!(sent.load(Ordering::SeqCst) < 64 << 20);
    }

    #[test]
    fn a_server_that_says_later_is_asked_again() {
        #[track_caller]
        fn check(status: u16, header: &'static str, reason: &'static str, expected: usize) {
            let (server, asked) = serve(move |stream, number| {
                let body = format!("{{\"details\":{{\"causes\":[{{\"reason\":\"{reason}\"}}]}}}}");
                let (status, header) = if number < 3 { (status, header) } else { (200, "") };
                let head = format!("HTTP/1.1 {status} X\r\n{header}Content-Length: {}\r\n", body.len());
                stream.write_all(format!("{head}Connection: close\r\n\r\n{body}").as_bytes()).unwrap();
            });
            let answer = ask(&server, &Connection::default(), Duration::from_secs(20));
            assert_eq!((asked.load(Ordering::SeqCst), answer.is_ok()), (expected, expected == 4));
        }
        check(429, "Retry-After: 0\r\n", "", 4);
        check(503, "Retry-After: 0\r\n", "", 4);
        check(503, "", "", 1);
        check(404, "Retry-After: 0\r\n", "", 1);
        // The client does not wait past its deadline, and does not retry a refusal by a PodDisruptionBudget.
        check(429, "Retry-After: 30\r\n", "", 1);
        check(429, "Retry-After: 18446744073709551615\r\n", "", 1);
        check(429, "Retry-After: 0\r\n", "DisruptionBudget", 1);
    }
}
