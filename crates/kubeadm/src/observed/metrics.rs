//! Reads the text format of Prometheus.

/// Labels and value of each sample of a metric.
pub fn samples<'a>(metrics: &'a str, name: &'a str) -> impl Iterator<Item = (&'a str, f64)> {
    metrics.lines().filter_map(move |line| {
        let (labels, value) = line.strip_prefix(name)?.strip_prefix('{')?.rsplit_once("} ")?;
        Some((labels, value.parse().ok()?))
    })
}

/// The value of one label of a sample.
pub fn label<'a>(labels: &'a str, name: &str) -> Option<&'a str> {
    let value = labels.split("\",").find_map(|pair| pair.strip_prefix(name)?.strip_prefix("=\""))?;
    Some(value.trim_end_matches('"'))
}
