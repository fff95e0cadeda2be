//! The proxy that earlier releases installed: haproxy, and keepalived for a virtual address. Both keep
//! running until the next `endpoint proxy start`.

use std::fmt::Write as _;
use std::path::Path;

use host::action::Action;
use host::files::FileSpec;
use host::service::ServiceAction;
use host::{Host, HostError, Observe};

use super::server::ApiServer;
use super::settings::{Listener, Settings};
use super::units::unit_file;
use super::virtual_address::VirtualAddress;

const HAPROXY_CONFIG: &str = "/etc/kubewright/haproxy.cfg";
const KEEPALIVED_CONFIG: &str = "/etc/kubewright/keepalived.conf";
pub(super) const HAPROXY_UNIT: &str = "kubewright-endpoint.service";
pub(super) const KEEPALIVED_UNIT: &str = "kubewright-endpoint-address.service";

/// The settings with which the built-in proxy behaves like the installed haproxy; `None` if there is no haproxy.
pub(super) fn settings(host: &dyn Observe) -> Result<Option<Settings>, HostError> {
    let read = |path: &str| {
        let text = host.read(Path::new(path))?.unwrap_or_default();
        Ok::<_, HostError>(String::from_utf8_lossy(&text).into_owned())
    };
    let Some(listener) = listener(&read(HAPROXY_CONFIG)?) else { return Ok(None) };
    let virtual_address = virtual_address(&read(KEEPALIVED_CONFIG)?);
    Ok(Some(Settings { virtual_address, ..Settings::new(listener) }))
}

fn listener(haproxy: &str) -> Option<Listener> {
    let bind = haproxy.lines().find_map(|line| line.trim().strip_prefix("bind "))?;
    let (address, port) = bind.trim_end_matches(" v4v6").rsplit_once(':')?;
    let port = port.parse().ok()?;
    Some(if address == "127.0.0.1" { Listener::Loopback(port) } else { Listener::Everywhere(port) })
}

/// Reads the virtual address from keepalived's configuration, even if a user has edited it.
fn virtual_address(keepalived: &str) -> Option<VirtualAddress> {
    let mut words = keepalived.split_whitespace();
    let interface = words.clone().skip_while(|word| *word != "interface").nth(1).unwrap_or_default();
    let address = words.by_ref().skip_while(|word| *word != "virtual_ipaddress").nth(2)?;
    VirtualAddress::parse(address.split('/').next()?, interface).ok()
}

/// Updates haproxy's list of API servers. A configuration that haproxy rejects is rolled back, because
/// haproxy would not start after the next boot.
pub(super) fn tell(host: &dyn Host, servers: &[ApiServer]) -> Result<(), HostError> {
    let path = Path::new(HAPROXY_CONFIG);
    let Some(former) = host.read(path)? else { return Ok(()) };
    let wanted = with_servers(&String::from_utf8_lossy(&former), servers);
    if wanted.as_bytes() == former {
        return Ok(());
    }
    host.write_file(&FileSpec::new(path, 0o644, wanted.as_bytes()))?;
    let taken = host.service(ServiceAction::Reload, HAPROXY_UNIT);
    if taken.is_err() {
        host.write_file(&FileSpec::new(path, 0o644, &former))?;
    }
    taken
}

/// The configuration with its `server` lines replaced. They are at the end of the file.
fn with_servers(haproxy: &str, servers: &[ApiServer]) -> String {
    let others = haproxy.lines().filter(|line| !line.trim_start().starts_with("server "));
    let mut text: String = others.map(|line| format!("{line}\n")).collect();
    for ApiServer { address, .. } in servers {
        let _ = writeln!(text, "    server {} {address}", address.name());
    }
    text
}

/// Removes haproxy and keepalived, and returns whether either was installed.
pub(super) fn remove(host: &dyn Host) -> Result<bool, HostError> {
    // Stop keepalived first, because a node without a proxy must not hold the virtual address.
    let mut is_there = false;
    for (unit, config) in [(KEEPALIVED_UNIT, KEEPALIVED_CONFIG), (HAPROXY_UNIT, HAPROXY_CONFIG)] {
        if host.info(&unit_file(unit))?.is_some() {
            host.service(ServiceAction::Stop, unit)?;
            host.act(Action::Disable(unit))?;
            host.remove_file(&unit_file(unit))?;
            host.act(Action::ReloadUnits)?;
            is_there = true;
        }
        host.remove_file(Path::new(config))?;
    }
    Ok(is_there)
}

#[cfg(test)]
mod tests {
    use kubeadm::plan::overlay::Overlay;
    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    fn stored(name: &str) -> String {
        String::from_utf8(kubeadm::testbed::stored(&format!("proxy/{name}"))).unwrap()
    }

    #[test]
    fn the_listener_and_the_address_stay() {
        let haproxy = stored("haproxy.cfg");
        let check = |bind: &str, expected: Option<Listener>| {
            assert_eq!(listener(&haproxy.replace("[::]:7443 v4v6", bind)), expected, "{bind}");
        };
        check("127.0.0.1:7443", Some(Listener::Loopback(7443)));
        check("[::]:8443 v4v6", Some(Listener::Everywhere(8443)));
        check("0.0.0.0:8443", Some(Listener::Everywhere(8443)));
        check("what", None);
        let keepalived = stored("keepalived.conf");
        let address = VirtualAddress::parse("10.0.0.100", "eth0").unwrap();
        assert_eq!(virtual_address(&keepalived), Some(address.clone()));
        let changed = keepalived.replace("10.0.0.100", "10.0.0.100/24 dev eth0");
        assert_eq!(virtual_address(&changed), Some(address));
        assert_eq!(virtual_address(""), None);
    }

    #[test]
    fn haproxy_hears_of_servers_and_nothing_else_changes() {
        let servers = ["10.0.0.12", "[fd00::13]:6443"].map(|it| ApiServer::parse(it).unwrap());
        let mut machine = FakeHost::ready();
        machine.file(HAPROXY_CONFIG, stored("haproxy.cfg"));
        let host = Overlay::over(&machine);
        tell(&host, &servers).unwrap();
        let found = String::from_utf8(host.read(Path::new(HAPROXY_CONFIG)).unwrap().unwrap()).unwrap();
        let former = "    server 10.0.0.11:6443 10.0.0.11:6443\n";
        let new = "    server 10.0.0.12:6443 10.0.0.12:6443\n    server fd00::13:6443 [fd00::13]:6443\n";
        assert_eq!(found, stored("haproxy.cfg").replace(former, new));
    }
}
