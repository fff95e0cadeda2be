//! The error type of this crate.

use std::io;
use std::path::PathBuf;

use cluster::api::schema::GoDuration;
use host::diagnostic::{ExitStatus, Fault};
use host::{Code, Explain, HostError};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::config_file::ConfigFileError;
use thiserror::Error;

/// What follows a field of the cluster file, in backticks, in the advice of a host.
pub(crate) const IN_FILE: &str = " in the cluster file";

/// The programs whose command lines messages quote. Flags after one of these names belong to that command.
const PROGRAMS: [&str; 18] = [
    "ansible-inventory",
    "containerd.exe",
    "crictl",
    "ctr",
    "curl",
    "etcdctl",
    "etcdutl",
    "firewall-cmd",
    "helm",
    "ipvsadm",
    "journalctl",
    "kubeadm",
    "kubectl",
    "kubewright",
    "rpm",
    "semanage",
    "sudo",
    "systemctl",
];

/// Why a cluster could not be brought in line with its cluster file.
#[derive(Debug, Error)]
pub enum FleetError {
    /// The cluster file is invalid.
    #[error("{path} does not describe a cluster")]
    File {
        /// The path of the cluster file.
        path: PathBuf,
        /// All faults that were found in the file.
        faults: Vec<Fault>,
    },
    /// Secret files of the field `backup` are needed, and this machine lacks them. Nothing was changed.
    #[error("files that the field backup names do not exist")]
    MissingBackupFiles {
        /// The files, each with what needs it.
        faults: Vec<Fault>,
        /// Where to get them.
        help: String,
    },
    /// A local file cannot be read.
    #[error("cannot read {path}")]
    Read {
        /// The path on this machine.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// The cluster file cannot be read for editing.
    #[error(transparent)]
    Host(HostError),
    /// The cluster file cannot be written.
    #[error(transparent)]
    Write(ConfigFileError),
    /// A bundle on this machine is missing or damaged.
    #[error(transparent)]
    Bundle(PrepareError),
    /// The cluster file is valid, but the command cannot work with it. Nothing was changed.
    #[error("{reason}")]
    Usage {
        /// What is in the way.
        reason: String,
        /// What to change.
        help: String,
    },
    /// `ssh` cannot be run on this machine.
    #[error("cannot run ssh")]
    NoClient(#[source] io::Error),
    /// Some hosts are unreachable or unusable, or several have failed at once.
    #[error("some hosts cannot be used")]
    Unreachable {
        /// The hosts, each with its reason.
        faults: Vec<Fault>,
        /// The help of all errors that have one.
        help: Option<String>,
    },
    /// A host accepts the login, and lacks the space for this program.
    #[error("some hosts cannot be used")]
    NoRoom {
        /// The name of the host in the cluster file.
        host: String,
        /// How much space there is, and how much is needed.
        reason: String,
    },
    /// A command on a host has failed.
    #[error("{command} failed on {host}: {reason}")]
    Command {
        /// The name of the host in the cluster file.
        host: String,
        /// The command, without secrets.
        command: String,
        /// The error message of the command.
        reason: String,
        /// The help that the command gave.
        help: Option<String>,
    },
    /// The connection to a host has ended, and could not be opened again. This says nothing about its node.
    #[error("the connection to {host} is lost: {reason}")]
    ConnectionLost {
        /// The name of the host in the cluster file.
        host: String,
        /// What `ssh` has printed.
        reason: String,
    },
    /// The user has pressed Ctrl-C, and the run has ended at a safe point.
    #[error("the run was interrupted")]
    Interrupted,
    /// A node cannot be drained.
    #[error("{host} cannot be drained: {reason}")]
    Undrained {
        /// The name of the host in the cluster file.
        host: String,
        /// The remaining Pods, and what blocks their eviction.
        reason: String,
        /// The help that the drain command gave.
        help: Option<String>,
    },
    /// A machine that would be deleted has a claimed local volume. Nothing was changed.
    #[error(
        "deleting these machines may destroy the data of local PersistentVolumes, so the run does not begin"
    )]
    VolumesLost {
        /// The volumes, each with its node.
        faults: Vec<Fault>,
        /// What to put into the cluster file, or to do.
        help: String,
    },
    /// A drain of the plan is certain to fail. Nothing was changed.
    #[error("some nodes cannot be drained, so the run does not begin")]
    DrainBlocked {
        /// The Pods that are in the way, each with its node.
        faults: Vec<Fault>,
        /// What to put into the cluster file, or to do.
        help: String,
    },
    /// The command of `drain.waitFor` has not succeeded in time.
    #[error("{host} is not drained, because drain.waitFor has not succeeded within {timeout}: {reason}")]
    WaitTimedOut {
        /// The name of the host in the cluster file.
        host: String,
        /// The value of `drain.timeout`.
        timeout: GoDuration,
        /// The end of the command's last output.
        reason: String,
        /// The workers that are not ready or drained, for which the command may have waited.
        down: Vec<String>,
    },
    /// The run has finished, but some hosts do not match the cluster file.
    #[error("{} of {all} hosts do not match the file: {}", hosts.len(), hosts.join(", "))]
    Partly {
        /// The names of the hosts that do not match.
        hosts: Vec<String>,
        /// The total number of hosts.
        all: usize,
    },
    /// The machine provider has failed.
    #[error("`{program} {verb}` failed: {reason}")]
    Provider {
        /// The provider's command line.
        program: String,
        /// The request: `list`, `create` or `delete`.
        verb: &'static str,
        /// The provider's error message, or what was wrong with its answer.
        reason: String,
    },
    /// The machine provider has left several batches incomplete. The machines that it did create are nodes.
    #[error("gave up with machines left to add ({left}): {reason}")]
    Undelivered {
        /// The number of wanted machines that are not nodes.
        left: usize,
        /// The provider's last refusal.
        reason: String,
    },
    /// Another run holds the lock of a host or of the cluster.
    #[error("{place} is in use by {holder}")]
    Busy {
        /// The name of the host, or "the cluster".
        place: String,
        /// A description of the other run.
        holder: String,
    },
    /// The hosts have changed since the plan was made.
    #[error("the hosts have changed since this plan was made: {}", hosts.join(", "))]
    Stale {
        /// The names of the hosts that have changed.
        hosts: Vec<String>,
    },
    /// Going on could lose data, or make two clusters. Nothing was changed.
    #[error("{reason}")]
    Refused {
        /// The kind of danger.
        code: Code,
        /// What was found.
        reason: String,
        /// How to go on.
        help: String,
    },
    /// Entries of the field `manifests` cannot be applied. Nothing was changed.
    #[error("some manifests cannot be applied")]
    Manifests {
        /// The entries, each with its reason.
        faults: Vec<Fault>,
    },
    /// An entry of the field `manifests` has stopped the run.
    #[error("the entry {name} of manifests has failed: {reason}")]
    Entry {
        /// The name of the entry.
        name: String,
        /// The object and its trouble, or Helm's error.
        reason: String,
    },
    /// The cloud controller manager of the field `manifests` has not initialized all nodes in time.
    #[error("nodes still wait for the cloud controller manager: {reason}")]
    Uninitialized {
        /// The controller's workload, the nodes, and the state of its Pods.
        reason: String,
        /// The command that prints the controller's log.
        log_command: String,
    },
    /// New settings of kube-proxy have failed on the node that tried them.
    #[error("the new settings of kube-proxy do not work on {node}: {reason}")]
    Trial {
        /// The name of the node.
        node: String,
        /// What was seen, and what the node has now.
        reason: String,
    },
    /// Nodes fail the smoke test after a change.
    #[error("the smoke test failed after the change")]
    NotWorking {
        /// What fails on each node.
        faults: Vec<Fault>,
        /// How to find the cause, and how to go back.
        help: String,
    },
    /// The hosts conflict with each other or with the cluster file. Nothing was changed.
    #[error("these hosts cannot become this cluster")]
    Unfit {
        /// All conflicts that were found.
        faults: Vec<Fault>,
    },
}

impl FleetError {
    /// Returns the error for one unreachable or unusable host.
    pub fn unfit(host: &str, reason: &str, help: Option<String>) -> Self {
        let fault = Fault { place: Some(host.into()), message: reason.into(), suggestion: None };
        Self::Unreachable { faults: vec![fault], help }
    }

    /// Returns the error for an entry of `manifests` whose release Helm cannot read.
    pub(crate) fn helm(entry: &str, message: String) -> Self {
        Self::Manifests { faults: vec![Fault { place: Some(entry.into()), message, suggestion: None }] }
    }

    /// Whether the run itself cannot continue, whatever the state of the nodes is.
    pub(crate) fn says_nothing_of_nodes(&self) -> bool {
        matches!(self, Self::ConnectionLost { .. } | Self::Busy { .. } | Self::Interrupted)
    }

    /// The help of several errors, one on each line. Hosts that have the same help share a line.
    pub fn help_of_all<'a>(errors: impl IntoIterator<Item = &'a Self>) -> Option<String> {
        let mut all: Vec<(String, bool, Vec<&str>)> = Vec::new();
        for error in errors {
            let (help, is_on_host, host) = match error {
                Self::Command { host, help, .. } => (help.clone(), true, Some(host.as_str())),
                Self::Undrained { host, help, .. } => (help.clone(), false, Some(host.as_str())),
                other => (other.help(), false, None),
            };
            let Some(help) = help else { continue };
            match all.iter_mut().find(|known| known.0 == help && known.1 == is_on_host) {
                Some((_, _, hosts)) => hosts.extend(host),
                None => all.push((help, is_on_host, Vec::from_iter(host))),
            }
        }
        let line = |(help, is_on_host, hosts): (String, bool, Vec<&str>)| match hosts.join(", ") {
            hosts if hosts.is_empty() => help,
            hosts if is_on_host => help_of_hosts(&hosts, &help),
            hosts => format!("for {hosts}: {help}"),
        };
        (!all.is_empty()).then(|| all.into_iter().map(line).collect::<Vec<_>>().join("\n"))
    }

    /// Why one host has failed, for a line that names the host itself.
    pub fn reason(&self) -> String {
        let faults: Vec<String> = self.faults().into_iter().map(|fault| fault.message).collect();
        if faults.is_empty() { host::diagnostic::one_line(self) } else { faults.join("; ") }
    }

    /// Combines the errors of several hosts into one. A single error is returned unchanged, and so is one
    /// that concerns this machine, because it explains the others.
    pub fn join(mut errors: Vec<Self>) -> Option<Self> {
        let is_local = |error: &Self| matches!(error, Self::NoClient(_) | Self::Read { .. });
        if errors.iter().any(is_local) {
            return errors.into_iter().find(is_local);
        }
        // Neither says anything about a node, so each keeps its kind unless a host has failed.
        let is_no_fault = |error: &Self| matches!(error, Self::ConnectionLost { .. } | Self::Interrupted);
        if errors.len() < 2 || errors.iter().all(is_no_fault) {
            return errors.pop();
        }
        let help = Self::help_of_all(&errors);
        let faults = errors.into_iter().flat_map(|error| match error {
            Self::Unreachable { .. } | Self::NoRoom { .. } => error.faults(),
            Self::Command { host, command, reason, .. } => {
                let message = format!("{command} failed: {reason}");
                vec![Fault { place: Some(host), message, suggestion: None }]
            }
            other => vec![Fault { place: None, message: other.to_string(), suggestion: None }],
        });
        Some(Self::Unreachable { faults: faults.collect(), help })
    }
}

/// Says where the help of hosts is followed. On this machine, the same command could harm another node.
fn help_of_hosts(hosts: &str, help: &str) -> String {
    let concerns_only_file = help.contains(&format!("`{IN_FILE}")) && !names_program(help);
    if concerns_only_file { format!("for {hosts}: {help}") } else { format!("on {hosts}: {help}") }
}

/// Whether the text has a command line of a known program.
pub(crate) fn names_program(text: &str) -> bool {
    text.split_whitespace().any(|word| PROGRAMS.contains(&word.trim_start_matches(['$', '(', '`', '\''])))
}

impl Explain for FleetError {
    fn inner(&self) -> Option<&dyn Explain> {
        match self {
            Self::Host(error) => Some(error),
            Self::Write(error) => Some(error),
            Self::Bundle(error) => Some(error),
            _ => None,
        }
    }

    fn code(&self) -> Code {
        Code(match self {
            Self::Host(_) | Self::Write(_) | Self::Bundle(_) => return self.inner_code(),
            Self::Usage { .. } => "cluster.usage",
            Self::File { .. } | Self::MissingBackupFiles { .. } => "cluster.file",
            Self::Read { .. } => "cluster.read",
            Self::NoClient(_) => "cluster.no-ssh",
            Self::Unreachable { .. } | Self::NoRoom { .. } | Self::ConnectionLost { .. } => {
                "cluster.unreachable"
            }
            Self::Interrupted => "cluster.partly",
            Self::Command { .. } => "cluster.command",
            Self::Undrained { .. } => "cluster.undrained",
            Self::DrainBlocked { .. } | Self::VolumesLost { .. } => "cluster.drain-blocked",
            Self::WaitTimedOut { .. } => "cluster.wait-for",
            Self::Partly { .. } => "cluster.partly",
            Self::Provider { .. } | Self::Undelivered { .. } => "cluster.provider",
            Self::Busy { .. } => "cluster.busy",
            Self::Stale { .. } => "cluster.stale",
            Self::Unfit { .. } => "cluster.unfit",
            Self::Manifests { .. } | Self::Entry { .. } => "cluster.manifests",
            Self::Uninitialized { .. } => "cluster.cloud-controller",
            Self::Trial { .. } => "cluster.kube-proxy",
            Self::NotWorking { .. } => "cluster.not-working",
            Self::Refused { code, .. } => code.0,
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::File { .. } => "see: kubewright explain cluster.file".into(),
            Self::Read { .. } | Self::Unfit { .. } => return None,
            Self::Provider { .. } | Self::Undelivered { .. } => {
                "fix the cause, and run the command again: machines that exist are used".into()
            }
            Self::Host(_) | Self::Write(_) | Self::Bundle(_) => return self.inner()?.help(),
            Self::Refused { help, .. } | Self::Usage { help, .. } | Self::NotWorking { help, .. } => {
                help.clone()
            }
            Self::Manifests { .. } => {
                "correct the entries; without the field manifests, `apply` changes only the hosts".into()
            }
            Self::Entry { .. } => "fix the cause, and run the command again: it resumes at this entry".into(),
            Self::Uninitialized { log_command, .. } => {
                format!(
                    "fix the cause, and apply the file again; the controller's log may name it: {log_command}"
                )
            }
            Self::Trial { .. } => {
                "correct the KubeProxyConfiguration in the file, and run the command again".into()
            }
            Self::DrainBlocked { help, .. } | Self::VolumesLost { help, .. } => help.clone(),
            Self::WaitTimedOut { down, .. } if !down.is_empty() => format!(
                "the command may wait for nodes that are down or drained ({}); start or repair them, or raise drain.timeout, and run the command \
                 again; a patch repairs or uncordons them without this wait: kubewright cluster patch FILE --hosts {}",
                down.join(", "),
                down.join(",")
            ),
            Self::WaitTimedOut { .. } => {
                "fix the cause or raise drain.timeout, and run the command again: it resumes".into()
            }
            Self::NoRoom { .. } => {
                "free space there; to remove such a host, you can also switch it off".into()
            }
            Self::ConnectionLost { .. } | Self::Interrupted => {
                "run the same command again: it resumes".into()
            }
            Self::NoClient(source) if source.kind() == io::ErrorKind::NotFound => {
                "install the package openssh-client".into()
            }
            Self::NoClient(_) => {
                "each host needs an `ssh` process; check this user's limits of processes, files and memory: ulimit -a".into()
            }
            Self::Busy { .. } => "wait until that run has ended, then run the command again".into(),
            Self::Stale { .. } => {
                "nothing was changed; look at the new plan, and run the command again".into()
            }
            Self::MissingBackupFiles { help, .. } => help.clone(),
            Self::Command { host, help, .. } => help_of_hosts(host, help.as_ref()?),
            Self::Unreachable { help, .. } | Self::Undrained { help, .. } => return help.clone(),
            Self::Partly { .. } => {
                "see above what is wrong with them, then run the command again: it resumes".into()
            }
        })
    }

    fn faults(&self) -> Vec<Fault> {
        match self {
            Self::File { faults, .. }
            | Self::MissingBackupFiles { faults, .. }
            | Self::Unfit { faults }
            | Self::DrainBlocked { faults, .. }
            | Self::VolumesLost { faults, .. }
            | Self::Manifests { faults }
            | Self::NotWorking { faults, .. }
            | Self::Unreachable { faults, .. } => faults.clone(),
            Self::NoRoom { host, reason } => {
                vec![Fault { place: Some(host.clone()), message: reason.clone(), suggestion: None }]
            }
            _ => self.inner().map(Explain::faults).unwrap_or_default(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::File { .. }
            | Self::MissingBackupFiles { .. }
            | Self::Manifests { .. }
            | Self::Usage { .. } => ExitStatus::Validation,
            Self::Unfit { .. } | Self::Stale { .. } => ExitStatus::Preflight,
            Self::DrainBlocked { .. } | Self::VolumesLost { .. } => ExitStatus::Preflight,
            Self::WaitTimedOut { .. } => ExitStatus::Deadline,
            Self::Busy { .. } => ExitStatus::Locked,
            Self::Refused { .. } => ExitStatus::Unsafe,
            Self::Partly { .. } | Self::Undelivered { .. } => ExitStatus::Partly,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_this_machine_explains_those_of_hosts() {
        let errors =
            vec![FleetError::NoClient(io::ErrorKind::NotFound.into()), FleetError::unfit("w1", "x", None)];
        assert!(matches!(FleetError::join(errors), Some(FleetError::NoClient(_))));
    }

    #[test]
    fn lost_connections_and_interruptions_keep_their_kind() {
        let lost = |host: &str| FleetError::ConnectionLost { host: host.into(), reason: "x".into() };
        assert!(matches!(
            FleetError::join(vec![lost("w1"), lost("w2")]),
            Some(FleetError::ConnectionLost { .. })
        ));
        let interrupted = vec![FleetError::Interrupted, FleetError::Interrupted];
        assert!(matches!(FleetError::join(interrupted), Some(FleetError::Interrupted)));
    }

    #[test]
    fn what_a_host_advises_is_meant_for_itself() {
        let failed = |host: &str, help: Option<&str>| FleetError::Command {
            host: host.into(),
            command: "`join`".into(),
            reason: "x".into(),
            help: help.map(str::to_owned),
        };
        let advice = Some("run: kubewright reset");
        assert_eq!(failed("w1", advice).help().as_deref(), Some("on w1: run: kubewright reset"));
        assert_eq!(failed("w1", None).help(), None);
        let both = FleetError::join(vec![failed("w1", None), failed("w2", advice)]).unwrap();
        assert_eq!(both.help().as_deref(), Some("on w2: run: kubewright reset"));
        let field = Some("add `hardened: true` in the cluster file");
        let all =
            FleetError::join(vec![failed("w1", advice), failed("w2", field), failed("w3", advice)]).unwrap();
        let lines = "on w1, w3: run: kubewright reset\nfor w2: add `hardened: true` in the cluster file";
        assert_eq!(all.help().as_deref(), Some(lines));
    }
}
