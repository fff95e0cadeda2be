//! The actions that steps consist of. The program can perform each action, or print the equivalent shell commands.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use host::ShellWord;
use host::service::{ServiceAction, ServiceManager};
use kubeadm::kubeconfig_user::MakeRequest;

use super::certificate::NewCertificate;
use super::check::Check;
use super::programs::Programs;

/// A file that lists, one per line, the paths that existed before the worker was set up.
pub(super) const NOTE: &str = "/var/lib/kubernetes/existed";

/// One action of a step. In paths, a `*` at the start of a file name is a wildcard.
#[derive(Clone, Debug)]
pub(super) enum Action {
    /// Creates a directory if it does not exist.
    Directory { path: PathBuf, mode: u32 },
    /// Copies a file.
    Install { from: PathBuf, to: PathBuf, mode: u32 },
    /// Writes a file.
    Write { path: PathBuf, mode: u32, content: String },
    /// Makes a key and a certificate for it.
    Certificate(NewCertificate),
    /// Creates a kubeconfig from certificate and key files.
    Kubeconfig(MakeRequest),
    /// Extracts the programs from a bundle.
    Programs(Programs),
    /// Masks a packaged systemd file with this name.
    Mask(PathBuf),
    /// Records which of these paths exist, unless that was already recorded.
    Note { paths: Vec<PathBuf> },
    /// Fails without that record, so that nothing is removed from a machine that was set up differently.
    RequireNote,
    /// Starts a service with its current unit files, and enables it at boot.
    Start { service: &'static str, manager: ServiceManager },
    /// Stops a service.
    Stop { service: &'static str, manager: ServiceManager },
    /// Removes every Pod of the container runtime.
    EndPods { cri_socket: String },
    /// Unmounts everything below a directory, and the kubelet's bind mount of the directory onto itself.
    Unmount(&'static str),
    /// Removes the cgroups of Pods.
    RemoveCgroups { manager: ServiceManager },
    /// Removes the rules of kubelet and kube-proxy from the packet filter.
    RemoveRules,
    /// Removes paths recursively, except those that were recorded as existing before.
    Remove { paths: Vec<PathBuf> },
    /// Starts the packaged service again, if its boot link `link` was recorded as existing before.
    GiveBack { service: &'static str, manager: ServiceManager, link: PathBuf },
    /// Removes the record, and its directory if that is then empty.
    Forget { directory: &'static str },
    /// Runs a check.
    Check(Check),
}

impl Action {
    /// The equivalent shell commands, as complete lines.
    pub fn shell(&self) -> String {
        match self {
            Self::Directory { path, mode } => format!("mkdir -p -m {mode:o} {}\n", word(path)),
            Self::Install { from, to, mode } => format!("install -m {mode:o} {} {}\n", word(from), word(to)),
            Self::Write { path, mode, content } => {
                format!("{} <<'END'\n{content}END\n", write_input(*mode, path))
            }
            Self::Certificate(certificate) => certificate.shell(),
            Self::Kubeconfig(request) => kubeconfig(request),
            Self::Programs(programs) => programs.shell(),
            Self::Mask(path) => {
                let directory = path.parent().unwrap_or(Path::new("/"));
                format!("mkdir -p {}\nln -sf /dev/null {}\n", word(directory), word(path))
            }
            Self::Note { paths } => {
                format!("[ -e {NOTE} ] || LC_ALL=C ls -d {} >{NOTE} 2>/dev/null || true\n", words(paths))
            }
            Self::RequireNote => {
                format!("[ -e {NOTE} ] || {{ echo 'there is no such worker here' >&2; exit 1; }}\n")
            }
            Self::Start { service, manager } => {
                let enable = match manager {
                    ServiceManager::Systemd => format!("systemctl enable {service}\n"),
                    ServiceManager::OpenRc => format!("rc-update add {service} default\n"),
                };
                enable + &act(*manager, ServiceAction::Restart, service)
            }
            Self::Stop { service, manager } => act(*manager, ServiceAction::Stop, service),
            Self::EndPods { cri_socket } => {
                format!("crictl --runtime-endpoint {} rmp --all --force\n", ShellWord::new(cri_socket))
            }
            Self::Unmount(directory) => format!(
                "grep -o ' {directory}/[^ ]*' /proc/mounts | sort -r | xargs -r umount\n\
                 if mountpoint -q {directory} && [ $(stat -c %d {directory}) = $(stat -c %d {directory}/..) ]; then\n    \
                     umount {directory}\nfi\n"
            ),
            Self::RemoveCgroups { manager } => {
                let stop = match manager {
                    ServiceManager::Systemd => "systemctl stop kubepods.slice || true\n",
                    ServiceManager::OpenRc => "",
                };
                format!("{stop}find /sys/fs/cgroup -depth -type d -path '*/kubepods*' -exec rmdir {{}} +\n")
            }
            Self::RemoveRules => "for family in iptables ip6tables; do\n    \
                                  $family-save | grep -v KUBE- | $family-restore\ndone\n"
                .to_owned(),
            Self::Remove { paths } => format!(
                "for path in {}; do\n    grep -qx \"$path\" {NOTE} || rm -rf \"$path\"\ndone\n",
                words(paths)
            ),
            Self::GiveBack { service, manager, link } => {
                let start = act(*manager, ServiceAction::Start, service);
                let start: String = start.lines().map(|line| format!("    {line}\n")).collect();
                format!("if grep -qx {} {NOTE}; then\n{start}fi\n", word(link))
            }
            Self::Forget { directory } => {
                format!("rm {NOTE}\nrmdir --ignore-fail-on-non-empty {directory}\n")
            }
            Self::Check(check) => check.shell(),
        }
    }
}

fn act(manager: ServiceManager, action: ServiceAction, service: &str) -> String {
    let reload = manager.reload().filter(|_| action != ServiceAction::Stop);
    let lines = reload.into_iter().chain([manager.action(action, service)]);
    lines.map(|invocation| invocation.line() + "\n").collect()
}

/// A path as a shell word, with everything quoted except `*`.
pub(super) fn word(path: &Path) -> String {
    let text = path.display().to_string();
    let parts = text.split('*').map(|part| match part {
        "" => String::new(),
        part => ShellWord::new(part).to_string(),
    });
    parts.collect::<Vec<_>>().join("*")
}

/// The command that writes its input to a file. The `install` of uutils cannot overwrite a file from a pipe.
pub(super) fn write_input(mode: u32, path: &Path) -> String {
    let path = word(path);
    format!("{{ rm -f {path}; install -m {mode:o} /dev/stdin {path}; }}")
}

fn words(paths: &[PathBuf]) -> String {
    paths.iter().map(|path| word(path)).collect::<Vec<_>>().join(" ")
}

fn kubeconfig(request: &MakeRequest) -> String {
    let quoted = |text: &str| ShellWord::new(text).to_string();
    let user = quoted(request.user.as_deref().unwrap_or_default());
    let context = quoted(request.context.as_deref().unwrap_or_default());
    let cluster = quoted(&request.cluster);
    let mut shell = String::new();
    for line in [
        format!(
            "set-cluster {cluster} --server {} --certificate-authority {} --embed-certs",
            quoted(&request.server),
            word(&request.authority)
        ),
        format!(
            "set-credentials {user} --client-certificate {} --client-key {} --embed-certs",
            word(&request.certificate),
            word(&request.key)
        ),
        format!("set-context {context} --cluster {cluster} --user {user}"),
        format!("use-context {context}"),
    ] {
        let _ = writeln!(shell, "kubectl --kubeconfig {} config {line}", word(&request.file));
    }
    shell
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_removed_before_it_is_written_from_a_pipe() {
        let write = Action::Write { path: "/etc/a".into(), mode: 0o600, content: "b\n".into() };
        assert_eq!(write.shell(), "{ rm -f /etc/a; install -m 600 /dev/stdin /etc/a; } <<'END'\nb\nEND\n");
    }
}
