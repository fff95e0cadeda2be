//! The requests about what others have changed on a node.

use std::collections::BTreeSet;

use kubeadm::observed::this_node::is_node;
use serde::{Deserialize, Serialize};

use super::{DriftDecision, Edit, begin, edits, has_baseline, judge, settle};
use crate::protocol::{Agent, Refusal, Request};

/// Lists what others have changed on the host since its baseline was recorded. The answer is `None` if it has no baseline.
#[derive(Serialize, Deserialize)]
pub struct ListDrift;

impl Request for ListDrift {
    type Answer = Option<Vec<Edit>>;
    const NAME: &str = "edits";
    const DOING: &str = "looking for changes of others";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let found = edits(agent.context).await?;
        Ok(has_baseline(agent.context).then_some(found))
    }
}

/// Records that a run is starting to change the host, if that is a node.
#[derive(Serialize, Deserialize)]
pub struct RecordRunStart {
    /// The drift that existed before the run.
    pub earlier: BTreeSet<Edit>,
}

impl Request for RecordRunStart {
    type Answer = ();
    const NAME: &str = "begin";
    const DOING: &str = "noting what the host is like";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        if is_node(agent.context.host) {
            begin(agent.context, &self.earlier).await?;
        }
        Ok(())
    }
}

/// Records the current state of the host as its baseline, if the host is a node.
#[derive(Serialize, Deserialize)]
pub struct RecordBaseline {
    /// The drift that existed before the run. It stays out of the baseline, so that it is still reported.
    pub earlier: BTreeSet<Edit>,
}

impl Request for RecordBaseline {
    type Answer = ();
    const NAME: &str = "settle";
    const DOING: &str = "noting what the host is like";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        if is_node(agent.context.host) {
            settle(agent.context, &self.earlier).await?;
        }
        Ok(())
    }
}

/// Applies a decision about the drift on the host.
#[derive(Serialize, Deserialize)]
pub struct ResolveDrift(pub DriftDecision);

impl Request for ResolveDrift {
    type Answer = ();
    const NAME: &str = "judge";
    const DOING: &str = "settling changes of others";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(judge(agent.context, self.0).await?)
    }
}
