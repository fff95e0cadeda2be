//! The shell scripts with which a host receives this program in parts, verifies its digest and runs it.

use crate::session::PART_BYTES;

/// The host prints this word to request the program, and again when it has received it.
pub(super) const WANTED: &str = "kubewright-wanted";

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

/// Returns the script that reads the length of the upload, then the upload, and unpacks it with `$1`. Until the program
/// is complete and synced to disk, it has a temporary name that no other run uses. The script acknowledges each part
/// and the whole file, then executes the agent.
pub(super) fn receive(directory: &str, path: &str, length: u64, digest: &str) -> String {
    let is_whole = is_whole("$new", length, digest);
    // An older `sync` takes no file argument, and flushes everything.
    format!(
        "new={path}.$$; read -r left && umask 077 && mkdir -p {directory} && {{ while test $left -gt 0; do \
         part=$((left < {PART_BYTES} ? left : {PART_BYTES})); head -c $part && echo >&3; left=$((left - part)); done | $1 >$new; }} 3>&1 && \
         {is_whole} && chmod 700 $new && {{ sync $new 2>/dev/null || sync; }} && mv $new {path} && echo {WANTED} && exec {path} cluster agent; \
         rm -f $new; echo 'the program did not arrive as it was sent' >&2; exit 1"
    )
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "a shell stands for the host")]
mod tests {
    use std::fs;
    use std::io::Write;
    use std::os::unix::fs::PermissionsExt;
    use std::process::{Command, Stdio};
    use std::time::Duration;

    use flate2::Compression;
    use flate2::write::GzEncoder;
    use sha2::{Digest, Sha256};

    use super::*;
    use crate::session::Session;

    /// Returns a script of this length that prints its arguments.
    fn program(length: usize) -> Vec<u8> {
        let mut program = b"#!/bin/sh\necho $*\nexit\n#".to_vec();
        program.resize(length, b'#');
        program
    }

    fn digest(program: &[u8]) -> String {
        Sha256::digest(program).iter().map(|byte| format!("{byte:02x}")).collect()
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
        let script =
            before.to_owned() + &receive(&directory, &path, expected.len() as u64, &digest(expected));
        let mut shell = Command::new("sh");
        shell.args(["-c", &script, "sh", unpack]);
        let pipes = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let session = Session::of(pipes.spawn().unwrap()).unwrap();
        session.send(sent).unwrap();
        let lines: Vec<String> = std::iter::from_fn(|| session.line(Duration::from_secs(60)).ok())
            .map(|line| line.trim().to_owned())
            .collect();
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), usize::from(!lines.is_empty()));
        lines
    }

    #[test]
    fn a_host_becomes_the_program_that_it_gets() {
        for length in [100, PART_BYTES, 3 * PART_BYTES + 1] {
            let program = program(length);
            assert_eq!(received("cat", &program, &program), [WANTED, "cluster agent"]);
            let mut packing = GzEncoder::new(Vec::new(), Compression::none());
            packing.write_all(&program).unwrap();
            assert_eq!(received("gzip -dc", &program, &packing.finish().unwrap()), [WANTED, "cluster agent"]);
        }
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
        assert_eq!(received_after(sync, "cat", &program, &program), [WANTED, "cluster agent"]);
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
