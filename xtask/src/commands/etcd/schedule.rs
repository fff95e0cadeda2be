//! Checks that scheduled snapshots work after a reboot, although the program that scheduled them was deleted.

use std::thread::sleep;
use std::time::{Duration, Instant};

use dev::cluster::ClusterError;

use super::{STEP_TIMEOUT, Stand};
use crate::commands::test::expect;
use crate::error::Error;

const STARTED_FROM: &str = "/tmp/kubewright";
const COPY: &str = "/usr/local/lib/kubewright";
/// A name that systemd would read as a variable, a specifier and three words unless it is escaped.
const DIRECTORY: &str = "/srv/my 100%h $HOME";

pub fn run(stand: &Stand<'_>) -> Result<(), Error> {
    let cluster = stand.cluster(1)?;
    let machine = cluster.first()?;
    let shell = |line: &str| machine.command(&["sh", "-c", line]).timeout(STEP_TIMEOUT).run();
    machine.copy_in(stand.program, STARTED_FROM, 0o755)?;
    let words = [STARTED_FROM, "etcd", "snapshot", "schedule", "--every", "24h", "--directory", DIRECTORY];
    machine.command(&words).timeout(STEP_TIMEOUT).succeed()?;
    shell("rm --recursive --force /tmp/*")?;
    machine.stop()?;
    cluster.claim().start(machine).map_err(ClusterError::from)?;
    let begin = Instant::now();
    let snapshot = loop {
        let listed = shell(&format!("ls '{DIRECTORY}'"))?.text();
        if let Some(name) = listed.lines().find(|name| name.ends_with(".db")) {
            break format!("{DIRECTORY}/{name}");
        }
        let said = || shell("journalctl --unit kubewright-etcd-snapshot").map(|output| output.text());
        if begin.elapsed() > STEP_TIMEOUT {
            return expect("a snapshot is taken after the boot", false, &said()?);
        }
        sleep(Duration::from_secs(1));
    };
    stand.progress.tell(&format!("a snapshot {:.0} s after the boot", begin.elapsed().as_secs_f64()));
    stand.step(machine, &["etcd", "snapshot", "verify", &snapshot])?;
    stand.step(machine, &["etcd", "snapshot", "unschedule"])?;
    let left = shell(&format!("ls --directory {COPY} /etc/systemd/system/kubewright-*"))?.text();
    expect("the copy of the program goes with its last unit", left.is_empty(), &left)
}
