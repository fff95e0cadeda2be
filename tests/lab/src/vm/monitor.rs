//! A client for the monitor of a running QEMU. The protocol is QMP: one JSON object per line.

use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use dev::machine::Identity;
use serde_json::{Value, json};

use super::runtime_directory;

const MONITOR_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Timeout for QEMU to start listening, even on a busy host.
const MONITOR_CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The socket of a machine's monitor.
pub fn path(identity: &Identity) -> PathBuf {
    runtime_directory(&identity.group()).join("monitor")
}

/// A connection to a monitor. QEMU accepts only one at a time.
pub struct Monitor {
    socket: BufReader<UnixStream>,
}

impl Monitor {
    /// Connects to a QEMU that is starting.
    pub fn await_socket(path: &Path) -> io::Result<Monitor> {
        let deadline = Instant::now() + MONITOR_CONNECT_TIMEOUT;
        loop {
            match Monitor::connect(path) {
                Err(_) if Instant::now() < deadline => std::thread::sleep(MONITOR_POLL_INTERVAL),
                connected => return connected,
            }
        }
    }

    pub fn connect(path: &Path) -> io::Result<Monitor> {
        let mut monitor = Monitor { socket: BufReader::new(UnixStream::connect(path)?) };
        monitor.ask("qmp_capabilities", &json!({}))?;
        Ok(monitor)
    }

    /// Sends a command and returns the response, skipping greetings and events.
    pub fn ask(&mut self, command: &str, arguments: &Value) -> io::Result<Value> {
        let mut question = json!({"execute": command, "arguments": arguments}).to_string();
        question.push('\n');
        self.socket.get_mut().write_all(question.as_bytes())?;
        loop {
            let mut line = String::new();
            if self.socket.read_line(&mut line)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let answer: Value = serde_json::from_str(&line)?;
            if answer.get("return").is_some() || answer.get("error").is_some() {
                return Ok(answer);
            }
        }
    }

    /// Waits until QEMU has loaded the saved memory, and lets the machine run.
    pub fn resume(&mut self) -> io::Result<()> {
        loop {
            let answer = self.ask("query-status", &json!({}))?;
            match answer.pointer("/return/status").and_then(Value::as_str) {
                Some("running") => return Ok(()),
                Some("inmigrate") => std::thread::sleep(MONITOR_POLL_INTERVAL),
                // The machine was saved while it was paused.
                _ => drop(self.ask("cont", &json!({}))?),
            }
        }
    }

    /// Hot-plugs a read-only disk into a running machine.
    pub fn add_disk(&mut self, name: &str, image: &Path) -> io::Result<()> {
        let file = json!({"driver": "file", "filename": image, "read-only": true});
        let disk = json!({"driver": "raw", "node-name": name, "read-only": true, "file": file});
        let device = json!({"driver": "virtio-blk-pci", "id": format!("{name}-device"), "drive": name});
        for (command, arguments) in [("blockdev-add", disk), ("device_add", device)] {
            let answer = self.ask(command, &arguments)?;
            if answer.get("error").is_some() {
                return Err(io::Error::other(format!("QEMU refuses {command}: {answer}")));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[test]
    fn the_answer_to_a_command_is_found_among_events() {
        let path = std::env::temp_dir().join(format!("monitor-{}", std::process::id()));
        let listener = UnixListener::bind(&path).unwrap();
        let qemu = std::thread::spawn(move || {
            let (mut socket, _) = listener.accept().unwrap();
            writeln!(socket, r#"{{"QMP": {{"version": {{}}}}}}"#).unwrap();
            let mut lines = BufReader::new(socket.try_clone().unwrap()).lines();
            let _ = lines.next();
            writeln!(socket, r#"{{"return": {{}}}}"#).unwrap();
            let asked = lines.next().unwrap().unwrap();
            writeln!(socket, r#"{{"event": "STOP"}}"#).unwrap();
            writeln!(socket, r#"{{"error": {{"class": "GenericError"}}}}"#).unwrap();
            asked
        });
        let answer = Monitor::connect(&path).unwrap().ask("stop", &json!({})).unwrap();
        std::fs::remove_file(&path).unwrap();
        assert_eq!(answer.pointer("/error/class"), Some(&json!("GenericError")));
        let asked: Value = serde_json::from_str(&qemu.join().unwrap()).unwrap();
        assert_eq!(asked.get("execute"), Some(&json!("stop")));
    }
}
