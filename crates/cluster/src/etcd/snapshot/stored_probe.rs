//! Decodes a probe of a stored Pod. The field numbers are those of `k8s.io/api/core/v1`.

use prost::Message;
use serde_json::{Value, json};

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Probe {
    #[prost(message, required, tag = "1")]
    handler: Handler,
    #[prost(int32, tag = "2")]
    initial_delay: i32,
    #[prost(int32, tag = "3")]
    timeout: i32,
    #[prost(int32, tag = "4")]
    period: i32,
    #[prost(int32, tag = "6")]
    failure_threshold: i32,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Handler {
    #[prost(message, tag = "1")]
    command: Option<Command>,
    #[prost(message, tag = "2")]
    request: Option<Request>,
    #[prost(message, tag = "3")]
    socket: Option<Socket>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Command {
    #[prost(string, repeated, tag = "1")]
    words: Vec<String>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Request {
    #[prost(string, tag = "1")]
    path: String,
    #[prost(message, required, tag = "2")]
    port: NumberOrName,
    #[prost(string, tag = "3")]
    host: String,
    #[prost(string, tag = "4")]
    scheme: String,
    #[prost(message, repeated, tag = "5")]
    headers: Vec<Header>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Header {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    value: String,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Socket {
    #[prost(message, required, tag = "1")]
    port: NumberOrName,
    #[prost(string, tag = "2")]
    host: String,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct NumberOrName {
    #[prost(int32, tag = "2")]
    number: i32,
    #[prost(string, tag = "3")]
    name: String,
}

impl NumberOrName {
    fn to_json(&self) -> Value {
        if self.name.is_empty() { json!(self.number) } else { json!(self.name) }
    }
}

impl Probe {
    /// The probe as the API server would show it; `None` if it has another handler, such as gRPC.
    pub fn to_json(&self) -> Option<Value> {
        let header = |it: &Header| json!({ "name": it.name, "value": it.value });
        let (kind, handler) = match &self.handler {
            Handler { command: Some(command), .. } => ("exec", json!({ "command": command.words })),
            Handler { request: Some(Request { path, port, host, scheme, headers }), .. } => {
                let headers = Value::from_iter(headers.iter().map(header));
                let request = json!({ "path": path, "port": port.to_json(), "host": host, "scheme": scheme, "httpHeaders": headers });
                ("httpGet", request)
            }
            Handler { socket: Some(Socket { port, host }), .. } => {
                ("tcpSocket", json!({ "port": port.to_json(), "host": host }))
            }
            _ => return None,
        };
        Some(json!({
            kind: handler,
            "initialDelaySeconds": self.initial_delay,
            "timeoutSeconds": self.timeout,
            "periodSeconds": self.period,
            "failureThreshold": self.failure_threshold,
        }))
    }
}
