//! The agent: this program as it runs on a host while another machine manages the cluster. It reads lines of requests,
//! and writes one line for each answer, as [`lifecycle::protocol`] describes.

mod served;

use std::io::{BufRead, BufReader, Read};
use std::thread;
use std::time::Duration;

use futures_util::future::join_all;
use host::failed_reads::{AfterFailedRead, FailedRead};
use kubeadm::{Context, Event, Reporter};
use lifecycle::etcd::restore_notes::RestoreNotes;
use lifecycle::protocol::{Agent, Refusal, Request, uploads, wire};
use lifecycle::settings::shared_settings::requests::EndKubeProxyTrial;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::time::timeout;

pub use served::Served;
use served::{Handler, not_known};

/// An agent that holds the host lock exits if it receives nothing for this long, because the connection is lost or the
/// run has ended.
pub(crate) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(20);
/// Heartbeats are sent at this interval.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);
/// A long request is sent as several lines, each with this prefix. The agent acknowledges each with an empty line.
pub(crate) const PART_PREFIX: char = '+';
/// The prefix of the last of those lines, which the agent answers.
pub(crate) const LAST_PART_PREFIX: char = '=';
/// Stands between the requests of one line. JSON has this character only in its escaped form.
pub(crate) const REQUEST_SEPARATOR: &str = "\t";

type Answer = Result<Value, Refusal>;

/// Discards events, because the client expects only answers on the agent's output.
struct Quiet;

impl Reporter for Quiet {
    fn event(&self, _: &Event) {}
}

/// Answers requests until the input ends or the heartbeat stops, then releases the locks, and deletes the invitations and
/// the uploads that are left.
pub async fn serve(context: Context<'_>, requests: impl Read + Send + 'static, say: impl Fn(&str)) {
    let (sender, mut lines) = mpsc::unbounded_channel();
    thread::spawn(move || {
        BufReader::new(requests).lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
    });
    let mut agent = Agent::new(Context { reporter: &Quiet, ..context });
    let mut request = String::new();
    loop {
        let line = if agent.has_host_lock() {
            timeout(HEARTBEAT_TIMEOUT, lines.recv()).await.ok().flatten()
        } else {
            lines.recv().await
        };
        let Some(line) = line else { break };
        // An empty line is a heartbeat.
        if let Some(part) = line.strip_prefix(PART_PREFIX) {
            request.push_str(part);
            say("\n");
        } else if !line.is_empty() {
            request.push_str(line.strip_prefix(LAST_PART_PREFIX).unwrap_or(&line));
            let whole = std::mem::take(&mut request);
            answer_line(&mut agent, &whole, |answer| say(&format!("{}\n", wire::render_answer(answer))))
                .await;
        }
    }
    if agent.has_host_lock() && !RestoreNotes::observe(agent.context).needs_uploads() {
        // If this fails, the end of the next run removes them.
        let _ = uploads::remove_unused(agent.context);
    }
    if agent.may_own_kube_proxy_trial() {
        // If this fails, the next run finds the trial.
        let _ = EndKubeProxyTrial.answer(&mut agent).await;
    }
    agent.end().await;
}

/// Answers the requests of one line in their order. If all are concurrent, it works on them at once. Otherwise a refusal also stands
/// for the requests after it, because each of them might wait for the same timeout.
async fn answer_line(agent: &mut Agent<'_>, line: &str, say: impl Fn(&Answer)) {
    // A command of the run may have ended a moment ago.
    host::recent_units::RECENT_UNITS.forget();
    let parse = |request| serde_json::from_str(request).map_err(|e| not_known(&e.to_string()));
    let parsed: Vec<Result<Value, Refusal>> = line.split(REQUEST_SEPARATOR).map(parse).collect();
    let requests = Vec::from_iter(parsed.iter().map(|request| {
        // The line may contain secrets, so the refusal does not repeat it.
        Handler::find(request.as_ref().map_err(Refusal::clone)?)
            .ok_or_else(|| not_known("no request has its name"))
    }));
    let context = agent.context;
    if requests.iter().all(|request| request.as_ref().is_ok_and(|(handler, _)| handler.is_concurrent)) {
        let answers = join_all(requests.into_iter().flatten().map(|(handler, fields)| async move {
            (handler, (handler.answer)(&mut Agent::new(context), fields).await)
        }));
        let (answers, failed) = (answers.await, take_failed_read(context));
        return answers
            .into_iter()
            .for_each(|(handler, answer)| say(&unless_failed(handler, answer, failed.as_ref())));
    }
    let mut last = Ok(Value::Null);
    for request in requests {
        last = match last.and(request) {
            Ok((handler, fields)) => {
                let answer = (handler.answer)(agent, fields).await;
                unless_failed(handler, answer, take_failed_read(context).as_ref())
            }
            Err(refusal) => Err(refusal),
        };
        say(&last);
    }
}

/// Returns a read that has failed, and forgets all of them, because each request is an operation of its own.
fn take_failed_read(context: Context<'_>) -> Option<FailedRead> {
    let failed_reads = context.host.failed_reads();
    failed_reads.set_rule(AfterFailedRead::Continue);
    failed_reads.take().into_iter().find(|read| !read.is_not_text())
}

/// If a read has failed meanwhile, most requests are refused: the client would plan with the answer, and sees no warning of the agent.
fn unless_failed(handler: &Handler, answer: Answer, failed: Option<&FailedRead>) -> Answer {
    match (answer, failed) {
        (Ok(_), Some(failed)) if handler.after_failed_read == AfterFailedRead::Stop => {
            Err(failed.refusal().into())
        }
        (answer, _) => answer,
    }
}

#[cfg(test)]
mod tests;
