//! `dev cp`: copies files between this host and its development machines.

use std::path::Path;

use super::error::DevError;
use super::find_machine;
use crate::commands::Command;

/// A source or target, written as for `scp`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place<'a> {
    Here(&'a str),
    There { machine: &'a str, path: &'a str },
}

pub fn run(command: &Command<'_>) -> Result<(), DevError> {
    let [source, target] = command.invocation.positionals.as_slice() else {
        return Err(DevError::Usage("the source or the target is missing".into()));
    };
    match (parse(source), parse(target)) {
        (Place::Here(source), Place::There { machine, path }) => {
            find_machine(machine)?.send(Path::new(source), path)?;
        }
        (Place::There { machine, path }, Place::Here(target)) => {
            find_machine(machine)?.fetch(path, Path::new(target))?;
        }
        _ => {
            let message = "one of the two paths must be on a machine, such as cp1:/root, and the other one on this host";
            return Err(DevError::Usage(message.into()));
        }
    }
    Ok(())
}

fn parse(text: &str) -> Place<'_> {
    match text.split_once(':') {
        // A local file with a colon in its name can be written as `./a:b`.
        Some((machine, path)) if !machine.starts_with(['.', '/']) && !machine.is_empty() => {
            Place::There { machine, path: if path.is_empty() { "/root" } else { path } }
        }
        _ => Place::Here(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_colon_tells_that_a_place_is_in_a_machine() {
        let check = |text, expected| assert_eq!(parse(text), expected, "{text}");
        check("cp1:/etc", Place::There { machine: "cp1", path: "/etc" });
        check("old/cp1:", Place::There { machine: "old/cp1", path: "/root" });
        check("./a:b", Place::Here("./a:b"));
        check("a/b", Place::Here("a/b"));
        check(":a", Place::Here(":a"));
    }
}
