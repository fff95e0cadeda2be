//! The updates that a distribution has for this host, and which of them must wait.

use std::path::Path;

use host::packages::{PackageAction, PackageManager};
use host::{HostError, Observe};
use kubeadm::Context;
use kubeadm::actions::packages::lock;
use kubeadm::actions::packages::refresh::{KeyRenewal, RefreshError, refresh};
use kubeadm::observed::containerd::{self, is_of_distribution};
use kubeadm::observed::distribution::Distribution;
use kubeadm::observed::packages::{CRICTL, KUBERNETES};
use serde::{Deserialize, Serialize};

use super::{PatchError, dnf};
use crate::machine::prepare::effect::apt_sources;
use crate::node::NodeError;

const RUNTIMES: [&str; 9] = [
    "containerd",
    "containerd.io",
    "runc",
    "crun",
    "cri-o",
    "cri-dockerd",
    "docker.io",
    "docker-ce",
    "moby-engine",
];
/// These only start containers, and get their fixes with new minor versions.
const CONTAINER_STARTERS: [&str; 2] = ["runc", "crun"];
const KERNELS: [&str; 2] = ["linux-image-", "kernel-core"];

/// A package with a newer version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    pub name: String,
    /// `None` if apt installs it for another one. With dnf, it is only known for a container runtime.
    pub from: Option<String>,
    pub to: String,
}

impl Update {
    /// The name without the minor version that Fedora puts into it: `kubernetes1.29-kubeadm`, `cri-o1.29`.
    fn plain_name(&self) -> &str {
        self.name.split_once("1.").map_or(self.name.as_str(), |(plain, _)| plain)
    }

    fn is_runtime(&self) -> bool {
        RUNTIMES.contains(&self.plain_name())
    }

    /// Whether a container runtime would get another major or minor version, or one that is not understood.
    fn crosses_minor_version(&self) -> bool {
        let is_same =
            |from: &String| minor_version(from).is_some_and(|it| Some(it) == minor_version(&self.to));
        self.is_runtime()
            && !CONTAINER_STARTERS.contains(&self.plain_name())
            && !self.from.as_ref().is_none_or(is_same)
    }

    fn must_wait(&self, with_runtime: bool) -> bool {
        let name = self.plain_name();
        KUBERNETES.contains(&name)
            || name.split('-').next() == Some("kubernetes")
            || name == CRICTL
            || if with_runtime { self.crosses_minor_version() } else { self.is_runtime() }
    }

    /// The argument with which apt leaves the package as it is, even if another update needs a newer one.
    fn as_installed(&self) -> Option<String> {
        Some(format!("{}={}", self.name, self.from.as_ref()?))
    }
}

/// The first two numbers of a package's version, such as `1.7.24~ds1-6` or `5:28.1.1-1`.
fn minor_version(version: &str) -> Option<(u64, u64)> {
    let without_epoch = version.split_once(':').map_or(version, |(_, rest)| rest);
    let mut numbers = without_epoch.split(|c: char| !c.is_ascii_digit()).map(|it| it.parse().ok());
    numbers.next()?.zip(numbers.next()?)
}

/// What a patch installs, and what it leaves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Updates {
    pub chosen: Vec<Update>,
    /// Kubernetes, the runtime, what the administrator holds, what needs one of these, and what would remove a package.
    pub held: Vec<Update>,
}

impl Updates {
    /// Refreshes the index of packages, reads it, and simulates the installation. Fails if a source cannot be read: it may have
    /// updates. Also returns the remark on a key that has expired.
    pub(super) fn find(
        context: Context<'_>,
        with_runtime: bool,
        renewal: KeyRenewal,
    ) -> Result<(Self, Option<String>), PatchError> {
        let (host, manager) = (context.host, manager(context.host)?);
        if manager == PackageManager::Apt && apt_sources(host).map_err(NodeError::from)?.is_empty() {
            return Err(PatchError::NoSources);
        }
        let remark = refresh(context, manager, renewal).map_err(|error| match error {
            RefreshError::Host(source @ HostError::Failed { .. }) => PatchError::SourceUnread(source),
            RefreshError::Host(other) => locked(other),
            named => PatchError::Refresh(named),
        })?;
        let updates = if manager == PackageManager::Apt {
            Self::of_apt(|action| run(context, action), with_runtime)?
        } else {
            let all = run(context, PackageAction::ListUpdates { with_held: true, kept: &[] })?;
            Self::of_dnf(host, &all, with_runtime)?
        };
        Ok((updates, remark))
    }

    fn of_apt(
        apt: impl Fn(PackageAction<'_>) -> Result<String, PatchError>,
        with_runtime: bool,
    ) -> Result<Self, PatchError> {
        let list = |with_held, kept: &[String]| {
            apt(PackageAction::ListUpdates { with_held, kept })
                .map(|text| parse_all(PackageManager::Apt, &text))
        };
        let offered = list(false, &[])?;
        let kept: Vec<String> =
            offered.iter().filter(|it| it.must_wait(with_runtime)).filter_map(Update::as_installed).collect();
        let installable = if kept.is_empty() { offered } else { list(false, &kept)? };
        let updates = Self::choose(installable, list(true, &[])?, with_runtime);
        if !updates.chosen.is_empty() {
            apt(PackageAction::SimulateUpdate(&updates.words(PackageManager::Apt))).map_err(|error| {
                match error {
                    PatchError::Host(source @ HostError::Failed { .. }) => PatchError::NoSolution(source),
                    other => other,
                }
            })?;
        }
        Ok(updates)
    }

    /// `listed` is dnf's list of all updates.
    fn of_dnf(host: &dyn Observe, listed: &str, with_runtime: bool) -> Result<Self, PatchError> {
        let (mut installable, mut all) = (dnf::installable(host)?, parse_all(PackageManager::Dnf, listed));
        for update in installable.iter_mut().chain(&mut all).filter(|it| with_runtime && it.is_runtime()) {
            update.from = Some(dnf::installed_version(host, &update.name)?);
        }
        let tried = Self::choose(installable, all.clone(), with_runtime);
        if tried.chosen.is_empty() {
            return Ok(tried);
        }
        let skipped =
            dnf::skipped(host, &tried.words(PackageManager::Dnf)).map_err(PatchError::NoSolution)?;
        let solvable = tried.chosen.into_iter().filter(|it| !skipped.contains(&it.name)).collect();
        Ok(Self::choose(solvable, all, with_runtime))
    }

    fn choose(mut chosen: Vec<Update>, mut held: Vec<Update>, with_runtime: bool) -> Self {
        chosen.retain(|update| !update.must_wait(with_runtime));
        held.retain(|update| chosen.iter().all(|other| other.name != update.name));
        Self { chosen, held }
    }

    /// The arguments that install the chosen updates. The held ones are named too, so that they are not updated as dependencies.
    fn words(&self, manager: PackageManager) -> Vec<String> {
        if manager == PackageManager::Apt {
            let newer = self.chosen.iter().filter(|it| it.from.is_some()).map(|it| it.name.clone());
            return newer.chain(self.held.iter().filter_map(Update::as_installed)).collect();
        }
        let excluded = self.held.iter().map(|it| format!("--exclude={}", it.name));
        self.chosen.iter().map(|it| it.name.clone()).chain(excluded).collect()
    }

    pub fn has_kernel(&self) -> bool {
        self.chosen.iter().any(|update| KERNELS.iter().any(|kernel| update.name.starts_with(kernel)))
    }

    /// Says if the updates of a container runtime change nothing, because its service starts another program.
    pub(super) fn remark_on_runtime(&self, host: &dyn Observe) -> Option<String> {
        self.chosen.iter().find(|update| update.is_runtime())?;
        let (program, _) = containerd::installed(host).filter(|(program, _)| !is_of_distribution(program))?;
        Some(format!(
            "{} comes from no package, and stays; to upgrade it and runc: kubewright node runtime upgrade",
            program.display()
        ))
    }

    /// Says which updates of container runtimes `--runtime` does not bring, and what does.
    pub(super) fn remarks_on_minor_versions(&self) -> impl Iterator<Item = String> {
        self.held.iter().filter(|it| it.crosses_minor_version()).map(|Update { name, to, .. }| {
            let way = if name.starts_with(containerd::NAME) {
                "kubewright node runtime upgrade, or containerdVersion in the cluster file"
            } else {
                "name your package manager's command after two dashes"
            };
            format!("{name} {to} is another minor version, which a patch never installs; to upgrade: {way}")
        })
    }

    /// Also completes what an earlier run has left half installed.
    pub(super) fn install(&self, context: Context<'_>) -> Result<(), PatchError> {
        run(context, PackageAction::Complete)?;
        if !self.chosen.is_empty() {
            run(context, PackageAction::Update(&self.words(manager(context.host)?)))?;
        }
        Ok(())
    }
}

/// Says if the host's repositories can have no updates, because they belong to one release of its image.
pub(super) fn remark_on_sources(host: &dyn Observe) -> Result<Option<String>, HostError> {
    const RELEASE: &str = "/etc/dnf/vars/releasever";
    let is_fixed = Distribution::observe(host)?.id == "amzn" && !host.try_exists(Path::new(RELEASE))?;
    Ok(is_fixed.then(|| format!("Amazon Linux offers no updates beyond the release of its image; to get them: echo latest >{RELEASE}")))
}

/// Waits until no other program changes packages. A host without apt and dnf has no lock to wait for.
pub(super) fn wait_for_lock(context: Context<'_>) -> Result<(), PatchError> {
    manager(context.host).map_or(Ok(()), |manager| lock::wait(context, manager).map_err(locked))
}

fn run(context: Context<'_>, action: PackageAction<'_>) -> Result<String, PatchError> {
    lock::run(context, manager(context.host)?, action).map_err(locked)
}

fn locked(error: HostError) -> PatchError {
    match error {
        HostError::Locked { path, holder } => PatchError::PackagesLocked { path, holder },
        other => other.into(),
    }
}

pub(super) fn manager(host: &dyn Observe) -> Result<PackageManager, PatchError> {
    let is_known = |it: &PackageManager| matches!(it, PackageManager::Apt | PackageManager::Dnf);
    PackageManager::found(host).into_iter().find(is_known).ok_or(PatchError::NoManager)
}

fn parse_all(manager: PackageManager, text: &str) -> Vec<Update> {
    text.lines().filter_map(|line| parse(manager, line)).collect()
}

/// apt prints `Inst NAME [FROM] (TO ORIGIN [ARCHITECTURE])`, and dnf the two fields that it is asked for.
fn parse(manager: PackageManager, line: &str) -> Option<Update> {
    if manager != PackageManager::Apt {
        let (name, to) = line.split_once('\t')?;
        return Some(Update { name: name.into(), from: None, to: to.into() });
    }
    let (installed, offered) = line.strip_prefix("Inst ")?.split_once(" (")?;
    let (name, from) = installed.split_once(' ').map_or((installed, None), |(name, from)| (name, Some(from)));
    let from = from.map(|from| from.trim_matches(['[', ']']).into());
    Some(Update { name: name.into(), from, to: offered.split(' ').next()?.into() })
}

#[cfg(test)]
mod tests {
    use host::service::Query;
    use kubeadm::testbed::fake_host::{FakeHost, exited};

    use super::*;

    const FREE: &str = "Reading package lists...\n\
        Inst libc6 [2.36-9] (2.36-9+deb12u1 Debian:12.1/stable [amd64]) [libc-bin:amd64 ]\n\
        Inst linux-image-6.1.0-13-amd64 (6.1.55-1 Debian:12.2/stable [amd64])\n\
        Inst containerd [1.6.20~ds1-1] (1.6.20~ds1-1+b1 Debian:12.2/stable [amd64])\n\
        Inst kubeadm [1.37.0-1.1] (1.37.3-1.1 Kubernetes [amd64])\n\
        Conf libc6 (2.36-9+deb12u1 Debian:12.1/stable [amd64])\n";
    const HELD: &str = "Inst nginx [1.22.1-9] (1.22.1-9+deb12u1 Debian:12.2/stable [amd64])\n";

    fn names(all: &[Update]) -> String {
        all.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn a_runtime_stays_on_its_minor_version() {
        for (name, from, to, advice) in [
            ("containerd", "1.7.24-0ubuntu1~24.04.2", "1.7.28-0ubuntu1~24.04.1", None),
            ("containerd", "1.7.28-0ubuntu1~24.04.1", "2.2.1-0ubuntu1~24.04.1", Some("node runtime upgrade")),
            (
                "containerd.io",
                "2.2.1-1~debian.12~bookworm",
                "2.3.9-1~debian.12~bookworm",
                Some("containerdVersion"),
            ),
            ("containerd", "snapshot", "snapshot2", Some("node runtime upgrade")),
            ("docker-ce", "5:28.1.0-1", "5:28.1.1-1", None),
            ("cri-o", "1.35.2-1.1", "1.36.0-1.1", Some("after two dashes")),
            ("runc", "1.1.12-0ubuntu3", "1.3.3-0ubuntu1", None),
        ] {
            let offered = vec![Update { name: name.into(), from: Some(from.into()), to: to.into() }];
            let updates = Updates::choose(offered.clone(), offered, true);
            let remarks: String = updates.remarks_on_minor_versions().collect();
            assert_eq!(
                (updates.chosen.is_empty(), !remarks.is_empty()),
                (advice.is_some(), advice.is_some()),
                "{to}"
            );
            assert!(remarks.contains(advice.unwrap_or_default()), "{remarks}");
        }
    }

    #[test]
    fn apt_holds_back_what_needs_a_newer_runtime_and_simulates_the_rest() {
        const OTHER: &str = "Inst other [1] (2 localhost [all])\n";
        let find = |has_solution: bool| {
            let apt = |action: PackageAction<'_>| match action {
                PackageAction::ListUpdates { kept: [], .. } => Ok(format!(
                    "Inst crun [1] (2 localhost [all])\nInst needy [1] (2 localhost [all])\n{OTHER}"
                )),
                PackageAction::ListUpdates { kept, .. } if kept == ["crun=1"] => Ok(OTHER.into()),
                PackageAction::SimulateUpdate(words)
                    if has_solution && words == ["other", "crun=1", "needy=1"] =>
                {
                    Ok(OTHER.into())
                }
                _ => {
                    let (command, status) = ("apt-get".into(), "exit status 100".into());
                    Err(HostError::Failed { command, status, stderr: String::new() }.into())
                }
            };
            Updates::of_apt(apt, false)
        };
        let updates = find(true).unwrap();
        assert_eq!([names(&updates.chosen), names(&updates.held)], ["other", "crun needy"]);
        assert!(matches!(find(false), Err(PatchError::NoSolution(_))));
    }

    #[test]
    fn dnf_holds_back_what_needs_another_minor_version_of_the_runtime() {
        let find = |tried: &str| {
            let words = ["needy", "other", "--exclude=containerd.io"].map(String::from);
            let checked = "containerd.io.x86_64 2.2.1-1 t\nneedy.noarch 2-1 t\nother.noarch 2-1 t\n";
            let mut host = FakeHost::ready();
            host.says("DnfUpdates", exited(100, checked))
                .says(r#"RpmPackages(["containerd.io"])"#, exited(0, "containerd.io\t1.7.28\n"))
                .says(&format!("{:?}", Query::DnfUpgradeTrial(&words)), exited(1, tried));
            Updates::of_dnf(&host, "containerd.io\t2.2.1-1\nneedy\t2-1\nother\t2-1\n", true)
        };
        let table = "Upgrading:\n other  noarch  2-1 t  5.4 k\nSkipping packages with broken dependencies:\n \
            needy  noarch  2-1 t  5.4 k\n\nTransaction Summary\n";
        let updates = find(table).unwrap();
        assert_eq!([names(&updates.chosen), names(&updates.held)], ["other", "containerd.io needy"]);
        assert_eq!(updates.remarks_on_minor_versions().count(), 1);
        assert!(matches!(find(""), Err(PatchError::NoSolution(_))));
    }

    #[test]
    fn dnf_5_has_nothing_to_do_if_it_skips_the_only_update() {
        let words = ["needy", "--exclude=containerd.io"].map(String::from);
        let tried = "Package Arch   Version Repository      Size\nSkipping packages with broken dependencies:\n \
            needy  noarch 2-1     d           29.0   B\n\nNothing to do.\n";
        let mut host = FakeHost::ready();
        host.says("DnfUpdates", exited(100, "containerd.io.x86_64 2.2.1-1 d\nneedy.noarch 2-1 d\n"))
            .says(&format!("{:?}", Query::DnfUpgradeTrial(&words)), exited(0, tried));
        let updates = Updates::of_dnf(&host, "containerd.io\t2.2.1-1\nneedy\t2-1\n", false).unwrap();
        assert_eq!([names(&updates.chosen), names(&updates.held)], ["", "containerd.io needy"]);
    }

    #[test]
    fn kubernetes_the_runtime_and_held_packages_wait() {
        let read = |text: &str| parse_all(PackageManager::Apt, text);
        let choose = |with_runtime| Updates::choose(read(FREE), read(&format!("{FREE}{HELD}")), with_runtime);
        let usual = choose(false);
        assert_eq!(names(&usual.chosen), "libc6 linux-image-6.1.0-13-amd64");
        assert_eq!(names(&usual.held), "containerd kubeadm nginx");
        assert_eq!(
            (usual.chosen[0].from.as_deref(), usual.chosen[0].to.as_str()),
            (Some("2.36-9"), "2.36-9+deb12u1")
        );
        assert!(usual.has_kernel() && usual.chosen[1].from.is_none());
        assert_eq!(names(&choose(true).held), "kubeadm nginx");
    }

    #[test]
    fn dnf_installs_only_what_it_checks_and_no_package_of_kubernetes() {
        let checked = "\nkubernetes1.29-kubeadm.x86_64  1.29.15-1.fc41  updates\ncri-o1.29.x86_64  1.29.13-1  updates\n\
            a-very-long-name-that-dnf-wraps.noarch\n    2:1.2-3.el9  baseos\nObsoleting Packages\nnew.noarch  2-1  baseos\n";
        let all = ["kernel-core\t2-1", "a-very-long-name-that-dnf-wraps\t2:1.2-3.el9"];
        let all = all.iter().filter_map(|line| parse(PackageManager::Dnf, line)).collect();
        let updates = Updates::choose(dnf::parse_checked(checked), all, false);
        let names =
            |all: &[Update]| all.iter().map(|it| format!("{} {}", it.name, it.to)).collect::<Vec<_>>();
        assert_eq!(names(&updates.chosen), ["a-very-long-name-that-dnf-wraps 2:1.2-3.el9"]);
        assert_eq!((names(&updates.held), updates.has_kernel()), (vec!["kernel-core 2-1".into()], false));
    }
}
