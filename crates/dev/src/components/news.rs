//! Reports the progress of the threads that build components.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use super::compilation::{Compilation, Stage};
use super::estimate::{Estimate, in_words};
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
    Compiled(&'static str),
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

    pub fn compiled(&self, build: &'static str) {
        self.send(News::Compiled(build));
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
        let mut course = Course::begin();
        loop {
            match news.recv_timeout(PROGRESS_INTERVAL) {
                Ok(news) => course.take(news, progress),
                Err(RecvTimeoutError::Timeout) => progress.advance(&course.line()),
                Err(RecvTimeoutError::Disconnected) => break,
            }
        }
        progress.advance("");
        work.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// The overall progress.
struct Course {
    estimate: Estimate,
    begin: Instant,
    /// The current build, and its packages once they are known.
    current: Option<(&'static str, Option<Compilation>)>,
}

impl Course {
    fn begin() -> Self {
        Self { estimate: Estimate::new(1, []), begin: Instant::now(), current: None }
    }

    fn take(&mut self, news: News, progress: &mut dyn Progress) {
        match news {
            News::Line(line) => progress.tell(&line),
            News::Ahead(estimate) => {
                if let Some(line) = estimate.announcement() {
                    progress.announce(&line);
                }
                *self = Self { estimate, ..Self::begin() };
            }
            News::Downloading(build) => self.current = Some((build, None)),
            News::Compiling(build, compilation) => self.current = Some((build, Some(compilation))),
            News::Compiled(build) => {
                let compilation = self.current.take().and_then(|(_, compilation)| compilation);
                let stage = compilation.map_or(Stage::default(), |compilation| compilation.stage());
                self.estimate.complete(build, stage);
            }
        }
    }

    /// The progress line; empty while nothing is being compiled.
    fn line(&self) -> String {
        let Some((build, compilation)) = &self.current else { return String::new() };
        let left = |stage| in_words(self.estimate.time_left(build, stage, self.begin.elapsed()));
        match compilation.as_ref().map(Compilation::stage) {
            Some(stage) => {
                format!("{build}: {} of {} packages, {} left", stage.begun, stage.packages, left(stage))
            }
            None => format!("{build}: downloading source text, {} left", left(Stage::UNTOUCHED)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            reporter.ahead(Estimate::new(1, [("etcd", Duration::from_secs(120))]));
            reporter.tell("two".into());
            7
        });
        assert_eq!((result, listener.lines), (7, vec!["one".to_owned(), "two".to_owned()]));
        assert_eq!(listener.announced.len(), 1);
        assert_eq!(listener.last.as_deref(), Some(""), "the moving line is removed");
    }

    #[test]
    fn the_moving_line_says_how_far_a_build_is() {
        let mut course = Course::begin();
        let mut tell = |news| course.take(news, &mut Listener::default());
        tell(News::Ahead(Estimate::new(1, [("etcd", Duration::from_secs(120))])));
        let list = "a 0 true\nb 0 true\n";
        tell(News::Compiling("etcd", Compilation::new(list, "/nonexistent".into())));
        assert_eq!(course.line(), "etcd: 0 of 2 packages, about 2 minutes left");
        course.take(News::Downloading("etcd"), &mut Listener::default());
        assert_eq!(course.line(), "etcd: downloading source text, about 2 minutes left");
        course.take(News::Compiled("etcd"), &mut Listener::default());
        assert_eq!(course.line(), "");
    }
}
