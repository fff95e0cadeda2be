//! The port of a virtual machine: a shell inside that reads commands from the host, independently of the network.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::fs::{Mode, OFlags, mkfifoat};

/// The port's name, as QEMU and the kernel inside know it.
pub const NAME: &str = "kubewright.port";

/// The line that the shell prints when it has run all commands.
const DONE: &str = "kubewright: done";
const PORT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A failure to run commands through a machine's port.
#[derive(Debug, thiserror::Error)]
pub enum PortError {
    #[error("{path} can't be used")]
    Io { path: PathBuf, source: io::Error },
    #[error("its port has not answered within {seconds} s")]
    Silent { seconds: u64 },
    /// QEMU has exited.
    #[error("it stopped before its port answered")]
    Stopped,
}

/// The host's ends of a port. They must exist before QEMU starts.
#[derive(Debug)]
pub struct Port {
    into: PathBuf,
    out_of: PathBuf,
}

impl Port {
    /// The port of a machine that runs.
    pub fn of(runtime: &Path) -> Port {
        Port { into: runtime.join("port.in"), out_of: runtime.join("port.out") }
    }

    /// Recreates the pipes, because an earlier machine may have left data in them.
    pub fn make(runtime: &Path) -> Result<Port, PortError> {
        let port = Port::of(runtime);
        for path in [&port.into, &port.out_of] {
            let failed = |source| PortError::Io { path: path.clone(), source };
            match std::fs::remove_file(path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
                _ => {}
            }
            mkfifoat(rustix::fs::CWD, path, Mode::RUSR | Mode::WUSR).map_err(|errno| failed(errno.into()))?;
        }
        Ok(port)
    }

    /// Runs commands and waits until they have finished. The machine may still be booting.
    pub fn run(
        &self,
        commands: &str,
        patience: Duration,
        is_running: impl Fn() -> bool,
    ) -> Result<(), PortError> {
        let deadline = Instant::now() + patience;
        // A FIFO that is opened for both reading and writing doesn't wait for its other end.
        let open = |path: &PathBuf| {
            let opened = OpenOptions::new().read(true).write(true).custom_flags(nonblocking()).open(path);
            opened.map_err(|source| PortError::Io { path: path.clone(), source })
        };
        let (mut into, mut out_of) = (open(&self.into)?, open(&self.out_of)?);
        // Print a line break first, so that the marker is on its own line.
        let script = format!("{{\n{commands}}} </dev/null >/dev/null 2>&1\necho; echo '{DONE}'\n");
        let written = into.write_all(script.as_bytes());
        written.map_err(|source| PortError::Io { path: self.into.clone(), source })?;
        let mut said = Vec::new();
        while !has_line(&said, DONE) {
            if !read_more(&mut out_of, &mut said)
                .map_err(|source| PortError::Io { path: self.out_of.clone(), source })?
            {
                if !is_running() {
                    return Err(PortError::Stopped);
                }
                if Instant::now() > deadline {
                    return Err(PortError::Silent { seconds: patience.as_secs() });
                }
                std::thread::sleep(PORT_POLL_INTERVAL);
            }
        }
        Ok(())
    }
}

fn nonblocking() -> i32 {
    // Open flags fit an `i32` on every architecture.
    i32::try_from(OFlags::NONBLOCK.bits()).unwrap_or_default()
}

/// Reads the available data, and returns whether there was any.
fn read_more(file: &mut File, said: &mut Vec<u8>) -> io::Result<bool> {
    let mut buffer = [0; 4096];
    match file.read(&mut buffer) {
        Ok(length) => {
            said.extend_from_slice(buffer.get(..length).unwrap_or_default());
            Ok(length > 0)
        }
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(false),
        Err(error) => Err(error),
    }
}

fn has_line(said: &[u8], line: &str) -> bool {
    said.split(|byte| *byte == b'\n').any(|other| other.trim_ascii() == line.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::{Command, Stdio};

    #[test]
    fn a_shell_at_the_other_end_carries_out_commands() {
        let runtime = std::env::temp_dir().join(format!("port-{}", std::process::id()));
        std::fs::create_dir_all(&runtime).unwrap();
        let port = Port::make(&runtime).unwrap();
        let end = |path: &Path| OpenOptions::new().read(true).write(true).open(path).unwrap();
        let mut shell = Command::new("sh")
            .stdin(Stdio::from(end(&port.into)))
            .stdout(Stdio::from(end(&port.out_of)))
            .spawn()
            .unwrap();
        let file = runtime.join("file");
        let commands = format!("echo told >{}; echo 'kubewright: done'; cat\n", file.display());
        let ran = port.run(&commands, Duration::from_secs(20), || true);
        let stopped = port.run("exec sleep 20\n", Duration::from_secs(20), || false);
        shell.kill().unwrap();
        shell.wait().unwrap();
        let content = std::fs::read_to_string(&file).unwrap();
        std::fs::remove_dir_all(&runtime).unwrap();
        assert!(ran.is_ok(), "{ran:?}");
        assert_eq!(content, "told\n");
        assert!(matches!(stopped, Err(PortError::Stopped)), "{stopped:?}");
    }
}
