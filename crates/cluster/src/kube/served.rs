//! What a TLS server shows to any client: its certificates, and the CAs whose client certificates it accepts.

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, WantsClientCert};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, SignatureScheme};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// A TLS connection to an unverified server.
pub type Unproven = TlsStream<TcpStream>;

/// What a server sent in a TLS handshake. None of it is verified.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Handshake {
    /// The server's certificate and those that follow it, as DER.
    pub chain: Vec<Vec<u8>>,
    /// The names of the CAs whose client certificates the server accepts, as DER.
    pub client_cas: Vec<Vec<u8>>,
}

/// Completes a handshake without a client certificate, and closes the connection.
pub async fn handshake(host: &str, port: u16, limit: Duration) -> io::Result<Handshake> {
    let shown = async {
        let request = Arc::new(CertificateRequest::default());
        let config = without_verification()?.with_client_cert_resolver(request.clone());
        let mut stream = connect_unproven(&TlsConnector::from(Arc::new(config)), host, port).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let chain = chain.iter().map(|certificate| certificate.to_vec()).collect();
        // A server that demands a client certificate may have closed the connection already.
        let _: io::Result<()> = stream.shutdown().await;
        Ok(Handshake { chain, client_cas: request.0.get().cloned().unwrap_or_default() })
    };
    timeout(limit, shown).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// The certificate that a server shows, as DER. It is not verified.
pub async fn served_certificate(host: &str, port: u16, limit: Duration) -> io::Result<Vec<u8>> {
    let chain = handshake(host, port, limit).await?.chain;
    chain.into_iter().next().ok_or_else(|| io::Error::other("no certificate"))
}

/// A connector that accepts any server.
pub fn unproven() -> io::Result<TlsConnector> {
    Ok(TlsConnector::from(Arc::new(without_verification()?.with_no_client_auth())))
}

fn without_verification() -> io::Result<ConfigBuilder<ClientConfig, WantsClientCert>> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    Ok(ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Anybody(provider))))
}

/// Records the CA names in a server's request for a client certificate, and sends none.
#[derive(Debug, Default)]
struct CertificateRequest(OnceLock<Vec<Vec<u8>>>);

impl ResolvesClientCert for CertificateRequest {
    fn resolve(&self, names: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.get_or_init(|| names.iter().map(|name| name.to_vec()).collect());
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

/// Connects without verifying the server. Never send secrets over this connection, or trust its responses.
pub async fn connect_unproven(tls: &TlsConnector, host: &str, port: u16) -> io::Result<Unproven> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    tls.connect(name, TcpStream::connect((host, port)).await?).await
}

/// Accepts any certificate and key, even a key that is too short, because nothing sensitive is sent.
#[derive(Debug)]
struct Anybody(Arc<CryptoProvider>);

impl ServerCertVerifier for Anybody {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
