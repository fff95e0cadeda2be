//! Connections that accept the same server certificates as kubeadm.
//!
//! The `kube` library can connect by itself, but accepts fewer certificates: see [`crate::tls`]. It is still
//! used for connections without verification.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::{HeaderValue, Uri, header};
use hyper::rt::{Read, Write};
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connection, HttpConnector};
use hyper_util::rt::TokioExecutor;
use kube::Config;
use kube::client::{Body, ConfigExt, RustlsTlsError};
use percent_encoding::percent_decode_str;
use rustls::ClientConfig;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::ServerName;
use tower::{BoxError, Service, ServiceBuilder};

use super::forwarding;
use crate::tls;

/// Creates a client without opening a connection. If the configuration has no CAs, those of the host are used.
pub(super) fn client(mut config: Config) -> Result<kube::Client, kube::Error> {
    let encrypts = config.cluster_url.scheme() == Some(&http::uri::Scheme::HTTPS);
    let forwarder = config.proxy_url.clone().filter(|it| !encrypts && it.scheme_str() != Some("socks5"));
    if (config.accept_invalid_certs || !encrypts) && forwarder.is_none() {
        return kube::Client::try_from(config);
    }
    let encryption = Encryption::of(&mut config)?;
    let mut direct = HttpConnector::new();
    direct.enforce_http(false);
    if let Some(proxy) = forwarder {
        config.headers.extend(proxy_authorization(&proxy).map(|it| (header::PROXY_AUTHORIZATION, it)));
        // Some proxies close the connection after each response without announcing that.
        config.headers.push((header::CONNECTION, HeaderValue::from_static("close")));
        return client_over(forwarding::to_proxy(proxy, encryption.over(direct)), config);
    }
    match config.proxy_url.clone() {
        None => client_over(encryption.over(direct), config),
        Some(proxy) if proxy.scheme_str() == Some("socks5") => {
            client_over(encryption.over(SocksV5::new(proxy, direct)), config)
        }
        // The connection to the proxy may use TLS too.
        Some(proxy) => client_over(encryption.over(tunnel(proxy, encryption.over(direct))), config),
    }
}

/// The TLS settings: how the server is verified, and the client certificate.
struct Encryption {
    config: ClientConfig,
    /// The name in the server's certificate, if it is not that of the URL.
    name: Option<ServerName<'static>>,
}

impl Encryption {
    fn of(config: &mut Config) -> Result<Self, kube::Error> {
        // The library needs a default crypto provider to read the configuration. An error means that one is
        // already installed.
        let _ = aws_lc_rs::default_provider().install_default();
        let authorities = config.root_cert.clone().unwrap_or_else(tls::authorities_of_host);
        // Keep the library from loading the host's CAs: it rejects all of them if it cannot read one.
        config.root_cert.get_or_insert_default();
        let mut encryption = config.rustls_client_config()?;
        tls::trust(&mut encryption, &authorities);
        let name = config.tls_server_name.clone().map(ServerName::try_from).transpose();
        let name = name.map_err(|e| kube::Error::RustlsTls(RustlsTlsError::InvalidServerName(e)))?;
        Ok(Self { config: encryption, name })
    }

    fn over<C>(&self, connector: C) -> HttpsConnector<C> {
        let mut builder = HttpsConnectorBuilder::new().with_tls_config(self.config.clone()).https_or_http();
        if let Some(name) = self.name.clone() {
            builder = builder.with_server_name_resolver(FixedServerNameResolver::new(name));
        }
        builder.enable_http1().wrap_connector(connector)
    }
}

/// The credentials in a proxy's URL, as basic authentication.
fn proxy_authorization(proxy: &Uri) -> Option<HeaderValue> {
    let authority = proxy.authority().map_or("", |authority| authority.as_str());
    let user = authority.rsplit_once('@').map(|(user, _)| percent_decode_str(user).collect::<Vec<u8>>());
    let proof = user.map(|user| format!("Basic {}", BASE64_STANDARD.encode(user)));
    proof.and_then(|proof| HeaderValue::try_from(proof).ok())
}

/// A tunnel through an HTTP proxy.
fn tunnel<C>(proxy: Uri, connector: C) -> Tunnel<C> {
    let proof = proxy_authorization(&proxy);
    let tunnel = Tunnel::new(proxy, connector);
    match proof {
        Some(proof) => tunnel.with_auth(proof),
        None => tunnel,
    }
}

fn client_over<C>(connector: C, config: Config) -> Result<kube::Client, kube::Error>
where
    C: Service<Uri, Error: Into<BoxError>, Future: Send + 'static> + Clone + Send + Sync + 'static,
    C::Response: Connection + Read + Write + Send + Unpin + 'static,
{
    let mut connector = TimeoutConnector::new(connector);
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(Client::builder(TokioExecutor::new()).build::<_, Body>(connector));
    Ok(kube::Client::new(service, config.default_namespace))
}

#[cfg(test)]
mod tests {
    use std::io::{self, BufRead, BufReader, Read, Write};
    use std::net::{TcpListener, TcpStream};
    use std::sync::Arc;
    use std::thread;
    use std::time::Duration;

    use jiff::Timestamp;
    use pki::{CaSpec, KeyAlgorithm, PrivateKey, Validity};
    use rustls::pki_types::pem::PemObject;
    use rustls::pki_types::{CertificateDer, PrivateKeyDer};
    use rustls::{ServerConfig, ServerConnection, StreamOwned};

    use super::*;
    use crate::kube::{Client, Connection};

    fn connects(stream: &mut TcpStream) -> io::Result<()> {
        let lines = BufReader::new(stream.try_clone()?).lines().map_while(Result::ok);
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        assert_eq!(head[0], "CONNECT api.example:6443 HTTP/1.1");
        stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n")
    }

    fn connects_as_socks(stream: &mut TcpStream) -> io::Result<()> {
        stream.read_exact(&mut [0; 3])?;
        stream.write_all(&[5, 0])?;
        // SOCKS5 version, command and address type; then the name with its length, and the port.
        let mut request = [0; 4 + 1 + "api.example".len() + 2];
        stream.read_exact(&mut request)?;
        assert!(request[5..].starts_with(b"api.example"));
        stream.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])
    }

    /// A fake proxy on loopback that leads to a server with this certificate.
    fn proxy(config: ServerConfig, connect: fn(&mut TcpStream) -> io::Result<()>) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        thread::spawn(move || {
            let (mut stream, _) = listener.accept()?;
            connect(&mut stream)?;
            let server = ServerConnection::new(Arc::new(config)).map_err(io::Error::other)?;
            let mut stream = StreamOwned::new(server, stream);
            let lines = BufReader::new(&mut stream).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
        });
        port
    }

    #[test]
    fn a_server_behind_a_proxy_may_be_its_own_authority_as_well() {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let now = Timestamp::now();
        let validity =
            Validity { not_before: now - Duration::from_secs(60), not_after: now + Duration::from_secs(600) };
        let issue = |name: &str| pki::issue_ca(&key, &CaSpec { common_name: name.into(), validity }).unwrap();
        let (server, other) = (issue("api.example"), issue("other.example"));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let ask = |scheme: &str, connect, shown: &pki::Certificate| {
            let provider = Arc::new(aws_lc_rs::default_provider());
            let config =
                ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
            let chain = vec![CertificateDer::from(shown.der().to_vec())];
            let key = PrivateKeyDer::from_pem_slice(key.to_pem().as_bytes()).unwrap();
            let port = proxy(config.with_no_client_auth().with_single_cert(chain, key).unwrap(), connect);
            let kubeconfig = format!(
                "clusters: [{{name: '', cluster: {{server: 'https://api.example:6443', proxy-url: '{scheme}://127.0.0.1:{port}', \
                 certificate-authority-data: {}}}}}]",
                BASE64_STANDARD.encode(shown.to_pem())
            );
            runtime.block_on(async {
                let client = Client::from_kubeconfig(&kubeconfig, &Connection::default()).await.unwrap();
                client.get_raw("/version").await.map(drop).map_err(|e| e.cause())
            })
        };
        assert_eq!(ask("http", connects, &server), Ok(()));
        assert_eq!(ask("socks5", connects_as_socks, &server), Ok(()));
        let refused = ask("http", connects, &other).unwrap_err();
        assert_eq!(refused, "x509: certificate is valid for other.example, not api.example");
    }
}
