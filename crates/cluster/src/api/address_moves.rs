//! Addresses that give way to others, and their replacement in any text.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// An address after one of these texts is a name or a part of one. Replacing it would make another node, member or file of it.
const BEFORE_NAMES: [&str; 6] =
    ["-", "_", "--name=", "hostname-override=", "hostname-override ", "system:node:"];
/// A URL in one of these arguments is a name too: all tokens that were issued have it.
const ISSUERS: [&str; 2] = ["service-account-issuer", "api-audiences"];

/// For each former address, the one that takes its place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressMoves(BTreeMap<IpAddr, IpAddr>);

impl FromIterator<(IpAddr, IpAddr)> for AddressMoves {
    fn from_iter<T: IntoIterator<Item = (IpAddr, IpAddr)>>(pairs: T) -> Self {
        Self(pairs.into_iter().filter(|(from, to)| from != to).collect())
    }
}

impl fmt::Display for AddressMoves {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.pairs().map(|(from, to)| format!("{from} to {to}"))).join(", "))
    }
}

impl AddressMoves {
    /// One move; none if a text is no address.
    pub fn between(from: &str, to: &str) -> Self {
        from.parse().ok().zip(to.parse().ok()).into_iter().collect()
    }

    /// Each former address with its successor.
    pub fn pairs(&self) -> impl Iterator<Item = (IpAddr, IpAddr)> + '_ {
        self.0.iter().map(|(from, to)| (*from, *to))
    }

    /// Whether nothing moves.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// What an address becomes.
    pub fn successor(&self, address: IpAddr) -> IpAddr {
        self.0.get(&address).copied().unwrap_or(address)
    }

    /// Whether an address takes the place of another.
    pub fn leads_to(&self, address: IpAddr) -> bool {
        self.0.values().any(|to| *to == address)
    }

    /// The former addresses that are no new ones.
    pub fn given_up(&self) -> Self {
        self.pairs().filter(|(from, _)| !self.leads_to(*from)).collect()
    }

    /// Whether a former address is also a new one, as in a swap. Such moves must not be applied twice.
    pub fn reuses_address(&self) -> bool {
        self.given_up() != *self
    }

    /// These moves, and then the later ones.
    pub fn followed_by(&self, later: &Self) -> Self {
        self.pairs().map(|(from, to)| (from, later.successor(to))).chain(later.pairs()).collect()
    }

    /// Replaces the former addresses in a text, in any spelling. Names and paths that contain one stay.
    pub fn apply(&self, text: &str) -> String {
        let (mut moved, mut copied) = (String::new(), 0);
        for (start, word, address) in addresses_in(text) {
            let (before, after) = (text.get(..start).unwrap_or_default(), start + word.len());
            let is_in_path = before.ends_with('/') && !before.ends_with("://");
            let is_name = is_of_issuer(before)
                || BEFORE_NAMES.iter().any(|begin| before.ends_with(begin))
                || text.get(after..).is_some_and(|rest| rest.starts_with(['=', '_']));
            if let Some(to) = self.0.get(&address).filter(|_| !is_in_path && !is_name) {
                moved.extend([text.get(copied..start).unwrap_or_default(), &to.to_string()]);
                copied = after;
            }
        }
        moved + text.get(copied..).unwrap_or_default()
    }

    /// Whether a text has one of the new addresses.
    pub fn is_target_in(&self, text: &str) -> bool {
        addresses_in(text).into_iter().any(|(_, _, address)| self.leads_to(address))
    }

    /// Whether [`Self::apply`] changes a text.
    pub fn concerns(&self, text: &str) -> bool {
        self.apply(text) != text
    }
}

/// Whether an address after this text is the host of an issuer, in a command line or in `extraArgs`.
fn is_of_issuer(before: &str) -> bool {
    let is_mark = |c: char| !c.is_ascii_alphanumeric();
    let Some(before) = before.trim_end_matches('[').strip_suffix("https://") else { return false };
    let before = before.trim_end_matches(is_mark).trim_end_matches("value").trim_end_matches(is_mark);
    ISSUERS.iter().any(|name| before.ends_with(name))
}

/// The words of a text that are addresses, each with its offset.
fn addresses_in(text: &str) -> Vec<(usize, &str, IpAddr)> {
    let (mut found, mut start) = (Vec::new(), 0);
    for piece in text.split_inclusive(|c: char| !(c.is_ascii_alphanumeric() || c == '.' || c == ':')) {
        let word = piece.trim_end_matches(|c: char| !(c.is_ascii_alphanumeric() || c == ':'));
        // Colons belong to an IPv6 address, but separate an IPv4 address from a port or a key.
        let parts = if word.parse::<IpAddr>().is_ok() { vec![word] } else { word.split(':').collect() };
        let mut offset = start;
        for part in parts {
            found.extend(part.parse().ok().map(|address| (offset, part, address)));
            offset += part.len() + 1;
        }
        start += piece.len();
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn swap() -> AddressMoves {
        let [first, second] = ["10.0.0.1", "10.0.0.2"].map(|address| address.parse().unwrap());
        [(first, second), (second, first)].into_iter().collect()
    }

    #[test]
    fn only_whole_addresses_change() {
        let moves = AddressMoves::between("10.0.0.1", "10.1.0.9");
        assert_eq!(
            moves.apply("é https://10.0.0.1:1,10.0.0.12 110.0.0.1 10.0.0.1.nip.io\r\n- 10.0.0.1"),
            "é https://10.1.0.9:1,10.0.0.12 110.0.0.1 10.0.0.1.nip.io\r\n- 10.1.0.9"
        );
        let moves = AddressMoves::between("fd00::1", "fd01::9");
        assert_eq!(moves.apply("[fd00::1]:1 fd00::1:2 =FD00:0::01\n"), "[fd01::9]:1 fd00::1:2 =fd01::9\n");
    }

    #[test]
    fn names_and_paths_stay() {
        let kept = "--name=10.0.0.1 --hostname-override=10.0.0.1 system:node:10.0.0.1 /data/10.0.0.1/etcd etcd-10.0.0.1 ";
        let cluster = |address: &str| format!("{kept}--initial-cluster=10.0.0.1=https://{address}:2380");
        assert_eq!(swap().apply(&cluster("10.0.0.1")), cluster("10.0.0.2"));
    }

    #[test]
    fn the_issuer_of_tokens_stays() {
        assert!(!swap().concerns("--service-account-issuer=https://10.0.0.1:6443\n- name: api-audiences\n  value: \"https://10.0.0.1\""));
        assert!(
            swap().concerns("--external-hostname=10.0.0.1") && swap().concerns("value: https://10.0.0.1")
        );
    }

    #[test]
    fn a_swap_happens_at_once() {
        assert_eq!(swap().apply("10.0.0.1 10.0.0.2"), "10.0.0.2 10.0.0.1");
        assert!(swap().reuses_address() && swap().given_up().is_empty());
    }

    #[test]
    fn a_move_can_be_taken_back_or_led_further() {
        let [there, back, further] =
            [("10.0.0.1", "10.0.0.2"), ("10.0.0.2", "10.0.0.1"), ("10.0.0.2", "10.0.0.3")]
                .map(|(from, to)| AddressMoves::between(from, to));
        assert_eq!(there.followed_by(&there), there);
        assert_eq!(there.followed_by(&back), back);
        assert_eq!(there.followed_by(&further).to_string(), "10.0.0.1 to 10.0.0.3, 10.0.0.2 to 10.0.0.3");
    }
}
