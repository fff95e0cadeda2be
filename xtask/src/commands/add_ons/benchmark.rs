//! `cluster plan` with the largest charts installed, beside `helm template` and `kubectl diff`.

use std::fmt::Write;
use std::time::Instant;

use super::Stage;
use super::description::AddOn;
use crate::commands::bench::statistics::{Ratio, Summary};
use crate::documents::results::MISSED;
use crate::error::Error;

const RATIO_TARGET: f64 = 1.2;
const MEMORY_TARGET_MIB: f64 = 512.0;
/// The name of each case, the script that prepares it, and the check of what its plan prints.
const CASES: [[&str; 3]; 2] = [
    ["nothing has changed", "install_charts", r#"grep -F "$CHANGES_NOTHING" printed"#],
    [
        "the values of all have changed",
        "for_each files_for change",
        r#"lacks -F "$CHANGES_NOTHING" <printed"#,
    ],
];

/// Measures each case in so many pairs, and returns the report.
pub fn measure(stage: &Stage<'_>, charts: &[&AddOn], pair_count: usize) -> Result<String, Error> {
    let word = |it: &&AddOn| format!("{}/{}", it.name, it.namespace.as_deref().unwrap_or_default());
    let variables = format!("CHARTS='{}'", Vec::from_iter(charts.iter().map(word)).join(" "));
    let run = |script: &str| stage.run("benchmark", &variables, script);
    let time = |script| {
        let begin = Instant::now();
        run(script).map(|_| begin.elapsed().as_secs_f64())
    };
    let mut text = format!(
        "These charts are installed: {}. Kubewright's plan also examines the host. Times are medians of {pair_count} pairs, and memory is \
         without Helm's own.\n\n| | `helm template` and `kubectl diff --server-side` (s) | `cluster plan` (s) | ratio, target {RATIO_TARGET} | \
         peak memory on the workstation and on the host (MiB), target {MEMORY_TARGET_MIB} |\n|---|---|---|---|---|\n",
        Vec::from_iter(charts.iter().map(|it| format!("{} {}", it.name, it.version))).join(", ")
    );
    for [case, preparation, check] in CASES {
        run(preparation)?;
        // These two runs also fill the caches of both sides.
        let peaks = run("peak_memory")?;
        run(&format!("{check}; for_each diff_chart"))?;
        let pairs = (0..pair_count).map(|_| Ok((time("for_each diff_chart")?, time("plan_charts")?)));
        let cells = render(&pairs.collect::<Result<Vec<_>, Error>>()?, &peaks);
        let cells =
            cells.ok_or_else(|| Error::Scenario { fact: "two peaks of memory".into(), found: peaks })?;
        let _ = writeln!(text, "| {case} | {cells} |");
    }
    Ok(text)
}

/// The cells of a row, from the times of the tools and of Kubewright, and from two lines with KiB.
fn render(pairs: &[(f64, f64)], peaks: &str) -> Option<String> {
    let (theirs, ours): (Vec<_>, Vec<_>) = pairs.iter().copied().unzip();
    let (theirs, ours, ratio) =
        (Summary::of(&theirs)?.median, Summary::of(&ours)?.median, Ratio::of(pairs)?.median);
    let mut peaks = peaks.lines().map(|line| Some(line.parse::<f64>().ok()? / 1024.0));
    let (workstation, host) = (peaks.next()??, peaks.next()??);
    let verdict = |value, target| if value <= target { "met" } else { MISSED };
    Some(format!(
        "{theirs:.1} | {ours:.1} | {ratio:.2}, {} | {workstation:.0} and {host:.0}, {}",
        verdict(ratio, RATIO_TARGET),
        verdict(workstation.max(host), MEMORY_TARGET_MIB)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_marks_a_missed_target_and_needs_both_peaks() {
        let row = render(&[(2.0, 2.4)], "1024\n1048576\n");
        assert_eq!(row.unwrap(), "2.0 | 2.4 | 1.20, met | 1 and 1024, **missed**");
        assert_eq!(render(&[(2.0, 3.0)], "1024\n\n"), None);
    }
}
