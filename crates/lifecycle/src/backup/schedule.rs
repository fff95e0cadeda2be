//! The timers that send copies and run drills.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::artifacts::layout::API_SERVER_MANIFEST;
use host::service::{ServiceAction, ServiceManager};
use host::{HostError, KeepTop, Observe, ShellWord};
use kubeadm::actions::unit::exposed;
use kubeadm::actions::unit::timer::{self, Timer};
use kubeadm::observed::private_place;
use kubeadm::situation::names::{BACKUP_TIMER, DRILL_TIMER};
use kubeadm::{Context, Event};
use storage::Address;

use super::settings::write;
use super::{BackupError, Copy, Occasion, Settings, fetch, send};
use crate::etcd::snapshot::{sealed, verify};

/// The longest time between two looks at the target.
const LOOK_INTERVAL: Duration = Duration::from_secs(600);
const IDENTITY: &str = "age-identity.txt";

/// What to do if another instance of the cluster sends copies to the same folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ownership {
    Respect,
    /// The user says that the other instance is gone.
    TakeOver,
}

/// A schedule that is known to work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scheduled {
    /// The copy that was fetched and decrypted.
    pub proven: Copy,
    /// The file with the age identity, if it was derived from a certificate key.
    pub identity: Option<PathBuf>,
}

/// Sends a copy if one is due, reads it back, and only then installs the timers. After a failure, an earlier schedule goes on.
pub async fn begin(
    context: Context<'_>,
    settings: &Settings,
    ownership: Ownership,
) -> Result<Scheduled, BackupError> {
    let (host, directory) = (context.host, Settings::directory(context));
    if host.service_manager() != Some(ServiceManager::Systemd) {
        return Err(HostError::NoServiceManager.into());
    }
    if let Address::Program(program) = settings.place.to.parse()? {
        require_trusted(host, &program)?;
    }
    for path in settings.place.credentials.iter().chain([&settings.key]) {
        if host
            .canonical(path)?
            .and_then(|it| host.info(&it).ok()?)
            .is_some_and(|info| info.mode & 0o044 != 0)
        {
            context.tell(Event::warning(format!(
                "other users may read {}; to stop that: chmod 600 {}",
                path.display(),
                ShellWord::of(path)
            )));
        }
    }
    let proven =
        send(context, settings, Occasion::Beginning, ownership).await?.current.ok_or(BackupError::Changed)?;
    let file = directory.join("proof.tar.age");
    host.create_directories(&directory, 0o700)?;
    fetch(context, &settings.place.open(context)?, &proven, &file).await?;
    let verified = verify(context, &file, Some(&settings.key)).await;
    host.remove_file(&file)?;
    verified?;

    let key = sealed::read_key(host, &settings.key)?;
    let identity = key.is_derived().then(|| directory.join(IDENTITY));
    match identity {
        Some(_) => write(context, IDENTITY, format!("{}\n", *key.identity().expose()).as_bytes())?,
        None => drop(host.remove_file(&directory.join(IDENTITY))?),
    }
    settings.save(context)?;
    sending(settings).begin(context)?;
    match drilling(settings) {
        Some(drilling) => drilling.begin(context)?,
        None => drop(timer::end(host, DRILL_TIMER)?),
    }
    Ok(Scheduled { proven, identity })
}

/// Removes the timers and the settings, and returns whether there were any. The copies stay.
pub fn end(context: Context<'_>) -> Result<bool, HostError> {
    let were_there = timer::end(context.host, BACKUP_TIMER)? | timer::end(context.host, DRILL_TIMER)?;
    context.host.remove_tree(&Settings::directory(context), KeepTop::Remove)?;
    Ok(were_there)
}

/// Whether the timers of these settings run.
pub fn is_running(host: &dyn Observe, settings: &Settings) -> Result<bool, HostError> {
    Ok(sending(settings).is_running(host)?
        && drilling(settings).map_or(Ok(true), |it| it.is_running(host))?)
}

/// Lets the timer look within a minute whether a copy is due, as after an upgrade. If this fails, it looks later.
pub fn hasten(context: Context<'_>) {
    if timer::is_there(context.host, BACKUP_TIMER).unwrap_or_default() {
        let _ = context.host.service(ServiceAction::Restart, &format!("{BACKUP_TIMER}.timer"));
    }
}

fn sending(settings: &Settings) -> Timer {
    let words = ["etcd", "snapshot", "send", "--if-due"];
    looking(
        BACKUP_TIMER,
        "Sends a copy of the cluster away from this node",
        &words,
        settings.every(),
        Duration::from_secs(30),
    )
}

fn drilling(settings: &Settings) -> Option<Timer> {
    let (words, every) = (["etcd", "drill", "--if-due"], settings.drill_every()?);
    Some(looking(
        DRILL_TIMER,
        "Tries the newest copy of the cluster in a sandbox",
        &words,
        every,
        every.min(LOOK_INTERVAL),
    ))
}

fn looking(
    name: &'static str,
    description: &'static str,
    words: &[&str],
    every: Duration,
    first: Duration,
) -> Timer {
    let every = (every / 4).clamp(Duration::from_secs(1), LOOK_INTERVAL);
    Timer {
        name,
        description,
        words: words.iter().map(Into::into).collect(),
        first,
        every,
        directory: None,
        needs: Some(API_SERVER_MANIFEST),
    }
}

fn require_trusted(host: &dyn Observe, program: &Path) -> Result<(), BackupError> {
    let refused = |reason| BackupError::Program { program: program.into(), reason };
    let real = host.canonical(program)?.ok_or_else(|| refused("it does not exist".into()))?;
    match exposed(host, &real)?.or(private_place::exposed(host, program.parent().unwrap_or(program))?) {
        Some(place) => Err(refused(format!("users other than root can change {}", place.display()))),
        None => Ok(()),
    }
}
