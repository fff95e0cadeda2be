//! The backups of a cluster file, whose key and credentials the node gets from the operator's machine.

use std::path::PathBuf;

use cluster::api::schema::GoDuration;
use host::files::FileSpec;
use host::{KeepTop, Secret};
use kubeadm::Context;
use kubeadm::observed::encryption::hash;
use pki::BackupKey;
use serde::{Deserialize, Serialize};

use super::file_change;
use crate::backup::{self, BackupError, Location, Place, Schedule, Settings};
use crate::etcd::snapshot::read_key;
use crate::node::NodeError;
use crate::settings::own_settings::Altered;

/// The beginning of the name of a directory with received files.
const RECEIVED: &str = "received-";

/// Settings, with the contents of their files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupOrder {
    /// Its paths are those on the operator's machine.
    pub settings: Settings,
    pub key: String,
    pub credentials: Option<String>,
    pub trust: Option<String>,
    /// The fields whose files the operator's machine lacks. They are not compared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
}

impl BackupOrder {
    /// Files are compared by content and keys by fingerprint, so a schedule that was made by hand with the same values stays.
    pub(super) fn compare(&self, context: Context<'_>) -> Result<Vec<Altered>, NodeError> {
        // Damaged settings are replaced, as missing ones are.
        let schedule = match Schedule::load(context, Location::of(&self.settings.place.to)) {
            Err(BackupError::Host(e)) => return Err(e.into()),
            loaded => loaded.unwrap_or_default(),
        };
        let has_timers = backup::are_installed(context)?;
        let (host, present) = (context.host, schedule.map(|schedule| schedule.settings(context)));
        let duration = |duration| GoDuration::from(duration).to_string();
        let values = |it: &Settings| {
            [
                ("to", Some(it.place.to.clone())),
                ("every", Some(duration(it.every()))),
                ("keep", Some(it.keep.to_string())),
                ("drillEvery", it.drill_every().map(duration)),
            ]
        };
        let altered = |(name, to): (&str, _), from| Altered { name: format!("backup.{name}"), from, to };
        let Some(present) = present else {
            return Ok(values(&self.settings).into_iter().take(1).map(|it| altered(it, None)).collect());
        };
        let differing = values(&self.settings)
            .into_iter()
            .zip(values(&present))
            .filter(|(wanted, found)| wanted != found);
        let mut changes: Vec<Altered> = differing.map(|(wanted, (_, from))| altered(wanted, from)).collect();
        if !has_timers && changes.is_empty() {
            changes.push(altered(("timers", Some("up to date".into())), Some("missing or outdated".into())));
        }
        let Place { credentials, trust, .. } = &present.place;
        let [from, to] = [read_key(host, &present.key).ok(), BackupKey::parse(&self.key).ok()]
            .map(|key| key.map(|key| key.fingerprint()));
        if from != to {
            changes.push(altered(("key", to), from));
        }
        for ((name, wanted), path) in
            self.files().into_iter().skip(1).zip([credentials.as_ref(), trust.as_ref()])
        {
            let found = path.map(|path| host.read_lossy(path)).transpose()?.flatten().map(Secret::new);
            // Blank lines at the end mean nothing, and a CI's store may add one.
            if found.as_ref().map(|it| it.expose().trim_end_matches('\n'))
                != wanted.map(|it| it.trim_end_matches('\n'))
            {
                changes.push(file_change(format!("backup.{name}"), found.is_some(), wanted.is_some()));
            }
        }
        changes.retain(|change| self.missing.iter().all(|field| change.name != format!("backup.{field}")));
        Ok(changes)
    }

    fn files(&self) -> [(&'static str, Option<&String>); 3] {
        [("key", Some(&self.key)), ("credentials", self.credentials.as_ref()), ("trust", self.trust.as_ref())]
    }
}

/// Stores the files beside those in use, which stay until the new ones are known to work. Returns the settings with their paths.
pub fn receive_backup_files(context: Context<'_>, order: &BackupOrder) -> Result<Settings, NodeError> {
    let (host, parent) = (context.host, Schedule::directory(context));
    let digest = hash(Secret::new(serde_json::to_vec(&order.files()).unwrap_or_default()).expose());
    let directory = parent.join(format!("{RECEIVED}{}", digest.get(digest.len() - 8..).unwrap_or_default()));
    let schedules = Schedule::readable(context);
    let is_used = |directory: &PathBuf| schedules.iter().any(|it| it.given_key.starts_with(directory));
    let received = host
        .list(&parent)?
        .unwrap_or_default()
        .into_iter()
        .filter(|name| name.to_string_lossy().starts_with(RECEIVED));
    for former in received.map(|name| parent.join(name)).filter(|it| *it != directory && !is_used(it)) {
        host.remove_tree(&former, KeepTop::Remove)?;
    }
    host.create_directories(&directory, 0o700)?;
    let write = |(name, content): (&str, Option<&String>)| -> Result<Option<PathBuf>, NodeError> {
        let (path, Some(content)) = (directory.join(name), content) else { return Ok(None) };
        host.write_file(&FileSpec::new(&path, 0o600, content.as_bytes()))?;
        Ok(Some(path))
    };
    let [key, credentials, trust] = order.files().map(write);
    let place = Place { to: order.settings.place.to.clone(), credentials: credentials?, trust: trust? };
    Ok(Settings { place, key: key?.unwrap_or_default(), ..order.settings.clone() })
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const SCHEDULE: &str = include_str!("../../../../../tests/stored/v1/backup/settings.json");

    #[test]
    fn a_backup_key_that_the_operator_lacks_is_not_compared() {
        let differs = |missing: Vec<String>| {
            let mut machine = FakeHost::ready();
            machine.file("/var/lib/kubewright/backup/settings.json", SCHEDULE);
            machine.file("/root/backup.key", "ab".repeat(32));
            let order = BackupOrder { missing, ..BackupOrder::default() };
            let changes = Testbed::new(machine).run(async |context| order.compare(context)).0.unwrap();
            ["backup.key", "backup.keep"].map(|name| changes.iter().any(|change| change.name == name))
        };
        assert_eq!(differs(Vec::new()), [true, true]);
        assert_eq!(differs(vec!["key".into()]), [false, true]);
    }

    #[test]
    fn a_schedule_without_todays_timers_still_has_its_target() {
        let mut machine = FakeHost::ready();
        machine.file("/var/lib/kubewright/backup/settings.json", SCHEDULE);
        let testbed = Testbed::new(machine);
        let (changes, _) = testbed.run(async |context| {
            let settings = Schedule::main(context).unwrap().unwrap().settings(context);
            let missing = ["key", "credentials", "trust"].map(String::from).into();
            BackupOrder { settings, missing, ..BackupOrder::default() }.compare(context).unwrap()
        });
        assert_eq!(Vec::from_iter(changes.iter().map(|change| &change.name)), ["backup.timers"]);
    }
}
