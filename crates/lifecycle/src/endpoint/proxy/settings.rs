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
    /// Whether the interval follows the size of the cluster. If this is not stored, an interval of one second does,
    /// and a longer one was chosen by a user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adaptive: Option<bool>,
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
        Self {
            listener,
            virtual_address: None,
            check_every: 1,
            adaptive: None,
            zone: None,
            servers: Vec::new(),
        }
    }

    pub fn every(&self) -> Duration {
        Duration::from_secs(self.check_every.max(1).into())
    }

    /// Whether the virtual address is on this host now.
    pub fn holds_address(&self, host: &dyn Observe) -> bool {
        self.virtual_address
            .as_ref()
            .is_some_and(|it| host.network().is_ok_and(|network| it.is_here(&network)))
    }

    pub fn is_adaptive(&self) -> bool {
        self.adaptive.unwrap_or(self.check_every == 1)
    }

    pub fn with_interval(self, seconds: u16, is_adaptive: bool) -> Self {
        Self {
            check_every: seconds,
            adaptive: (is_adaptive != (seconds == 1)).then_some(is_adaptive),
            ..self
        }
    }

    /// The settings with the interval that fits the size of the cluster, unless a user has chosen one. The proxies of a
    /// virtual address stay at one second: they are few, and all nodes depend on them.
    pub fn adapted_to(self, seconds: u16) -> Self {
        if !self.is_adaptive() {
            return self;
        }
        let seconds = if self.virtual_address.is_some() { 1 } else { seconds };
        self.with_interval(seconds, true)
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

    #[test]
    fn only_an_interval_that_nobody_chose_follows_the_cluster() {
        let new = || Settings::new(Listener::Loopback(7443));
        let check = |settings: Settings, expected: &str| {
            let text = serde_json::to_string(&settings).unwrap();
            assert_eq!(text, format!(r#"{{"listener":{{"loopback":7443}},{expected},"servers":[]}}"#));
        };
        check(new(), r#""checkEvery":1"#);
        check(new().adapted_to(10), r#""checkEvery":10,"adaptive":true"#);
        check(new().adapted_to(10).adapted_to(1), r#""checkEvery":1"#);
        check(new().with_interval(3, false).adapted_to(10), r#""checkEvery":3"#);
        check(new().with_interval(1, false).adapted_to(10), r#""checkEvery":1,"adaptive":false"#);
        let virtual_address = Some(VirtualAddress::parse("10.0.0.100", "eth0").unwrap());
        assert_eq!(Settings { virtual_address, ..new().adapted_to(10) }.adapted_to(10).check_every, 1);
    }
}
