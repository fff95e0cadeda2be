//! Running the processes of a suite to their end.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use host::commands::DEFAULT_SEARCH_PATH;
use host::portable::{in_own_group, kill_group, named};
use jiff::Timestamp;
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::{MissedTickBehavior, interval};

use super::server::{Meeting, News, Server};

/// How often to check whether a process has exited.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Ginkgo contacts the server only if it expects at least two processes.
const FEWEST: usize = 2;

/// The flags for every process. The suite may exceed Ginkgo's default timeout of one hour, output outside of tests is not
/// captured, and a test that takes more than a second is reported once.
const COMMON: [&str; 4] = [
    "--ginkgo.timeout=24h",
    "--ginkgo.output-interceptor-mode=none",
    "--ginkgo.poll-progress-after=1s",
    "--ginkgo.poll-progress-interval=0s",
];

/// A test program, and how to run it.
#[derive(Clone, Copy, Debug)]
pub struct Suite<'a> {
    pub program: &'a Path,
    /// `argv[0]` of the processes, which the API server records as their field manager.
    pub name: &'a str,
    /// The `PATH` of the processes; `None` for the default.
    pub search: Option<&'a Path>,
    /// The arguments that all processes share.
    pub arguments: &'a [String],
    /// The working, home and temporary directory of the processes.
    pub scratch: &'a Path,
    /// The file for standard output and standard error.
    pub log: &'a Path,
    /// The number of parallel processes.
    pub processes: usize,
}

/// How a suite has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// All processes have exited. `crashed` has the exit status of each one that crashed or was killed.
    Itself { crashed: Vec<String> },
    /// The user interrupted the suite.
    Stopped,
}

/// The running processes. Dropping this value kills them and their children.
struct Processes(Vec<(usize, Child)>);

/// Runs a suite until it ends or `stop` completes, and passes each report of a process to `on_news`.
pub async fn run(
    suite: &Suite<'_>,
    mut on_news: impl FnMut(News),
    stop: impl Future<Output = ()>,
) -> io::Result<Ending> {
    let (sender, mut news) = unbounded_channel();
    let server = Server::begin(Meeting::new(suite.processes, sender)).await?;
    let mut processes = Processes::start(suite, &format!("http://{}", server.address))?;
    let mut crashed = Vec::new();
    let mut ticks = interval(EXIT_POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut stop = std::pin::pin!(stop);
    while !processes.0.is_empty() {
        tokio::select! {
            Some(news) = news.recv() => on_news(news),
            () = &mut stop => {
                server.with(Meeting::abort);
                return Ok(Ending::Stopped);
            }
            _ = ticks.tick() => {
                for (process, status) in processes.ended()? {
                    server.with(|meeting| meeting.end(process));
                    // A suite with failed tests ends with status 1.
                    if !matches!(status.code(), Some(0 | 1)) {
                        crashed.push(status.to_string());
                    }
                }
            }
        }
    }
    while let Ok(news) = news.try_recv() {
        on_news(news);
    }
    Ok(Ending::Itself { crashed })
}

impl Processes {
    fn start(suite: &Suite<'_>, server: &str) -> io::Result<Self> {
        let log = open(suite.log)?;
        // The seed determines the order of tests, so all processes need the same one.
        let seed = Timestamp::now().as_second();
        let mut processes = Self(Vec::new());
        for process in 1..=suite.processes {
            #[allow(clippy::disallowed_methods, reason = "it runs for hours, and is followed meanwhile")]
            let mut command = Command::new(suite.program);
            // In its own process group, the process can be killed with its children, and does not get the terminal's Ctrl-C.
            let child = in_own_group(named(&mut command, suite.name))
                .args(suite.arguments)
                .args(COMMON)
                .arg(format!("--ginkgo.seed={seed}"))
                .arg(format!("--ginkgo.parallel.process={process}"))
                .arg(format!("--ginkgo.parallel.total={}", suite.processes.max(FEWEST)))
                .arg(format!("--ginkgo.parallel.host={server}"))
                .current_dir(suite.scratch)
                .env_clear()
                .env("PATH", suite.search.unwrap_or(Path::new(DEFAULT_SEARCH_PATH)))
                .env("GINKGO_PARALLEL_PROTOCOL", "HTTP")
                .envs([("HOME", suite.scratch), ("TMPDIR", suite.scratch)])
                .stdin(Stdio::null())
                .stdout(log.try_clone()?)
                .stderr(log.try_clone()?)
                .spawn()?;
            processes.0.push((process, child));
        }
        Ok(processes)
    }

    /// Returns the processes that have exited since the last call.
    fn ended(&mut self) -> io::Result<Vec<(usize, ExitStatus)>> {
        let mut ended = Vec::new();
        for (process, child) in &mut self.0 {
            if let Some(status) = child.try_wait()? {
                ended.push((*process, status));
            }
        }
        self.0.retain(|(process, _)| ended.iter().all(|(other, _)| other != process));
        Ok(ended)
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        for (_, child) in &mut self.0 {
            // An error means that the process has exited already.
            let _ = kill_group(child);
            let _ = child.wait();
        }
    }
}

fn open(log: &Path) -> io::Result<File> {
    #[allow(clippy::disallowed_methods, reason = "others write it, as long as they run")]
    OpenOptions::new().create(true).append(true).open(log)
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use super::*;

    /// Runs a shell script as a suite.
    fn run_script(script: &str, stop_after: Option<Duration>) -> Ending {
        let directory = tempfile::tempdir().unwrap();
        let program = directory.path().join("suite");
        stand_in::write(&program, &format!("#!/bin/sh\n{script}\n")).unwrap();
        let log = directory.path().join("log");
        let suite = Suite {
            program: &program,
            name: "suite",
            search: None,
            arguments: &[],
            scratch: directory.path(),
            log: &log,
            processes: 2,
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let stop = async {
            match stop_after {
                Some(time) => tokio::time::sleep(time).await,
                None => pending().await,
            }
        };
        runtime.block_on(run(&suite, |_| (), stop)).unwrap()
    }

    #[test]
    fn a_suite_ends_with_its_last_process() {
        assert_eq!(run_script("exit 1", None), Ending::Itself { crashed: Vec::new() });
        let crashed = Ending::Itself { crashed: vec!["exit status: 2".to_owned(); 2] };
        assert_eq!(run_script("exit 2", None), crashed);
    }

    #[test]
    fn who_does_not_want_to_wait_need_not() {
        let begin = std::time::Instant::now();
        assert_eq!(run_script("sleep 30 & wait", Some(Duration::from_millis(100))), Ending::Stopped);
        assert!(begin.elapsed() < Duration::from_secs(10));
    }
}
