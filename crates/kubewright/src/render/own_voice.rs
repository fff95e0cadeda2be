//! Formats warnings and errors for the name `kubewright`.
//!
//! Messages are created in kubeadm's wording. This module puts severity and place where Kubewright's other messages have
//! them, and replaces `kubeadm` with `kubewright` in the commands that a message mentions.

use std::time::Duration;

use cluster::api::schema::GoDuration;
use host::Diagnostic;
use host::diagnostic::ExitStatus;
use kubeadm::context::event::Warning;
use kubeadm::context::finding::{Finding, Severity};

/// Commands that both names have.
const COMMANDS: [&str; 12] = [
    "init",
    "join",
    "reset",
    "token",
    "certs",
    "config print",
    "config images",
    "config migrate",
    "config validate",
    "kubeconfig user",
    "node",
    "upgrade",
];

/// Formats a warning, including its newline.
pub fn warning(warning: &Warning) -> String {
    format!("warning: {}\n", commands(warning.message.trim_end()))
}

/// Formats the description of a wait, with the time that is left.
pub fn waiting(description: &str, left: Duration) -> String {
    let left = GoDuration::from(Duration::from_secs(left.as_secs()));
    format!("{} (timeout in {left})\n", commands(description))
}

/// Formats the finding of a preflight check.
pub fn finding(finding: &Finding) -> String {
    let severity = match finding.severity {
        Severity::Warning => "warning",
        Severity::Error => "error",
    };
    let place = format!("preflight / {}", finding.check);
    let causes = finding.cause.as_slice();
    let code = finding.code.0;
    let explained = (finding.severity == Severity::Error).then(|| explain(code));
    let help = finding.remedy.as_deref().or(explained.as_deref());
    block(severity, code, &finding.message, Some(&place), causes, &[], help)
}

/// Formats an error, with the observations in `evidence`.
pub fn error(diagnostic: &Diagnostic, evidence: &[String]) -> String {
    if !diagnostic.faults.is_empty() {
        return faults(diagnostic);
    }
    let place = diagnostic.place.as_deref().or(diagnostic.phase);
    let code = diagnostic.code.0;
    let help = diagnostic.help.clone().unwrap_or_else(|| explain(code));
    block("error", code, &diagnostic.message, place, &diagnostic.causes, evidence, Some(&help))
}

/// The default help of an error: the command that explains its code.
fn explain(code: &str) -> String {
    format!("kubewright explain {code}")
}

/// Lists the faults, each on a line with a position that editors can jump to.
fn faults(diagnostic: &Diagnostic) -> String {
    let count = match diagnostic.faults.len() {
        1 => "1 error".to_owned(),
        several => format!("{several} errors"),
    };
    // Several hosts may also fail in the middle of a run.
    let outcome =
        if diagnostic.exit_status == ExitStatus::General as u8 { "" } else { ", nothing was changed" };
    let mut text = format!("error[{}]: {count}{outcome}\n", diagnostic.code.0);
    for fault in &diagnostic.faults {
        let place = fault.place.as_ref().map(|place| format!("{place}: ")).unwrap_or_default();
        let message = commands(&fault.message.trim_end().replace('\n', "\n    "));
        text.push_str(&format!("  {place}{message}\n"));
        if let Some(suggestion) = &fault.suggestion {
            text.push_str(&format!("    did you mean {suggestion}?\n"));
        }
    }
    // The help repeats the suggestions, so it is printed only if there are none.
    if let Some(help) = &diagnostic.help
        && diagnostic.faults.iter().all(|fault| fault.suggestion.is_none())
    {
        text.push_str(&format!("  help:  {}\n", commands(&indent(help))));
    }
    text
}

fn block(
    severity: &str,
    code: &str,
    message: &str,
    place: Option<&str>,
    causes: &[String],
    evidence: &[String],
    help: Option<&str>,
) -> String {
    let mut text = format!("{severity}[{code}]: {}\n", commands(message.trim()));
    if let Some(place) = place {
        text.push_str(&format!("  in:    {place}\n"));
    }
    for cause in causes {
        text.push_str(&format!("  cause: {}\n", indent(cause)));
    }
    for seen in evidence {
        text.push_str(&format!("  seen:  {}\n", indent(seen)));
    }
    if let Some(help) = help {
        text.push_str(&format!("  help:  {}\n", commands(&indent(help))));
    }
    text
}

fn commands(text: &str) -> String {
    COMMANDS.iter().fold(text.to_owned(), |text, command| {
        text.replace(&format!("kubeadm {command}"), &format!("kubewright {command}"))
    })
}

/// Indents continuation lines so that they align with the first line's text.
pub fn indent(text: &str) -> String {
    text.trim_end().replace('\n', "\n         ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::Code;
    use host::diagnostic::Fault;

    #[test]
    fn a_wait_says_for_whom_and_why_and_how_long() {
        let line =
            waiting("waiting for 192.168.50.1:6443: connection refused", Duration::from_millis(297_400));
        assert_eq!(line, "waiting for 192.168.50.1:6443: connection refused (timeout in 4m57s)\n");
    }

    #[test]
    fn commands_are_those_of_the_name_the_program_was_called_by() {
        let check = |text: &str, expected: &str| assert_eq!(commands(text), expected);
        check("make one: kubeadm token create", "make one: kubewright token create");
        check("no kubeadm config, kubeadm itself", "no kubeadm config, kubeadm itself");
    }

    #[test]
    fn several_faults_stand_on_lines_of_their_own() {
        let fault = |line: u8, message: &str, suggestion: Option<&str>| Fault {
            place: Some(format!("a.yaml:{line}:1")),
            message: message.into(),
            suggestion: suggestion.map(str::to_owned),
        };
        let diagnostic = Diagnostic {
            code: Code("a.b"),
            message: "[x, y]".into(),
            phase: None,
            place: None,
            causes: Vec::new(),
            faults: vec![fault(1, "x", None), fault(2, "y", Some("z"))],
            help: None,
            exit_status: 3,
        };
        let expected = "error[a.b]: 2 errors, nothing was changed\n  a.yaml:1:1: x\n  a.yaml:2:1: y\n    did \
                        you mean z?\n";
        assert_eq!(error(&diagnostic, &[]), expected);
        assert!(
            error(&Diagnostic { exit_status: 1, ..diagnostic }, &[]).starts_with("error[a.b]: 2 errors\n")
        );
    }

    #[test]
    fn the_phase_of_an_error_is_its_place() {
        let diagnostic = Diagnostic {
            code: Code("a.b"),
            message: "no".into(),
            phase: Some("certs/ca"),
            place: None,
            causes: vec!["why".into()],
            faults: Vec::new(),
            help: None,
            exit_status: 1,
        };
        let expected = "error[a.b]: no\n  in:    certs/ca\n  cause: why\n  help:  kubewright explain a.b\n";
        assert_eq!(error(&diagnostic, &[]), expected);
    }
}
