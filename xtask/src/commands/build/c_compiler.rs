//! The C compiler for releases: one pinned version of zig for all targets but Windows, so that builds are reproducible.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use dev::components::files;
use lab::components::default_cache_dir;

use super::sources;
use super::target::{Target, WINDOWS};
use crate::error::Error;

/// What pip installs, with digests.
const REQUIREMENTS: &str = include_str!("zig.txt");
const PIP: [&str; 8] =
    ["-m", "pip", "install", "--quiet", "--no-deps", "--require-hashes", "--disable-pip-version-check", "-r"];
/// The C compiler for Windows.
const MINGW: &str = "x86_64-w64-mingw32-gcc";

/// The variables that tell cargo, and the build scripts of crates, how to compile and link C for a target.
pub fn variables(target: &Target) -> Result<Vec<(String, String)>, Error> {
    if target.triple == WINDOWS.triple {
        return variables_of_mingw();
    }
    let zig = ensure()?;
    // zig does not know rustc's target names, nor some of gcc's options and libraries. Without `-Os`, its code is a third
    // larger than gcc's and finds primes no faster.
    let compiler = format!(
        "for word; do shift; case $word in --target=*|--param=*|-m64|-march=*) ;; -lgcc_s) set -- \"$@\" -lunwind ;;\n\
         *) set -- \"$@\" \"$word\" ;; esac; done\n\
         exec '{}' cc -target {} '-ffile-prefix-map={}=' -fno-sanitize=all \"$@\" -Os\n",
        zig.display(),
        target.zig,
        sources().display()
    );
    let archiver = format!("exec '{}' ar \"$@\"\n", zig.display());
    let compiler = write_script(&zig.with_file_name(format!("cc-{}", target.zig)), &compiler)?;
    let triple = target.triple.replace('-', "_");
    let mut variables = vec![
        (format!("AR_{triple}"), write_script(&zig.with_file_name("ar"), &archiver)?),
        (format!("CC_{triple}"), compiler.clone()),
    ];
    // rustc links static programs by itself; see `.cargo/config.toml`.
    if !target.is_static() {
        variables.push((format!("CARGO_TARGET_{}_LINKER", triple.to_uppercase()), compiler));
    }
    Ok(variables)
}

/// cargo and the build scripts find MinGW by themselves. aws-lc brings its assembler code compiled, so NASM is not needed.
fn variables_of_mingw() -> Result<Vec<(String, String)>, Error> {
    let command = format!("{MINGW} (Debian's package gcc-mingw-w64-x86-64)");
    Command::new(MINGW).arg("--version").output().map_err(|source| Error::Build { command, source })?;
    Ok(vec![
        ("AWS_LC_SYS_PREBUILT_NASM".into(), "1".into()),
        (
            format!("CFLAGS_{}", WINDOWS.triple.replace('-', "_")),
            format!("-ffile-prefix-map={}=", sources().display()),
        ),
    ])
}

/// Returns the compiler's path, and downloads it on first use.
fn ensure() -> Result<PathBuf, Error> {
    let version =
        REQUIREMENTS.lines().find_map(|line| line.split_whitespace().next()?.strip_prefix("ziglang=="));
    let directory = default_cache_dir().join("tools").join(format!("zig-{}", version.unwrap_or_default()));
    let zig = directory.join("ziglang/zig");
    if zig.exists() {
        return Ok(zig);
    }
    eprintln!("the C compiler zig is missing; pip fetches it (100 MB)");
    let partial = directory.with_extension("partial");
    // pip would keep the files of a killed run, even incomplete ones.
    files::remove_directory(&partial)?;
    let requirements = partial.join("zig.txt");
    files::write(&requirements, REQUIREMENTS)?;
    let mut pip = Command::new("python3");
    pip.args(PIP).arg(&requirements).arg("--target").arg(&partial);
    let command = || format!("python3 {} {}", PIP.join(" "), requirements.display());
    let status = pip.status().map_err(|source| Error::Build { command: command(), source })?;
    if !status.success() {
        return Err(Error::BuildFailed { command: command() });
    }
    files::rename(&partial, &directory)?;
    Ok(zig)
}

fn write_script(path: &Path, commands: &str) -> Result<String, Error> {
    let failed = |source| Error::File { path: path.to_owned(), source };
    let text = format!("#!/bin/sh\n{commands}");
    // Do not rewrite an unchanged script: a concurrent build may be reading it.
    if fs::read_to_string(path).is_ok_and(|found| found == text) {
        return Ok(path.display().to_string());
    }
    fs::write(path, text).map_err(failed)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).map_err(failed)?;
    Ok(path.display().to_string())
}
