//! Rolls back or finishes an interrupted upgrade.
//!
//! The point of no return is the moment at which the control plane is healthy in the new version. From then on, API servers
//! may have stored data that older ones cannot read. Before that point the old manifests are restored; after it the upgrade
//! can only be finished.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::internal::Timeouts;
use cluster::artifacts::layout;
use host::diagnostic::ExitStatus;
use host::service::ServiceAction;
use host::{Code, Explain, Host, HostError, ShellWord};
use thiserror::Error;
use tokio::time::sleep;

use super::{drain_and_replace, guard};
use crate::Context;
use crate::actions::certificates::kept_pairs;
use crate::actions::cluster::api::ApiAccess;
use crate::actions::components::disruption::Disruption;
use crate::actions::components::static_pod_host::StaticPodHost;
use crate::actions::error::ChangeError;
use crate::actions::kubelet::new_settings::bring_back;
use crate::actions::kubelet::service::perform;
use crate::context::event::Notice;
use crate::context::event::upgrade::UpgradeNotice;
use crate::observed::this_node;
use crate::plan::{Entry, Fold, Record, RecordError, RunState};
use crate::situation::records::{NO_RETURN, REPLACE, UPGRADE};
use crate::situation::{Operation, Permit};

/// The keys of an upgrade's recorded intent: the version, the command line, and the certificate directory.
pub(super) const VERSION: &str = "version";
pub(super) const WORDS: &str = "words";
pub(super) const CERTIFICATES: &str = "certificates";
/// The key of [`kubelet_backups`] at the start.
pub(super) const BACKUPS: &str = "backups";
/// The step that the record names as failed when an interrupted upgrade is rolled back.
const UNDO: &str = "undo";
/// How often the guard tries to take the lock.
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Why an interrupted upgrade was not rolled back.
#[derive(Debug, Error)]
pub enum SettleError {
    /// The host cannot be inspected, or another run holds the lock.
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Record(#[from] RecordError),
    /// Restoring the old version failed.
    #[error("the earlier version did not become healthy again")]
    Change(#[from] ChangeError),
    /// The upgrade has passed the point of no return.
    #[error("the upgrade to {version} can no longer be rolled back")]
    Passed {
        version: String,
        /// The command line of the upgrade.
        words: Vec<String>,
    },
}

impl Explain for SettleError {
    fn inner(&self) -> Option<&dyn Explain> {
        Some(match self {
            Self::Host(e) => e,
            Self::Change(e) => e,
            _ => return None,
        })
    }

    fn code(&self) -> Code {
        match self {
            Self::Passed { .. } => Code("upgrade.no-return"),
            Self::Record(_) => Code("record.unusable"),
            Self::Host(_) | Self::Change(_) => self.inner_code(),
        }
    }

    fn help(&self) -> Option<String> {
        match self {
            Self::Passed { words, .. } => Some(format!(
                "finish it: kubewright {}; to remove this host from its cluster instead: kubewright reset",
                ShellWord::line(words.iter().map(String::as_str))
            )),
            _ => self.inner()?.help(),
        }
    }

    fn exit_status(&self) -> ExitStatus {
        match self {
            Self::Passed { .. } => ExitStatus::Unsafe,
            _ => self.inner().map_or(ExitStatus::General, Explain::exit_status),
        }
    }
}

/// What happened to an interrupted upgrade.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Settled {
    Nothing,
    /// The upgrade to this version was rolled back.
    TakenBack(String),
    /// The upgrade must be finished by running this command line again.
    GoOn(Vec<String>),
}

/// Whether an interrupted upgrade has passed the point of no return.
pub(super) fn has_passed(fold: &Fold) -> bool {
    fold.done.iter().any(|step| step == NO_RETURN)
}

/// The backup directory of the old manifests, if the interrupted upgrade can still be rolled back.
pub(super) fn kept(fold: &Fold) -> Option<PathBuf> {
    let touched = fold.touched.iter().filter(|_| fold.state == RunState::Unfinished && !has_passed(fold));
    touched.filter(|touch| touch.verb == REPLACE).map(|touch| touch.target.clone().into()).next()
}

/// The backup of the kubelet's configuration from the first of several interrupted runs. Later runs may have backed up a
/// configuration with which the kubelet does not start.
pub(super) fn kept_settings(fold: &Fold) -> Option<PathBuf> {
    let is_copy = |target: &&Path| {
        target.starts_with(layout::TEMP_DIR)
            && target.file_name() == Path::new(layout::KUBELET_CONFIG).file_name()
    };
    fold.touched.iter().map(|touch| Path::new(&touch.target)).find(is_copy).map(Path::to_path_buf)
}

/// Whether an upgrade has installed manifests that have not become healthy. Also true if that cannot be determined.
pub(super) fn is_half_done(host: &dyn Host, fold: &Fold) -> bool {
    let replaced = kept(fold).map(|kept| {
        StaticPodHost::observe(host, Timeouts::default().upgrade_manifests).replaced(host, &kept)
    });
    replaced.is_some_and(|replaced| replaced.map_or(true, |components| !components.is_empty()))
}

/// Whether an upgrade to `version` resumes an interrupted one.
pub(super) fn goes_on(fold: &Fold, version: &str) -> bool {
    fold.state == RunState::Unfinished && fold.intent.get(VERSION).is_some_and(|earlier| earlier == version)
}

/// The version and state of the last upgrade, unless an `init` or `join` has run since.
pub fn latest(context: Context<'_>) -> Result<Option<(String, RunState)>, RecordError> {
    let fold = |operation| Record::of(context.state_directory, operation).load(context.host);
    let upgrade = fold(UPGRADE)?;
    let is_latest = ["init", "join"]
        .into_iter()
        .all(|operation| fold(operation).map_or(true, |made| made.began < upgrade.began));
    let version = upgrade.intent.get(VERSION).cloned().unwrap_or_default();
    Ok((is_latest && upgrade.state != RunState::None).then_some((version, upgrade.state)))
}

/// The command line of the last upgrade, if it was interrupted.
pub fn unfinished_command(context: Context<'_>) -> Result<Option<Vec<String>>, SettleError> {
    if !matches!(latest(context)?, Some((_, RunState::Unfinished))) {
        return Ok(None);
    }
    Ok(Some(words(&Record::of(context.state_directory, UPGRADE).load(context.host)?)))
}

/// The command line of the last upgrade, if it failed and left nothing to resume, as after a blocked drain of a worker node.
pub fn failed_command(context: Context<'_>) -> Result<Option<Vec<String>>, SettleError> {
    let record = Record::of(context.state_directory, UPGRADE);
    let entries = record.entries(context.host)?;
    let has_failed =
        matches!(entries.as_slice(), [.., Entry::Failed { step, .. }, Entry::End] if step != UNDO);
    if !has_failed || latest(context)?.is_none() {
        return Ok(None);
    }
    Ok(Some(words(&record.load(context.host)?)))
}

fn words(fold: &Fold) -> Vec<String> {
    fold.intent.get(WORDS).and_then(|words| serde_json::from_str(words).ok()).unwrap_or_default()
}

/// Rolls back an interrupted upgrade, if that is still possible.
pub async fn roll_back(context: Context<'_>) -> Result<Settled, SettleError> {
    let permit = guard::take_over(context, Operation::Undo).await?;
    let settled = undo(context, &permit).await?;
    guard::remove(context)?;
    Ok(settled)
}

/// The guard's job: waits until no upgrade is running, then rolls back an interrupted one or returns how to finish it.
pub async fn settle(context: Context<'_>) -> Result<Settled, SettleError> {
    let permit = wait_for_lock(context).await?;
    match undo(context, &permit).await {
        Err(SettleError::Passed { words, .. }) => Ok(Settled::GoOn(words)),
        settled => {
            let settled = settled?;
            guard::remove(context)?;
            Ok(settled)
        }
    }
}

/// Removes the guard's service after the guard has finished an upgrade.
pub fn relieve(context: Context<'_>) -> Result<(), SettleError> {
    Ok(guard::remove(context)?)
}

async fn wait_for_lock(context: Context<'_>) -> Result<Permit, HostError> {
    loop {
        match Permit::on_host(context, Operation::UpgradeSettle) {
            Err(HostError::Locked { .. }) => sleep(LOCK_RETRY_INTERVAL).await,
            locked => return locked,
        }
    }
}

async fn undo(context: Context<'_>, permit: &Permit) -> Result<Settled, SettleError> {
    let host = context.host;
    let record = Record::of(context.state_directory, UPGRADE);
    let fold = record.load(host)?;
    if fold.state != RunState::Unfinished {
        return Ok(Settled::Nothing);
    }
    let intent = |name: &str| fold.intent.get(name).cloned().unwrap_or_default();
    let version = intent(VERSION);
    let has_control_plane = this_node::has_control_plane(host);
    if kept(&fold).is_some()
        && let Ok(then) = intent(BACKUPS).parse::<usize>()
        && kubelet_backups(host)? > then
    {
        // kubeadm has finished the upgrade since, so a rollback would be a downgrade.
        record.append(host, &Entry::End)?;
        return Ok(Settled::Nothing);
    }
    // The upgrade of a worker node can always be finished, so it is never rolled back.
    if !has_control_plane || has_passed(&fold) {
        return Err(SettleError::Passed { version, words: words(&fold) });
    }
    if let Some(kept) = kept(&fold) {
        let limits = Timeouts::default();
        let site = StaticPodHost::observe(host, limits.upgrade_manifests);
        context.tell(Notice::from(UpgradeNotice::TakingBack(version.clone())).into());
        let api = ApiAccess::new(layout::ADMIN_KUBECONFIG.into(), None, limits.kubernetes_api_call);
        if let Some(certificates) = fold.intent.get(CERTIFICATES) {
            kept_pairs::mend(host, Path::new(certificates), &kept)?;
        }
        site.put_back(context, &Disruption::exempt(permit)?, &api, (&kept, &version)).await?;
        kept_pairs::forget(host, &kept)?;
    }
    // The kubelet may not start with the new configuration.
    if let Some(former) = kept_settings(&fold) {
        bring_back(host, &former)?;
        let told = perform(host, ServiceAction::Restart, context.called_as)?;
        told.into_iter().for_each(|event| context.tell(event));
    }
    if fold.touched.iter().any(|touch| touch.verb == "drain") {
        drain_and_replace::undo_drain(context).await;
    }
    record.append(host, &Entry::Failed { step: UNDO.into(), code: "change.rolled-back".into() })?;
    record.append(host, &Entry::End)?;
    Ok(Settled::TakenBack(version))
}

/// The number of backups of the kubelet's configuration. Every upgrade that gets past its control plane adds one.
pub(super) fn kubelet_backups(host: &dyn Host) -> Result<usize, HostError> {
    let backups = host.list(Path::new(layout::TEMP_DIR))?.unwrap_or_default();
    Ok(backups.iter().filter(|name| name.to_string_lossy().starts_with("kubeadm-kubelet-config")).count())
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;
    use crate::testbed::{Testbed, stored};

    const REPLACING: &str = r#""verb":"replace""#;
    const ENDED: &str = r#"{"entry":"end"}"#;
    const OLD_MANIFESTS: &str = "/etc/kubernetes/tmp/kubeadm-backup-manifests-2026-12-20-15-19-10";

    /// A machine with a version 1 record of an upgrade, cut after the line that contains `last`.
    fn machine(last: &str) -> Testbed {
        let upgrade = String::from_utf8(stored("records/upgrade.jsonl")).unwrap();
        let end = upgrade.find(last).unwrap();
        let end = end + upgrade[end..].find('\n').unwrap() + 1;
        let mut machine = FakeHost::ready();
        machine
            .file("/var/lib/kubewright/records/init.jsonl", stored("records/init.jsonl"))
            .file("/var/lib/kubewright/records/upgrade.jsonl", &upgrade[..end])
            .file("/etc/kubernetes/manifests/kube-apiserver.yaml", "");
        Testbed::new(machine)
    }

    #[test]
    fn an_upgrade_of_version_1_is_the_latest_thing_that_happened() {
        let (found, _) = machine(ENDED).run(async |context| latest(context));
        assert_eq!(found.unwrap(), Some(("v1.37.0".into(), RunState::Finished)));
    }

    #[test]
    fn an_upgrade_that_version_1_has_not_finished_is_rolled_back_or_finished() {
        let (fold, _) = machine(REPLACING)
            .run(async |context| Record::of(context.state_directory, UPGRADE).load(context.host));
        assert_eq!(kept(&fold.unwrap()), Some(OLD_MANIFESTS.into()));

        let (settled, _) =
            machine(&format!(r#""done","step":"{NO_RETURN}""#)).run(async |context| settle(context).await);
        let words = ["upgrade", "apply", "v1.37.0", "--yes", "--ignore-preflight-errors=SystemVerification"];
        assert_eq!(settled.unwrap(), Settled::GoOn(words.map(String::from).into()));
    }

    fn load(bed: &Testbed) -> Fold {
        Record::of(Path::new("/var/lib/kubewright"), UPGRADE).load(&bed.machine).unwrap()
    }

    #[test]
    fn an_upgrade_from_before_a_join_no_longer_counts() {
        let mut bed = machine(REPLACING);
        let join = r#"{"entry":"begin","time":"2027-01-01T00:00:00Z","pid":1,"program":"0.1.0","intent":{}}"#;
        bed.machine.file("/var/lib/kubewright/records/join.jsonl", format!("{join}\n"));
        assert_eq!(bed.run(async |context| latest(context)).0.unwrap(), None);
    }

    #[test]
    fn only_an_unfinished_upgrade_to_the_same_version_is_resumed() {
        assert!(goes_on(&load(&machine(REPLACING)), "v1.37.0"));
        assert!(!goes_on(&load(&machine(REPLACING)), "v1.37.1"));
        assert!(!goes_on(&load(&machine(ENDED)), "v1.37.0"));
    }

    #[test]
    fn only_an_unfinished_upgrade_has_a_command_to_repeat() {
        let command = |bed: &Testbed| bed.run(async |context| unfinished_command(context)).0.unwrap();
        assert_eq!(command(&machine(REPLACING)).unwrap()[..3], ["upgrade", "apply", "v1.37.0"]);
        assert_eq!(command(&machine(ENDED)), None);
    }

    #[test]
    fn a_failed_upgrade_has_a_command_to_name_unless_it_was_aborted() {
        let command = |failed: Option<&str>| {
            let bed = machine(r#""verb":"pull""#);
            let (command, _) = bed.run(async |context| {
                let failure = failed.map(|step| Entry::Failed { step: step.into(), code: "c".into() });
                for entry in failure.into_iter().chain([Entry::End]) {
                    Record::of(context.state_directory, UPGRADE).append(context.host, &entry).unwrap();
                }
                failed_command(context)
            });
            command.unwrap()
        };
        assert_eq!(command(Some("kubelet-config/drain")).unwrap()[..3], ["upgrade", "apply", "v1.37.0"]);
        assert_eq!(command(Some(UNDO)), None);
        assert_eq!(command(None), None);
    }

    #[test]
    fn the_record_names_the_backup_of_the_kubelet_configuration() {
        let expected = "/etc/kubernetes/tmp/kubeadm-kubelet-config-2026-12-20-15-19-10/config.yaml";
        assert_eq!(kept_settings(&load(&machine(ENDED))), Some(expected.into()));
    }

    #[test]
    fn an_upgrade_is_half_done_once_a_manifest_differs_from_its_backup() {
        let mut bed = machine(REPLACING);
        bed.machine.file(&format!("{OLD_MANIFESTS}/etcd.yaml"), "old");
        for (manifest, expected) in [("old", false), ("new", true)] {
            bed.machine.file("/etc/kubernetes/manifests/etcd.yaml", manifest);
            assert_eq!(is_half_done(&Overlay::over(&bed.machine), &load(&bed)), expected, "{manifest}");
        }
    }

    #[test]
    fn a_worker_node_is_not_rolled_back_and_the_help_says_how_to_finish() {
        let mut bed = machine(r#""verb":"pull""#);
        assert_eq!(
            bed.run(async |context| undo_with_lock(context).await).0.unwrap(),
            Settled::TakenBack("v1.37.0".into())
        );
        bed.machine.without_file("/etc/kubernetes/manifests/kube-apiserver.yaml");
        let help = bed.run(async |context| undo_with_lock(context).await).0.unwrap_err().help().unwrap();
        assert!(help.starts_with("finish it: kubewright upgrade apply v1.37.0 --yes "), "{help}");
    }

    #[test]
    fn an_upgrade_that_kubeadm_has_finished_since_is_not_rolled_back() {
        let undo_after = |backups: &[&str]| {
            let mut bed = machine(REPLACING);
            // An unreadable backup ends a rollback before it contacts any component.
            bed.machine.unreadable(&format!("{OLD_MANIFESTS}/etcd.yaml"), ErrorKind::Other);
            for name in backups {
                bed.machine.directory(&format!("/etc/kubernetes/tmp/kubeadm-kubelet-config-{name}"));
            }
            let (settled, _) = bed.run(async |context| {
                let begin = Entry::begin(context, [(BACKUPS.to_owned(), "1".to_owned())].into());
                Record::of(context.state_directory, UPGRADE).append(context.host, &begin).unwrap();
                undo_with_lock(context).await
            });
            settled
        };
        assert!(matches!(undo_after(&["earlier"]), Err(SettleError::Change(_))));
        assert_eq!(undo_after(&["earlier", "later"]).unwrap(), Settled::Nothing);
    }

    async fn undo_with_lock(context: Context<'_>) -> Result<Settled, SettleError> {
        undo(context, &Permit::on_host(context, Operation::Undo)?).await
    }
}
