//! Downloads files, with retries and resumption.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cluster::kube::{Answer, Proxies, Question, ask};
use http::{HeaderMap, StatusCode, header};
use http_body_util::{BodyExt, Limited};
use sha2::{Digest, Sha256};
use tokio::time::{sleep, timeout};

use crate::concurrency::on_thread;
use crate::{DownloadError, Mirrors, TransferQueue};

/// An attempt that receives this many bytes resets the count of failed attempts.
const PROGRESS: u64 = 1 << 20;

/// How files are fetched.
pub struct Source<'a> {
    /// The proxies of the environment.
    pub proxies: &'a Proxies<'a>,
    pub mirrors: &'a Mirrors,
    pub patience: Patience,
    pub queue: &'a TransferQueue,
    /// Called with the progress of each file.
    pub follower: &'a dyn Fn(Course<'_>),
    /// Called with each transient error and the delay before the retry.
    pub pauses: &'a dyn Fn(&DownloadError, Duration),
}

/// The timeouts and the retry policy of downloads.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// Timeout for the start of a response.
    pub answer: Duration,
    /// The minimum speed: this many bytes have to arrive in each such period.
    pub pace: (Duration, u64),
    /// The number of failed attempts after which a download is given up.
    pub attempts: u32,
    /// The delay before the second attempt. Each further delay is twice as long.
    pub pause: Duration,
    /// The longest `Retry-After` that is honoured. A longer one ends the retries.
    pub longest_pause: Duration,
}

impl Patience {
    /// The policy for the projects' servers.
    pub const USUAL: Self = Self {
        answer: Duration::from_secs(10),
        pace: (Duration::from_secs(30), 30 << 10),
        attempts: 4,
        pause: Duration::from_secs(1),
        longest_pause: Duration::from_secs(120),
    };

    /// The delay after this many failed attempts; `None` if there is no further attempt.
    fn pause_after(&self, error: &DownloadError, attempts: u32) -> Option<Duration> {
        if !error.is_passing() || attempts >= self.attempts {
            return None;
        }
        let usual = self.pause.saturating_mul(2_u32.saturating_pow(attempts.saturating_sub(1)));
        match error {
            DownloadError::Status { retry_after: Some(asked), .. } => {
                (*asked <= self.longest_pause).then(|| usual.max(*asked))
            }
            _ => Some(usual),
        }
    }
}

/// The progress of a download.
#[derive(Clone, Copy, Debug)]
pub struct Course<'a> {
    /// The name of the download, for display.
    pub what: &'a str,
    /// Tells apart the layers of an image, which have the same name.
    pub url: &'a str,
    /// The number of bytes received so far.
    pub done: u64,
    /// The total size, if the server reports it.
    pub total: Option<u64>,
}

/// A file to download.
#[derive(Clone, Copy, Debug)]
pub struct FileRequest<'a> {
    /// The name of the download, for display.
    pub what: &'a str,
    pub url: &'a str,
    /// The expected SHA-256 in hexadecimal, if it is known.
    pub sha256: Option<&'a str>,
    /// The size limit in bytes.
    pub largest: u64,
    /// The `Authorization` header.
    pub authorization: Option<&'a str>,
}

impl Source<'_> {
    /// Downloads a file to `path`, and returns its SHA-256 in hexadecimal. An existing file is checked again,
    /// and a partial download is resumed.
    pub async fn save(&self, wanted: &FileRequest<'_>, path: &Path) -> Result<String, DownloadError> {
        self.queue.run(path, self.save_now(wanted, path)).await
    }

    /// Like [`Self::save`], for a download that the queue has admitted.
    pub(crate) async fn save_now(
        &self,
        wanted: &FileRequest<'_>,
        path: &Path,
    ) -> Result<String, DownloadError> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory).map_err(|e| DownloadError::file(directory, e))?;
        }
        let partial = beside(path, ".partial");
        let failed = |e| DownloadError::file(&partial, e);
        let mut file =
            OpenOptions::new().create(true).read(true).append(true).open(&partial).map_err(failed)?;
        if path.exists() {
            let digest = sha256_of(path).await?;
            if wanted.sha256.is_none_or(|sha256| sha256 == digest) {
                fs::remove_file(&partial).map_err(failed)?;
                return Ok(digest);
            }
        }
        let had_part = file.metadata().map_err(failed)?.len() > 0;
        let mut fetched = self.fetch(wanted, &mut file, &partial).await;
        // The partial download may have belonged to another file, so start over.
        if had_part && matches!(fetched, Err(DownloadError::Content { .. })) {
            file.set_len(0).map_err(failed)?;
            fetched = self.fetch(wanted, &mut file, &partial).await;
        }
        match fetched {
            Ok(digest) => {
                fs::rename(&partial, path).map_err(failed)?;
                Ok(digest)
            }
            // Keep the partial download for the next run.
            Err(e) if e.is_passing() || e.is_unauthorized() => Err(e),
            Err(e) => {
                fs::remove_file(&partial).map_err(failed)?;
                Err(e)
            }
        }
    }

    /// Downloads a small file into memory.
    pub async fn read(&self, url: &str, largest: u64) -> Result<Vec<u8>, DownloadError> {
        self.answer(&Question::get(url), largest).await
    }

    /// Sends a request, with retries, and reads the response body into memory.
    pub(crate) async fn answer(
        &self,
        question: &Question<'_>,
        largest: u64,
    ) -> Result<Vec<u8>, DownloadError> {
        let attempt = async || {
            let answer = self.ask(question).await?;
            if answer.status.is_success() {
                self.body(answer, largest).await
            } else {
                Err(DownloadError::status(&answer))
            }
        };
        self.persist(attempt).await
    }

    /// Retries until an attempt succeeds, fails permanently, or the attempts are used up.
    pub(crate) async fn persist<T>(
        &self,
        attempt: impl AsyncFn() -> Result<T, DownloadError>,
    ) -> Result<T, DownloadError> {
        let mut attempts = 0;
        loop {
            match attempt().await {
                Err(e) => {
                    attempts += 1;
                    self.pause(e, attempts).await?;
                }
                done => return done,
            }
        }
    }

    /// Waits for the next attempt, or returns the error if there is none.
    async fn pause(&self, error: DownloadError, attempts: u32) -> Result<(), DownloadError> {
        let Some(pause) = self.patience.pause_after(&error, attempts) else { return Err(error) };
        (self.pauses)(&error, pause);
        sleep(pause).await;
        Ok(())
    }

    /// Sends a request once, and returns the response whatever its status.
    pub(crate) async fn ask(&self, question: &Question<'_>) -> Result<Answer, DownloadError> {
        Ok(ask(question, self.patience.answer, self.proxies).await?)
    }

    pub(crate) async fn body(&self, answer: Answer, largest: u64) -> Result<Vec<u8>, DownloadError> {
        let url = answer.url;
        let limit = usize::try_from(largest).unwrap_or(usize::MAX);
        let read = timeout(self.patience.pace.0, Limited::new(answer.body, limit).collect()).await;
        let body = read.map_err(|_| DownloadError::Slow { url: url.clone() })?;
        let body = body.map_err(|e| {
            if e.is::<http_body_util::LengthLimitError>() {
                DownloadError::TooLarge { url, largest }
            } else {
                DownloadError::Broken { url, reason: e.to_string() }
            }
        })?;
        Ok(body.to_bytes().to_vec())
    }

    async fn fetch(
        &self,
        wanted: &FileRequest<'_>,
        file: &mut File,
        partial: &Path,
    ) -> Result<String, DownloadError> {
        let mut attempts = 0;
        loop {
            let before = file.metadata().map_err(|e| DownloadError::file(partial, e))?.len();
            let Err(e) = self.go_on(wanted, file, partial).await else { break };
            let after = file.metadata().map_err(|e| DownloadError::file(partial, e))?.len();
            attempts = if after >= before + PROGRESS { 1 } else { attempts + 1 };
            self.pause(e, attempts).await?;
        }
        let found = sha256_of(partial).await?;
        match wanted.sha256 {
            Some(sha256) if sha256 != found => {
                Err(DownloadError::Content { url: wanted.url.to_owned(), expected: sha256.to_owned(), found })
            }
            _ => Ok(found),
        }
    }

    /// Downloads the missing rest of a partial file.
    async fn go_on(
        &self,
        wanted: &FileRequest<'_>,
        file: &mut File,
        partial: &Path,
    ) -> Result<(), DownloadError> {
        let largest = wanted.largest;
        let failed = |e| DownloadError::file(partial, e);
        let begun = file.seek(SeekFrom::End(0)).map_err(failed)?;
        let mut question = Question { authorization: wanted.authorization, ..Question::get(wanted.url) };
        if begun > 0 {
            question.headers.push((header::RANGE, format!("bytes={begun}-")));
        }
        let answer = self.ask(&question).await?;
        let refused = DownloadError::status(&answer);
        let Answer { url, status, headers, mut body } = answer;
        let mut done = match (status, range(&headers)) {
            (StatusCode::PARTIAL_CONTENT, Some((from, _))) if from == Some(begun) => begun,
            // The partial file was already complete.
            (StatusCode::RANGE_NOT_SATISFIABLE, Some((None, Some(total)))) if total == begun => return Ok(()),
            (StatusCode::OK, _) => 0,
            (status, _)
                if status != StatusCode::PARTIAL_CONTENT && status != StatusCode::RANGE_NOT_SATISFIABLE =>
            {
                return Err(refused);
            }
            _ => {
                file.set_len(0).map_err(failed)?;
                return Err(DownloadError::Broken {
                    url,
                    reason: "the server sent another part than was asked for".into(),
                });
            }
        };
        file.set_len(done).map_err(failed)?;
        let total = length(&headers).map(|length| done.saturating_add(length));
        if total.is_some_and(|total| total > largest) {
            return Err(DownloadError::TooLarge { url, largest });
        }
        let (period, least) = self.patience.pace;
        let (mut mark, mut since) = (done, Instant::now());
        loop {
            let frame =
                timeout(period, body.frame()).await.map_err(|_| DownloadError::Slow { url: url.clone() })?;
            let Some(frame) = frame else { break };
            let frame =
                frame.map_err(|e| DownloadError::Broken { url: url.clone(), reason: e.to_string() })?;
            let Ok(bytes) = frame.into_data() else { continue };
            done = done.saturating_add(bytes.len() as u64);
            if done > largest {
                return Err(DownloadError::TooLarge { url, largest });
            }
            file.write_all(&bytes).map_err(failed)?;
            (self.follower)(Course { what: wanted.what, url: wanted.url, done, total });
            if since.elapsed() >= period {
                if done - mark < least {
                    return Err(DownloadError::Slow { url });
                }
                (mark, since) = (done, Instant::now());
            }
        }
        match total {
            Some(total) if done < total => {
                Err(DownloadError::Broken { url, reason: format!("it ended after {done} of {total} bytes") })
            }
            _ => Ok(()),
        }
    }
}

/// A path with a suffix appended.
pub(crate) fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut beside = path.as_os_str().to_owned();
    beside.push(suffix);
    beside.into()
}

/// Parses the start and the total size from `Content-Range`: `bytes 10-99/100`, `bytes */100`.
fn range(headers: &HeaderMap) -> Option<(Option<u64>, Option<u64>)> {
    let range = headers.get(header::CONTENT_RANGE)?.to_str().ok()?.strip_prefix("bytes ")?;
    let (part, total) = range.split_once('/')?;
    Some((part.split('-').next()?.parse().ok(), total.parse().ok()))
}

fn length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// The SHA-256 of a file, in hexadecimal digits.
pub(crate) async fn sha256_of(path: &Path) -> Result<String, DownloadError> {
    let file = File::open(path);
    let hash = move || -> io::Result<String> {
        let (mut file, mut hash, mut part) = (file?, Sha256::new(), vec![0; 1 << 16]);
        loop {
            match file.read(&mut part)? {
                0 => return Ok(hex::encode(hash.finalize())),
                count => hash.update(part.get(..count).unwrap_or_default()),
            }
        }
    };
    on_thread(hash).await.map_err(|e| DownloadError::file(path, e))
}

pub(crate) fn sha256(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}
