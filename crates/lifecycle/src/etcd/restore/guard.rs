//! The one rule for whether etcd's data may be replaced by a backup. Has no side effects.

/// How the present data is related to the backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kinship {
    /// It is of the backup's cluster, or nothing shows otherwise.
    Same,
    /// etcd has lost the data of the backup's cluster, and has started empty.
    StartedEmpty,
    /// It is of another cluster.
    Foreign,
}

/// The data that a restore would replace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PresentData {
    /// Its relation to the backup.
    pub kinship: Kinship,
    /// The number of voting members, if a majority of them works.
    pub working_voters: Option<usize>,
    /// Whether a working member votes that is not the one whose data is replaced.
    pub has_other_voters: bool,
    /// Whether a member has writes that the backup lacks.
    pub is_newer: bool,
}

/// Who has chosen the data that is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreScope {
    /// The user, by running `etcd restore` on the member's host.
    Member,
    /// `cluster restore`, which finds the members by itself, and often runs in a script.
    Cluster,
}

/// Why the data may not be replaced without `--force`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreObjection {
    /// The data is of another cluster than the backup.
    Foreign,
    /// The cluster accepts writes.
    Working {
        /// The number of its voting members.
        voters: usize,
    },
    /// The cluster could be recovered with more than the backup has.
    Newer,
}

impl PresentData {
    /// What speaks against replacing the data. Without an objection, the user is only asked.
    pub fn objection(&self, scope: RestoreScope) -> Option<RestoreObjection> {
        let is_guarded = scope == RestoreScope::Cluster && self.kinship != Kinship::StartedEmpty;
        match self.working_voters {
            _ if self.kinship == Kinship::Foreign => Some(RestoreObjection::Foreign),
            // Other members would continue with their own data.
            Some(voters) if is_guarded || self.has_other_voters => Some(RestoreObjection::Working { voters }),
            _ => (is_guarded && self.is_newer).then_some(RestoreObjection::Newer),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_single_member_of_a_cluster_is_replaced_while_it_works() {
        for voters in [1, 2, 3, 5] {
            let objection = |kinship, scope| {
                PresentData {
                    kinship,
                    working_voters: Some(voters),
                    has_other_voters: voters > 1,
                    is_newer: true,
                }
                .objection(scope)
            };
            let working = Some(RestoreObjection::Working { voters });
            assert_eq!(objection(Kinship::Same, RestoreScope::Cluster), working);
            assert_eq!(objection(Kinship::Same, RestoreScope::Member), working.filter(|_| voters > 1));
            assert_eq!(
                objection(Kinship::StartedEmpty, RestoreScope::Cluster),
                working.filter(|_| voters > 1)
            );
            assert_eq!(objection(Kinship::Foreign, RestoreScope::Member), Some(RestoreObjection::Foreign));
        }
    }
}
