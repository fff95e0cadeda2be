//! Reports the progress of the threads that build components.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use super::compilation::Compilation;
use super::estimate::{Estimate, processors};
use crate::progress::Progress;

/// The interval at which the progress line is updated.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// A progress event.
enum News {
    /// A line about something that has started or ended.
    Line(String),
    /// The builds that will be compiled.
    Ahead(Estimate),
    /// The source text of a build is being downloaded.
    Downloading(&'static str),
    /// A build is being compiled.
    Compiling(&'static str, Compilation),
    /// A build is complete.
    Compiled,
}

/// Sends progress events from any thread.
#[derive(Clone)]
pub struct Reporter(Sender<News>);

impl Reporter {
    pub fn tell(&self, line: String) {
        self.send(News::Line(line));
    }

    pub fn ahead(&self, estimate: Estimate) {
        self.send(News::Ahead(estimate));
    }

    pub fn downloading(&self, build: &'static str) {
        self.send(News::Downloading(build));
    }

    pub(super) fn compiling(&self, build: &'static str, compilation: Compilation) {
        self.send(News::Compiling(build, compilation));
    }

    pub fn compiled(&self) {
        self.send(News::Compiled);
    }

    fn send(&self, news: News) {
        // The receiver lives until the last reporter is dropped, so this cannot fail.
        let _ = self.0.send(news);
    }
}

/// Runs `work` on another thread, and forwards its events to `progress` until it is done.
pub fn follow<T: Send>(progress: &mut dyn Progress, work: impl FnOnce(Reporter) -> T + Send) -> T {
    let (sender, news) = mpsc::channel();
    thread::scope(|scope| {
        let work = scope.spawn(|| work(Reporter(sender)));
        let mut last = News::Compiled;
        loop {
            match news.recv_timeout(PROGRESS_INTERVAL) {
                Ok(News::Line(line)) => progress.tell(&line),
                Ok(News::Ahead(estimate)) => {
                    if let Some(line) = estimate.announcement(processors()) {
                        progress.announce(&line);
                    }
                }
                Ok(news) => last = news,
                Err(RecvTimeoutError::Timeout) => progress.advance(&progress_line(&last)),
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        progress.advance("");
        work.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// The progress line after an event; empty while nothing is being compiled.
fn progress_line(news: &News) -> String {
    match news {
        News::Downloading(build) => format!("{build}: downloading source text"),
        News::Compiling(build, compilation) => {
            format!("{build}: {} of {} packages", compilation.started(), compilation.packages.len())
        }
        News::Line(_) | News::Ahead(_) | News::Compiled => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::components::test_directory::TestDirectory;

    #[derive(Default)]
    struct Listener {
        lines: Vec<String>,
        announced: Vec<String>,
        last: Option<String>,
    }

    impl Progress for Listener {
        fn tell(&mut self, line: &str) {
            self.lines.push(line.to_owned());
        }

        fn announce(&mut self, line: &str) {
            self.announced.push(line.to_owned());
        }

        fn advance(&mut self, line: &str) {
            self.last = Some(line.to_owned());
        }
    }

    #[test]
    fn all_threads_are_heard_until_the_work_is_done() {
        let mut listener = Listener::default();
        let result = follow(&mut listener, |reporter| {
            thread::scope(|scope| {
                scope.spawn(|| reporter.tell("one".into()));
            });
            reporter.ahead(Estimate(vec![("etcd", Duration::from_secs(120))]));
            reporter.tell("two".into());
            7
        });
        assert_eq!((result, listener.lines), (7, vec!["one".to_owned(), "two".to_owned()]));
        assert_eq!(listener.announced.len(), 1);
        assert_eq!(listener.last.as_deref(), Some(""), "the moving line is removed");
    }

    #[test]
    fn the_moving_line_says_how_far_a_build_is() {
        let directory = TestDirectory::new();
        let log = directory.0.join("log");
        std::fs::write(&log, "go: downloading example.org/tool v1.0.0\nfmt\n").expect("the log");
        let compilation = Compilation { log, packages: ["fmt", "example.org/tool"].map(String::from).into() };
        assert_eq!(progress_line(&News::Compiling("etcd", compilation)), "etcd: 1 of 2 packages");
        assert_eq!(progress_line(&News::Compiled), "");
    }
}
