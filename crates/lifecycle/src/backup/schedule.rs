//! `etcd snapshot schedule`.

use std::ffi::OsString;
use std::io::BufRead;
use std::path::{Path, PathBuf};

use host::service::ServiceManager;
use host::{HostError, Observe, Secret, ShellWord};
use jiff::Timestamp;
use kubeadm::actions::unit::exposed;
use kubeadm::context::question::{Question, confirm};
use kubeadm::notes::Note;
use kubeadm::observed::private_place;
use kubeadm::situation::{BackupPolicy, BackupSituation};
use kubeadm::{Context, Event};
use pki::BackupKey;
use storage::Address;

use super::local::{default_directory, disk_of};
use super::notes::{BackupNote, Seen};
use super::proof::Flaw;
use super::sender::{self, Sender};
use super::settings::{keep_key, read_key, write};
use super::{
    BackupError, Copy, Drill, Folder, Location, Ownership, Place, Schedule, Settings, membership,
    snapshot_timer, timers, unnamed_keys,
};

const IDENTITY: &str = "age-identity.txt";
/// What the administrator must know before agreeing to another key, on a node and in the plan of a cluster file.
pub const KEY_CHANGE_CONSEQUENCES: &str = "If you change the key, new backups open only with the new one: store it away from the cluster, \
    and give it to every control-plane node. The existing backups still need the former key, and stay until you delete them.";

/// What the administrator agrees to, besides the settings.
pub struct Consent<'a> {
    /// What to do if another instance of the cluster sends backups to the same folder.
    pub ownership: Ownership,
    /// Whether the cluster may be another one than that of the earlier schedule.
    pub accepts_new_cluster: bool,
    /// Whether `--yes` has answered the question about another key.
    pub is_confirmed: bool,
    /// Where the answer comes from otherwise.
    pub answers: &'a mut dyn BufRead,
}

/// A schedule that is known to work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scheduled {
    /// The backup that was read back and opened.
    pub proven: Copy,
    /// Why that backup could not rebuild the cluster on empty hosts. It may still serve on an existing node.
    pub flaw: Option<Flaw>,
    /// The fingerprint of the key.
    pub key_fingerprint: String,
    /// The file with the age identity, if it was derived from a certificate key.
    pub identity: Option<PathBuf>,
}

/// A schedule whose first backup has arrived. An earlier schedule still goes on.
pub struct ProvenSchedule {
    schedule: Schedule,
    key: (BackupKey, Secret<String>),
    seen: Option<Seen>,
    proven: Copy,
    flaw: Option<Flaw>,
}

/// Makes all checks, sends a backup if one is due, and reads it back.
pub async fn prove(
    context: Context<'_>,
    settings: &Settings,
    consent: Consent<'_>,
) -> Result<ProvenSchedule, BackupError> {
    check_files(context, settings)?;
    if Location::of(&settings.place.to) == Location::Local {
        // The checks below compare with the earlier schedule.
        snapshot_timer::convert(context).await?;
    }
    let (key, key_text) = read_key(context, &settings.key)?;
    let Settings { place, every_seconds, keep, drill_every_seconds, .. } = settings.clone();
    let mut policy = BackupPolicy {
        to: place.to.clone(),
        every_seconds,
        keep,
        drill_every_seconds,
        ..BackupPolicy::default()
    };
    let timer = timers::sending(context, &policy);
    let sender =
        Sender::prepare(context, &place.to, place.open(context, &timer.passed_on(context)?, true)?, &key)
            .await?;
    (policy.cluster, policy.key_fingerprint) = (Some(sender.cluster().into()), Some(key.fingerprint()));

    let situation = if policy.is_local() {
        BackupSituation { own: BackupSituation::on_host(context).local, ..BackupSituation::default() }
    } else {
        membership::observe(context).await
    };
    let folder = sender.list().await?;
    let earlier = situation.policy().cloned();
    refuse_other_cluster(&sender, &situation, consent.accepts_new_cluster)?;
    sender.check_owner(&folder, consent.ownership)?;
    // The backups of the default schedule keep their key on this node, and their administrator has chosen none.
    let replaces_default = earlier
        .as_ref()
        .is_some_and(|it| it.to != policy.to && Path::new(&it.to) == default_directory(context));
    if !replaces_default && let Some(former) = other_key(&sender, &situation, &folder).await? {
        ask_about_key(
            context,
            &former,
            (&settings.key, &key.fingerprint()),
            consent.is_confirmed,
            consent.answers,
        )?;
    }
    policy.decided = time_of_decision(&policy, earlier.as_ref(), context.clock.now());
    timer.prove(context, &listing_command(&place, sender.cluster()))?;
    let (proven, flaw) = sender.send_first(&policy, folder).await?;
    let Place { credentials, trust, .. } = place.clone();
    let disk = disk_of(context, &policy)?;
    let schedule = Schedule { policy, credentials, trust, given_key: settings.key.clone(), disk };
    Ok(ProvenSchedule {
        schedule,
        seen: sender.seen(Some(proven.time)),
        key: (key.clone(), key_text),
        proven,
        flaw,
    })
}

impl ProvenSchedule {
    /// Stores the schedule in place of the earlier one of its location, and installs the timers.
    pub async fn begin(self, context: Context<'_>) -> Result<Scheduled, BackupError> {
        let Self { schedule, key: (key, key_text), seen, proven, flaw } = self;
        let (_lock, policy) = (sender::lock(context).await?, &schedule.policy);
        // The last drill says nothing about the backups in another folder. Damaged settings are simply replaced.
        let drilled =
            || Schedule::main(context).unwrap_or_default().map(|it| (it.policy.to, it.policy.cluster));
        let formerly_drilled = drilled();
        keep_key(context, &key, &key_text)?;
        schedule.save(context)?;
        let is_main = drilled().is_some_and(|(to, _)| to == policy.to);
        let identity = (is_main && key.is_derived()).then(|| Schedule::directory(context).join(IDENTITY));
        if identity.is_some() {
            write(context, IDENTITY, format!("{}\n", *key.identity().expose()).as_bytes())?;
        } else if is_main {
            context.host.remove_file(&Schedule::directory(context).join(IDENTITY))?;
        }
        seen.iter().for_each(|seen| seen.save(context));
        if formerly_drilled.is_some() && formerly_drilled != drilled() {
            Drill::NOTE.of(context).remove(context.host)?;
        }
        timers::begin(context)?;
        if policy.is_local() {
            Note::LocalBackupsOff.of(context).remove(context.host)?;
        }
        if membership::register(context, policy).await.is_none() {
            context.tell(Event::warning(
                "this schedule is not stored in the cluster yet; no backup is deleted until it is",
            ));
        }
        Ok(Scheduled { proven, flaw, key_fingerprint: key.fingerprint(), identity })
    }
}

fn check_files(context: Context<'_>, settings: &Settings) -> Result<(), BackupError> {
    let host = context.host;
    if host.service_manager() != Some(ServiceManager::Systemd) {
        return Err(HostError::NoServiceManager.into());
    }
    if let Address::Program(program) = settings.place.to.parse()? {
        require_trusted(host, &program)?;
    }
    for path in settings.place.credentials.iter().chain([&settings.key]) {
        let info = host.canonical(path)?.map(|real| host.info(&real)).transpose()?.flatten();
        if info.is_some_and(|info| info.mode & 0o044 != 0) {
            context.tell(Event::warning(format!(
                "other users may read {}; to stop that: chmod 600 {}",
                path.display(),
                ShellWord::of(path)
            )));
        }
    }
    Ok(())
}

fn require_trusted(host: &dyn Observe, program: &Path) -> Result<(), BackupError> {
    let refused = |reason| BackupError::Program { program: program.into(), reason };
    let real = host.canonical(program)?.ok_or_else(|| refused("it does not exist".into()))?;
    match exposed(host, &real)?.or(private_place::exposed(host, program.parent().unwrap_or(program))?) {
        Some(place) => Err(refused(format!("users other than root can change {}", place.display()))),
        None => Ok(()),
    }
}

/// A schedule may be the only pointer to the backups of a cluster that has lost its data. A node may follow the others, though,
/// once the administrator has accepted the loss there.
fn refuse_other_cluster(
    sender: &Sender<'_>,
    situation: &BackupSituation,
    is_accepted: bool,
) -> Result<(), BackupError> {
    let cluster = sender.cluster();
    // The note stands in for settings of version 1, and for a schedule that was ended after the loss.
    let scheduled = match situation.policy().and_then(|policy| policy.cluster.clone()) {
        None if !sender.target.is_local() => Seen::load(sender.context)?.map(|seen| seen.cluster),
        named => named,
    };
    match scheduled {
        Some(scheduled) if scheduled != cluster && !is_accepted => {
            Err(BackupError::OtherCluster { scheduled, found: cluster.into() })
        }
        _ => Ok(()),
    }
}

/// Names the key of the cluster's backups, if it is not the sender's. If no node sends, the policy may be as old as a restored
/// backup, and the newest backup at the target shows the key.
async fn other_key(
    sender: &Sender<'_>,
    situation: &BackupSituation,
    folder: &Folder,
) -> Result<Option<String>, BackupError> {
    let newest = folder.newest(sender.now());
    let (of_policy, of_newest) = (
        situation.policy().and_then(|it| it.key_fingerprint.as_ref()),
        newest.and_then(|it| it.key.as_ref()),
    );
    let known =
        if situation.senders().is_empty() { of_newest.or(of_policy) } else { of_policy.or(of_newest) };
    Ok(match (known, newest) {
        (Some(known), _) => (*known != sender.key.fingerprint()).then(|| format!("the key {known}")),
        (None, Some(newest)) => (!unnamed_keys::opens(sender, newest).await?).then(|| "another key".into()),
        (None, None) => None,
    })
}

fn ask_about_key(
    context: Context<'_>,
    former: &str,
    (file, fingerprint): (&Path, &str),
    is_confirmed: bool,
    answers: &mut dyn BufRead,
) -> Result<(), BackupError> {
    let consequences = format!(
        "The backups of this cluster have {former}, and {} has the key {fingerprint}.\n{KEY_CHANGE_CONSEQUENCES}",
        file.display()
    );
    if is_confirmed {
        context.tell(Event::warning(consequences.replace('\n', " ")));
    }
    let question = format!("{consequences}\nChange the key?");
    confirm(context, &Question::new(&question), is_confirmed, answers).map_err(|source| {
        BackupError::KeyNotConfirmed { former: former.into(), fingerprint: fingerprint.into(), source }
    })
}

/// A node that only follows the others decides nothing.
fn time_of_decision(
    policy: &BackupPolicy,
    earlier: Option<&BackupPolicy>,
    now: Timestamp,
) -> Option<Timestamp> {
    let decided = earlier.and_then(|earlier| earlier.decided);
    let followed = decided.filter(|_| earlier.is_some_and(|earlier| earlier.agrees_with(policy)));
    Some(followed.unwrap_or_else(|| membership::later_than(decided, now)))
}

/// The command that shows that the timer's service reaches the target.
fn listing_command(place: &Place, cluster: &str) -> Vec<OsString> {
    let mut words: Vec<OsString> =
        ["etcd", "snapshot", "list", "--cluster", cluster, "--to", &place.to].map(Into::into).into();
    for (flag, file) in [("--credentials", &place.credentials), ("--trust", &place.trust)] {
        words.extend(file.iter().flat_map(|file| [flag.into(), file.into()]));
    }
    words
}

#[cfg(test)]
mod tests {
    use jiff::SignedDuration;
    use kubeadm::testbed::now;

    use super::*;

    #[test]
    fn a_change_is_later_than_a_decision_from_a_clock_that_was_ahead() {
        let ahead = now() + SignedDuration::from_hours(9000);
        let earlier = BackupPolicy { keep: 2, decided: Some(ahead), ..BackupPolicy::default() };
        let decided =
            |keep| time_of_decision(&BackupPolicy { keep, ..BackupPolicy::default() }, Some(&earlier), now());
        assert_eq!(decided(2), Some(ahead));
        assert!(decided(3) > Some(ahead));
    }
}
