//! `cargo xtask campaign machine-guarantees`: checks that the test machines keep the guarantees in `lab::machine::promises`.

use std::process::ExitCode;

use dev::cluster::{Cluster, ClusterSpec, Kubeadm};
use lab::cluster::TestCluster as _;
use lab::machine::promises::check;

use super::{DEFAULT_VERSION, VERSION, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::Removal;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[VERSION];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let mut tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let name = "check".parse()?;
    let _removal = Removal::of(&lab, &name);
    let version = arguments.text(VERSION.name).unwrap_or(DEFAULT_VERSION);
    let set = dev::components::ensure(&lab.dirs().cache, version, &mut &progress)?;
    let spec = ClusterSpec::new(name.clone(), Kubeadm::Reference);
    let cluster = Cluster::up_anew(&lab, &set, &spec, &mut tell)?;
    check(cluster.claim(), &cluster.machine("cp1")?, &cluster.machine("w1")?, &mut tell)?;

    println!("all promises are kept");
    Ok(ExitCode::SUCCESS)
}
