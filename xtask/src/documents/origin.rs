//! Describes the origin of a report: the command line, the date, the commit and the machine.

use std::fs;
use std::process::Command;

use super::in_tree;
use super::results::WRITE;
use crate::arguments::Arguments;

/// One line that says where figures come from.
pub fn describe(campaign: &str, arguments: &Arguments) -> String {
    let line =
        [&["cargo", "xtask", "campaign", campaign].map(str::to_owned)[..], &arguments.retyped(WRITE.name)]
            .concat();
    // The figures of earlier campaigns change nothing that is measured.
    let changes = output("git", &["status", "--porcelain", "--", ".", ":!*.md"]);
    let commit =
        output("git", &["log", "-1", "--format=%h"]) + if changes.is_empty() { "" } else { "-dirty" };
    format!("`{}`, {}, commit {commit}, {}.", line.join(" "), output("date", &["--utc", "+%F"]), machine())
}

/// Describes the processors, memory and kernel of this machine, without host names or paths.
fn machine() -> String {
    let count = std::thread::available_parallelism().map_or(0, usize::from);
    let (processor, memory) = (processor(&read("/proc/cpuinfo")), memory(&read("/proc/meminfo")));
    format!(
        "{count} processors ({processor}), {memory} of memory, Linux {}",
        read("/proc/sys/kernel/osrelease").trim()
    )
}

fn read(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

fn output(program: &str, arguments: &[&str]) -> String {
    // The working directory may be outside the repository.
    let output = Command::new(program).args(arguments).current_dir(in_tree(".")).output();
    let output = output.ok().filter(|output| output.status.success());
    output.map_or("unknown".to_owned(), |output| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn processor(cpuinfo: &str) -> String {
    let model = cpuinfo.lines().find_map(|line| line.strip_prefix("model name"));
    model.map_or("unknown", |model| model.trim_start_matches([' ', '\t', ':'])).to_owned()
}

fn memory(meminfo: &str) -> String {
    let kibibytes = meminfo.lines().find_map(|line| {
        line.strip_prefix("MemTotal:")?.split_ascii_whitespace().next()?.parse::<u64>().ok()
    });
    kibibytes.map_or("unknown".to_owned(), |kibibytes| format!("{} GiB", kibibytes >> 20))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_described_by_what_their_kernels_tell() {
        assert_eq!(processor("processor\t: 0\nmodel name\t: Fast CPU @ 3 GHz\n"), "Fast CPU @ 3 GHz");
        assert_eq!(processor(""), "unknown");
        assert_eq!(memory("MemTotal:       25165824 kB\n"), "24 GiB");
        assert_eq!(memory(""), "unknown");
    }
}
