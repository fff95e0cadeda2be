//! The secrets that everybody knows, because the documentation of Kubernetes has them as examples.

use super::load::InitDraft;
use super::sensitive::Sensitive;

/// The token that kubeadm prints in its default configurations.
pub(super) const PLACEHOLDER_TOKEN: &str = "abcdef.0123456789abcdef";
/// That token, and those in the references of the configuration and of bootstrap tokens.
const TOKENS: [&str; 4] =
    [PLACEHOLDER_TOKEN, "9a08jv.c0izixklcxtmnze7", "783bde.3f89s0fje9f38fhf", "07401b.f395accd246ae52d"];
const CERTIFICATE_KEY: &str = "e6a2eb8581237ab72a4f494f30285ec12a9694d750b9785706a83bfcbbbd2204";

/// What happens to such secrets in a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PublishedSecrets {
    /// They are printed and used, as by kubeadm.
    Used,
    /// They are left out, so that random ones are generated.
    LeftOut,
}

impl InitDraft {
    /// Removes the published secrets, and returns what each of them was.
    pub fn remove_published_secrets(&mut self) -> Vec<&'static str> {
        let mut removed = Vec::new();
        for token in &mut self.init.bootstrap_tokens {
            let published = token.token.take_if(|token| TOKENS.contains(&token.expose().as_str()));
            removed.extend(published.map(|_| "bootstrap token"));
        }
        if self.init.certificate_key.eq_ignore_ascii_case(CERTIFICATE_KEY) {
            self.init.certificate_key = Sensitive::default();
            removed.push("certificate key");
        }
        removed
    }
}
