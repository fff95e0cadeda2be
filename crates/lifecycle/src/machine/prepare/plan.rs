//! Plans the remaining steps of `node prepare`, in order.

use std::io;
use std::path::Path;

use host::{FileKind, HostError, Observe};
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::node::known_runtime::CONTAINERD;

use super::earlier::Earlier;
use super::facts::{Facts, MODULES};
use super::parameters::{self, Parameter};
use super::source::Supply;
use super::step::{Content, Step};
use super::{choices, network, runtime, swap};

const MODULES_FILE: &str = "/etc/modules-load.d/kubernetes.conf";

/// The user's options that affect the plan.
pub(super) struct Asked<'a> {
    pub pod_range: Option<&'a str>,
    pub has_ipv6: bool,
    /// A node keeps its container runtime if the source has another release.
    pub keeps_runtime: bool,
    /// The steps for the opt-in changes.
    pub chosen: Vec<Step>,
}

/// Returns the steps that make the machine ready to become a node.
pub(super) async fn plan(
    host: &dyn Observe,
    supply: &Supply,
    facts: &Facts,
    earlier: Option<&Earlier>,
    asked: &Asked<'_>,
) -> Result<Vec<Step>, PrepareError> {
    let Asked { pod_range, has_ipv6, keeps_runtime, ref chosen } = *asked;
    let mut steps = supply.programs(host, facts, earlier)?;
    if keeps_runtime && facts.is_in_use {
        steps.retain(|step| !replaces_runtime(host, step));
    }
    steps.extend(choices::labels(host, &steps)?);
    steps.extend(chosen.iter().cloned());
    let awaits_restart = earlier.is_some_and(Earlier::awaits_restart);
    let runtime_changes = awaits_restart || steps.iter().any(Step::concerns_runtime);
    let parameters = parameters::needed(host, has_ipv6)?.into_iter();
    let made = [
        (MODULES_FILE, Some(lines(MODULES.iter().map(|(name, _)| (*name).to_owned())))),
        // The leading `-` makes a parameter that the kernel lacks harmless at boot.
        (
            parameters::FILE,
            Some(lines(parameters.map(|Parameter { name, value }| format!("-{name} = {value}")))),
        ),
        (network::FILE, pod_range.map(|range| network::render(range).into())),
    ];
    for (path, content) in made {
        let Some(content) = content else { continue };
        if host.read(Path::new(path))?.as_deref() != Some(&content) {
            steps.push(Step::Write { path: path.into(), mode: 0o644, content: Content::Made(content) });
        }
    }
    steps.extend(network::without_manager(host)?);
    steps.extend(swap::at_boot(host)?.into_iter().map(|it| it.step));
    steps.extend(facts.modules.iter().copied().map(Step::LoadModule));
    steps.extend(facts.parameters.iter().cloned().map(Step::SetParameter));
    steps.extend(facts.swap.iter().cloned().map(Step::SwapOff));
    let services = facts.services().iter().copied();
    steps.extend(services.filter(|service| !facts.enabled.contains(service)).map(Step::Enable));
    match facts.other_runtime() {
        Some(endpoint) => {
            steps.extend(runtime::configure_other(host, facts, endpoint, awaits_restart).await?)
        }
        None if runtime_changes || !facts.runtime_runs => steps.push(Step::StartRuntime(&CONTAINERD)),
        None => {}
    }
    Ok(steps)
}

/// Whether a step overwrites a file of the container runtime with that of a bundle.
fn replaces_runtime(host: &dyn Observe, step: &Step) -> bool {
    let Step::Write { path, content: Content::Bundled(file), .. } = step else { return false };
    file.package.is_of_runtime(&file.entry) && host.exists(path)
}

fn lines(lines: impl Iterator<Item = String>) -> Vec<u8> {
    lines.flat_map(|line| (line + "\n").into_bytes()).collect()
}

/// Refuses to start if a path to be written is not a regular file. An administrator may have put a symlink there on
/// purpose.
pub(super) fn require_places(host: &dyn Observe, steps: &[Step]) -> Result<(), PrepareError> {
    steps.iter().filter_map(Step::file).try_for_each(|path| require_place(host, path))
}

/// Refuses a path that exists and is not a regular file.
pub(super) fn require_place(host: &dyn Observe, path: &Path) -> Result<(), PrepareError> {
    let refusal = match host.info(path)?.map(|info| info.kind) {
        None | Some(FileKind::File) => return Ok(()),
        Some(FileKind::Link) => HostError::Link { path: path.to_owned() },
        Some(FileKind::Directory) => HostError::file("write", path, io::ErrorKind::IsADirectory),
        Some(FileKind::Other) => HostError::file("write", path, io::Error::other("it is not a regular file")),
    };
    Err(refusal.into())
}

#[cfg(test)]
mod tests {
    use kubeadm::actions::bundled::layout::Layout;
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;
    use crate::machine::prepare::{Repository, RepositoryAddress, Source};

    /// A Debian machine with containerd.
    fn debian() -> FakeHost {
        let mut machine = FakeHost::ready();
        machine.programs.extend(["apt-get", "containerd"]);
        machine.sockets.insert("/var/run/containerd/containerd.sock");
        let config = Facts::observe(&machine, false).unwrap().needs_of_others().adapt("").unwrap();
        machine
            .file("/etc/os-release", "ID=debian\n")
            .file("/etc/containerd/config.toml", config)
            .file("/srv/v1.37/deb/Release.key", "")
            .file("/var/lib/dpkg/status", "Package: bash\nStatus: install ok installed\n");
        machine
    }

    /// The steps of a preparation from packages, after a run that has left these notes.
    fn planned(machine: FakeHost, notes: &str) -> Vec<Step> {
        let (steps, _) = Testbed::new(machine).run(async |context| {
            let repository = Repository {
                address: Some(RepositoryAddress { url: "file:///srv".into(), login: None }),
                version: "v1.37".into(),
                key: None,
                has_crictl: false,
            };
            let supply = Supply::open(context, &Source::Packages(repository), Layout::default()).await?;
            let facts = Facts::observe(context.host, false)?;
            let earlier: Earlier = serde_json::from_str(notes).unwrap();
            let asked = Asked { pod_range: None, has_ipv6: false, keeps_runtime: false, chosen: Vec::new() };
            plan(context.host, &supply, &facts, Some(&earlier), &asked).await
        });
        steps.unwrap()
    }

    #[test]
    fn a_restart_that_was_missed_is_made_up_for() {
        let is_restarted =
            |notes| planned(debian(), notes).iter().any(|step| matches!(step, Step::StartRuntime(_)));
        assert!(!is_restarted("{}"));
        assert!(is_restarted(r#"{ "restartPending": true }"#));
    }

    #[test]
    fn modules_and_parameters_are_set_now_and_at_boot() {
        let mut machine = debian();
        machine.file("/proc/sys/net/ipv4/ip_forward", "0\n");
        let steps = planned(machine, "{}");
        let written = |file: &str| {
            let content = steps.iter().find_map(|step| match step {
                Step::Write { path, content: Content::Made(content), .. } if path == Path::new(file) => {
                    Some(content)
                }
                _ => None,
            });
            String::from_utf8_lossy(content.unwrap())
        };
        assert_eq!(written(MODULES_FILE), "overlay\nbr_netfilter\n");
        assert_eq!(
            written(parameters::FILE),
            "-net.ipv4.ip_forward = 1\n-net.bridge.bridge-nf-call-iptables = 1\n-net.bridge.bridge-nf-call-ip6tables = 1\n"
        );
        let sentences: Vec<String> = steps.iter().map(Step::sentence).collect();
        for sentence in ["load the kernel module br_netfilter", "set net.ipv4.ip_forward to 1"] {
            assert!(sentences.iter().any(|it| it == sentence), "{sentences:?}");
        }
    }

    #[test]
    fn only_plain_files_are_replaced() {
        let mut host = FakeHost::ready();
        host.file("/a/file", "").link("/a/link", "/a/file").directory("/a/directory");
        let check = |path: &str, is_accepted: bool| {
            let write = Step::Write { path: path.into(), mode: 0o644, content: Content::Made(Vec::new()) };
            assert_eq!(require_places(&host, &[write]).is_ok(), is_accepted, "{path}");
        };
        check("/a/file", true);
        check("/a/nothing", true);
        check("/a/link", false);
        check("/a/directory", false);
    }
}
