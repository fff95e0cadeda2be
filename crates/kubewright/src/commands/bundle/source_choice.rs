//! Decides what happens without `--source` if no download server is reachable.
//!
//! Compiled programs are not the same as signed downloads, and anyone on the network path can block the servers. So
//! unreachable servers alone do not cause a compilation: the user has to agree, unless the machine has only ever
//! compiled.

use std::io::{IsTerminal as _, stdin};

use downloads::DownloadError;
use host::{Diagnostic, Explain as _};

use super::compiled::is_compiled;
use super::downloader::DOWNLOADS;
use super::unreached;
use crate::cli::names;
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure};

/// Whether to compile, to ask the user, or to fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Decision {
    /// The user has agreed in advance, or this machine has compiled the release and never downloaded one.
    Compile,
    Ask,
    Refuse,
}

/// Returns `Ok` if everything is to be compiled, and otherwise the download error.
pub(super) fn agree_to_compile(
    command: &Command<'_>,
    error: &DownloadError,
    named: &str,
) -> Result<(), Failure> {
    let cache = private_cache(command.context)?;
    let has_downloaded = command.context.host.exists(&cache.join(DOWNLOADS));
    let is_agreed =
        command.invocation.flags.bool(names::YES) || (!has_downloaded && is_compiled(&cache, named));
    match decide(is_agreed, stdin().is_terminal()) {
        Decision::Compile => {
            unreached(error, &mut command.progress());
            Ok(())
        }
        Decision::Ask if agrees(command, error) => Ok(()),
        Decision::Ask | Decision::Refuse => {
            let mut failure = Failure::of(error);
            let help = failure.diagnostic.help.take().unwrap_or_default();
            let compile =
                "to compile everything from published source instead, add --yes or --source modules";
            failure.diagnostic.help = Some(format!("{help}; {compile}"));
            Err(failure)
        }
    }
}

fn decide(is_agreed: bool, is_terminal: bool) -> Decision {
    match (is_agreed, is_terminal) {
        (true, _) => Decision::Compile,
        (false, true) => Decision::Ask,
        (false, false) => Decision::Refuse,
    }
}

fn agrees(command: &Command<'_>, error: &DownloadError) -> bool {
    let reason = Diagnostic::of(error).one_line();
    let question = format!(
        "The download servers cannot be reached ({reason}).\nEverything can be compiled from published source instead. It is then not \
         signed by the Kubernetes release team. This needs Go and root, and takes about 20 minutes the first time.\nCompile it?"
    );
    command.confirm(error.code(), &question).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_keeps_servers_from_a_machine_does_not_decide_what_it_uses() {
        assert_eq!(decide(true, false), Decision::Compile);
        assert_eq!(decide(true, true), Decision::Compile);
        assert_eq!(decide(false, true), Decision::Ask);
        assert_eq!(decide(false, false), Decision::Refuse);
    }
}
