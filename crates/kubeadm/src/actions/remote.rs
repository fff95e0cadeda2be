//! Copies files to another host over SSH. That host needs only a shell.
//!
//! Everything goes through the shell's standard input, so that no secret appears in a process list.

use std::fmt::Write as _;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use host::action::Action;
use host::{Host, HostError, ShellWord};

/// A file for another host.
pub struct RemoteFile {
    /// The path on the other host.
    pub path: String,
    pub mode: u32,
    pub content: Vec<u8>,
    pub former: Former,
}

/// What to do if the file exists with other content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Former {
    /// Keep the existing file, and install none of the files.
    Respected,
    /// Replace the existing file.
    Replaced,
}

/// The tolerated clock skew in seconds. Certificates are backdated by this much.
const CLOCK_DIFFERENCE: i64 = 300;

/// Installs all files, or none. `before` and `after` are shell commands that exit with a reason on standard error if
/// something is wrong.
pub fn put(
    host: &dyn Host,
    target: &str,
    files: &[RemoteFile],
    before: &str,
    after: &str,
) -> Result<(), HostError> {
    host.act(Action::Remote { host: target, script: script(files, before, after).as_bytes() })
}

/// A shell command that checks that certificates issued now are valid on the other host.
pub fn check_clock(now: jiff::Timestamp) -> String {
    format!(
        "ahead=$(($(date +%s) - {now}))\n[ \"${{ahead#-}}\" -lt {CLOCK_DIFFERENCE} ] || \
         refuse \"the clock of that host is $ahead s ahead of the clock of this host; correct them\"\n",
        now = now.as_second()
    )
}

/// The script that installs the files. It is enclosed in braces: the shell then reads all of it before running any, so a
/// lost connection changes nothing.
fn script(files: &[RemoteFile], before: &str, after: &str) -> String {
    let new = |file: &RemoteFile| ShellWord::new(&temporary(&file.path));
    let all_new = files.iter().map(|file| new(file).to_string()).collect::<Vec<_>>().join(" ");
    let mut script = format!(
        "{{\nset -eu\numask 077\nrefuse() {{ echo \"$1\" >&2; exit 1; }}\n{before}\
         clean() {{ rm -f {all_new}; }}\ntrap clean EXIT\ntrap 'exit 1' HUP INT PIPE TERM\n"
    );
    for file in files {
        let (path, new, mode) = (ShellWord::new(&file.path), new(file), file.mode);
        // The directories of a world-readable file must be accessible too.
        let umask = if mode & 0o004 == 0 { "077" } else { "022" };
        let content = STANDARD.encode(&file.content);
        let _ = writeln!(
            script,
            "(umask {umask}; mkdir -p \"$(dirname {path})\")\nbase64 -d >{new} <<END\n{content}\nEND\nchmod {mode:o} {new}"
        );
    }
    for file in files.iter().filter(|file| file.former == Former::Respected) {
        let (path, new) = (ShellWord::new(&file.path), new(file));
        let _ = writeln!(
            script,
            "[ ! -e {path} ] || cmp -s {path} {new} || refuse {path}' already exists with different contents'"
        );
    }
    for file in files {
        let _ = writeln!(script, "mv {} {}", new(file), ShellWord::new(&file.path));
    }
    script + after + "}\n"
}

/// The temporary name of a file until all have arrived. `reset` recognizes this name, and the kubelet ignores it because of
/// the leading dot.
fn temporary(path: &str) -> String {
    let (directory, name) = path.split_at(path.rfind('/').map_or(0, |slash| slash + 1));
    format!("{directory}.{name}.kubewright-copy")
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the tests look at what a shell has done")]
mod tests {
    use std::io::{Seek, Write};
    use std::process::Command;

    use super::*;

    /// A temporary directory that stands in for the other host.
    struct Target(tempfile::TempDir);

    impl Target {
        fn new() -> Self {
            Self(tempfile::tempdir().unwrap())
        }

        fn path(&self, name: &str) -> String {
            self.0.path().join(name).display().to_string()
        }

        fn file(&self, name: &str, content: &str) -> RemoteFile {
            let mode = if name.ends_with(".crt") { 0o644 } else { 0o600 };
            let content = content.as_bytes().to_vec();
            RemoteFile { path: self.path(name), mode, content, former: Former::Respected }
        }

        /// Runs a script from standard input, as over SSH.
        fn run(&self, script: &str) -> (bool, String) {
            let mut input = tempfile::tempfile().unwrap();
            input.write_all(script.as_bytes()).unwrap();
            input.rewind().unwrap();
            let output = Command::new("sh").arg("-s").stdin(input).output().unwrap();
            (output.status.success(), String::from_utf8_lossy(&output.stderr).into_owned())
        }

        /// All paths in the directory, each with its mode.
        fn found(&self) -> Vec<(String, u32)> {
            let mut find = Command::new("find");
            find.arg(self.0.path()).args(["-mindepth", "1", "-printf", "%P %m\n"]);
            let list = String::from_utf8(find.output().unwrap().stdout).unwrap();
            let of = |line: &str| {
                let (name, mode) = line.rsplit_once(' ').unwrap();
                (name.to_owned(), u32::from_str_radix(mode, 8).unwrap())
            };
            let mut found: Vec<_> = list.lines().map(of).collect();
            found.sort();
            found
        }
    }

    #[test]
    fn a_shell_puts_all_files_in_place_or_none() {
        let target = Target::new();
        let put =
            |files: &[RemoteFile]| target.run(&script(files, &check_clock(jiff::Timestamp::now()), "true\n"));
        assert_eq!(
            put(&[target.file("it's/a.crt", "1"), target.file("it's/$(a)", "2")]),
            (true, String::new())
        );
        let expected = [("it's", 0o755), ("it's/$(a)", 0o600), ("it's/a.crt", 0o644)];
        let expected = expected.map(|(name, mode)| (name.to_owned(), mode));
        assert_eq!(target.found(), expected);
        assert_eq!(std::fs::read(target.path("it's/a.crt")).unwrap(), b"1");
        let (done, reason) = put(&[target.file("it's/c", "3"), target.file("it's/a.crt", "other")]);
        assert!(!done && reason.ends_with("a.crt already exists with different contents\n"), "{reason}");
        assert_eq!(target.found(), expected);
    }

    #[test]
    fn a_copy_that_fails_leaves_no_key() {
        let target = Target::new();
        // A file in place of a directory makes the copy fail, as a full disk would.
        assert!(target.run(&script(&[target.file("taken", "")], "", "")).0);
        let files = [target.file("ca.key", "secret"), target.file("taken/ca.key", "secret")];
        assert!(!target.run(&script(&files, "", "")).0);
        assert_eq!(target.found(), [("taken".to_owned(), 0o600)]);
    }

    #[test]
    fn a_script_that_arrives_in_part_changes_nothing() {
        let target = Target::new();
        let script = script(&[target.file("ca.key", "secret"), target.file("sa.key", "secret")], "", "");
        for (end, _) in script.trim_end().match_indices('\n') {
            target.run(&script[..=end]);
            assert_eq!(target.found(), [], "{}", &script[..=end]);
        }
    }

    #[test]
    fn what_is_left_of_a_copy_is_known_by_its_name() {
        let name = temporary("/etc/kubernetes/pki/ca.key");
        assert!(host::is_temporary(std::path::Path::new(&name).file_name().unwrap()));
    }
}
