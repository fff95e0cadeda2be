//! `cargo xtask campaign installation`: installs Kubewright on machines that have only a distribution, from packages or as cargo builds
//! it. Two machines become a cluster with the commands that a user types, and are then restored.

mod builds;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use dev::cluster::kubeadm_config::PATH;
use dev::components::{self, Debian, Package};
use dev::machine::{Lab, Machine};

use super::build::Target;
use super::packages::{self, answer};
use super::test::expect;
use super::{DEFAULT_VERSION, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::in_tree;
use crate::error::Error;
use crate::fixture::{ensure_bundle, host, init_config, plain_machines, step};
use crate::progress::Progress;

const PACKAGES: Flag =
    Flag { name: "--packages", value: Some("DIRECTORY"), help: "try these packages (default: make them)" };
pub const FLAGS: &[Flag] = &[PACKAGES];

/// A distribution, with its commands for installing and removing Kubewright.
struct System {
    name: &'static str,
    debian: Debian,
    /// The script that sets up the machine's initial state.
    base: &'static str,
    origin: Origin,
    install: &'static str,
    remove: &'static str,
}

/// Where the installed files come from.
#[derive(Clone, Copy)]
enum Origin {
    /// The packages with this file extension.
    Packages(&'static str),
    /// A function that builds the binary in an empty directory. That takes long, so such a system is tested only if it is named.
    Build(fn(&Lab, &Path) -> Result<PathBuf, Error>),
}

const SYSTEMS: [System; 5] = [
    System {
        name: "debian-12",
        debian: Debian::USUAL,
        origin: Origin::Packages("deb"),
        install: "dpkg --install /root/packages/*.deb",
        remove: "dpkg --purge kubewright-kubeadm kubewright",
        base: "true",
    },
    System {
        name: "debian-11",
        debian: Debian { suite: "bullseye", ..Debian::USUAL },
        origin: Origin::Packages("deb"),
        install: "dpkg --install /root/packages/*.deb",
        remove: "dpkg --purge kubewright-kubeadm kubewright",
        base: "true",
    },
    // Debian with RHEL's package manager, which does not know the packages that dpkg has installed.
    System {
        name: "rpm",
        debian: Debian { further: &["rpm"], ..Debian::USUAL },
        origin: Origin::Packages("rpm"),
        install: "rpm --install --nodeps --force-debian /root/packages/*.rpm",
        remove: "rpm --erase kubewright-kubeadm kubewright",
        // Every distribution with rpm has these.
        base: "mkdir --parents /usr/share/fish /usr/share/licenses /usr/share/man/man1",
    },
    System {
        name: "git",
        debian: Debian::USUAL,
        origin: Origin::Build(builds::from_git_url),
        install: "install /root/packages/kubewright /usr/local/bin",
        remove: "rm /usr/local/bin/kubewright",
        base: "true",
    },
    System {
        name: "clone",
        debian: Debian::USUAL,
        origin: Origin::Build(builds::by_the_readme),
        install: "install /root/packages/kubewright /usr/bin",
        remove: "rm /usr/bin/kubewright",
        base: "true",
    },
];

/// rpmlint runs `rpm`, which Debian's package only recommends.
const LINTERS: &[Package] = &[
    Package { name: "lintian", file: "lintian" },
    Package { name: "rpmlint", file: "rpmlint" },
    Package { name: "rpm", file: "rpm" },
];
const BUNDLE: &str = "/root/node.bundle";
const PREPARE: &str = "kubewright node prepare --bundle /root/node.bundle --pod-range 10.244.0.0/24";
/// The README's lines that call Kubewright as `kubeadm`.
const AS_KUBEADM: [&str; 2] = ["ln -s /usr/bin/kubewright kubeadm", "./kubeadm certs check-expiration"];
const READY: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; kubectl wait --for=condition=Ready node --all --timeout=300s";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let systems = arguments.parts(&SYSTEMS, |it| it.name)?;
    let lab = open_lab()?;
    components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let place = lab.dirs().state.join("installed-build");
    let has_packages = systems.iter().any(|it| matches!(it.origin, Origin::Packages(_)));
    let packages = if has_packages { checked_packages(&arguments, &progress)? } else { Vec::new() };
    for system in systems {
        answer(Command::new("sh").args(["-c", r#"rm -rf "$0" && mkdir -p "$0""#]).arg(&place))?;
        let (program, files) = match system.origin {
            Origin::Packages(format) => {
                (unpack(&packages, &place)?, packages_of(&packages, format).into_iter().cloned().collect())
            }
            Origin::Build(_) if arguments.words.is_empty() => continue,
            Origin::Build(build) => {
                progress.tell(&format!("{}: building the latest commit from nothing", system.name));
                build(&lab, &place).map(|program| (program.clone(), vec![program]))?
            }
        };
        let bundle = ensure_bundle(&program, DEFAULT_VERSION, &[])?;
        Installation { lab: &lab, system, files: &files, bundle: &bundle, progress: &progress }.run()?;
    }
    std::fs::remove_dir_all(&place).map_err(|source| Error::File { path: place, source })?;
    Ok(ExitCode::SUCCESS)
}

/// The files that `--packages` names, or else new ones. The linters find no errors in them.
fn checked_packages(arguments: &Arguments, mut progress: &Progress) -> Result<Vec<PathBuf>, Error> {
    components::ensure_packages(LINTERS, &mut progress)?;
    let target = Target::of_this_machine().ok_or(Error::NoLibrary { triple: std::env::consts::ARCH })?;
    let files = match arguments.text(PACKAGES.name) {
        Some(directory) => packages::files_in(Path::new(directory))?,
        None => packages::make(&[target], &[], progress)?,
    };
    lint(&files)?;
    progress.tell("lintian and rpmlint find no errors");
    Ok(files)
}

/// Extracts the program from the archive, as the guide describes.
fn unpack(files: &[PathBuf], directory: &Path) -> Result<PathBuf, Error> {
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--verbose", "--directory"]).arg(directory);
    tar.args(["--strip-components", "1", "--wildcards", "*/kubewright"]);
    for archive in packages_of(files, "gz") {
        tar.arg("--file").arg(archive);
    }
    let extracted = answer(&mut tar)?;
    expect("the guide's pattern matches only the binary", extracted.lines().count() == 1, &extracted)?;
    Ok(directory.join("kubewright"))
}

/// Checks the packages with lintian and rpmlint.
fn lint(files: &[PathBuf]) -> Result<(), Error> {
    let description = in_tree("packaging/rpmlint.toml");
    answer(Command::new("lintian").args(["--fail-on", "error"]).args(packages_of(files, "deb")))?;
    answer(Command::new("rpmlint").arg("--config").arg(description).args(packages_of(files, "rpm"))).map(drop)
}

fn packages_of<'a>(files: &'a [PathBuf], format: &str) -> Vec<&'a PathBuf> {
    files.iter().filter(|file| file.extension().is_some_and(|found| found == format)).collect()
}

/// The test of one distribution.
struct Installation<'a> {
    lab: &'a Lab,
    system: &'a System,
    files: &'a [PathBuf],
    bundle: &'a Path,
    progress: &'a Progress,
}

impl Installation<'_> {
    fn run(&self) -> Result<(), Error> {
        let Self { lab, system, .. } = *self;
        let mut progress = self.progress;
        let rootfs = components::ensure_debian(&lab.dirs().cache, system.debian, &mut progress)?;
        let name = "installation".parse()?;
        let (_claim, machines) = plain_machines(lab, &rootfs, &name, &["first", "second"])?;
        let [first, second] = &machines[..] else { return Err(Error::MissingMachine) };
        for machine in [first, second] {
            self.step(machine, "nothing is installed", system.base)?;
        }
        let before = [host::describe(first)?, host::describe(second)?];
        for machine in [first, second] {
            self.install(machine)?;
            self.step(machine, "node prepare", PREPARE)?;
        }
        let config = init_config(lab, first, DEFAULT_VERSION)?;
        first.write_file(PATH, config.as_bytes(), 0o600)?;
        let printed = self.step(first, "init", &format!("kubewright init --config {PATH}"))?;
        let join = find_join(&printed);
        expect("init prints how to join", !join.is_empty(), &printed)?;
        // The second machine shares this host's kernel, which fails the system verification.
        self.step(
            second,
            "what init has printed",
            &format!("{join} --ignore-preflight-errors SystemVerification"),
        )?;
        self.step(first, "both nodes are Ready", READY)?;
        let as_kubeadm = format!("cd /root && {} && rm kubeadm", AS_KUBEADM.join(" && "));
        let as_kubeadm = as_kubeadm.replace("/usr/bin/kubewright", "$(command -v kubewright)");
        self.step(first, "it is called as kubeadm", &as_kubeadm)?;
        for (machine, before) in [first, second].into_iter().zip(&before).rev() {
            self.step(machine, "undo", "kubewright undo --force")?;
            self.step(machine, "node unprepare", "kubewright node unprepare")?;
            self.step(machine, "Kubewright is removed", system.remove)?;
            host::same(before, &host::describe(machine)?, "the machine is what it was")?;
        }
        progress.tell(&format!("{}: two machines were a cluster, and are what they were", system.name));
        Ok(())
    }

    fn install(&self, machine: &Machine) -> Result<(), Error> {
        for package in self.files {
            let name = package.file_name().unwrap_or_default().to_string_lossy();
            machine.copy_in(package, &format!("/root/packages/{name}"), 0o644)?;
        }
        machine.copy_in(self.bundle, BUNDLE, 0o600)?;
        self.step(machine, "Kubewright is installed", self.system.install).map(drop)
    }

    fn step(&self, machine: &Machine, what: &str, script: &str) -> Result<String, Error> {
        step(self.progress, machine, &format!("{}: {what}", self.system.name), script)
    }
}

/// Extracts the worker's join command from the output, as a user would copy it.
pub(super) fn find_join(printed: &str) -> String {
    let lines: Vec<&str> =
        printed.lines().skip_while(|line| !line.starts_with("kubewright join ")).take(2).collect();
    lines.join("\n").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_readme_calls_it_as_kubeadm_in_the_same_way() {
        let readme = crate::documents::read(&in_tree("README.md")).unwrap();
        assert!(readme.contains(&AS_KUBEADM.join("\n    sudo ")));
    }

    #[test]
    fn the_join_command_is_found_with_its_second_line() {
        let printed =
            "Then:\n\nkubewright join a:6443 --token t \\\n\t--discovery-token-ca-cert-hash sha256:0 \n";
        assert_eq!(
            find_join(printed),
            "kubewright join a:6443 --token t \\\n\t--discovery-token-ca-cert-hash sha256:0"
        );
        assert_eq!(find_join("nothing"), "");
    }
}
