//! Reads the commands and flags of a compiled kubeadm from its help.

use std::path::Path;
use std::process::Command;

use crate::commands::answer;
use crate::error::Error;

/// A row for each flag of each command: command, flag, letter, placeholder, default.
pub fn inventory(kubeadm: &Path) -> Result<String, Error> {
    below(kubeadm, &[])
}

fn below(kubeadm: &Path, command: &[&str]) -> Result<String, Error> {
    let help = answer(Command::new(kubeadm).args(command).arg("--help"))?;
    let name = [&["kubeadm"], command].concat().join(" ");
    let mut table =
        flags(&help).iter().map(|row| format!("{name}\t{}\n", row.join("\t"))).collect::<Vec<_>>().concat();
    for child in section(&help, "Available Commands").filter_map(|line| line.split_whitespace().next()) {
        table += &below(kubeadm, &[command, &[child]].concat())?;
    }
    Ok(table)
}

fn section<'a>(help: &'a str, title: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let rest = help.split_once(&format!("\n{title}:\n")).map_or("", |(_, rest)| rest);
    rest.lines().take_while(|line| !line.is_empty())
}

fn flags(help: &str) -> Vec<[&str; 4]> {
    let mut rows: Vec<[&str; 4]> = Vec::new();
    for line in section(help, "Flags") {
        let usage = line.trim_start().split("   ").next().unwrap_or_default();
        // Other lines go on with the description of the flag above.
        if usage.starts_with('-') {
            let (letter, long) = usage.split_once(", --").unwrap_or(("", usage.trim_start_matches('-')));
            let (flag, placeholder) = long.split_once(' ').unwrap_or((long, ""));
            rows.push([flag, letter.trim_start_matches('-'), placeholder, ""]);
        }
        let default = line.rsplit_once(" (default ").and_then(|(_, rest)| rest.strip_suffix(')'));
        if let (Some([.., last]), Some(default)) = (rows.last_mut(), default) {
            *last = default;
        }
    }
    rows.sort_unstable();
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_may_stand_on_a_later_line() {
        let help =
            "x\nFlags:\n  -o, --out string   Where.\n     More (default \"a\")\n      --all   All.\n\nGlobal";
        assert_eq!(flags(help), [["all", "", "", ""], ["out", "o", "string", "\"a\""]]);
    }
}
