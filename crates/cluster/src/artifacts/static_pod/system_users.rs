//! The entries in `/etc/passwd` and `/etc/group` for a rootless control plane.
//!
//! This file allocates the IDs, and adds or removes the entries in the text of the two tables. The caller
//! reads and writes the files. Corresponds to upstream `cmd/kubeadm/app/util/users`.

use std::collections::BTreeMap;

use thiserror::Error;

use super::{Component, RootlessIds, RootlessUser};

/// The members of the group that may read the key for ServiceAccount tokens.
const KEY_READERS: [Component; 2] = [Component::KubeApiServer, Component::KubeControllerManager];
const NO_SHELL: &str = "/bin/false";
const USER_FIELDS: usize = 7;
const GROUP_FIELDS: usize = 4;

/// The texts of `/etc/passwd` and `/etc/group`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserTables {
    pub passwd: String,
    pub group: String,
}

/// The tables with all required entries, and the IDs of those entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SystemUsers {
    pub tables: UserTables,
    users: BTreeMap<String, u32>,
    groups: BTreeMap<String, u32>,
}

/// A failure to add the required entries to the tables.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SystemUsersError {
    /// A limit in `/etc/login.defs` is not a number.
    #[error("could not parse value for {name} at line {line}")]
    Limit {
        name: &'static str,
        /// The line, from 0.
        line: usize,
    },
    /// A line has the wrong number of fields. DIFFERS: the message omits the line, because old tables hold
    /// password hashes.
    #[error(
        "could not parse {table:?}: entry must have {expected} fields separated by ':', got {found} at line {line}"
    )]
    Fields {
        table: &'static str,
        expected: usize,
        found: usize,
        /// The line, from 0.
        line: usize,
    },
    /// An ID in a line is not a number.
    #[error("could not parse {table:?}: error parsing id at line {line}")]
    Number {
        table: &'static str,
        /// The line, from 0.
        line: usize,
    },
    /// An existing user or group has an ID outside the system range.
    #[error("error validating existing users and groups: {kind} {id} for user {name:?} is outside the system UID range: {} - {}", .range.0, .range.1)]
    OutOfRange {
        /// `UID` or `GID`.
        kind: &'static str,
        id: u32,
        name: &'static str,
        /// The range of system IDs.
        range: (u32, u32),
    },
    /// An existing user has a login shell.
    #[error(
        "error validating existing users and groups: user {name:?} has unexpected shell {shell:?}; expected {NO_SHELL:?}"
    )]
    Shell { name: &'static str, shell: String },
    /// The primary group of an existing user has a different name.
    #[error(
        "error validating existing users and groups: user {name:?} has GID {id} but the group with that GID is not named {name:?}"
    )]
    OtherGroup { name: &'static str, id: u32 },
    /// The primary group of an existing user does not exist.
    #[error(
        "error validating existing users and groups: could not find group with GID {id} for user {name:?}"
    )]
    NoGroup { name: &'static str, id: u32 },
    /// An existing group has different members.
    #[error(
        "error validating existing users and groups: expected users {expected:?} for group {name:?}; got {found:?}"
    )]
    Members { name: &'static str, expected: String, found: String },
    /// The system range has too few free IDs.
    #[error("could not allocate {wanted} IDs based on existing entries in the range: {} - {}", .range.0, .range.1)]
    NoNumbers {
        /// The number of IDs that are needed.
        wanted: usize,
        /// The range of system IDs.
        range: (u32, u32),
    },
}

pub(super) struct User {
    pub name: String,
    pub id: u32,
    pub group: u32,
    shell: String,
}

pub(super) struct Group {
    pub name: String,
    pub id: u32,
    members: String,
}

/// A group that must exist, with its members.
struct RequiredGroup {
    name: &'static str,
    members: String,
}

/// The ID ranges for system users and groups.
pub(super) struct Limits {
    pub users: (u32, u32),
    pub groups: (u32, u32),
}

/// Adds the missing entries to the tables. `login_defs` is the text of `/etc/login.defs`, if that exists.
pub fn plan_system_users(
    login_defs: Option<&str>,
    tables: &UserTables,
) -> Result<SystemUsers, SystemUsersError> {
    let limits = parse_limits(login_defs.unwrap_or_default())?;
    let users = parse_users(&tables.passwd)?;
    let groups = parse_groups(&tables.group)?;
    let mut new_users = Vec::new();
    for wanted in wanted_users() {
        match users.iter().find(|user| user.name == wanted) {
            Some(user) => validate_user(wanted, user, &groups, &limits)?,
            None => new_users.push(wanted),
        }
    }
    let mut new_groups = Vec::new();
    for wanted in wanted_groups() {
        match groups.iter().find(|group| group.name == wanted.name) {
            Some(group) => validate_group(&wanted, group, &limits)?,
            None => new_groups.push(wanted),
        }
    }
    let taken: Vec<u32> = users.iter().map(|user| user.id).collect();
    let user_ids = free_numbers(&taken, limits.users, new_users.len())?;
    let taken: Vec<u32> = groups.iter().map(|group| group.id).collect();
    let group_ids = free_numbers(&taken, limits.groups, new_groups.len())?;
    let mut known_groups: BTreeMap<String, u32> =
        groups.into_iter().map(|group| (group.name, group.id)).collect();
    let mut group_lines = Vec::new();
    for (wanted, id) in new_groups.iter().zip(group_ids) {
        group_lines.push(format!("{}:x:{id}:{}", wanted.name, wanted.members));
        known_groups.insert(wanted.name.to_owned(), id);
    }
    let mut known_users: BTreeMap<String, u32> = users.into_iter().map(|user| (user.name, user.id)).collect();
    let mut user_lines = Vec::new();
    for (name, id) in new_users.into_iter().zip(user_ids) {
        let group = known_groups.get(name).copied().unwrap_or_default();
        user_lines.push(format!("{name}:x:{id}:{group}:::{NO_SHELL}"));
        known_users.insert(name.to_owned(), id);
    }
    let tables = UserTables {
        passwd: append(&tables.passwd, &user_lines),
        group: append(&tables.group, &group_lines),
    };
    Ok(SystemUsers { tables, users: known_users, groups: known_groups })
}

/// The tables without the users and groups of the control plane.
pub fn without_system_users(tables: &UserTables) -> UserTables {
    let names: Vec<&str> = wanted_groups().iter().map(|group| group.name).collect();
    let without = |table: &str| {
        let is_ours = |line: &&str| line.split_once(':').is_some_and(|(name, _)| names.contains(&name));
        table.split('\n').filter(|line| !is_ours(line)).collect::<Vec<_>>().join("\n")
    };
    UserTables { passwd: without(&tables.passwd), group: without(&tables.group) }
}

impl SystemUsers {
    /// The IDs that a component runs as.
    pub fn ids(&self, component: Component) -> RootlessIds {
        let user = RootlessUser::Component(component);
        RootlessIds {
            user: self.user(user).into(),
            group: self.group(user).into(),
            service_account_key_readers: self.group(RootlessUser::ServiceAccountKeyReaders).into(),
        }
    }

    /// The ID of a user.
    pub fn user(&self, user: RootlessUser) -> u32 {
        self.users.get(user.name()).copied().unwrap_or_default()
    }

    /// The ID of a group.
    pub fn group(&self, group: RootlessUser) -> u32 {
        self.groups.get(group.name()).copied().unwrap_or_default()
    }
}

fn wanted_users() -> [&'static str; 4] {
    Component::ALL.map(|component| RootlessUser::Component(component).name())
}

fn wanted_groups() -> Vec<RequiredGroup> {
    let own = wanted_users().map(|name| RequiredGroup { name, members: name.to_owned() });
    let readers = KEY_READERS.map(|component| RootlessUser::Component(component).name()).join(",");
    let readers = RequiredGroup { name: RootlessUser::ServiceAccountKeyReaders.name(), members: readers };
    own.into_iter().chain([readers]).collect()
}

pub(super) fn parse_limits(text: &str) -> Result<Limits, SystemUsersError> {
    let mut limits = Limits { users: (100, 999), groups: (100, 999) };
    for (line, content) in text.lines().enumerate() {
        for (name, value) in [
            ("SYS_UID_MIN", &mut limits.users.0),
            ("SYS_UID_MAX", &mut limits.users.1),
            ("SYS_GID_MIN", &mut limits.groups.0),
            ("SYS_GID_MAX", &mut limits.groups.1),
        ] {
            if let Some(rest) = content.strip_prefix(name) {
                *value = rest.trim().parse().map_err(|_| SystemUsersError::Limit { name, line })?;
            }
        }
    }
    Ok(limits)
}

pub(super) fn parse_users(text: &str) -> Result<Vec<User>, SystemUsersError> {
    parse_table("/etc/passwd", USER_FIELDS, text, |fields| {
        let [name, _, id, group, _, _, shell] = fields else { return None };
        Some(User {
            name: (*name).to_owned(),
            id: id.parse().ok()?,
            group: group.parse().ok()?,
            shell: (*shell).to_owned(),
        })
    })
}

pub(super) fn parse_groups(text: &str) -> Result<Vec<Group>, SystemUsersError> {
    parse_table("/etc/group", GROUP_FIELDS, text, |fields| {
        let [name, _, id, members] = fields else { return None };
        Some(Group { name: (*name).to_owned(), id: id.parse().ok()?, members: (*members).to_owned() })
    })
}

fn parse_table<T>(
    table: &'static str,
    expected: usize,
    text: &str,
    parse: impl Fn(&[&str]) -> Option<T>,
) -> Result<Vec<T>, SystemUsersError> {
    let lines = text.split('\n').map(str::trim).enumerate().filter(|(_, content)| !content.is_empty());
    lines
        .map(|(line, content)| {
            let fields: Vec<&str> = content.split(':').collect();
            if fields.len() != expected {
                return Err(SystemUsersError::Fields { table, expected, found: fields.len(), line });
            }
            parse(&fields).ok_or(SystemUsersError::Number { table, line })
        })
        .collect()
}

fn validate_user(
    name: &'static str,
    user: &User,
    groups: &[Group],
    limits: &Limits,
) -> Result<(), SystemUsersError> {
    in_range("UID", user.id, name, limits.users)?;
    if user.shell != NO_SHELL {
        return Err(SystemUsersError::Shell { name, shell: user.shell.clone() });
    }
    match groups.iter().find(|group| group.id == user.group) {
        Some(group) if group.name == name => Ok(()),
        Some(group) => Err(SystemUsersError::OtherGroup { name, id: group.id }),
        None => Err(SystemUsersError::NoGroup { name, id: user.group }),
    }
}

fn validate_group(wanted: &RequiredGroup, group: &Group, limits: &Limits) -> Result<(), SystemUsersError> {
    in_range("GID", group.id, wanted.name, limits.groups)?;
    if group.members == wanted.members {
        return Ok(());
    }
    Err(SystemUsersError::Members {
        name: wanted.name,
        expected: wanted.members.clone(),
        found: group.members.clone(),
    })
}

fn in_range(
    kind: &'static str,
    id: u32,
    name: &'static str,
    range: (u32, u32),
) -> Result<(), SystemUsersError> {
    let inside = (range.0..=range.1).contains(&id);
    if inside { Ok(()) } else { Err(SystemUsersError::OutOfRange { kind, id, name, range }) }
}

pub(super) fn free_numbers(
    taken: &[u32],
    range: (u32, u32),
    wanted: usize,
) -> Result<Vec<u32>, SystemUsersError> {
    let free: Vec<u32> = (range.0..=range.1).filter(|id| !taken.contains(id)).take(wanted).collect();
    if free.len() == wanted { Ok(free) } else { Err(SystemUsersError::NoNumbers { wanted, range }) }
}

pub(super) fn append(table: &str, lines: &[String]) -> String {
    if lines.is_empty() {
        return table.to_owned();
    }
    let end = if table.ends_with('\n') { "" } else { "\n" };
    format!("{table}{end}{}\n", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tables(passwd: &str, group: &str) -> UserTables {
        UserTables { passwd: passwd.into(), group: group.into() }
    }

    fn bare() -> UserTables {
        tables("root:x:0:0:root:/root:/bin/bash\n", "root:x:0:\nusers:x:100:")
    }

    #[track_caller]
    fn refused(login_defs: &str, tables: &UserTables, expected: &str) {
        assert_eq!(plan_system_users(Some(login_defs), tables).unwrap_err().to_string(), expected);
    }

    #[test]
    fn what_is_missing_gets_the_first_free_numbers() {
        let planned = plan_system_users(None, &bare()).unwrap();
        assert_eq!(
            planned.tables,
            tables(
                "root:x:0:0:root:/root:/bin/bash\nkubeadm-etcd:x:100:101:::/bin/false\n\
                 kubeadm-kas:x:101:102:::/bin/false\nkubeadm-kcm:x:102:103:::/bin/false\n\
                 kubeadm-ks:x:103:104:::/bin/false\n",
                "root:x:0:\nusers:x:100:\nkubeadm-etcd:x:101:kubeadm-etcd\nkubeadm-kas:x:102:kubeadm-kas\n\
                 kubeadm-kcm:x:103:kubeadm-kcm\nkubeadm-ks:x:104:kubeadm-ks\n\
                 kubeadm-sa-key-readers:x:105:kubeadm-kas,kubeadm-kcm\n",
            )
        );
        let expected = RootlessIds { user: 102, group: 103, service_account_key_readers: 105 };
        assert_eq!(planned.ids(Component::KubeControllerManager), expected);
        assert_eq!(planned.user(RootlessUser::Root), 0);
    }

    #[test]
    fn what_is_there_stays() {
        let planned = plan_system_users(None, &bare()).unwrap();
        assert_eq!(plan_system_users(None, &planned.tables), Ok(planned.clone()));
        let removed = without_system_users(&planned.tables);
        assert_eq!(removed, tables(&bare().passwd, &format!("{}\n", bare().group)));
    }

    #[test]
    fn limits_are_those_of_the_system() {
        let limits = "# none\nSYS_UID_MIN\t500\nSYS_UID_MAX 503\nSYS_GID_MIN 600\n";
        let planned = plan_system_users(Some(limits), &bare()).unwrap();
        assert_eq!(planned.user(RootlessUser::Component(Component::Etcd)), 500);
        assert_eq!(planned.group(RootlessUser::Component(Component::Etcd)), 600);
        refused("SYS_UID_MIN x", &bare(), "could not parse value for SYS_UID_MIN at line 0");
        let none = "could not allocate 4 IDs based on existing entries in the range: 100 - 101";
        refused("SYS_UID_MAX 101", &bare(), none);
    }

    #[test]
    fn what_does_not_fit_is_refused() {
        let check = |passwd: &str, group: &str, expected: &str| {
            let expected = format!("error validating existing users and groups: {expected}");
            refused("", &tables(passwd, group), &expected);
        };
        let out = "UID 5 for user \"kubeadm-etcd\" is outside the system UID range: 100 - 999";
        check("kubeadm-etcd:x:5:5:::/bin/false", "", out);
        let shell = "user \"kubeadm-etcd\" has unexpected shell \"/bin/sh\"; expected \"/bin/false\"";
        check("kubeadm-etcd:x:100:5:::/bin/sh", "", shell);
        let none = "could not find group with GID 5 for user \"kubeadm-etcd\"";
        check("kubeadm-etcd:x:100:5:::/bin/false", "", none);
        let other =
            "user \"kubeadm-etcd\" has GID 5 but the group with that GID is not named \"kubeadm-etcd\"";
        check("kubeadm-etcd:x:100:5:::/bin/false", "other:x:5:", other);
        let members = "expected users \"kubeadm-kas\" for group \"kubeadm-kas\"; got \"root\"";
        check("", "kubeadm-kas:x:100:root", members);
        let fields =
            "could not parse \"/etc/passwd\": entry must have 7 fields separated by ':', got 2 at line 1";
        refused("", &tables("\na:b", ""), fields);
        refused("", &tables("", "a:x:y:"), "could not parse \"/etc/group\": error parsing id at line 0");
    }
}
