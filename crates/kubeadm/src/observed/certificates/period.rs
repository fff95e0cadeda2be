//! Warnings about certificates that have expired or are not valid yet.
//!
//! Corresponds to upstream's `CheckCertificatePeriodValidity`.

use std::collections::BTreeSet;

use pki::Certificate;

use crate::Context;
use crate::context::event::{Warning, WarningPrefix};

/// Warns once for each certificate.
#[derive(Default)]
pub struct PeriodWatch {
    seen: BTreeSet<String>,
}

impl PeriodWatch {
    /// Warns if a certificate is not valid now.
    pub fn look_at(&mut self, context: Context<'_>, name: &str, certificate: &Certificate) {
        if !self.seen.insert(name.to_owned()) {
            return;
        }
        if let Err(problem) = certificate.validity().check(context.clock.now()) {
            let message = format!("could not validate bounds for certificate {name}: {problem}");
            let warning = Warning::new(message).at("certs.go:474").prefixed(WarningPrefix::Warning);
            context.tell(warning.into());
        }
    }
}
