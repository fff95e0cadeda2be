//! What `doctor` could not examine. Each line names its subject, and then after a colon the reason.

use std::cell::RefCell;
use std::fmt::Display;
use std::io::ErrorKind;

use cri::Failure;
use host::{Diagnostic, Explain, Observe};

use super::kubectl_config::KubectlAnswer;
use super::look::Look;

/// Collects the observations that have failed, so that a rule which finds nothing in them does not pass for a verdict.
#[derive(Default)]
pub(super) struct FailedObservations(RefCell<Vec<String>>);

impl FailedObservations {
    pub fn add(&self, subject: impl Display, reason: impl Display) {
        let (line, mut lines) = (format!("{subject}: {reason}"), self.0.borrow_mut());
        if !lines.contains(&line) {
            lines.push(line);
        }
    }

    pub fn lines(&self) -> Vec<String> {
        self.0.borrow().clone()
    }

    /// Returns the result of an observation, or notes why there is none.
    pub fn unless_failed<T>(&self, subject: impl Display, observed: Result<T, impl Explain>) -> Option<T> {
        observed.inspect_err(|e| self.add(subject, Diagnostic::of(e).one_line())).ok()
    }
}

/// Lists what was not seen. The rules observe too, so they must have run.
pub(super) fn list(look: &Look<'_>) -> Vec<String> {
    let (status, mut unseen) = (look.status, Vec::new());
    if !look.is_administrator {
        let user = if look.host.windows().is_some() { "an administrator" } else { "root" };
        unseen.push(format!(
            "files and services of this machine that only {user} can read: run the command as {user}"
        ));
    }
    if let (Some(_), Err(error)) = (&look.node, &look.runtime)
        && let Failure::Dial { kind: ErrorKind::PermissionDenied, reason, .. } = &error.failure
    {
        unseen.push(format!("the container runtime at {}: {reason}", look.endpoint));
    }
    unseen.extend(status.etcd_unseen.iter().map(|reason| format!("etcd: {reason}")));
    unseen.extend(status.unseen.iter().cloned());
    let unreadable = status.situation.backups.unreadable.iter();
    unseen.extend(unreadable.map(|reason| format!("the backups of this node: {reason}")));
    if status.backups.iter().any(|copies| copies.is_cluster_unseen) {
        unseen.push("whether etcd still holds the cluster of the backups".to_owned());
    }
    unseen.extend(look.objects.iter().flat_map(|objects| objects.load.unseen()));
    unseen.extend(look.failed.lines());
    unseen.extend(look.function.unseen());
    match (&status.cluster, &status.server) {
        (Err(reason), None) => unseen.push(format!("the cluster: {reason}")),
        (Err(_), Some(_)) => {
            unseen.push("the cluster: its API server is unreachable, or denies access".to_owned())
        }
        // Without the cluster, these would only repeat the line above.
        (Ok(_), _) => {
            unseen.extend(status.situation.unseen.iter().cloned());
            if let Some(KubectlAnswer::Unknown(reason)) = look.kubectl.as_ref().map(|it| &it.answer) {
                unseen.push(format!("whether kubectl works: {reason}"));
            }
            if look.objects.is_none() {
                unseen.push("parts of the cluster: the API server is slow".to_owned());
            }
        }
    }
    unseen
}

/// Adds the files whose failed read no rule has mentioned, wherever in the program it was.
pub(super) fn add_failed_reads(host: &dyn Observe, unseen: &mut Vec<String>) {
    for read in host.failed_reads().all().into_iter().filter(|read| !read.needs_root) {
        let path = read.path.display().to_string();
        if !unseen.iter().any(|line| line.contains(&path)) {
            unseen.push(format!("{path}: {}", read.reason));
        }
    }
}

/// What a diagnosis without errors amounts to.
pub(super) fn verdict(unseen: &[String]) -> String {
    if unseen.is_empty() {
        return "Nothing is broken.".into();
    }
    let subjects =
        unseen.iter().map(|line| line.split_once(": ").map_or(line.as_str(), |(subject, _)| subject));
    format!("No fault was found, but this was not checked: {}.", Vec::from_iter(subjects).join("; "))
}
