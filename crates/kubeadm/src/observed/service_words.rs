//! The command line of a running service. Flags take precedence over most configuration files.

use std::path::Path;

use host::Observe;
use host::service::Query;

/// The command line; empty if the service is not running or its process cannot be read.
pub(crate) fn of(host: &dyn Observe, service: &str) -> Vec<String> {
    let process = host.query(Query::ServiceProcess(service)).map(|answer| answer.stdout).unwrap_or_default();
    // PID 0 means that the service has no process.
    let Some(process) = process.trim().parse::<u32>().ok().filter(|process| *process > 0) else {
        return Vec::new();
    };
    let words = host.read(Path::new(&format!("/proc/{process}/cmdline"))).ok().flatten().unwrap_or_default();
    let words = words.split(|byte| *byte == 0).filter(|word| !word.is_empty());
    words.map(|word| String::from_utf8_lossy(word).into_owned()).collect()
}

/// The last value of a flag in a command line, under any of its names.
pub(crate) fn value<'a>(words: &'a [String], names: &[&str]) -> Option<&'a str> {
    let value = |(index, word): (usize, &'a String)| match word.split_once('=') {
        Some((name, value)) => names.contains(&name).then_some(value),
        None => names.contains(&word.as_str()).then(|| words.get(index + 1).map(String::as_str))?,
    };
    words.iter().enumerate().filter_map(value).next_back()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::{FakeHost, output};

    #[test]
    fn flags_are_read_from_the_process() {
        let mut host = FakeHost::ready();
        host.says("ServiceProcess(\"containerd\")", output(true, "812\n"))
            .file("/proc/812/cmdline", "containerd\0--config=/a\0-c\0/b\0");
        let words = of(&host, "containerd");
        assert_eq!(words, ["containerd", "--config=/a", "-c", "/b"]);
        assert_eq!(value(&words, &["--config", "-c"]), Some("/b"));
        assert_eq!(value(&words, &["--config"]), Some("/a"));
        assert_eq!(value(&words, &["--log-level"]), None);
        assert_eq!(of(&host, "docker"), [] as [&str; 0]);
    }
}
