//! Carries out the steps that give a host its programs: from bundles, which are uploaded, or from its package manager.

use std::collections::BTreeMap;

use cluster::api::login::Login;
use cluster::api::version::KubernetesVersion;
use host::parallel::in_parallel;
use lifecycle::agent::requests::ObserveFacts;
use lifecycle::maintenance::requests::FindNewestPackage;
use lifecycle::settings::own_settings::{Phase, Received};
use upstream::containerd::ContainerdVersion;

pub use super::supplied_bundle::Supply;
use crate::FleetError;
use crate::connection::hosts::{Arrival, Fleet, PARALLEL_QUERIES, all};
use crate::connection::{Site, Upload};
use crate::file::State;
use crate::plan::Action;
use lifecycle::settings::own_settings::requests::RecordReceived;

/// The name of the uploaded key on a host.
const REPOSITORY_KEY: &str = "repository-key";

/// The bundles that the steps of a plan need, by processor.
#[derive(Clone, Debug, Default)]
pub struct Supplies {
    /// The bundles with the Kubernetes version of the cluster file.
    pub kubernetes: BTreeMap<&'static str, Supply>,
    /// The bundles with its containerd version.
    pub runtime: BTreeMap<&'static str, Supply>,
}

impl Supplies {
    /// The bundle that an action uploads to a host.
    pub(crate) fn of(&self, action: Action, site: Site<'_>) -> Result<&Supply, FleetError> {
        let bundles = if action.needs_runtime() { &self.runtime } else { &self.kubernetes };
        let missing = || FleetError::unfit(&site.host.name, "there is no bundle for its architecture", None);
        bundles.get(site.connection.processor).ok_or_else(missing)
    }
}

impl Arrival<'_> {
    /// The newest release of a minor version that the repositories of all nodes offer; `None` if no node has packages.
    pub fn newest_package(&self, minor: u64) -> Result<Option<KubernetesVersion>, FleetError> {
        let is_upgraded = |name: &str| {
            self.fleet.file.hosts.iter().any(|host| host.name == name && host.state == State::Present)
        };
        let nodes = self
            .hosts
            .iter()
            .filter(|(name, (found, _))| found.has_packages && found.node.is_some() && is_upgraded(name));
        let nodes: Vec<_> = nodes.filter_map(|(name, _)| self.fleet.connections.get(name)).collect();
        let offered =
            all(in_parallel(&nodes, PARALLEL_QUERIES, |node| node.query(&FindNewestPackage { minor })))?;
        Ok(offered.iter().filter_map(|version| version.parse().ok()).min_by(KubernetesVersion::precedence))
    }
}

impl Fleet<'_> {
    /// Carries out one of the steps that install programs on a host before it becomes a node.
    pub(crate) fn install(
        &self,
        site: Site<'_>,
        action: Action,
        supplies: &Supplies,
    ) -> Result<(), FleetError> {
        if action == Action::InstallPackages {
            return self.install_packages(site);
        }
        let bundle = supplies.of(action, site)?;
        if action == Action::InstallRuntime {
            // The steps before have installed a containerd that was not known when the plan was made.
            let facts = site.connection.query(&ObserveFacts)?;
            let is_older =
                facts.containerd.as_deref().and_then(ContainerdVersion::parse) < self.file.containerd();
            return if is_older { self.upgrade_runtime(site, bundle) } else { Ok(()) };
        }
        let uploaded = bundle.upload_for_new_node(site)?;
        self.run_node_prepare(site, &uploaded.flags(), "")?;
        site.connection.forget_file(&uploaded.path)
    }

    fn run_node_prepare(&self, site: Site<'_>, flags: &[&str], input: &str) -> Result<(), FleetError> {
        let ipv6 = self.file.has_ipv6_range().then_some("--ipv6");
        site.operate(&[&["node", "prepare"], flags, ipv6.as_slice()].concat(), input.as_bytes())
    }

    fn install_packages(&self, site: Site<'_>) -> Result<(), FleetError> {
        let packages = self.file.packages.as_ref();
        let key = packages.and_then(|packages| packages.repository_key.as_ref());
        let key = key
            .map(|key| site.connection.bring_file(REPOSITORY_KEY, &Upload::new(&key.path)?))
            .transpose()?;
        let mut words = vec!["--packages", "--kubernetes-version", &self.file.kubernetes_version];
        let address = packages.and_then(|packages| packages.address()?.ok());
        words.extend(address.iter().flat_map(|address| ["--repository", &address.url]));
        // Other users can read the command lines of ssh and sudo, and sudo logs its own.
        let login = address.as_ref().and_then(|address| address.login.as_ref());
        words.extend(login.iter().flat_map(|_| ["--repository-login-file", "/dev/stdin"]));
        words.extend(key.iter().flat_map(|path| ["--repository-key", path]));
        self.run_node_prepare(site, &words, login.map_or("", Login::expose))?;
        key.map_or(Ok(()), |path| site.connection.forget_file(&path))
    }

    /// Lets the node download the packages and images of the file's version, and of the `later` ones.
    pub(crate) fn download_upgrade(&self, site: Site<'_>, later: &[String]) -> Result<(), FleetError> {
        let ignored = format!("--ignore-preflight-errors={}", self.file.ignore_preflight_errors.join(","));
        let mut versions = [&self.file.kubernetes_version].into_iter().chain(later);
        versions.try_for_each(|version| site.operate(&["upgrade", "download", version, &ignored], &[]))
    }

    /// Installs the programs of the bundle on the node, or without one its packages, and runs these phases of the subcommand of
    /// `upgrade`. Drains the node if Pods are still there.
    pub(crate) fn upgrade_node(
        &self,
        site: Site<'_>,
        command: &[&str],
        bundle: Option<&Supply>,
        phases: &[Phase],
    ) -> Result<(), FleetError> {
        let upgrade = |source: &[&str]| {
            let words = command.iter().chain(&["--drain"]).chain(source).copied();
            let words = words.chain(self.file.drain.allowed()).chain(self.file.options.manifest_edits.flag());
            self.upgrade(site, &words.collect::<Vec<_>>(), phases)
        };
        let Some(bundle) = bundle else { return upgrade(&["--packages"]) };
        let uploaded = bundle.upload_for_upgrade(site)?;
        upgrade(&uploaded.flags())?;
        site.connection.query(&RecordReceived(Received::Bundle(bundle.contents(site.host))))?;
        site.connection.forget_file(&uploaded.path)
    }

    /// Runs the checks of an upgrade of containerd. The bundle stays on the node for the upgrade.
    pub(crate) fn check_runtime(&self, site: Site<'_>, bundle: &Supply) -> Result<(), FleetError> {
        self.run_runtime_upgrade(site, bundle, &[vec!["--dry-run"], self.file.drain.allowed()].concat())
            .map(drop)
    }

    /// Upgrades the host's containerd. Drains the node if Pods are still there.
    pub(crate) fn upgrade_runtime(&self, site: Site<'_>, bundle: &Supply) -> Result<(), FleetError> {
        site.connection.forget_file(&self.run_runtime_upgrade(site, bundle, &self.file.drain.allowed())?)
    }

    /// Returns the path of the bundle on the host.
    fn run_runtime_upgrade(
        &self,
        site: Site<'_>,
        bundle: &Supply,
        flags: &[&str],
    ) -> Result<String, FleetError> {
        let uploaded = bundle.upload_runtime(site)?;
        site.operate(&[&["node", "runtime", "upgrade"], &uploaded.flags()[..], flags].concat(), &[])?;
        Ok(uploaded.path)
    }
}
