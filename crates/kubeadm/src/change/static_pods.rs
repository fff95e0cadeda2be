//! Replaces the static Pods of a control plane with those of another version.
//!
//! All backups are made first. If the new Pods do not become healthy, the old ones are restored. Corresponds to upstream's
//! `phases/upgrade/staticpods.go`.

use std::path::{Path, PathBuf};

use cluster::api::internal::ClusterConfiguration;
use cluster::api::version::KubernetesVersion;
use cluster::artifacts::etcd_overrides::EtcdOverrides;
use cluster::artifacts::static_pod::Component;
use host::files::FileSpec;
use host::{Explain, Host, Observe};

use crate::Context;
use crate::Difference;
use crate::actions::bundled::Bundled;
use crate::actions::certificates::kept_pairs;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::disruption::{Disruption, Outage};
use crate::actions::components::static_pod_host::{Manifest, StaticPodHost, image_tag};
use crate::actions::components::witness::Witness;
use crate::actions::error::ChangeError;
use crate::actions::etcd::member_host::EtcdMemberHost;
use crate::actions::etcd::take::{Form, take};
use crate::actions::kubelet::former_kubelet::{FormerKubelet, wait_for_exit};
use crate::actions::kubelet::service;
use crate::certs::renew_of;
use crate::context::WithoutProgress;
use crate::context::event::Notice;
use crate::context::event::upgrade::UpgradeNotice;
use crate::observed::etcd::status::raised;
use crate::observed::evidence::{self, COMPONENTS_UNHEALTHY};
use crate::observed::lifelines::Loss;
use crate::observed::stacked_etcd::{self, EtcdAccessError};
use crate::situation::Permit;

/// The file name of the etcd snapshot in the backup directory.
pub(crate) const SNAPSHOT: &str = "etcd-snapshot.db";

/// The new static Pods, and how to install them.
#[derive(Clone, Debug)]
pub struct StaticPods {
    /// The manifests by component, in the order in which components depend on each other.
    pub manifests: Vec<(&'static str, String)>,
    /// The node that runs them.
    pub site: StaticPodHost,
    /// The backup directory for the old manifests. Backups from a killed run are kept, because they are the originals.
    pub backup: PathBuf,
    /// Renew the certificates of the components that change.
    pub renew_certificates: bool,
    /// The configuration for renewing certificates.
    pub cluster: ClusterConfiguration,
    /// The losses that the user has accepted by name.
    pub accepted: Vec<Loss>,
    /// A kubelet of the new release that may start the new Pods, because the node is drained.
    pub kubelet: Option<(Bundled, FormerKubelet)>,
}

impl StaticPods {
    /// What stops, also for the rollback of a killed run; `None` if nothing does.
    pub(crate) fn outage(&self, context: Context<'_>) -> Result<Option<Outage>, ChangeError> {
        let quiet = Context { reporter: &WithoutProgress(context.reporter), ..context };
        let mut components = self.site.replaced(context.host, &self.backup)?;
        components.extend(replacements(quiet, self)?.iter().map(|it| it.user));
        // The etcd for events has a check of its own, which the user can override.
        Ok((!components.is_empty()).then(|| Outage::of(&components).with_overrides(EtcdOverrides::default())))
    }

    /// The desired and the current tag, if the component is an etcd that is newer than its `new` manifest.
    fn newer_etcd(&self, host: &dyn Observe, component: &str, new: &str) -> Option<(String, String)> {
        let path = (component == Component::Etcd.name()).then(|| self.site.manifest(component))?;
        older_than(new.as_bytes(), &host.read(&path).ok()??)
    }

    /// What a dry run shows.
    pub(super) fn would_write(&self, host: &dyn Observe) -> Vec<Notice> {
        let file = |(component, content): &(&str, String)| {
            let path = self.site.manifest(component);
            match self.newer_etcd(host, component, content) {
                Some((desired, current)) => UpgradeNotice::EtcdStays { desired, current }.into(),
                None => Notice::WouldWriteFile { path, content: content.clone() },
            }
        };
        self.manifests.iter().map(file).collect()
    }
}

/// A manifest that is to be replaced.
struct Replacement<'a> {
    user: Component,
    component: &'static str,
    path: PathBuf,
    old: Vec<u8>,
    new: &'a str,
}

impl Replacement<'_> {
    fn is_etcd(&self) -> bool {
        self.user == Component::Etcd
    }
}

/// Replaces the manifests that differ. If the new Pods do not become healthy, restores the old ones.
/// Returns whether the new kubelet has started them.
pub(super) async fn perform(
    context: Context<'_>,
    permit: &Permit,
    wanted: &StaticPods,
    api: &mut ApiAccess,
) -> Result<bool, ChangeError> {
    let replacements = replacements(context, wanted)?;
    for (component, new) in &wanted.manifests {
        let is_skipped = context.does(Difference::ChecksBeforeUpgrade)
            && wanted.newer_etcd(context.host, component, new).is_some();
        if !is_skipped && !replacements.iter().any(|replacement| replacement.component == *component) {
            context.tell(Notice::from(UpgradeNotice::ComponentUnchanged(component)).into());
        }
    }
    let Some(outage) = wanted.outage(context)? else {
        forget_pairs(context.host, wanted);
        wanted.site.wait(context, api).await?;
        return wanted.site.wait_for_connections(context, api).await.map(|()| false);
    };
    // DIFFERS: etcd members stop one at a time, however many nodes are upgraded at once. With kubeadm, two of three can stop
    // together, and all writes fail.
    Disruption::during(context, permit, &outage, async |it| {
        replace(context, it, wanted, api, replacements).await
    })
    .await
}

async fn replace(
    context: Context<'_>,
    disruption: &Disruption,
    wanted: &StaticPods,
    api: &mut ApiAccess,
    replacements: Vec<Replacement<'_>>,
) -> Result<bool, ChangeError> {
    let (host, site) = (context.host, &wanted.site);
    let tell = |notice: UpgradeNotice| context.tell(Notice::from(notice).into());
    let begun = if replacements.is_empty() {
        // A killed run may have installed the new manifests a moment ago, so still wait for the Pods.
        site.wait(context, api).await.map(|()| false)
    } else {
        if let Err(e) = prepare(context, wanted, api, &replacements).await {
            forget_pairs(host, wanted);
            return Err(e);
        }
        let new: Vec<Manifest<'_>> = replacements.iter().map(|it| (it.user, it.new.as_bytes())).collect();
        let before = if context.does(Difference::HoldsLifelines) {
            Witness::observe(host, api, &wanted.accepted).await
        } else {
            Witness::default()
        };
        match put(context, disruption, wanted, api, &new).await {
            Ok(has_new_kubelet) => before.confirm(host, api, site.limit).await.map(|()| has_new_kubelet),
            failed => failed,
        }
    };
    let begun = match begun {
        Ok(has_new_kubelet) => site.wait_for_connections(context, api).await.map(|()| has_new_kubelet),
        failed => failed,
    };
    let mut failure = match begun {
        Ok(has_new_kubelet) => {
            kept_pairs::forget(host, &wanted.backup)?;
            replacements.iter().for_each(|it| tell(UpgradeNotice::ComponentUpgraded(it.component)));
            return Ok(has_new_kubelet);
        }
        Err(failure) => failure,
    };
    if site.replaced(host, &wanted.backup)?.is_empty() {
        forget_pairs(host, wanted);
        wanted.kubelet.iter().try_for_each(|(_, former)| former.restore(host).map(drop))?;
        return Err(failure);
    }
    if let ChangeError::ComponentsUnhealthy { failures } = &mut failure {
        // Collect the logs of the new components now, because the rollback removes their containers.
        failures.extend(evidence::gather(host, COMPONENTS_UNHEALTHY));
    }
    let back = match site
        .put_back(context, disruption, api, (&wanted.backup, &wanted.cluster.kubernetes_version))
        .await
    {
        Ok(()) => kept_pairs::forget(host, &wanted.backup).map_err(ChangeError::from),
        failed => failed,
    };
    let snapshot = wanted.backup.join(SNAPSHOT);
    Err(ChangeError::RolledBack {
        source: Box::new(failure),
        snapshot: host.info(&snapshot)?.map(|_| snapshot),
        remaining: back.err().map(|e| host::Diagnostic::of(&e).one_line()),
    })
}

/// Puts the manifests in place, with the new kubelet if all static Pods restart anyway. Returns whether that kubelet runs them.
async fn put(
    context: Context<'_>,
    disruption: &Disruption,
    wanted: &StaticPods,
    api: &ApiAccess,
    manifests: &[Manifest<'_>],
) -> Result<bool, ChangeError> {
    let (host, site) = (context.host, &wanted.site);
    let components = site.components(host)?;
    let put = site.put(context, disruption, api, manifests);
    let Some((new, former)) = wanted.kubelet.as_ref().filter(|_| manifests.len() == components.len()) else {
        return put.await.map(|()| false);
    };
    if !former.replace(host, new)? {
        return put.await.map(|()| false);
    }
    tokio::select! {
        done = put => return done.map(|()| true),
        () = wait_for_exit(host) => {}
    }
    former.restore(host)?;
    site.put(context, disruption, api, manifests).await.map(|()| false)
}

/// Makes all backups, renews certificates, and checks that the runtime and the kubelet work. Running components are not
/// affected.
async fn prepare(
    context: Context<'_>,
    wanted: &StaticPods,
    api: &mut ApiAccess,
    replacements: &[Replacement<'_>],
) -> Result<(), ChangeError> {
    let (host, site) = (context.host, &wanted.site);
    let tell = |notice: UpgradeNotice| context.tell(Notice::from(notice).into());
    site.runtime().await?;
    service::prove_kubelet(context).await?;
    host.create_directories(&wanted.backup, 0o700)?;
    for Replacement { component, old, .. } in replacements {
        let path = wanted.backup.join(format!("{component}.yaml"));
        if host.info(&path)?.is_none() {
            host.write_file(&FileSpec::new(&path, 0o600, old))?;
        }
    }
    if replacements.iter().any(Replacement::is_etcd) {
        save_etcd(host, wanted, api).await?;
    }
    kept_pairs::keep(host, Path::new(&wanted.cluster.certificates_dir), &wanted.backup)?;
    if wanted.renew_certificates {
        for replacement in replacements {
            renew(context, &wanted.cluster, Some(replacement.user)).await?;
        }
    }
    for Replacement { component, path, .. } in replacements {
        let backup = wanted.backup.join(format!("{component}.yaml"));
        tell(UpgradeNotice::ReplacingManifest { manifest: path.clone(), backup });
    }
    tell(UpgradeNotice::WaitingForComponents(site.limit));
    Ok(())
}

/// Removes the backups of keys after an attempt that changed nothing, provided that all keys in use match their
/// certificates. Errors are ignored, so that the original error is the one reported.
fn forget_pairs(host: &dyn Host, wanted: &StaticPods) {
    let certificates = Path::new(&wanted.cluster.certificates_dir);
    if kept_pairs::mend(host, certificates, &wanted.backup).is_ok() {
        let _ = kept_pairs::forget(host, &wanted.backup);
    }
}

/// Checks that etcd can do without this member for a while, and takes a snapshot. A newer etcd may change its files so that
/// the old version cannot read them.
async fn save_etcd(host: &dyn Host, wanted: &StaticPods, api: &mut ApiAccess) -> Result<(), ChangeError> {
    let administrator = api.administrator(host).await?;
    let certificates = Path::new(&wanted.cluster.certificates_dir);
    let client = stacked_etcd::connect(host, certificates, &administrator, wanted.site.limit).await?;
    let mut members = client.members().await.map_err(EtcdAccessError::from)?;
    // Ignore learners, which a killed `join` may have left.
    members.retain(|member| !member.is_learner);
    let healthy = client.healthy(&members).await.len();
    if healthy < members.len() {
        return Err(ChangeError::Refused {
            reason: format!("etcd cluster is not healthy: only {healthy} of {} members respond", members.len()),
            help: "start the other members first; without them etcd would lose quorum while this member is replaced"
                .into(),
        });
    }
    // During an alarm etcd accepts no writes, so no new component would become healthy.
    let alarms = client.alarms().await.map_err(EtcdAccessError::from)?;
    if let Some(raised) = raised(&alarms, &members).first() {
        return Err(ChangeError::Refused {
            reason: format!("etcd accepts no writes: {raised}"),
            help: "fix the cause of the alarm, then disarm it: kubewright etcd alarm disarm".into(),
        });
    }
    let file = wanted.backup.join(SNAPSHOT);
    let data = EtcdMemberHost::observe(host)?.map(|member| member.directory);
    // The snapshot comes from the first endpoint. The Pod of a removed node stays for about a minute, and names one too.
    let mut endpoints = client.endpoints().to_vec();
    endpoints.sort_by_key(|endpoint| !members.iter().any(|member| member.client_urls.contains(endpoint)));
    take(host, &client.at(&endpoints), &file, Form::Plain, data.as_deref()).await?;
    Ok(())
}

/// The manifests whose current content differs from the new one.
fn replacements<'a>(
    context: Context<'_>,
    wanted: &'a StaticPods,
) -> Result<Vec<Replacement<'a>>, ChangeError> {
    let host = context.host;
    let mut found = Vec::new();
    for (component, new) in &wanted.manifests {
        let Some(user) = Component::ALL.into_iter().find(|it| it.name() == *component) else { continue };
        let path = wanted.site.manifest(component);
        let old = host.read(&path)?.ok_or_else(|| ChangeError::Missing {
            path: path.clone(),
            made_by: "kubeadm init phase control-plane all",
        })?;
        if *component == Component::Etcd.name()
            && let Some((desired, current)) = older_than(new.as_bytes(), &old)
        {
            context.tell(Notice::from(UpgradeNotice::EtcdStays { desired, current }).into());
            continue;
        }
        if !say_the_same(&host::text::lossy(&old), new) {
            found.push(Replacement { user, component, path, old, new });
        }
    }
    Ok(found)
}

/// The image tags of both manifests, if the desired one is older than the current one.
pub(crate) fn older_than(desired: &[u8], current: &[u8]) -> Option<(String, String)> {
    let (desired, current) = (image_tag(desired)?, image_tag(current)?);
    let parse = |tag: &str| tag.parse::<KubernetesVersion>().ok();
    parse(&desired)?.is_older_than(&parse(&current)?).then_some((desired, current))
}

/// Whether two manifests mean the same Pod, whatever their layout.
fn say_the_same(a: &str, b: &str) -> bool {
    match (yaml::parse(a), yaml::parse(b)) {
        (Ok(a), Ok(b)) => a.root.to_json() == b.root.to_json(),
        _ => false,
    }
}

/// Renews the certificates that one component uses, or with `None` those that no component uses.
pub(super) async fn renew(
    context: Context<'_>,
    cluster: &ClusterConfiguration,
    user: Option<Component>,
) -> Result<(), ChangeError> {
    renew_of(context, cluster, user).await.map_err(|e| ChangeError::Renewal {
        code: e.code(),
        help: e.help(),
        source: Box::new(e),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layout_does_not_make_a_manifest_another_one() {
        assert!(say_the_same("a: 1\nb: [x]\n", "b:\n- x\na: 1\n"));
        assert!(!say_the_same("a: 1\n", "a: 2\n"));
        assert!(!say_the_same("a: [", "a: ["));
    }
}
