//! Checks that scheduled snapshots work after a reboot, although the program that scheduled them was deleted.

use std::time::Instant;

use dev::cluster::ClusterError;

use super::{STEP_TIMEOUT, Stand};
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::eventually;

const STARTED_FROM: &str = "/tmp/kubewright";
const COPY: &str = "/usr/local/libexec/kubewright";
/// A name that systemd would read as a variable, a specifier and three words unless it is escaped.
const DIRECTORY: &str = "/srv/my 100%h $HOME";

pub fn run(stand: &Stand<'_>) -> Result<(), Error> {
    let cluster = stand.cluster()?;
    let machine = cluster.first()?;
    let shell = |line: &str| machine.command(&["sh", "-c", line]).timeout(STEP_TIMEOUT).run();
    machine.copy_in(stand.program, STARTED_FROM, 0o755)?;
    let words = [STARTED_FROM, "etcd", "snapshot", "schedule", "--every", "24h", "--directory", DIRECTORY];
    machine.command(&words).timeout(STEP_TIMEOUT).succeed()?;
    shell("rm --recursive --force /tmp/*")?;
    machine.stop()?;
    cluster.claim().start(machine).map_err(ClusterError::from)?;
    let begin = Instant::now();
    let snapshot = eventually(STEP_TIMEOUT, || {
        let listed = shell(&format!("ls '{DIRECTORY}'/*.db"))?;
        let journal = shell("journalctl --unit kubewright-etcd-snapshot")?.text();
        expect("a snapshot is taken after the boot", listed.success(), &journal)?;
        Ok(listed.text().lines().next().unwrap_or_default().to_owned())
    })?;
    stand.progress.tell(&format!("a snapshot {:.0} s after the boot", begin.elapsed().as_secs_f64()));
    stand.step(machine, &["etcd", "snapshot", "verify", &snapshot])?;
    stand.step(machine, &["etcd", "snapshot", "unschedule"])?;
    let left = shell(&format!("ls --directory {COPY} /etc/systemd/system/kubewright-*"))?.text();
    expect("the copy of the program goes with its last unit", left.is_empty(), &left)
}
