//! How long an API server goes on serving after it was asked to stop. It is not ready meanwhile, so load balancers leave it.

use std::time::Duration;

use cluster::api::schema::GoDuration;

use super::manifest::Manifest;

/// The argument of the API server.
pub const ARGUMENT: &str = "shutdown-delay-duration";

/// The delay in an API server's manifest; `None` if it has none that can be read.
pub fn of(manifest: &Manifest) -> Option<Duration> {
    manifest.argument(ARGUMENT)?.parse().ok().map(GoDuration::or_zero)
}

/// The argument's value for a delay.
pub fn render(delay: Duration) -> String {
    format!("{}s", delay.as_secs())
}
