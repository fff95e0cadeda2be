//! The subject and alternative names of a certificate.
//!
//! New certificates, CSRs and renewals all use this type. Corresponds to `certutil.Config` of client-go and
//! `RemoveDuplicateAltNames` of kubeadm's `pkiutil`.

use std::net::IpAddr;

use crate::alternative_names;
use crate::name::Name;

/// Names and addresses of a subject.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The user name of a client, or the name of a server.
    pub common_name: String,
    /// The groups of a client.
    pub organizations: Vec<String>,
    /// The DNS names of a server. The certificate has them sorted and without duplicates.
    pub dns_names: Vec<String>,
    /// The addresses of a server. The certificate has them in this order, without duplicates.
    pub ip_addresses: Vec<IpAddr>,
}

impl Identity {
    /// Whether the alternative names include this DNS name or IP address.
    pub fn has(&self, name: &str) -> bool {
        match name.parse::<IpAddr>() {
            Ok(address) => self.ip_addresses.contains(&address),
            Err(_) => self.dns_names.iter().any(|known| known == name),
        }
    }

    /// Adds a DNS name or IP address, unless it is already present.
    pub fn add(&mut self, name: &str) {
        if self.has(name) {
            return;
        }
        match name.parse::<IpAddr>() {
            Ok(address) => self.ip_addresses.push(address),
            Err(_) => {
                self.dns_names.push(name.to_owned());
                self.dns_names.sort();
            }
        }
    }

    /// Removes a DNS name or IP address.
    pub fn take(&mut self, name: &str) {
        match name.parse::<IpAddr>() {
            Ok(address) => self.ip_addresses.retain(|known| *known != address),
            Err(_) => self.dns_names.retain(|known| known != name),
        }
    }

    pub(crate) fn subject(&self) -> Result<Name, der::Error> {
        Name::new(&self.common_name, &self.organizations)
    }

    /// The contents of the extension for alternative names; empty if there are no names.
    pub(crate) fn alternative_names(&self) -> Result<Vec<u8>, der::Error> {
        let mut dns = self.dns_names.clone();
        dns.sort();
        dns.dedup();
        let mut ips: Vec<IpAddr> = Vec::new();
        for ip in self.ip_addresses.iter().map(IpAddr::to_canonical) {
            if !ips.contains(&ip) {
                ips.push(ip);
            }
        }
        if dns.is_empty() && ips.is_empty() {
            return Ok(Vec::new());
        }
        alternative_names::to_der(&dns, &ips)
    }

    /// The first DNS name that a certificate cannot hold.
    pub(crate) fn unencodable_name(&self) -> Option<&str> {
        let mut names: Vec<&str> =
            self.dns_names.iter().map(String::as_str).filter(|name| !name.is_ascii()).collect();
        names.sort_unstable();
        names.first().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_come_once_and_go() {
        let mut identity = Identity { dns_names: vec!["kubernetes".into()], ..Identity::default() };
        for name in ["api.example", "10.0.0.9", "api.example", "10.0.0.9"] {
            identity.add(name);
        }
        assert_eq!(identity.dns_names, ["api.example", "kubernetes"]);
        assert_eq!(identity.ip_addresses.len(), 1);
        identity.take("10.0.0.9");
        identity.take("api.example");
        assert_eq!((identity.dns_names.len(), identity.ip_addresses.len()), (1, 0));
    }
}
