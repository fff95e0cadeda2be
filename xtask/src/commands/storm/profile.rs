//! Where the processor time of a round goes, which explains its ratio.

use std::fmt;

use super::stand::{STEP_TIMEOUT, Stand};
use crate::error::Error;

/// The kernel keeps 15 characters of a process's name.
const COMPONENTS: [&str; 4] = ["kube-apiserver", "etcd", "kube-controller", "kube-scheduler"];
/// Ends the standard error of a command with its seconds in user mode and in the kernel.
const TIMED: &str = r#"TIMEFORMAT='%0U %0S'; time "$@""#;

/// Seconds of processor time, from the first join until all nodes are removed.
pub struct Profile {
    simulator: u64,
    components: [u64; COMPONENTS.len()],
}

impl Profile {
    /// Runs a command on the simulator's machine, and returns its output too.
    pub fn of(stand: &Stand<'_>, command: &[&str]) -> Result<(String, Self), Error> {
        let first = stand.cluster.first()?;
        let processes = || first.exec(&["ps", "-e", "-o", "comm=", "-o", "cputimes="]).map(|it| it.text());
        let before = processes()?;
        let timed = [&["bash", "-c", TIMED, "bash"], command].concat();
        let output = stand.simulator.command(&timed).timeout(STEP_TIMEOUT).run()?;
        Ok((output.text(), Self::parse(&output.error_text(), &before, &processes()?)))
    }

    fn parse(timed: &str, before: &str, after: &str) -> Self {
        let sum = |numbers: &str| numbers.split_whitespace().filter_map(|it| it.parse::<u64>().ok()).sum();
        let used = |processes: &str, name: &str| -> u64 {
            processes.lines().filter_map(|line| line.strip_prefix(name)).map(sum).sum()
        };
        Self {
            simulator: timed.lines().last().map_or(0, sum),
            components: COMPONENTS.map(|name| used(after, name).saturating_sub(used(before, name))),
        }
    }
}

impl fmt::Display for Profile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "processor time with their removal: simulator {} s", self.simulator)?;
        let mut components = COMPONENTS.iter().zip(self.components);
        components.try_for_each(|(name, seconds)| write!(formatter, ", {name} {seconds} s"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_has_what_each_process_has_used_meanwhile() {
        let before = "systemd    3\netcd      10\nkube-apiserver   20\nkube-controller   5\n";
        let after =
            "systemd    4\netcd      40\nkube-apiserver  120\nkube-controller  25\nkube-scheduler  2\n";
        assert_eq!(
            Profile::parse("1000 nodes have left\n12 3\n", before, after).to_string(),
            "processor time with their removal: simulator 15 s, kube-apiserver 100 s, etcd 30 s, kube-controller 20 s, kube-scheduler 2 s"
        );
    }
}
