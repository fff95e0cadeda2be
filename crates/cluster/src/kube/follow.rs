//! Watches objects for changes.

use http::{HeaderValue, Method, StatusCode, header};
use http_body_util::{BodyExt, Limited};
use serde_json::Value;

use super::{ApiError, Client, ObjectPath};

/// The size limit of a watch event. It exceeds any object.
const EVENT_SIZE: usize = 8 << 20;

/// A watch on objects, starting with their current state.
pub struct Changes {
    body: kube::client::Body,
    /// Received bytes that have not been parsed yet.
    text: Vec<u8>,
    url: String,
}

impl Client {
    /// Starts watching an object, which need not exist yet.
    pub async fn follow(&self, path: &ObjectPath) -> Result<Changes, ApiError> {
        self.follow_field(path, "metadata.name", path.name().unwrap_or_default()).await
    }

    /// Starts watching the objects of a collection in which a field has this value.
    ///
    /// The server is asked to end the watch before its silence would count as a failure, so the connection can be used again.
    pub async fn follow_field(
        &self,
        path: &ObjectPath,
        field: &str,
        value: &str,
    ) -> Result<Changes, ApiError> {
        let seconds = (self.request_timeout.as_secs() * 4 / 5).max(1);
        let query = format!(
            "{}?watch=true&fieldSelector={field}%3D{value}&timeoutSeconds={seconds}",
            path.collection_path()
        );
        let mut request = self.build(Method::GET, &query, None, None)?;
        // Since 1.37 the server may compress each event separately, which our decoder cannot handle.
        request.headers_mut().insert(header::ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        let response = self.begin(&request).await?;
        let status = response.status();
        let body = response.into_body();
        if status.is_success() {
            return Ok(Changes { body, text: Vec::new(), url: format!("{}{query}", self.server()) });
        }
        let told = Limited::new(body, EVENT_SIZE).collect().await.map(|body| body.to_bytes());
        Err(ApiError::refusal(status, &told.unwrap_or_default()))
    }
}

impl Changes {
    /// The current state of each object first, then its state after each change. `None` when the
    /// server closes the watch, which it does periodically.
    pub async fn next(&mut self) -> Result<Option<Value>, ApiError> {
        loop {
            if let Some(end) = self.text.iter().position(|byte| *byte == b'\n') {
                let event: Vec<u8> = self.text.drain(..=end).collect();
                return self.read(&event).map(Some);
            }
            let Some(frame) = self.body.frame().await else { return Ok(None) };
            let frame = frame.map_err(|e| ApiError::of(e, "GET", self.url.clone(), None))?;
            if let Ok(data) = frame.into_data() {
                self.text.extend_from_slice(&data);
            }
            if self.text.len() > EVENT_SIZE {
                return Err(self.unreadable("an event is too large"));
            }
        }
    }

    fn read(&self, event: &[u8]) -> Result<Value, ApiError> {
        let mut event: Value = serde_json::from_slice(event).map_err(|e| self.unreadable(e))?;
        let object = event.get_mut("object").map(Value::take).unwrap_or_default();
        match event.get("type").and_then(Value::as_str) {
            Some("ERROR") => {
                Err(ApiError::refusal(StatusCode::INTERNAL_SERVER_ERROR, object.to_string().as_bytes()))
            }
            _ => Ok(object),
        }
    }

    fn unreadable(&self, reason: impl ToString) -> ApiError {
        ApiError::Answer { method: "GET".into(), url: self.url.clone(), reason: reason.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;
    use std::thread;

    use super::*;
    use crate::kube::Connection;

    /// Watches `x` on a fake server that sends this response, and returns the states that it sees.
    fn follow(answer: &'static str) -> Result<Vec<Value>, ApiError> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = format!("http://{}", listener.local_addr().unwrap());
        let serving = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                let mut byte = [0];
                stream.read_exact(&mut byte).unwrap();
                head.extend(byte);
            }
            stream.write_all(answer.as_bytes()).unwrap();
            String::from_utf8(head).unwrap()
        });
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let learned = runtime.block_on(async {
            let kubeconfig = format!(
                "{{apiVersion: v1, kind: Config, current-context: c, clusters: [{{name: c, cluster: {{server: \
                 \"{server}\"}}}}], contexts: [{{name: c, context: {{cluster: c, user: u}}}}], users: [{{name: u, \
                 user: {{}}}}]}}"
            );
            let client = Client::from_kubeconfig(&kubeconfig, &Connection::default()).await.unwrap();
            let path = ObjectPath::collection("v1", "Node", "").unwrap().named("x");
            let mut changes = client.follow(&path).await?;
            let mut learned = Vec::new();
            while let Some(object) = changes.next().await? {
                learned.push(object);
            }
            Ok(learned)
        });
        let head = serving.join().unwrap();
        assert!(
            head.starts_with(
                "GET /api/v1/nodes?watch=true&fieldSelector=metadata.name%3Dx&timeoutSeconds=8 "
            ),
            "{head}"
        );
        learned
    }

    #[test]
    fn each_event_is_the_object_as_it_then_is() {
        let learned = follow(concat!(
            "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n",
            "{\"type\":\"ADDED\",\"object\":{\"a\":1}}\n{\"type\":\"MODIFIED\",\"object\":{\"a\":2}}\n"
        ));
        assert_eq!(learned.unwrap(), [serde_json::json!({"a": 1}), serde_json::json!({"a": 2})]);
    }

    #[test]
    fn an_event_that_was_cut_off_is_none() {
        let learned = follow("HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{\"type\":\"ADDED\",\"obj");
        assert!(learned.unwrap().is_empty());
    }

    #[test]
    fn refusals_are_errors_before_and_after_the_beginning() {
        let check = |answer: &'static str| {
            let error = follow(answer).unwrap_err();
            assert!(error.is_not_found(), "{error:?}");
        };
        check(
            "HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\n{\"reason\":\"NotFound\",\"message\":\"no\"}",
        );
        check(concat!(
            "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n",
            "{\"type\":\"ERROR\",\"object\":{\"reason\":\"NotFound\",\"code\":404}}\n"
        ));
    }
}
