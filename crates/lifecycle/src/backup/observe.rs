//! What `status` and `doctor` know of the copies. They ask the target, because only it knows what has arrived.

use std::time::Duration;

use host::Diagnostic;
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::observed::etcd::access;
use tokio::time::timeout;

use super::folder::is_young;
use super::notes::{Note, Seen};
use super::{BackupError, Drill, Folder, Settings};
use crate::sandbox::{Census, Verdict};

/// The copies of this node's cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Copies {
    pub settings: Settings,
    /// The times of the copies, the oldest first; or why the target does not say.
    pub listed: Result<Vec<Timestamp>, String>,
    /// If the target does not answer, the newest that it has shown.
    pub newest: Option<Timestamp>,
    /// Whether another instance of the cluster has taken over the folder.
    pub is_taken_over: bool,
    /// The last drill on any node.
    pub drill: Option<Drill>,
}

impl Copies {
    /// Whether two copies in a row have not come.
    pub fn are_old(&self, now: Timestamp) -> bool {
        !self.newest.is_some_and(|newest| is_young(newest, self.settings.every().saturating_mul(2), now))
    }
}

/// `None` if this node sends no copies.
pub async fn observe(context: Context<'_>, patience: Duration) -> Option<Copies> {
    let (settings, now) = (Settings::load(context).ok()??, context.clock.now());
    let seen = Seen::load(context).unwrap_or_default();
    let listed = async {
        let target = settings.place.open(context)?.within(patience);
        Ok::<_, BackupError>(Folder::of(&seen.cluster, &target.list(Some(&seen.cluster)).await?))
    };
    let folder = listed.await.map_err(|e| Diagnostic::of(&e).one_line());
    let own = Drill::load(context);
    let is_later = |time: Timestamp| own.as_ref().is_none_or(|own| own.time.as_second() < time.as_second());
    let of_another =
        folder.as_ref().ok().and_then(|it| it.last_drill(now)).filter(|mark| is_later(mark.time)).map(
            |mark| {
                let verdict = if mark.has_passed {
                    Verdict::Passed(Census::default())
                } else {
                    Verdict::Failed("another node has run it".into())
                };
                Drill { time: mark.time, copy: Some(mark.copy), verdict, seconds: 0 }
            },
        );
    let mut is_taken_over = false;
    if let Some(owner) = folder.as_ref().ok().and_then(Folder::owner).filter(|owner| *owner != seen.etcd) {
        // After a restore in place, another node may have claimed the folder for the new etcd cluster.
        let own = async { access::client(context.host).ok()?.status().await.ok()?.header };
        is_taken_over = timeout(patience, own)
            .await
            .ok()
            .flatten()
            .is_some_and(|it| format!("{:x}", it.cluster_id) != owner);
    }
    Some(Copies {
        newest: folder.as_ref().map_or(seen.newest, |it| it.newest(now).map(|copy| copy.time)),
        is_taken_over,
        listed: folder.map(|it| it.copies.iter().map(|copy| copy.time).collect()),
        drill: of_another.or(own),
        settings,
    })
}
