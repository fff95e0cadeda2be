//! Is swap on?

use std::path::Path;

use super::View;
use super::prepare_command::prepare_command;
use crate::context::finding::Problem;

const SWAPS: &str = "/proc/swaps";
/// The commands that turn swap off permanently. The entries stay in fstab, because systemd would otherwise activate the
/// swap partitions that it discovers.
pub const BY_HAND: &str = "swapoff -a, and add the option noauto to the swap entries in /etc/fstab";

/// Reports that swap is on.
pub(super) fn check(view: &View<'_>) -> Option<Problem> {
    // A kernel without swap has no such file.
    let content = view.host.read(Path::new(SWAPS)).ok()??;
    let text = host::text::lossy(&content);
    let areas: Vec<&str> = text.lines().skip(1).filter_map(|line| line.split_whitespace().next()).collect();
    if text.lines().count() <= 1 {
        return None;
    }
    Some(
        Problem::warning(
            "swap is supported for cgroup v2 only. The kubelet must be properly configured to use swap. Please refer \
             to https://kubernetes.io/docs/concepts/architecture/nodes/#swap-memory, or disable swap on the node",
        )
        .because((!areas.is_empty()).then(|| format!("swap is on: {}", areas.join(", "))))
        .fixed_by(format!("turn it off, also at boot: {}; or by hand: {BY_HAND}", prepare_command(view.host))),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::{FakeHost, runtime};

    #[test]
    fn swap_is_on_when_the_table_has_a_row() {
        let check = |table: Option<&str>, cause: Option<&str>| {
            let mut host = FakeHost::ready();
            match table {
                Some(table) => host.file(SWAPS, table),
                None => host.without_file(SWAPS),
            };
            let runtime = runtime();
            let found = super::check(&View::new(&host, &runtime));
            assert_eq!(found.and_then(|problem| problem.cause).as_deref(), cause, "{table:?}");
        };
        check(None, None);
        check(Some("Filename\tType\tSize\tUsed\tPriority\n"), None);
        check(
            Some("Filename\tType\tSize\tUsed\tPriority\n/dev/vda2 partition 1 0 -2\n/swapfile file 1 0 -3\n"),
            Some("swap is on: /dev/vda2, /swapfile"),
        );
    }
}
