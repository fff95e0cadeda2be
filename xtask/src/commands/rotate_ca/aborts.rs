//! `abort` from every phase leads back to the old keys alone.

use std::time::Instant;

use lab::cluster::TestCluster as _;

use super::clients::Identity;
use super::rotation::seconds;
use super::stage::{COMMAND_TIMEOUT, Stage, rotate};
use super::traces::{Generation, check_gone};
use crate::commands::test::expect;
use crate::error::Error;
use crate::story::Story;

const FINISH: [&str; 4] = ["--trial", "0s", "--restart-workloads", "--accept-loss"];

pub fn run(stage: &Stage<'_>, story: &mut Story<'_>) -> Result<(), Error> {
    let first = stage.cluster.first()?;
    // A node that is alone passes through `trust` and `refuse` in one command.
    let phases: &[&str] =
        if stage.control_planes().len() == 1 { &["sign"] } else { &["trust", "sign", "refuse"] };
    for &phase in phases {
        let (old_keys, old) = (Generation::current(stage)?, Identity::of_administrator(stage, "old")?);
        let started = rotate(first, &["start", "--yes"])?;
        if phase != "trust" {
            stage.follow(&rotate, started["certificateKey"].as_str(), None)?;
        }
        if phase == "refuse" {
            rotate(first, &[&["finish", "--yes"][..], &FINISH].concat())?;
        }
        let status = stage.status()?;
        expect(
            &format!("the first node is in `{phase}`"),
            status["controlPlanes"][0]["phase"] == phase,
            &status.to_string(),
        )?;
        let (new_keys, new) =
            (Generation::current(stage)?.without(&old_keys), Identity::of_administrator(stage, "new")?);
        let begin = Instant::now();
        rotate(first, &["abort", "--yes"])?;
        stage.follow(&rotate, None, Some(&FINISH))?;
        let took = seconds(begin.elapsed());
        expect("the old keys are back", Generation::current(stage)? == old_keys, "others")?;
        let answers = [old.ask()?, new.ask()?, new.ask_anybody()?];
        expect("the old CA alone is trusted", answers == ["200", "000", "401"], &answers.join(" "))?;
        check_gone(stage, &new_keys)?;
        stage.cluster.wait_for_pods(&["--all-namespaces"], COMMAND_TIMEOUT)?;
        story.tell(&format!("`abort` from the phase `{phase}`"), &format!("the old keys alone after {took}"));
    }
    Ok(())
}
