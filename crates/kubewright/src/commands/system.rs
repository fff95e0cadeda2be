//! What the program does on other systems than Linux. A Mac is an operator's machine and never a node; Windows is a worker node.

use std::process::{self, ExitCode};

use host::Code;
use host::diagnostic::ExitStatus;

use super::Failure;

/// Whether this is the program for Macs.
pub const IS_MAC: bool = cfg!(target_os = "macos");
/// Whether this is the program for Windows.
pub const IS_WINDOWS: bool = cfg!(windows);

/// The exit status by which installers on Windows ask for a restart.
const RESTART_REQUIRED: i32 = 3010;

/// Refuses a command that this system cannot run.
pub fn check(command: &[&str]) -> Result<(), Failure> {
    let is_refused = IS_MAC && !is_for_operators(command) || IS_WINDOWS && !is_for_workers(command);
    if is_refused { Err(needs_linux(&command.join(" "))) } else { Ok(()) }
}

/// Ends the process if Windows must restart, because an [`ExitCode`] holds only one byte. Returns every other status.
pub fn exit(status: ExitCode) -> ExitCode {
    if IS_WINDOWS && status == ExitCode::from(ExitStatus::RestartNeeded as u8) {
        process::exit(RESTART_REQUIRED);
    }
    status
}

/// The refusal of a command or flag on a Mac or on Windows.
pub fn needs_linux(what: &str) -> Failure {
    Failure::invalid(Code("program.needs-linux"), format!("`{what}` runs only on Linux"), None)
}

/// Whether a command needs only files, `ssh` and an API server. A Mac runs only these.
fn is_for_operators(command: &[&str]) -> bool {
    match command {
        // `cluster apply` runs the first on hosts, and the second needs a container runtime.
        ["cluster", "agent"] | ["config", "images", "pull"] => false,
        ["capacity" | "explain" | "man" | "status" | "version"]
        | ["cluster" | "config" | "kubeconfig" | "network" | "token" | "zone", ..]
        | ["bundle", "list" | "verify"]
        | ["certs", "certificate-key"]
        | ["etcd", "snapshot", "get" | "list"]
        | ["certs", "kubelet-serving", "approve" | "list"]
        | ["node", "drain" | "remove"] => true,
        _ => false,
    }
}

/// Whether a worker node needs a command. Windows runs only these.
fn is_for_workers(command: &[&str]) -> bool {
    match command {
        ["join", "phase", "control-plane-prepare" | "control-plane-join" | "etcd-join", ..]
        | ["upgrade", "node", "phase", "control-plane" | "addon", ..]
        | ["config", "images", "pull"] => false,
        ["doctor" | "explain" | "status" | "undo" | "version"]
        | ["config" | "join" | "reset" | "token" | "windows", ..]
        | ["bundle", "list" | "verify"]
        | ["node", "check" | "drain" | "prepare" | "unprepare"]
        | ["upgrade", "node", ..] => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use kubeadm::CalledAs;

    use super::*;
    use crate::cli::{Edition, Parsed, parse};

    /// Parses a command line, so that a renamed command fails the test.
    fn is_in(list: fn(&[&str]) -> bool, line: &str) -> bool {
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let Parsed::Run(invocation) = parse(Edition::newest(CalledAs::Kubewright), &words) else {
            panic!("{line}")
        };
        assert!(check(&invocation.command).is_ok(), "Linux runs {line}");
        list(&invocation.command)
    }

    #[test]
    fn a_mac_operates_clusters() {
        for line in [
            "cluster apply c.yaml",
            "config images list",
            "bundle verify b",
            "bundle ls b",
            "certs kubelet-serving list",
            "node drain w1",
            "token list",
            "status",
            "version",
        ] {
            assert!(is_in(is_for_operators, line), "{line}");
        }
    }

    #[test]
    fn a_mac_is_never_a_node() {
        for line in [
            "init",
            "init phase certs ca",
            "reset",
            "node prepare",
            "bundle create",
            "cluster agent",
            "config images pull",
            "endpoint proxy run",
            "dev ls",
            "conformance cluster",
        ] {
            assert!(!is_in(is_for_operators, line), "{line}");
        }
    }

    #[test]
    fn windows_is_a_worker_node() {
        for line in [
            "node prepare",
            "node unprepare",
            "join",
            "join phase kubelet-start",
            "upgrade node",
            "upgrade node phase kubelet-config",
            "reset",
            "undo",
            "token list",
            "config print join-defaults",
            "version",
        ] {
            assert!(is_in(is_for_workers, line), "{line}");
        }
    }

    #[test]
    fn windows_is_never_a_control_plane_node() {
        for line in [
            "init",
            "join phase control-plane-prepare certs",
            "join phase etcd-join",
            "upgrade apply",
            "upgrade node phase control-plane",
            "config images pull",
            "bundle create",
            "cluster apply c.yaml",
            "endpoint proxy run",
        ] {
            assert!(!is_in(is_for_workers, line), "{line}");
        }
    }
}
