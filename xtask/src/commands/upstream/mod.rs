//! `cargo xtask upstream`: takes over a release of Kubernetes or of another project, and reports newer ones.

mod changes;
mod commands;
mod facts;
mod newer;
mod pins;
mod proof;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use lab::components::{Project, default_cache_dir};
pub use newer::report as report_newer;

use crate::arguments::{Arguments, Flag};
use crate::documents::{read, write};
use crate::error::Error;
use crate::progress::Progress;

const CHECK: Flag = Flag {
    name: "--check",
    value: None,
    help: "list newer releases of all that is pinned; fail if one is not held back",
};
const OFFLINE: Flag = Flag {
    name: "--offline",
    value: None,
    help: "ask only Go's module proxy, and leave images without a pin",
};
const MIRROR: Flag = Flag {
    name: "--mirror",
    value: Some("URL"),
    help: "ask this server in place of GitHub and the registry",
};
pub const FLAGS: &[Flag] = &[CHECK, OFFLINE, MIRROR];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let mirror = arguments.text(MIRROR.name);
    match (arguments.words.as_slice(), arguments.has(CHECK.name)) {
        ([], true) if report_newer()? > 0 => return Ok(ExitCode::FAILURE),
        ([], true) => {}
        ([version], false) => {
            let facts = take_over(version)?;
            if !arguments.has(OFFLINE.name) {
                pins::add_images(&facts, mirror)?;
            }
        }
        ([project, version], false) => pins::move_to(project, version.trim_start_matches('v'), mirror)?,
        ([], false) => return Err(Error::NoValue { flag: "VERSION" }),
        (words, _) => return Err(Error::UnexpectedWord { word: words.join(" ") }),
    }
    Ok(ExitCode::SUCCESS)
}

/// Writes the folder of a minor version, after the compiled components have confirmed its data. Returns the facts.
fn take_over(version: &str) -> Result<upstream::Facts, Error> {
    let (progress, cache) = (Progress::begin(), default_cache_dir());
    let minor = minor_of(version).ok_or_else(|| Error::UnexpectedWord { word: version.to_owned() })?;
    let source = Project::Kubernetes.download(version)?;
    let compiled = Project::Kubernetes.compile(&cache, version, facts::OF_KUBERNETES, &mut &progress)?;
    let linked = facts::of_kubernetes(version, &source, &compiled)?;
    let etcd = format!("v{}", linked.etcd().trim_end_matches("-0"));
    let etcd = Project::Etcd.compile(&cache, &etcd, facts::OF_ETCD, &mut &progress)?;

    progress.tell("asking the compiled components about each flag and gate");
    let facts = facts::with_accepted_flags(&linked, &compiled, &etcd)?;
    proof::check_gates(&facts, &compiled.programs)?;

    let folder = folder_of(minor);
    std::fs::create_dir_all(&folder).map_err(|source| Error::File { path: folder.clone(), source })?;
    let open = changes::write_list(&folder, version, &source)?;
    write(&folder.join("release.txt"), facts.release)?;
    write(&folder.join("types.txt"), facts.types)?;
    write(&folder.join("fields.txt"), &facts::fields(&compiled)?)?;
    write(&folder.join("commands.tsv"), &commands::inventory(&compiled.programs.join("kubeadm"))?)?;
    write_index()?;
    println!(
        "{} has {version}; {open} changed files of kubeadm need a verdict in {}",
        folder.display(),
        changes::FILE
    );
    Ok(facts)
}

/// The minor version of a tag such as `v1.38.0-rc.0`.
fn minor_of(version: &str) -> Option<u64> {
    version.strip_prefix("v1.")?.split_once('.')?.0.parse().ok()
}

fn folder_of(minor: u64) -> PathBuf {
    Path::new(upstream::DIRECTORY).join(format!("1.{minor}"))
}

/// Writes the constants through which the crate `upstream` includes the folders.
fn write_index() -> Result<(), Error> {
    let (mut rows, mut finals) = (String::new(), Vec::new());
    for minor in 0..100 {
        let facts =
            upstream::Facts { release: read(&folder_of(minor).join("release.txt"))?.leak(), types: "" };
        if !facts.release.is_empty() {
            let (release, types) = (format!("1.{minor}/release.txt"), format!("1.{minor}/types.txt"));
            _ = writeln!(
                rows,
                "    Facts {{ release: include_str!({release:?}), types: include_str!({types:?}) }},"
            );
            finals.extend((!facts.is_candidate()).then(|| facts.version()));
        }
    }
    let (newest, previous) = (finals.pop().unwrap_or_default(), finals.pop().unwrap_or_default());
    let text = format!(
        "// Written by `cargo xtask upstream`.\n\n\
         /// One release of each minor version of Kubernetes, the oldest first.\n\
         pub const RELEASES: &[Facts] = &[\n{rows}];\n\
         /// [`NEWEST`] as a literal, for `concat!`.\n\
         #[macro_export]\nmacro_rules! newest {{ () => {{ {newest:?} }} }}\n\
         /// The version of the newest release that is no candidate.\n\
         pub const NEWEST: &str = newest!();\n\
         /// The version of the release before it.\n\
         pub const PREVIOUS: &str = {previous:?};\n"
    );
    write(&Path::new(upstream::DIRECTORY).join("releases.rs"), &text)
}
