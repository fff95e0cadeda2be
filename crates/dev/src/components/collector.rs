//! Tunes the garbage collector of Go's compiler.
//!
//! Compiler processes exit after seconds. With enough memory to skip garbage collection, they need a fifth
//! less processor time.

use std::{env, fs};

use super::estimate::processors;

const GIB: u64 = 1 << 30;

/// The memory limit at which a process collects garbage after all. The largest packages need 1 GB.
const GO_MEMORY_LIMIT: &str = "1536MiB";

/// The memory that must be available per process, so that other programs on this host have enough.
const NEEDED: u64 = 2 * GIB;

/// The environment variables for Go. If the user has set either of them, the result is empty.
pub(super) fn variables() -> &'static [(&'static str, &'static str)] {
    let is_chosen = ["GOGC", "GOMEMLIMIT"].iter().any(|name| env::var_os(name).is_some());
    let memory = fs::read_to_string("/proc/meminfo").ok().and_then(|text| parse_available(&text));
    let is_ample = is_ample(memory.unwrap_or_default(), processors());
    if is_ample && !is_chosen { &[("GOGC", "off"), ("GOMEMLIMIT", GO_MEMORY_LIMIT)] } else { &[] }
}

/// Whether there is enough for a compiler on each processor, and for the `go` that starts them.
fn is_ample(memory: u64, processors: usize) -> bool {
    memory / (processors as u64 + 1) >= NEEDED
}

/// The memory that can be used without swapping, in bytes.
fn parse_available(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?;
    Some(line.trim().strip_suffix(" kB")?.parse::<u64>().ok()? * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_hosts_keep_what_go_does_by_itself() {
        assert!(!is_ample(4 * GIB, 2) && !is_ample(8 * GIB, 8) && !is_ample(0, 1));
        assert!(is_ample(6 * GIB, 2) && is_ample(22 * GIB, 8));
    }

    #[test]
    fn the_available_memory_is_the_kernel_s_estimate() {
        let check = |text, expected| assert_eq!(parse_available(text), expected);
        check("MemTotal:  8 kB\nMemAvailable:   4 kB\n", Some(4096));
        check("MemTotal:  8 kB\n", None);
        check("MemAvailable: many\n", None);
    }
}
