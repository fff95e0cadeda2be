//! Programs of a node: container runtimes, the kubelet, kubectl, network plugins, and the packages that they come from.

use std::path::Path;

use cluster::api::version::minimum_kubelet_version;
use cluster::artifacts::layout::CNI_PLUGINS_DIR;
use cluster::release::Release;
use cri::endpoint::{CONTAINERD, CRI_DOCKERD};
use host::service::{Query, ServiceManager};
use host::{HostError, Observe};
use kubeadm::actions::node::containerd::Unfit;
use kubeadm::notes::Note;
use kubeadm::observed::packages::{self, Installed};
use kubeadm::preflight::extra::Extra;
use kubeadm::preflight::{Check, checks};
use serde_json::Value;
use upstream::containerd::ContainerdVersion;

use super::{CheckResult, Fact, HostReadiness, Look, Remark};
use crate::machine::prepare::{effect, facts::serving, runtime};

/// The executables of known container runtimes.
const RUNTIMES: [&str; 3] = ["containerd", "crio", "dockerd"];

pub(super) fn facts(look: &Look<'_>) -> Result<Vec<Fact>, HostError> {
    let mut facts = runtimes(look);
    facts.extend([kubelet(look), kubectl(look), kubernetes_packages(look)?, plugins(look)?]);
    facts.push(
        Fact::new("programs", found_programs(look)).with(look.find(&checks::programs(Release::newest()))),
    );
    Ok(facts)
}

/// Reports a `node prepare` that has not ended: its kubelet and its container runtime can be there without the images.
pub(super) fn preparation(look: &Look<'_>, state: &Path) -> Option<Fact> {
    const NAME: &str = "preparation";
    if look.is_node {
        return None;
    }
    let Ok(is_marked) = look.host.try_exists(&Note::Preparing.below(state).path()) else {
        return Some(Fact::new(NAME, CheckResult::Unknown));
    };
    let remark =
        Remark::new(HostReadiness::Prepare, "`node prepare` has not finished, so images may be missing")
            .fixed_by("repeat that command with the same flags");
    is_marked.then(|| Fact::new(NAME, CheckResult::Text("unfinished".into())).with([remark]))
}

fn found_programs(look: &Look<'_>) -> CheckResult {
    CheckResult::texts(checks::PROGRAMS.iter().filter(|name| look.has_program(name)))
}

fn runtimes(look: &Look<'_>) -> Vec<Fact> {
    let installed: Vec<&str> = RUNTIMES.into_iter().filter(|name| look.has_program(name)).collect();
    let answers = look.view.runtime.0.as_ref();
    let is_turned_off = answers.is_err_and(|error| error.failure.is_unimplemented());
    let settings = containerd_settings(look);
    let mut remarks = match look.runtimes.as_slice() {
        _ if settings.is_some() && is_turned_off => Vec::new(),

        // Docker's containerd package disables the CRI plugin.
        [CONTAINERD, ..] if is_turned_off => {
            vec![Remark::new(HostReadiness::Prepare, "containerd is not configured to serve kubelets")]
        }
        [] if installed.is_empty() => {
            vec![Remark::new(HostReadiness::Prepare, "there is no container runtime")]
        }
        [] | [_] => look.find(&[Check::Runtime]),
        _ => {
            let message = "several container runtimes are running";
            vec![Remark::new(HostReadiness::Note, message).fixed_by("choose one of them with --cri-socket")]
        }
    };
    remarks.extend(settings);
    if installed.contains(&"dockerd") && !look.runtimes.contains(&CRI_DOCKERD) {
        let message =
            "Docker Engine can only serve a kubelet together with cri-dockerd, so another runtime is used";
        remarks.push(Remark::new(HostReadiness::Note, message));
    }
    let driver = answers.ok().and_then(|answers| answers.config.as_ref().ok()?.as_ref()?.cgroup_driver);
    let driver = driver.map_or(CheckResult::Unknown, |driver| CheckResult::Text(driver.name().into()));
    let agreed = look.find(&[Check::Extra(Extra::CgroupDriver { configured: "systemd".into() })]);
    vec![
        Fact::new("container-runtimes", CheckResult::texts(installed)).with(remarks),
        Fact::new("running-runtimes", look.running_runtimes())
            .with(look.versions.iter().flatten().filter_map(|it| outdated(&it.name, &it.version))),
        Fact::new("cgroup-driver", driver).with(agreed),
    ]
}

/// Names a containerd that lacks support or known security fixes.
pub(super) fn outdated(name: &str, version: &str) -> Option<Remark> {
    let version = ContainerdVersion::parse(version).filter(|_| name == "containerd")?;
    let help = match version.line_on_the_way() {
        Some(line) => format!("install {line} first: kubewright node runtime upgrade {line}"),
        None => format!("install {} or later: kubewright node runtime upgrade", version.usual_successor()),
    };
    Some(Remark::new(HostReadiness::Note, version.flaw()?).fixed_by(help))
}

/// What containerd makes of its settings.
fn containerd_settings(look: &Look<'_>) -> Option<Remark> {
    if serving(&look.runtimes) != CONTAINERD || look.host.service_manager() != Some(ServiceManager::Systemd) {
        return None;
    }
    let (remark, is_changed) = unfit_settings(look.host, look.is_node)?;
    Some(if is_changed { remark.prepared() } else { remark })
}

/// Reports settings with which containerd would not start, or not serve a kubelet, and whether `node prepare` changes them.
pub(super) fn unfit_settings(host: &dyn Observe, is_node: bool) -> Option<(Remark, bool)> {
    let (Unfit::Effect { reason, help }, is_changed) = runtime::fault(host, is_node)? else { return None };
    Some((Remark::new(HostReadiness::Fix, reason).fixed_by(help), is_changed))
}

fn kubelet(look: &Look<'_>) -> Fact {
    if !look.has_program("kubelet") {
        let missing = Remark::new(HostReadiness::Prepare, "the kubelet is not installed");
        return Fact::new("kubelet", CheckResult::Text("none".into())).with([missing]);
    }
    let found = match look.view.kubelet_version() {
        Ok(version) => CheckResult::Text(version.to_string()),
        Err(_) => CheckResult::Unknown,
    };
    let minimum = minimum_kubelet_version(&Release::oldest().version);
    let version = look.find(&[Check::KubeletVersion { control_plane: None, minimum }]);
    let service = look.find(&[Check::Service { name: "kubelet", label: "kubelet" }]);
    Fact::new("kubelet", found)
        .with(version)
        .with(service.into_iter().map(Remark::prepared))
        .with(look.find(&[Check::Extra(Extra::KubeletFlags)]))
}

/// Reports the version of kubectl, which is optional on nodes.
fn kubectl(look: &Look<'_>) -> Fact {
    if !look.has_program("kubectl") {
        return Fact::new("kubectl", CheckResult::Text("none".into()));
    }
    let answer = look.host.query(Query::KubectlVersion).ok();
    let answer: Option<Value> = answer.and_then(|answer| serde_json::from_str(&answer.stdout).ok());
    let version = answer.and_then(|it| Some(it.pointer("/clientVersion/gitVersion")?.as_str()?.to_owned()));
    Fact::new("kubectl", version.map_or(CheckResult::Unknown, CheckResult::Text))
}

/// Warns about Kubernetes packages that are not held. A cluster must be upgraded step by step, not by a system upgrade.
pub(super) fn unheld(host: &dyn Observe, installed: &[Installed]) -> Option<Remark> {
    let free: Vec<&str> = installed.iter().filter(|it| !it.is_held).map(|it| it.name.as_str()).collect();
    (!free.is_empty()).then(|| {
        let names = free.join(" ");
        let help = if host.find_program("apt-mark").is_some() {
            format!("apt-mark hold {names}")
        } else {
            format!("add to the repository in /etc/yum.repos.d: exclude={names}")
        };
        Remark::new(HostReadiness::Note, format!("an upgrade of the system would also upgrade {names}"))
            .fixed_by(help)
    })
}

fn kubernetes_packages(look: &Look<'_>) -> Result<Fact, HostError> {
    let installed = packages::kubernetes(look.host)?;
    let remark = unheld(look.host, &installed);
    let found = installed.iter().map(|it| format!("{} {}", it.name, it.version));
    let sources =
        effect::apt_sources(look.host).err().map(|e| Remark::new(HostReadiness::Note, e.to_string()));
    Ok(Fact::new("kubernetes-packages", CheckResult::texts(found)).with(remark).with(sources))
}

fn plugins(look: &Look<'_>) -> Result<Fact, HostError> {
    let names = look.host.list(Path::new(CNI_PLUGINS_DIR))?.unwrap_or_default();
    let missing = names.is_empty().then(|| {
        let message = format!("{CNI_PLUGINS_DIR} has no network plugins");
        // `node prepare` does not restore the files of a package that is installed.
        if matches!(packages::is_kubelet_packaged(look.host), Ok(true)) {
            Remark::new(HostReadiness::Prepare, message)
                .fixed_by("install or reinstall the package kubernetes-cni")
        } else {
            Remark::new(HostReadiness::Prepare, message)
        }
    });
    Ok(Fact::new("network-plugins", CheckResult::texts(names.iter().map(|name| name.to_string_lossy())))
        .with(missing))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outdated_containerd_is_named_with_a_step_that_is_allowed() {
        let usual = Some("install 2.3.9 or later: kubewright node runtime upgrade");
        for (version, expected) in [
            ("1.6.20~ds1", usual),
            ("2.1.0", Some("install 2.2 first: kubewright node runtime upgrade 2.2")),
            ("2.2.1", usual),
            ("v2.3.4", usual),
            ("2.4.2", Some("install 2.4.4 or later: kubewright node runtime upgrade")),
            ("v2.3.9", None),
            ("v2.5.0", None),
            ("", None),
        ] {
            assert_eq!(
                outdated("containerd", version).and_then(|it| it.help).as_deref(),
                expected,
                "{version}"
            );
        }
        assert!(outdated("cri-o", "2.3.4").is_none());
    }
}
