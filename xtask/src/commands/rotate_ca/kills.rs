//! One rotation in which every command is killed after each change that it has not made before, and is run again.

use std::sync::atomic::{AtomicUsize, Ordering};

use dev::machine::Machine;
use lab::cluster::TestCluster as _;

use super::clients::Identity;
use super::stage::{COMMAND_TIMEOUT, Stage, attempt, rotate, script, succeeded};
use super::traces::{Generation, check_gone};
use crate::commands::test::expect;
use crate::error::Error;
use crate::story::Story;

const KILLED_AT: &str = "/root/killed-at";
const ARMED: [(&str, &str); 2] =
    [("KUBEWRIGHT_TRACE", "/root/trace"), ("KUBEWRIGHT_KILL", "after-new:/root/killed-at")];
const FINISH: [&str; 4] = ["--trial", "0s", "--restart-workloads", "--accept-loss"];
const FEWEST_KILLS: usize = 60;
/// The status of a process that SIGKILL has ended.
const KILLED: i32 = 128 + 9;
/// Name (without its date), mode and owner of each file, how many certificates it has, and the manifests themselves.
const SHAPE: &str = r#"cd /etc/kubernetes
    for file in $(find . /var/lib/kubelet/pki -type f | sort); do
        echo "$(stat -c '%n %a %u' $file) $(cat $file <(sed -n 's/.*-data: //p' $file | base64 -d) | grep -c BEGIN)"
    done | sed -E 's/-[0-9]{4}(-[0-9]{2}){5}//'
    find . -path './manifests/*.yaml' | sort | xargs -r sha256sum"#;

pub fn run(stage: &Stage<'_>, story: &mut Story<'_>) -> Result<(), Error> {
    let first = stage.cluster.first()?;
    let shape = || {
        stage.cluster.machines().iter().map(|machine| script(machine, SHAPE)).collect::<Result<String, _>>()
    };
    if script(first, "ls /etc/kubernetes/pki/former-roots.pem; true")?.is_empty() {
        let started = rotate(first, &["start", "--yes"])?;
        stage.follow(&rotate, started["certificateKey"].as_str(), Some(&FINISH))?;
    }
    let without_former = |shape: String| {
        shape.lines().filter(|line| !line.contains("former-roots")).collect::<Vec<_>>().join("\n")
    };
    let undisturbed = without_former(shape()?);
    let (old_keys, old) = (Generation::current(stage)?, Identity::of_administrator(stage, "old")?);
    let kills = AtomicUsize::new(0);
    let until_it_survives = |machine: &Machine, words: &[&str]| {
        machine.write_file(KILLED_AT, b"", 0o600)?;
        loop {
            let output = attempt(machine, words, &ARMED)?;
            if output.status != KILLED {
                return succeeded(machine, words, &output);
            }
            kills.fetch_add(1, Ordering::Relaxed);
        }
    };
    let started = until_it_survives(first, &["start", "--yes"])?;
    stage.follow(&until_it_survives, started["certificateKey"].as_str(), None)?;
    expect("the old CA works until `finish`", old.ask()? == "200", "a refusal")?;
    stage.follow(&until_it_survives, None, Some(&FINISH))?;
    let (kills, killed) = (kills.into_inner(), without_former(shape()?));
    expect("runs were killed", kills >= FEWEST_KILLS, &kills.to_string())?;
    let differing: Vec<&str> = killed.lines().filter(|line| !undisturbed.contains(line)).collect();
    expect("the files are those of an undisturbed rotation", killed == undisturbed, &differing.join("\n"))?;
    check_gone(stage, &old_keys)?;
    stage.cluster.wait_for_pods(&["--all-namespaces"], COMMAND_TIMEOUT)?;
    story.tell(
        "one rotation, killed after each change",
        &format!("{kills} kills; it ends with the files of an undisturbed one"),
    );
    Ok(())
}
