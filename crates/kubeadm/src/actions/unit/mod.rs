//! The systemd units that run Kubewright: their text, their timers, and the binary that they run.

mod passed_on;
mod program;
mod proof;
mod renew;
mod resuming;
pub(crate) mod saved;
pub mod timer;
mod unit_file;
mod variables;

use std::ffi::{OsStr, OsString};
use std::fmt::Display;
use std::path::Path;

use host::action::Action;
use host::portable::os_string;
use host::service::ServiceAction;
use host::{Host, HostError};

pub use passed_on::passed_on;
pub(crate) use program::forget as forget_program;
pub use program::{SHARED_DIRECTORY, exposed, install as install_program};
pub use renew::renew;
pub use resuming::ResumingService;
pub use unit_file::write_units;
pub(crate) use unit_file::{remove_service, start_service};
pub(crate) use variables::Variables;

use crate::situation::{IdleState, IdleUnit};

/// The directory for units that do not come from a package.
pub const DIRECTORY: &str = cluster::artifacts::layout::SYSTEMD_UNITS_DIR;

/// Builds the text of a unit. Values from users are escaped or omitted, so that systemd never interprets them.
pub struct Unit(String);

impl Unit {
    /// Starts a unit with its description.
    pub fn new(description: &str) -> Self {
        Self(format!("[Unit]\nDescription={description}\n"))
    }

    /// Starts a drop-in, which keeps the description of its unit.
    pub fn drop_in() -> Self {
        Self("[Unit]\n".into())
    }

    /// Begins another section.
    pub fn section(self, name: &str) -> Self {
        Self(format!("{}\n[{name}]\n", self.0))
    }

    /// Adds a setting. The value is not escaped, so it must not come from a user.
    pub fn set(self, name: &str, value: impl Display) -> Self {
        Self(format!("{}{name}={value}\n", self.0))
    }

    /// Requires the file system of a path. systemd splits this setting into words, so a path with special characters is
    /// omitted.
    pub fn mounted(self, path: &Path) -> Self {
        let is_word = |path: &&str| path.chars().all(|c| c.is_ascii_alphanumeric() || "/-_.:,@".contains(c));
        match path.to_str().filter(is_word) {
            Some(path) => self.set("RequiresMountsFor", path),
            None => self,
        }
    }

    /// Adds a setting with a path that may be missing. A path that systemd cannot represent here is omitted.
    pub fn path(self, name: &str, path: &Path) -> Self {
        match path.to_str().filter(|path| !path.contains(char::is_control) && !path.ends_with(['\\', ' '])) {
            Some(path) => self.set(name, format_args!("-{}", path.replace('%', "%%"))),
            None => self,
        }
    }

    /// Adds `ExecStart`. `argv[0]` is `kubewright` whatever the binary is called, because the name decides which commands
    /// exist.
    pub fn runs(self, program: &Path, words: &[impl AsRef<OsStr>]) -> Self {
        self.command("ExecStart", program, words)
    }

    /// Adds a Kubewright command as `ExecStartPre`.
    pub fn runs_first(self, program: &Path, words: &[impl AsRef<OsStr>]) -> Self {
        self.command("ExecStartPre", program, words)
    }

    fn command(self, setting: &str, program: &Path, words: &[impl AsRef<OsStr>]) -> Self {
        let words: String = words.iter().map(|word| format!(" {}", quote(word.as_ref()))).collect();
        self.set(setting, format_args!("@{} kubewright{words}", program.display()))
    }

    /// The content of the unit file.
    pub fn text(self) -> String {
        self.0
    }
}

/// Enables and starts the permanent units that are idle.
pub fn start_idle(host: &dyn Host) -> Result<(), HostError> {
    for IdleUnit { unit, state, .. } in IdleUnit::observe_all(host)? {
        host.act(Action::Enable(&unit))?;
        if state != IdleState::Disabled {
            host.service(ServiceAction::Start, &unit)?;
        }
    }
    Ok(())
}

/// Whether a word needs no quoting anywhere in a unit.
fn is_plain(word: &OsStr) -> bool {
    !word.is_empty()
        && word
            .as_encoded_bytes()
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || b"/._-+=:,".contains(byte))
}

/// A command line, quoted for a unit.
pub fn command_line(words: &[OsString]) -> String {
    words.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ")
}

/// Quotes one word of a command. `%` and `$` must be doubled: see "Command lines" in systemd.service(5).
fn quote(word: &OsStr) -> String {
    if is_plain(word) {
        return word.to_string_lossy().into_owned();
    }
    let mut quoted = String::from("\"");
    for chunk in word.as_encoded_bytes().utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '"' | '\\' => quoted.extend(['\\', character]),
                '%' | '$' => quoted.extend([character, character]),
                _ if character.is_ascii_control() => {
                    quoted.push_str(&format!("\\x{:02x}", u32::from(character)))
                }
                _ => quoted.push(character),
            }
        }
        quoted.extend(chunk.invalid().iter().map(|byte| format!("\\x{byte:02x}")));
    }
    quoted + "\""
}

/// The arguments of the Kubewright command that a unit runs; `None` if it runs none.
pub fn words_of(unit: &str) -> Option<Vec<OsString>> {
    let started = unit.lines().find_map(|line| line.strip_prefix("ExecStart=@"))?;
    let (_, line) = started.split_once(" kubewright ")?;
    let (mut words, mut word, mut is_quoted, mut began) = (Vec::new(), Vec::new(), false, false);
    let mut bytes = line.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b' ' if !is_quoted => {
                if std::mem::take(&mut began) {
                    words.push(os_string(std::mem::take(&mut word)));
                }
                continue;
            }
            b'"' => is_quoted = !is_quoted,
            b'%' | b'$' => word.extend(bytes.next()),
            b'\\' => match bytes.next()? {
                b'x' => {
                    let digits = [bytes.next()?, bytes.next()?];
                    word.push(u8::from_str_radix(std::str::from_utf8(&digits).ok()?, 16).ok()?);
                }
                other => word.push(other),
            },
            other => word.push(other),
        }
        began = true;
    }
    if began {
        words.push(os_string(word));
    }
    Some(words)
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt;

    use super::*;

    #[test]
    fn words_of_users_stay_words() {
        let check = |word: &[u8], expected: &str| assert_eq!(quote(OsStr::from_bytes(word)), expected);
        check(b"/srv/backups", "/srv/backups");
        check(b"/srv/my backups", r#""/srv/my backups""#);
        check(br#"/srv/"100%" \ $HOME"#, r#""/srv/\"100%%\" \\ $$HOME""#);
        check(b"/srv/a\nExecStart=/bin/id", r#""/srv/a\x0aExecStart=/bin/id""#);
        check("/srv/é".as_bytes(), r#""/srv/é""#);
        check(b"/srv/\xff", r#""/srv/\xff""#);
        check(b";", r#"";""#);
        check(b"", r#""""#);
    }

    #[test]
    fn the_words_of_a_unit_are_those_it_was_made_with() {
        let words: Vec<&OsStr> = [
            &b"save"[..],
            b"/srv/my backups",
            br#"/srv/"100%" \ $HOME"#,
            b"/srv/a\nb",
            b"/srv/\xff",
            b"",
            "\u{e9}".as_bytes(),
        ]
        .map(OsStr::from_bytes)
        .to_vec();
        let unit = Unit::new("Saves").section("Service").runs(Path::new("/usr/bin/kubewright"), &words);
        assert_eq!(words_of(&unit.text()).unwrap(), words);
        assert_eq!(words_of("[Unit]\n"), None);
    }

    #[test]
    fn a_path_that_no_setting_can_hold_adds_no_further_one() {
        let text = |path: &str| Unit(String::new()).path("WorkingDirectory", Path::new(path)).text();
        assert_eq!(text("/srv/my 100%"), "WorkingDirectory=-/srv/my 100%%\n");
        assert_eq!(text("/srv/a\nExecStart=/bin/id"), "");
        assert_eq!(text("/srv/a\\"), "");
    }
}
