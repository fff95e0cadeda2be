#![allow(clippy::disallowed_methods, reason = "tests prepare real files")]

use std::fs;

use aws_lc_rs::digest::{SHA256, digest};
use host::diagnostic::one_line;
use host::local::LocalHost;
use pki::CertificateKey;

use super::*;

fn check(content: &[u8]) -> Result<Snapshot, String> {
    check_with(content, None)
}

/// Verifies a snapshot with a key made of one repeated digit.
fn check_with(content: &[u8], key: Option<char>) -> Result<Snapshot, String> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("snapshot.db");
    fs::write(&path, content).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let host = LocalHost::new(None);
    let source = Source::open::<SnapshotError>(&host, &path, || Ok(key.and_then(backup_key)));
    source
        .and_then(|source| runtime.block_on(verify(&source)))
        .map_err(|e| one_line(&e).replace(&path.display().to_string(), "FILE"))
}

fn key_of(digit: char) -> CertificateKey {
    CertificateKey::from_hex(&digit.to_string().repeat(64)).unwrap()
}

/// Encrypts a snapshot with a key of all ones.
fn encrypted(content: &[u8]) -> Vec<u8> {
    let mut writer = backup_key('1').unwrap().identity().encrypt(Vec::new()).unwrap();
    let size = content.len() as u64;
    let beginning = archive::beginning(&[], size, jiff::Timestamp::UNIX_EPOCH).unwrap();
    for part in [beginning.expose(), content, &archive::end(size)] {
        std::io::Write::write_all(&mut writer, part).unwrap();
    }
    writer.finish().unwrap()
}

#[track_caller]
fn refused(content: &[u8], expected: &str) {
    assert_eq!(check(content).map(|_| ()), Err(expected.to_owned()));
}

/// Taken from a member of etcd 3.7 that holds some ConfigMaps of a cluster.
const SNAPSHOT: &[u8] = include_bytes!("testdata/snapshot.db");

#[test]
fn a_whole_snapshot_tells_what_is_in_it() {
    let snapshot = check(SNAPSHOT).unwrap();
    assert_eq!(snapshot.size, SNAPSHOT.len() as u64);
    let contents = snapshot.contents;
    assert_eq!(contents.members, ["cp1"]);
    assert_eq!(contents.client_urls, ["https://127.0.0.1:23790"]);
    assert_eq!((contents.revision, contents.records), (5, 4));
    assert_eq!(contents.storage_version.as_deref(), Some("3.7.0"));
    assert!(contents.has_cluster());
    assert!(contents.authority().unwrap().starts_with("-----BEGIN CERTIFICATE-----"));
    let configuration = contents.configuration().unwrap();
    let kinds: Vec<&str> = configuration.lines().filter_map(|line| line.strip_prefix("kind: ")).collect();
    assert_eq!(kinds, ["ClusterConfiguration", "KubeletConfiguration", "KubeProxyConfiguration"]);
}

#[test]
fn a_changed_byte_is_found_wherever_it_is() {
    let altered =
        "the snapshot FILE is damaged or was modified: its SHA-256 does not match the one stored in it";
    for place in [4096, SNAPSHOT.len() / 2, SNAPSHOT.len() - 33, SNAPSHOT.len() - 1] {
        let mut changed = SNAPSHOT.to_vec();
        changed[place] ^= 1;
        refused(&changed, altered);
    }
    let mut changed = SNAPSHOT.to_vec();
    changed[60] ^= 1;
    refused(&changed, "the database in FILE is damaged at page 0");
}

#[test]
fn a_snapshot_without_its_end_is_refused() {
    let size = SNAPSHOT.len();
    for kept in [size - 1, size - 4096, size / 2, 4096] {
        let cut = check(&SNAPSHOT[..kept]).unwrap_err();
        assert_eq!(cut, format!("the snapshot FILE is incomplete: it has {kept} of {size} bytes"));
    }
}

#[test]
fn what_is_no_snapshot_is_refused() {
    refused(b"", "FILE is not an etcd snapshot: it is empty");
    refused(&[7; 8192], "FILE is not an etcd snapshot: it does not start like an etcd database");
    let database = &SNAPSHOT[..SNAPSHOT.len() - 32];
    assert!(
        check(database)
            .unwrap_err()
            .starts_with("FILE is the database file of an etcd member, not a snapshot")
    );
}

const PAGE: usize = 4096;

/// Builds a snapshot with a valid checksum and hash from the pages that `fill` writes. The root is page 1, after the
/// meta page.
fn made_of(pages: usize, fill: impl Fn(usize, &mut [u8])) -> Vec<u8> {
    let mut content = vec![0; pages * PAGE];
    for (number, page) in content.chunks_mut(PAGE).enumerate().skip(1) {
        fill(number, page);
    }
    let meta = &mut content[16..];
    meta[..4].copy_from_slice(&0xED0C_DAED_u32.to_le_bytes());
    meta[4..8].copy_from_slice(&2_u32.to_le_bytes());
    meta[8..12].copy_from_slice(&4096_u32.to_le_bytes());
    meta[16..24].copy_from_slice(&1_u64.to_le_bytes());
    meta[40..48].copy_from_slice(&(pages as u64).to_le_bytes());
    let checksum = database::fnv(&meta[..56]);
    meta[56..64].copy_from_slice(&checksum.to_le_bytes());
    let hash = digest(&SHA256, &content);
    [&content, hash.as_ref()].concat()
}

/// Writes a page's kind and number of entries.
fn begin(page: &mut [u8], kind: u16, entries: u16) {
    page[8..10].copy_from_slice(&kind.to_le_bytes());
    page[10..12].copy_from_slice(&entries.to_le_bytes());
}

#[test]
fn pages_that_name_each_other_are_not_followed_for_ever() {
    let twice_the_next = made_of(23, |number, page| {
        begin(page, 1, 2);
        for entry in [16, 32] {
            page[entry + 8..entry + 16].copy_from_slice(&(number as u64 % 22 + 1).to_le_bytes());
        }
    });
    assert_eq!(twice_the_next.len(), 94_240);
    assert!(check(&twice_the_next).unwrap_err().starts_with("the database in FILE is damaged at page"));
}

#[test]
fn entries_that_share_their_content_are_refused() {
    // With overlapping entries, one page could claim thousands of values of a megabyte each.
    let shared = made_of(2, |_, page| {
        begin(page, 2, 3);
        for entry in [16, 32, 48] {
            page[entry + 12..entry + 16].copy_from_slice(&2000_u32.to_le_bytes());
        }
    });
    assert_eq!(check(&shared).map(|_| ()), Err("the database in FILE is damaged at page 1".to_owned()));
}

#[test]
fn a_member_that_does_not_run_tells_whom_it_knows() {
    let members = |database: &[u8]| {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("db");
        fs::write(&path, database).unwrap();
        let members = members_in(&LocalHost::new(None), &path).map_err(|e| e.to_string())?;
        Ok::<_, String>(members.into_iter().map(|member| (member.name, member.id)).collect::<Vec<_>>())
    };
    let mut database = SNAPSHOT[..SNAPSHOT.len() - 32].to_vec();
    let expected = Ok(vec![("cp1".to_owned(), 0xd891_1af8_5113_350b)]);
    assert_eq!(members(&database), expected);
    // Simulate a power loss while the first meta page was written.
    database[60] ^= 1;
    assert_eq!(members(&database), expected);
    database[PAGE + 60] ^= 1;
    assert!(members(&database).is_err());
}

#[test]
fn an_encrypted_snapshot_is_read_with_its_key_alone() {
    let file = encrypted(SNAPSHOT);
    assert_eq!(check_with(&file, Some('1')), check(SNAPSHOT));
    // An unencrypted snapshot ignores the key.
    assert_eq!(check_with(SNAPSHOT, Some('1')), check(SNAPSHOT));
    let refused = |file: &[u8], key: Option<char>, expected: &str| {
        assert_eq!(check_with(file, key).map(drop), Err(expected.to_owned()));
    };
    refused(&file, None, "the snapshot FILE is encrypted, and no key was given");
    refused(
        &file,
        Some('2'),
        "the encrypted snapshot FILE cannot be decrypted: it was encrypted with another key, or its first bytes \
         were changed",
    );
    let cut = "the encrypted snapshot FILE cannot be decrypted: its end is missing or damaged";
    refused(&file[..90], Some('1'), cut);
    refused(&file[..file.len() - 1], Some('1'), cut);
    let mut changed = encrypted(&[0; 200_000]);
    changed[5000] ^= 1;
    refused(
        &changed,
        Some('1'),
        "the encrypted snapshot FILE cannot be decrypted: it is damaged near byte 0",
    );
}

#[test]
fn every_part_of_an_encrypted_snapshot_is_found() {
    let content: Vec<u8> = (0..5 << 19_u32).map(|place| (place ^ place >> 11) as u8).collect();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("snapshot.db");
    fs::write(&path, encrypted(&content)).unwrap();
    let host = LocalHost::new(None);
    let source = Source::open::<SnapshotError>(&host, &path, || Ok(backup_key('1'))).unwrap();
    assert_eq!(source.size(), content.len() as u64);
    let mib = 1 << 20;
    for (offset, length) in
        [(0, 64), (mib - 10, 20), (5, 2 * mib), (2 * mib, 100), (0, content.len()), (content.len() - 4, 100)]
    {
        let expected = &content[offset..content.len().min(offset + length)];
        assert!(source.read(offset as u64, length).unwrap() == expected, "{offset} {length}");
    }
    assert_eq!(source.read(content.len() as u64, 1).unwrap(), b"");
    assert_eq!(source.read(u64::MAX, 1).unwrap(), b"");
}

fn backup_key(digit: char) -> Option<pki::BackupKey> {
    pki::BackupKey::of(key_of(digit)).ok()
}

/// The snapshot that is made from a member's database.
fn copied(database: &[u8]) -> Result<Vec<u8>, SnapshotError> {
    let directory = tempfile::tempdir().unwrap();
    let (path, mut copy) = (directory.path().join("db"), Vec::new());
    fs::write(&path, database).unwrap();
    copy_of_member::<SnapshotError>(&LocalHost::new(None), &path, |part| {
        copy.extend_from_slice(part);
        Ok(())
    })?;
    Ok(copy)
}

#[test]
fn the_database_of_a_member_becomes_a_snapshot_even_with_a_torn_meta_page() {
    const PAGE: usize = 4096;
    let database = &SNAPSHOT[..SNAPSHOT.len() - HASH_LENGTH as usize];
    for torn in [0, PAGE] {
        // A member's file grows in advance.
        let mut file = [database, &[0; PAGE][..]].concat();
        file[torn + 60] ^= 1;
        let copy = copied(&file).unwrap();
        assert_eq!(check(&copy).unwrap().contents, check(SNAPSHOT).unwrap().contents);
        assert_eq!((copy.len(), copy[0], copy[PAGE]), (SNAPSHOT.len(), 0, 1));
        assert!(copy[8..PAGE] == copy[PAGE + 8..2 * PAGE]);
    }
    assert!(matches!(copied(&database[..database.len() - PAGE]), Err(SnapshotError::CutOff { .. })));
}
