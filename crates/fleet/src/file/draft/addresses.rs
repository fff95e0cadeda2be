//! Drafts a cluster file from a list of addresses.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::{Draft, host};
use crate::file::{HostSpec, Role, Ssh};

/// The SSH settings for all hosts.
#[derive(Clone, Debug, Default)]
pub struct Login {
    /// The user for addresses that do not name one.
    pub user: Option<String>,
    /// The file of a private key.
    pub key: Option<String>,
    /// Other options of ssh_config(5).
    pub options: BTreeMap<String, String>,
}

impl Login {
    /// Returns the SSH settings for an address, which may begin with a user: `admin@10.0.0.1`.
    pub fn at(&self, address: &str) -> Ssh {
        let (user, address) =
            address.rsplit_once('@').map_or((None, address), |(user, address)| (Some(user), address));
        Ssh {
            address: Some(address.into()),
            user: user.map(str::to_owned).or_else(|| self.user.clone()),
            key: self.key.clone(),
            options: self.options.clone(),
            ..Ssh::default()
        }
    }
}

/// Describes a cluster of new hosts.
pub fn from_addresses(control_planes: &[String], workers: &[String], login: &Login) -> Draft {
    let mut draft = Draft::with_defaults("a list of addresses".into());
    for (role, all) in [(Role::ControlPlane, control_planes), (Role::Worker, workers)] {
        for address in all {
            let ssh = login.at(address);
            let name = draft.name(ssh.address.as_deref().and_then(short_name), role, None);
            draft.hosts.push(HostSpec { ssh, ..host(name, role) });
        }
    }
    draft
}

/// Returns the first label of a DNS name, such as `db1` for `db1.example.org`, or `None` for an IP address.
pub fn short_name(address: &str) -> Option<&str> {
    let is_name = address.parse::<IpAddr>().is_err();
    address.split('.').next().filter(|_| is_name)
}
