//! The output of `reset --dry-run`, in kubeadm's words.

use std::path::PathBuf;

use super::change::{ResetChange, show};
use super::cleaner::{lacks_service_manager, no_service_manager};
use crate::context::event::Notice;
use crate::plan::Plan;
use crate::{Context, Event};

/// Reports what a plan would do.
pub(super) fn dry_run(context: Context<'_>, plan: &Plan<ResetChange>) {
    let events = plan.steps.iter().flat_map(|step| &step.changes).flat_map(|change| would(context, change));
    events.for_each(|event| context.tell(event));
}

fn would(context: Context<'_>, change: &ResetChange) -> Vec<Event> {
    let sentences = match change {
        ResetChange::Tell(event) => return vec![event.clone()],
        ResetChange::StopKubelet if lacks_service_manager(context.host) => {
            return no_service_manager().into();
        }
        ResetChange::StopKubelet => vec!["Would stop the kubelet service".to_owned()],
        ResetChange::RemoveEtcdMember { data } => vec![
            "Would remove the etcd member on this node from the etcd cluster".to_owned(),
            format!("Would delete contents of the etcd data directory: {}", data.display()),
        ],
        ResetChange::Say(Notice::Unmounting(path)) => {
            vec![format!("Would unmount mounted directories in {path:?}")]
        }
        ResetChange::Say(Notice::DeletingDirectories(paths)) => {
            vec![format!("Would delete contents of directories: {}", list(paths))]
        }
        ResetChange::Say(Notice::DeletingFiles(paths)) => {
            vec![format!("Would delete files: {}", list(paths))]
        }
        ResetChange::RemoveCopy(path) => vec![format!("Would delete {}", show(path))],
        ResetChange::RemovePods { .. } => vec!["Would remove Kubernetes-managed containers".to_owned()],
        ResetChange::RemoveUsers => {
            vec!["Would remove users and groups created for rootless control-plane".to_owned()]
        }
        ResetChange::RemoveRules => {
            vec!["Would remove the kubelet's and kube-proxy's firewall rules".to_owned()]
        }
        ResetChange::RemoveCgroups => vec!["Would remove leftover cgroups of Pods".to_owned()],
        ResetChange::RemoveAdditions => {
            vec!["Would remove what --hardened added to this host, and timers for certificates".to_owned()]
        }
        ResetChange::BringBack => {
            vec!["Would restore directories and services to their earlier state".to_owned()]
        }
        ResetChange::Say(_)
        | ResetChange::EmptyEtcd { .. }
        | ResetChange::WaitForStarts { .. }
        | ResetChange::UnmountBelow { .. }
        | ResetChange::Empty { .. }
        | ResetChange::Sweep(_)
        | ResetChange::DefineService
        | ResetChange::NameNetworks
        | ResetChange::Remove(_) => Vec::new(),
    };
    sentences.into_iter().map(|sentence| Notice::Would(sentence).into()).collect()
}

fn list(paths: &[PathBuf]) -> String {
    let paths: Vec<String> = paths.iter().map(|path| show(path)).collect();
    format!("[{}]", paths.join(" "))
}
