//! Finds control-plane nodes whose certificates were not renewed. Each node has its own.
//!
//! The serving certificate of a node's API server shows this, without a login on that node.

use std::path::Path;
use std::time::Duration;

use cluster::kube::{Client, Connection, served_certificate};
use jiff::{SignedDuration, Timestamp};
use pki::Certificate;

use crate::Context;
use crate::observed::api_servers;

/// The timeout for requests to the cluster, and for the TLS handshake with each API server.
const API_SERVER_TIMEOUT: Duration = Duration::from_secs(2);
/// Nodes whose certificates expire within this span count as renewed together.
const TOGETHER: SignedDuration = SignedDuration::from_hours(7 * 24);

/// A node, and when the serving certificate of its API server expires.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Serving {
    node: String,
    end: Timestamp,
}

/// Returns a warning for each control-plane node that the last renewal left out. Returns none if the cluster is unreachable.
pub(super) async fn left_out(context: Context<'_>, kubeconfig: &Path) -> Vec<String> {
    let serving = observe(context, kubeconfig).await.unwrap_or_default();
    behind(&serving).into_iter().map(sentence).collect()
}

async fn observe(context: Context<'_>, kubeconfig: &Path) -> Option<Vec<Serving>> {
    let connection = Connection { request_timeout: API_SERVER_TIMEOUT, ..Connection::default() };
    let client = Client::open(context.host, kubeconfig, &connection).await.ok()?;
    // A warning about some nodes is better than none.
    let servers = api_servers::observe(context.host, &client).await.unwrap_or_else(|it| it.seen);
    let mut serving = Vec::new();
    for server in servers.into_iter().filter(|server| !server.is_only_in_service()) {
        let Some(address) = server.address else { continue };
        let port = address.bind_port.try_into().ok()?;
        let shown = served_certificate(&address.advertise_address, port, API_SERVER_TIMEOUT).await.ok();
        let end = shown.and_then(|der| Certificate::from_der(&der).ok()).map(|shown| shown.not_after());
        serving.extend(end.map(|end| Serving { node: server.name, end }));
    }
    Some(serving)
}

fn behind(serving: &[Serving]) -> Vec<&Serving> {
    let latest = serving.iter().map(|one| one.end).max().unwrap_or_default();
    serving.iter().filter(|one| latest.duration_since(one.end) > TOGETHER).collect()
}

fn sentence(behind: &Serving) -> String {
    let Serving { node, end } = behind;
    format!(
        "the certificates of control-plane node {node} have not been renewed yet: its API server's certificate \
         expires at {end}. Run on that node: kubeadm certs renew all"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::now;

    #[test]
    fn a_node_that_was_not_renewed_is_named() {
        let check = |days: &[i64], expected: &[&str]| {
            let serving: Vec<Serving> = (1..)
                .zip(days)
                .map(|(number, days)| Serving {
                    node: format!("cp{number}"),
                    end: now() + SignedDuration::from_hours(24 * days),
                })
                .collect();
            let found: Vec<&str> = behind(&serving).into_iter().map(|one| one.node.as_str()).collect();
            assert_eq!(found, expected, "{days:?}");
        };
        check(&[], &[]);
        check(&[365], &[]);
        check(&[365, 364, 363], &[]);
        check(&[365, 20, -3], &["cp2", "cp3"]);
    }
}
