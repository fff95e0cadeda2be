//! What `cluster restore` says before its question, and at its end.

use std::collections::BTreeMap;
use std::path::Path;

use fleet::file::ClusterFile;
use fleet::operations::restore::{BackupWish, Course, Data, Leftovers, Proposal, RestoreWish};
use fleet::plan::target;
use host::ShellWord;
use serde_json::{Value, json};

use super::fetch::Fetched;
use super::practice::{self, ObservedHold};
use crate::render::{human_duration, table, tasks};

/// What the user agrees to.
pub(super) fn consequences(proposal: &Proposal<'_, Fetched<'_>>) -> String {
    let Proposal { file, wish, remains, backup: fetched, course, gone } = *proposal;
    let mut lines = match (&course.resumed, &course.data, fetched) {
        (Some(record), ..) => {
            let origin = record
                .backup
                .as_deref()
                .map_or_else(|| "a surviving member".into(), |name| table::cell(name).to_string());
            vec![format!(
                "This resumes the restore from {origin} that began at {}. The data is not replaced again, and all changes since then stay.",
                record.began.strftime("%Y-%m-%dT%H:%M:%SZ")
            )]
        }
        (_, Data::Copy(_), Some(fetched)) => of_backup(file, fetched, wish),
        (_, Data::Survivor(host), _) => {
            vec![format!(
                "The cluster continues from the data of {host}. Writes that only the lost members had are gone."
            )]
        }
        _ => vec!["etcd keeps its data.".into()],
    };
    if !course.displaced.is_empty() {
        lines.push(format!(
            "These hosts are reset first: {}. Their Pods end, and what these keep on the hosts is deleted. Their etcd data is moved aside.",
            course.displaced.join(", ")
        ));
    }
    lines.extend(course.moved_endpoint.as_ref().map(|moved| {
        format!(
            "The endpoint changes from {} to {}. kube-proxy and the surviving workers follow; other kubeconfigs do not.",
            table::cell(&moved.from),
            table::cell(&moved.to)
        )
    }));
    lines.push("Then the cluster file is applied, except for the field manifests, and hosts that are not nodes join.".into());
    lines.extend(target(file).map(|target| match (&course.twin_of, wish.backups) {
        (None, _) => format!("At the end, the cluster takes over the backups in {target}."),
        (Some(_), BackupWish::Practice) => format!("This is a practice run: the cluster sends no backups, and nothing is written to {target}."),
        (Some(_), _) => format!(
            "These hosts are not recognized as those of the original cluster, so the cluster sends no backups, and nothing is written to {target}. If \
             the original is gone for good, add --take-over."
        ),
    }));
    lines.extend(practice::consequences(remains, course, wish).map(String::from));
    if !gone.is_empty() {
        lines.push(format!(
            "Gone, and removed from the cluster: {}. A majority of former etcd members must never come back together.",
            gone.join(", ")
        ));
    }
    format!("\n{}", lines.join("\n"))
}

fn of_backup(file: &ClusterFile, fetched: &Fetched<'_>, wish: &RestoreWish) -> Vec<String> {
    let (name, backup) = (&fetched.source.name, &fetched.source.inventory);
    let loss = match fetched.time {
        Some(time) => {
            format!(
                "since {time} ({} ago) will be lost",
                human_duration::short(wish.now.duration_since(time.min(wish.now)))
            )
        }
        None => format!("after revision {} will be lost", backup.revision),
    };
    let mut lines = vec![
        format!("The cluster will be restored from {name}. All changes {loss}."),
        format!("The backup has Kubernetes {}. Nodes: {}.", table::cell(&backup.version), backup.nodes.len()),
    ];
    if let (Some(uid), Some(named)) = (&backup.cluster, &file.cluster_uid)
        && uid != named
    {
        lines.push(format!(
            "It is a backup of the cluster {}, and not of {named}, which the file has as clusterUID.",
            table::cell(uid)
        ));
    }
    lines
}

/// A restore that has succeeded.
pub(super) struct Ending<'a> {
    pub(super) file: &'a ClusterFile,
    pub(super) path: &'a Path,
    pub(super) course: &'a Course,
    pub(super) left: &'a Leftovers,
    pub(super) gone: &'a [String],
    /// Why backups could not be scheduled, by host.
    pub(super) unscheduled: &'a BTreeMap<String, String>,
    pub(super) hold: &'a ObservedHold,
}

impl Ending<'_> {
    fn take_over(&self) -> String {
        format!("kubewright cluster apply {} --take-over", ShellWord::of(self.path))
    }

    /// The field `backups` of the report.
    pub(super) fn backups(&self) -> Value {
        let (state, command) = match (&self.file.backup, &self.course.twin_of) {
            (None, _) => ("none", None),
            (_, Some(_)) => ("left-to-original", Some(self.take_over())),
            _ if self.unscheduled.is_empty() => ("scheduled", None),
            _ => ("failed", Some(self.take_over())),
        };
        json!({ "state": state, "command": command, "failed": self.unscheduled })
    }

    /// The warning that backups are missing, if they are.
    pub(super) fn warning(&self) -> Option<String> {
        let command = self.take_over();
        if self.course.twin_of.is_some() {
            return Some(format!(
                "this cluster sends no backups. If the original is gone for good, start them: {command}"
            ));
        }
        let reasons: Vec<String> =
            self.unscheduled.values().map(|reason| table::cell(reason).to_string()).collect();
        (!reasons.is_empty()).then(|| {
            format!("backups are NOT scheduled: {}. Fix the cause, then run: {command}", reasons.join("; "))
        })
    }

    /// How the workloads start, if they are held.
    pub(super) fn held_workloads(&self) -> Option<String> {
        practice::how_to_start(self.file, self.path, self.hold)
    }

    /// `works` says whether all nodes have passed the smoke test without a warning.
    pub(super) fn text(&self, works: bool) -> String {
        let mut text = String::from(match self.left.tasks.as_slice() {
            [] if works => "The cluster is back.\n",
            [] => "The data is restored, but not every node has passed the smoke test.\n",
            _ => "The data is restored, but the cluster needs the commands below.\n",
        });
        for (host, directory) in &self.left.former_data {
            text += &format!("The former etcd data of {host} is in {}.\n", table::cell(directory));
        }
        if !self.gone.is_empty() {
            text += &format!(
                "If {} comes back, run `kubewright reset --allow-quorum-loss` there; `cluster apply` then joins it again.\n",
                self.gone.join(" or ")
            );
        }
        if !self.unscheduled.is_empty() {
            let hosts: Vec<&str> = self.unscheduled.keys().map(String::as_str).collect();
            text += &format!(
                "Backups are not scheduled on {}. Once the target works, run: {}\n",
                hosts.join(", "),
                self.take_over()
            );
        }
        text.extend(self.held_workloads().map(|held| format!("The workloads are stopped: {held}\n")));
        text + &tasks::text(&self.left.tasks)
    }
}
