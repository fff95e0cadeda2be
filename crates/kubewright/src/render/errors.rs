//! Prints errors. Called `kubeadm`, the program begins with kubeadm's lines; otherwise it uses its own format.

use std::process::ExitCode;

use host::os_text::os_text;
use host::{Code, Diagnostic};
use kubeadm::{CalledAs, Difference};

use super::own_voice::{self, indent};
use super::{lost, print, print_error};
use crate::cli::UsageError;
use crate::commands::Failure;

/// Prints a failure and returns the exit status. Under the name `kubeadm` the status is 1, unless the failure has no message.
pub fn failure(called_as: CalledAs, failure: &Failure, verbosity: i32) -> ExitCode {
    if failure.diagnostic.message.is_empty() {
        return ExitCode::from(failure.diagnostic.exit_status);
    }
    if !called_as.does(Difference::UsesOwnWords) {
        print_error(&failure.reference_prelude);
        print_error(&kubeadm(&failure.diagnostic, &failure.reference_text, &failure.evidence, verbosity));
    } else if failure.findings.is_empty() {
        print_error(&own_voice::error(&failure.diagnostic, &failure.evidence));
    } else {
        for finding in &failure.findings {
            print_error(&own_voice::finding(finding));
        }
        let failed = match failure.findings.len() {
            1 => "1 preflight check".to_owned(),
            several => format!("{several} preflight checks"),
        };
        print_error(&format!("{failed} failed. Nothing was changed.\n"));
    }
    exit_status(called_as, &failure.diagnostic)
}

fn exit_status(called_as: CalledAs, diagnostic: &Diagnostic) -> ExitCode {
    ExitCode::from(if called_as.does(Difference::HasExitStatuses) { diagnostic.exit_status } else { 1 })
}

/// Returns success, unless writing to standard output failed. Under the name `kubeadm`, a failed write counts only if
/// kubeadm checks that write too (`is_looked_after`).
pub fn delivered(called_as: CalledAs, is_looked_after: bool) -> ExitCode {
    let Some(error) = lost().filter(|_| is_looked_after || called_as.does(Difference::NoticesLostOutput))
    else {
        return ExitCode::SUCCESS;
    };
    let message = format!("write /dev/stdout: {}", os_text(error));
    let help = "the command itself was completed; free space or choose another place for the output, and run the command again to see it";
    failure(called_as, &Failure::plain(Code("program.output"), message, Some(help.to_owned())), 0)
}

/// Prints a usage error and returns the exit status.
pub fn usage(called_as: CalledAs, error: &UsageError) -> ExitCode {
    for notice in &error.notices {
        print_error(&format!("{notice}\n"));
    }
    if let Some(help) = &error.help {
        print(help);
    }
    let diagnostic = Diagnostic::of(error);
    let status = exit_status(called_as, &diagnostic);
    if called_as.does(Difference::UsesOwnWords) {
        print_error(&own_voice::error(&diagnostic, &[]));
    } else {
        // A usage error explains itself, so no help or place is added to kubeadm's text.
        let bare = Diagnostic { help: None, place: None, ..diagnostic };
        print_error(&kubeadm(&bare, &error.reference_text(), &[], error.verbosity));
    }
    status
}

fn kubeadm(diagnostic: &Diagnostic, reference_text: &str, evidence: &[String], verbosity: i32) -> String {
    let mut text = format!("error: {reference_text}\n");
    if verbosity < 5 {
        text.push_str("To see the stack trace of this error execute with --v=5 or higher\n");
    }
    if let Some(place) = &diagnostic.place {
        text.push_str(&format!("  in:    {place}\n"));
    }
    for seen in evidence {
        text.push_str(&format!("  seen:  {}\n", indent(seen)));
    }
    if let Some(help) = &diagnostic.help {
        text.push_str(&format!("  help:  {}\n", indent(help)));
    }
    text
}
