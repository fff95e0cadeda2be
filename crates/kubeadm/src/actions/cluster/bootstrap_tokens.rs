//! The bootstrap tokens of a new cluster.
//!
//! Each run generates new tokens, and stores them only in the cluster. A run that resumes a killed one therefore looks there
//! first. It reuses the token that the killed run created and may have printed, so no second token appears.

use cluster::api::internal::BootstrapToken;
use cluster::api::token::BootstrapTokenString;
use cluster::artifacts::bootstrap_token;
use cluster::artifacts::object::KUBE_SYSTEM;
use cluster::kube::{self, Client, ObjectPath};
use serde_json::Value;

use crate::actions::error::ChangeError;

/// Selects the Secrets that are bootstrap tokens.
const SELECTOR: &str = "fieldSelector=type%3Dbootstrap.kubernetes.io%2Ftoken";

/// The bootstrap tokens that must exist.
#[derive(Clone, Debug)]
pub struct BootstrapTokens {
    pub tokens: Vec<BootstrapToken>,
    /// The tokens that this run generated.
    pub generated: Vec<BootstrapTokenString>,
    /// Whether the tokens are printed.
    pub show: bool,
}

impl BootstrapTokens {
    /// The tokens, with each generated one replaced by its counterpart from an earlier run, if there is one.
    pub(crate) async fn with_earlier(&self, client: &Client) -> Result<Vec<BootstrapToken>, ChangeError> {
        Ok(self.choose(list(client).await?))
    }

    fn choose(&self, mut existing: Vec<BootstrapToken>) -> Vec<BootstrapToken> {
        let is_given = |token: &BootstrapTokenString| {
            self.tokens.iter().any(|wanted| wanted.token == *token) && !self.generated.contains(token)
        };
        existing.retain(|found| !is_given(&found.token));
        let mut chosen = self.tokens.clone();
        for wanted in chosen.iter_mut().filter(|wanted| self.generated.contains(&wanted.token)) {
            if let Some(place) = existing.iter().position(|found| serves_as(found, wanted)) {
                wanted.token = existing.swap_remove(place).token;
            }
        }
        chosen
    }
}

/// Finds the token that an earlier run created for the same purpose as `wanted`.
pub(crate) async fn find(
    client: &Client,
    wanted: &BootstrapToken,
) -> Result<Option<BootstrapTokenString>, ChangeError> {
    let existing = list(client).await?;
    Ok(existing.into_iter().find(|found| serves_as(found, wanted)).map(|found| found.token))
}

/// Lists the bootstrap tokens. Secrets that do not parse as a token are ignored.
async fn list(client: &Client) -> Result<Vec<BootstrapToken>, ChangeError> {
    let failed = ChangeError::api("cannot list the tokens that an earlier run created");
    let collection = ObjectPath::collection("v1", "Secret", KUBE_SYSTEM).map_err(kube::ApiError::from);
    let collection = match collection {
        Ok(collection) => collection,
        Err(e) => return Err(failed(e)),
    };
    let secrets: Vec<Value> = client.list(&collection, Some(SELECTOR)).await.map_err(failed)?;
    Ok(secrets.iter().filter_map(|secret| bootstrap_token::parse_secret(secret).ok()).collect())
}

/// Whether two tokens are equal apart from their value and expiry.
fn serves_as(found: &BootstrapToken, wanted: &BootstrapToken) -> bool {
    let sorted = |list: &[String]| {
        let mut list = list.to_vec();
        list.sort();
        list
    };
    found.description == wanted.description
        && sorted(&found.usages) == sorted(&wanted.usages)
        && sorted(&found.groups) == sorted(&wanted.groups)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIVEN: &str = "given0.0123456789abcdef";
    const NEW: &str = "newone.0123456789abcdef";
    const OLD: &str = "oldone.0123456789abcdef";

    fn token(token: &str, description: &str, usages: &[&str]) -> BootstrapToken {
        BootstrapToken {
            token: token.parse().unwrap(),
            description: description.into(),
            ttl: None,
            expires: None,
            usages: usages.iter().map(|usage| (*usage).to_owned()).collect(),
            groups: vec!["system:bootstrappers:a".into()],
        }
    }

    #[test]
    fn a_token_serves_as_another_of_the_same_purpose() {
        let check = |found: BootstrapToken, expected: bool| {
            assert_eq!(serves_as(&found, &token(NEW, "by init", &["signing", "authentication"])), expected);
        };
        check(token(OLD, "by init", &["authentication", "signing"]), true);
        check(token(OLD, "by hand", &["authentication", "signing"]), false);
        check(token(OLD, "by init", &["signing"]), false);
        check(
            BootstrapToken { groups: Vec::new(), ..token(OLD, "by init", &["signing", "authentication"]) },
            false,
        );
    }

    #[test]
    fn only_generated_tokens_give_way_to_those_of_an_earlier_run() {
        let check = |wanted: &[&str], existing: &[&str], expected: &[&str]| {
            let all = |tokens: &[&str]| tokens.iter().map(|text| token(text, "d", &[])).collect::<Vec<_>>();
            let generated = wanted.iter().filter(|text| **text != GIVEN);
            let generated = generated.map(|text| text.parse().unwrap()).collect();
            let tokens = BootstrapTokens { tokens: all(wanted), generated, show: false };
            assert_eq!(tokens.choose(all(existing)), all(expected));
        };
        check(&[NEW], &[], &[NEW]);
        check(&[NEW], &[OLD], &[OLD]);
        check(&[GIVEN], &[OLD], &[GIVEN]);
        check(&[GIVEN, NEW], &[GIVEN], &[GIVEN, NEW]);
        check(&[GIVEN, NEW], &[GIVEN, OLD], &[GIVEN, OLD]);
        check(&[NEW, "second.0123456789abcdef"], &[OLD], &[OLD, "second.0123456789abcdef"]);
    }
}
