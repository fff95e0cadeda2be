//! The agent: this program as it runs on a host while another machine manages the cluster. It reads one request per
//! line and writes one answer per line, as [`lifecycle::protocol`] describes.

mod served;

use std::io::{BufRead, BufReader, Read};
use std::thread;
use std::time::Duration;

use host::failed_reads::AfterFailedRead;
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
            say(&format!("{}\n", wire::render_answer(&answer(&mut agent, &whole).await)));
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

/// Answers one line. If a read has failed meanwhile, most requests are refused: the client would plan with the answer, and
/// sees no warning of the agent.
async fn answer(agent: &mut Agent<'_>, line: &str) -> Result<Value, Refusal> {
    let request: Value = serde_json::from_str(line).map_err(|e| not_known(&e.to_string()))?;
    // The line may contain secrets, so the refusal does not repeat it.
    let (handler, fields) = Handler::find(&request).ok_or_else(|| not_known("no request has its name"))?;
    let answered = (handler.answer)(agent, fields).await;
    // Each request is an operation of its own.
    let failed_reads = agent.context.host.failed_reads();
    failed_reads.set_rule(AfterFailedRead::Continue);
    match (answered, failed_reads.take().iter().find(|read| !read.is_not_text())) {
        (Ok(_), Some(failed)) if handler.after_failed_read == AfterFailedRead::Stop => {
            Err(failed.refusal().into())
        }
        (answered, _) => answered,
    }
}

#[cfg(test)]
mod tests;
