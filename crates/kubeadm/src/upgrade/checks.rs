//! The checks that run before an upgrade changes anything.

use cluster::api::version::KubernetesVersion;
use cluster::artifacts::addons::corefile_versions::Migration;
use cluster::artifacts::static_pod::Component;
use cluster::kube::{Deadline, Poll};

use super::corefile;

use super::error::UpgradeError;
use super::gates::manifests::ETCD_UNAPPLIED;
use super::gates::{self, Scene};
use super::health::{self, Proof};
use super::policy::Objections;
use super::reach::Reach;
use super::request::UpgradeRequest;
use super::resolve::Upgrade;
use super::versions::Versions;
use crate::context::event::Notice;
use crate::context::event::upgrade::{Scope, UpgradeNotice};
use crate::context::finding::Finding;
use crate::context::question::{Question, confirm};
use crate::control_plane::edits::{self, Edits, Inherited, Succession};
use crate::observed::manifest::Manifest;
use crate::observed::this_node;
use crate::preflight::upgrade_check::UpgradeCheck;
use crate::preflight::{PreflightError, run_checks};
use crate::situation::{SERVER_TIMEOUT, StoredVersion};
use crate::{Difference, Event};

impl Upgrade<'_> {
    /// Checks the host and the cluster, and asks the user to confirm.
    pub async fn check(&self, request: &mut UpgradeRequest<'_>) -> Result<(), UpgradeError> {
        let Self { context, client, settings, config, .. } = self;
        self.tell(UpgradeNotice::Preflight(request.scope));
        run_checks::upgrade(*context, config).await?;
        if request.scope == Scope::Node {
            let mut findings = Vec::new();
            if context.does(Difference::ChecksBeforeUpgrade) {
                let inherited = self.inherit(request.edits).await?;
                findings.extend(inherited.findings.clone());
                findings.extend(self.check_manifests(&inherited));
                findings.extend(gates::etcd::check_new_tag(*context, &inherited.changes).await);
                findings.extend(gates::this_host::check(context.host, config));
                findings.extend(gates::this_host::check_waiting_kubelet(*context, client, config).await);
                if self.selection.includes("control-plane") {
                    findings.extend(gates::etcd::check_events(*context, &config.cluster).await);
                }
            }
            return health::report_findings(*context, findings, &settings.ignored).map_err(Into::into);
        }
        corefile::check(*context, client, &Migration::of(&config.cluster), &settings.ignored).await?;
        if context.does(Difference::ChecksBeforeUpgrade) {
            // The gates go first: they name a cause at once, while the health check's Job takes a minute to fail.
            let (versions, from) = self.check_version().await?;
            self.look_through_gates(&versions, from, request.edits).await?;
            self.check_health().await?;
        } else {
            self.check_health().await?;
            self.check_version().await?;
        }
        let question = Question::new("[upgrade] Are you sure you want to proceed?");
        Ok(confirm(*context, &question, !settings.ask, request.answers)?)
    }

    /// Checks that the cluster is healthy and can run a Job.
    async fn check_health(&self) -> Result<(), PreflightError> {
        self.tell(UpgradeNotice::CheckingHealth);
        health::check(self.context, &self.client, &self.config, &self.settings.ignored, Proof::Job).await
    }

    /// Runs the checks that kubeadm does not have.
    async fn look_through_gates(
        &self,
        versions: &Versions,
        from: KubernetesVersion,
        edits: Edits,
    ) -> Result<(), UpgradeError> {
        let Self { context, client, settings, config, .. } = self;
        let to = config.cluster.kubernetes_version.parse()?;
        let scene = Scene { context: *context, client, config, versions, from, to, etcd: settings.etcd };
        let mut findings = gates::look(&scene).await;
        let inherited = self.inherit(edits).await?;
        findings.extend(inherited.findings.clone());
        findings.extend(self.check_manifests(&inherited));
        Ok(health::report_findings(*context, findings, &settings.ignored)?)
    }

    /// Checks the new manifests. Settings of etcd that this run skips are work that remains.
    fn check_manifests(&self, inherited: &Inherited) -> Vec<Finding> {
        let findings = gates::manifests::check(self.context.host, &inherited.changes);
        if findings.iter().any(|finding| finding.message.starts_with(ETCD_UNAPPLIED)) {
            self.context.tell(Event::unfinished(ETCD_UNAPPLIED));
        }
        findings
    }

    /// What the new manifests inherit from those that this run replaces.
    pub async fn inherit(&self, edits: Edits) -> Result<Inherited, UpgradeError> {
        let Self { context, config, settings, .. } = self;
        let replaces = self.selection.includes("control-plane") && this_node::has_control_plane(context.host);
        let old = edits::present(*context, |component| {
            replaces && (settings.etcd || component != Component::Etcd)
        })?;
        let is_ignored = edits == Edits::Stop && UpgradeCheck::ManifestEdits.is_named_in(&settings.ignored);
        let edits =
            if is_ignored || !context.does(Difference::AsksAboutManifestEdits) { Edits::Drop } else { edits };
        Ok(Succession { context: *context, old, config, former: self.former.as_ref() }.inherit(edits).await?)
    }

    /// Keeps `upgrade node` from following a stored version that a restore or an old file has set back.
    pub async fn check_direction(&self, scope: Scope) -> Result<(), UpgradeError> {
        let (context, stored) = (self.context, &self.config.cluster.kubernetes_version);
        let Some(own) = Manifest::read(context.host, Component::KubeApiServer)?.and_then(|it| it.version())
        else {
            return Ok(());
        };
        let older = stored.parse::<KubernetesVersion>().ok().filter(|stored| stored.is_older_than(&own));
        let follows = scope == Scope::Node && self.selection.includes("control-plane");
        let Some(older) = older.filter(|_| follows) else { return Ok(()) };
        let observe = async || StoredVersion::observe(context.host, &self.client, &own, &older).await;
        let version = Poll::patient().retry(Deadline::after(SERVER_TIMEOUT), observe).await;
        let stage =
            "cannot tell whether another API server runs the older version of the cluster configuration";
        let version = version.map_err(|source| UpgradeError::Versions { phase: None, stage, source })?;
        let Some(doubt) = version.doubt() else { return Ok(()) };
        let refuses = context.does(Difference::ChecksBeforeUpgrade)
            && !UpgradeCheck::Downgrade.is_named_in(&self.settings.ignored);
        let found = if refuses { gates::error } else { gates::warning };
        let message = format!(
            "this node runs v{own}, and the cluster configuration would downgrade it to {stored}, which {doubt}"
        );
        let finding = found(
            UpgradeCheck::Downgrade,
            message,
            &format!("{}: kubewright etcd reconcile", version.advice()),
        );
        Ok(health::report_findings(context, vec![finding], &[])?)
    }

    /// Checks that the cluster can go to the target version, and returns what runs in it, and its current version.
    async fn check_version(&self) -> Result<(Versions, KubernetesVersion), UpgradeError> {
        let phase = Some("preflight");
        let stage = "Unable to fetch cluster version";
        let versions = Versions::observe(&self.client).await;
        let versions = versions.map_err(|source| UpgradeError::Versions { phase, stage, source })?;
        let version = &self.config.cluster.kubernetes_version;
        self.tell(UpgradeNotice::Chosen(version.clone()));
        self.tell(UpgradeNotice::ClusterVersion(versions.server.clone()));
        self.tell(UpgradeNotice::ProgramVersion(self.context.release.tag()));
        let to: KubernetesVersion = version.parse()?;
        if to.minor != self.context.release.version.minor && self.context.does(Difference::NamesRelease) {
            self.context.tell(Event::warning(self.context.identity()));
        }
        let reach = Reach::of(self.context, &versions, &to, self.settings.unstable)?;
        let Objections { fatal, overridable } = &reach.objections;
        match reach.refusal() {
            Some(_) if fatal.is_empty() && self.settings.force => {
                self.tell(UpgradeNotice::Overridden(overridable.clone()));
            }
            Some(refusal) => return Err(refusal),
            None => {}
        }
        Ok((versions, reach.from))
    }

    fn tell(&self, notice: UpgradeNotice) {
        self.context.tell(Notice::from(notice).into());
    }
}
