//! Converts the timer with which releases up to 0.5 saved snapshots into a schedule of local backups. The snapshots stay.

use std::path::{Path, PathBuf};

use host::HostError;
use kubeadm::Context;
use kubeadm::actions::unit::{self, timer};
use kubeadm::situation::names::SNAPSHOT_TIMER;

use super::{BackupError, Location, Schedule, directories, local, timers};

/// What the units of the timer say.
struct SnapshotTimer {
    directory: PathBuf,
    keep: usize,
    key: Option<PathBuf>,
    every_seconds: u64,
}

impl SnapshotTimer {
    /// A timer that was edited counts as none. It stays the administrator's, and its command takes backups too.
    fn load(context: Context<'_>) -> Result<Option<Self>, BackupError> {
        let path = |kind: &str| Path::new(unit::DIRECTORY).join(format!("{SNAPSHOT_TIMER}.{kind}"));
        let read = |kind| context.host.read(&path(kind));
        let (Some(service), Some(timer)) = (read("service")?, read("timer")?) else { return Ok(None) };
        // Drop-ins would be lost.
        let has_drop_ins = ["service.d", "timer.d"].iter().any(|kind| context.host.exists(&path(kind)));
        let parsed = Self::parse(&host::text::lossy(&service), &host::text::lossy(&timer));
        Ok(parsed.filter(|_| !has_drop_ins))
    }

    fn parse(service: &str, timer: &str) -> Option<Self> {
        let words = unit::words_of(service)?;
        let value = |flag: &str| words.iter().skip_while(|word| *word != flag).nth(1);
        Some(Self {
            directory: value("--directory")?.into(),
            keep: value("--keep")?.to_str()?.parse().ok()?,
            key: value("--key-file").map(Into::into),
            every_seconds: timer
                .lines()
                .find_map(|line| line.strip_prefix("OnUnitActiveSec="))?
                .parse()
                .ok()?,
        })
    }
}

/// Converts the timer, if this node still has it. A killed run leaves the timer, which tries again.
pub async fn convert(context: Context<'_>) -> Result<(), BackupError> {
    let Some(SnapshotTimer { directory, keep, key, every_seconds }) = SnapshotTimer::load(context)? else {
        return Ok(());
    };
    if Schedule::load(context, Location::Local)?.is_none() {
        let cluster = directories::cluster_of_snapshots(context, &directory)?;
        let mut schedule = local::schedule_for(context, &directory, keep, key).await?;
        (schedule.policy.every_seconds, schedule.policy.cluster) = (every_seconds, cluster);
        schedule.save(context)?;
    }
    timers::install(context)?;
    end(context)?;
    context.say(format!(
        "The schedule of snapshots now keeps backups in {}. The earlier snapshots stay until you delete them.",
        directory.display()
    ));
    Ok(())
}

/// Removes the timer, and returns whether there was one. Its keys stay, for its snapshots.
pub(super) fn end(context: Context<'_>) -> Result<bool, HostError> {
    timer::end(context.host, SNAPSHOT_TIMER)
}

#[cfg(test)]
mod tests {
    use kubeadm::situation::Feature;
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::{Testbed, stored};

    use super::*;
    use crate::etcd::snapshot::read_key;

    #[test]
    fn a_timer_of_version_1_becomes_a_schedule_with_the_same_settings() {
        let mut machine = FakeHost::ready();
        machine.file("/usr/bin/kubewright", "this release").link("/proc/self/exe", "/usr/bin/kubewright");
        let [service, timer] = ["service", "timer"].map(|kind| {
            let text = stored(&format!("schedule/{SNAPSHOT_TIMER}.{kind}"));
            machine.file(&format!("{}/{SNAPSHOT_TIMER}.{kind}", unit::DIRECTORY), &text);
            String::from_utf8(text).unwrap()
        });
        let former = SnapshotTimer::parse(&service, &timer).unwrap();
        let key = former.key.unwrap();
        machine.file(key.to_str().unwrap(), stored("schedule/copy.key"));
        Testbed::new(machine).run(async |context| {
            convert(context).await.unwrap();
            let policy = Schedule::load(context, Location::Local).unwrap().unwrap().policy;
            assert_eq!((Path::new(&policy.to), policy.keep), (former.directory.as_path(), former.keep));
            assert_eq!(policy.every_seconds, 21_600);
            assert_eq!(policy.key_fingerprint, Some(read_key(context.host, &key).unwrap().fingerprint()));
            assert!(Feature::Backups.is_on(context) && !Feature::Snapshots.is_on(context));
        });
    }
}
