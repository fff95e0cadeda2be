//! Tests that etcd members on separate hosts and API servers accept each other in every state of a rotation.

use cluster::kube::Handshake;

use super::*;
use crate::rotation::etcd_hosts::check_handshake;
use crate::rotation::files::trusted_by_servers;

/// What a member or an API server has loaded: the CAs that it trusts, and its certificate with the chain.
struct Peer {
    cas: Vec<Certificate>,
    chain: Vec<Certificate>,
}

impl Peer {
    /// A member before the rotation, or after it has followed into a phase.
    fn member(keys: &Keys, phase: Option<Phase>) -> Self {
        let change = &keys.cas[0];
        let ca = &change.certificates;
        let (signer, key, cas) = match phase {
            None => (&ca.from, &change.from_key, vec![&ca.from]),
            Some(phase) => (&ca.to, &change.to_key, trusted_by_servers(ca, phase).cas),
        };
        let identity = Identity { common_name: "ev1".into(), ..Identity::default() };
        let spec = LeafSpec { identity, usages: vec![ExtendedUsage::ServerAuth], validity: valid_for(50) };
        let mut chain = vec![pki::issue_leaf(signer, key, generate().public_key(), &spec).unwrap()];
        chain.extend((phase == Some(Phase::Sign)).then(|| ca.bridge.clone()));
        Self { cas: cas.into_iter().cloned().collect(), chain }
    }

    fn api_server(machine: &FakeHost) -> Self {
        let (cas, chain) = ("etcd/ca.crt", "apiserver-etcd-client.crt");
        Self { cas: certificates(machine, cas), chain: certificates(machine, chain) }
    }

    fn fits(&self, other: &Self) -> bool {
        accepts(&self.cas, &other.chain) && accepts(&other.cas, &self.chain)
    }

    fn handshake(&self) -> Handshake {
        Handshake {
            chain: self.chain.iter().map(|certificate| certificate.der().to_vec()).collect(),
            client_cas: self.cas.iter().map(|ca| ca.subject().der().to_vec()).collect(),
        }
    }
}

#[test]
fn a_member_that_has_followed_fits_api_servers_in_every_phase() {
    let mut machine = machine();
    let keys = keys_for(&machine, &[Root::Etcd]).unwrap();
    let members = [None, Some(Phase::Sign), Some(Phase::Done)].map(|phase| Peer::member(&keys, phase));
    // Members restart one at a time, so each state meets the next.
    assert!(members[0].fits(&members[1]) && members[1].fits(&members[2]));
    for (phase, expected) in [
        (Phase::Received, [true, true, false]),
        (Phase::Trust, [true, true, true]),
        (Phase::Sign, [true, true, true]),
        (Phase::Refuse, [false, true, true]),
        (Phase::Done, [false, true, true]),
    ] {
        enter(&mut machine, &keys, phase);
        let api_server = Peer::api_server(&machine);
        assert_eq!(members.each_ref().map(|member| member.fits(&api_server)), expected, "{phase}");
    }
}

#[test]
fn a_handshake_shows_whether_a_member_has_followed() {
    let mut keys = keys_for(&machine(), &[Root::Etcd]).unwrap();
    let [untouched, signing, done] =
        [None, Some(Phase::Sign), Some(Phase::Done)].map(|phase| Peer::member(&keys, phase));
    let not_restarted = Peer { cas: untouched.cas.clone(), chain: signing.chain.clone() };
    let lack = |member: &Peer, keys: &Keys, phase: Phase| {
        check_handshake(&member.handshake(), &keys.cas[0].certificates, phase).err()
    };
    assert_eq!(lack(&untouched, &keys, Phase::Sign), Some("serves a certificate of the replaced CA"));
    assert_eq!(lack(&not_restarted, &keys, Phase::Sign), Some("accepts only the replaced CA"));
    assert_eq!(lack(&signing, &keys, Phase::Sign), None);
    assert_eq!(lack(&signing, &keys, Phase::Done), Some("still accepts the replaced CA"));
    assert_eq!((lack(&done, &keys, Phase::Sign), lack(&done, &keys, Phase::Done)), (None, None));
    // After an abort, only the members that have followed must go back.
    keys.abort().unwrap();
    assert_eq!(lack(&untouched, &keys, Phase::Done), None);
    assert_eq!(lack(&signing, &keys, Phase::Sign), Some("serves a certificate of the replaced CA"));
    let returned = Peer::member(&keys, Some(Phase::Sign));
    assert!(returned.fits(&untouched) && returned.fits(&signing));
}
