//! Users of the control plane, and the files they own (feature gate `RootlessControlPlane`).
//!
//! Corresponds to upstream's `cmd/kubeadm/app/util/users`.

use std::path::{Path, PathBuf};

use cluster::artifacts::static_pod::{
    Component, SystemUsers, SystemUsersError, UserTables, plan_system_users, without_system_users,
};
use host::files::FileSpec;
use host::os_text::os_text;
use host::{FileKind, Host, HostError, Observe};
use thiserror::Error;

use crate::actions::error::ChangeError;

const PASSWD: &str = "/etc/passwd";
const GROUP: &str = "/etc/group";
const LOGIN_DEFS: &str = "/etc/login.defs";

/// A path and its intended owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The component that needs the path.
    pub component: &'static str,
    /// The path. If `mode` is `None` and the path is a directory, its content gets the owner too.
    pub path: PathBuf,
    pub user: u32,
    pub group: u32,
    /// The new mode; `None` keeps the current one.
    pub mode: Option<u32>,
}

/// Why system users cannot be added or removed.
#[derive(Debug, Error)]
pub enum UsersError {
    /// /etc/passwd or /etc/group cannot be read or written.
    #[error(transparent)]
    Host(#[from] HostError),
    /// /etc/passwd or /etc/group does not exist.
    #[error("open {table}: no such file or directory")]
    NoTable { table: &'static str },
    /// The existing entries conflict with the required users.
    #[error(transparent)]
    Tables(#[from] SystemUsersError),
    /// Another program has taken the IDs that the manifests were rendered with.
    #[error("{PASSWD} or {GROUP} was changed by another program at the same time")]
    Changed,
}

/// Computes the user and group tables with the control plane's users added.
pub fn plan(host: &dyn Observe) -> Result<SystemUsers, UsersError> {
    let (login_defs, tables) = read(host)?;
    Ok(plan_system_users(login_defs.as_deref(), &tables)?)
}

/// Adds the planned users. The tables are read again, because other users may have been added since.
pub(crate) fn add(host: &dyn Host, planned: &SystemUsers) -> Result<(), UsersError> {
    change(host, |login_defs, tables| {
        let now = plan_system_users(login_defs, tables)?;
        let is_planned = |component| planned.ids(component) == now.ids(component);
        if Component::ALL.into_iter().all(is_planned) { Ok(now.tables) } else { Err(UsersError::Changed) }
    })
}

/// Removes the users again.
pub fn remove(host: &dyn Host) -> Result<(), UsersError> {
    change(host, |_, tables| Ok(without_system_users(tables)))
}

/// Edits the current tables under the system's lock. `edit` gets the content of login.defs, if it exists, and the tables.
pub(super) fn change(
    host: &dyn Host,
    edit: impl FnOnce(Option<&str>, &UserTables) -> Result<UserTables, UsersError>,
) -> Result<(), UsersError> {
    let _lock = host.lock_users()?;
    let (login_defs, tables) = read(host)?;
    write(host, &edit(login_defs.as_deref(), &tables)?)
}

/// Gives a path to its owner.
pub(crate) fn own(host: &dyn Host, owner: &Owner) -> Result<(), ChangeError> {
    let given = give(host, &owner.path, owner)
        .and_then(|()| owner.mode.map_or(Ok(()), |mode| host.set_mode(&owner.path, mode)));
    given.map_err(|e| {
        let reason = e
            .io()
            .map_or_else(|| e.to_string(), |io| format!("chown {}: {}", owner.path.display(), os_text(io)));
        ChangeError::Owner { owner: owner.clone(), reason }
    })
}

fn give(host: &dyn Host, path: &Path, owner: &Owner) -> Result<(), HostError> {
    host.set_owner(path, owner.user, owner.group)?;
    if owner.mode.is_some() || host.info(path)?.is_none_or(|info| info.kind != FileKind::Directory) {
        return Ok(());
    }
    for name in host.list(path)?.unwrap_or_default() {
        let below = path.join(name);
        if host.info(&below)?.is_some_and(|info| info.kind != FileKind::Link) {
            give(host, &below, owner)?;
        }
    }
    Ok(())
}

/// Reads login.defs, if it exists, and the user and group tables. The tables have no encoding, so each byte becomes one character,
/// which [`write`] reverses.
pub(super) fn read(host: &dyn Observe) -> Result<(Option<String>, UserTables), UsersError> {
    let login_defs = host.read_lossy(Path::new(LOGIN_DEFS)).ok().flatten();
    let read = |table: &'static str| -> Result<String, UsersError> {
        let bytes = host.read(Path::new(table))?.ok_or(UsersError::NoTable { table })?;
        Ok(bytes.into_iter().map(char::from).collect())
    };
    Ok((login_defs, UserTables { passwd: read(PASSWD)?, group: read(GROUP)? }))
}

/// DIFFERS: each table is replaced atomically instead of being overwritten, so readers see the old or the new one. Groups
/// are written first, so that no user is ever without its group.
fn write(host: &dyn Host, tables: &UserTables) -> Result<(), UsersError> {
    for (path, content) in [(GROUP, &tables.group), (PASSWD, &tables.passwd)] {
        let path = Path::new(path);
        let content: Vec<u8> = content.chars().map(|byte| byte as u8).collect();
        if host.read(path)?.as_ref() == Some(&content) {
            continue;
        }
        let mode = host.info(path)?.map_or(0o644, |info| info.mode);
        host.write_file(&FileSpec::new(path, mode, &content))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn names_in_any_encoding_keep_their_bytes() {
        let passwd =
            b"jo:x:1000:1000:J\xf6rg:/home/jo:/bin/sh\nzoe:x:1001:1000:Zo\xc3\xab:/home/zoe:/bin/sh\n";
        let mut machine = FakeHost::ready();
        machine.file(PASSWD, passwd).file(GROUP, "users:x:1000:\n");
        let host = Overlay::over(&machine);
        add(&host, &plan(&host).unwrap()).unwrap();
        let written = host.read(Path::new(PASSWD)).unwrap().unwrap();
        assert!(written.starts_with(passwd) && written.len() > passwd.len());
    }
}
