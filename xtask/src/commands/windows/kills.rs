//! Commands are killed after each change that they make, and are run again or undone.

use super::stage::{Description, KUBEWRIGHT, NodeState, RESET, Stage, UNDO};
use super::wine::{ending, read};
use crate::commands::test::expect;
use crate::error::Error;
use crate::story::Story;

const TRACE: &str = r"KUBEWRIGHT_TRACE=C:\test\trace";
/// The status with which a failpoint ends the process.
const KILLED: i32 = 128 + 9;
/// The error code if the killed run had changed nothing yet.
const NOTHING_TO_UNDO: &str = "reset.nothing-to-undo";

/// A command that is killed, and what follows.
struct Case<'a> {
    name: &'static str,
    from: NodeState,
    killed: &'a str,
    /// The same command, or `undo`.
    then: &'a str,
    /// The version that the Node has in the end, if the machine is a node then.
    version: Option<&'a str>,
}

/// Where commands are killed.
pub struct Points<'a> {
    /// A word in the name of the commands; empty for all.
    pub word: &'a str,
    /// The first change, counted from 1.
    pub from: usize,
    pub every: usize,
}

pub fn run(
    stage: &Stage<'_>,
    &Points { word, from, every }: &Points<'_>,
    story: &mut Story<'_>,
) -> Result<(), Error> {
    use NodeState::{Joined, Plain, Prepared};
    let (prepare, join, upgrade) = (stage.prepare_line(), stage.join_line(KUBEWRIGHT), stage.upgrade_line());
    let (old, new) = (Some(stage.versions.old.as_str()), Some(stage.versions.new.as_str()));
    let cases = [
        Case {
            name: "`node prepare`, then again",
            from: Plain,
            killed: &prepare,
            then: &prepare,
            version: None,
        },
        Case { name: "`join`, then again", from: Prepared, killed: &join, then: &join, version: old },
        Case { name: "`join`, then `undo`", from: Prepared, killed: &join, then: UNDO, version: None },
        Case {
            name: "`upgrade node`, then again",
            from: Joined,
            killed: &upgrade,
            then: &upgrade,
            version: new,
        },
        Case { name: "`reset`, then again", from: Joined, killed: RESET, then: RESET, version: None },
    ];
    // Windows restarts for its feature only once, so the rounds begin after that.
    stage.reach(Prepared)?;
    let cases: Vec<&Case<'_>> = cases.iter().filter(|case| case.name.contains(word)).collect();
    expect("--command names a command that is killed", !cases.is_empty(), word)?;
    for case in cases {
        let (changes, expected) = case.undisturbed(stage)?;
        let points: Vec<usize> = (from..=changes).step_by(every).collect();
        let mut kills = 0;
        for point in &points {
            kills += usize::from(case.round(stage, *point, changes, &expected)?);
        }
        // A run that has less to repeat or to sweep than the undisturbed one ends before the last points.
        expect("most runs are killed", kills * 2 > points.len(), &format!("{kills} of {}", points.len()))?;
        let seen = format!(
            "killed after {kills} of {changes} changes; the same files and services as without a kill"
        );
        story.tell(&format!("killed: {}", case.name), &seen);
    }
    Ok(())
}

impl Case<'_> {
    /// The number of changes that the command makes, and the state in which every round has to end.
    fn undisturbed(&self, stage: &Stage<'_>) -> Result<(usize, Description), Error> {
        stage.reach(self.from)?;
        let before = stage.describe()?;
        let output = stage.wine.run(&[TRACE], self.killed)?;
        expect(&format!("`{}` succeeds", self.killed), output.success(), &ending(&output))?;
        Ok((trace(stage)?.lines().count(), if self.then == UNDO { before } else { stage.describe()? }))
    }

    /// Returns whether the run was killed.
    fn round(
        &self,
        stage: &Stage<'_>,
        point: usize,
        changes: usize,
        expected: &Description,
    ) -> Result<bool, Error> {
        stage.reach(self.from)?;
        let first = stage.wine.run(&[TRACE, &format!("KUBEWRIGHT_KILL=after:{point}")], self.killed)?;
        if first.success() {
            return Ok(false);
        }
        let change = trace(stage)?.lines().last().unwrap_or_default().replace('\t', " ");
        let place = format!("{}, at change {point} ({change})", self.name);
        expect(&format!("{place}: the run is killed"), first.status == KILLED, &ending(&first))?;
        let second = stage.wine.run(&[], self.then)?;
        // After its last change a run is complete, and a second `join` may refuse.
        let is_fine = second.success() || second.both().contains(NOTHING_TO_UNDO) || point == changes;
        expect(&format!("{place}: the second command succeeds"), is_fine, &ending(&second))?;
        if let Some(version) = self.version {
            stage.wait_for_node(version)?;
        }
        stage.describe()?.expect(&format!("{place}: the result is that of an undisturbed run"), expected)?;
        Ok(true)
    }
}

fn trace(stage: &Stage<'_>) -> Result<String, Error> {
    Ok(String::from_utf8_lossy(&read(&stage.wine.path("test/trace"))?).into_owned())
}
