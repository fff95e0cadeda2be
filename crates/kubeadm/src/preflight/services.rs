//! Checks that the kubelet is a service that starts at boot, and whether a firewall is active.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/util/initsystem`.

use cluster::artifacts::addons::windows::VXLAN_PORT;
use cluster::ports::{ETCD_CLIENT_PORT, ETCD_PEER_PORT, KUBELET_PORT, PROXY_PORT};
use host::Observe;
use host::service::{self, Query, ServiceManager};

use super::{View, kubelet_version, windows};
use crate::context::finding::Problem;

/// kubeadm's warning on a host without a known service manager.
pub(crate) const NO_SERVICE_MANAGER: &str =
    "no supported init system detected, skipping checking for services";

const OPENRC_PROGRAMS: [&str; 2] = ["rc-service", "rc-update"];

/// Reports a service that is missing or does not start at boot.
pub(super) fn check(view: &View<'_>, service: &str) -> Option<Problem> {
    if let Some(system) = view.host.windows() {
        return windows::check_service(view, system, service);
    }
    let manager = match manager(view.host) {
        Ok(manager) => manager,
        Err(problem) => return Some(problem),
    };
    let enable = manager.enable_command(service);
    let disabled = format!("{service} service is not enabled, please run '{enable}'");
    // If the query fails, assume that the service exists: the rest of this check gives a warning at most.
    if !service::exists(view.host, service).unwrap_or(true) {
        let remedy = format!("install the package that contains the service: apt-get install {service}");
        let problem = match manager {
            // kubeadm reports a missing systemd service as disabled.
            ServiceManager::Systemd => {
                Problem::warning(disabled).because(Some("there is no such service".into())).fixed_by(remedy)
            }
            ServiceManager::OpenRc => {
                Problem::warning(format!("{service} service does not exist")).fixed_by(remedy)
            }
        };
        let is_missing = service == "kubelet" && view.host.find_program(service).is_none();
        return Some(if is_missing { problem.plainly(kubelet_version::not_installed()) } else { problem });
    }
    (!is_enabled(view.host, manager, service)).then(|| Problem::warning(disabled).fixed_by(&enable))
}

/// Reports that firewalld is running. Its open ports are not checked.
pub(super) fn check_firewalld(view: &View<'_>, ports: &[i32], ranges: &[String]) -> Option<Problem> {
    if let Err(problem) = manager(view.host) {
        return Some(problem);
    }
    if !service::is_active(view.host, "firewalld").unwrap_or(false) {
        return None;
    }
    let list = ports.iter().map(i32::to_string).collect::<Vec<_>>().join(" ");
    let message = format!(
        "firewalld is active, please ensure ports [{list}] are open or your cluster may not function correctly"
    );
    let remedy = opened_firewalld(ports, ranges);
    let plain = Problem::warning(format!("{message}; {OTHER_NETWORKS}")).fixed_by(&remedy);
    Some(Problem::warning(message).fixed_by(remedy).plainly(plain))
}

/// A note to the firewall commands, which cover only the VXLAN of Flannel and Cilium.
pub const OTHER_NETWORKS: &str =
    "Calico and flannel-host-gw may need more: docs/guides/prepare-a-host.md, \"Firewalls\"";

/// The default VXLAN port of Flannel and Cilium. With Windows nodes, Flannel uses [`VXLAN_PORT`] instead.
const LINUX_VXLAN_PORT: u16 = 8472;

/// The firewalld commands that allow traffic between nodes, and from Pods. firewalld also rejects forwarded packets, unless
/// their source is trusted.
fn opened_firewalld(ports: &[i32], ranges: &[String]) -> String {
    let vrrp =
        if is_of_control_plane(ports) { " && firewall-cmd --permanent --add-protocol=vrrp" } else { "" };
    let ports: String = completed(ports).iter().map(|port| format!(" --add-port={port}/tcp")).collect();
    let sources: String = ranges.iter().map(|range| format!(" --add-source={range}")).collect();
    let trusted = match sources.as_str() {
        "" => String::new(),
        sources => format!(" && firewall-cmd --permanent --zone=trusted{sources}"),
    };
    let vxlan = format!("--add-port={VXLAN_PORT}/udp --add-port={LINUX_VXLAN_PORT}/udp");
    format!("firewall-cmd --permanent{ports} {vxlan}{vrrp}{trusted} && firewall-cmd --reload")
}

/// The ufw commands that allow traffic between nodes, and to and from Pods.
pub fn opened_ufw(ports: &[i32], ranges: &[String]) -> String {
    // Older releases of ufw know VRRP only by its multicast groups.
    let vrrp = match (is_of_control_plane(ports), ranges.iter().any(|range| range.contains(':'))) {
        (false, _) => "",
        (true, false) => " && ufw allow to 224.0.0.18",
        (true, true) => " && ufw allow to 224.0.0.18 && ufw allow to ff02::12",
    };
    let ports = completed(ports).iter().map(i32::to_string).collect::<Vec<_>>().join(",");
    let passed = |range: &String| {
        format!(" && ufw allow from {range} && ufw route allow from {range} && ufw route allow to {range}")
    };
    let ranges: String = ranges.iter().map(passed).collect();
    format!("ufw allow {ports}/tcp && ufw allow {VXLAN_PORT},{LINUX_VXLAN_PORT}/udp{vrrp}{ranges}")
}

fn manager(host: &dyn Observe) -> Result<ServiceManager, Problem> {
    if let Some(manager) = host.service_manager() {
        return Ok(manager);
    }
    let missing = OPENRC_PROGRAMS.into_iter().find(|program| host.find_program(program).is_none());
    Err(Problem::warning(match missing {
        Some(program) if host.find_program("openrc").is_some() => format!(
            "openrc detected, but missing required binary: {program}: exec: \"{program}\": executable file not found in \
             $PATH"
        ),
        _ => NO_SERVICE_MANAGER.into(),
    }))
}

fn is_enabled(host: &dyn Observe, manager: ServiceManager, service: &str) -> bool {
    let Ok(output) = host.query(Query::ServiceEnabled(service)) else { return false };
    match manager {
        ServiceManager::Systemd => output.success,
        // A table: the service, then its runlevels.
        ServiceManager::OpenRc => {
            output.stdout.lines().filter_map(|line| line.rsplit_once('|')).any(|(name, levels)| {
                name.trim() == service && levels.split_whitespace().any(|level| level == "default")
            })
        }
    }
}

fn is_of_control_plane(ports: &[i32]) -> bool {
    ports != [i32::from(KUBELET_PORT)]
}

/// Adds the ports that a control-plane node needs beside others: those of etcd, and of a virtual address.
fn completed(ports: &[i32]) -> Vec<i32> {
    let further = [ETCD_CLIENT_PORT, ETCD_PEER_PORT, PROXY_PORT].map(i32::from);
    ports
        .iter()
        .copied()
        .chain(further.into_iter().filter(|it| is_of_control_plane(ports) && !ports.contains(it)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::preflight::Check;
    use crate::testbed::fake_host::{FakeHost, exited, lines, output};

    const KUBELET: Check = Check::Service { name: "kubelet", label: "kubelet" };

    fn firewalld() -> Check {
        Check::Firewalld {
            ports: vec![6443, 10250],
            ranges: vec!["10.244.0.0/16".into(), "10.96.0.0/12".into()],
        }
    }

    const ACTIVE: &str = "[WARNING Firewalld]: firewalld is active, please ensure ports [6443 10250] are open or your \
                          cluster may not function correctly";

    #[test]
    fn a_service_must_exist_and_start_at_boot() {
        let check = |state: &str, is_enabled: bool, expected: &[&str]| {
            let mut host = FakeHost::ready();
            host.says("ServiceExists(\"kubelet\")", output(true, state))
                .says("ServiceEnabled(\"kubelet\")", output(is_enabled, ""));
            assert_eq!(lines(&host, KUBELET), expected, "{state}");
        };
        let disabled = "[WARNING Service-kubelet]: kubelet service is not enabled, please run 'systemctl enable \
                        kubelet.service'";
        check("LoadState=loaded\n", true, &[]);
        check("LoadState=loaded\n", false, &[disabled]);
        check("LoadState=not-found\n", false, &[disabled]);
        check("", true, &[]);
    }

    #[test]
    fn openrc_is_asked_in_its_own_way() {
        let mut host = FakeHost::ready();
        host.manager = Some(ServiceManager::OpenRc);
        host.says("ServiceExists(\"kubelet\")", exited(0, ""))
            .says("ServiceEnabled(\"kubelet\")", output(true, " kubelet | default\n"));
        assert_eq!(lines(&host, KUBELET), Vec::<String>::new());
        host.says("ServiceEnabled(\"kubelet\")", output(true, " kubelet-exporter | default\n"));
        let disabled = "[WARNING Service-kubelet]: kubelet service is not enabled, please run 'rc-update add kubelet default'";
        assert_eq!(lines(&host, KUBELET), [disabled]);
        host.says("ServiceEnabled(\"kubelet\")", output(true, " kubelet | \n"));
        assert_eq!(lines(&host, KUBELET), [disabled]);
        host.says("ServiceExists(\"kubelet\")", exited(1, ""));
        assert_eq!(lines(&host, KUBELET), ["[WARNING Service-kubelet]: kubelet service does not exist"]);
        for (status, expected) in [(0, &[ACTIVE][..]), (32, &[ACTIVE]), (3, &[]), (1, &[])] {
            host.says("ServiceActive(\"firewalld\")", exited(status, "* status: stopped or not"));
            assert_eq!(lines(&host, firewalld()), expected, "{status}");
        }
    }

    #[test]
    fn a_firewall_that_runs_or_tries_to_is_warned_about() {
        let check = |activity: &str, expected: &[&str]| {
            let mut host = FakeHost::ready();
            host.says("ServiceActive(\"firewalld\")", output(false, activity));
            assert_eq!(lines(&host, firewalld()), expected, "{activity}");
        };
        check("active\n", &[ACTIVE]);
        check("activating\n", &[ACTIVE]);
        check("inactive\n", &[]);
    }

    #[test]
    fn who_opens_a_firewall_as_told_lets_pods_reach_each_other() {
        let ranges = ["10.244.0.0/16".to_owned(), "10.96.0.0/12".to_owned()];
        let firewalld = "firewall-cmd --permanent --add-port=10250/tcp --add-port=4789/udp --add-port=8472/udp && firewall-cmd --permanent \
                         --zone=trusted --add-source=10.244.0.0/16 --add-source=10.96.0.0/12 && firewall-cmd --reload";
        assert_eq!(opened_firewalld(&[10250], &ranges), firewalld);
        assert!(!opened_firewalld(&[10250], &[]).contains("trusted"));
        let ufw = "ufw allow 6443,10250,2379,2380,7443/tcp && ufw allow 4789,8472/udp && ufw allow to 224.0.0.18 \
                   && ufw allow from 10.244.0.0/16 && ufw route allow from \
                   10.244.0.0/16 && ufw route allow to 10.244.0.0/16";
        assert_eq!(opened_ufw(&[6443, 10250], &ranges[..1]), ufw);
    }

    #[test]
    fn without_a_service_manager_nothing_is_known_of_services() {
        let mut host = FakeHost::ready();
        host.manager = None;
        let unknown = "no supported init system detected, skipping checking for services";
        assert_eq!(lines(&host, KUBELET), [format!("[WARNING Service-kubelet]: {unknown}")]);
        assert_eq!(lines(&host, firewalld()), [format!("[WARNING Firewalld]: {unknown}")]);
        host.programs.insert("openrc");
        let incomplete = "openrc detected, but missing required binary: rc-service: exec: \"rc-service\": executable \
                          file not found in $PATH";
        assert_eq!(lines(&host, KUBELET), [format!("[WARNING Service-kubelet]: {incomplete}")]);
    }
}
