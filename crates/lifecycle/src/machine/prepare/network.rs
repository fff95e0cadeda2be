//! The bridge network for a node without a network add-on, and the settings that keep NetworkManager off Pod
//! interfaces.

use std::path::Path;

use host::{Host, HostError, KeepTop, Observe, service};
use serde_json::json;

use super::step::{Content, Step};
use crate::machine::check::OF_PODS;

/// The CNI configuration that the container runtime reads.
pub(super) const FILE: &str = "/etc/cni/net.d/10-kubewright.conflist";
/// The bridge that Pods connect to.
pub(super) const BRIDGE: &str = "cni0";
const NAME: &str = "kubewright";
/// The directory in which the host-local plugin records address allocations.
const ADDRESSES: &str = "/var/lib/cni/networks/kubewright";
/// The directory in which runtimes cache the CNI results of all networks.
const ANSWERS: &str = "/var/lib/cni/results";

/// The file that lists the interfaces that NetworkManager must not manage.
pub(super) const MANAGER_FILE: &str = "/etc/NetworkManager/conf.d/90-kubernetes.conf";
pub(super) const MANAGER: &str = "NetworkManager";

/// Returns the steps that exclude Pod interfaces from NetworkManager, if it is running.
pub(super) fn without_manager(host: &dyn Observe) -> Result<Vec<Step>, HostError> {
    let adapters = OF_PODS.map(|name| format!("interface-name:{name}")).join(";");
    let wanted = format!("[keyfile]\nunmanaged-devices+={adapters}\n").into_bytes();
    let is_told = host.read(Path::new(MANAGER_FILE))?.as_ref() == Some(&wanted);
    if is_told || !service::is_active(host, MANAGER).unwrap_or(false) {
        return Ok(Vec::new());
    }
    let write = Step::Write { path: MANAGER_FILE.into(), mode: 0o644, content: Content::Made(wanted) };
    Ok(vec![write, Step::Reload(MANAGER)])
}

/// Renders the configuration of a node-local bridge, which is enough for a single-node cluster.
pub(super) fn render(range: &str) -> String {
    let configuration = json!({
        "cniVersion": "1.0.0",
        "name": NAME,
        "plugins": [
            {
                "type": "bridge",
                "bridge": BRIDGE,
                "isGateway": true,
                "ipMasq": true,
                "hairpinMode": true,
                "ipam": {
                    "type": "host-local",
                    "ranges": [[{ "subnet": range }]],
                    "routes": [{ "dst": if range.contains(':') { "::/0" } else { "0.0.0.0/0" } }],
                },
            },
            { "type": "portmap", "capabilities": { "portMappings": true } },
        ],
    });
    format!("{configuration:#}\n")
}

/// Removes this network's state, and leaves that of other networks in the same directories.
pub(super) fn forget(host: &dyn Host) -> Result<(), HostError> {
    let answers = Path::new(ANSWERS);
    for name in host.list(answers)?.unwrap_or_default() {
        if name.to_string_lossy().starts_with(&format!("{NAME}-")) {
            host.remove_file(&answers.join(name))?;
        }
    }
    host.remove_if_empty(answers)?;
    match host.info(Path::new(ADDRESSES))? {
        Some(_) => host.remove_tree(Path::new(ADDRESSES), KeepTop::Remove),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use kubeadm::testbed::Testbed;
    use kubeadm::testbed::fake_host::{FakeHost, output};

    use super::*;

    #[test]
    fn network_manager_leaves_the_adapters_of_pods_alone() {
        let mut host = FakeHost::ready();
        assert!(without_manager(&host).unwrap().is_empty());
        host.says("ServiceActive(\"NetworkManager\")", output(true, "active\n"));
        let steps = without_manager(&host).unwrap();
        let [Step::Write { content: Content::Made(content), .. }, Step::Reload(MANAGER)] = &steps[..] else {
            panic!("{steps:?}")
        };
        let text = String::from_utf8_lossy(content);
        assert!(text.starts_with("[keyfile]\nunmanaged-devices+=interface-name:cali*;"), "{text}");
        host.file(MANAGER_FILE, content);
        assert!(without_manager(&host).unwrap().is_empty());
    }

    #[test]
    fn what_other_networks_have_noted_stays() {
        let mut machine = FakeHost::ready();
        let others = ["/var/lib/cni/networks/other/10.0.0.2", "/var/lib/cni/results/other-1-eth0"];
        let own = ["/var/lib/cni/networks/kubewright/10.244.0.2", "/var/lib/cni/results/kubewright-1-eth0"];
        for path in others.iter().chain(&own) {
            machine.file(path, "");
        }
        let testbed = Testbed::new(machine);
        let (done, host) = testbed.run(async |context| forget(context.host));
        done.unwrap();
        let is_there = |path: &&str| host.info(Path::new(path)).unwrap().is_some();
        assert!(others.iter().all(is_there));
        assert!(!own.iter().any(is_there));
    }

    #[test]
    fn the_route_of_pods_is_of_their_family() {
        assert!(render("10.1.0.0/24").contains("\"0.0.0.0/0\""));
        assert!(render("fd00::/64").contains("\"::/0\""));
    }
}
