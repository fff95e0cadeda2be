//! Reads disk latency, the quota and the start time from a member's metrics.

use std::time::Duration;

const FSYNC: &str = "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"";
const QUOTA: &str = "etcd_server_quota_backend_bytes ";
const STARTED: &str = "process_start_time_seconds ";

/// Returns the 99th percentile of the WAL fsync time since the member started. A stable cluster needs less than 10 ms.
pub fn fsync_p99(metrics: &str) -> Option<Duration> {
    let buckets: Vec<(f64, f64)> = metrics
        .lines()
        .filter_map(|line| line.strip_prefix(FSYNC)?.split_once("\"} "))
        .filter_map(|(bound, count)| Some((bound.replace("+Inf", "inf").parse().ok()?, count.parse().ok()?)))
        .collect();
    quantile(&buckets, 0.99).and_then(|seconds| Duration::try_from_secs_f64(seconds).ok())
}

/// Returns the database quota in bytes.
pub fn quota(metrics: &str) -> Option<i64> {
    gauge(metrics, QUOTA)
}

/// Returns when the member's process started, in Unix time.
pub fn started(metrics: &str) -> Option<i64> {
    gauge(metrics, STARTED)
}

fn gauge(metrics: &str, prefix: &str) -> Option<i64> {
    let value = metrics.lines().find_map(|line| line.strip_prefix(prefix))?;
    value.trim().parse::<f64>().ok().map(|number| number as i64)
}

/// Returns a quantile of a histogram, given as upper bounds with cumulative counts. Like Prometheus'
/// `histogram_quantile`, it interpolates linearly within a bucket.
fn quantile(buckets: &[(f64, f64)], share: f64) -> Option<f64> {
    let (_, total) = *buckets.last()?;
    let rank = share * total;
    let found = buckets.iter().position(|(_, count)| *count >= rank).filter(|_| total > 0.0)?;
    let (low, below) = found.checked_sub(1).map_or((0.0, 0.0), |before| buckets[before]);
    let (high, up_to) = buckets[found];
    // The last bucket has no upper bound.
    let is_open = !high.is_finite();
    Some(if is_open || up_to <= below { low } else { low + (high - low) * (rank - below) / (up_to - below) })
}

#[cfg(test)]
mod tests {
    use super::*;

    const METRICS: &str = "\
# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.001\"} 0
etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.002\"} 90
etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.004\"} 100
etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 100
etcd_disk_wal_fsync_duration_seconds_sum 0.2
etcd_server_quota_backend_bytes 2.147483648e+09
";

    #[test]
    fn the_latency_of_the_log_is_read() {
        assert_eq!(fsync_p99(METRICS), Some(Duration::from_micros(3800)));
        assert_eq!(fsync_p99(""), None);
    }

    #[test]
    fn the_quota_is_read() {
        assert_eq!(quota(METRICS), Some(2 << 30));
        assert_eq!(quota("etcd_server_quota_backend_bytes x"), None);
    }

    #[test]
    fn quantiles_are_bounded_by_what_is_known() {
        let check = |buckets: &[(f64, f64)], expected| assert_eq!(quantile(buckets, 0.99), expected);
        check(&[], None);
        check(&[(1.0, 0.0), (f64::INFINITY, 0.0)], None);
        check(&[(1.0, 5.0), (f64::INFINITY, 10.0)], Some(1.0));
        check(&[(1.0, 100.0), (f64::INFINITY, 100.0)], Some(0.99));
    }
}
