//! `cargo xtask campaign machine-guarantees`: checks that the test machines keep the guarantees in `lab::machine::promises`.

use std::process::ExitCode;

use dev::cluster::{Cluster, ClusterError, ClusterSpec, Kubeadm};
use dev::components::Debian;
use lab::cluster::TestCluster as _;
use lab::components::VIRTUAL as DISTRIBUTIONS;
use lab::machine::promises::check;
use lab::vm::{Pace, boot_virtual, ensure_saved};

use super::{DEFAULT_VERSION, VERSION, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::Removal;
use crate::progress::Progress;

const VIRTUAL: Flag = Flag {
    name: "--virtual",
    value: Some("SUITE"),
    help: "check virtual machines of this release of Debian, such as trixie (default: namespaces)",
};
pub const FLAGS: &[Flag] = &[VERSION, VIRTUAL];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let mut tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let name = "check".parse()?;
    let _removal = Removal::of(&lab, &name);
    if let Some(suite) = arguments.text(VIRTUAL.name) {
        let hardware = ensure_saved(&lab, debian(suite)?, &[], Pace::Host, &mut &progress)
            .map_err(ClusterError::from)?;
        let (claim, machines) = boot_virtual(&lab, &hardware, &name, &["one", "other"])?;
        if let [machine, other] = &machines[..] {
            check(&claim, machine, other, &mut tell)?;
        }
    } else {
        let version = arguments.text(VERSION.name).unwrap_or(DEFAULT_VERSION);
        let set = dev::components::ensure(&lab.dirs().cache, version, &mut &progress)?;
        let spec = ClusterSpec::new(name.clone(), Kubeadm::Reference);
        let cluster = Cluster::up_anew(&lab, &set, &spec, &mut tell)?;
        check(cluster.claim(), &cluster.machine("cp1")?, &cluster.machine("w1")?, &mut tell)?;
    }

    println!("all promises are kept");
    Ok(ExitCode::SUCCESS)
}

/// Finds the Debian release for virtual machines by its suite name.
pub fn debian(suite: &str) -> Result<Debian, Error> {
    let found = DISTRIBUTIONS.into_iter().find(|debian| debian.suite == suite);
    found.ok_or_else(|| Error::NoChoice {
        flag: VIRTUAL.name,
        allowed: "trixie, bookworm",
        value: suite.to_owned(),
    })
}
