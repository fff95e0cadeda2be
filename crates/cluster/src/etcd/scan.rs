//! Scans how the values below a prefix are encrypted. The values themselves never leave this module.

use std::time::Duration;

use super::messages::{RangeRequest, RangeResponse};
use super::{Client, EtcdError, Protection};

const RANGE: &str = "/etcdserverpb.KV/Range";
/// The number of values per request. Each can be up to 1.5 MB.
const PAGE: i64 = 200;
const PAGE_TIMEOUT: Duration = Duration::from_secs(60);

impl Client {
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
