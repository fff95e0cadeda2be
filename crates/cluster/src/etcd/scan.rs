//! Scans how the values below a prefix are encrypted. No plain value leaves this module.

use std::time::Duration;

use super::messages::{RangeRequest, RangeResponse};
use super::protection::ciphertext_beginning;
use super::snapshot::{SYSTEM_NAMESPACE, uid_of};
use super::{Client, EtcdError, NeededKeys, Protection};

const RANGE: &str = "/etcdserverpb.KV/Range";
/// The number of values per request. Each can be up to 1.5 MB.
const PAGE: i64 = 200;
const SAMPLE: i64 = 20;
const PAGE_TIMEOUT: Duration = Duration::from_secs(60);

impl Client {
    /// The UID of the namespace `kube-system` below an API server's prefix; `None` if it is missing or encrypted.
    pub async fn cluster_uid(&self, prefix: &str) -> Result<Option<String>, EtcdError> {
        let request = RangeRequest {
            key: format!("{prefix}{SYSTEM_NAMESPACE}").into(),
            range_end: Vec::new(),
            limit: 1,
        };
        let found: RangeResponse = self.call_within(PAGE_TIMEOUT, RANGE, request).await?;
        Ok(found.entries.first().and_then(|entry| uid_of(&entry.value)))
    }

    /// How the first values below a directory are encrypted.
    pub async fn sample(&self, directory: &str) -> Result<NeededKeys, EtcdError> {
        let request = RangeRequest {
            key: format!("{directory}/").into(),
            range_end: format!("{directory}0").into(),
            limit: SAMPLE,
        };
        let page: RangeResponse = self.call_within(PAGE_TIMEOUT, RANGE, request).await?;
        let needed = |value: &[u8]| Some((Protection::of(value).key, ciphertext_beginning(value)?));
        Ok(page.entries.iter().filter_map(|entry| needed(&entry.value)).collect())
    }

    /// Reports each key below a directory such as `/registry/secrets`.
    ///
    /// Each page is read at the newest revision, so a compaction does not end the scan. A key that exists throughout
    /// the scan is reported exactly once.
    pub async fn scan(
        &self,
        directory: &str,
        mut found: impl FnMut(String, Protection),
    ) -> Result<(), EtcdError> {
        // `0` follows `/` in ASCII.
        let (mut key, range_end) =
            (format!("{directory}/").into_bytes(), format!("{directory}0").into_bytes());
        loop {
            let request = RangeRequest { key, range_end: range_end.clone(), limit: PAGE };
            let page: RangeResponse = self.call_within(PAGE_TIMEOUT, RANGE, request).await?;
            for entry in &page.entries {
                found(String::from_utf8_lossy(&entry.key).into_owned(), Protection::of(&entry.value));
            }
            match page.entries.last() {
                Some(last) if page.more => key = [last.key.as_slice(), &[0]].concat(),
                _ => return Ok(()),
            }
        }
    }
}
