//! Predicts whether a cluster keeps its quorum when a member is removed.

use super::Member;

/// Whether the remaining members would have quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Quorum {
    /// A majority of the remaining members is healthy, or none would remain.
    Kept,
    /// Too few of the remaining members are healthy.
    Lost {
        /// The number of remaining voting members.
        voters: usize,
        /// The number of healthy members that a quorum needs.
        needed: usize,
        /// The unhealthy members, by name or, if they never started, by peer URL.
        unhealthy: Vec<String>,
    },
}

/// Evaluates the removal of the member `leaving`. `healthy` holds the IDs of the healthy members.
pub fn after_removal(members: &[Member], leaving: u64, healthy: &[u64]) -> Quorum {
    let remaining: Vec<&Member> =
        members.iter().filter(|member| member.id != leaving && !member.is_learner).collect();
    let unhealthy: Vec<&Member> =
        remaining.iter().copied().filter(|member| !healthy.contains(&member.id)).collect();
    let needed = remaining.len() / 2 + 1;
    if remaining.is_empty() || remaining.len() - unhealthy.len() >= needed {
        return Quorum::Kept;
    }
    let unhealthy = unhealthy.iter().map(|member| member.title()).collect();
    Quorum::Lost { voters: remaining.len(), needed, unhealthy }
}

impl Member {
    /// Returns the member's name or, if it never started, its peer URL.
    pub fn title(&self) -> String {
        let address = self.peer_urls.first().map_or("a member without an address", String::as_str);
        if self.name.is_empty() { address.to_owned() } else { self.name.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: u64) -> Member {
        Member { id, name: format!("cp{id}"), ..Member::default() }
    }

    fn lost(voters: usize, needed: usize, unhealthy: &[&str]) -> Quorum {
        Quorum::Lost { voters, needed, unhealthy: unhealthy.iter().map(ToString::to_string).collect() }
    }

    #[track_caller]
    fn check(voters: u64, healthy: &[u64], expected: &Quorum) {
        let members: Vec<Member> = (1..=voters).map(member).collect();
        assert_eq!(&after_removal(&members, 1, healthy), expected);
    }

    #[test]
    fn a_majority_of_the_others_must_be_healthy() {
        check(1, &[1], &Quorum::Kept);
        check(2, &[1, 2], &Quorum::Kept);
        check(2, &[1], &lost(1, 1, &["cp2"]));
        check(3, &[1, 2, 3], &Quorum::Kept);
        check(3, &[1, 2], &lost(2, 2, &["cp3"]));
        check(5, &[2, 3, 4], &Quorum::Kept);
        check(5, &[1, 2, 3], &lost(4, 3, &["cp4", "cp5"]));
    }

    #[test]
    fn learners_have_no_vote() {
        let learner = Member { is_learner: true, ..member(2) };
        assert_eq!(after_removal(&[member(1), learner, member(3)], 1, &[3]), Quorum::Kept);
    }

    #[test]
    fn a_member_that_was_never_started_is_named_by_its_address() {
        let new = Member { id: 2, peer_urls: vec!["https://10.0.0.12:2380".into()], ..Member::default() };
        assert_eq!(after_removal(&[member(1), new], 1, &[1]), lost(1, 1, &["https://10.0.0.12:2380"]));
    }
}
