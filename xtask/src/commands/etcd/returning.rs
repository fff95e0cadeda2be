//! Checks that `etcd recover` and `etcd restore` refuse if the lost members return while the confirmation prompt is open.

use std::io::Write as _;
use std::time::{Duration, Instant};

use dev::machine::Machine;

use super::{PROGRAM, STEP_TIMEOUT, Stand};
use crate::commands::test::expect;
use crate::error::Error;

/// Stops the kubelet and the machine's only etcd.
const STOP: &str = "systemctl stop kubelet; kill -9 $(pidof etcd)";
const TOLD: &str = "/run/told";
const SNAPSHOT: &str = "/root/earlier.db";
const COPIES: &str = "ls -d /var/lib/etcd-* 2>/dev/null || true";

pub fn run(stand: &Stand<'_>) -> Result<(), Error> {
    let cluster = stand.cluster(3)?;
    let [first, others @ ..] = cluster.machines() else { return Ok(()) };
    stand.step(first, &["etcd", "snapshot", "save", SNAPSHOT])?;
    for (command, word) in [("recover", "recover"), (&format!("restore {SNAPSHOT}"), "restore")] {
        for machine in others {
            machine.command(&["sh", "-c", STOP]).succeed()?;
        }
        let line = format!("exec {PROGRAM} etcd {command} >{TOLD} 2>&1");
        let mut asking = first.command(&["sh", "-c", &line]).spawn()?;
        wait_for(first, &format!("grep -q 'type \"{word}\"' {TOLD}"))?;
        for machine in others {
            machine.command(&["systemctl", "start", "kubelet"]).succeed()?;
        }
        let written = format!("written-before-{word}");
        wait_for(first, &format!("kubectl create configmap {written}"))?;
        let failed = |source| Error::File { path: TOLD.into(), source };
        if let Some(mut answers) = asking.child().stdin.take() {
            writeln!(answers, "{word}").map_err(failed)?;
        }
        let status = asking.wait().map_err(failed)?;
        let told = String::from_utf8_lossy(&first.read_file(TOLD)?).into_owned();
        expect("it is refused", status == 7 && told.contains("etcd.has-quorum"), &told)?;
        cluster.kubectl(&["get", "configmap", &written])?;
        let voters = cluster.etcd_members()?.iter().filter(|member| member.votes()).count();
        expect("three members vote", voters == 3, &voters.to_string())?;
        let copies = first.command(&["sh", "-c", COPIES]).succeed()?.text();
        expect("nothing is left", copies.is_empty(), &copies)?;
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        stand.progress.tell(&format!("etcd {word}: members came back meanwhile, and it was refused"));
    }
    Ok(())
}

fn wait_for(machine: &Machine, command: &str) -> Result<(), Error> {
    let begin = Instant::now();
    loop {
        let output =
            machine.command(&["sh", "-c", command]).env("KUBECONFIG", "/etc/kubernetes/admin.conf").run()?;
        if output.success() {
            return Ok(());
        }
        expect(command, begin.elapsed() < STEP_TIMEOUT, &output.both())?;
        std::thread::sleep(Duration::from_millis(500));
    }
}
