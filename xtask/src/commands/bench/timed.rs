//! Runs a command in a machine, and records its time and its resource usage.

use std::io::Read;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use dev::machine::Machine;

use super::BenchError;
use super::pairs::{Arm, Sample};
use crate::error::Error;
use crate::memory;

/// The shell in the machine measures wall time and processor time, so entering the machine is not counted.
const SCRIPT: &str =
    r#"exec 3>&2; TIMEFORMAT="%R %U %S"; { time "$@" 2>&3; } 2>/run/bench-times; status=$?; exit $status"#;
const TIMES: &str = "/run/bench-times";
/// The interval for polling memory. The peak only rises, so polling misses at most the last few milliseconds.
const LOOKS: Duration = Duration::from_millis(5);

/// A run that succeeded.
pub struct Run {
    /// `exit` and `cpu` in seconds, and `memory` in KiB.
    pub sample: Sample,
    pub ended: Instant,
    pub stdout: String,
}

/// Runs one of the two programs to its end. A status other than 0 is an error.
pub fn run(machine: &Machine, arm: Arm, arguments: &[&str]) -> Result<Run, Error> {
    let program = super::stand::program(arm);
    let command = [&["bash", "-c", SCRIPT, "bash", &program], arguments].concat();
    let started = |source| BenchError::Io { what: format!("run {}", arguments.join(" ")), source };
    let mut running = machine.command(&command).spawn()?;
    let helper = running.child().id();
    let over = Arc::new(AtomicBool::new(false));
    let watcher = {
        let over = Arc::clone(&over);
        thread::spawn(move || memory::peak_below(helper, "kubeadm", LOOKS, &over))
    };
    let errors = running.child().stderr.take().map(|stream| thread::spawn(move || read_all(stream)));
    let stdout = running.child().stdout.take().map(read_all).unwrap_or_default();
    let status = running.wait().map_err(started)?;
    let ended = Instant::now();
    over.store(true, Ordering::Relaxed);
    let peak = watcher.join().unwrap_or_default();
    let stderr = errors.and_then(|thread| thread.join().ok()).unwrap_or_default();
    if status != 0 {
        let command = arguments.join(" ");
        return Err(BenchError::Failed { arm, command, status, output: stdout + &stderr }.into());
    }
    let times = String::from_utf8_lossy(&machine.read_file(TIMES)?).into_owned();
    let [exit, cpu] = parse_times(&times).ok_or(BenchError::Unexpected { what: "times", found: times })?;
    let sample =
        [("exit".to_owned(), exit), ("cpu".to_owned(), cpu), ("memory".to_owned(), peak as f64)].into();
    Ok(Run { sample, ended, stdout })
}

/// Wall time and processor time of `time`'s "real user system".
fn parse_times(text: &str) -> Option<[f64; 2]> {
    // After a failed command, the shell prints a line of its own before the times.
    let numbers: Option<Vec<f64>> =
        text.lines().last()?.split_ascii_whitespace().map(|word| word.parse().ok()).collect();
    match numbers?.as_slice() {
        [real, user, system] => Some([*real, user + system]),
        _ => None,
    }
}

fn read_all(mut stream: impl Read) -> String {
    let mut text = Vec::new();
    // If reading fails, use what has been read so far.
    _ = stream.read_to_end(&mut text);
    String::from_utf8_lossy(&text).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processor_time_is_that_of_program_and_kernel() {
        assert_eq!(parse_times("7.5 1.25 0.5\n"), Some([7.5, 1.75]));
        assert_eq!(parse_times("bash: killed\n1 0 0\n"), Some([1.0, 0.0]));
        assert_eq!(parse_times("1 2\n"), None);
        assert_eq!(parse_times(""), None);
    }
}
