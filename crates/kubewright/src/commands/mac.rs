//! What the program does on a Mac, which is an operator's machine and never a node.

use host::Code;

use super::Failure;

/// Whether this is the program for Macs.
pub const IS_MAC: bool = cfg!(target_os = "macos");

/// Refuses a command that this system cannot run.
pub fn check(command: &[&str]) -> Result<(), Failure> {
    if IS_MAC && !is_for_operators(command) { Err(needs_linux(&command.join(" "))) } else { Ok(()) }
}

/// The refusal of a command or flag on a Mac.
pub fn needs_linux(what: &str) -> Failure {
    Failure::invalid(Code("program.needs-linux"), format!("`{what}` runs only on Linux"), None)
}

/// Whether a command needs only files, `ssh` and an API server. A command that is not listed here needs Linux.
fn is_for_operators(command: &[&str]) -> bool {
    match command {
        // `cluster apply` runs the first two on hosts, and the last one needs a container runtime.
        ["cluster", "agent" | "patches"] | ["config", "images", "pull"] => false,
        ["capacity" | "explain" | "man" | "status" | "version"]
        | ["cluster" | "config" | "kubeconfig" | "network" | "token" | "zone", ..]
        | ["bundle", "list" | "verify"]
        | ["certs", "certificate-key"]
        | ["certs", "kubelet-serving", "approve" | "list"]
        | ["node", "drain" | "remove"] => true,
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
    fn runs_on_a_mac(line: &str) -> bool {
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let Parsed::Run(invocation) = parse(Edition::newest(CalledAs::Kubewright), &words) else {
            panic!("{line}")
        };
        assert!(check(&invocation.command).is_ok(), "Linux runs {line}");
        is_for_operators(&invocation.command)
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
            assert!(runs_on_a_mac(line), "{line}");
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
            "cluster patches",
            "config images pull",
            "endpoint proxy run",
            "dev ls",
            "conformance cluster",
        ] {
            assert!(!runs_on_a_mac(line), "{line}");
        }
    }
}
