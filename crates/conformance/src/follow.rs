//! Runs a suite, records the result of each test, and reports the progress.

use std::path::Path;

use host::HostError;
use kubeadm::Context;
use kubeadm::context::event::Item;

use crate::course::Course;
use crate::ginkgo::{Ending, News, Suite, run};
use crate::outcome::{Log, TestResults};
use crate::{ConformanceError, NAME};

/// Reports the progress of the suite, as an [`Item`]. Each such item supersedes the previous one.
pub(crate) fn report_progress(context: Context<'_>, line: String) {
    context.tell(Item::new("suite", NAME, "running", line).into());
}

/// Runs a suite until it ends or the user presses Ctrl-C, and records the result of each test.
pub async fn follow(
    context: Context<'_>,
    suite: &Suite<'_>,
    results: &Path,
    total: usize,
) -> Result<(TestResults, Ending), ConformanceError> {
    let path = results.join("e2e.log");
    let failed = |source| HostError::file("write", &path, source);
    let mut log = Log::create(&path).map_err(failed)?;
    let mut outcome = TestResults::default();
    let mut course = Course::begin(total);
    let mut written = Ok(());
    let news = |news: News| {
        if let News::Ended(spec) = &news {
            outcome.take(spec);
            if written.is_ok() {
                written = log.add(spec);
            }
        }
        if course.take(&news) {
            report_progress(context, course.to_string());
        }
    };
    let interrupted = async {
        // If the signal handler cannot be installed, the tests run to their end.
        if tokio::signal::ctrl_c().await.is_err() {
            std::future::pending::<()>().await;
        }
    };
    let program = || suite.program.to_owned();
    let ending = run(suite, news, interrupted)
        .await
        .map_err(|source| ConformanceError::Program { program: program(), source })?;
    written.map_err(failed)?;
    Ok((outcome, ending))
}
