//! The request for the diagnosis of a host.

use std::time::Duration;

use host::failed_reads::AfterFailedRead;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{HostDiagnosis, diagnose_with_kubeconfig};
use crate::protocol::{Agent, Refusal, Request};

/// Runs `doctor` on the host, without a Pod.
#[derive(Serialize, Deserialize)]
pub struct Diagnose;

impl Request for Diagnose {
    /// For [`HostDiagnosis::parse`].
    type Answer = Value;
    const NAME: &str = "diagnose";
    const DOING: &str = "running `doctor`";
    const TIMEOUT: Duration = Duration::from_mins(5);
    // The diagnosis names the files that it could not read.
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Continue;

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let diagnosis = HostDiagnosis::of(&diagnose_with_kubeconfig(agent.context, None).await);
        serde_json::to_value(diagnosis).map_err(|e| Refusal { reason: e.to_string(), help: None })
    }
}
