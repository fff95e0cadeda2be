//! The checks of `etcd create --events`. An API server has one CA and one client certificate for all its etcds, so the members need
//! certificates from the existing CA.

use std::path::Path;

use cluster::artifacts::certificates::ETCD_CA;
use cluster::artifacts::static_pod::Component;
use host::Observe;
use kubeadm::observed::certificates::files::{PairPaths, load_certificates, load_chain};
use kubeadm::observed::etcd::access;
use kubeadm::observed::manifest::Manifest;
use kubeadm::observed::this_node::has_control_plane;

use super::CreateError;
use super::create::{MemberHost, peer_url_of};

/// Checks that this host has the etcd CA with its key, and that its API server, if it has one, trusts that CA.
pub(super) fn check_authority(host: &dyn Observe, directory: &Path) -> Result<(), CreateError> {
    let PairPaths { certificate, key } = PairPaths::of(directory, ETCD_CA.base_name);
    if let Some(path) = [&certificate, &key].into_iter().find(|path| !host.exists(path)) {
        return Err(CreateError::NoAuthority { path: path.clone() });
    }
    let Some(manifest) = Manifest::read(host, Component::KubeApiServer)? else { return Ok(()) };
    let (ca, _) = load_chain(host, &certificate)?;
    let trusted =
        manifest.argument("etcd-cafile").and_then(|path| load_certificates(host, Path::new(path)).ok());
    if trusted.is_some_and(|trusted| trusted.contains(&ca)) {
        return Ok(());
    }
    Err(CreateError::OtherAuthority { path: certificate })
}

/// Refuses the hosts of the main etcd. Its healthy members would pass for members that an earlier run has created.
pub(super) async fn check_hosts(host: &dyn Observe, hosts: &[MemberHost]) -> Result<(), CreateError> {
    let (true, Ok(main)) = (has_control_plane(host), access::client(host)) else { return Ok(()) };
    let members = main.known_members().await.unwrap_or_default();
    match hosts.iter().find(|host| members.iter().any(|member| member.peer_urls.contains(&peer_url_of(host))))
    {
        Some(taken) => Err(CreateError::MainMember { address: taken.address.clone() }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::now;
    use pki::{CaSpec, KeyAlgorithm, PrivateKey, Validity};

    use super::*;

    fn authority() -> String {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let validity = Validity { not_before: now(), not_after: now() };
        pki::issue_ca(&key, &CaSpec { common_name: "etcd-ca".into(), validity }).unwrap().to_pem()
    }

    #[test]
    fn an_etcd_for_events_needs_the_ca_that_api_servers_trust() {
        let check =
            |machine: &FakeHost| check_authority(machine, Path::new("/pki")).map_err(|e| e.to_string());
        let (mut machine, ca) = (FakeHost::ready(), authority());
        assert!(check(&machine).unwrap_err().ends_with("/pki/etcd/ca.crt is missing"));
        machine.file("/pki/etcd/ca.crt", &ca);
        assert!(check(&machine).unwrap_err().ends_with("/pki/etcd/ca.key is missing"));
        machine.file("/pki/etcd/ca.key", "key");
        assert_eq!(check(&machine), Ok(()));
        let manifest = "spec: {containers: [{command: [kube-apiserver, --etcd-cafile=/trusted.crt]}]}";
        machine.file(&Component::KubeApiServer.manifest(), manifest).file("/trusted.crt", authority());
        assert!(check(&machine).unwrap_err().contains("does not trust the etcd CA /pki/etcd/ca.crt"));
        machine.file("/trusted.crt", &ca);
        assert_eq!(check(&machine), Ok(()));
    }
}
