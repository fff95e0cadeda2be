//! `upgrade plan`: lists the versions that the cluster can be upgraded to, and checks its health.

use cluster::api::internal::{ClusterConfiguration, InitConfiguration};
use cluster::api::version::{KubernetesVersion, VersionRequest};
use cluster::api::{ignored_checks, render_cluster_configuration};
use cluster::artifacts::addons::corefile_versions::Migration;
use cluster::artifacts::static_pod::Component;
use cluster::kube::Client;
use cluster::release::{Practice, Release};
use host::Explain;

use super::cluster_config::Fetched;
use super::error::UpgradeError;
use super::gates::{self, Scene};
use super::health::{self, Proof};
use super::policy::Unstable;
use super::possible::{Label, Labels, PossibleUpgrade, possible_upgrades};
use super::reach::{self, Reach};
use super::request::CommonRequest;
use super::resolve::{former, set_target};
use super::versions::Versions;
use super::{cluster_config, corefile, settings};
use crate::config::load::{self, LoadError};
use crate::context::event::upgrade::UpgradeNotice;
use crate::context::event::{Notice, Warning, WarningPrefix};
use crate::context::finding::Finding;
use crate::control_plane::edits::{self, Edits, Succession};
use crate::control_plane::kept_patches;
use crate::observed::self_hosted;
use crate::preflight::names::Kind;
use crate::preflight::run_checks;
use crate::preflight::{IgnoredChecks, Report};
use crate::{Context, Difference};

/// The result of `upgrade plan`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UpgradePlan {
    /// The available versions, each with the components that would change.
    pub upgrades: Vec<PossibleUpgrade>,
    /// The component configurations that the cluster stores.
    pub configurations: Vec<ConfigState>,
    /// The version that the user named, or else the newest available one. Always `None` under the name `kubeadm`.
    pub target: Option<Target>,
}

/// The version for which the upgrade gates were run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    pub version: String,
    /// The current version of the cluster.
    pub from: String,
    /// The errors and warnings of the gates.
    pub gates: Vec<Finding>,
}

/// The stored configuration of a component.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigState {
    pub group: &'static str,
    /// The stored API version; `None` if the cluster stores no configuration, or it will be regenerated.
    pub current: Option<&'static str>,
    /// The API version that Kubewright writes.
    pub preferred: &'static str,
}

/// Checks the cluster, and lists the possible upgrades.
pub async fn plan(context: Context<'_>, request: &CommonRequest) -> Result<UpgradePlan, UpgradeError> {
    self_hosted::refuse::<UpgradeError>(context, "upgrade plan")?;
    let config = settings::load(context, request.config.as_deref())?;
    let ignored = ignored_checks(&request.ignore_preflight_errors, &config.plan.ignore_preflight_errors);
    let ignored: Vec<String> = ignored.map_err(LoadError::from)?.into_iter().collect();
    let client =
        cluster_config::connect(context, &cluster_config::kubeconfig(context, request.kubeconfig.as_deref()))
            .await?;
    let wanted = settings::version(request, &config.plan.kubernetes_version);
    let context = Context { release: successor(context, &client, wanted.as_deref()).await, ..context };
    let is_own = context.does(Difference::ChecksBeforeUpgrade);
    context.tell(Notice::from(UpgradeNotice::PlanChecks).into());
    if !is_own {
        run_checks::root(context, &ignored)?;
    }
    let follows_configuration = context.release.does(Practice::MigratesToConfiguredCoreDns);
    if !follows_configuration {
        corefile::check(context, &client, &Migration::to_default_of(context.release), &ignored).await?;
    }
    let stage = "[upgrade/init config] FATAL";
    let found = cluster_config::fetch(context, &client, &config.timeouts, "upgrade/config").await;
    let Fetched { config: mut found, has_kube_proxy } =
        found.map_err(|source| UpgradeError::Cluster { stage, source })?;
    let migration =
        Migration::of(&ClusterConfiguration { release: context.release, ..found.cluster.clone() });
    if follows_configuration {
        corefile::check(context, &client, &migration, &ignored).await?;
    }
    if is_own {
        found.node_registration.ignore_preflight_errors.clone_from(&ignored);
        run_checks::upgrade(context, &found).await?;
    }
    context.tell(Notice::from(UpgradeNotice::CheckingHealth).into());
    health::check(context, &client, &found, &ignored, Proof::Signs).await?;
    let switches = request.switches;
    if switches.print_config.or(config.plan.print_config).unwrap_or_default() {
        tell_configuration(context, &found.cluster);
    }
    let unstable = Unstable {
        experimental: switches
            .allow_experimental
            .or(config.plan.allow_experimental_upgrades)
            .unwrap_or_default(),
        candidates: switches.allow_candidates.or(config.plan.allow_rc_upgrades).unwrap_or_default(),
    };
    let tell = |notice: UpgradeNotice| context.tell(Notice::from(notice).into());
    tell(UpgradeNotice::FetchingVersions);
    let stage = "[upgrade/versions] FATAL";
    let versions = Versions::observe(&client).await;
    let versions = versions.map_err(|source| UpgradeError::Versions { phase: None, stage, source })?;
    let Some(current) = versions.newest_api_server() else { return Ok(UpgradePlan::default()) };
    tell(UpgradeNotice::ClusterVersion(current.to_string()));
    tell(UpgradeNotice::ProgramVersion(context.release.tag()));
    let named = match wanted {
        Some(version) if is_own => Some(reach::resolve(context, &version).await?),
        wanted => wanted,
    };
    let asking = Asking { context, tell: &tell, named: named.as_deref() };
    let labels = asking.labels(&current, unstable).await?;
    tell(UpgradeNotice::VersionsFetched);
    let etcd = switches.etcd_upgrade.unwrap_or(config.plan.etcd_upgrade);
    let upgrades =
        possible_upgrades(&versions, &current, (context.release, &migration.target), &labels, unstable, etcd);
    let target = named.clone().or_else(|| upgrades.last()?.version().map(str::to_owned)).filter(|_| is_own);
    let target = match target {
        Some(version) => {
            let reach = Reach::of(context, &versions, &version.parse()?, unstable)?;
            match reach.refusal() {
                Some(refusal) if named.is_some() => return Err(refusal),
                // The user named no version, and other listed versions may be reachable, so this is only a finding.
                Some(refusal) => {
                    Some(Target { gates: vec![finding(&refusal)], from: versions.server, version })
                }
                None => Some(gates(context, &client, found, &versions, (reach.from, version), etcd).await?),
            }
        }
        None => None,
    };
    Ok(UpgradePlan { upgrades, configurations: configurations(has_kube_proxy), target })
}

/// The kubeadm release to act as: the user's choice, else the release of the target version, else that of the cluster's
/// next minor version, unless that is only a candidate.
async fn successor(context: Context<'_>, client: &Client, wanted: Option<&str>) -> &'static Release {
    if context.rule.is_choice() {
        return context.release;
    }
    let wanted = wanted.and_then(|version| version.parse::<KubernetesVersion>().ok());
    if let Some(version) = wanted {
        return Release::nearest(version.minor);
    }
    // Ignore errors here: the versions are queried again later, and a failure is reported then.
    let answer = client.get_raw("/version").await.unwrap_or_default();
    let running = answer["gitVersion"].as_str().and_then(|version| version.parse::<KubernetesVersion>().ok());
    running.map_or(context.release, |version| {
        let next = Release::nearest(version.minor + 1);
        if next.is_candidate() { Release::nearest(version.minor) } else { next }
    })
}

/// Turns the refusal of a version into a finding.
fn finding(refusal: &UpgradeError) -> Finding {
    let kind = Kind { name: "KubernetesVersion", code: refusal.code() };
    Finding { remedy: refusal.help(), ..kind.finding(refusal.to_string()) }
}

/// Runs the upgrade gates for a target version.
async fn gates(
    context: Context<'_>,
    client: &Client,
    mut config: InitConfiguration,
    versions: &Versions,
    (from, version): (KubernetesVersion, String),
    etcd: bool,
) -> Result<Target, UpgradeError> {
    set_target(context, &mut config.cluster, version.clone());
    config.patches_directory = kept_patches::directory(context)?;
    let context = Context { release: config.cluster.release, ..context };
    let former = former(context, client, &config.node_registration.name).await;
    let former = former.map_err(|source| UpgradeError::Cluster { stage: "[upgrade/plan] FATAL", source })?;
    let scene =
        Scene { context, client, config: &config, versions, from: from.clone(), to: version.parse()?, etcd };
    let mut gates = gates::look(&scene).await;
    let old = edits::present(context, |component| etcd || component != Component::Etcd)?;
    let succession = Succession { context, old, config: &config, former: former.as_ref() };
    let inherited = succession.inherit(Edits::Stop).await?;
    gates.extend(inherited.findings);
    gates.extend(gates::manifests::check(context.host, &inherited.changes));
    let mut report = Report { findings: gates, verification: None };
    report.ignore(&IgnoredChecks::new(&config.node_registration.ignore_preflight_errors));
    Ok(Target { version, from: format!("v{from}"), gates: report.findings })
}

/// Shows the configuration of the cluster.
pub(super) fn tell_configuration(context: Context<'_>, cluster: &ClusterConfiguration) {
    let text = render_cluster_configuration(cluster);
    context.tell(Notice::from(UpgradeNotice::Configuration(text)).into());
}

fn series(version: &KubernetesVersion) -> String {
    format!("version in the v{}.{} series", version.major, version.minor)
}

/// Resolves release labels such as `stable`.
struct Asking<'a> {
    context: Context<'a>,
    tell: &'a dyn Fn(UpgradeNotice),
    /// The version that the user named. It stands for every label, and the release server is not queried.
    named: Option<&'a str>,
}

impl Asking<'_> {
    async fn labels(&self, current: &KubernetesVersion, unstable: Unstable) -> Result<Labels, UpgradeError> {
        let Self { context, tell, .. } = *self;
        let mut labels = Labels::default();
        match self.ask("stable", "stable version").await {
            Ok(stable) => {
                tell(UpgradeNotice::TargetVersion(stable.text.clone()));
                labels.stable = Some(stable);
            }
            Err(reason) => {
                self.warn("compute.go:114", reason);
                self.warn(
                    "compute.go:115",
                    "Falling back to current kubeadm version as latest stable version",
                );
            }
        }
        let stable = labels.stable.as_ref().map_or(&context.release.version, |stable| &stable.version);
        if !stable.is_older_than(current) {
            let label = format!("stable-{}.{}", current.major, current.minor);
            match self.ask(&label, &series(current)).await {
                Ok(patch) => labels.patch = Some(self.told(series(current), patch)),
                Err(reason) => self.warn("compute.go:178", reason),
            }
        }
        if unstable != Unstable::default() {
            let latest = self.ask("latest", "experimental version").await.map_err(UpgradeError::Label)?;
            let latest = self.told("experimental version".into(), latest);
            let label = format!("latest-1.{}", latest.version.minor.saturating_sub(1));
            let previous = self.ask(&label, "previous version").await.map_err(UpgradeError::Label)?;
            labels.previous = Some(self.told("previous version".into(), previous));
            labels.latest = Some(latest);
        }
        Ok(labels)
    }

    fn told(&self, what: String, label: Label) -> Label {
        if self.named.is_none() || !self.context.does(Difference::NamesPlannedVersion) {
            (self.tell)(UpgradeNotice::LatestVersion { what, version: label.text.clone() });
        }
        label
    }

    /// Resolves one label. Without network access, the label resolves to the version of this kubeadm release.
    async fn ask(&self, label: &str, what: &str) -> Result<Label, String> {
        let could_not = if self.context.release.does(Practice::CapitalizesUpgradeErrors) {
            "Couldn't"
        } else {
            "couldn't"
        };
        let text = match self.named {
            Some(version) => version.to_owned(),
            None => {
                let answer = match VersionRequest::parse(label) {
                    Ok(request) => load::resolve_version(self.context, request).await,
                    Err(e) => Err(e.into()),
                };
                let answer =
                    answer.map_err(|e| format!("{could_not} fetch latest {what} from the internet: {e}"))?;
                answer.ok_or_else(|| format!("{could_not} fetch latest {what} from the internet"))?
            }
        };
        match text.parse() {
            Ok(version) => Ok(Label { text, version }),
            Err(e) => {
                let what = if self.named.is_some() { "version " } else { "latest " }.to_owned() + what;
                Err(format!("{could_not} parse {what}: {e}"))
            }
        }
    }

    fn warn(&self, source: &'static str, message: impl Into<String>) {
        let prefix = WarningPrefix::PhaseWarning("upgrade/versions");
        self.context.tell(Warning::new(message).at(source).prefixed(prefix).into());
    }
}

/// The stored configurations. Each has the API version that Kubewright writes, or was regenerated while it was read.
fn configurations(has_kube_proxy: bool) -> Vec<ConfigState> {
    let all =
        [("kubeproxy.config.k8s.io", "v1alpha1", has_kube_proxy), ("kubelet.config.k8s.io", "v1beta1", true)];
    let state = |(group, version, is_stored): (_, _, bool)| ConfigState {
        group,
        current: is_stored.then_some(version),
        preferred: version,
    };
    all.map(state).to_vec()
}
