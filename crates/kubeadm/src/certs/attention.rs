//! Turns expiration dates into warnings that say what to do. Does no I/O.

use cluster::api::schema::GoDuration;
use jiff::{SignedDuration, Timestamp};

use super::expiration::{Expiration, Expirations, KUBELET_CLIENT, KUBELET_SERVING, State};

/// An action for the administrator. Certificates with the same remedy share a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Remedy {
    Renew,
    AskOwner,
    ReplaceAuthority,
    RenewKubelet,
    LeaveToKubelet,
    RestartKubelet,
}

const REMEDIES: [Remedy; 6] = [
    Remedy::Renew,
    Remedy::AskOwner,
    Remedy::ReplaceAuthority,
    Remedy::RenewKubelet,
    Remedy::LeaveToKubelet,
    Remedy::RestartKubelet,
];

impl Remedy {
    /// How long before expiry the warning starts, and its wording. Replacing a CA takes planning.
    fn ahead(self) -> (SignedDuration, &'static str) {
        match self {
            Self::ReplaceAuthority => (SignedDuration::from_hours(365 * 24), "expire within a year"),
            _ => (SignedDuration::from_hours(30 * 24), "expire within 30 days"),
        }
    }
}

/// Returns the warnings for certificates that have expired, expire soon, or are not valid yet.
pub(super) fn of(found: &Expirations, now: Timestamp) -> Vec<String> {
    let mut sentences = Vec::new();
    for remedy in REMEDIES {
        let (ahead, soon) = remedy.ahead();
        let is_concerned = |one: &Expiration, left| left < ahead && remedy_of(found, one, left) == remedy;
        let concerned: Vec<(&Expiration, SignedDuration)> = found
            .all()
            .filter_map(|one| match one.state {
                State::Present { left, .. } if is_concerned(one, left) => Some((one, left)),
                _ => None,
            })
            .collect();
        let names = |is_over: bool| {
            let names = concerned.iter().filter(|(_, left)| left.is_negative() == is_over);
            names.map(|(one, _)| one.name).collect::<Vec<_>>().join(", ")
        };
        for (names, what) in [(names(true), "expired"), (names(false), soon)] {
            if !names.is_empty() {
                sentences.push(format!("{what}: {names}. {}", advice(remedy)));
            }
        }
    }
    sentences.extend(found.all().filter_map(|one| early(one, now)));
    sentences
}

fn remedy_of(found: &Expirations, one: &Expiration, left: SignedDuration) -> Remedy {
    let external = matches!(one.state, State::Present { external: true, .. });
    match one.name {
        KUBELET_CLIENT if left.is_negative() => Remedy::RenewKubelet,
        KUBELET_CLIENT => Remedy::LeaveToKubelet,
        KUBELET_SERVING => Remedy::RestartKubelet,
        _ if found.authorities.contains(one) => Remedy::ReplaceAuthority,
        _ if external => Remedy::AskOwner,
        _ => Remedy::Renew,
    }
}

fn advice(remedy: Remedy) -> &'static str {
    match remedy {
        Remedy::Renew => "To renew them, run on this node: kubeadm certs renew all",
        Remedy::AskOwner => {
            "The key of their CA is not on this node. Create certificate signing requests, and have the owner of the CA key \
             sign them: kubeadm certs renew all --csr-dir DIR"
        }
        Remedy::ReplaceAuthority => {
            "`certs renew` cannot renew a CA. When a CA expires, all certificates that it signed stop working. \
             To replace the CA: kubewright certs rotate-ca --help"
        }
        Remedy::RenewKubelet => {
            "The API server rejects this kubelet now. To renew its certificate, run on a node that has the CA key: \
             kubeadm certs renew kubelet.conf"
        }
        Remedy::LeaveToKubelet => "The kubelet renews it automatically while it can reach the API server",
        Remedy::RestartKubelet => {
            "Delete the certificate and its key from /var/lib/kubelet/pki and restart the kubelet: it then creates or \
             requests a new certificate"
        }
    }
}

/// The warning for a certificate that is not valid yet, which points to a wrong clock.
fn early(one: &Expiration, now: Timestamp) -> Option<String> {
    let State::Present { begin, .. } = one.state else { return None };
    let ahead = begin.duration_since(now);
    if !ahead.is_positive() {
        return None;
    }
    let ahead = GoDuration::from(ahead.unsigned_abs());
    Some(format!(
        "not valid yet: {}, valid from {begin}, {ahead} from now. Either the clock of this host is slow (check it \
         with timedatectl), or the clock of the host that issued the certificate was fast",
        one.name
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::now;

    fn one(name: &'static str, days: i64, external: bool) -> Expiration {
        let (begin, left) = (now() - SignedDuration::from_hours(1), SignedDuration::from_hours(days * 24));
        Expiration {
            name,
            state: State::Present { begin, end: now() + left, left, authority: None, external },
        }
    }

    #[test]
    fn what_ends_late_or_is_missing_needs_no_attention() {
        let missing = Expiration { name: "etcd-peer", state: State::Missing };
        let certificates = vec![one("apiserver", 31, false), missing];
        assert!(of(&Expirations { certificates, ..Expirations::default() }, now()).is_empty());
    }

    #[test]
    fn certificates_with_the_same_remedy_are_told_of_together() {
        let found = Expirations {
            certificates: vec![
                one("admin.conf", -1, false),
                one("apiserver", 29, false),
                one("etcd-peer", 1, true),
                one("scheduler.conf", -9, false),
            ],
            authorities: vec![one("ca", 364, false), one("etcd-ca", 366, false)],
            kubelet: vec![one(KUBELET_CLIENT, -2, false), one(KUBELET_SERVING, 3, false)],
        };
        let sentences = of(&found, now());
        let beginnings: Vec<&str> =
            sentences.iter().filter_map(|sentence| Some(sentence.split_once(". ")?.0)).collect();
        assert_eq!(
            beginnings,
            [
                "expired: admin.conf, scheduler.conf",
                "expire within 30 days: apiserver",
                "expire within 30 days: etcd-peer",
                "expire within a year: ca",
                "expired: kubelet.conf",
                "expire within 30 days: kubelet-server",
            ]
        );
        assert_eq!(found.expired(), ["admin.conf", "scheduler.conf", "kubelet.conf"]);
    }

    #[test]
    fn a_certificate_that_begins_later_measures_a_clock() {
        let mut future = one("ca", 4000, false);
        if let State::Present { begin, .. } = &mut future.state {
            *begin = now() + SignedDuration::from_mins(90);
        }
        let found = Expirations { authorities: vec![future], ..Expirations::default() };
        let sentences = of(&found, now());
        assert!(
            sentences[0].starts_with("not valid yet: ca, valid from 2026-11-20T13:30:00Z, 1h30m0s from now."),
            "{sentences:?}"
        );
    }
}
