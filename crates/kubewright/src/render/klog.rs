//! Log lines in the form of klog, which log collectors parse.

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use kubeadm::context::event::Warning;

/// Formats a warning, including its newline.
pub fn warning(warning: &Warning) -> String {
    line(warning.letter, warning.source, &warning.reference_text())
}

/// Formats a line such as `W1120 16:31:58.668239   21342 version.go:108] message`. A newline at the end of `message` is not doubled.
pub fn line(severity: char, source: &str, message: &str) -> String {
    let now = ZonedDateTime::new(Timestamp::now(), TimeZone::system());
    let pid = std::process::id();
    let message = message.strip_suffix('\n').unwrap_or(message);
    format!("{severity}{} {pid:7} {source}] {message}\n", now.strftime("%m%d %H:%M:%S%.6f"))
}
