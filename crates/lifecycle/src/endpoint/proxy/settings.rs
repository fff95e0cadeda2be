//! The stored settings of the proxy. It reloads them when they change.

use std::path::Path;
use std::time::Duration;

use host::files::FileSpec;
use host::{Host, HostError, Observe};
use serde::{Deserialize, Serialize};

use super::server::ApiServer;
use super::virtual_address::VirtualAddress;

/// Not in `/etc/kubernetes`: the proxy stays when the node is reset.
pub(super) const DIRECTORY: &str = "/etc/kubewright";
pub(super) const SETTINGS: &str = "/etc/kubewright/proxy.json";

/// The settings of the proxy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Settings {
    pub listener: Listener,
    /// An address that moves to another node when this one fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub virtual_address: Option<VirtualAddress>,
    /// The interval of the readiness checks of each API server, in seconds.
    pub check_every: u16,
    /// The zone of this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    pub servers: Vec<ApiServer>,
}

/// The addresses and the port on which the proxy listens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Listener {
    /// On loopback, for this node only.
    Loopback(u16),
    /// On all addresses of the node.
    Everywhere(u16),
}

impl Listener {
    pub fn port(self) -> u16 {
        let (Self::Loopback(port) | Self::Everywhere(port)) = self;
        port
    }

    /// The same kind of listener on another port.
    pub fn at(self, port: u16) -> Self {
        match self {
            Self::Loopback(_) => Self::Loopback(port),
            Self::Everywhere(_) => Self::Everywhere(port),
        }
    }
}

impl Settings {
    /// Default settings, without any API servers.
    pub fn new(listener: Listener) -> Self {
        Self { listener, virtual_address: None, check_every: 1, zone: None, servers: Vec::new() }
    }

    pub fn every(&self) -> Duration {
        Duration::from_secs(self.check_every.max(1).into())
    }

    /// Reads the stored settings; `None` if there are none.
    pub fn read(host: &dyn Observe) -> Result<Option<Self>, HostError> {
        let Some(text) = host.read(Path::new(SETTINGS))? else { return Ok(None) };
        let unreadable = |source| HostError::File { action: "read", path: SETTINGS.into(), source };
        serde_json::from_slice(&text).map(Some).map_err(|e| unreadable(e.into()))
    }

    pub fn write(&self, host: &dyn Host) -> Result<(), HostError> {
        let text = serde_json::to_string_pretty(self).unwrap_or_default() + "\n";
        host.write_file(&FileSpec::new(Path::new(SETTINGS), 0o644, text.as_bytes()))?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::plan::overlay::Overlay;
    use kubeadm::testbed::fake_host::FakeHost;
    use kubeadm::testbed::stored;

    use super::*;

    #[test]
    fn what_an_earlier_proxy_was_told_is_read_and_stays() {
        let mut machine = FakeHost::ready();
        machine.file(SETTINGS, stored("proxy/proxy.json"));
        let host = Overlay::over(&machine);
        let found = Settings::read(&host).unwrap().unwrap();
        let expected = Settings {
            virtual_address: Some(VirtualAddress::parse("10.213.0.100", "eth0").unwrap()),
            check_every: 3,
            zone: Some("a".into()),
            servers: ["10.0.0.11=a", "10.0.0.12"].map(|it| ApiServer::parse(it).unwrap()).into(),
            ..Settings::new(Listener::Everywhere(7443))
        };
        assert_eq!(found, expected);
        found.write(&host).unwrap();
        assert_eq!(host.read(Path::new(SETTINGS)).unwrap(), Some(stored("proxy/proxy.json")));
    }
}
