//! Builds a single-member etcd cluster from a snapshot.

use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::time::Duration;

use cluster::etcd::snapshot::Source;
use cri::Runtime;
use host::{Host, HostError, KeepTop};
use jiff::Timestamp;
use kubeadm::Context;
use kubeadm::actions::components::disruption::Disruption;

use host::action::Action;
use kubeadm::actions::etcd::alarm;
use kubeadm::actions::etcd::member_host::{DATA, EtcdMemberHost, STAGE};
use kubeadm::context::event::Notice;
use kubeadm::context::event::etcd::EtcdNotice;
use kubeadm::situation::Permit;

use super::{RestoreError, room};
use crate::etcd::restore_notes;
use crate::etcd::snapshot::encrypted::write_plain;
use crate::etcd::standstill::Standstill;
use crate::etcd::utility::{self, Utility};

/// The timeout for `etcdutl`, which copies the snapshot and reads it several times.
const ETCDUTL_TIMEOUT: Duration = Duration::from_secs(1800);
/// How far the revision jumps if it is ahead of the clock.
const FIXED_BUMP: u64 = 1_000_000_000;

/// The decrypted copy of an encrypted snapshot, next to the new data. `etcdutl` reads only unencrypted files.
const COPY: &str = "snapshot.db";

/// The future that builds the new data directory.
pub(crate) type Making<'a> = Pin<Box<dyn Future<Output = Result<(), RestoreError>> + 'a>>;

/// Recreates this node's member as the only one, and returns where its previous data was moved.
///
/// The control plane keeps running until the new data is complete, and the previous data survives any later failure.
/// `made` must await the future that builds the new data. `still_lost` is the final check, run after this node's member
/// has stopped. The data is replaced only if that check passes.
pub(crate) async fn rebuild(
    context: Context<'_>,
    permit: &Permit,
    site: &EtcdMemberHost,
    (snapshot, revision): (&Source<'_>, u64),
    control_plane: ControlPlane,
    made: impl AsyncFnOnce(Making<'_>) -> Result<(), RestoreError>,
    still_lost: impl AsyncFnOnce() -> Result<(), RestoreError>,
) -> Result<Option<PathBuf>, RestoreError> {
    let host = context.host;
    let (standstill, tool, stage) = prepare(context, site, snapshot).await?;
    let placed = async {
        host.create_directories(&stage, 0o700)?;
        let plain = plain(host, snapshot, &stage).await?;
        // Stop the kubelet, because it kills containers that it does not know. Its own containers keep running.
        standstill.begin()?;
        context.tell(Notice::from(EtcdNotice::Restoring(snapshot.path().into())).into());
        let making = make(host, (site, &tool), (&plain, revision), &stage, context.clock.now());
        made(Box::pin(making)).await?;
        standstill.stop(&Disruption::exempt(permit)?).await?;
        still_lost().await?;
        standstill.expect_cluster(None)?;
        let former = place(context, site, &stage)?;
        standstill.release().map(|()| former)
    };
    let placed = placed.await;
    // Remove the staging directory before etcd starts, because etcd may need the space.
    let cleared = host.remove_tree(&stage, KeepTop::Remove);
    match (control_plane, placed) {
        (ControlPlane::Here, Ok(former)) => {
            let (started, ()) = tokio::join!(standstill.end_in_health(), alarm::end_inherited(context));
            started?;
            cleared?;
            Ok(former)
        }
        (ControlPlane::Here, Err(e)) => {
            // Report the original error. Do not wait for the control plane, which may have been broken before.
            let _ = standstill.end();
            Err(e)
        }
        (ControlPlane::Planned, placed) => placed.and_then(|former| Ok(cleared.map(|()| former)?)),
    }
}

/// Checks that [`rebuild`] could begin. The caller holds the host lock.
pub(super) async fn dry_run(
    context: Context<'_>,
    site: &EtcdMemberHost,
    snapshot: &Source<'_>,
) -> Result<(), RestoreError> {
    prepare(context, site, snapshot).await.map(drop)
}

/// Finds the container runtime and `etcdutl`, and checks the room. Also returns the staging directory, which it has removed.
async fn prepare<'a>(
    context: Context<'a>,
    site: &'a EtcdMemberHost,
    snapshot: &Source<'_>,
) -> Result<(Standstill<'a>, Tool, PathBuf), RestoreError> {
    let standstill = Standstill::prepare(context, site).await?;
    let tool = Tool::find(context, site).await?;
    let stage = site.beside(context.host, STAGE)?;
    context.host.remove_tree(&stage, KeepTop::Remove)?;
    room::require_for_rebuild(context.host, &site.directory, snapshot.size(), snapshot.is_encrypted())?;
    Ok((standstill, tool, stage))
}

/// Returns a file that `etcdutl` can read: the snapshot itself, or a decrypted copy in `stage`. Only root can read that
/// directory, and it is always removed.
async fn plain(host: &dyn Host, snapshot: &Source<'_>, stage: &Path) -> Result<PathBuf, RestoreError> {
    if !snapshot.is_encrypted() {
        return Ok(snapshot.path().into());
    }
    let copy = stage.join(COPY);
    write_plain(host, snapshot, &copy).await?;
    Ok(copy)
}

/// Whether there is a control plane on this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ControlPlane {
    /// The control plane is stopped and started again.
    Here,
    /// `init` will create the control plane.
    Planned,
}

/// Where `etcdutl` runs.
enum Tool {
    Container(Box<Runtime>, Utility),
    Host(PathBuf),
}

impl Tool {
    async fn find(context: Context<'_>, site: &EtcdMemberHost) -> Result<Self, RestoreError> {
        if let Some(service) = site.service() {
            return service.utility.clone().map(Self::Host).ok_or(RestoreError::NoHostUtility);
        }
        let runtime = site.runtime().await?;
        let utility = utility::find(context, &runtime, site).await?;
        Ok(Self::Container(runtime.into(), utility))
    }
}

async fn make(
    host: &dyn Host,
    (site, tool): (&EtcdMemberHost, &Tool),
    (snapshot, revision): (&Path, u64),
    stage: &Path,
    now: Timestamp,
) -> Result<(), RestoreError> {
    let EtcdMemberHost { name, peer_url, .. } = site;
    let arguments = [
        "snapshot".to_owned(),
        "restore".to_owned(),
        snapshot.display().to_string(),
        format!("--data-dir={}", stage.join("data").display()),
        format!("--name={name}"),
        format!("--initial-cluster={name}={peer_url}"),
        format!("--initial-advertise-peer-urls={peer_url}"),
        // A new token gives the cluster a new ID, so that former members cannot join by accident.
        format!("--initial-cluster-token=kubewright-{}", now.as_millisecond()),
        // The caller has verified the hash, or is doing so concurrently.
        "--skip-hash-check".to_owned(),
        format!("--bump-revision={}", bump(revision, now)),
        "--mark-compacted".to_owned(),
    ];
    let (runtime, utility) = match tool {
        Tool::Container(runtime, utility) => (runtime, utility),
        Tool::Host(program) => return Ok(host.act(Action::EtcdUtility(program, &arguments))?),
    };
    let program = utility.run(&arguments, vec![snapshot.into()], vec![stage.into()]);
    let workbench = runtime.workbench("kubewright-etcd-restore", stage, site.cgroup_driver).await?;
    let ended = workbench.run(&program, ETCDUTL_TIMEOUT).await;
    let removed = workbench.remove().await;
    let ended = ended?;
    removed?;
    if ended.exit_code == 0 {
        return Ok(());
    }
    Err(RestoreError::Utility { status: ended.exit_code, said: last_line(host, &ended.log)? })
}

/// How far the revision of a snapshot jumps.
///
/// A client that remembers a higher revision than the cluster's silently misses all changes. One that remembers a lower,
/// compacted one lists everything again. No fixed distance is enough, because another restore may have jumped since the
/// snapshot was taken, and an empty host cannot know of it. So the new revision is the time in microseconds, which grows
/// faster than etcd can write.
fn bump(revision: u64, now: Timestamp) -> u64 {
    let time = u64::try_from(now.as_microsecond()).unwrap_or_default();
    if time > revision { time - revision } else { FIXED_BUMP }
}

fn place(context: Context<'_>, site: &EtcdMemberHost, stage: &Path) -> Result<Option<PathBuf>, RestoreError> {
    let (host, data) = (context.host, stage.join("data/member"));
    restore_notes::stamp(context, &data)?;
    let former = site.move_aside(host, context.clock.now())?;
    if let Err(e) = site.move_in(host, &data) {
        if let Some(former) = former {
            host.remove_tree(&site.data(), KeepTop::Remove)?;
            site.move_in(host, &former.join(DATA))?;
            host.remove_tree(&former, KeepTop::Remove)?;
        }
        return Err(e.into());
    }
    if let Some(former) = &former {
        context.tell(Notice::from(EtcdNotice::MovedAside(former.clone())).into());
    }
    Ok(former)
}

/// Returns the last line of a container log, without the runtime's prefix of time, stream and tag.
fn last_line(host: &dyn Host, log: &Path) -> Result<String, HostError> {
    let text = host.read(log)?.unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let last = text.lines().rfind(|line| !line.trim().is_empty()).unwrap_or_default();
    Ok(last.splitn(4, ' ').nth(3).unwrap_or(last).to_owned())
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the test prepares and inspects real files")]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use host::local::LocalHost;
    use kubeadm::testbed::stored;

    use super::*;
    use crate::etcd::snapshot::encrypted::source;

    #[test]
    fn etcdutl_gets_a_plain_file() {
        let directory = tempfile::tempdir().unwrap();
        let (key, file) = (directory.path().join("key"), directory.path().join("etcd.db"));
        fs::write(&key, stored("snapshot/key")).unwrap();
        let host = LocalHost::new(None);
        let given = |content: &[u8]| {
            fs::write(&file, content).unwrap();
            let source = source::<RestoreError>(&host, &file, Some(&key)).unwrap();
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            runtime.block_on(plain(&host, &source, directory.path())).unwrap()
        };
        let copy = given(&stored("snapshot/encrypted.db"));
        assert_eq!(copy, directory.path().join(COPY));
        assert_eq!(fs::metadata(&copy).unwrap().permissions().mode() & 0o777, 0o600);
        let content = fs::read(&copy).unwrap();
        assert_eq!(given(&content), file);
    }

    #[test]
    fn a_restore_is_ahead_of_every_earlier_one() {
        let after = |revision, second: i64| {
            revision + bump(revision, Timestamp::from_second(1_800_000_000 + second).unwrap())
        };
        let written = 100_000;
        let first = after(2183, 0) + written;
        assert!(after(2183, 10) > first && after(5, 10) > first);
        assert!(after(first, 20) > after(first, 10) + written);
        assert_eq!(after(first, -10), first + FIXED_BUMP);
        assert!(first < 1 << 53, "readers of JSON keep the number exactly");
    }
}
