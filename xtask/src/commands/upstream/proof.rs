//! Asks the compiled components about their flags and gates. None of them starts: each run ends at `--help` or `--version`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use upstream::{Facts, Gate};

use crate::commands::expect;
use crate::error::Error;

/// These judge their gates before they print their version. The kubelet does not, so only its help is compared.
const JUDGES: [&str; 3] = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

/// Each type of flag takes one of these.
const VALUES: [&str; 11] = [
    "0",
    "",
    "1s",
    "a=1",
    "127.0.0.1",
    "10.0.0.0/24",
    "1-2",
    "http://localhost:1",
    "on",
    "write-only",
    "a:NoSchedule",
];

/// The flags that a program accepts, out of those that its source text and its help name.
pub fn accepted_flags<'a>(
    program: &Path,
    linked: impl Iterator<Item = &'a str>,
) -> Result<Vec<String>, Error> {
    let shown = flags_in(&help(program)?);
    let linked: BTreeSet<String> = linked.map(str::to_owned).collect();
    let mut accepted = Vec::new();
    for flag in linked.union(&shown) {
        if (linked.contains(flag) && shown.contains(flag)) || takes(program, flag)? {
            accepted.push(flag.clone());
        } else {
            let found = format!("{} refuses --{flag} with each value that was tried", program.display());
            expect("a component accepts each flag of its source text", !linked.contains(flag), &found)?;
        }
    }
    Ok(accepted)
}

fn takes(program: &Path, flag: &str) -> Result<bool, Error> {
    for value in VALUES {
        if run(program, &[&format!("--{flag}={value}"), "--help"])?.status.success() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The flags with which lines of a help text begin.
fn flags_in(help: &str) -> BTreeSet<String> {
    let first_flag = |line: &str| {
        let word = line
            .split_whitespace()
            .find(|word| !(word.starts_with('-') && word.len() == 3 && word.ends_with(',')))?;
        let name = word
            .strip_prefix("--")?
            .split(|letter: char| !letter.is_alphanumeric() && letter != '-')
            .next()?;
        (!name.is_empty()).then(|| name.to_owned())
    };
    help.lines().filter_map(first_flag).collect()
}

/// Checks that the components know exactly the gates of the facts, and refuse exactly the locked ones.
pub fn check_gates(facts: &Facts, programs: &Path) -> Result<(), Error> {
    let gates: Vec<Gate> = facts.gates().collect();
    let is_known = |name: &str| gates.iter().any(|gate| gate.name == name);
    for name in JUDGES.into_iter().chain(["kubelet"]) {
        let help = help(&programs.join(name))?;
        let shown = help.split_whitespace().filter_map(|word| word.strip_suffix("=true|false"));
        let shown = shown.map(|gate| gate.trim_start_matches("kube:"));
        // Switches of APIs look the same, in lower case.
        let shown: Vec<&str> = shown.filter(|gate| gate.starts_with(char::is_uppercase)).collect();
        let unknown: Vec<_> = shown.iter().filter(|gate| !is_known(gate)).collect();
        let fact = format!("the help of {name} lists gates, and only known ones");
        expect(&fact, !shown.is_empty() && unknown.is_empty(), &format!("{unknown:?}"))?;
    }
    let of_others: BTreeSet<&str> =
        upstream::RELEASES.iter().flat_map(Facts::gates).map(|gate| gate.name).collect();
    let absent = of_others.into_iter().filter(|name| !is_known(name)).map(|name| format!("{name}=false"));
    let locked = gates.iter().filter(|gate| gate.locked_since.is_some());
    let refused: Vec<String> =
        locked.map(|gate| format!("{}={}", gate.name, !gate.default)).chain(absent).collect();
    let mut unheard: BTreeSet<&str> = gates.iter().map(|gate| gate.name).collect();
    for name in JUDGES {
        let program = programs.join(name);
        let own = known_to(&program, &gates)?;
        unheard.retain(|name| own.iter().all(|gate| gate.name != *name));
        for unlocked in [true, false] {
            let value = |gate: &Gate| if gate.locked_since.is_some() { gate.default } else { unlocked };
            let said = judge(&program, &settings(&own, value))?;
            let fact = format!("{name} accepts {unlocked} for every gate that is not locked");
            let errors = String::from_utf8_lossy(&said.stderr);
            expect(&fact, said.status.success(), errors.trim_end().lines().last().unwrap_or_default())?;
        }
        for setting in &refused {
            expect(
                &format!("{name} refuses {setting}"),
                !judge(&program, setting)?.status.success(),
                "it accepts it",
            )?;
        }
    }
    expect("each gate is known to a component", unheard.is_empty(), &format!("{unheard:?}"))
}

/// The gates that a component accepts with their defaults. A few gates belong to one component only.
fn known_to(program: &Path, gates: &[Gate]) -> Result<Vec<Gate>, Error> {
    if judge(program, &settings(gates, |gate| gate.default))?.status.success() {
        return Ok(gates.to_vec());
    }
    let (first, second) = gates.split_at(gates.len() / 2);
    Ok(if first.is_empty() {
        Vec::new()
    } else {
        [known_to(program, first)?, known_to(program, second)?].concat()
    })
}

fn settings(gates: &[Gate], value: impl Fn(&Gate) -> bool) -> String {
    gates.iter().map(|gate| format!("{}={}", gate.name, value(gate))).collect::<Vec<_>>().join(",")
}

fn judge(program: &Path, settings: &str) -> Result<Output, Error> {
    run(program, &[&format!("--feature-gates={settings}"), "--version"])
}

fn help(program: &Path) -> Result<String, Error> {
    let said = run(program, &["--help"])?;
    Ok(String::from_utf8_lossy(&[said.stdout, said.stderr].concat()).into_owned())
}

fn run(program: &Path, arguments: &[&str]) -> Result<Output, Error> {
    let output = Command::new(program).args(arguments).stdin(Stdio::null()).output();
    output.map_err(|source| Error::File { path: program.to_owned(), source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_flags_that_begin_a_line_count() {
        let help = "  -v, --v Level   see --other\n      --version version[=true]\n  --name 'default'\n  -- x\n  --a=b";
        assert_eq!(Vec::from_iter(flags_in(help)), ["a", "name", "v", "version"]);
    }
}
