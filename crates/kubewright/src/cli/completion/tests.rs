//! Tests the completion scripts.

#![allow(clippy::disallowed_methods, reason = "shells are what these tests are about")]

use std::ffi::OsString;
use std::process::Command;

use super::{Shell, render_script};
use crate::cli::Edition;
use crate::cli::{CalledAs, Parsed, parse, program};

/// A shell function that replaces the program and prints what `__completeNoDesc` answers for `words`.
fn stand_in(called_as: CalledAs, words: &[&str]) -> String {
    let arguments: Vec<OsString> =
        ["__completeNoDesc"].iter().chain(words).map(|word| OsString::from(*word)).collect();
    let Parsed::Print(printout) = parse(Edition::newest(called_as), &arguments) else {
        panic!("no answer for {words:?}")
    };
    let quoted = |word: &str| format!("'{}'", word.replace('\'', r"'\''"));
    let expected: Vec<String> = words.iter().map(|word| quoted(word)).collect();
    format!(
        r#"{program}() {{
    [[ $1 == __completeNoDesc ]] || return 1
    shift
    local expected=({expected})
    [[ "$#:$*" == "${{#expected[@]}}:${{expected[*]}}" ]] || {{ echo "asked for: $*" >&3; return 1; }}
    printf %s {answer}
}}"#,
        program = program(called_as),
        expected = expected.join(" "),
        answer = quoted(&printout.stdout),
    )
}

/// Runs the bash completion on `line`, which bash has split into `taken_apart`. Checks the words that the program receives
/// and the candidates that bash offers.
fn check_bash(taken_apart: &[&str], line: &str, asked: &[&str], offered: &[&str]) {
    let called_as = CalledAs::Kubewright;
    let words: Vec<String> = taken_apart.iter().map(|word| format!("'{word}'")).collect();
    let session = format!(
        r#"exec 3>&2
{stand_in}
source /dev/stdin <<'SCRIPT'
{script}
SCRIPT
COMP_WORDS=({words}) COMP_CWORD={last} COMP_LINE='{line}' COMP_POINT={point}
__start_kubewright
((${{#COMPREPLY[@]}})) && printf '%s\n' "${{COMPREPLY[@]}}"
complete -p kubewright
"#,
        stand_in = stand_in(called_as, asked),
        script = render_script(called_as, Shell::Bash),
        words = words.join(" "),
        last = taken_apart.len() - 1,
        point = line.len(),
    );
    let output = Command::new("bash").args(["--norc", "-c", &session]).output().expect("bash runs");
    let registered = "complete -o default -F __start_kubewright kubewright";
    let expected: Vec<&str> = offered.iter().copied().chain([registered]).collect();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{line}");
    assert_eq!(String::from_utf8_lossy(&output.stdout).lines().collect::<Vec<_>>(), expected, "{line}");
}

#[test]
fn bash_offers_commands_and_flags() {
    check_bash(&["kubewright", "in"], "kubewright in", &["in"], &["init"]);
    check_bash(
        &["kubewright", "init", "phase", "certs", "etcd-"],
        "kubewright  init phase certs etcd-",
        &["init", "phase", "certs", "etcd-"],
        &["etcd-ca", "etcd-healthcheck-client", "etcd-peer", "etcd-server"],
    );
    check_bash(
        &["kubewright", "init", "--apiserver-b"],
        "kubewright init --apiserver-b",
        &["init", "--apiserver-b"],
        &["--apiserver-bind-port"],
    );
    check_bash(
        &["kubewright", "version", "-o", ""],
        "kubewright version -o ",
        &["version", "-o", ""],
        &["yaml", "json", "short"],
    );
    check_bash(
        &["kubewright", "init", "--config", "x"],
        "kubewright init --config x",
        &["init", "--config", "x"],
        &[],
    );
}

#[test]
fn bash_puts_words_together_that_it_took_apart() {
    check_bash(
        &["kubewright", "version", "--output", "=", "j"],
        "kubewright version --output=j",
        &["version", "--output=j"],
        &["json"],
    );
    check_bash(
        &["kubewright", "version", "--output", "="],
        "kubewright version --output=",
        &["version", "--output="],
        &["yaml", "json", "short"],
    );
    check_bash(
        &["kubewright", "join", "1.2.3.4", ":", "6443", "--tok"],
        "kubewright join 1.2.3.4:6443 --tok",
        &["join", "1.2.3.4:6443", "--tok"],
        &["--token"],
    );
    // The cursor is within the last word.
    check_bash(&["kubewright", "init"], "kubewright in", &["in"], &["init"]);
}

#[test]
fn bash_runs_nothing_that_is_typed() {
    check_bash(
        &["kubewright", "init", "$(touch /proc/nowhere)", ""],
        "kubewright init $(touch /proc/nowhere) ",
        &["init", "$(touch /proc/nowhere)", ""],
        &[],
    );
}

/// Only the bash script is run in these tests; the others are only inspected. Debian has no package of PowerShell.
#[test]
fn scripts_name_the_program_and_nothing_else() {
    for called_as in [CalledAs::Kubeadm, CalledAs::Kubewright] {
        for shell in [Shell::Bash, Shell::Zsh, Shell::Fish, Shell::Pwsh] {
            let script = render_script(called_as, shell);
            assert!(script.contains(program(called_as)) && !script.contains("PROGRAM"), "{script}");
        }
    }
    assert!(!render_script(CalledAs::Kubewright, Shell::Bash).contains("kubeadm"));
}
