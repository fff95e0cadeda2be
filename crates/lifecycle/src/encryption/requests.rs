//! The requests about the field `encryption` of a cluster file.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{Cipher, EncryptionGoal, differs, first_key};
use crate::protocol::{Agent, Refusal, Request};

/// Says how the cluster is encrypted, if that differs from the goal.
#[derive(Serialize, Deserialize)]
pub struct CompareEncryption(pub EncryptionGoal);

impl Request for CompareEncryption {
    type Answer = Option<String>;
    const NAME: &str = "encryption";
    const DOING: &str = "comparing the node's features with the file";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(differs(agent.context, &self.0).await?)
    }
}

/// Gives the host that creates a cluster the key for its Secrets. Returns whether the API server is to start with it.
#[derive(Serialize, Deserialize)]
pub struct PlaceFirstKey {
    /// The key file.
    pub path: PathBuf,
    /// The provider of the key.
    pub cipher: Cipher,
}

impl Request for PlaceFirstKey {
    type Answer = bool;
    const NAME: &str = "firstKey";
    const DOING: &str = "creating the key that encrypts Secrets";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(first_key::place(agent.context, &self.path, self.cipher)?)
    }
}
