//! A dedicated system user for etcd, while the rest of the control plane runs as root. `--hardened` needs
//! this (CIS 1.1.12).
//!
//! This file allocates the IDs, edits `/etc/passwd` and `/etc/group`, and adapts the etcd Pod.

use serde_json::{Value, json};

use super::system_users::{append, free_numbers, parse_groups, parse_limits, parse_users};
use super::{RootlessIds, StaticPod, SystemUsersError, UserTables};

/// The name of both the user and the group.
const NAME: &str = "etcd";
/// The comment field that distinguishes a user created by this program from an existing one.
const COMMENT: &str = "made by kubewright init or join";

/// The directory with etcd's private copies of its certificates and keys. The cluster's own belong to root
/// (CIS 1.1.19).
pub const ETCD_CERTIFICATES: &str = "/etc/kubernetes/etcd";

/// The user ID and group ID that etcd runs as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EtcdUser {
    pub user: u32,
    pub group: u32,
}

impl EtcdUser {
    /// The user of a Pod that [`StaticPod::as_etcd_user`] has made.
    pub fn of_pod(pod: &Value) -> Option<Self> {
        let mut volumes = pod.pointer("/spec/volumes")?.as_array()?.iter();
        volumes.find(|volume| volume["hostPath"]["path"] == ETCD_CERTIFICATES)?;
        let number = |name| pod.pointer("/spec/securityContext")?.get(name)?.as_u64()?.try_into().ok();
        Some(Self { user: number("runAsUser")?, group: number("runAsGroup")? })
    }
}

/// Finds the etcd user, or adds it to the tables. `login_defs` is the text of `/etc/login.defs`, if that exists.
pub fn plan_etcd_user(
    login_defs: Option<&str>,
    tables: &UserTables,
) -> Result<(EtcdUser, UserTables), SystemUsersError> {
    let users = parse_users(&tables.passwd)?;
    if let Some(user) = users.iter().find(|user| user.name == NAME) {
        return Ok((EtcdUser { user: user.id, group: user.group }, tables.clone()));
    }
    let limits = parse_limits(login_defs.unwrap_or_default())?;
    let groups = parse_groups(&tables.group)?;
    let mut planned = tables.clone();
    let group = match groups.iter().find(|group| group.name == NAME) {
        Some(group) => group.id,
        None => {
            let taken: Vec<u32> = groups.iter().map(|group| group.id).collect();
            let id = free_number(&taken, limits.groups)?;
            planned.group = append(&tables.group, &[format!("{NAME}:x:{id}:{NAME}")]);
            id
        }
    };
    let taken: Vec<u32> = users.iter().map(|user| user.id).collect();
    let user = free_number(&taken, limits.users)?;
    let line = format!("{NAME}:x:{user}:{group}:{COMMENT}:/nonexistent:/bin/false");
    planned.passwd = append(&tables.passwd, &[line]);
    Ok((EtcdUser { user, group }, planned))
}

fn free_number(taken: &[u32], range: (u32, u32)) -> Result<u32, SystemUsersError> {
    free_numbers(taken, range, 1)?.first().copied().ok_or(SystemUsersError::NoNumbers { wanted: 1, range })
}

/// The tables without the etcd user, if this program created it.
pub fn without_etcd_user(tables: &UserTables) -> UserTables {
    let is_made = |line: &&str| line.starts_with(&format!("{NAME}:")) && line.contains(COMMENT);
    if !tables.passwd.lines().any(|line| is_made(&line)) {
        return tables.clone();
    }
    // A group that existed earlier does not list the user as a member, and is kept.
    let is_its_group =
        |line: &&str| line.starts_with(&format!("{NAME}:")) && line.ends_with(&format!(":{NAME}"));
    UserTables {
        passwd: tables.passwd.split_inclusive('\n').filter(|line| !is_made(line)).collect(),
        group: tables.group.split_inclusive('\n').filter(|line| !is_its_group(&line.trim_end())).collect(),
    }
}

impl StaticPod {
    /// Makes the etcd Pod run as this user. Its private certificates are mounted at the usual path.
    pub fn as_etcd_user(self, user: EtcdUser) -> Self {
        let ids =
            RootlessIds { user: user.user.into(), group: user.group.into(), service_account_key_readers: 0 };
        let mut pod = self.rootless(ids);
        let volumes = pod.document.pointer_mut("/spec/volumes").and_then(|volumes| volumes.as_array_mut());
        for volume in volumes.into_iter().flatten().filter(|volume| volume["name"] == "etcd-certs") {
            volume["hostPath"]["path"] = json!(ETCD_CERTIFICATES);
        }
        pod
    }
}

#[cfg(test)]
mod tests {
    use super::super::Component;
    use super::*;

    fn tables(passwd: &str, group: &str) -> UserTables {
        UserTables { passwd: passwd.into(), group: group.into() }
    }

    #[test]
    fn the_user_is_made_once_and_goes_again() {
        let bare = tables("root:x:0:0:root:/root:/bin/bash\n", "root:x:0:\nssh:x:100:\n");
        let (user, made) = plan_etcd_user(None, &bare).unwrap();
        assert_eq!(user, EtcdUser { user: 100, group: 101 });
        assert!(
            made.passwd
                .ends_with("\netcd:x:100:101:made by kubewright init or join:/nonexistent:/bin/false\n")
        );
        assert!(made.group.ends_with("\netcd:x:101:etcd\n"));
        assert_eq!(plan_etcd_user(None, &made), Ok((user, made.clone())));
        assert_eq!(without_etcd_user(&made), bare);
    }

    #[test]
    fn a_pod_tells_its_user() {
        let plain = json!({ "spec": {
            "containers": [{}],
            "securityContext": {},
            "volumes": [{ "name": "etcd-certs", "hostPath": { "path": "/etc/kubernetes/pki/etcd" } }],
        } });
        assert_eq!(EtcdUser::of_pod(&plain), None);
        let user = EtcdUser { user: 100, group: 101 };
        let pod = StaticPod { component: Component::Etcd, document: plain, release: <&_>::default() }
            .as_etcd_user(user);
        assert_eq!(EtcdUser::of_pod(&pod.document), Some(user));
    }

    #[test]
    fn who_was_there_before_stays() {
        let package = tables("etcd:x:107:115::/var/lib/etcd:/usr/sbin/nologin\n", "etcd:x:115:\n");
        let (user, made) = plan_etcd_user(None, &package).unwrap();
        assert_eq!((user, &made), (EtcdUser { user: 107, group: 115 }, &package));
        assert_eq!(without_etcd_user(&made), package);
        let group = tables("root:x:0:0:root:/root:/bin/bash\n", "etcd:x:115:\n");
        let (user, made) = plan_etcd_user(None, &group).unwrap();
        assert_eq!(user, EtcdUser { user: 100, group: 115 });
        assert_eq!(without_etcd_user(&made), group);
    }
}
