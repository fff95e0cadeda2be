//! Checks the cgroup version, and the controllers that Kubernetes needs.

use std::path::{Path, PathBuf};

use cluster::api::version::KubernetesVersion;
use host::os_text::os_text;
use host::{FileKind, Observe};
use thiserror::Error;

use super::spec::{self, Controllers};
use super::transcript::{Rating, Transcript};
use crate::context::finding::Problem;

const DEFAULT_MOUNT: &str = "/sys/fs/cgroup";

const V1_IS_OLD: &str = "cgroups v1 support is deprecated and will be removed in a future release. Please migrate to cgroups v2. To \
     explicitly enable cgroups v1 support for kubelet v1.35 or newer, you must set the kubelet configuration option \
     'FailCgroupV1' to 'false'. You must also explicitly skip this validation. For more information, see \
     https://git.k8s.io/enhancements/keps/sig-node/5573-remove-cgroup-v1";

/// The warning of kubeadm releases that do not consider the kubelet's version.
const V1_IS_MAINTAINED: &str = "cgroups v1 support is in maintenance mode, please migrate to cgroups v2";

/// Version of the cgroups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hierarchy {
    /// One tree for each controller.
    V1,
    /// One tree, mounted here.
    V2(PathBuf),
}

/// There are no cgroups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("cannot get a cgroupfs mount point from \"/proc/mounts\"")]
pub struct NoCgroups;

/// Detects the cgroup version. The mount at /sys/fs/cgroup decides; without one, any v2 mount, and then any v1 mount.
pub fn hierarchy(host: &dyn Observe) -> Result<Hierarchy, NoCgroups> {
    let mounts = host.mounts().map_err(|_| NoCgroups)?;
    let mut v1 = None;
    for mount in mounts {
        if mount.target == Path::new(DEFAULT_MOUNT) {
            let is_v2 = match mount.kind.as_str() {
                // A tmpfs only holds mount points. A separate `memory` directory means v1.
                "tmpfs" => !is_directory(host, &mount.target.join("memory")),
                kind => kind == "cgroup2",
            };
            return Ok(if is_v2 { Hierarchy::V2(mount.target) } else { Hierarchy::V1 });
        }
        match mount.kind.as_str() {
            "cgroup2" => return Ok(Hierarchy::V2(mount.target)),
            "cgroup" => v1 = Some(Hierarchy::V1),
            _ => {}
        }
    }
    v1.ok_or(NoCgroups)
}

/// Checks the cgroup version and the controllers. `kubelet` is the kubelet's version, if it matters.
pub fn check(
    host: &dyn Observe,
    kubelet: Option<&KubernetesVersion>,
    transcript: &mut Transcript,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    let (controllers, needed) = match hierarchy(host) {
        Err(error) => return vec![Problem::error(format!("cannot get a cgroup mount point: {error}"))],
        Ok(Hierarchy::V1) => {
            problems.push(v1_is_old(kubelet));
            match controllers_v1(host) {
                Ok(controllers) => (controllers, &spec::CONTROLLERS_V1),
                Err(reason) => {
                    return vec![Problem::error(format!("failed to get cgroups v1 subsystems: {reason}"))];
                }
            }
        }
        Ok(Hierarchy::V2(mount)) => match controllers_v2(host, &mount) {
            Ok(controllers) => (controllers, &spec::CONTROLLERS_V2),
            Err(reason) => {
                return vec![Problem::error(format!("failed to get cgroups v2 subsystems: {reason}"))];
            }
        },
    };
    let Controllers { required, optional } = needed;
    let missing = missing(required, &controllers, Rating::Bad, transcript);
    if !missing.is_empty() {
        // As in kubeadm, missing controllers replace the error about cgroup v1.
        problems.retain(|problem| problem.severity != crate::context::finding::Severity::Error);
        problems.push(Problem::error(format!("missing required cgroups: {}", missing.join(" "))).fixed_by(
            "enable the controllers: remove cgroup_disable= from the kernel command line, and reboot",
        ));
    }
    let missing = self::missing(optional, &controllers, Rating::Doubtful, transcript);
    if !missing.is_empty() {
        problems.push(Problem::warning(format!("missing optional cgroups: {}", missing.join(" "))));
    }
    problems
}

/// From 1.35 on, including pre-releases, a kubelet refuses to run on cgroup v1 unless it is configured to.
fn v1_is_old(kubelet: Option<&KubernetesVersion>) -> Problem {
    let problem = match kubelet {
        None => Problem::warning(V1_IS_MAINTAINED),
        Some(kubelet) if (kubelet.major, kubelet.minor) >= (1, 35) => Problem::error(V1_IS_OLD),
        Some(_) => Problem::warning(V1_IS_OLD),
    };
    problem.fixed_by("boot with systemd.unified_cgroup_hierarchy=1 on the kernel command line")
}

fn missing<'a>(
    wanted: &[&'a str],
    controllers: &[String],
    if_missing: Rating,
    transcript: &mut Transcript,
) -> Vec<&'a str> {
    let is_missing = |wanted: &&&str| {
        let is_there = controllers.iter().any(|controller| controller == **wanted);
        let (value, rating) = if is_there { ("enabled", Rating::Good) } else { ("missing", if_missing) };
        transcript.add(&format!("CGROUPS_{}", wanted.to_uppercase()), value, rating);
        !is_there
    };
    wanted.iter().filter(is_missing).copied().collect()
}

/// Enabled controllers of `/proc/cgroups`: name, hierarchy, number of groups, enabled.
fn controllers_v1(host: &dyn Observe) -> Result<Vec<String>, String> {
    const TABLE: &str = "/proc/cgroups";
    let text = read(host, Path::new(TABLE))?;
    let rows = text.lines().filter(|line| !line.starts_with('#')).map(|line| line.split_whitespace());
    let enabled = |mut row: std::str::SplitWhitespace<'_>| {
        let name = row.next()?;
        (row.nth(2)? != "0").then(|| name.to_owned())
    };
    Ok(rows.filter_map(enabled).collect())
}

/// The controllers of the unified hierarchy. `devices` is always available since Linux 4.15, and never listed.
fn controllers_v2(host: &dyn Observe, mount: &Path) -> Result<Vec<String>, String> {
    let listed = read(host, &mount.join("cgroup.controllers"))?;
    let mut controllers = vec!["devices".to_owned()];
    if has_freezer(host, mount) {
        controllers.push("freezer".into());
    }
    controllers.extend(listed.split_whitespace().map(str::to_owned));
    Ok(controllers)
}

/// Whether the freezer is available. Since Linux 5.2, every cgroup but the root has `cgroup.freeze`.
///
/// DIFFERS: kubeadm creates a cgroup to look into it. Looking into an existing one changes nothing, and works on a
/// read-only hierarchy. If there is no cgroup, the freezer is assumed to be available.
fn has_freezer(host: &dyn Observe, mount: &Path) -> bool {
    let names = host.list(mount).ok().flatten().unwrap_or_default();
    let mut groups =
        names.iter().map(|name| mount.join(name)).filter(|path| is_directory(host, path)).peekable();
    groups.peek().is_none() || groups.any(|group| exists(host, &group.join("cgroup.freeze")))
}

fn read(host: &dyn Observe, path: &Path) -> Result<String, String> {
    let reason = match host.read(path) {
        Ok(Some(content)) => return Ok(host::text::lossy(&content)),
        Ok(None) => "no such file or directory".into(),
        Err(error) => error.io().map_or_else(|| error.to_string(), os_text),
    };
    Err(format!("open {}: {reason}", path.display()))
}

fn exists(host: &dyn Observe, path: &Path) -> bool {
    matches!(host.info(path), Ok(Some(_)))
}

fn is_directory(host: &dyn Observe, path: &Path) -> bool {
    matches!(host.info(path), Ok(Some(info)) if info.kind == FileKind::Directory)
}
