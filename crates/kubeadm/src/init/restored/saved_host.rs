//! What a backup records of its host beside the contents of files: their owners, and the timers.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cluster::artifacts::layout::KUBERNETES_DIR;
use cluster::artifacts::static_pod::{Component, ETCD_CERTIFICATES};
use host::{Diagnostic, HostError, Observe};
use serde::{Deserialize, Serialize};

use crate::actions::unit::saved::SavedTimer;
use crate::notes::Note;
use crate::observed::manifest::Manifest;
use crate::observed::node_files::is_of_machines;
use crate::observed::pod_user::PodUser;
use crate::observed::restored;
use crate::situation::names::{DOCTOR_TIMER, RENEWAL_TIMER};
use crate::{Context, Event};

/// The content of [`restored::saved_host`]. Backups of 0.5.0 and earlier releases lack that file.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedHost {
    pub(super) owners: Vec<SavedOwner>,
    timers: Vec<SavedTimer>,
    /// The administrator has turned local backups off.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    lacks_local_backups: bool,
}

/// A path that belongs to the user or to a group of a component, or that a static Pod of the administrator mounts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SavedOwner {
    pub path: PathBuf,
    pub user: u32,
    pub group: u32,
    pub mode: u32,
}

impl SavedOwner {
    /// Follows links. Other users can never write what comes back.
    fn observe(host: &dyn Observe, path: &Path) -> Result<Option<Self>, HostError> {
        let info = host.canonical(path)?.map(|real| host.info(&real)).transpose()?.flatten();
        Ok(info.map(|info| Self {
            path: path.into(),
            user: info.uid,
            group: info.gid,
            mode: info.mode & 0o775,
        }))
    }
}

impl SavedHost {
    /// Observes this host, of which a backup has these files. The administrator's own static Pods have `mounted` some of them.
    pub fn observe(context: Context<'_>, files: &[PathBuf], mounted: &[PathBuf]) -> Result<Self, HostError> {
        let host = context.host;
        let manifests = Component::ALL.into_iter().filter_map(|it| Manifest::read(host, it).transpose());
        let manifests = manifests.collect::<Result<Vec<_>, _>>()?;
        Ok(Self {
            owners: [observe_mounted(host, mounted)?, observe_owners(host, &manifests, files)?].concat(),
            timers: SavedTimer::observe_all(host)?,
            lacks_local_backups: Note::LocalBackupsOff.of(context).exists(host),
        })
    }

    /// The text of the file.
    pub fn render(&self) -> String {
        serde_json::json!(self).to_string()
    }

    pub(super) fn load(context: Context<'_>) -> Result<Option<Self>, HostError> {
        let path = restored::saved_host(context);
        let Some(text) = context.host.read(&path)? else { return Ok(None) };
        serde_json::from_slice(&text).map(Some).map_err(|e| HostError::Foreign {
            reason: format!("{} is damaged in line {}", path.display(), e.line()),
            help: "restore the backup again".into(),
        })
    }

    /// Installs the timers. A failure does not stop the run, because the node works without them.
    pub(super) fn install_timers(&self, context: Context<'_>, renews: bool, alerts: bool) {
        let is_wanted = |timer: &&SavedTimer| match timer.name.as_str() {
            RENEWAL_TIMER => renews,
            DOCTOR_TIMER => alerts,
            _ => true,
        };
        if self.lacks_local_backups
            && let Err(error) = Note::LocalBackupsOff.of(context).save_bytes(context.host, b"")
        {
            context.tell(Event::unfinished(format!(
                "local backups are on again: {}",
                Diagnostic::of(&error).one_line()
            )));
        }
        for timer in self.timers.iter().filter(is_wanted) {
            if let Err(error) = timer.install(context.host) {
                let diagnostic = Diagnostic::of(&error);
                let help = diagnostic.help.as_ref().map(|help| format!("; {help}")).unwrap_or_default();
                let reason = diagnostic.one_line();
                context.tell(Event::unfinished(format!(
                    "the timer {} is not restored: {reason}{help}",
                    timer.name
                )));
            }
        }
    }
}

/// An image chooses its own user, so these files and their directories below `/etc` keep any owner and their mode.
fn observe_mounted(host: &dyn Observe, files: &[PathBuf]) -> Result<Vec<SavedOwner>, HostError> {
    let paths = files.iter().flat_map(|file| file.ancestors());
    let paths: BTreeSet<&Path> = paths.filter(|path| !Path::new(KUBERNETES_DIR).starts_with(path)).collect();
    paths.into_iter().filter_map(|path| SavedOwner::observe(host, path).transpose()).collect()
}

/// Only the IDs that a manifest names mean the same on another host. Any other could give a key to a stranger there.
fn observe_owners(
    host: &dyn Observe,
    manifests: &[Manifest],
    files: &[PathBuf],
) -> Result<Vec<SavedOwner>, HostError> {
    let users: Vec<PodUser> = manifests.iter().filter_map(PodUser::of).collect();
    // `init` makes etcd's copies of its certificates again, for the user that etcd gets on the new host.
    let is_saved = |volume: &&Path| {
        !volume.starts_with(ETCD_CERTIFICATES)
            && (volume.starts_with(KUBERNETES_DIR) || !is_of_machines(volume, volume))
    };
    let volumes: Vec<&Path> = manifests.iter().flat_map(Manifest::host_paths).filter(is_saved).collect();
    let paths = files.iter().flat_map(|file| file.ancestors()).chain(volumes.iter().copied());
    let paths: BTreeSet<&Path> = paths.filter(|path| volumes.iter().any(|it| path.starts_with(it))).collect();
    let mut owners = Vec::new();
    for path in paths.into_iter().filter(|_| !users.is_empty()) {
        let Some(owner) = SavedOwner::observe(host, path)? else { continue };
        if users.iter().any(|user| user.shares(owner.user, owner.group)) {
            let is_key = path.extension().is_some_and(|it| it == "key");
            owners.push(SavedOwner { mode: if is_key { owner.mode & 0o640 } else { owner.mode }, ..owner });
        }
    }
    Ok(owners)
}
