//! Reads and writes files in a running machine. All access is through commands inside it, so links resolve as
//! they do there.

use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use super::exec::ExecError;
use super::machine::Machine;

/// Writes its input to the file named by the first argument, with the mode in the second. The file appears under
/// its name when it is complete.
const WRITE: &str =
    r#"mkdir -p -- "${1%/*}/" && cat > "$1.new" && chmod "$2" "$1.new" && mv -- "$1.new" "$1""#;

/// Writes a tar archive of the path in its first argument to standard output.
const PACK: &str = r#"source=$(realpath -- "$1") && tar --create --directory "$(dirname -- "$source")" -- "$(basename -- "$source")""#;

/// Extracts such an archive into the directory in its first argument or, if that is not a directory, to that name.
const UNPACK: &str = r#"if [ -d "$1" ]; then exec tar --extract --directory "$1"; fi
place=$(mktemp --directory -- "$(dirname -- "$1")/.copy-XXXXXX") && tar --extract --directory "$place" &&
    mv -- "$place/$(ls -A -- "$place")" "$1" && rmdir -- "$place""#;

impl Machine {
    /// Writes a file and creates its parent directories.
    pub fn write_file(&self, path: &str, content: &[u8], mode: u32) -> Result<(), ExecError> {
        let mode = format!("{mode:o}");
        self.command(&["sh", "-c", WRITE, "write", path, &mode]).input(content).succeed().map(|_| ())
    }

    pub fn read_file(&self, path: &str) -> Result<Vec<u8>, ExecError> {
        Ok(self.command(&["cat", "--", path]).succeed()?.stdout)
    }

    /// Copies a file of the host into the machine.
    pub fn copy_in(&self, source: &Path, path: &str, mode: u32) -> Result<(), ExecError> {
        let content = std::fs::read(source).map_err(|error| ExecError::Start {
            machine: self.to_string(),
            command: format!("copy {} to {path}", source.display()),
            source: error,
        })?;
        self.write_file(path, &content, mode)
    }

    /// Copies a file or directory of the host into the machine, as `cp -r` does.
    pub fn send(&self, source: &Path, target: &str) -> Result<(), ExecError> {
        let archive = self.here(PACK, source, Vec::new())?;
        self.command(&["sh", "-c", UNPACK, "unpack", target]).input(archive).succeed().map(drop)
    }

    /// Copies a file or directory of the machine to the host, as `cp -r` does.
    pub fn fetch(&self, source: &str, target: &Path) -> Result<(), ExecError> {
        let archive = self.command(&["sh", "-c", PACK, "pack", source]).succeed()?.stdout;
        self.here(UNPACK, target, archive).map(drop)
    }

    /// Runs one of the scripts on the host.
    fn here(&self, script: &str, path: &Path, input: Vec<u8>) -> Result<Vec<u8>, ExecError> {
        let run = || {
            let mut command = Command::new("sh");
            command.args(["-c", script, "copy"]).arg(path);
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
            let mut child = command.spawn()?;
            let stdin = child.stdin.take();
            let writer = std::thread::spawn(move || stdin.map(|mut stdin| stdin.write_all(&input)));
            let output = child.wait_with_output()?;
            // If writing the input failed, the script reports it.
            let _ = writer.join();
            if output.status.success() {
                return Ok(output.stdout);
            }
            Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim_end().to_owned()))
        };
        run().map_err(|source| ExecError::Start {
            machine: self.to_string(),
            command: format!("copy {}", path.display()),
            source,
        })
    }
}
