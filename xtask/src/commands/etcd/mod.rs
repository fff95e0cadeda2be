//! `cargo xtask campaign etcd`: destroys etcd clusters and rebuilds them.

mod kills;
mod old_image;
mod pace;
mod schedule;
mod zero;

use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::{Cluster, ClusterSpec, ControlPlaneJoins, Kubeadm};
use dev::components::ComponentSet;
use dev::machine::{Lab, Machine};

use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::{Temporary, prepared_machines};
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[
    VERSION,
    Flag {
        name: "--only",
        value: Some("PART"),
        help: "\"zero\", \"hardened\", \"old-image\", \"schedule\", \"pace\" or \"kills\" (default: all)",
    },
    Flag { name: "--every", value: Some("N"), help: "kill a run at each N-th of its mutations (default: 1)" },
    Flag { name: "--pairs", value: Some("N"), help: "snapshots by each program and size (default: 5)" },
    BUILD,
];

const CLUSTER: &str = "etcd";
const PARTS: [&str; 6] = ["zero", "hardened", "old-image", "schedule", "pace", "kills"];
const PROGRAM: &str = "/usr/local/bin/kubewright";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);

/// The state that all parts of the campaign share.
struct Stand<'a> {
    lab: &'a Lab,
    set: &'a ComponentSet,
    program: &'a Path,
    progress: &'a Progress,
}

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    arguments.check_only(|only| PARTS.contains(&only))?;
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let stand = Stand { lab: &lab, set: &set, program: &program, progress: &progress };
    let only = arguments.text("--only");
    let is_wanted = |part: &str| only.is_none_or(|only| only == part);
    if is_wanted("zero") {
        zero::run(&stand)?;
    }
    if is_wanted("hardened") {
        zero::run_hardened(&stand)?;
    }

    if is_wanted("old-image") {
        let set = dev::components::ensure(&lab.dirs().cache, old_image::VERSION, &mut &progress)?;
        old_image::run(&Stand { set: &set, ..stand })?;
    }
    if is_wanted("schedule") {
        schedule::run(&stand)?;
    }
    if is_wanted("pace") {
        pace::run(&stand, arguments.number("--pairs", 5)?)?;
    }
    if is_wanted("kills") {
        let program = match arguments.text(BUILD.name) {
            Some(path) => path.into(),
            None => build::for_this_machine(&["failpoints"])?,
        };
        kills::run(&Stand { program: &program, ..stand }, arguments.number("--every", 1_usize)?.max(1))?;
    }

    Ok(ExitCode::SUCCESS)
}

impl<'a> Stand<'a> {
    /// Creates machines with only the prerequisites of a node, and the program under the name `kubewright`.
    fn machines(&self) -> Result<Temporary<Cluster<'a>>, Error> {
        let spec = ClusterSpec {
            workers: 0,
            ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(self.program.to_owned()))
        };
        let cluster = prepared_machines(self.lab, self.set, &spec)?;
        for machine in cluster.machines() {
            machine.copy_in(self.program, PROGRAM, 0o755)?;
        }
        Ok(cluster)
    }

    /// Creates a working cluster.
    fn cluster(&self) -> Result<Temporary<Cluster<'a>>, Error> {
        let cluster = self.machines()?;
        cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut |_: &str| {})?;
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        Ok(cluster)
    }

    /// Runs the program on a machine, and prints how long it took.
    fn step(&self, machine: &Machine, arguments: &[&str]) -> Result<String, Error> {
        let begin = Instant::now();
        let output = machine.command(&[&[PROGRAM], arguments].concat()).timeout(STEP_TIMEOUT).succeed()?;
        let line = arguments.join(" ");
        self.progress.tell(&format!("{machine}: {line}: {:.1} s", begin.elapsed().as_secs_f64()));
        Ok(output.text())
    }
}
