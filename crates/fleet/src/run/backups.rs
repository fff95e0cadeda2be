//! The local backups of the control-plane hosts, and the backup before an irreversible step.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use host::{Code, Host, Secret};
use lifecycle::backup::requests::{
    ListLocalBackups, ReadLocalBackup, ReadLocalBackupKey, TakeBackup, TakeBackupBefore, TakenBackup,
};
use lifecycle::backup::{Irreversible, LocalBackup};
use serde_json::json;

use crate::FleetError;
use crate::connection::Connection;
use crate::connection::hosts::Fleet;
use crate::file::Role;
use crate::run::HostEvent;

/// A local backup, with the host that has it.
pub struct BackupOnHost<'a> {
    node: &'a Connection,
    /// What the host says about it.
    pub backup: LocalBackup,
}

impl Fleet<'_> {
    fn connection(&self, host: &str) -> Result<&Connection, FleetError> {
        self.connections.get(host).ok_or_else(|| FleetError::unfit(host, "it is not connected", None))
    }

    /// Lets a control-plane host take a backup now. With `is_local`, the backup stays on that host, from where it can be downloaded.
    pub fn back_up(&self, host: &str, is_local: bool) -> Result<TakenBackup, FleetError> {
        self.connection(host)?.query(&TakeBackup { is_local })
    }

    /// Lets a control-plane host take the backup before a step, and names that backup.
    pub(crate) fn back_up_before(
        &self,
        host: &str,
        step: Irreversible,
        on_event: &dyn Fn(&str, HostEvent<'_>),
    ) -> Result<(), FleetError> {
        let taken = self.connection(host)?.query(&TakeBackupBefore(step))?;
        let warnings = taken.warnings.iter().map(|message| json!({ "event": "warning", "message": message }));
        let item = taken.name.iter().map(|name| {
            json!({ "event": "item", "kind": "backup", "name": name, "outcome": "taken", "message": step.sentence(name) })
        });
        warnings.chain(item).for_each(|event| on_event(host, HostEvent::Event(&event)));
        Ok(())
    }

    /// The local backup with this name, or else the newest one of all control-plane hosts.
    pub fn find_local_backup(&self, name: Option<&str>) -> Result<BackupOnHost<'_>, FleetError> {
        let mut all = Vec::new();
        for node in self.file.present(Role::ControlPlane).filter_map(|host| self.connections.get(&host.name))
        {
            all.extend(
                node.query(&ListLocalBackups)?.into_iter().map(|backup| BackupOnHost { node, backup }),
            );
        }
        let place = choose(&Vec::from_iter(all.iter().map(|it| &it.backup)), name).map_err(|reason| {
            let help = "see what the hosts have: kubewright cluster exec FILE -- kubewright etcd snapshot list. Name one of those, or a \
                        file, with --copy. For remote backups, the file needs the field backup";
            FleetError::Refused { code: Code("backup.no-copy"), reason, help: help.into() }
        })?;
        Ok(all.swap_remove(place))
    }
}

/// The place in `all` of the backup with this name, or else of the newest.
fn choose(all: &[&LocalBackup], name: Option<&str>) -> Result<usize, String> {
    if let Some(name) = name {
        let is_named = |it: &&LocalBackup| it.name == name || it.file.ends_with(name);
        return all
            .iter()
            .position(is_named)
            .ok_or_else(|| format!("no control-plane host has the backup {name}"));
    }
    let candidates = || all.iter().enumerate().filter(|(_, it)| it.is_newest);
    let (place, newest) =
        candidates().max_by_key(|(_, it)| it.time).ok_or("no control-plane host has a local backup")?;
    if candidates().any(|(_, it)| Path::new(&it.name).parent() != Path::new(&newest.name).parent()) {
        return Err("the hosts have local backups of several clusters".into());
    }
    Ok(place)
}

impl BackupOnHost<'_> {
    /// Fetches the backup into a file of this machine, which only its owner can read.
    pub fn download(&self, host: &dyn Host, path: &Path) -> Result<(), FleetError> {
        let (mut file, mut offset) = (host.begin_file(path, 0o600).map_err(FleetError::Host)?, 0);
        while offset < self.backup.size {
            let answer = self.node.query(&ReadLocalBackup { name: self.backup.name.clone(), offset })?;
            let part = BASE64.decode(answer).ok().filter(|part| !part.is_empty());
            let part = part.ok_or_else(|| {
                FleetError::unfit(&self.node.name, "it has sent only a part of its backup", None)
            })?;
            file.append(&part).map_err(FleetError::Host)?;
            offset += part.len() as u64;
        }
        file.complete(&[]).map_err(FleetError::Host)
    }

    /// The key of the backup, if the host has it.
    pub fn key(&self) -> Result<Option<Secret<String>>, FleetError> {
        Ok(self.node.query(&ReadLocalBackupKey(self.backup.name.clone()))?.map(Secret::new))
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    fn backup(name: &str, second: i64, is_newest: bool) -> LocalBackup {
        let (time, file) = (Timestamp::from_second(second).unwrap(), Path::new("/srv").join(name));
        LocalBackup { name: name.into(), time, file, size: 1, is_newest }
    }

    #[test]
    fn the_newest_backup_of_any_host_is_taken_unless_there_are_several_clusters() {
        let [first, second, discarded] =
            [backup("a/1", 1, true), backup("a/2", 2, true), backup("a/3", 3, false)];
        let all = [&first, &second, &discarded];
        assert_eq!(
            [None, Some("3"), Some("a/1"), Some("/srv/a/1")].map(|name| choose(&all, name)),
            [1, 2, 0, 0].map(Ok)
        );
        assert!(choose(&all, Some("4")).is_err() && choose(&[&discarded], None).is_err());
        assert!(choose(&[&first, &backup("b/2", 2, true)], None).unwrap_err().contains("several clusters"));
    }
}
