//! Opt-in changes: permissive SELinux and legacy iptables.

use std::path::Path;

use cluster::artifacts::layout::SELINUX_ENFORCE;
use host::Observe;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::actions::bundled::layout::Layout;
use kubeadm::actions::host::selinux;

use super::step::{Content, Step};

/// Sets the SELinux mode for the next boot.
const SELINUX: &str = "/etc/selinux/config";
/// The programs that have a legacy and an nft variant, selected by the links in [`ALTERNATIVES`].
const FILTERS: [&str; 4] = ["iptables", "ip6tables", "arptables", "ebtables"];
const ALTERNATIVES: &str = "/etc/alternatives";

/// Returns the steps that make SELinux permissive, now and after a reboot.
pub(super) fn permissive(host: &dyn Observe) -> Result<Vec<Step>, PrepareError> {
    let mut steps = Vec::new();
    let found = host.read(Path::new(SELINUX))?.unwrap_or_default();
    let edit = |line: &str| match line.trim() {
        "SELINUX=enforcing" => line.replace("enforcing", "permissive"),
        _ => line.into(),
    };
    let wanted = host::text::edit(&found, |part| part.split_inclusive('\n').map(edit).collect());
    if wanted != found {
        let content = Content::Made(wanted);
        steps.push(Step::Write { path: SELINUX.into(), mode: 0o644, content });
    }
    if host.read(Path::new(SELINUX_ENFORCE))?.is_some_and(|mode| mode.trim_ascii() == b"1") {
        steps.push(Step::Permit);
    }
    Ok(steps)
}

/// Returns the step that relabels programs outside `/usr`, where SELinux might not let a service start them, and those of the
/// container runtime, which has a domain of its own. The kubelet in `/usr` is left out, because its domain in Debian's policy
/// cannot reach containerd.
pub(super) fn labels(host: &dyn Observe, steps: &[Step]) -> Result<Option<Step>, PrepareError> {
    let needs_label =
        |path: &Path| !path.starts_with("/usr") || Layout::is_of_runtime(&path.to_string_lossy());
    let program = |step: &Step| match step {
        Step::Write { path, mode, .. } if mode & 0o111 != 0 && needs_label(path) => Some(path.clone()),
        _ => None,
    };
    let programs: Vec<_> = steps.iter().filter_map(program).collect();
    Ok((selinux::can_relabel(host)? && !programs.is_empty()).then_some(Step::Relabel(programs)))
}

/// Returns the steps that select the legacy variants.
pub(super) fn legacy_iptables(host: &dyn Observe) -> Result<Vec<Step>, PrepareError> {
    let mut steps = Vec::new();
    for name in FILTERS {
        let link = Path::new(ALTERNATIVES).join(name);
        let wanted = Path::new("/usr/sbin").join(format!("{name}-legacy"));
        let is_there = host.info(&link)?.is_some() && host.info(&wanted)?.is_some();
        match is_there {
            true if host.read_link(&link)? != wanted => steps.push(Step::Choose { name, program: wanted }),
            false if name == FILTERS[0] => return Err(PrepareError::NoLegacyIptables),
            _ => {}
        }
    }
    Ok(steps)
}

/// Returns the manually selected alternative for `name`, or `None` if the selection is automatic.
pub(super) fn chosen(host: &dyn Observe, name: &str) -> Result<Option<std::path::PathBuf>, host::HostError> {
    for directory in ["/var/lib/dpkg/alternatives", "/var/lib/alternatives"] {
        let state = host.read(&Path::new(directory).join(name))?.unwrap_or_default();
        if state.starts_with(b"manual") {
            return host.read_link(&Path::new(ALTERNATIVES).join(name)).map(Some);
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    #[test]
    fn selinux_logs_now_and_after_the_next_boot() {
        let config =
            |mode: &str| [b"# Gr\xf6\xdfe\nSELINUX=", mode.as_bytes(), b"\nSELINUXTYPE=targeted\n"].concat();
        let mut host = FakeHost::ready();
        assert!(permissive(&host).unwrap().is_empty());
        host.file(SELINUX, config("enforcing")).file(SELINUX_ENFORCE, "1");
        let steps = permissive(&host).unwrap();
        let [Step::Write { content: Content::Made(content), .. }, Step::Permit] = &steps[..] else {
            panic!("{steps:?}")
        };
        assert_eq!(*content, config("permissive"));
        host.file(SELINUX, content).file(SELINUX_ENFORCE, "0");
        assert!(permissive(&host).unwrap().is_empty());
    }

    #[test]
    fn programs_apart_and_the_runtime_get_the_labels_of_programs() {
        let write =
            |path: &str, mode| Step::Write { path: path.into(), mode, content: Content::Made(Vec::new()) };
        let steps = [
            write("/opt/bin/kubelet", 0o755),
            write("/usr/local/bin/containerd", 0o755),
            write("/usr/bin/kubelet", 0o755),
            write("/etc/containerd/a", 0o644),
        ];
        let mut host = FakeHost::ready();
        host.programs.insert("restorecon");
        assert!(labels(&host, &steps).unwrap().is_none());
        host.file(SELINUX_ENFORCE, "1");
        let Some(Step::Relabel(programs)) = labels(&host, &steps).unwrap() else { panic!("no labels") };
        assert_eq!(programs, ["/opt/bin/kubelet", "/usr/local/bin/containerd"].map(Path::new));
        assert!(labels(&host, &steps[2..]).unwrap().is_none());
    }

    #[test]
    fn iptables_of_the_old_kind_is_chosen_where_it_is_there() {
        let mut host = FakeHost::ready();
        assert!(matches!(legacy_iptables(&host), Err(PrepareError::NoLegacyIptables)));
        host.file("/usr/sbin/iptables-legacy", "")
            .link("/etc/alternatives/iptables", "/usr/sbin/iptables-nft");
        host.link("/etc/alternatives/arptables", "/usr/sbin/arptables-nft");
        let steps = legacy_iptables(&host).unwrap();
        let names: Vec<String> = steps.iter().map(Step::sentence).collect();
        assert_eq!(names, ["use /usr/sbin/iptables-legacy as iptables"]);
        host.link("/etc/alternatives/iptables", "/usr/sbin/iptables-legacy");
        assert!(legacy_iptables(&host).unwrap().is_empty());
    }
}
