//! The progress messages of etcd maintenance.

use cluster::api::schema::GoDuration;
use kubeadm::context::event::etcd::EtcdNotice;

use super::size;

/// The text of a notice, including its newline.
pub fn text(notice: &EtcdNotice) -> String {
    use EtcdNotice as N;
    let line = match notice {
        N::Compacting(revision) => format!("[etcd] Compacting: deleting the history before revision {revision}"),
        N::SnapshotWithoutMajority => {
            "[etcd] WARNING: etcd has no leader; the snapshot contains the data of one member, and other members may \
             have newer data"
                .into()
        }
        N::NotKept(path) => format!(
            "[etcd] WARNING: {} is too large to be saved with the certificates. A static Pod mounts it: make a copy yourself",
            path.display()
        ),
        N::WaitingForSnapshot { reason, limit } => {
            format!("[etcd] Cannot save a snapshot yet, retrying for up to {}: {reason}", GoDuration::from(*limit))
        }
        N::Restoring(snapshot) => format!("[etcd] Restoring {}", snapshot.display()),
        N::MovedAside(place) => format!("[etcd] The old etcd data is in {}", place.display()),
        N::AlarmsStay(reason) => format!(
            "[etcd] WARNING: Could not check for alarms from the old cluster, which would make etcd reject writes: \
             {reason}. Check them with `kubewright etcd alarm list`"
        ),
        N::CatchingUp => "[etcd] Waiting until the member has copied all data".into(),
        N::LongPause { member, size, limit } => format!(
            "[etcd] Defragmenting the database of member {member} ({}). If this takes longer than {} s, the kubelet \
             restarts the member, and the database stays unchanged. To prevent this on a slow disk, stop the kubelet \
             on that node until this is done (systemctl stop kubelet)",
            size::text(*size),
            limit.as_secs()
        ),
        N::Defragmented { member, before, after, took } => format!(
            "[etcd] Member {member}: database reduced from {} to {} ({:.1}s)",
            size::text(*before),
            size::text(*after),
            took.as_secs_f64()
        ),
    };
    line + "\n"
}
