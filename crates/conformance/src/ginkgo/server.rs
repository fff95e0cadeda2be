//! The HTTP server, on loopback only, that coordinates the processes of a suite.
//!
//! Corresponds to Ginkgo's `internal/parallel_support`. Paths, statuses and JSON are the same in all releases from 2.21 on.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::io::BufReader;
use tokio::net::TcpListener;
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::JoinHandle;

use super::http::{Answer, Request, Status, write};
use super::peer::is_own;
use super::report::{Progress, Spec};

/// The number of the process that runs the suite's setup and teardown.
const FIRST: usize = 1;

/// A report of a test process.
#[derive(Debug)]
pub enum News {
    /// The number of tests that will run.
    Selected(usize),
    /// A process has been busy with a test for a while.
    Running(Progress),
    /// A test has ended.
    Ended(Box<Spec>),
}

/// The state that the processes of a suite share.
pub struct Meeting {
    /// The number of started processes.
    started: usize,
    /// The index of the next test to hand out.
    next: usize,
    /// What the first process posted after `ReportBeforeSuite`, and after `BeforeSuite`.
    before_reports: Option<Vec<u8>>,
    before_tests: Option<Vec<u8>>,
    /// The final reports of all processes but the first.
    last_words: Vec<Vec<u8>>,
    ended: BTreeSet<usize>,
    is_aborted: bool,
    news: UnboundedSender<News>,
}

/// The parts of a suite's report that matter here.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Beginning {
    pre_run_stats: Statistics,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Statistics {
    specs_that_will_run: usize,
}

/// The merged report of several processes.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Whole {
    suite_succeeded: bool,
    start_time: Timestamp,
    end_time: Timestamp,
    special_suite_failure_reasons: Option<Vec<String>>,
    spec_reports: Option<Vec<Value>>,
}

impl Meeting {
    /// Creates the state for `started` processes. Their reports are sent to `news`.
    pub fn new(started: usize, news: UnboundedSender<News>) -> Self {
        Self {
            started,
            next: 0,
            before_reports: None,
            before_tests: None,
            last_words: Vec::new(),
            ended: BTreeSet::new(),
            is_aborted: false,
            news,
        }
    }

    /// Records that a process has exited.
    pub fn end(&mut self, process: usize) {
        self.ended.insert(process);
    }

    /// Keeps further tests from starting.
    pub fn abort(&mut self) {
        self.is_aborted = true;
    }

    fn answer(&mut self, request: Request) -> Answer {
        let Request { is_post, path, body } = request;
        match path.as_str() {
            "/up" | "/emit-output" => Status::Done.into(),
            "/suite-will-begin" => match serde_json::from_slice::<Beginning>(&body) {
                Ok(suite) => self.tell(News::Selected(suite.pre_run_stats.specs_that_will_run)),
                Err(_) => Status::Unreadable.into(),
            },
            "/progress-report" => match serde_json::from_slice(&body) {
                Ok(running) => self.tell(News::Running(running)),
                Err(_) => Status::Unreadable.into(),
            },
            "/did-run" => match serde_json::from_slice(&body) {
                Ok(spec) => self.tell(News::Ended(Box::new(spec))),
                Err(_) => Status::Unreadable.into(),
            },
            "/suite-did-end" => {
                self.last_words.push(body);
                Status::Done.into()
            }
            "/report-before-suite-completed" => {
                self.before_reports = Some(body);
                Status::Done.into()
            }
            "/before-suite-completed" => {
                self.before_tests = Some(body);
                Status::Done.into()
            }
            "/report-before-suite-state" => self.said_by_first(self.before_reports.as_ref()),
            "/before-suite-state" => self.said_by_first(self.before_tests.as_ref()),
            "/have-nonprimary-procs-finished" if self.are_others_gone() => Status::Done.into(),
            "/have-nonprimary-procs-finished" => Status::Early.into(),
            "/aggregated-nonprimary-procs-report" => self.whole(),
            "/counter" => {
                let index = self.next;
                self.next += 1;
                Answer { status: Status::Done, body: json!({ "Index": index }).to_string().into_bytes() }
            }
            "/abort" if is_post => {
                self.is_aborted = true;
                Status::Done.into()
            }
            "/abort" if self.is_aborted => Status::Gone.into(),
            "/abort" => Status::Done.into(),
            _ => Status::Unknown.into(),
        }
    }

    fn tell(&self, news: News) -> Answer {
        // The receiver lives until all processes have exited.
        let _ = self.news.send(news);
        Status::Done.into()
    }

    fn said_by_first(&self, said: Option<&Vec<u8>>) -> Answer {
        match said {
            Some(said) => Answer { status: Status::Done, body: said.clone() },
            None if self.ended.contains(&FIRST) => Status::Gone.into(),
            None => Status::Early.into(),
        }
    }

    fn are_others_gone(&self) -> bool {
        (FIRST + 1..=self.started).all(|process| self.ended.contains(&process))
    }

    /// Merges the reports of all processes but the first, which writes the report files.
    fn whole(&self) -> Answer {
        if !self.are_others_gone() {
            return Status::Early.into();
        }
        let now = Timestamp::now();
        // With a single process, the merged report stays empty.
        let mut whole = Whole {
            suite_succeeded: true,
            start_time: now,
            end_time: now,
            special_suite_failure_reasons: Some(Vec::new()),
            spec_reports: Some(Vec::new()),
        };
        let mut reports = 0;
        for report in self.last_words.iter().filter_map(|report| serde_json::from_slice::<Whole>(report).ok())
        {
            whole.suite_succeeded &= report.suite_succeeded;
            whole.start_time = whole.start_time.min(report.start_time);
            whole.end_time = if reports == 0 { report.end_time } else { whole.end_time.max(report.end_time) };
            whole
                .special_suite_failure_reasons
                .get_or_insert_default()
                .extend(report.special_suite_failure_reasons.unwrap_or_default());
            whole.spec_reports.get_or_insert_default().extend(report.spec_reports.unwrap_or_default());
            reports += 1;
        }
        match serde_json::to_vec(&whole) {
            Ok(body) if reports + 1 == self.started => Answer { status: Status::Done, body },
            _ => Status::Gone.into(),
        }
    }
}

/// A server that stops when it is dropped.
pub struct Server {
    meeting: Arc<Mutex<Meeting>>,
    pub address: SocketAddr,
    accepting: JoinHandle<()>,
}

impl Server {
    /// Listens on a free loopback port.
    pub async fn begin(meeting: Meeting) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let meeting = Arc::new(Mutex::new(meeting));
        let accepting = tokio::spawn(accept(listener, Arc::clone(&meeting)));
        Ok(Self { meeting, address, accepting })
    }

    /// Runs `work` with the shared state locked.
    pub fn with<T>(&self, work: impl FnOnce(&mut Meeting) -> T) -> T {
        work(&mut self.meeting.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn accept(listener: TcpListener, meeting: Arc<Mutex<Meeting>>) {
    loop {
        // A process whose connection failed retries.
        let Ok((stream, peer)) = listener.accept().await else { continue };
        // Every local user can connect to this port.
        if !is_own(peer) {
            continue;
        }
        let meeting = Arc::clone(&meeting);
        tokio::spawn(async move {
            let mut stream = BufReader::new(stream);
            // Errors mean that the process has exited and needs no response.
            while let Ok(Some(request)) = Request::read(&mut stream).await {
                let answer = meeting.lock().unwrap_or_else(PoisonError::into_inner).answer(request);
                if write(stream.get_mut(), answer).await.is_err() {
                    return;
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

    use super::*;

    fn meeting(started: usize) -> (Meeting, UnboundedReceiver<News>) {
        let (sender, news) = unbounded_channel();
        (Meeting::new(started, sender), news)
    }

    fn get(meeting: &mut Meeting, path: &str) -> (u16, String) {
        let answer = meeting.answer(Request { path: path.into(), ..Request::default() });
        (answer.status as u16, String::from_utf8(answer.body).unwrap())
    }

    fn post(meeting: &mut Meeting, path: &str, body: &str) {
        let request = Request { is_post: true, path: path.into(), body: body.into() };
        assert_eq!(meeting.answer(request).status, Status::Done);
    }

    #[test]
    fn every_test_is_given_away_once() {
        let (mut meeting, _news) = meeting(2);
        let indexes = [0, 1, 2].map(|_| get(&mut meeting, "/counter").1);
        assert_eq!(indexes, [0, 1, 2].map(|index| format!("{{\"Index\":{index}}}")));
    }

    #[test]
    fn others_wait_for_what_the_first_prepares() {
        let (mut meeting, _news) = meeting(2);
        assert_eq!(get(&mut meeting, "/before-suite-state").0, 425);
        post(&mut meeting, "/before-suite-completed", r#"{"Data":"eA==","State":"passed"}"#);
        let expected = (200, r#"{"Data":"eA==","State":"passed"}"#.to_owned());
        assert_eq!(get(&mut meeting, "/before-suite-state"), expected);
        // If the first process dies before it posts its state, the others do not wait.
        assert_eq!(get(&mut meeting, "/report-before-suite-state").0, 425);
        meeting.end(1);
        assert_eq!(get(&mut meeting, "/report-before-suite-state").0, 410);
    }

    #[test]
    fn the_first_gets_the_reports_of_all_others() {
        let (mut meeting, _news) = meeting(3);
        const WHOLE: &str = "/aggregated-nonprimary-procs-report";
        for (process, report) in [
            r#"{"SuiteSucceeded":true,"StartTime":"2026-12-21T04:00:01Z","EndTime":"2026-12-21T05:00:00+01:00","SpecialSuiteFailureReasons":null,"SpecReports":[{"A":1}],"Other":{}}"#,
            r#"{"SuiteSucceeded":false,"StartTime":"2026-12-21T04:00:00Z","EndTime":"2026-12-21T04:00:02Z","SpecialSuiteFailureReasons":["x"],"SpecReports":[{"A":2},{"A":3}]}"#,
        ]
        .into_iter()
        .enumerate()
        {
            assert_eq!(get(&mut meeting, WHOLE).0, 425);
            post(&mut meeting, "/suite-did-end", report);
            meeting.end(process + 2);
        }
        let (status, whole) = get(&mut meeting, WHOLE);
        let expected = r#"{"SuiteSucceeded":false,"StartTime":"2026-12-21T04:00:00Z","EndTime":"2026-12-21T04:00:02Z","SpecialSuiteFailureReasons":["x"],"SpecReports":[{"A":1},{"A":2},{"A":3}]}"#;
        assert_eq!((status, whole.as_str()), (200, expected));
    }

    #[test]
    fn a_report_is_missing_if_a_process_died() {
        let (mut meeting, _news) = meeting(2);
        meeting.end(2);
        assert_eq!(get(&mut meeting, "/aggregated-nonprimary-procs-report").0, 410);
        assert_eq!(get(&mut meeting, "/have-nonprimary-procs-finished").0, 200);
    }

    #[test]
    fn what_is_told_of_tests_is_handed_on() {
        let (mut meeting, mut news) = meeting(2);
        post(
            &mut meeting,
            "/suite-will-begin",
            r#"{"PreRunStats":{"TotalSpecs":7000,"SpecsThatWillRun":30}}"#,
        );
        post(&mut meeting, "/did-run", r#"{"LeafNodeText":"a","LeafNodeType":"It","State":"passed"}"#);
        assert!(matches!(news.try_recv(), Ok(News::Selected(30))));
        let Ok(News::Ended(spec)) = news.try_recv() else { panic!("no test") };
        assert_eq!(spec.name(), "a");
    }
}
