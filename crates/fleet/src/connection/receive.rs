//! The shell scripts with which a host receives this program or another file in parts, and verifies it.

use host::ShellWord;

/// The host prints this word to request the program.
pub(super) const WANTED: &str = "kubewright-wanted";
/// The host prints this sentence if it has stored the program on a file system that is mounted with `noexec`.
pub(super) const NOT_EXECUTABLE: &str = "the file system is mounted with noexec";
/// A host gives up a file if a part takes so long. It may not notice for hours that a connection was cut.
const PART_TIMEOUT_SECONDS: u32 = 300;

/// Returns a shell test for whether the host has an intact, executable copy of the program.
pub(super) fn is_there(path: &str, length: u64, digest: &str) -> String {
    format!("test -x {path} && {}", is_whole(path, length, digest))
}

/// Returns a shell test of a file's length and digest. The digest is skipped on small systems that lack `sha256sum`.
fn is_whole(path: &str, length: u64, digest: &str) -> String {
    format!(
        "wc -c <{path} | grep -qw {length} && \
         if command -v sha256sum >/dev/null; then sha256sum <{path} | grep -q '^{digest}'; fi"
    )
}

/// Returns the script that receives the program, and unpacks it with `$1`. It syncs the program to disk, and then executes
/// the agent.
pub(super) fn receive_program(directory: &str, path: &str, length: u64, digest: &str) -> String {
    // An older `sync` takes no file argument, and flushes everything.
    let is_whole = is_whole("$new", length, digest);
    let accept = format!("{is_whole} && chmod 700 $new && {{ sync $new 2>/dev/null || sync; }}");
    let receive = receive(directory, path, "$1", &accept);
    format!(
        "{receive} && {{ test -x {path} || {{ echo '{NOT_EXECUTABLE}' >&2; exit 1; }}; }} && exec {path} cluster agent; \
         echo 'the program did not arrive as it was sent' >&2; exit 1"
    )
}

/// Returns the script that receives another file. Its length shows whether it is complete; SSH protects its content.
pub(super) fn receive_file(directory: &str, path: &str, length: u64) -> String {
    let receive = receive(directory, path, "cat", &format!("wc -c <\"$new\" | grep -qw {length}"));
    format!("{receive} && exit; echo 'the file did not arrive as it was sent' >&2; exit 1")
}

/// Returns commands that read parts, each after a line with its length, until that length is 0. They acknowledge each part
/// with a line, and also the whole file if `accept` succeeds. Until then the file has the name `$new`, which no other run
/// uses, and which is removed however the shell exits. Nothing is created before the first part, because the sender may still
/// refuse the host.
fn receive(directory: &str, path: &str, unpack: &str, accept: &str) -> String {
    let (directory, path) = (ShellWord::new(directory), ShellWord::new(path));
    format!(
        "new={path}.$$; trap 'rm -f \"$new\"' EXIT; trap 'exit 1' HUP INT PIPE TERM; \
         limit='timeout {PART_TIMEOUT_SECONDS}'; $limit true 2>/dev/null || limit=; \
         read -r part && umask 077 && mkdir -p {directory} && \
         {{ while test \"$part\" -gt 0 && $limit head -c \"$part\" && echo >&3; do \
         part=$($limit sh -c 'read -r part && echo \"$part\"') || break; done | \
         {unpack} >\"$new\"; }} 3>&1 && {accept} && mv \"$new\" {path} && echo received"
    )
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a shell stands for the host")]
mod tests {
    use std::fs;
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;
    use std::process::Command;
    use std::time::Duration;

    use flate2::Compression;
    use flate2::write::GzEncoder;
    use sha2::{Digest, Sha256};

    use super::*;
    use crate::connection::lines::Silence;
    use crate::connection::pace::Pace;
    use crate::connection::session::tests::shell;
    use crate::connection::session::{LARGEST_PART_BYTES, Session};

    const TIMEOUT: Duration = Duration::from_secs(60);

    /// Returns a script of this length that prints its arguments.
    fn program(length: usize) -> Vec<u8> {
        let mut program = b"#!/bin/sh\necho $*\nexit\n#".to_vec();
        program.resize(length, b'#');
        program
    }

    fn digest(program: &[u8]) -> String {
        hex::encode(Sha256::digest(program))
    }

    /// Returns the output of a host that expects the program `expected` and is sent `sent`. Also checks that a failed
    /// upload leaves no file.
    fn received(unpack: &str, expected: &[u8], sent: &[u8]) -> Vec<String> {
        received_after("", unpack, expected, sent)
    }

    /// Like `received`, but the shell runs `before` first.
    fn received_after(before: &str, unpack: &str, expected: &[u8], sent: &[u8]) -> Vec<String> {
        let place = tempfile::tempdir().unwrap();
        let directory = place.path().display().to_string();
        let path = format!("{directory}/kubewright-1");
        let receive = receive_program(&directory, &path, expected.len() as u64, &digest(expected));
        let mut session = Session::of(shell(&format!("{before}set -- '{unpack}'; {receive}"))).unwrap();
        let is_accepted = session.send_program(sent, TIMEOUT).is_ok();
        let lines: Vec<String> =
            std::iter::from_fn(|| session.line(TIMEOUT).ok()).map(|line| line.trim().to_owned()).collect();
        session.end(Silence::Ended);
        assert_eq!(is_accepted, !lines.is_empty());
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), usize::from(!lines.is_empty()));
        lines
    }

    #[test]
    fn a_host_becomes_the_program_that_it_gets() {
        for length in [100, 16 << 10, 3 * LARGEST_PART_BYTES + 1] {
            let program = program(length);
            assert_eq!(received("cat", &program, &program), ["cluster agent"]);
            let mut packing = GzEncoder::new(Vec::new(), Compression::none());
            packing.write_all(&program).unwrap();
            assert_eq!(received("gzip -dc", &program, &packing.finish().unwrap()), ["cluster agent"]);
        }
    }

    /// Sends three of a file's six bytes, lets `finish` continue, and returns the contents of the files that are left.
    fn left_after(before: &str, finish: impl FnOnce(&mut Session, u32)) -> Vec<Vec<u8>> {
        let place = tempfile::tempdir().unwrap();
        let directory = place.path().display().to_string();
        let receiver =
            shell(&format!("{before}{}", receive_file(&directory, &format!("{directory}/a b"), 6)));
        let (process, mut session) = (receiver.id(), Session::of(receiver).unwrap());
        session.send_part(b"\0\xff\n", &mut Pace::up_to(LARGEST_PART_BYTES)).unwrap();
        finish(&mut session, process);
        session.end(Silence::Ended);
        fs::read_dir(place.path()).unwrap().map(|file| fs::read(file.unwrap().path()).unwrap()).collect()
    }

    #[test]
    fn a_host_that_is_sent_nothing_gets_no_directory() {
        let place = tempfile::tempdir().unwrap();
        let directory = format!("{}/programs", place.path().display());
        let receiver = shell(&receive_file(&directory, &format!("{directory}/file"), 6));
        Session::of(receiver).unwrap().end(Silence::Ended);
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
    }

    #[test]
    fn a_file_arrives_whole_or_not_at_all() {
        let whole = |session: &mut Session, _: u32| session.send_program(b"0\n0", TIMEOUT).unwrap();
        assert_eq!(left_after("", whole), [b"\0\xff\n0\n0"]);
        assert_eq!(left_after("timeout() { return 127; }; ", whole), [b"\0\xff\n0\n0"]);
        let nothing = Vec::<Vec<u8>>::new();
        assert_eq!(left_after("", |_, _| {}), nothing, "the input ends between two parts");
        assert_eq!(left_after("", |session, _| session.ask("3\na")), nothing, "it ends within a part");
        assert_eq!(left_after("", |session, _| assert!(session.finish_file(TIMEOUT).is_err())), nothing);
        let terminate = |_: &mut Session, process: u32| {
            assert!(Command::new("sh").args(["-c", &format!("kill {process}")]).status().unwrap().success());
        };
        assert_eq!(left_after("", terminate), nothing);
    }

    #[test]
    fn a_host_gives_up_a_file_whose_sender_has_fallen_silent() {
        let impatient = "timeout() { shift; command timeout 5 \"$@\"; }; ";
        let left = left_after(impatient, |session, _| assert_eq!(session.line(TIMEOUT), Err(Silence::Ended)));
        assert!(left.is_empty());
    }

    #[test]
    fn only_a_whole_program_counts_as_there() {
        let place = tempfile::tempdir().unwrap();
        let path = place.path().join("kubewright-1");
        let whole = program(100);
        let check = |expected: bool| {
            let script = is_there(&path.display().to_string(), 100, &digest(&whole));
            let output = Command::new("sh").args(["-c", &script]).output().unwrap();
            assert_eq!((output.status.success(), output.stderr.as_slice()), (expected, &b""[..]));
        };
        check(false);
        fs::write(&path, &whole).unwrap();
        check(false);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).unwrap();
        check(true);
        // After a power loss, a file can be zeroed or truncated.
        fs::write(&path, [0; 100]).unwrap();
        check(false);
        fs::write(&path, program(99)).unwrap();
        check(false);
    }

    #[test]
    fn a_host_whose_sync_takes_no_file_gets_the_program() {
        let program = program(100);
        let sync = "sync() { [ $# = 0 ]; }; ";
        assert_eq!(received_after(sync, "cat", &program, &program), ["cluster agent"]);
    }

    #[test]
    fn a_program_that_is_cut_or_damaged_is_not_run() {
        let whole = program(200);
        assert_eq!(received("cat", &whole, &program(100)), [""; 0]);
        let mut damaged = whole.clone();
        damaged[150] = b'!';
        assert_eq!(received("cat", &whole, &damaged), [""; 0], "its length is right");
    }
}
