//! Removes the learners of nodes that were killed while joining. A learner has no vote and does no harm, but keeps other
//! members from joining.

use std::time::{Duration, Instant};

use cluster::etcd::{Client, EtcdError};

use super::join_etcd::{is_at, retry};
use super::turn::Turn;
use crate::actions::error::ChangeError;

/// How long a learner that has caught up may wait for its promotion before its `join` counts as dead.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Removes the learners of earlier holders of the lock that have disappeared. A holder whose member is alive may only have
/// lost the API server, so the member gets time to be promoted, which takes a moment once it has caught up.
pub(super) async fn remove_abandoned(
    client: &Client,
    turn: Option<&Turn>,
    limit: Duration,
) -> Result<(), ChangeError> {
    for abandoned in turn.iter().flat_map(|turn| &turn.abandoned) {
        let mut grace_period = GracePeriod::new(limit);
        retry(limit + PROMOTION_TIMEOUT, async || {
            let members = client.members().await?;
            let learner = members.iter().find(|member| member.is_learner && is_at(member, abandoned));
            let Some(learner) = learner else { return Ok(()) };
            let life = match client.is_alive(learner).await {
                true => Life::Serves,
                false if client.is_listening(learner).await => Life::CatchesUp,
                false => Life::None,
            };
            if grace_period.waits_for(life, Instant::now()) {
                let message = format!("the member at {abandoned} is joining");
                return Err(EtcdError::Refused { message });
            }
            client.remove(learner.id).await.map(drop)
        })
        .await?;
    }
    Ok(())
}

/// The observed state of a learner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Life {
    /// The learner does not listen: its machine is gone, or it never started.
    None,
    /// The learner is running, but does not serve clients yet.
    CatchesUp,
    /// The learner has caught up. A live `join` promotes it within seconds.
    Serves,
}

/// Decides how long to wait for a learner whose node no longer renews the lock.
struct GracePeriod {
    /// The time at which the learner's own `join` would give up.
    end: Instant,
    served: Option<Instant>,
}

impl GracePeriod {
    fn new(limit: Duration) -> Self {
        Self { end: Instant::now() + limit, served: None }
    }

    fn waits_for(&mut self, life: Life, now: Instant) -> bool {
        match life {
            Life::None => false,
            Life::CatchesUp => now < self.end,
            Life::Serves => now < *self.served.get_or_insert(now) + PROMOTION_TIMEOUT,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_learner_that_lives_is_waited_for() {
        let limit = Duration::from_secs(120);
        let begin = Instant::now();
        let check = |lives: &[(Life, u64, bool)]| {
            let mut grace_period = GracePeriod::new(limit);
            for (life, seconds, waits) in lives {
                let now = begin + Duration::from_secs(*seconds);
                assert_eq!(grace_period.waits_for(*life, now), *waits, "{life:?} after {seconds} s");
            }
        };
        check(&[(Life::None, 0, false)]);
        check(&[(Life::CatchesUp, 0, true), (Life::CatchesUp, 110, true), (Life::CatchesUp, 130, false)]);
        check(&[(Life::CatchesUp, 100, true), (Life::Serves, 101, true), (Life::Serves, 112, false)]);
    }
}
