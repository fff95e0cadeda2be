//! The closed list of commands that change a host. Commands that start and stop services are in `service`.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::Secret;
use crate::commands::{Input, Invocation, LargeInput};
use crate::packages::{PackageAction, PackageManager};
use crate::packet_filter::PacketFilter;

/// A change that is made by running a program on the host.
#[derive(Clone, Copy, Debug)]
pub enum Action<'a> {
    /// Applies a set of changes to the packet filter. Changes to rules are applied all together or not at all.
    ChangeRules(PacketFilter, &'a str),
    RemoveInterface(&'a str),
    /// Aborts the TCP connections that have this local address. Listeners stay.
    CloseConnections(IpAddr),
    /// Loads a kernel module.
    LoadModule(&'a str),
    /// Sets a sysctl until the next boot.
    SetParameter {
        /// For example `net.ipv4.ip_forward`.
        name: &'a str,
        value: &'a str,
    },
    /// Stops swapping to a file or device.
    SwapOff(&'a Path),
    /// Starts swapping to a file or device.
    SwapOn(&'a Path),
    /// Makes a systemd service start at boot.
    Enable(&'a str),
    /// Stops a systemd service from starting at boot.
    Disable(&'a str),
    /// Kills the processes that a stopped systemd service has left in its cgroup.
    KillRemains(&'a str),
    /// Makes an OpenRC service start at boot.
    AddToRunlevel(&'a str),
    /// Makes systemd reload all unit files.
    ReloadUnits,
    /// Makes systemd execute its program again, with its state. No service stops.
    ReexecuteSystemd,
    /// Starts a systemd service of the type `oneshot`, and waits for its end.
    RunOnce(&'a str),
    /// Waits until the journal has stored all lines that it has received.
    SyncJournal,
    /// Runs a package manager.
    Packages(PackageManager, PackageAction<'a>),
    /// Like [`Self::Packages`], with the variables of an HTTP proxy that this process does not have.
    PackagesThroughProxy(PackageManager, PackageAction<'a>, &'a [(String, Secret<String>)]),
    /// Sets SELinux to enforcing (`true`) or permissive (`false`) until the next boot.
    Enforce(bool),
    /// Gives files the labels that the SELinux policy defines for their paths.
    Relabel(&'a [PathBuf]),
    /// Selects one of the alternatives for a command name. `None` selects the distribution's default.
    Choose(&'a str, Option<&'a Path>),
    /// Runs a script on another host over SSH, without ever prompting for a password.
    Remote {
        /// The destination argument of `ssh`.
        host: &'a str,
        script: &'a [u8],
    },
    /// Runs a program that the user has chosen, and passes it a report.
    Notify {
        /// The absolute path of the program.
        program: &'a Path,
        /// Written to the program's standard input.
        report: &'a [u8],
        /// The variables of an HTTP proxy that this process does not have.
        proxies: &'a [(String, Secret<String>)],
    },
    /// Runs the `etcdutl` at this path.
    EtcdUtility(&'a Path, &'a [String]),
    /// Imports an image archive into the container runtime, for the kubelet to use.
    ImportImages(&'a dyn LargeInput, Importer),
    /// Mounts an image of containerd read-only at a directory.
    MountImage {
        socket: &'a str,
        image: &'a str,
        directory: &'a Path,
    },
    /// Undoes [`Action::MountImage`].
    UnmountImage {
        socket: &'a str,
        directory: &'a Path,
    },
    /// Runs the command with which the user patches a host.
    Maintain {
        program: &'a str,
        arguments: &'a [String],
    },
    /// Asks systemd to reboot.
    Reboot,
    /// Turns on the loopback interface of a new network namespace.
    RaiseLoopback,
    /// Runs `sftp`, or the user's program, to list or move backups.
    Transfer {
        program: &'a str,
        arguments: &'a [String],
        input: &'a [u8],
        limit: Duration,
        variables: &'a [(String, Secret<String>)],
        /// Whether the program gets nothing from the caller's login, as under a timer.
        is_unattended: bool,
    },
}

/// Starts a root shell on the remote host, whatever the login user and the login shell are.
const AS_ROOT: &str = "exec sh -c '[ \"$(id -u)\" = 0 ] || exec sudo -n sh -s; exec sh -s'";

/// What a package manager needs to reach its mirrors. The first keeps needrestart from restarting the service that runs an update.
const PATCHING: &[&str] = &[
    "NEEDRESTART_SUSPEND",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "http_proxy",
    "https_proxy",
    "no_proxy",
];

/// What a program of the user needs to find its settings and to reach other hosts.
const OF_USER: &[&str] = &[
    "HOME",
    "SSH_AUTH_SOCK",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "http_proxy",
    "https_proxy",
    "no_proxy",
];

/// The tool that imports an image archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Importer {
    /// `ctr` with `--local`: the client does the import itself.
    Client,
    /// `ctr` without that flag. Before containerd 1.7 the flag did not exist, and the client always did the import.
    Usual,
    /// `docker load`.
    Docker,
    /// `podman load`. Podman shares its image store with CRI-O.
    Podman,
}

impl Importer {
    pub fn program(self) -> &'static str {
        match self {
            Self::Client | Self::Usual => "ctr",
            Self::Docker => "docker",
            Self::Podman => "podman",
        }
    }

    fn invocation(self) -> Invocation {
        const CTR: [&str; 4] = ["--namespace", "k8s.io", "images", "import"];
        let arguments = match self {
            // Importing through the runtime needs an additional service. Importing in the client does not.
            Self::Client => [&CTR[..], &["--local", "-"]].concat(),
            Self::Usual => [&CTR[..], &["-"]].concat(),
            Self::Docker | Self::Podman => vec!["load"],
        };
        Invocation::new(self.program(), &arguments)
    }
}

impl Action<'_> {
    /// The command that performs this action.
    pub fn invocation(&self) -> Invocation {
        let path = |path: &Path| path.display().to_string();
        match self {
            Self::ChangeRules(filter, _) => filter.change(),
            Self::RemoveInterface(name) => Invocation::new("ip", &["link", "delete", "dev", name]),
            Self::CloseConnections(address) => {
                let local = if address.is_ipv6() { format!("[{address}]") } else { address.to_string() };
                Invocation::new("ss", &["--kill", "--tcp", "--numeric", "src", &local])
            }
            Self::LoadModule(name) => Invocation::new("modprobe", &[name]),
            Self::SetParameter { name, value } => {
                Invocation::new("sysctl", &["--write", &format!("{name}={value}")])
            }
            Self::SwapOff(space) => Invocation::new("swapoff", &[&path(space)]),
            Self::SwapOn(space) => Invocation::new("swapon", &[&path(space)]),
            Self::Enable(service) => Invocation::new("systemctl", &["enable", service]),
            Self::Disable(service) => Invocation::new("systemctl", &["disable", service]),
            Self::KillRemains(service) => {
                Invocation::new("systemctl", &["kill", "--signal=SIGKILL", service])
            }
            Self::AddToRunlevel(service) => Invocation::new("rc-update", &["add", service, "default"]),
            Self::ReloadUnits => Invocation::new("systemctl", &["daemon-reload"]),
            Self::ReexecuteSystemd => Invocation::new("systemctl", &["daemon-reexec"]),
            Self::RunOnce(service) => Invocation::new("systemctl", &["start", service]),
            Self::SyncJournal => Invocation::new("journalctl", &["--sync"]),
            Self::Packages(manager, action) => {
                // Otherwise needrestart restarts a new kubelet before it is this node's turn.
                let variables = vec![("NEEDRESTART_SUSPEND".to_owned(), Secret::new("1".to_owned()))];
                Invocation { inherited: PATCHING, variables, ..manager.invocation(*action) }
            }
            Self::PackagesThroughProxy(manager, action, variables) => {
                let mut invocation = Self::Packages(*manager, *action).invocation();
                invocation.variables.extend_from_slice(variables);
                invocation
            }
            Self::Enforce(enforces) => Invocation::new("setenforce", &[if *enforces { "1" } else { "0" }]),
            Self::Relabel(files) => {
                let files: Vec<String> = files.iter().map(|file| path(file)).collect();
                Invocation::new("restorecon", &files.iter().map(String::as_str).collect::<Vec<_>>())
            }
            Self::Choose(name, Some(program)) => {
                Invocation::new("update-alternatives", &["--set", name, &path(program)])
            }
            Self::Choose(name, None) => Invocation::new("update-alternatives", &["--auto", name]),
            Self::Remote { host, .. } => {
                let options = [
                    "-o",
                    "BatchMode=yes",
                    "-o",
                    "ConnectTimeout=10",
                    "-o",
                    "RemoteCommand=none",
                    "-T",
                    "--",
                ];
                let ssh = Invocation::new("ssh", &[&options[..], &[host, AS_ROOT]].concat());
                // Users often keep their SSH keys in an agent.
                Invocation { inherited: &["SSH_AUTH_SOCK"], ..ssh }
            }
            Self::EtcdUtility(program, arguments) => {
                Invocation::new(&path(program), &arguments.iter().map(String::as_str).collect::<Vec<_>>())
            }
            Self::Notify { program, proxies, .. } => Invocation {
                inherited: OF_USER,
                variables: proxies.to_vec(),
                ..Invocation::new(&path(program), &[])
            },
            Self::ImportImages(_, importer) => importer.invocation(),
            Self::MountImage { socket, image, directory } => {
                ctr_images(socket, &["mount", image, &path(directory)])
            }
            Self::UnmountImage { socket, directory } => {
                ctr_images(socket, &["unmount", "--rm", &path(directory)])
            }
            Self::Maintain { program, arguments } => Invocation {
                arguments: arguments.to_vec(),
                inherited: PATCHING,
                ..Invocation::new(program, &[])
            },
            Self::Reboot => Invocation::new("systemctl", &["reboot", "--no-block"]),
            Self::RaiseLoopback => Invocation::new("ip", &["link", "set", "lo", "up"]),
            Self::Transfer { program, arguments, variables, is_unattended, .. } => Invocation {
                program: (*program).into(),
                arguments: arguments.to_vec(),
                inherited: if *is_unattended { &[] } else { &["HOME", "SSH_AUTH_SOCK"] },
                variables: variables.to_vec(),
                directory: is_unattended.then_some("/"),
            },
        }
    }

    /// The data for the command's standard input.
    pub(crate) fn input(&self) -> Input<'_> {
        Input::Bytes(match *self {
            Self::ChangeRules(_, changes) => changes.as_bytes(),
            Self::ImportImages(archive, _) => return Input::Large(archive),
            Self::Remote { script, .. } => script,
            Self::Notify { report, .. } => report,
            Self::Transfer { input, .. } => input,
            _ => &[],
        })
    }

    /// The timeout of the command, generous enough for a busy host.
    pub fn limit(&self) -> Duration {
        Duration::from_secs(match self {
            // `swapoff` has to read all swapped pages back in.
            Self::ImportImages(..) | Self::SwapOff(_) => 600,
            // Packages have to be downloaded.
            Self::Packages(..) | Self::PackagesThroughProxy(..) | Self::Maintain { .. } => 3600,
            // A large snapshot is copied, and read several times.
            Self::EtcdUtility(..) => 1800,
            // The service may send a large backup over a slow line. Its own steps have timeouts.
            Self::RunOnce(_) => 24 * 3600,
            Self::Transfer { limit, .. } => limit.as_secs(),
            _ => 120,
        })
    }
}

fn ctr_images(socket: &str, words: &[&str]) -> Invocation {
    Invocation::new("ctr", &[&["--address", socket, "--namespace", "k8s.io", "images"], words].concat())
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    #[allow(clippy::disallowed_methods, reason = "the test looks at what a shell does")]
    fn who_is_not_root_asks_sudo() {
        let shell = |id: &str| {
            let programs = tempfile::tempdir().unwrap();
            for (name, text) in [("id", format!("echo {id}")), ("sudo", "echo sudo \"$@\"".to_owned())] {
                let path = programs.path().join(name);
                stand_in::write(&path, &format!("#!/bin/sh\n{text}\n")).unwrap();
            }
            let path = format!("{}:/usr/bin:/bin", programs.path().display());
            let output =
                Command::new("sh").args(["-c", AS_ROOT]).env("PATH", path).stdin(Stdio::null()).output();
            String::from_utf8(output.unwrap().stdout).unwrap()
        };
        assert_eq!(shell("1000"), "sudo -n sh -s\n");
        assert_eq!(shell("0"), "");
    }
}
