//! Embeds the commit. Compresses the error explanations and sets linker options, so that the program is small and starts quickly.
#![allow(clippy::disallowed_macros, clippy::disallowed_methods, reason = "this is how cargo is told")]

use std::env::var;
use std::fs::{File, read};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::Compression;
use flate2::write::DeflateEncoder;

/// The error explanations. Uncompressed, they would be 1% of the program, and they are rarely read.
const EXPLANATIONS: &str = "src/commands/explain/codes.txt";
const REPOSITORY: &str = "../..";
/// What the program is built from. A change elsewhere, as in a document, does not make the build "dirty".
const SOURCES: [&str; 4] = ["crates", "Cargo.toml", "Cargo.lock", ".cargo"];

fn main() -> io::Result<()> {
    println!("cargo:rerun-if-changed={EXPLANATIONS}");
    let target = File::create(Path::new(&var("OUT_DIR").unwrap_or_default()).join("codes.deflate"))?;
    let mut compressed = DeflateEncoder::new(target, Compression::best());
    compressed.write_all(&read(EXPLANATIONS)?)?;
    compressed.finish()?;
    tell_linker();
    embed_commit();
    Ok(())
}

/// Sets what `version` prints, unless a release has set it, or the sources are no checkout of their own.
fn embed_commit() -> Option<()> {
    let repository = Path::new(REPOSITORY);
    println!("cargo:rerun-if-env-changed=KUBEWRIGHT_GIT_COMMIT");
    if var("KUBEWRIGHT_GIT_COMMIT").is_ok() || !repository.join(".git").exists() {
        return None;
    }
    // A commit writes to the log of HEAD. A path that does not exist would make each build run this script.
    let heads = git(&["rev-parse", "--git-path", "HEAD", "--git-path", "logs/HEAD"])?;
    for path in heads.lines().chain(SOURCES).map(|path| repository.join(path)).filter(|path| path.exists()) {
        println!("cargo:rerun-if-changed={}", path.display());
    }
    let changes = git(&[&["status", "--porcelain", "--"][..], &SOURCES].concat())?;
    let head = git(&[
        "log",
        "-1",
        "--no-show-signature",
        "--format=%H %cd",
        "--date=format-local:%Y-%m-%dT%H:%M:%SZ",
    ])?;
    let (commit, date) = head.split_once(' ')?;
    let state = if changes.is_empty() { "clean" } else { "dirty" };
    for (name, value) in [("GIT_COMMIT", commit), ("GIT_TREE_STATE", state), ("BUILD_DATE", date)] {
        println!("cargo:rustc-env=KUBEWRIGHT_{name}={value}");
    }
    Some(())
}

fn git(arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    git.current_dir(REPOSITORY).env("TZ", "UTC").arg("--no-optional-locks").args(arguments);
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn tell_linker() {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rerun-if-env-changed=RUSTC_LINKER");
    if var("PROFILE").as_deref() != Ok("release") {
        return;
    }
    let Some(linker) = Linker::find() else { return };
    let directory = var("CARGO_MANIFEST_DIR").unwrap_or_default();
    // Merge identical functions, which generic code often produces.
    linker.tell("--icf=all");
    // Merge strings of which one is the end of the other.
    linker.tell("-O2");
    for script in ["no-unwinding.ld", "rare-code.ld"] {
        println!("cargo:rerun-if-changed={script}");
        linker.tell(&format!("-T{directory}/{script}"));
    }
    if linker == Linker::LldOfCompiler {
        // At a fixed load address, as with Go programs, 23,000 relocations are not needed. They took half of the
        // startup time.
        println!("cargo:rustc-link-arg-bins=-no-pie");
    }
}

/// A linker that understands the options.
#[derive(PartialEq)]
enum Linker {
    /// LLVM's linker, called by rustc directly.
    Lld,
    /// LLVM's linker, called through a C compiler.
    LldOfCompiler,
}

impl Linker {
    fn find() -> Option<Linker> {
        let chosen = var("RUSTC_LINKER").ok().map(PathBuf::from);
        match chosen {
            Some(linker) if linker.file_stem().is_some_and(|name| name == "rust-lld") => Some(Linker::Lld),
            Some(_) => None,
            None => rustc_brings_lld().then_some(Linker::LldOfCompiler),
        }
    }

    fn tell(&self, option: &str) {
        let passed = if *self == Linker::Lld { "" } else { "-Wl," };
        println!("cargo:rustc-link-arg-bins={passed}{option}");
    }
}

/// Whether rustc links with its bundled LLD, which it does only on this target. A distribution's rustc may lack LLD.
fn rustc_brings_lld() -> bool {
    let target = var("TARGET").unwrap_or_default();
    let printed = Command::new(var("RUSTC").unwrap_or_default()).args(["--print", "sysroot"]).output();
    let sysroot = printed.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned());
    target == "x86_64-unknown-linux-gnu"
        && sysroot.is_ok_and(|sysroot| {
            Path::new(&sysroot).join("lib/rustlib").join(target).join("bin/gcc-ld/ld.lld").exists()
        })
}
