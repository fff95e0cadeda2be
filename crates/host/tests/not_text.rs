//! A file that is not text never passes for an absent one.

#![allow(clippy::disallowed_methods, reason = "the test makes its own file")]

use host::Observe;
use host::failed_reads::AfterFailedRead;
use host::local::LocalHost;
use host::watched::WatchedHost;

#[test]
fn invalid_text_is_named_and_stops_no_repair() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, b"a: b\n# Z\xfcrich\n").unwrap();
    let local = LocalHost::new(None);
    let host = WatchedHost::new(&local);
    host.failed_reads().set_rule(AfterFailedRead::Stop);

    assert!(host.read_lossy(file.path()).unwrap().unwrap().starts_with("a: b\n"));
    assert_eq!(host.failed_reads().all(), []);

    let error = host.read_text(file.path()).unwrap_err().to_string();
    assert!(error.starts_with(&format!("{}:2: ", file.path().display())), "{error}");
    let reasons: Vec<String> = host.failed_reads().all().into_iter().map(|read| read.reason).collect();
    assert_eq!(reasons, ["line 2 is not valid UTF-8"]);
    host.failed_reads().check().unwrap();
}
