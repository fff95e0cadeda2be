//! The request about a rotation. Its steps take minutes, and run as commands.

use serde::{Deserialize, Serialize};

use super::{Dependents, Progress, status};
use crate::protocol::{Agent, Refusal, Request};

/// Observes the rotation from a control-plane node. The answer is `None` if none is under way.
#[derive(Serialize, Deserialize)]
pub struct ObserveRotation;

impl Request for ObserveRotation {
    type Answer = Option<(Progress, Dependents)>;
    const NAME: &str = "rotation";
    const DOING: &str = "reading the status of the rotation";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(status(agent.context).await?)
    }
}
