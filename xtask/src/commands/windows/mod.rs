//! `cargo xtask campaign windows`: the program for Windows runs under Wine, and joins a real cluster.
//!
//! Wine has services, named pipes and the registry, but no containers, no Pod network, no access lists and no symbolic links.
//! containerd, the kubelet, `dism` and `netsh` are fakes, in the directory `fake`.

mod cargo;
mod flags;
mod kills;
mod life;
mod programs;
mod reference;
mod releases;
mod stage;
mod wine;

use std::path::PathBuf;
use std::process::ExitCode;

use dev::cluster::{Cluster, ClusterSpec, ControlPlaneJoins, Kubeadm, add_plain};
use dev::components::{Package, ensure_packages};
use dev::machine::ClusterName;
use lab::cluster::{TestCluster as _, boot_plain};
use lab::components::{WindowsBuild, ensure_for_windows};

use super::{BUILD, Ground, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::fixture::Removal;
use crate::progress::Progress;
use crate::story::Story;
use stage::{NODE, Stage};
use wine::Wine;

const WINDOWS_BUILD: Flag = Flag {
    name: "--windows-program",
    value: Some("FILE"),
    help: "try this build for Windows, which needs the feature failpoints (default: make one)",
};
const EVERY: Flag =
    Flag { name: "--every", value: Some("N"), help: "kill only after every Nth change (default: 1)" };
const KILLED_COMMAND: Flag =
    Flag { name: "--command", value: Some("COMMAND"), help: "kill only prepare, join, upgrade or reset" };
const FROM: Flag =
    Flag { name: "--from", value: Some("N"), help: "kill first after the Nth change (default: 1)" };
const KEEP: Flag = Flag { name: "--keep", value: None, help: "keep the cluster and the files of Wine" };
pub const FLAGS: &[Flag] = &[EVERY, FROM, KILLED_COMMAND, KEEP, BUILD, WINDOWS_BUILD];

/// What compiles and runs programs for Windows.
const WINE: &[Package] = &[
    Package { name: "gcc-mingw-w64-x86-64", file: "x86_64-w64-mingw32-gcc" },
    Package { name: "wine", file: "wine" },
    Package { name: "wine64", file: "/usr/lib/wine/wine64" },
];

const CLUSTER: &str = "windows";
const PARTS: [&str; 7] = ["build", "units", "life", "kills", "reference", "flags", "releases"];
/// The parts that run if none is named. The others take long, or compile for long.
const USUAL_PARTS: [&str; 3] = ["build", "units", "life"];
/// The parts in which Wine needs a cluster. They share one.
const ON_CLUSTER: [&str; 4] = ["life", "kills", "reference", "flags"];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let parts =
        if arguments.words.is_empty() { USUAL_PARTS.into() } else { arguments.parts(PARTS, |it| it)? };
    let progress = Progress::begin();
    let mut story = Story::begin(&progress);
    if parts != ["releases"] {
        ensure_packages(WINE, &mut &progress)?;
    }
    if parts.contains(&"build") {
        cargo::lint(&mut story)?;
    }
    if parts.iter().any(|part| *part == "units" || ON_CLUSTER.contains(part)) {
        under_wine(&arguments, &parts, &mut story)?;
    }
    if parts.contains(&"releases") {
        releases::run(&open_lab()?, &build::chosen(&arguments)?, &progress, &mut story)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn under_wine(arguments: &Arguments, parts: &[&str], story: &mut Story<'_>) -> Result<(), Error> {
    let ground = Ground::prepare(arguments)?;
    let Ground { lab, set, progress } = &ground;
    let name: ClusterName = CLUSTER.parse()?;
    let _removal = (!arguments.has(KEEP.name)).then(|| Removal::of(lab, &name));
    let wine = Wine::new(lab.dirs().state.join("wine"))?;
    if parts.contains(&"units") {
        let (_claim, machines) = boot_plain(lab, &set.rootfs, &name, &[NODE])?;
        machines.iter().try_for_each(|machine| wine.start_on(machine))?;
        cargo::test(&wine, story)?;
        wine.shut_down()?;
    }
    if ON_CLUSTER.iter().any(|part| parts.contains(part)) {
        on_cluster(arguments, &ground, &wine, parts, story)?;
    }
    if arguments.has(KEEP.name) {
        progress.tell(&format!("kept: the cluster {name}; {}", wine.advice()));
    } else {
        wine.remove()?;
    }
    Ok(())
}

fn on_cluster(
    arguments: &Arguments,
    Ground { lab, set, progress }: &Ground,
    wine: &Wine,
    parts: &[&str],
    story: &mut Story<'_>,
) -> Result<(), Error> {
    let points = kills::Points {
        word: arguments.text(KILLED_COMMAND.name).unwrap_or_default(),
        from: arguments.count(FROM.name, 1)?,
        every: arguments.count(EVERY.name, 1)?,
    };
    // Everything is compiled first, so that it does not starve the cluster.
    let linux = build::chosen(arguments)?;
    let windows = match arguments.text(WINDOWS_BUILD.name) {
        Some(path) => PathBuf::from(path),
        None => build::for_windows(&["failpoints"])?,
    };
    let compile = |programs| ensure_for_windows(&lab.dirs().cache, &set.version, programs, &mut &*progress);
    let for_part = |part: &str, programs| parts.contains(&part).then(|| compile(programs)).transpose();
    let kubeadm = for_part("reference", WindowsBuild::Kubeadm)?;
    let real = for_part("flags", WindowsBuild::Node)?.zip(for_part("flags", WindowsBuild::Flannel)?);
    let versions = programs::Versions::up_to(&set.version);
    programs::provide(wine, &versions, (&linux, &windows), &compile(WindowsBuild::LogRunner)?)?;

    let spec = ClusterSpec { workers: 0, ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(linux)) };
    let cluster = Cluster::up_anew(lab, set, &spec, &mut |_: &str| {})?;
    cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut &*progress)?;
    let machines = add_plain(cluster.claim(), std::slice::from_ref(&set.rootfs), &[NODE])?;
    machines.iter().try_for_each(|machine| wine.start_on(machine))?;
    programs::replace_system_programs(wine)?;
    let stage = Stage::new(&cluster, wine, versions)?;
    if parts.contains(&"life") {
        life::run(&stage, story)?;
    }
    if parts.contains(&"kills") {
        kills::run(&stage, &points, story)?;
    }
    if let Some(directory) = kubeadm {
        reference::run(&stage, &directory, story)?;
    }
    if let Some((node, flannel)) = real {
        flags::run(&stage, &node, &flannel, story)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::campaigns::offers;

    #[test]
    fn the_usage_lists_all_parts() {
        assert!(offers("windows", &PARTS));
    }
}
