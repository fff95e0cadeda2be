//! Adds names to the certificate of this node's API server, and removes them.

use std::time::Duration;

use cluster::api::endpoint::local_url;
use cluster::kube::{Deadline, Poll};
use kubeadm::certs::{RenewalOutcome, rename_api_server};

use super::EndpointError;
use super::endpoint_host::EndpointHost;
use super::servers::answers;

/// Timeout for the API server to load its new certificate. If it misses the change, it rereads its files once a minute.
const CERTIFICATE_RELOAD_TIMEOUT: Duration = Duration::from_secs(90);

/// Adds a name to the API server's certificate, and waits until the server uses it. The server is not restarted.
pub(super) async fn add(site: &EndpointHost<'_>, name: &str) -> Result<(), EndpointError> {
    let outcome = rename_api_server(site.context, &site.cluster, |identity| identity.add(name))?;
    if let Some(RenewalOutcome::External { .. }) = outcome {
        return Err(EndpointError::SignedElsewhere { name: name.to_owned() });
    }
    let own = local_url(&site.local);
    let deadline = Deadline::after(CERTIFICATE_RELOAD_TIMEOUT);
    let mut poll = Poll::local();
    loop {
        match answers(&site.kubeconfig, &own, name).await? {
            Ok(()) => return Ok(()),
            Err(source) if !poll.pause(deadline).await => {
                return Err(EndpointError::NotServed { name: name.to_owned(), source });
            }
            Err(_) => {}
        }
    }
}

/// Removes a name from the API server's certificate.
pub(super) fn remove(site: &EndpointHost<'_>, name: &str) -> Result<(), EndpointError> {
    let outcome = rename_api_server(site.context, &site.cluster, |identity| identity.take(name))?;
    match outcome {
        Some(RenewalOutcome::External { .. }) => {
            Err(EndpointError::SignedElsewhere { name: name.to_owned() })
        }
        _ => Ok(()),
    }
}
