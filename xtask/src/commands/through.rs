//! `cargo xtask up`, `down`, `exec` and so on: forwards to the `kubewright dev` built from this tree.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{self, ExitCode};

use dev::machine::Machine;
use lab::machine::TestMachine as _;

use super::{build, open_lab};
use crate::arguments::ask_for_help;
use crate::command::{Command, Outcome};
use crate::error::Error;

const FIRST_RUN: &str = "compiling the program, which takes several minutes the first time. The first cluster \
    downloads Kubernetes, or compiles it in about 20 more minutes if it cannot";
const BUILT: &str = "target/debug/kubewright";

/// Replaces this process with the program, and so does not return on success. Only `up` rebuilds an existing binary, because
/// only new clusters need the current code.
pub fn run(command: &Command, line: &[String]) -> Outcome {
    if command.name == "exec"
        && let [name, words @ ..] = line
        && let Some(machine) = virtual_machine(name)
    {
        return exec(&machine, words);
    }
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

/// The virtual machine that `CLUSTER/MACHINE` names. `kubewright dev` knows no such machines, and reports all errors about others.
fn virtual_machine(name: &str) -> Option<Machine> {
    let (cluster, machine) = name.split_once('/')?;
    let machine = open_lab().ok()?.machine(&cluster.parse().ok()?, &machine.parse().ok()?).ok()?;
    machine.is_virtual().then_some(machine)
}

/// Runs the command after `--` in a machine, or a shell.
fn exec(machine: &Machine, words: &[String]) -> Outcome {
    let words: Vec<&str> = words.iter().map(String::as_str).skip_while(|word| *word == "--").collect();
    let command = machine.command(if words.is_empty() { &["bash"] } else { &words });
    let status = command.env("KUBECONFIG", "/etc/kubernetes/admin.conf").interactive()?;
    Ok(u8::try_from(status).map_or(ExitCode::FAILURE, ExitCode::from))
}
