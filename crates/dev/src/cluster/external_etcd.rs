//! An external etcd on separate machines, which Kubewright creates over SSH from the first control-plane machine.

use std::path::Path;
use std::time::Duration;

use super::endpoint::KUBEWRIGHT;
use super::spec::Role;
use super::{Cluster, ClusterError};
use crate::machine::{Machine, Stage};

/// The files that the control plane needs to reach etcd: the CA certificate, the client certificate and its key.
const ETCD_CLIENT_FILES: [&str; 3] = [
    "/etc/kubernetes/pki/etcd/ca.crt",
    "/etc/kubernetes/pki/apiserver-etcd-client.crt",
    "/etc/kubernetes/pki/apiserver-etcd-client.key",
];

const CLIENT_PORT: u16 = 2379;
const CONFIG: &str = "/root/etcd.yaml";
const ETCD_CREATE_TIMEOUT: Duration = Duration::from_secs(400);
const MAKE_KEY: &str = "mkdir -p /root/.ssh && { [ -e /root/.ssh/id_ed25519 ] || ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; } && \
    echo 'StrictHostKeyChecking accept-new' >/root/.ssh/config && cat /root/.ssh/id_ed25519.pub";

impl Cluster<'_> {
    /// Creates etcd on its machines unless it exists, and returns the fields for `ClusterConfiguration`.
    pub fn provide_etcd(&self, program: &Path) -> Result<String, ClusterError> {
        let machines: Vec<&Machine> = self.machines_of(Role::Etcd).collect();
        let pending = self.machines_without_node();
        if machines.iter().any(|machine| pending.contains(&machine.name())) {
            let first = self.first()?;
            self.let_in(first)?;
            first.copy_in(program, KUBEWRIGHT, 0o755)?;
            first.write_file(CONFIG, self.init_config()?.as_bytes(), 0o600)?;
            let hosts = machines.iter().map(|it| format!("{}={}", it.name(), it.addresses().v4));
            let hosts: Vec<String> = hosts.collect();
            let mut command = vec![KUBEWRIGHT, "etcd", "create", "--config", CONFIG];
            command.extend(hosts.iter().map(String::as_str));
            first.command(&command).timeout(ETCD_CREATE_TIMEOUT).succeed()?;
            machines.iter().try_for_each(|machine| self.claim.reached(machine, Stage::Member))?;
        }
        Ok(self.external_etcd_fields())
    }

    /// The fields of `ClusterConfiguration` that describe the external etcd.
    fn external_etcd_fields(&self) -> String {
        let urls = self
            .machines_of(Role::Etcd)
            .map(|it| format!("    - https://{}:{CLIENT_PORT}\n", it.addresses().v4));
        let endpoints = format!("    endpoints:\n{}", urls.collect::<String>());
        let [ca, certificate, key] = ETCD_CLIENT_FILES;
        format!(
            "etcd:\n  external:\n{endpoints}    caFile: {ca}\n    certFile: {certificate}\n    keyFile: {key}\n"
        )
    }

    /// Gives root on one machine SSH access to all machines.
    pub fn let_in(&self, machine: &Machine) -> Result<(), ClusterError> {
        let key = machine.command(&["sh", "-c", MAKE_KEY]).succeed()?.stdout;
        for other in self.machines() {
            other.command(&["mkdir", "-p", "-m", "700", "/root/.ssh"]).succeed()?;
            other.write_file("/root/.ssh/authorized_keys", &key, 0o600)?;
        }
        Ok(())
    }
}
