//! A worker with an emulated arm64 processor joins an amd64 control plane, by one cluster file, and runs a Pod.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use dev::components::ComponentSet;
use lab::components::VIRTUAL_ARM64;
use lab::vm::without_boot_loader;

use super::stage::Stage;
use super::worker::{self, WORKER};
use super::{DEFAULT_VERSION, life};
use crate::commands::build::{self, Target};
use crate::commands::packages::answer;
use crate::commands::test::expect;
use crate::error::Error;

const PROCESSOR: &str = "arm64";

pub fn joins(stage: &Stage<'_>) -> Result<(), Error> {
    let (cache, mut progress) = (&stage.lab.dirs().cache, stage.progress);
    let set = lab::components::ensure_arm64(cache, DEFAULT_VERSION, &mut progress)?;
    let disk = lab::components::ensure_disk(cache, VIRTUAL_ARM64, &[], &mut progress)?;
    let target = Target::find(PROCESSOR).ok_or(Error::NoLibrary { triple: PROCESSOR })?;
    // `cluster apply` looks for the programs of other processors beside its own.
    let place = stage.luggage.scratch(stage.name)?;
    let (own, other) = (place.join("kubewright"), place.join(format!("kubewright-linux-{PROCESSOR}")));
    copy(stage.luggage.program, &own)?;
    copy(&build::for_target(target)?, &other)?;
    let bundle = pack(&set, &other, &place)?;

    let trial = worker::join(stage, own, &without_boot_loader(&disk), vec![bundle])?;
    let ask = format!("kubectl get node {WORKER} --output jsonpath={{.status.nodeInfo.architecture}}");
    let architecture = trial.ask_first(&ask)?;
    expect("the worker has another processor", architecture == PROCESSOR, &architecture)?;
    worker::move_coredns(&trial)?;
    life::works(stage, &trial.machines)?;
    trial.nothing_to_do()?;
    trial.end()
}

/// Creates the bundle with the program for arm64, which runs emulated on this host.
fn pack(set: &ComponentSet, program: &Path, place: &Path) -> Result<PathBuf, Error> {
    let (content, bundle) = (place.join(PROCESSOR), place.join(format!("{PROCESSOR}.bundle")));
    for image in set.images.iter().filter(|image| image.of_nodes) {
        copy(&image.archive, &content.join(format!("images/{}.tar", image.reference.replace(':', "/"))))?;
    }
    answer(
        Command::new("cp")
            .args(["--archive", "--no-target-directory"])
            .arg(&set.node_layer)
            .arg(content.join("root")),
    )?;
    copy(program, &content.join("root/usr/bin/kubewright"))?;
    let mut create = Command::new(program);
    create.args(["bundle", "create", "--kubernetes-version", &set.version, "--output"]).arg(&bundle);
    answer(create.arg(format!("--source=dir:{}", content.display())))?;
    Ok(bundle)
}

fn copy(source: &Path, target: &Path) -> Result<(), Error> {
    let copied =
        fs::create_dir_all(target.parent().unwrap_or(target)).and_then(|()| fs::copy(source, target));
    copied.map(drop).map_err(|source| Error::File { path: target.to_owned(), source })
}
