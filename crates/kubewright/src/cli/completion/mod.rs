//! Shell completion: scripts that ask the program, and the program's answers.
//!
//! Corresponds to upstream's `app/cmd/completion.go` and to cobra's `completions.go`.
//!
//! DIFFERS: kubeadm's scripts contain the whole command tree as shell code. Ours ask the program, as cobra's newer scripts
//! do, so they need no completion package and cannot become outdated. As in kubeadm, the bash function is called
//! `__start_<program>`, because users bind their own aliases to it.

mod answers;

pub use answers::answer;

use super::problem::Problem;
use super::{CalledAs, Difference, program};

/// A shell for which there is a completion script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shell {
    /// GNU bash from 3.2 on.
    Bash,
    /// The Z shell from 5.0 on.
    Zsh,
    /// fish from 3.0 on.
    Fish,
    /// PowerShell from 7.3 on, which runs on Linux as well.
    Pwsh,
}

/// The shells that are supported under a name of the program.
pub fn shells(called_as: CalledAs) -> &'static [&'static str] {
    if called_as.does(Difference::CompletesInMoreShells) {
        &["bash", "zsh", "fish", "powershell"]
    } else {
        &["bash", "zsh"]
    }
}

impl Shell {
    /// Reads the arguments of the command `completion`.
    pub fn parse(called_as: CalledAs, arguments: &[String]) -> Result<Self, Problem> {
        match arguments {
            [] => Err(Problem::NoShell),
            [name] => match (name.as_str(), called_as.does(Difference::CompletesInMoreShells)) {
                ("bash", _) => Ok(Shell::Bash),
                ("zsh", _) => Ok(Shell::Zsh),
                ("fish", true) => Ok(Shell::Fish),
                ("powershell" | "pwsh", true) => Ok(Shell::Pwsh),
                _ => Err(Problem::UnsupportedShell { name: name.clone(), supported: shells(called_as) }),
            },
            _ => Err(Problem::MoreThanShell),
        }
    }
}

/// The script that makes a shell complete the program's command lines.
pub fn render_script(called_as: CalledAs, shell: Shell) -> String {
    let script = match shell {
        Shell::Bash => include_str!("bash.sh"),
        Shell::Zsh => include_str!("zsh.zsh"),
        Shell::Fish => include_str!("fish.fish"),
        Shell::Pwsh => include_str!("powershell.ps1"),
    };
    script.replace("PROGRAM", program(called_as))
}

#[cfg(test)]
mod tests;
