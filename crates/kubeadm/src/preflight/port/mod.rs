//! Is a port free?

pub(crate) mod owner;

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use cluster::api::ip::parse_ip;
use host::{ListenError, Observe};

use super::View;
use crate::config::load::own_addresses;
use crate::context::finding::Problem;

/// Reports a port that cannot be bound.
pub(super) fn check(view: &View<'_>, address: &str, port: i32) -> Option<Problem> {
    // Validation keeps ports in range; port 0 is always free.
    let number = u16::try_from(port).unwrap_or_default();
    if view.exempt.ports.contains(&number) {
        return None;
    }
    let refusal = try_listen(view.host, address, number).err()?;
    let owner = owner::observe(view.host, number);
    let remedy = match owner.as_ref().map(|owner| owner.program.as_str()) {
        Some("kubelet" | "kube-apiserver" | "kube-scheduler" | "kube-controller" | "etcd") => {
            "if it belongs to an earlier cluster, stop it: kubewright reset".into()
        }
        Some(_) => "stop that program, or configure another port for it".into(),
        None => format!("find out which program listens on it: ss -tlnp 'sport = :{port}'"),
    };
    let problem = Problem::error(format!("Port {port} is in use"))
        .because(owner.map(|owner| owner.to_string()))
        .fixed_by(remedy);
    // kubeadm reports every port that cannot be bound as in use, whatever the cause.
    Some(match refusal {
        ErrorKind::AddrNotAvailable => problem.plainly(foreign_address(view.host, address)),
        _ => problem,
    })
}

/// The problem of an address that no interface has, as is common with the public addresses of cloud machines.
pub(super) fn foreign_address(host: &dyn Observe, address: &str) -> Problem {
    let own = host.network().map(|network| own_addresses(&network)).unwrap_or_default();
    let own: Vec<String> = own.iter().map(ToString::to_string).collect();
    let Some(first) = own.first() else {
        return Problem::error(format!("{address} is not an address of this host, which has none"))
            .fixed_by("configure its network first");
    };
    Problem::error(format!("{address} is not an address of this host, which has {}", own.join(", "))).fixed_by(format!(
        "--apiserver-advertise-address {first}, or localAPIEndpoint.advertiseAddress in the file. If clients reach \
         the API server at {address}, for example through NAT, add --apiserver-cert-extra-sans {address}"
    ))
}

/// Tries to bind the port.
fn try_listen(host: &dyn Observe, address: &str, port: u16) -> Result<(), ErrorKind> {
    let listen = |address: IpAddr| {
        host.try_listen(SocketAddr::new(address, port)).map_err(|error: ListenError| error.source.kind())
    };
    if address.is_empty() {
        return match listen(Ipv6Addr::UNSPECIFIED.into()) {
            // Without IPv6, bind all IPv4 addresses instead.
            Err(reason) if reason != ErrorKind::AddrInUse => listen(Ipv4Addr::UNSPECIFIED.into()),
            result => result,
        };
    }
    let resolved = || {
        let addresses = host.resolve(address).unwrap_or_default();
        addresses.iter().find(|address| address.is_ipv4()).or(addresses.first()).copied()
    };
    parse_ip(address).or_else(resolved).map_or(Err(ErrorKind::NotFound), listen)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::fake_host::{FakeHost, runtime};

    fn found(host: &FakeHost, address: &str, port: i32) -> Option<(String, Option<String>)> {
        let runtime = runtime();
        check(&View::new(host, &runtime), address, port).map(|problem| (problem.message, problem.cause))
    }

    #[test]
    fn a_port_is_taken_when_somebody_listens_on_an_address_in_question() {
        let check = |listening: &str, address: &str, expected: Option<&str>| {
            let mut host = FakeHost::ready();
            host.listening(listening);
            let message = found(&host, address, 2379).map(|(message, _)| message);
            assert_eq!(message.as_deref(), expected, "{listening} {address}");
        };
        let taken = Some("Port 2379 is in use");
        check("10.1.2.3:2379", "10.1.2.3", taken);
        check("0.0.0.0:2379", "10.1.2.3", taken);
        check("127.0.0.1:2379", "", taken);
        check("[::]:2379", "", taken);
        check("127.0.0.1:2379", "10.1.2.3", None);
        check("10.1.2.3:2380", "10.1.2.3", None);
        check("10.1.2.3:2379", "node-1", taken);
    }

    #[test]
    fn whoever_listens_is_named() {
        let mut host = FakeHost::ready();
        host.listening("[::]:10250")
            .file("/proc/net/tcp", include_str!("testdata/tcp"))
            .file("/proc/net/tcp6", include_str!("testdata/tcp6"))
            .file("/proc/812/comm", "kubelet\n")
            .link("/proc/812/fd/3", "socket:[77]")
            .link("/proc/812/fd/11", "socket:[31204]")
            .link("/proc/90/fd/1", "/dev/null")
            .file("/proc/90/comm", "sh\n");
        let cause = Some("kubelet (process 812) is listening on it".to_owned());
        assert_eq!(found(&host, "", 10250), Some(("Port 10250 is in use".into(), cause)));
        host.listening("10.1.2.3:6443");
        assert_eq!(found(&host, "10.1.2.3", 6443), Some(("Port 6443 is in use".into(), None)));
    }
}
