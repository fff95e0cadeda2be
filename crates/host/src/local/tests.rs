#![allow(clippy::disallowed_methods, reason = "tests prepare and inspect real files")]

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;

use crate::files::{FileSpec, Staging};
use crate::local::LocalHost;
use crate::{Host, HostError, KeepTop, Observe};

fn host() -> LocalHost {
    LocalHost::new(None)
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o7777
}

#[test]
fn a_written_file_has_its_content_and_mode_whatever_was_there() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("a.conf");
    host().write_file(&FileSpec::new(&path, 0o600, b"one")).unwrap();
    host().write_file(&FileSpec::new(&path, 0o644, b"two")).unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"two");
    assert_eq!(mode(&path), 0o644);
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "no temporary file is left");
}

#[test]
fn a_file_staged_elsewhere_never_shows_a_temporary_name_in_its_directory() {
    let dir = tempfile::tempdir().unwrap();
    let manifests = dir.path().join("manifests");
    fs::create_dir(&manifests).unwrap();
    let path = manifests.join("etcd.yaml");
    let spec = FileSpec { staging: Staging::In(dir.path()), ..FileSpec::new(&path, 0o600, b"x") };
    host().write_file(&spec).unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"x");
}

#[test]
fn a_large_file_grows_under_another_name_until_it_is_complete() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("snapshot.db");
    let parts: Vec<Vec<u8>> = (0..40).map(|number| vec![number; 1 << 20]).collect();
    let host = host();
    let mut file = host.begin_file(&path, 0o600).unwrap();
    for part in &parts {
        file.append(part).unwrap();
    }
    assert!(!path.exists());
    file.complete(b"end").unwrap();
    let expected = [parts.concat(), b"end".to_vec()].concat();
    assert!(fs::read(&path).unwrap() == expected, "all parts are there, in their order");
}

#[test]
fn writing_through_a_link_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let target = dir.path().join("target");
    fs::write(&target, "kept").unwrap();
    let link = dir.path().join("link");
    symlink(&target, &link).unwrap();
    let refused = host().write_file(&FileSpec::new(&link, 0o600, b"new"));
    assert!(matches!(refused, Err(HostError::Link { .. })), "{refused:?}");
    assert_eq!(fs::read(&target).unwrap(), b"kept");
}

#[test]
fn removing_a_tree_keeps_what_links_point_to() {
    let dir = tempfile::tempdir().unwrap();
    let outside = dir.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("precious"), "kept").unwrap();
    let tree = dir.path().join("tree");
    fs::create_dir_all(tree.join("a/b")).unwrap();
    fs::write(tree.join("a/file"), "x").unwrap();
    symlink(&outside, tree.join("a/b/link")).unwrap();
    host().remove_tree(&tree, KeepTop::Keep).unwrap();
    assert_eq!(fs::read_dir(&tree).unwrap().count(), 0);
    assert_eq!(fs::read(outside.join("precious")).unwrap(), b"kept");
    host().remove_tree(&tree, KeepTop::Remove).unwrap();
    assert!(!tree.exists());
    host().remove_tree(&tree, KeepTop::Remove).unwrap();
}

#[test]
fn a_tree_of_any_depth_is_removed_with_few_descriptors() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    let dir = tempfile::tempdir().unwrap();
    let tree = dir.path().join("tree");
    let mut deepest = tree.clone();
    deepest.extend(std::iter::repeat_n("d", 1900));
    fs::create_dir_all(&deepest).unwrap();
    fs::write(deepest.join("file"), "x").unwrap();
    fs::create_dir(tree.join("d/d/other")).unwrap();
    let usual = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: Some(100), ..usual }).unwrap();
    let removed = host().remove_tree(&tree, KeepTop::Remove);
    setrlimit(Resource::Nofile, usual).unwrap();
    removed.unwrap();
    assert!(!tree.exists());
}

#[test]
fn removing_a_tree_whose_top_is_a_link_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let outside = dir.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("precious"), "kept").unwrap();
    let link = dir.path().join("kubelet");
    symlink(&outside, &link).unwrap();
    let refused = host().remove_tree(&link, KeepTop::Keep);
    assert!(matches!(refused, Err(HostError::Link { .. })), "{refused:?}");
    assert!(outside.join("precious").exists());
}

#[test]
fn a_second_holder_of_a_lock_is_told_about_the_first() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("deep/lock");
    let first = host().lock(&path, "pid 1, `init`").unwrap();
    let refused = host().lock(&path, "pid 2, `join`").unwrap_err();
    assert!(refused.to_string().ends_with("pid 1, `init`"), "{refused}");
    drop(first);
    host().lock(&path, "pid 2, `join`").unwrap();
}

#[test]
fn appending_keeps_what_was_there() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("new/record");
    host().append_synced(&path, b"one\n").unwrap();
    host().append_synced(&path, b"two\n").unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"one\ntwo\n");
    assert_eq!(mode(&path), 0o600);
    assert_eq!(mode(path.parent().unwrap()), 0o700);
}

#[test]
fn what_does_not_exist_is_no_error() {
    let nothing = Path::new("/nonexistent/path");
    assert_eq!(host().read(nothing).unwrap(), None);
    assert_eq!(host().info(nothing).unwrap(), None);
    assert_eq!(host().list(nothing).unwrap(), None);
    assert_eq!(host().canonical(nothing).unwrap(), None);
    assert!(!host().exists(nothing));
    assert!(!host().remove_file(nothing).unwrap());
}

#[test]
fn facts_of_this_machine_are_plausible() {
    let facts = host().facts().unwrap();
    assert!(facts.processors >= 1);
    assert!(facts.memory > 100 << 20);
    assert!(!facts.kernel_release.is_empty());
    assert!(host().network().unwrap().interfaces.iter().any(|interface| interface.loopback));
    assert!(host().mounts().unwrap().iter().any(|mount| mount.target == Path::new("/")));
}

#[test]
fn a_socket_file_left_behind_has_no_listener() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("runtime.sock");
    assert!(!host().has_listener(&path));
    let listener = std::os::unix::net::UnixListener::bind(&path).unwrap();
    assert!(host().has_listener(&path));
    drop(listener);
    assert!(path.exists());
    assert!(!host().has_listener(&path));
}

#[test]
fn a_pipe_is_read_to_its_end_once_however_slow_its_writer_is() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("pipe");
    rustix::fs::mknodat(rustix::fs::CWD, &path, rustix::fs::FileType::Fifo, 0o600.into(), 0).unwrap();
    let writer = {
        let path = path.clone();
        std::thread::spawn(move || {
            let mut pipe = fs::File::options().write(true).open(path).unwrap();
            for part in ["apiVersion", ": v1\n"] {
                std::thread::sleep(std::time::Duration::from_millis(20));
                std::io::Write::write_all(&mut pipe, part.as_bytes()).unwrap();
            }
        })
    };
    let host = host();
    assert_eq!(host.read(&path).unwrap().unwrap(), b"apiVersion: v1\n");
    writer.join().unwrap();
    // The writer is gone, and a later read returns the cached content.
    assert_eq!(host.read(&path).unwrap().unwrap(), b"apiVersion: v1\n");
    assert!(host.exists(&path));
}

#[test]
fn who_was_named_as_a_reader_stays_one() {
    const NAME: &str = "system.posix_acl_access";
    // Version 2, then tag, permissions and ID of each entry: owner, user 1000, group, mask, others.
    let entries =
        [(1_u16, 6_u16, u32::MAX), (2, 4, 1000), (4, 0, u32::MAX), (16, 4, u32::MAX), (32, 0, u32::MAX)];
    let mut list = 2_u32.to_le_bytes().to_vec();
    for (tag, permissions, id) in entries {
        list.extend([tag.to_le_bytes(), permissions.to_le_bytes()].concat());
        list.extend(id.to_le_bytes());
    }
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("admin.conf");
    let host = LocalHost::new(None);
    host.write_file(&FileSpec::new(&path, 0o600, b"former")).unwrap();
    rustix::fs::setxattr(&path, NAME, &list, rustix::fs::XattrFlags::empty()).unwrap();
    let found = |path: &Path| {
        let mut found = Vec::with_capacity(100);
        rustix::fs::getxattr(path, NAME, rustix::buffer::spare_capacity(&mut found)).map(|_| found)
    };
    let kept = FileSpec { keeps_access_list: true, ..FileSpec::new(&path, 0o640, b"renewed") };
    host.write_file(&kept).unwrap();
    assert_eq!(found(&path), Ok(list));
    host.write_file(&FileSpec::new(&path, 0o600, b"another")).unwrap();
    assert!(found(&path).is_err());
}

#[test]
fn a_text_without_an_end_is_refused_with_its_limit() {
    let error =
        LocalHost::new(None).read_text_at_most(Path::new("/dev/zero"), crate::SMALL_FILE_LIMIT).unwrap_err();
    assert!(error.is_too_large());
    assert_eq!(error.io().unwrap().to_string(), "it is larger than 2 MiB");
}
