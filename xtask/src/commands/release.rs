//! `cargo xtask release`: builds all files of a release from a clean tag, with a signature that can be verified offline.

use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};

use dev::components::Debian;
use lab::components::{default_cache_dir, ensure_debian_for};

use super::packages::{self, Changes, DIGESTS, Tree, VERSION, answer};
use super::test::expect;
use crate::arguments::{Arguments, Flag};
use crate::documents::{in_tree, read, write};
use crate::error::Error;
use crate::progress::Progress;

const KEY: Flag = Flag {
    name: "--key",
    value: Some("ID"),
    help: "the OpenPGP key that signs; its public part is release-key.asc",
};
pub const FLAGS: &[Flag] = &[KEY];

/// The public key of releases, in this tree.
const PUBLIC_KEY: &str = "release-key.asc";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let key = arguments.text(KEY.name).ok_or(Error::NoValue { flag: KEY.name })?;
    let changes = Changes::parse(&read(&in_tree("CHANGELOG.md"))?);
    let notes = changes.of(VERSION).unwrap_or_default();
    expect(
        &format!("CHANGELOG.md tells what is new in {VERSION}"),
        !notes.is_empty(),
        "it has no such section",
    )?;
    let changes = answer(Command::new("git").args(["status", "--porcelain"]))?;
    expect("everything is committed", changes.is_empty(), &changes)?;
    let tags = answer(Command::new("git").args(["tag", "--points-at", "HEAD"]))?;
    let tag = format!("v{VERSION}");
    expect(
        &format!("this commit has the tag {tag}"),
        tags.lines().any(|line| line == tag),
        &format!("{tags:?}"),
    )?;
    let public_key = in_tree(PUBLIC_KEY);
    let how = format!("there is no {PUBLIC_KEY}; write it with: gpg --armor --export {key} > {PUBLIC_KEY}");
    expect("everybody can have the public key", public_key.exists(), &how)?;

    if super::upstream::report_newer()? > 0 {
        eprintln!(
            "not all that is pinned is known to be the newest; \"cargo xtask upstream\" takes over a release"
        );
    }

    let progress = Progress::begin();
    let files = packages::make(&packages::released_targets(), &machine_trees(&progress)?, &progress)?;
    let Some(digests) = files.iter().find(|file| file.ends_with(DIGESTS)) else {
        return Ok(ExitCode::FAILURE);
    };
    let signature = digests.with_extension("asc");
    progress.tell("signing the digests");
    let mut sign = Command::new("gpg");
    sign.args(["--yes", "--armor", "--local-user", key, "--output"]).arg(&signature);
    answer(sign.arg("--detach-sign").arg(digests))?;
    verify(&public_key, &signature, digests)?;
    let text = digests.with_file_name("release-notes.md");
    write(&text, &format!("{notes}\n"))?;
    for file in files.iter().chain([&signature]) {
        println!("{}", file.display());
    }
    progress.tell(&format!("publish these files as {tag}, with the text of {}", text.display()));
    Ok(ExitCode::SUCCESS)
}

/// Builds the trees for `dev up` on hosts without apt. They have Debian's current packages, so they are not reproducible.
fn machine_trees(mut progress: &Progress) -> Result<Vec<Tree>, Error> {
    let mut trees = Vec::new();
    for name in ["amd64", "arm64"] {
        trees.push((name, ensure_debian_for(&default_cache_dir(), Debian::USUAL, name, &mut progress)?));
    }
    Ok(trees)
}

/// Verifies the signature as users do, with only the public key.
fn verify(public_key: &Path, signature: &Path, signed: &Path) -> Result<(), Error> {
    let keyring = signature.with_file_name("keyring.gpg");
    let mut import = Command::new("gpg");
    answer(import.args(["--yes", "--dearmor", "--output"]).arg(&keyring).arg(public_key))?;
    let verified = answer(Command::new("gpgv").arg("--keyring").arg(&keyring).arg(signature).arg(signed));
    fs::remove_file(&keyring).map_err(|source| Error::File { path: keyring, source })?;
    verified.map(drop)
}
