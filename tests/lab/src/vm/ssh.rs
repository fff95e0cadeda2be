//! Runs commands in a virtual machine over SSH, with one shared connection.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use dev::machine::Identity;
use dev::machine::host_command::{HostCommandError, run};

use super::runtime_directory;

/// The path of the cluster's SSH key, with which this host logs in to the machines.
fn key_path(machine: &Path) -> PathBuf {
    // The machine's directory is CLUSTER/machines/NAME.
    machine.ancestors().nth(2).unwrap_or(machine).join("ssh-key")
}

/// Makes the key of a cluster unless it has one, and returns its public half.
pub fn ensure_key(lock: &File, machine: &Path) -> Result<String, HostCommandError> {
    let path = key_path(machine);
    if !path.exists() {
        let words = ["-q", "-t", "ed25519", "-N", "", "-C", "host", "-f"].map(Into::into);
        run(lock, "ssh-keygen", words.into_iter().chain([path.clone().into_os_string()]))?;
    }
    Ok(run(lock, "ssh-keygen", ["-y".as_ref(), "-f".as_ref(), path.as_os_str()])?.trim_end().to_owned())
}

/// The `ssh` command line that runs a command in the machine.
pub fn arguments(
    identity: &Identity,
    machine: &Path,
    command: &[String],
    environment: &[(String, String)],
    timeout: Option<Duration>,
    on_terminal: bool,
) -> Vec<String> {
    let key = key_path(machine).display().to_string();
    let socket = runtime_directory(&identity.group()).join("ssh").display().to_string();
    let mut words: Vec<String> = ["ssh", "-F", "none", "-i", &key, "-S", &socket].map(str::to_owned).to_vec();
    for option in [
        "BatchMode=yes",
        "ControlMaster=auto",
        "ControlPersist=yes",
        "ConnectTimeout=30",
        // All machines have the host key of their base disk, and their addresses are reused.
        "StrictHostKeyChecking=no",
        "UserKnownHostsFile=/dev/null",
        "LogLevel=ERROR",
        // A busy emulated processor responds slowly.
        "ServerAliveInterval=20",
        "ServerAliveCountMax=15",
    ] {
        words.extend(["-o".to_owned(), option.to_owned()]);
    }
    if on_terminal {
        words.push("-t".to_owned());
    }
    words.push(format!("root@{}", identity.addresses().v4));
    words.push("--".to_owned());
    words.push(remote(command, environment, timeout));
    words
}

/// The command line for the remote shell. The shell stays while the command runs, so that the exit status
/// also shows a signal. The shell's own message about the signal is kept out of the output.
fn remote(command: &[String], environment: &[(String, String)], timeout: Option<Duration>) -> String {
    let variables = environment.iter().map(|(name, value)| quote(&format!("{name}={value}")));
    let limit = timeout.map(|limit| format!("timeout --signal=KILL {}", limit.as_secs_f64()));
    let words = command.iter().map(|word| quote(word));
    let all: Vec<String> =
        ["env".to_owned(), "-i".to_owned()].into_iter().chain(variables).chain(limit).chain(words).collect();
    format!("exec 3>&2 2>/dev/null; (exec {} 2>&3 3>&-); exit $?", all.join(" "))
}

/// Quotes a word for a shell.
pub(super) fn quote(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_and_variables_arrive_as_they_are() {
        let command = ["printf", "%s|", "two words", "it's", "$HOME", "`id`", ""].map(str::to_owned);
        let environment = [("A".to_owned(), "1; 2".to_owned())];
        let script = remote(&command, &environment, Some(Duration::from_millis(1500)));
        assert!(script.contains("env -i 'A=1; 2' timeout --signal=KILL 1.5 'printf'"), "{script}");
        let said = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!(String::from_utf8(said.stdout).unwrap(), "two words|it's|$HOME|`id`||");
    }

    #[test]
    fn the_status_tells_a_signal() {
        let script = remote(&["sh", "-c", "kill -9 $$"].map(str::to_owned), &[], None);
        let output = std::process::Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!((output.status.code(), output.stderr), (Some(137), Vec::new()));
    }
}
