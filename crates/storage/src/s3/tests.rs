//! Answers that S3's documents describe, and that a real server does not give on demand.

#![allow(clippy::disallowed_methods, reason = "tests prepare and inspect real files")]

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use host::Explain;
use host::local::LocalHost;

use super::*;
use crate::Target;

fn answer(status: u16, headers: &str, body: &str) -> String {
    format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\n{headers}content-length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn refusal(status: u16, headers: &str, code: &str) -> String {
    answer(status, headers, &format!("<Error><Code>{code}</Code><Message>No.</Message></Error>"))
}

fn page(key: &str, next: Option<&str>) -> String {
    let next = next.map(|it| {
        format!("<IsTruncated>true</IsTruncated><NextContinuationToken>{it}</NextContinuationToken>")
    });
    let object = format!("<Contents><Key>{key}</Key><Size>4</Size></Contents>");
    answer(
        200,
        "",
        &format!("<ListBucketResult xmlns=\"x\">{object}{}</ListBucketResult>", next.unwrap_or_default()),
    )
}

/// Runs `work` against a server that gives these answers in order. Returns the heads of the requests too.
fn against<T>(answers: Vec<String>, work: impl AsyncFnOnce(&Target<'_>, &Path) -> T) -> (T, Vec<String>) {
    let (listener, directory) = (TcpListener::bind("127.0.0.1:0").unwrap(), tempfile::tempdir().unwrap());
    let (credentials, address) = (directory.path().join("s3.env"), listener.local_addr().unwrap());
    let text = format!(
        "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hunter2\nAWS_SESSION_TOKEN=token\nAWS_ENDPOINT_URL=http://{address}"
    );
    fs::write(&credentials, text).unwrap();
    let heads = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&heads);
    std::thread::spawn(move || {
        for (answer, stream) in answers.into_iter().zip(listener.incoming()) {
            let mut stream = BufReader::new(stream.unwrap());
            let head: Vec<String> =
                (&mut stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            stream.read_exact(&mut vec![0; length.unwrap_or(0)]).unwrap();
            seen.lock().unwrap().push(head.join("\n"));
            stream.get_mut().write_all(answer.as_bytes()).unwrap();
        }
    });
    let (host, access) =
        (LocalHost::new(None), Access { credentials: Some(&credentials), ..Access::default() });
    let done = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let target = Target::open(&host, &"s3://b/my prod".parse().unwrap(), access).unwrap();
        work(&target, &directory.path().join("file")).await
    });
    (done, heads.lock().unwrap().clone())
}

fn object(size: u64) -> Object {
    Object { folder: "c".into(), name: "a".into(), size, version: None }
}

#[test]
fn a_list_has_all_pages_and_survives_a_busy_server() {
    let answers =
        vec![page("my prod/c/b", Some("x+/=")), refusal(503, "", "SlowDown"), page("my prod/c/a", None)];
    let (listed, heads) = against(answers, async |target, _| target.list(Some("c")).await.unwrap());
    assert_eq!(listed.iter().map(Object::path).collect::<Vec<_>>(), ["c/a", "c/b"]);
    assert!(
        heads[2].starts_with("GET /b?list-type=2&prefix=my%20prod%2Fc%2F&continuation-token=x%2B%2F%3D "),
        "{}",
        heads[2]
    );
    assert!(heads[0].contains("x-amz-security-token: token") && !heads[0].contains("hunter2"));
}

#[test]
fn a_list_that_is_cut_or_foreign_is_no_empty_list() {
    for answers in [vec![page("c/a", Some("x")), page("c/a", Some("x"))], vec![answer(200, "", "<html/>")]] {
        let (listed, _) = against(answers, async |target, _| target.list(None).await);
        assert!(matches!(listed, Err(StorageError::Answer { .. })), "{listed:?}");
    }
}

#[test]
fn requests_follow_the_clock_of_the_server() {
    let answers = vec![
        refusal(403, "date: Sat, 01 Jan 2050 10:00:30 GMT\r\n", "RequestTimeTooSkewed"),
        page("c", None),
    ];
    let (_, heads) = against(answers, async |target, _| target.list(None).await.unwrap());
    assert!(heads[1].contains("x-amz-date: 20500101T10"), "{}", heads[1]);
}

#[test]
fn another_region_is_named() {
    let answers = vec![refusal(301, "x-amz-bucket-region: eu-north-1\r\n", "PermanentRedirect")];
    let (error, _) = against(answers, async |target, _| target.list(None).await.unwrap_err());
    assert_eq!(error.to_string(), "s3://b refuses to list objects: No (PermanentRedirect, status 301)");
    assert!(error.help().unwrap().ends_with("AWS_REGION=eu-north-1"));

    // If the region is right, the server is wrong.
    let answers = vec![refusal(301, "x-amz-bucket-region: us-east-1\r\n", "PermanentRedirect")];
    let (error, _) = against(answers, async |target, _| target.list(None).await.unwrap_err());
    assert!(error.help().unwrap().starts_with("the bucket is on another server"));
}

#[test]
fn an_upload_that_fails_after_status_200_is_aborted() {
    let begun = answer(
        200,
        "",
        "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>",
    );
    let part = answer(200, "etag: \"1\"\r\n", "");
    let answers = vec![begun, part.clone(), part, refusal(200, "", "InvalidPart"), answer(204, "", "")];
    let (stored, heads) = against(answers, async |target, file| {
        fs::write(file, vec![0; PART as usize + 1]).unwrap();
        target.put(&object(PART + 1), file).await
    });
    assert!(matches!(stored, Err(StorageError::Refused { status: 200, .. })), "{stored:?}");
    assert!(
        heads[1].contains("content-md5: ") && heads[4].starts_with("DELETE /b/my%20prod/c/a?uploadId=u "),
        "{heads:?}"
    );
}

#[test]
fn a_download_goes_on_where_it_broke() {
    let answers = vec![answer(200, "", "1234").replace("1234", "12"), answer(206, "", "34")];
    let (content, heads) = against(answers, async |target, file| {
        target.get(&object(4), file).await.unwrap();
        fs::read(file).unwrap()
    });
    assert_eq!(content, b"1234");
    assert!(heads[1].contains("range: bytes=2-"), "{}", heads[1]);
}

#[test]
fn only_an_object_with_the_same_bytes_is_held() {
    let check = |answers: Vec<String>| {
        let work = async |target: &Target<'_>, file: &Path| {
            fs::write(file, "1234").unwrap();
            target.holds(&object(4), file).await.ok()
        };
        against(answers, work).0
    };
    let whole = |content| vec![answer(200, "", content)];
    assert_eq!(check(whole("1234")), Some(true));
    for content in ["1235", "123", "12345", ""] {
        assert_eq!(check(whole(content)), Some(false), "{content}");
    }
    assert_eq!(check(vec![answer(200, "", "1234").replace("1234", "12"), answer(206, "", "34")]), Some(true));
    assert_eq!(check(vec![refusal(403, "", "AccessDenied")]), None);
}

#[test]
fn a_deleted_object_is_found_by_its_newest_version() {
    let entry = |kind: &str, name: &str, id: &str, is_latest: bool| {
        let fields = format!("<VersionId>{id}</VersionId><IsLatest>{is_latest}</IsLatest><Size>4</Size>");
        format!("<{kind}><Key>my prod/c/{name}</Key>{fields}</{kind}>")
    };
    let versions = |parts: &[String]| {
        answer(200, "", &format!("<ListVersionsResult>{}</ListVersionsResult>", parts.concat()))
    };
    let next = "<IsTruncated>true</IsTruncated><NextKeyMarker>k</NextKeyMarker><NextVersionIdMarker>v</NextVersionIdMarker>";
    let answers = vec![
        answer(204, "x-amz-delete-marker: true\r\n", ""),
        versions(&[entry("DeleteMarker", "a", "3", true), next.into()]),
        versions(&[
            entry("Version", "a", "2", false),
            entry("Version", "a", "1", false),
            entry("Version", "visible", "5", true),
            entry("DeleteMarker", "visible", "4", false),
            entry("DeleteMarker", "expired", "6", true),
        ]),
        answer(200, "", "1234"),
    ];
    let (hidden, heads) = against(answers, async |target, file| {
        assert_eq!(target.delete(&[&object(4)]).await.unwrap(), Deletion::Hidden);
        let hidden = target.list_hidden(Some("c")).await.unwrap();
        target.get(&hidden[0], file).await.unwrap();
        hidden
    });
    assert_eq!(hidden, [Object { version: Some("2".into()), ..object(4) }]);
    assert!(heads[2].contains("&key-marker=k&version-id-marker=v "), "{}", heads[2]);
    assert!(heads[3].starts_with("GET /b/my%20prod/c/a?versionId=2 "), "{}", heads[3]);
}

#[test]
fn a_server_without_versions_hides_nothing() {
    for answer in [refusal(501, "", "NotImplemented"), page("my prod/c/a", None)] {
        assert_eq!(against(vec![answer], async |target, _| target.list_hidden(None).await.unwrap()).0, []);
    }
}

#[test]
fn backups_in_a_folder_nearby_are_found() {
    let check = |answers, expected: &[&str]| {
        assert_eq!(against(answers, async |target, _| target.other_places().await).0, expected);
    };
    check(vec![page("my prod/eu/c/etcd-1.tar.age", None)], &["s3://b/my prod/eu"]);
    check(vec![page("my prod/etcd-1.tar.age", None)], &["s3://b"]);
    check(vec![page("my prod/c/notes", None), refusal(403, "", "AccessDenied")], &[]);
}

#[test]
fn credentials_are_read_in_any_encoding() {
    let text =
        "# für uns\r\n[default]\r\naccess_key = id\r\nsecret_key = hunter2\r\nhost_base = 127.0.0.1:1\r\n";
    let units = || std::iter::once(0xfeff).chain(text.encode_utf16());
    let files: [Vec<u8>; 4] = [
        format!("\u{feff}{text}").into(),
        text.chars().map(|latin_1| latin_1 as u8).collect(),
        units().flat_map(u16::to_le_bytes).collect(),
        units().flat_map(u16::to_be_bytes).collect(),
    ];
    for bytes in files {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, bytes).unwrap();
        let access = Access { credentials: Some(file.path()), ..Access::default() };
        let settings = Bucket::open(&LocalHost::new(None), ("b", ""), access).unwrap().client.settings;
        assert_eq!(settings.secret.expose(), "hunter2");
        assert_eq!(settings.server, "https://127.0.0.1:1/");
    }
}
