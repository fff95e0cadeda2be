//! One connection to one member, over mutual TLS.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint};
use tower::service_fn;

use super::EtcdError;
use super::client::CALL_TIMEOUT;
use crate::kube::{self, Handshake};
use crate::tls::distrust;

/// The HTTP/2 flow-control window. The default of 64 KiB would stall a snapshot download again and again.
const WINDOW: u32 = 4 << 20;

/// Where a member listens.
#[derive(Clone, Debug)]
struct Address {
    host: String,
    port: u16,
    name: ServerName<'static>,
}

/// Opens a channel to a member.
pub(super) async fn open(
    endpoint: &str,
    tls: &Arc<rustls::ClientConfig>,
    limit: Duration,
) -> Result<Channel, EtcdError> {
    let address = parse_address(endpoint).ok_or_else(|| EtcdError::Endpoint { endpoint: endpoint.into() })?;
    let connector = TlsConnector::from(Arc::clone(tls));
    let dial = service_fn(move |_| {
        let (connector, address) = (connector.clone(), address.clone());
        async move {
            let stream = TcpStream::connect((address.host.as_str(), address.port)).await?;
            connector.connect(address.name, stream).await.map(TokioIo::new)
        }
    });
    // The connector above dials and encrypts. This URL only sets the `:authority` of requests, and `http` keeps tonic
    // from adding TLS again.
    let transport = Endpoint::from_static("http://etcd")
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(WINDOW);
    match timeout(limit, transport.connect_with_connector(dial)).await {
        Err(_) => Err(EtcdError::Deadline { endpoint: endpoint.into(), limit }),
        Ok(Ok(channel)) => Ok(channel),
        Ok(Err(error)) => {
            Err(EtcdError::Unreachable { endpoint: endpoint.into(), reason: innermost(&error) })
        }
    }
}

/// The certificates that a member serves, and the CAs that it has loaded. None of it is verified.
pub async fn handshake(endpoint: &str) -> Result<Handshake, EtcdError> {
    let address = parse_address(endpoint).ok_or_else(|| EtcdError::Endpoint { endpoint: endpoint.into() })?;
    let shown = kube::handshake(&address.host, address.port, CALL_TIMEOUT).await;
    shown.map_err(|error| EtcdError::Unreachable { endpoint: endpoint.into(), reason: innermost(&error) })
}

/// Whether something accepts connections at the address of a member.
pub(super) async fn is_open(url: &str, limit: Duration) -> bool {
    let Some(Address { host, port, .. }) = parse_address(url) else { return false };
    matches!(timeout(limit, TcpStream::connect((host.as_str(), port))).await, Ok(Ok(_)))
}

fn parse_address(endpoint: &str) -> Option<Address> {
    let (host, port) = endpoint.strip_prefix("https://")?.trim_end_matches('/').rsplit_once(':')?;
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let name = ServerName::try_from(host.to_owned()).ok()?;
    Some(Address { host: host.to_owned(), port: port.parse().ok()?, name })
}

pub(super) fn innermost(error: &(dyn std::error::Error + 'static)) -> String {
    if let Some((_, reason)) = distrust(error) {
        return format!("tls: failed to verify certificate: {reason}");
    }
    let cause = host::diagnostic::innermost(error);
    cause.downcast_ref::<io::Error>().map_or_else(|| cause.to_string(), host::os_text::os_text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_dialled_by_address_and_port() {
        let check = |endpoint: &str, host: &str, port: u16| {
            let address = parse_address(endpoint).unwrap();
            assert_eq!((address.host.as_str(), address.port), (host, port), "{endpoint}");
        };
        check("https://10.0.0.11:2379", "10.0.0.11", 2379);
        check("https://[fd00::11]:2379/", "fd00::11", 2379);
        check("https://etcd.example.com:1", "etcd.example.com", 1);
    }

    #[test]
    fn what_is_no_address_of_a_member_is_refused() {
        for endpoint in ["", "http://10.0.0.11:2379", "https://10.0.0.11", "https://a b:1", "https://a:70000"]
        {
            assert!(parse_address(endpoint).is_none(), "{endpoint}");
        }
    }
}
