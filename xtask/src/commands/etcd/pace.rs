//! Compares the time to save a snapshot with `etcdctl`, and the time to restore it with `etcdutl`.

use std::time::Instant;

use dev::machine::Machine;

use super::{PROGRAM, STEP_TIMEOUT, Stand};
use crate::commands::bench::pairs::{self, Arm, Sample};
use crate::commands::bench::statistics::Ratio;
use crate::commands::test::expect;
use crate::error::Error;

/// The amounts of stored data, in megabytes.
const SIZES: [usize; 2] = [100, 1000];
const ETCDCTL: &str = "cd /etc/kubernetes/pki/etcd && exec etcdctl --endpoints https://127.0.0.1:2379 --cacert ca.crt \
                       --cert healthcheck-client.crt --key healthcheck-client.key";

/// Kills a run halfway, and lists the snapshot if it exists under its final name.
const KILLED: &str = "cd /root; kubewright etcd snapshot save killed.db & while ! ls .killed.db* 2>/dev/null >&2; do :; done; \
                      kill -9 $!; ls killed.db 2>/dev/null; true";

const KEY: &str = "/root/key";
const TIME: &str = "time";
/// Deletes everything that a restore has written.
const FORGET: &str = "rm -rf /var/lib/etcd /etc/kubernetes/pki /etc/kubernetes/restored-cluster.yaml";

pub fn run(stand: &Stand<'_>, count: usize) -> Result<(), Error> {
    let cluster = stand.cluster()?;
    let machine = cluster.first()?;
    let key = stand.step(machine, &["certs", "certificate-key"])?;
    machine.write_file(KEY, key.as_bytes(), 0o600)?;
    let mut stored = 0;
    for size in SIZES {
        let fill = format!(
            "cd /root && head -c 1000000 /dev/urandom >value && for number in $(seq {stored} {}); do ({ETCDCTL} put \
             pace/$number) <value >/dev/null || exit; done",
            size - 1
        );
        machine.command(&["sh", "-c", &fill]).timeout(STEP_TIMEOUT).succeed()?;
        stored = size;
        compare(stand, count, &format!("{size} MB: saved in"), "etcdctl", |arm| save(machine, arm))?;
        stand.step(machine, &["etcd", "snapshot", "save", &kept(size), "--with-pki", "--key-file", KEY])?;
    }
    let killed = machine.command(&["sh", "-c", KILLED]).timeout(STEP_TIMEOUT).succeed()?.text();
    expect("a killed run leaves no snapshot under its name", killed.trim().is_empty(), &killed)?;
    cluster.reset(machine)?;
    for size in SIZES {
        let what = format!("{size} MB: restored on an empty machine in");
        compare(stand, count, &what, "etcdutl", |arm| restore(machine, arm, &kept(size)))?;
    }
    Ok(())
}

fn kept(size: usize) -> String {
    format!("/root/kept-{size}.db")
}

fn compare(
    stand: &Stand<'_>,
    count: usize,
    what: &str,
    other: &str,
    run: impl FnMut(Arm) -> Result<Sample, Error>,
) -> Result<(), Error> {
    let mut tell = |line: &str| stand.progress.tell(line);
    let measured = pairs::measure(count, &mut tell, run)?;
    let both: Vec<_> = measured.iter().map(|pair| (pair.reference[TIME], pair.ours[TIME])).collect();
    if let Some(Ratio { median, interval: (low, high) }) = Ratio::of(&both) {
        tell(&format!("{what} {median:.2} of {other}'s time ({low:.2} to {high:.2})"));
    }
    Ok(())
}

fn save(machine: &Machine, arm: Arm) -> Result<Sample, Error> {
    let command = match arm {
        Arm::Reference => format!("{ETCDCTL} snapshot save /root/snapshot.db"),
        Arm::Ours => format!("exec {PROGRAM} etcd snapshot save /root/snapshot.db"),
    };
    timed(machine, &command, "rm /root/snapshot.db")
}

/// Measures one restore. `etcdutl` restores only the data.
fn restore(machine: &Machine, arm: Arm, snapshot: &str) -> Result<Sample, Error> {
    let command = match arm {
        Arm::Reference => format!("exec etcdutl snapshot restore {snapshot} --data-dir /var/lib/etcd"),
        Arm::Ours => format!("exec {PROGRAM} etcd restore {snapshot} --key-file {KEY}"),
    };
    machine.command(&["sh", "-c", FORGET]).succeed()?;
    timed(machine, &command, FORGET)
}

/// Measures a shell command, and then runs `afterwards` to clean up.
fn timed(machine: &Machine, command: &str, afterwards: &str) -> Result<Sample, Error> {
    let begin = Instant::now();
    machine.command(&["sh", "-c", command]).timeout(STEP_TIMEOUT).succeed()?;
    let took = begin.elapsed().as_secs_f64();
    machine.command(&["sh", "-c", afterwards]).succeed()?;
    Ok(Sample::from([(TIME.to_owned(), took)]))
}
