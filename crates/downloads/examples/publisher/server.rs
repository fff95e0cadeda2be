//! An HTTPS server on loopback that stands in for the upstream sites.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::{Value, json};

/// The path for retrieving entries from the transparency log.
const ENTRIES: &str = "/api/v1/log/entries/retrieve";

/// What is published, by host and path: `dl.k8s.io/release/stable.txt`.
#[derive(Clone, Debug, Default)]
pub struct Site {
    pub files: BTreeMap<String, Reply>,
    /// Replies that are sent first, one per request, before the file or the log entry.
    pub first: BTreeMap<String, VecDeque<Reply>>,
    /// The entries of the log by the SHA-256 of what was signed.
    pub log: BTreeMap<String, Value>,
}

#[derive(Clone, Debug)]
pub struct Reply {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Body,
    pub manner: Manner,
}

#[derive(Clone, Debug)]
pub enum Body {
    Bytes(Vec<u8>),
    File(PathBuf),
}

/// How a body is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Manner {
    Well,
    /// The connection breaks after this many bytes of each response.
    Breaking(u64),
    /// The body never ends.
    Endless,
    /// Byte by byte.
    Slow,
}

impl Reply {
    pub fn of(body: impl Into<Vec<u8>>) -> Self {
        Self { status: 200, headers: Vec::new(), body: Body::Bytes(body.into()), manner: Manner::Well }
    }

    pub fn status(status: u16) -> Self {
        Self { status, ..Self::of("") }
    }

    /// The response of a busy server, with `Retry-After`.
    pub fn later(status: u16, seconds: u64) -> Self {
        Self { headers: vec![("Retry-After".into(), seconds.to_string())], ..Self::status(status) }
    }

    pub fn redirect(location: &str) -> Self {
        Self { headers: vec![("Location".into(), location.into())], ..Self::status(302) }
    }
}

/// A server that runs until the process ends.
pub struct Server {
    pub port: u16,
    /// `https://localhost:1234`
    pub url: String,
    /// The same server as another host: `https://127.0.0.1:1234`
    pub elsewhere: String,
    /// The certificate that clients have to trust, in PEM.
    pub certificate: String,
    site: Arc<Mutex<Site>>,
}

impl Server {
    pub fn start(site: Site) -> Result<Self, Box<dyn std::error::Error>> {
        let mut own = CertificateParams::new(["localhost".to_owned(), "127.0.0.1".to_owned()])?;
        // Like `openssl req -x509`, make one certificate that is both the CA and the server's.
        own.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate()?;
        let own = own.self_signed(&key)?;
        let key = PrivateKeyDer::try_from(key.serialize_der())?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![own.der().clone()], key)?;
        let (listener, config) = (TcpListener::bind("127.0.0.1:0")?, Arc::new(config));
        let port = listener.local_addr()?.port();
        let site = Arc::new(Mutex::new(site));
        let published = Arc::clone(&site);
        thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let (site, config) = (Arc::clone(&published), Arc::clone(&config));
                // A client that disconnects is not an error.
                thread::spawn(move || answer(stream, config, &site).ok());
            }
        });
        Ok(Self {
            port,
            url: format!("https://localhost:{port}"),
            elsewhere: format!("https://127.0.0.1:{port}"),
            certificate: own.pem(),
            site,
        })
    }

    /// Replaces the published content.
    pub fn publish(&self, site: Site) {
        *self.site.lock().unwrap_or_else(PoisonError::into_inner) = site;
    }
}

fn answer(stream: TcpStream, config: Arc<ServerConfig>, site: &Mutex<Site>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let connection = ServerConnection::new(config).map_err(io::Error::other)?;
    let mut stream = BufReader::new(StreamOwned::new(connection, stream));
    let (mut first, mut length, mut offset) = (String::new(), 0, 0);
    stream.read_line(&mut first)?;
    loop {
        let mut line = String::new();
        stream.read_line(&mut line)?;
        let line = line.trim().to_lowercase();
        if line.is_empty() {
            break;
        }
        if let Some(value) = line.strip_prefix("content-length: ") {
            length = value.parse().unwrap_or(0);
        }
        if let Some(value) = line.strip_prefix("range: bytes=") {
            offset = value.trim_end_matches('-').parse().unwrap_or(0);
        }
    }
    let mut question = vec![0; length];
    stream.read_exact(&mut question)?;
    let path = first.split(' ').nth(1).unwrap_or_default().trim_start_matches('/');
    let reply = {
        let mut site = site.lock().unwrap_or_else(PoisonError::into_inner);
        let place = path.split('?').next().unwrap_or_default();
        let first = site.first.get_mut(place).and_then(VecDeque::pop_front);
        match first.or_else(|| site.files.get(place).cloned()) {
            Some(reply) => reply,
            None if path.ends_with(ENTRIES) => listed(&site, &question),
            None => Reply::status(404),
        }
    };
    let manner = if first.starts_with("HEAD ") { Manner::Breaking(0) } else { reply.manner };
    send(stream.get_mut(), Reply { manner, ..reply }, offset)
}

/// The log's entries for the signature in a request.
fn listed(site: &Site, question: &[u8]) -> Reply {
    let question: Value = serde_json::from_slice(question).unwrap_or_default();
    let wanted =
        question.pointer("/entries/0/spec/data/hash/value").and_then(Value::as_str).unwrap_or_default();
    let found: Vec<Value> =
        site.log.get(wanted).map(|entry| json!({ "24296fb24b8ad77a": entry })).into_iter().collect();
    Reply::of(json!(found).to_string())
}

fn send(stream: &mut impl Write, reply: Reply, offset: u64) -> io::Result<()> {
    let (mut body, total): (Box<dyn Read>, u64) = match reply.body {
        Body::Bytes(bytes) => {
            let total = bytes.len() as u64;
            let mut rest = io::Cursor::new(bytes);
            rest.set_position(offset);
            (Box::new(rest), total)
        }
        Body::File(path) => {
            let mut file = std::fs::File::open(path)?;
            file.seek(SeekFrom::Start(offset))?;
            let total = file.metadata()?.len();
            (Box::new(file), total)
        }
    };
    let is_part = offset > 0 && reply.status == 200;
    let status = if is_part { 206 } else { reply.status };
    write!(stream, "HTTP/1.1 {status} .\r\nConnection: close\r\n")?;
    if is_part {
        write!(stream, "Content-Range: bytes {offset}-{}/{total}\r\n", total.saturating_sub(1))?;
    }
    for (name, value) in &reply.headers {
        write!(stream, "{name}: {value}\r\n")?;
    }
    let has_length = reply.headers.iter().any(|(name, _)| name == "Content-Length");
    if reply.manner != Manner::Endless && !has_length {
        write!(stream, "Content-Length: {}\r\n", total.saturating_sub(offset))?;
    }
    write!(stream, "\r\n")?;
    match reply.manner {
        Manner::Well => _ = io::copy(&mut body, stream)?,
        Manner::Breaking(after) => _ = io::copy(&mut body.take(after), stream)?,
        Manner::Endless => loop {
            stream.write_all(&[0; 1 << 16])?;
        },
        Manner::Slow => {
            for byte in BufReader::new(body).bytes() {
                stream.write_all(&[byte?])?;
                stream.flush()?;
                thread::sleep(Duration::from_millis(20));
            }
        }
    }
    stream.flush()
}
