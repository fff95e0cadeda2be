//! Requests without TLS through an HTTP proxy. The proxy gets each request itself, because most allow tunnels only to port 443.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use http::Uri;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::{Connected, Connection};
use tower::{Service, ServiceExt};

/// A connector that reaches the proxy, whatever server a request names.
pub(super) fn to_proxy<C>(
    proxy: Uri,
    connector: C,
) -> impl Service<Uri, Response = ProxyConnection<C::Response>, Error = C::Error, Future: Send> + Clone
where
    C: Service<Uri, Future: Send> + Clone,
{
    connector.map_request(move |_: Uri| proxy.clone()).map_response(ProxyConnection)
}

/// A connection on which requests name their whole URL.
pub(super) struct ProxyConnection<T>(T);

impl<T: Connection> Connection for ProxyConnection<T> {
    fn connected(&self) -> Connected {
        self.0.connected().proxy(true)
    }
}

impl<T: Read + Unpin> Read for ProxyConnection<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(task, buffer)
    }
}

impl<T: Write + Unpin> Write for ProxyConnection<T> {
    fn poll_write(mut self: Pin<&mut Self>, task: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(task, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(task)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(task)
    }
}
