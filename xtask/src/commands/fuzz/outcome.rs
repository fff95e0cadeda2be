//! Turns libFuzzer's statistics of a run into a table row.

pub const HEADER: &str = "\
| reader | inputs | code edges reached | slowest input | peak memory | failures |
|---|---|---|---|---|---|
";

/// The result of a fuzzing run.
#[derive(Debug, PartialEq, Eq)]
pub struct Outcome {
    /// Whether all inputs passed.
    pub clean: bool,
    /// The number of inputs.
    inputs: u64,
    /// The number of control-flow edges that were covered.
    edges: u64,
    /// The time of the slowest input, in whole seconds.
    slowest: u64,
    /// The peak memory in MiB.
    memory: u64,
}

impl Outcome {
    /// Reads the statistics at the end of libFuzzer's log, `said`. A missing figure counts as 0.
    pub fn parse(clean: bool, said: &str) -> Self {
        let after = |name: &str| {
            let (_, rest) = said.rsplit_once(name)?;
            rest.split_whitespace().next()?.parse().ok()
        };
        let number = |name| after(name).unwrap_or_default();
        Self {
            clean,
            inputs: number("stat::number_of_executed_units:"),
            edges: number(" cov: "),
            slowest: number("stat::slowest_unit_time_sec:"),
            memory: number("stat::peak_rss_mb:"),
        }
    }

    /// Renders the table row.
    pub fn render(&self, name: &str) -> String {
        let Self { inputs, edges, slowest, memory, .. } = self;
        let found = if self.clean { "none" } else { "**found**" };
        let slowest = if *slowest == 0 { "below 1 s".to_owned() } else { format!("{slowest} s") };
        format!("| {name} | {inputs} | {edges} | {slowest} | {memory} MiB | {found} |\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAID: &str = "\
#2\tINITED cov: 90 ft: 91 corp: 1/1b exec/s: 0 rss: 30Mb
#8192\tpulse  cov: 2042 ft: 5000 corp: 80/12kb lim: 80 exec/s: 4096 rss: 40Mb
#9000\tDONE   cov: 2050 ft: 5007 corp: 81/12kb lim: 80 exec/s: 900 rss: 41Mb
Done 9000 runs in 10 second(s)
stat::number_of_executed_units: 9000
stat::average_exec_per_sec:     900
stat::new_units_added:          81
stat::slowest_unit_time_sec:    0
stat::peak_rss_mb:              41
";

    #[test]
    fn statistics_become_a_line() {
        let line = Outcome::parse(true, SAID).render("pem");
        assert_eq!(line, "| pem | 9000 | 2050 | below 1 s | 41 MiB | none |\n");
    }

    #[test]
    fn a_run_that_said_nothing_has_found_something() {
        assert_eq!(
            Outcome::parse(false, "").render("pem"),
            "| pem | 0 | 0 | below 1 s | 0 MiB | **found** |\n"
        );
    }
}
