//! Detects whether an API server rejects clients, from its counters of failed TLS handshakes and failed
//! authentications.
//!
//! Both counters also include unrelated events, such as a load balancer's TCP checks, so they are compared with their
//! rate before the trial.

use std::time::{Duration, Instant};

use cluster::kube::{ApiError, Client};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::record::patiently;

/// The counters, as the API server prints them, and what they count.
const COUNTERS: [(&str, &str); 2] = [
    ("apiserver_tls_handshake_errors_total", "failed TLS handshakes"),
    ("authentication_attempts{result=\"error\"}", "failed authentications"),
];
/// The longest time for which the rate before a trial is measured.
const BASELINE_DURATION: Duration = Duration::from_secs(30);
/// The increase that is always tolerated, because a connection may break, or a deleted Pod's token may be used once
/// more.
const TOLERATED: f64 = 2.0;
/// The factor by which a rate may exceed the baseline.
const TOLERATED_FACTOR: f64 = 1.25;

type Counts = [f64; COUNTERS.len()];

/// The increase of the counters in a period before the trial.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Baseline {
    seconds: f64,
    counts: Counts,
}

impl Baseline {
    /// Measures the baseline. Returns `None` if the trial period is zero.
    pub async fn measure(client: &Client, trial: Duration) -> Result<Option<Self>, ApiError> {
        if trial.is_zero() {
            return Ok(None);
        }
        let (first, begin) = (read(client).await?, Instant::now());
        sleep(trial.min(BASELINE_DURATION)).await;
        let counts = rise(first, read(client).await?);
        Ok(Some(Self { seconds: begin.elapsed().as_secs_f64(), counts }))
    }

    /// Describes the counters that rose by more than this baseline explains.
    fn excess(&self, counts: Counts, elapsed: Duration) -> Option<String> {
        let periods = elapsed.as_secs_f64() / self.seconds;
        let compared = counts.into_iter().zip(self.counts).zip(COUNTERS);
        let excess = compared.filter_map(|((seen, before), (_, what))| {
            // A regular check may have been counted once more in a period that began a moment later.
            let expected = if before > 0.0 { (before + 1.0) * periods * TOLERATED_FACTOR } else { 0.0 };
            (seen > expected + TOLERATED).then(|| format!("{seen} {what} in {} s", elapsed.as_secs()))
        });
        Some(excess.collect::<Vec<_>>().join(", ")).filter(|words| !words.is_empty())
    }
}

/// The counts of a running trial.
pub(super) struct Watch {
    baseline: Option<Baseline>,
    begin: Instant,
    last: Counts,
    total: Counts,
}

impl Watch {
    /// Begins to count. Without a baseline nothing is counted.
    pub async fn begin(client: &Client, baseline: Option<Baseline>) -> Result<Self, ApiError> {
        let last = if baseline.is_some() { read(client).await? } else { Counts::default() };
        Ok(Self { baseline, begin: Instant::now(), last, total: Counts::default() })
    }

    /// Reads the counters, and describes any increase that shows rejected clients.
    pub async fn excess(&mut self, client: &Client) -> Result<Option<String>, ApiError> {
        let Some(baseline) = self.baseline else { return Ok(None) };
        let now = read(client).await?;
        for (total, more) in self.total.iter_mut().zip(rise(self.last, now)) {
            *total += more;
        }
        self.last = now;
        Ok(baseline.excess(self.total, self.begin.elapsed()))
    }
}

async fn read(client: &Client) -> Result<Counts, ApiError> {
    Ok(parse(&patiently(async || client.text("/metrics").await).await?))
}

/// Parses the counters. One that has never risen is absent from the metrics, and counts as zero.
fn parse(metrics: &str) -> Counts {
    let value = |name: &str| {
        metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
    };
    COUNTERS.map(|(name, _)| value(name).unwrap_or_default())
}

/// Returns the increase of each counter. A counter that fell was reset by a restart of the API server.
fn rise(before: Counts, mut after: Counts) -> Counts {
    for (after, before) in after.iter_mut().zip(before).filter(|(after, before)| **after >= *before) {
        *after -= before;
    }
    after
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_are_read_by_their_whole_name() {
        let metrics = "# HELP apiserver_tls_handshake_errors_total Number\napiserver_tls_handshake_errors_total 1e+06\n\
                       authentication_attempts{result=\"success\"} 900\nauthentication_attempts{result=\"error\"} 7\n";
        assert_eq!(parse(metrics), [1_000_000.0, 7.0]);
        assert_eq!(parse("authentication_attempts{result=\"success\"} 900\n"), [0.0, 0.0]);
    }

    #[test]
    fn a_restart_of_the_api_server_hides_nothing() {
        assert_eq!(rise([10.0, 10.0], [12.0, 3.0]), [2.0, 3.0]);
    }

    #[test]
    fn the_checks_of_a_load_balancer_are_no_client() {
        // One check every two seconds.
        let baseline = Baseline { seconds: 30.0, counts: [15.0, 0.0] };
        let after = |seconds, counts| baseline.excess(counts, Duration::from_secs(seconds));
        assert_eq!(after(2, [2.0, 0.0]), None);
        assert_eq!(after(600, [301.0, 2.0]), None);
        assert_eq!(after(10, [15.0, 0.0]).as_deref(), Some("15 failed TLS handshakes in 10 s"));
        assert_eq!(after(600, [301.0, 3.0]).as_deref(), Some("3 failed authentications in 600 s"));
    }
}
