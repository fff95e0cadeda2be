//! `cargo xtask campaign cluster-rotate-ca`: runs `cluster rotate-ca`, and checks that the cluster file still describes its cluster.

use std::process::{Command, ExitCode};
use std::time::Instant;

use super::trial::{ClusterSpec, Listed, Trial, attempt};
use super::{CONTROL_PLANES, READY};
use crate::arguments::{Arguments, Flag};
use crate::commands::test::expect;
use crate::commands::{BUILD, Ground, build};
use crate::documents::read;
use crate::error::Error;
use crate::fixture::ensure_bundle;

pub const FLAGS: &[Flag] = &[CONTROL_PLANES, BUILD];

const NAME: &str = "cluster-rotate-ca";
const CA_NAME: &str = "openssl x509 -noout -subject -in /etc/kubernetes/pki/ca.crt";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let bundle = ensure_bundle(&program, &set.version, &[])?;
    let spec = ClusterSpec { version: set.version.clone(), bundle, ..ClusterSpec::default() };
    let size = (NAME, arguments.number(CONTROL_PLANES.name, 3)?, 1);
    let trial = Trial::begin(&lab, &set.rootfs, &progress, (program, spec), size)?;
    trial.describe(|_| Listed::Present)?;
    trial.apply("all hosts become a cluster", "create the cluster")?;
    let cluster = |verb: &str, words: &[&str], says: &str| {
        let begin = Instant::now();
        let (status, printed) =
            attempt(Command::new(&trial.program).args(["cluster", verb]).arg(trial.file()).args(words))?;
        let what = format!("cluster {verb} {}", words.join(" "));
        progress.tell(&format!("{what}: {:.1} s\n{printed}", begin.elapsed().as_secs_f64()));
        expect(&format!("`{what}` says {says:?}"), status == Some(0) && printed.contains(says), &printed)
    };
    let (file, ca) = (read(&trial.file())?, trial.ask_first(CA_NAME)?);
    cluster("rotate-ca", &["--yes"], "All nodes are ready.")?;
    cluster("rotate-ca", &["status"], "Worker nodes that are ready: 1 of 1")?;
    cluster("plan", &[], "All hosts are what the file says.")?;
    cluster("rotate-ca", &["finish", "--yes", "--trial", "10s"], "No rotation is under way any more.")?;
    expect("the cluster has another CA", trial.ask_first(CA_NAME)? != ca, &ca)?;
    expect("the file has its hash", read(&trial.file())? != file, &file)?;
    trial.on_first("all nodes are Ready", READY)?;
    cluster("drift", &[], "")?;
    trial.nothing_to_do()?;
    cluster("reset", &["--yes"], "")?;
    let left = trial.ask_first("find /etc/kubernetes/pki -type f 2>/dev/null; true")?;
    expect("a reset leaves nothing of the rotation", left.is_empty(), &left)?;
    trial.end()?;
    Ok(ExitCode::SUCCESS)
}
