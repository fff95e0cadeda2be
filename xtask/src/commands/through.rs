//! `cargo xtask up`, `down`, `exec` and so on: forwards to the `kubewright dev` built from this tree.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{self, ExitCode};

use super::build;
use crate::arguments::ask_for_help;
use crate::command::{Command, Outcome};
use crate::error::Error;

const FIRST_RUN: &str = "compiling the program, which takes several minutes the first time. The first cluster \
    downloads Kubernetes, or compiles it in about 20 more minutes if it cannot";
const BUILT: &str = "target/debug/kubewright";

/// Replaces this process with the program, and so does not return on success. Only `up` rebuilds an existing binary, because
/// only new clusters need the current code.
pub fn run(command: &Command, line: &[String]) -> Outcome {
    let built = PathBuf::from(BUILT);
    let wants_help = ask_for_help(line);
    let program = if built.exists() && (wants_help || command.name != "up") {
        built
    } else if wants_help {
        print!("{}\nAfter `cargo build --package kubewright`, this help lists all flags.\n", command.help());
        return Ok(ExitCode::SUCCESS);
    } else {
        eprintln!("{FIRST_RUN}");
        build::unoptimized()?
    };
    let source = process::Command::new(&program).args(["dev", command.name]).args(line).exec();
    Err(Error::Build { command: program.display().to_string(), source })
}
