//! Runs etcd as a separate system user (`--hardened`), who owns the data and copies of the certificates and keys.
//!
//! The cluster's certificates stay owned by root. Code that replaces one of them must call [`follow`] to update the copies.

use std::path::{Path, PathBuf};

use cluster::artifacts::layout;
use cluster::artifacts::static_pod::{
    Component, ETCD_CERTIFICATES, EtcdUser, StaticPod, SystemUsers, plan_etcd_user, without_etcd_user,
};
use host::files::FileSpec;
use host::{Host, HostError, KeepTop, Observe};

use super::system_users::{self, Owner, UsersError};
use crate::actions::error::ChangeError;

/// The files that etcd reads, and that `etcdctl` needs in its Pod: all but the CA key.
const NAMES: [&str; 7] = [
    "ca.crt",
    "server.crt",
    "server.key",
    "peer.crt",
    "peer.key",
    "healthcheck-client.crt",
    "healthcheck-client.key",
];

/// The users that a control plane runs as.
#[derive(Clone, Debug)]
pub enum RunAs {
    /// All components run as root.
    Root,
    /// Each component runs as a separate user (feature gate `RootlessControlPlane`).
    Users(SystemUsers),
    /// etcd runs as a separate user, and the other components as root.
    EtcdUser(EtcdUser),
}

impl RunAs {
    /// Sets the user of a static Pod accordingly.
    pub fn apply_to(&self, pod: StaticPod) -> StaticPod {
        match self {
            Self::Users(users) => {
                let ids = users.ids(pod.component);
                pod.rootless(ids)
            }
            Self::EtcdUser(user) if pod.component == Component::Etcd => pod.as_etcd_user(*user),
            Self::EtcdUser(_) | Self::Root => pod,
        }
    }
}

/// The etcd user, and the directories that it needs.
#[derive(Clone, Debug)]
pub struct EtcdOwnership {
    /// The user that the manifest names.
    pub user: EtcdUser,
    /// The directory with etcd's original certificates.
    pub certificates: PathBuf,
    /// etcd's data directory.
    pub data: PathBuf,
}

/// The existing etcd user, or the one that would be created.
pub(crate) fn plan(host: &dyn Observe) -> Result<EtcdUser, UsersError> {
    let (login_defs, tables) = system_users::read(host)?;
    Ok(plan_etcd_user(login_defs.as_deref(), &tables)?.0)
}

/// The user that etcd runs as on this host, if it has one.
pub(crate) fn observe(host: &dyn Observe) -> Result<Option<EtcdUser>, HostError> {
    let manifest = host.read_lossy(Path::new(&layout::manifest("etcd")))?.unwrap_or_default();
    let pod = yaml::parse(&manifest).ok();
    Ok(pod.and_then(|pod| EtcdUser::of_pod(&pod.root.to_json())))
}

/// Creates the user, copies the certificates, and gives the user the data directory.
pub(crate) fn perform(host: &dyn Host, wanted: &EtcdOwnership) -> Result<(), ChangeError> {
    let EtcdOwnership { user, certificates, data } = wanted;
    system_users::change(host, |login_defs, tables| {
        let (now, tables) = plan_etcd_user(login_defs, tables)?;
        if now == *user { Ok(tables) } else { Err(UsersError::Changed) }
    })?;
    // The directory belongs to root, so that etcd cannot plant symbolic links for later copies.
    host.create_directories(Path::new(ETCD_CERTIFICATES), 0o755)?;
    copy(host, certificates, *user)?;
    give_data(host, data, *user)
}

/// Gives the data directory and etcd's data in it to the user.
pub(crate) fn give_data(host: &dyn Host, data: &Path, user: EtcdUser) -> Result<(), ChangeError> {
    let own = |path: PathBuf, mode| {
        let (component, user, group) = (Component::Etcd.name(), user.user, user.group);
        system_users::own(host, &Owner { component, path, user, group, mode })
    };
    own(data.to_owned(), Some(0o700))?;
    let member = data.join("member");
    if host.info(&member)?.is_some() { own(member, None) } else { Ok(()) }
}

/// Updates etcd's copies, if there are any, after a file in a certificate directory was replaced.
pub fn follow(host: &dyn Host, directory: &Path) -> Result<(), HostError> {
    match host.info(&Path::new(ETCD_CERTIFICATES).join("server.key"))? {
        Some(copied) if directory.ends_with("etcd") => {
            copy(host, directory, EtcdUser { user: copied.uid, group: copied.gid })
        }
        _ => Ok(()),
    }
}

fn copy(host: &dyn Host, certificates: &Path, user: EtcdUser) -> Result<(), HostError> {
    for name in NAMES {
        let (from, to) = (certificates.join(name), Path::new(ETCD_CERTIFICATES).join(name));
        let Some(content) = host.read(&from)? else { continue };
        if host.read(&to)?.as_ref() != Some(&content) {
            host.write_file(&FileSpec::new(&to, 0o600, &content).owned_by(user.user, user.group))?;
        }
    }
    Ok(())
}

/// Removes the copies, and the user if Kubewright created it.
pub(crate) fn remove(host: &dyn Host) -> Result<(), UsersError> {
    system_users::change(host, |_, tables| Ok(without_etcd_user(tables)))?;
    Ok(host.remove_tree(Path::new(ETCD_CERTIFICATES), KeepTop::Remove)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::overlay::Overlay;
    use crate::testbed::fake_host::FakeHost;

    const PKI: &str = "/etc/kubernetes/pki/etcd";

    #[test]
    fn etcd_gets_copies_that_follow_and_go_again() {
        let mut machine = FakeHost::ready();
        machine
            .file("/etc/passwd", "root:x:0:0:root:/root:/bin/bash\n")
            .file("/etc/group", "root:x:0:\n")
            .file(&format!("{PKI}/server.key"), "old")
            .file(&format!("{PKI}/ca.key"), "secret")
            .directory("/var/lib/etcd");
        let host = Overlay::over(&machine);
        let read = |path: &str| {
            let bytes = host.read(Path::new(path)).unwrap();
            bytes.map(|bytes| String::from_utf8(bytes).unwrap())
        };
        follow(&host, Path::new(PKI)).unwrap();
        assert_eq!(read("/etc/kubernetes/etcd/server.key"), None);
        let user = plan(&host).unwrap();
        perform(&host, &EtcdOwnership { user, certificates: PKI.into(), data: "/var/lib/etcd".into() })
            .unwrap();
        assert_eq!(read("/etc/kubernetes/etcd/server.key").as_deref(), Some("old"));
        assert_eq!(read("/etc/kubernetes/etcd/ca.key"), None);
        host.write_file(&FileSpec::new(&Path::new(PKI).join("server.key"), 0o600, b"new")).unwrap();
        follow(&host, Path::new(PKI)).unwrap();
        assert_eq!(read("/etc/kubernetes/etcd/server.key").as_deref(), Some("new"));
        remove(&host).unwrap();
        assert_eq!(read("/etc/kubernetes/etcd/server.key"), None);
        assert_eq!(read("/etc/passwd").as_deref(), Some("root:x:0:0:root:/root:/bin/bash\n"));
    }
}
