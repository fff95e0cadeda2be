//! The peak of a process's resident memory, as the kernel counts it.
//!
//! The resource usage that the parent gets at exit is of no use here: it is the maximum over the process and every command
//! that it ran, and both programs run `kubelet --version`.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// Watches the first descendant of `ancestor` with this name until it ends, and returns its peak in KiB. Returns 0 if no
/// such process was seen.
pub fn peak_below(ancestor: u32, name: &str, pause: Duration, over: &AtomicBool) -> u64 {
    let mut peak = 0;
    let mut found = None;
    while !over.load(Ordering::Relaxed) {
        found = found.or_else(|| find_below(ancestor, name));
        if let Some(process) = found {
            match peak_of(process) {
                Some(now) => peak = now.max(peak),
                None => break,
            }
        }
        thread::sleep(pause);
    }
    peak
}

/// The peak so far in KiB, or `None` once the process has released its memory.
pub fn peak_of(process: u32) -> Option<u64> {
    parse_peak(&fs::read_to_string(format!("/proc/{process}/status")).ok()?)
}

fn find_below(ancestor: u32, name: &str) -> Option<u32> {
    // The kernel lists children separately for each thread.
    let threads = fs::read_dir(format!("/proc/{ancestor}/task")).ok()?.flatten();
    let lists = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    let children: String = lists.collect();
    children.split_ascii_whitespace().filter_map(|child| child.parse().ok()).find_map(|child: u32| {
        let called = fs::read_to_string(format!("/proc/{child}/comm")).ok()?;
        if called.trim_end() == name { Some(child) } else { find_below(child, name) }
    })
}

fn parse_peak(status: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    line.split_ascii_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Instant;

    use super::*;

    #[test]
    fn the_peak_is_read_as_the_kernel_writes_it() {
        assert_eq!(parse_peak("Name:\tx\nVmHWM:\t    4321 kB\nVmRSS:\t 4 kB\n"), Some(4321));
        assert_eq!(parse_peak("Name:\tzombie\nState:\tZ\n"), None);
    }

    #[test]
    fn a_descendant_is_found_by_its_name() {
        let mut shell = Command::new("sh").args(["-c", "sleep 60 & wait"]).spawn().unwrap();
        let begin = Instant::now();
        let mut found = None;
        while found.is_none() && begin.elapsed() < Duration::from_secs(20) {
            found = find_below(std::process::id(), "sleep");
        }
        let found = found.unwrap();
        assert!(peak_of(found).unwrap() > 0);
        assert!(Command::new("kill").arg(found.to_string()).status().unwrap().success());
        shell.wait().unwrap();
    }
}
