//! The requests about a host's proxy to the API servers.

use serde::{Deserialize, Serialize};

use super::{EndpointError, ProxyRequest, refresh, start, status, stop};
use crate::protocol::{Agent, Refusal, Request};

/// Installs the proxy and starts it.
#[derive(Serialize, Deserialize)]
pub struct StartProxy(pub ProxyRequest);

impl Request for StartProxy {
    type Answer = ();
    const NAME: &str = "proxy/start";
    const DOING: &str = "starting the proxy";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        start(agent.context, &self.0).await.map(drop).map_err(|error| match error {
            // A cluster file cannot choose another port.
            EndpointError::PortTaken { port } => Refusal {
                help: Some(format!("find that program, and stop it: ss -ltnp sport = :{port}")),
                ..Refusal::of(&error)
            },
            other => other.into(),
        })
    }
}

/// Removes the proxy, if the host has one.
#[derive(Serialize, Deserialize)]
pub struct StopProxy;

impl Request for StopProxy {
    type Answer = ();
    const NAME: &str = "proxy/stop";
    const DOING: &str = "removing the proxy";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(stop(agent.context).await.map(drop)?)
    }
}

/// Lists the API servers through the proxy, with the kubelet's credentials.
#[derive(Serialize, Deserialize)]
pub struct RefreshProxy;

impl Request for RefreshProxy {
    type Answer = ();
    const NAME: &str = "proxy/refresh";
    const DOING: &str = "listing the API servers through the proxy";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        Ok(refresh(agent.context).await?)
    }
}

/// Asks whether the proxy runs and holds the virtual address.
#[derive(Serialize, Deserialize)]
pub struct HoldsVirtualAddress;

impl Request for HoldsVirtualAddress {
    type Answer = bool;
    const NAME: &str = "proxy/holdsAddress";
    const DOING: &str = "reading the status of the proxy";

    async fn answer(self, agent: &mut Agent<'_>) -> Result<Self::Answer, Refusal> {
        let running = status(agent.context).await?.filter(|proxy| proxy.is_running);
        Ok(running.and_then(|proxy| proxy.virtual_address).is_some_and(|(_, is_here)| is_here))
    }
}
