//! `cargo xtask packages`: builds a deb, an rpm and an archive for each architecture, an archive for Windows, and a list of digests.
//!
//! The build is reproducible: the same commit gives the same files, byte for byte, on any machine.

mod changes;
mod commit;
mod nfpm;
mod stage;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

pub use changes::Changes;
pub use commit::Commit;

use dev::components::files;
use dev::components::tree_archive_name;
use lab::components::pack_tree;
use rustix::fs::Mode;

use super::build::{self, TARGETS, Target, WINDOWS};
use crate::arguments::{Arguments, Flag};
use crate::documents::{in_tree, read, write};
use crate::error::Error;
use crate::progress::Progress;
use nfpm::Format;
pub use nfpm::Nfpm;
use stage::Stage;

const PROCESSOR: Flag = Flag {
    name: "--processor",
    value: Some("NAME"),
    help: "amd64, arm64, arm, ppc64le, s390x, windows or all (default: that of this machine)",
};
pub const FLAGS: &[Flag] = &[PROCESSOR];

/// Where packages are put.
const PLACE: &str = "target/packages";
/// The version of the program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The file with the digests of all other files.
pub const DIGESTS: &str = "SHA256SUMS";

/// A processor, and the Debian tree from which `dev up` boots its machines.
pub type Tree = (&'static str, PathBuf);

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let targets: Vec<&Target> = match arguments.text(PROCESSOR.name) {
        None => Target::of_this_machine().into_iter().collect(),
        Some("all") => released_targets(),
        Some("windows") => vec![&WINDOWS],
        Some(name) => Target::find(name).into_iter().collect(),
    };
    if targets.is_empty() {
        let value = arguments.text(PROCESSOR.name).unwrap_or(std::env::consts::ARCH).to_owned();
        return Err(Error::NoChoice {
            flag: PROCESSOR.name,
            allowed: "amd64, arm64, arm, ppc64le, s390x, windows, all",
            value,
        });
    }
    for file in make(&targets, &[], &Progress::begin())? {
        println!("{}", file.display());
    }
    Ok(ExitCode::SUCCESS)
}

/// The targets that a release has programs for.
pub fn released_targets() -> Vec<&'static Target> {
    TARGETS.iter().chain([&WINDOWS]).collect()
}

/// Builds all files of a release for these targets, with the archives of these `trees`, and returns their paths.
pub fn make(targets: &[&Target], trees: &[Tree], progress: &Progress) -> Result<Vec<PathBuf>, Error> {
    // The modes of links in packages depend on this process's umask.
    rustix::process::umask(Mode::from_raw_mode(0o022));
    let commit = Commit::current()?;
    let changes = Changes::parse(&read(&in_tree("CHANGELOG.md"))?);
    let tree = in_tree("");
    let place = fs::canonicalize(&tree).map_err(|source| Error::File { path: tree, source })?.join(PLACE);
    let results = place.join(format!("v{VERSION}"));
    files::remove_directory(&place)?;
    let nfpm = Nfpm::ensure()?;
    let own = Target::of_this_machine().ok_or(Error::NoLibrary { triple: std::env::consts::ARCH })?;
    progress.tell("building the program for this machine, which writes its manual pages");
    let program = build::released(own, &commit)?;
    let stage = Stage::make(&place.join("stage"), &program, &changes, &commit)?;
    for target in targets {
        if target.triple == WINDOWS.triple {
            progress.tell("building the program for Windows");
            stage.zip(&build::released(target, &commit)?, &results, &commit)?;
            continue;
        }
        progress.tell(&format!("building the program for {}", target.processor));
        stage.take_program(&build::released(target, &commit)?)?;
        for format in [Format::Deb, Format::Rpm] {
            nfpm.package(&stage, "kubewright.yaml", format, target.package, &commit, &results)?;
        }
        stage.archive(&results, target.processor, &commit)?;
    }
    for format in [Format::Deb, Format::Rpm] {
        nfpm.package(&stage, "kubewright-kubeadm.yaml", format, "all", &commit, &results)?;
    }
    let sbom = answer(Command::new(&program).args(["version", "--sbom"]))?;
    write(&results.join(format!("kubewright-v{VERSION}.cdx.json")), &sbom)?;
    for (processor, tree) in trees {
        pack_tree(tree, &results.join(tree_archive_name(processor)))?;
    }
    let files = files_in(&results)?;
    let names = files.iter().filter_map(|file| file.file_name());
    let digests = answer(Command::new("sha256sum").current_dir(&results).args(names))?;
    write(&results.join(DIGESTS), &digests)?;
    files_in(&results)
}

/// The files in a directory, sorted by name.
pub fn files_in(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    let failed = |source| Error::File { path: directory.to_owned(), source };
    let mut files: Vec<PathBuf> =
        fs::read_dir(directory).map_err(failed)?.filter_map(|entry| Some(entry.ok()?.path())).collect();
    files.sort();
    Ok(files)
}

/// The SHA-256 of a file, in hexadecimal.
pub fn digest_of(file: impl AsRef<Path>) -> Result<String, Error> {
    Ok(answer(Command::new("sha256sum").arg(file.as_ref()))?.chars().take(64).collect())
}

/// Runs a command, and returns what it prints.
pub fn answer(command: &mut Command) -> Result<String, Error> {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let line = words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ");
    let output = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let output = output.map_err(|source| Error::Build { command: line.clone(), source })?;
    if output.status.success() {
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    } else {
        Err(Error::BuildFailed { command: line })
    }
}
