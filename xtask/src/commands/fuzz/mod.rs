//! `cargo xtask campaign fuzz`: searches for inputs that make a parser fail.
//!
//! The parsers under test and their invariants are in `tests/hostile`.

mod build;
mod hunt;
mod outcome;

use std::process::ExitCode;

use build::build;
use hunt::Hunt;

use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[
    Flag { name: "--seconds", value: Some("N"), help: "how long to look in each target (default: 600)" },
    Flag { name: "--keep", value: None, help: "add to fuzz/corpus what was found to lead somewhere new" },
];

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    dev::components::ensure_host_packages(&mut &progress)?;
    let seconds = arguments.count("--seconds", 600)?;
    progress.tell("building");
    let mut table = outcome::HEADER.to_owned();
    let mut clean = true;
    for (name, program) in build(&arguments.words)? {
        progress.tell(&format!("{name}: {seconds} s"));
        let hunt = Hunt::prepare(&name, &program)?;
        let outcome = hunt.run(seconds)?;
        if !outcome.clean {
            println!("{}", hunt.explain()?);
        }
        if arguments.has("--keep") {
            hunt.keep()?;
        }
        clean &= outcome.clean;
        table.push_str(&outcome.render(&name));
    }
    print!("\n{table}");
    Ok(if clean { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

#[cfg(test)]
mod tests {
    use crate::commands::campaigns::offers;
    use crate::documents::in_tree;

    #[test]
    fn the_usage_lists_every_target() {
        let files = std::fs::read_dir(in_tree("fuzz/targets")).unwrap();
        let name = |file: std::fs::DirEntry| file.path().file_stem().unwrap().to_str().unwrap().to_owned();
        let mut targets: Vec<String> = files.map(|file| name(file.unwrap())).collect();
        targets.sort_unstable();
        assert!(offers("fuzz", &targets.iter().map(String::as_str).collect::<Vec<_>>()));
    }
}
