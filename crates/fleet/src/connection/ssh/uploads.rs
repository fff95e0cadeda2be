//! Uploads a file to a host over SSH: only if it fits, and at the pace of the link.

use std::io::Read;
use std::time::Instant;

use host::ShellWord;
use lifecycle::agent::requests::PrepareUpload;
use lifecycle::protocol::uploads::DIRECTORY;

use super::SshTransport;
use super::commands::{COMMAND_SILENCE_TIMEOUT, LIVENESS_CHECK_INTERVAL};
use crate::FleetError;
use crate::connection::interrupt;
use crate::connection::lines::Silence;
use crate::connection::pace::Pace;
use crate::connection::receive::receive_file;
use crate::connection::session::Session;
use crate::connection::transport::{confirm, failed, query};
use crate::connection::upload::Upload;

/// Each part costs a round trip and a process on the host, so those of a large file are large on a quick link.
const LARGEST_PART_BYTES: usize = 8 << 20;

impl SshTransport {
    /// Uploads a file unless the host has it already, and returns its path on the host.
    pub(super) fn bring(&self, name: &str, file: &Upload) -> Result<String, FleetError> {
        let path = format!("{DIRECTORY}/{name}");
        let (length, digest) = file.fingerprint();
        let quoted = ShellWord::new(&path);
        let check = format!("test -f {quoted} && head -c {length} {quoted} | sha256sum 2>/dev/null || true");
        if !self.succeed("looking for a file", &self.as_root(&check), &[])?.starts_with(&digest) {
            query(&self.name, self, &PrepareUpload { name: name.into(), bytes: file.length })?;
            self.send(file, &receive_file(DIRECTORY, &path, file.length))?;
        }
        Ok(path)
    }

    /// Sends a file to `script`, which removes what it has received if its input ends early.
    fn send(&self, file: &Upload, script: &str) -> Result<(), FleetError> {
        let failed = |reason: &str| failed(&self.name, "copying a file", reason);
        let mut content = file.open()?;
        let receiver = self.spawn(&format!("exec {}", self.as_root(script)))?;
        let mut session = Session::of(receiver).map_err(FleetError::NoClient)?;
        let (mut pace, mut confirmed) = (Pace::up_to(LARGEST_PART_BYTES), Instant::now());
        let outcome = loop {
            let mut part = Vec::with_capacity(pace.part_bytes());
            let read = content.by_ref().take(pace.part_bytes() as u64).read_to_end(&mut part);
            let mut may_continue =
                read.map(drop).map_err(|source| file.unreadable(source)).and(interrupt::check());
            if may_continue.is_ok() && confirmed.elapsed() >= LIVENESS_CHECK_INTERVAL {
                (may_continue, confirmed) = (confirm(&self.name, self), Instant::now());
            }
            if let Err(error) = may_continue {
                session.end(Silence::Ended);
                return Err(error);
            }
            if part.is_empty() {
                break session.finish_file(COMMAND_SILENCE_TIMEOUT);
            }
            if let Err(silence) = session.send_part(&part, &mut pace) {
                break Err(silence);
            }
        };
        let said = session.end(outcome.err().unwrap_or(Silence::Ended));
        if outcome.is_err() {
            // A lost connection is not the host's failure.
            self.succeed("copying a file", "true", &[])?;
        }
        outcome.map_err(|_| failed(&said))
    }
}
