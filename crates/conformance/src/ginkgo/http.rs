//! The subset of HTTP that Ginkgo processes use: sequential requests with a `Content-Length`.

use std::io;

use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};

/// The size limit for the request line and the headers.
const LONGEST_HEAD: usize = 16 << 10;
const MOST_HEADERS: usize = 32;
/// The size limit for a body. The report of a full suite has several hundred megabytes.
const LONGEST_BODY: u64 = 2 << 30;

/// A request of a test process.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Request {
    pub is_post: bool,
    pub path: String,
    pub body: Vec<u8>,
}

/// The HTTP statuses of Ginkgo's protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    Done = 200,
    /// The request body cannot be parsed.
    Unreadable = 400,
    Unknown = 404,
    /// The requested data will never be available.
    Gone = 410,
    /// The requested data is not available yet; the process retries.
    Early = 425,
}

/// The response to a test process.
#[derive(Debug, PartialEq, Eq)]
pub struct Answer {
    pub status: Status,
    pub body: Vec<u8>,
}

impl From<Status> for Answer {
    fn from(status: Status) -> Self {
        Self { status, body: Vec::new() }
    }
}

impl Request {
    /// Reads the next request. Returns `None` if the process has closed the connection.
    pub async fn read(stream: &mut BufReader<impl AsyncRead + Unpin>) -> io::Result<Option<Self>> {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            let mut limited = (&mut *stream).take((LONGEST_HEAD - head.len()) as u64);
            if limited.read_until(b'\n', &mut head).await? == 0 {
                return if head.is_empty() { Ok(None) } else { Err(io::ErrorKind::InvalidData.into()) };
            }
        }
        let mut headers = [httparse::EMPTY_HEADER; MOST_HEADERS];
        let mut parsed = httparse::Request::new(&mut headers);
        parsed.parse(&head).map_err(io::Error::other)?;
        let length = parsed.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-length"));
        let length = length.and_then(|header| std::str::from_utf8(header.value).ok()?.parse().ok());
        let mut request = Self {
            is_post: parsed.method == Some("POST"),
            path: parsed.path.unwrap_or_default().to_owned(),
            body: Vec::new(),
        };
        let length: u64 = length.unwrap_or_default();
        if length > LONGEST_BODY {
            return Err(io::ErrorKind::InvalidData.into());
        }
        // The buffer grows with the bytes that arrive, not with the announced length.
        stream.take(length).read_to_end(&mut request.body).await?;
        let is_whole = request.body.len() as u64 == length;
        if is_whole { Ok(Some(request)) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

/// Answers a request.
pub async fn write(stream: &mut (impl AsyncWrite + Unpin), answer: Answer) -> io::Result<()> {
    let Answer { status, body } = answer;
    let head = format!("HTTP/1.1 {} {status:?}\r\nContent-Length: {}\r\n\r\n", status as u16, body.len());
    stream.write_all(&[head.into_bytes(), body].concat()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> io::Result<Vec<Request>> {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            let mut stream = BufReader::new(text.as_bytes());
            let mut requests = Vec::new();
            while let Some(request) = Request::read(&mut stream).await? {
                requests.push(request);
            }
            Ok(requests)
        })
    }

    #[test]
    fn requests_follow_one_another() {
        let text =
            "POST /did-run HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}GET /counter HTTP/1.1\r\n\r\n";
        let expected = [
            Request { is_post: true, path: "/did-run".into(), body: b"{}".to_vec() },
            Request { is_post: false, path: "/counter".into(), body: Vec::new() },
        ];
        assert_eq!(read(text).unwrap(), expected);
    }

    #[test]
    fn what_is_cut_off_or_endless_is_no_request() {
        assert!(read("GET /up HTTP/1.1\r\n").is_err());
        assert!(read("POST /a HTTP/1.1\r\nContent-Length: 9\r\n\r\n{}").is_err());
        assert!(read(&"a".repeat(2 * LONGEST_HEAD)).is_err());
        let endless = format!("POST /a HTTP/1.1\r\nContent-Length: {}\r\n\r\n", u64::MAX);
        assert_eq!(read(&endless).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
