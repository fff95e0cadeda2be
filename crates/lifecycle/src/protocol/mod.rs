//! The protocol between the operator's machine and the agent, which is this program on a host.
//!
//! A request is a type that implements [`Request`], in a module `requests` beside its feature. It travels as one line of
//! JSON ([`wire`]), and the agent responds with one line: `{"Ok": ANSWER}`, or `{"Err": REFUSAL}`. The crate `fleet` lists
//! the requests that the agent serves, and cannot send any other. It may send several in one line, and then gets a line for each.

mod agent;
mod invitations;
pub mod uploads;
pub mod wire;

use std::time::Duration;

use host::failed_reads::AfterFailedRead;
use host::{Diagnostic, Explain};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub use agent::Agent;
pub use invitations::Invitation;

/// The timeout of a request that neither waits for an API server nor restarts a service.
pub(crate) const SHORT_TIMEOUT: Duration = Duration::from_secs(120);

/// Something that the agent on a host can be asked. The names of its fields are part of the protocol.
pub trait Request: Serialize + DeserializeOwned {
    /// What the agent returns.
    type Answer: Serialize + DeserializeOwned;
    /// The name in the request's line.
    const NAME: &str;
    /// What the host was doing, for the error if it refuses.
    const DOING: &str;
    /// The timeout for the answer.
    const TIMEOUT: Duration = Duration::from_secs(900);
    /// Whether the agent refuses if a file could not be read. Only restores and cleanups continue.
    const AFTER_FAILED_READ: AfterFailedRead = AfterFailedRead::Stop;
    /// Whether the agent may work on several such requests at once. Such a request waits only for the API server, and uses nothing
    /// that the agent holds. It has the default timeout, and may be repeated.
    const IS_CONCURRENT: bool = false;

    /// Carries out the request on the host.
    #[allow(async_fn_in_trait, reason = "the agent has one thread, so the future need not be `Send`")]
    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal>;
}

/// The error that an agent returns in place of an answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refusal {
    /// The error message with its causes, on one line.
    pub reason: String,
    /// What the user can do about the error.
    pub help: Option<String>,
}

impl Refusal {
    /// The refusal for an error whose cause is understood.
    pub fn of(error: &dyn Explain) -> Self {
        let diagnostic = Diagnostic::of(error);
        Self { reason: diagnostic.one_line(), help: diagnostic.help }
    }
}

impl<E: Explain> From<E> for Refusal {
    fn from(error: E) -> Self {
        Self::of(&error)
    }
}
