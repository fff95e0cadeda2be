//! Executes the changes of a reset.

use std::fmt::Display;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::CERTIFICATES_DIR;
use cri::Limits;
use host::os_text::os_text;
use host::service::ServiceAction;
use host::{Diagnostic, FileKind, Host, HostError, KeepTop, UnmountFlags};

use super::change::{ResetChange, ResetError, show};
use super::cluster_state::ClusterState;
use super::container_starts::wait_for_starts;
use super::etcd_member::{self, MemberError, Remaining};
use super::features;
use super::unmount::UnmountError;
use super::{cgroups, ipvs, restore, rules, unmount, warning, windows};
use crate::actions::components::disruption::Disruption;
use crate::actions::etcd::disk;
use crate::actions::etcd::founding::found_no_cluster;
use crate::actions::etcd::separate_log;
use crate::actions::host::system_users;
use crate::actions::kubelet::{self, service};
use crate::actions::node::sandboxes::{self, Needed, SandboxError};
use crate::context::event::Notice;
use crate::control_plane::hardened;
use crate::observed::restored;
use crate::plan::{Before, Interpreter, Step, Survey, Touch};
use crate::situation::Permit;
use crate::upgrade::guard;
use crate::{CalledAs, Context, Difference, Event};

/// The source location in log lines that kubeadm does not have.
const OWN: &str = "kubewright:0";

/// The source location of kubeadm's warning that a member was not removed.
const NOT_REMOVED: &str = "removeetcdmember.go:67";

/// The entries that etcd creates in its data directory.
///
/// DIFFERS: a configuration can name any directory as the data directory, so only etcd's own entries are removed.
const ETCD_NAMES: &[&str] = &["member"];

fn has_etcd_data(host: &dyn Host, directory: &Path) -> bool {
    ETCD_NAMES.iter().any(|name| host.info(&directory.join(name)).is_ok_and(|info| info.is_some()))
}

/// Executes the changes of a reset, and collects what could not be removed.
pub(super) struct Cleaner<'a> {
    pub(super) context: Context<'a>,
    pub(super) permit: Permit,
    /// The keys that stay.
    pub(super) spared: Vec<PathBuf>,
    /// The cluster, if its API server responds.
    pub(super) cluster: Option<&'a ClusterState>,
    /// Whether to delete etcd's data even if the other members lose their quorum.
    pub(super) allows_quorum_loss: bool,
    /// Whether this host's etcd member has left its cluster, so that its data is no longer needed.
    pub(super) has_left: bool,
    /// The data directories of etcd that this run has emptied, or found empty.
    pub(super) emptied_etcd_directories: Vec<PathBuf>,
    /// The host's state before `init` or `join`, if it was recorded.
    pub(super) before: Option<Before>,
    /// The warnings about everything that remains, including foreign files, as kubeadm would print them.
    pub(super) left: Vec<String>,
    /// The paths that have come since `init` or `join`, and stay.
    pub(super) kept: Vec<PathBuf>,
    /// Something remains that should have been removed.
    pub(super) incomplete: bool,
    /// The mounts that could not be unmounted.
    pub(super) mounted: Option<UnmountError>,
}

impl Interpreter for Cleaner<'_> {
    type Change = ResetChange;
    type Error = ResetError;

    fn touch(&self, change: &ResetChange) -> Option<Touch> {
        change.touch()
    }

    async fn survey(&mut self, change: &ResetChange) -> Result<Survey, ResetError> {
        let host = self.context.host;
        let gone = match change {
            ResetChange::Empty { directory, .. } => host.info(directory).is_ok_and(|info| info.is_none()),
            ResetChange::Remove(path) => host.info(path).is_ok_and(|info| info.is_none()),
            _ => false,
        };
        Ok(if gone { Survey::Done } else { Survey::Needed })
    }

    async fn perform(&mut self, change: &ResetChange) -> Result<(), ResetError> {
        let host = self.context.host;
        match change {
            ResetChange::Tell(event) => self.context.tell(event.clone()),
            ResetChange::Say(notice) => self.context.tell(notice.clone().into()),
            ResetChange::RemoveEtcdMember { data } => self.remove_etcd_member(data).await?,
            ResetChange::EmptyEtcd { directory } => self.remove_etcd_data(directory).await?,
            ResetChange::WaitForStarts { cri_socket } => wait_for_starts(host, cri_socket).await,
            ResetChange::StopKubelet => self.stop_kubelet(host),
            ResetChange::UnmountBelow { directory, flags } => self.unmount_below(directory, *flags)?,
            ResetChange::RemovePods { cri_socket } => {
                self.remove_pods(cri_socket).await;
                self.remove_recreated_etcd_data();
                self.remove_separate_log();
            }
            ResetChange::Empty { directory, only } => {
                let failure = self.empty(directory, *only).err();
                let what = format!("Failed to delete contents of {directory:?} directory");
                self.warn_of("cleanupnode.go:157", &what, failure);
            }
            ResetChange::Remove(path) => {
                let failure = host.remove_file(path).err();
                let cause = failure.map(|e| format!("{path:?} [{}]", reason(self.context.called_as, &e)));
                self.warn_of("cleanupnode.go:177", "Failed to remove file", cause);
            }
            ResetChange::RemoveCopy(path) => {
                let failure =
                    features::remove_copy(self.context, path).err().map(|e| Diagnostic::of(&e).one_line());
                self.warn_of(OWN, "Failed to delete a copy of data or keys", failure);
            }
            ResetChange::Sweep(directory) => {
                let failure = restore::sweep(host, directory).err().map(|e| Diagnostic::of(&e).one_line());
                self.warn_of(OWN, &format!("Failed to remove incomplete files from {directory:?}"), failure);
            }
            ResetChange::RemoveUsers => {
                let failure = system_users::remove(host).err();
                self.warn_of("cleanupnode.go:127", "Failed to remove users and groups", failure);
            }
            ResetChange::RemoveRules => {
                self.warn_of(OWN, "Failed to remove firewall rules", rules::remove(host));
                self.warn_of(OWN, "kube-proxy in IPVS mode left these behind", ipvs::remove(host));
                let (sentences, failures) = super::plugins::remove(host);
                sentences.into_iter().for_each(|sentence| self.context.say(format!("[reset] {sentence}")));
                self.warn_of(OWN, "Failed to remove the data path of the Pod network", failures);
            }
            ResetChange::RemoveCgroups => {
                self.warn_of(OWN, "Failed to remove cgroups of Pods", cgroups::remove(host));
            }
            ResetChange::RemoveAdditions => {
                let restored = host.remove_file(Path::new(restored::CONFIGURATION)).map(drop);
                let files = restored.and(guard::remove(self.context));
                let removed = features::end_timers(self.context).and(files).and(features::remove_files(host));
                let failure = hardened::remove(host).and(removed.map_err(Into::into)).err();
                self.warn_of(OWN, "Failed to remove something that Kubewright added", failure);
            }
            ResetChange::BringBack => self.restore_host(),
            ResetChange::DefineService => {
                let failure = kubelet::windows::define(host).err().map(|e| Diagnostic::of(&e).one_line());
                self.warn_of(OWN, "Failed to remove the node's flags from the service kubelet", failure);
            }
            ResetChange::NameNetworks => {
                if let Some(message) = windows::networks_left(host) {
                    self.mention(OWN, message);
                }
            }
        }
        Ok(())
    }

    fn enter(&mut self, _step: &Step<ResetChange>) {}

    fn leave(&mut self, _step: &Step<ResetChange>) {}
}

impl Cleaner<'_> {
    /// Warns about something that should have been removed, and marks the reset as incomplete.
    fn warn(&mut self, source: &'static str, message: String) {
        self.incomplete = true;
        self.mention(source, message);
    }

    /// Warns about something that remains.
    fn mention(&mut self, source: &'static str, message: String) {
        let warning = warning(source, message);
        self.left.push(warning.reference_text());
        self.context.tell(warning.into());
    }

    /// Warns once for each cause, as `{what}: {cause}`. Without a cause, the change has succeeded.
    fn warn_of(&mut self, source: &'static str, what: &str, causes: impl IntoIterator<Item: Display>) {
        for cause in causes {
            self.warn(source, format!("{what}: {cause}"));
        }
    }

    fn unmount_below(&mut self, directory: &Path, flags: UnmountFlags) -> Result<(), UnmountError> {
        let context = self.context;
        let warn = |message| context.tell(warning("unmount_linux.go:75", message).into());
        match unmount::everything_below(context.host, directory, flags, self.before.as_ref(), warn) {
            // DIFFERS: `kubewright` continues with the rest, because it never removes anything through a mount.
            Err(e) if context.does(Difference::ContinuesAfterMounts) => self.mounted = Some(e),
            unmounted => unmounted?,
        }
        Ok(())
    }

    async fn remove_pods(&mut self, cri_socket: &str) {
        let failure = match Disruption::exempt(&self.permit) {
            Ok(it) => match sandboxes::remove_all(&it, cri_socket, Limits::default(), Needed::End).await {
                // Another run could not do more, because the cluster is gone for this host.
                Err(SandboxError::Unreleased(pods)) if self.context.does(Difference::FailsIfIncomplete) => {
                    let message = format!(
                        "The network plugin has not released {} stopped Pods, as happens without an API server. Their containers are \
                         gone, and the next kubelet on this host removes the rest",
                        pods.len()
                    );
                    return self.mention(OWN, message);
                }
                Err(left @ SandboxError::Left(_)) if self.context.does(Difference::FailsIfIncomplete) => {
                    Some(format!("{left}. If this happens again, restart the container runtime first"))
                }
                // kubeadm does not look again, and so prints nothing.
                Err(SandboxError::StillListed(_)) if !self.context.does(Difference::FailsIfIncomplete) => {
                    None
                }
                removed => removed.err().map(|e| e.to_string()),
            },
            Err(e) => Some(e.to_string()),
        };
        self.warn_of("cleanupnode.go:105", "Failed to remove containers", failure);
    }

    /// Restores the state that the record of `init` or `join` describes, if there is a record.
    fn restore_host(&mut self) {
        let Some(before) = &self.before else { return };
        // The kubelet may be started again, and etcd's disk may be gone for good.
        let released = disk::release(self.context.host);
        let (kept, mut failures) = restore::bring_back(self.context.host, before);
        failures.extend(released.err());
        self.kept.extend(kept.iter().filter(|path| !restore::existed(path, before)).cloned());
        if !kept.is_empty() {
            self.context.tell(Notice::Kept(kept.into_iter().collect()).into());
        }
        let causes = failures.iter().map(|e| Diagnostic::of(e).one_line());
        self.warn_of(OWN, "Failed to restore the host's earlier state completely", causes);
    }

    async fn remove_etcd_data(&mut self, directory: &Path) -> Result<(), ResetError> {
        self.leave_unaided(directory).await?;
        // kubeadm reports that it empties the directory even if the directory does not exist.
        if self.context.host.list(directory).is_ok_and(|names| names.is_some_and(|names| names.is_empty())) {
            self.emptied_etcd_directories.push(directory.into());
        } else {
            self.empty_etcd(directory, "removeetcdmember.go:85");
        }
        Ok(())
    }

    async fn remove_etcd_member(&mut self, data: &Path) -> Result<(), ResetError> {
        let Some(cluster) = self.cluster else { return Ok(()) };
        match etcd_member::remove(self.context, cluster, data).await {
            Ok(remaining) => {
                self.leave(remaining);
                self.empty_etcd(data, "removeetcdmember.go:70");
            }
            Err(e @ MemberError::QuorumLost { .. }) if !self.allows_quorum_loss => return Err(e.into()),
            // A later change tries again through etcd directly, and decides whether this is an error.
            Err(e) => self.context.tell(warning(NOT_REMOVED, not_removed(&e)).into()),
        }
        Ok(())
    }

    /// Removes the member through etcd directly, if that has not worked with the API server's help. Runs right before the
    /// data is deleted.
    async fn leave_unaided(&mut self, data: &Path) -> Result<(), ResetError> {
        if self.has_left {
            return Ok(());
        }
        let host = self.context.host;
        let has_data = || ETCD_NAMES.iter().any(|name| !matches!(host.info(&data.join(name)), Ok(None)));
        match etcd_member::remove_unaided(self.context, data).await {
            Ok(remaining) => self.leave(remaining),
            // DIFFERS: `kubewright` keeps the data. kubeadm deletes it, and the other members permanently lack a vote.
            Err(e)
                if self.context.does(Difference::KeepsDataOfMembers)
                    && !self.allows_quorum_loss
                    && has_data() =>
            {
                return Err(e.into());
            }
            Err(e) => self.warn(NOT_REMOVED, not_removed(&e)),
        }
        Ok(())
    }

    fn leave(&mut self, remaining: Remaining) {
        self.has_left = true;
        // DIFFERS: the kubelet may still be running, and start the member without data. That member must not bootstrap an
        // empty cluster behind the endpoint that all nodes use.
        if remaining == Remaining::Others
            && let Err(e) = found_no_cluster(self.context.host)
        {
            let reason = Diagnostic::of(&e).one_line();
            self.warn(OWN, format!("Failed to change the manifest of etcd: {reason}"));
        }
    }

    fn empty_etcd(&mut self, directory: &Path, source: &'static str) {
        let host = self.context.host;
        match self.empty(directory, Some(ETCD_NAMES)) {
            // The data predates `init` or `join`, so it is kept, and listed at the end.
            Ok(()) if has_etcd_data(host, directory) => {}
            Ok(()) => {
                self.emptied_etcd_directories.push(directory.into());
                self.context.tell(Notice::DeletedEtcdData(directory.into()).into());
            }
            Err(reason) => {
                let message = format!(
                    "Failed to delete contents of the etcd directory: {directory:?}, error: {reason}"
                );
                self.warn(source, message);
            }
        }
    }

    /// DIFFERS: etcd's data is deleted while the kubelet still runs, and kubeadm leaves what an etcd that starts then writes.
    fn remove_recreated_etcd_data(&mut self) {
        for directory in std::mem::take(&mut self.emptied_etcd_directories) {
            if has_etcd_data(self.context.host, &directory) {
                let failure = self.empty(&directory, Some(ETCD_NAMES)).err();
                self.warn_of(OWN, &format!("Failed to delete new data of etcd in {directory:?}"), failure);
            }
        }
    }

    /// DIFFERS: kubeadm leaves a log outside the data directory, which has every Secret.
    fn remove_separate_log(&mut self) {
        let failure = separate_log::remove_if_orphaned(self.context.host).err();
        let cause = failure.map(|e| Diagnostic::of(&e).one_line());
        self.warn_of(OWN, "Failed to delete the write-ahead log of etcd", cause);
    }

    fn stop_kubelet(&mut self, host: &dyn Host) {
        if lacks_service_manager(host) {
            no_service_manager().into_iter().for_each(|event| self.context.tell(event));
            self.left.push("the kubelet may still be running".into());
            return;
        }
        self.context.tell(Notice::StoppingKubelet.into());
        if let Err(e) = host.service(ServiceAction::Stop, "kubelet") {
            let cause = reason(self.context.called_as, &e);
            let message = format!("The kubelet service could not be stopped by kubeadm: [{cause}]");
            self.warn("cleanupnode.go:74", message);
            self.context.tell(stop_manually("cleanupnode.go:75"));
        }
    }

    /// Empties a directory, or removes only the given names from it. Reports foreign files that are kept.
    ///
    /// DIFFERS: a symbolic link is not followed, because its target is not ours; kubeadm empties the target. If the record
    /// lists the target's earlier content, that content is kept, and what was added since is removed.
    fn empty(&mut self, directory: &Path, only: Option<&[&str]>) -> Result<(), String> {
        let host = self.context.host;
        let reason = |e: HostError| reason(self.context.called_as, &e);
        let nothing = Before::default();
        let before = self.before.as_ref().unwrap_or(&nothing);
        let mut directory = directory.to_owned();
        if host.info(&directory).map_err(reason)?.is_some_and(|info| info.kind == FileKind::Link) {
            let target = host.canonical(&directory).map_err(reason)?;
            // Some installers keep the certificates beside `pki`, and make that a link.
            let is_beside = |target: &Path| {
                directory == Path::new(CERTIFICATES_DIR) && target.parent() == directory.parent()
            };
            let is_known = |target: &PathBuf| {
                only.is_some() && (is_beside(target) || before.places.contains(&show(target)))
            };
            directory = match target.filter(is_known) {
                Some(target) => target,
                None => {
                    let target = host.read_link(&directory).map_err(reason)?;
                    let target = target.display();
                    return Err(format!("it is a symbolic link to {target}, whose contents were kept"));
                }
            };
        }
        let Some(names) = only else {
            return host.remove_tree(&directory, KeepTop::Keep).map_err(reason);
        };
        let mut left = Vec::new();
        restore::clear(host, &directory, names, before, &self.spared, &mut left).map_err(reason)?;
        // With a record, everything that is kept is listed at the end instead.
        if !left.is_empty() && self.before.is_none() {
            let left: Vec<_> =
                left.iter().map(|path| path.strip_prefix(&directory).unwrap_or(path)).collect();
            let left: Vec<_> = left.iter().map(|path| path.display().to_string()).collect();
            let (directory, left) = (directory.display(), left.join(", "));
            self.mention(
                OWN,
                format!("{directory} has files that kubeadm did not create; they were kept: {left}"),
            );
        }
        Ok(())
    }
}

pub(super) fn lacks_service_manager(host: &dyn Host) -> bool {
    host.service_manager().is_none() && host.windows().is_none()
}

pub(super) fn no_service_manager() -> [Event; 2] {
    let message =
        "The kubelet service could not be stopped by kubeadm. Unable to detect a supported init system!";
    [warning("cleanupnode.go:68", message).into(), stop_manually("cleanupnode.go:69")]
}

fn stop_manually(source: &'static str) -> Event {
    warning(source, "Please ensure kubelet is stopped manually").into()
}

/// The text of an error. Under the name `kubeadm`, service and file errors read as they do in kubeadm.
fn reason(called_as: CalledAs, error: &HostError) -> String {
    match (called_as.does(Difference::UsesOwnWords), error) {
        (false, HostError::Failed { .. }) => service::reason(error),
        (false, HostError::File { action: "remove", path, source }) => {
            format!("unlinkat {}: {}", path.display(), os_text(source))
        }
        _ => Diagnostic::of(error).one_line(),
    }
}

fn not_removed(error: &MemberError) -> String {
    let reason = Diagnostic::of(error).one_line();
    format!("Failed to remove etcd member: {reason}, please manually remove this etcd member using etcdctl")
}

#[cfg(test)]
mod tests;
