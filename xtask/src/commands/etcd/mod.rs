//! `cargo xtask campaign etcd`: measures snapshots and restores, and kills restores.

mod kills;
mod pace;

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
    Flag { name: "--every", value: Some("N"), help: "kill a run at each N-th of its mutations (default: 1)" },
    Flag { name: "--pairs", value: Some("N"), help: "snapshots by each program and size (default: 5)" },
    BUILD,
];

const CLUSTER: &str = "etcd";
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
    let parts = arguments.parts(["pace", "kills"], |it| it)?;
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let stand = Stand { lab: &lab, set: &set, program: &program, progress: &progress };
    if parts.contains(&"pace") {
        pace::run(&stand, arguments.count("--pairs", 5)?)?;
    }
    if parts.contains(&"kills") {
        let program = build::chosen_with(&arguments, &["failpoints"])?;
        kills::run(&Stand { program: &program, ..stand }, arguments.count("--every", 1_usize)?)?;
    }

    Ok(ExitCode::SUCCESS)
}

impl<'a> Stand<'a> {
    /// Creates a working cluster, with the program under the name `kubewright` too.
    fn cluster(&self) -> Result<Temporary<Cluster<'a>>, Error> {
        let spec = ClusterSpec {
            workers: 0,
            ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(self.program.to_owned()))
        };
        let cluster = prepared_machines(self.lab, self.set, &spec)?;
        for machine in cluster.machines() {
            machine.copy_in(self.program, PROGRAM, 0o755)?;
        }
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
