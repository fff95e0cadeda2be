//! `dev provider`: test machines with nothing but Debian and an SSH server, for `cluster up --provider local`.

use std::io::{Read, stdin};
use std::path::PathBuf;

use dev::cluster::kubeadm_config::render_component_configs;
use dev::cluster::{CONFLIST, IpFamilies, add_plain, render_conflist};
use dev::components::{Debian, ensure_debian};
use dev::machine::{Claim, ClusterName, Lab, Machine, Oddities, Stage};
use fleet::file::Ssh;
use fleet::operations::machines::provider;
use host::files::FileSpec;
use serde::Deserialize;
use serde_json::{Value, json};

use super::error::DevError;
use super::open_lab;
use crate::commands::Command;
use crate::render;

/// The file in which a machine stores the description that it was created from.
const TAG: &str = "/etc/kubewright-machine.json";
const HOST_KEY: &str = "/etc/ssh/ssh_host_ed25519_key.pub";
const NEW_KEY: &str = "/root/provider-key";

#[derive(Deserialize)]
struct Request {
    cluster: String,
    #[serde(default)]
    machines: Vec<provider::Machine>,
}

pub fn run(command: &Command<'_>) -> Result<(), DevError> {
    let mut text = String::new();
    let unreadable = |reason: String| DevError::Usage(format!("the request cannot be read: {reason}"));
    stdin().lock().read_to_string(&mut text).map_err(|e| unreadable(e.to_string()))?;
    let request: Request = serde_json::from_str(&text).map_err(|e| unreadable(e.to_string()))?;
    let lab = open_lab()?;
    let cluster: ClusterName = request.cluster.parse()?;
    let known = lab.clusters()?.contains(&cluster);
    match command.invocation.positionals.first().map(String::as_str) {
        Some("list") => {}
        Some("create") => create(command, &lab, &cluster, &request.machines)?,
        Some("delete") if known => delete(&lab, &cluster, &request.machines)?,
        Some("delete") => {}
        _ => return Err(DevError::Usage("ask for one of list, create and delete".into())),
    }
    let machines = if lab.clusters()?.contains(&cluster) { lab.machines(&cluster)? } else { Vec::new() };
    let machines = tell(command, &lab, &cluster, &machines)?;
    let answer = json!({ "machines": machines, "settings": settings(&lab)? });
    render::print(&format!("{answer}\n"));
    Ok(())
}

fn key(lab: &Lab, cluster: &ClusterName) -> PathBuf {
    lab.cluster_directory(cluster).join("ssh-key")
}

fn create(
    command: &Command<'_>,
    lab: &Lab,
    cluster: &ClusterName,
    wanted: &[provider::Machine],
) -> Result<(), DevError> {
    let rootfs = ensure_debian(&lab.dirs().cache, Debian::USUAL, &mut |line: &str| {
        render::print_error(&format!("{line}\n"));
    })?;
    let claim = lab.claim(cluster).map_err(dev::cluster::ClusterError::from)?;
    let host = command.context.host;
    for wanted in wanted {
        if resume(&claim, &wanted.name)? {
            continue;
        }
        for machine in add_plain(&claim, std::slice::from_ref(&rootfs), &[&wanted.name])? {
            let (key, tag) = (key(lab, cluster), json!(wanted).to_string());
            if host.info(&key)?.is_none() {
                let words = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", NEW_KEY];
                machine.command(&words).succeed()?;
                host.write_file(&FileSpec::new(&key, 0o600, &machine.read_file(NEW_KEY)?))?;
                let public = machine.read_file(&format!("{NEW_KEY}.pub"))?;
                host.write_file(&FileSpec::new(&key.with_extension("pub"), 0o644, &public))?;
                machine.command(&["rm", NEW_KEY, &format!("{NEW_KEY}.pub")]).succeed()?;
            }
            let public = host.read(&key.with_extension("pub"))?.unwrap_or_default();
            machine
                .command(&["mkdir", "--parents", "--mode=700", "/root/.ssh", "/etc/cni/net.d"])
                .succeed()?;
            machine.write_file("/root/.ssh/authorized_keys", &public, 0o600)?;
            let pods = render_conflist(IpFamilies::Ipv4, &machine.identity().pod_ranges());
            machine.write_file(CONFLIST, pods.as_bytes(), 0o600)?;
            // The tag is written last: it marks the machine as a complete part of the cluster.
            machine.write_file(TAG, tag.as_bytes(), 0o644)?;
        }
    }
    Ok(())
}

/// Starts a machine that has stopped, as after a reboot of the host, and so was not listed. Returns whether it is complete.
fn resume(claim: &Claim<'_>, name: &str) -> Result<bool, DevError> {
    let is_it = |(machine, stage): &(Machine, Stage)| machine.name() == name && *stage != Stage::Announced;
    let Some((machine, _)) = claim.machines().into_iter().find(is_it) else { return Ok(false) };
    if !machine.is_running()? {
        claim.start(&machine).map_err(dev::cluster::ClusterError::from)?;
    }
    Ok(machine.command(&["test", "-s", TAG]).run()?.success())
}

fn delete(lab: &Lab, cluster: &ClusterName, unwanted: &[provider::Machine]) -> Result<(), DevError> {
    let machines = lab.machines(cluster)?;
    let is_unwanted = |machine: &&Machine| unwanted.iter().any(|it| it.name == machine.name());
    if machines.iter().all(|machine| is_unwanted(&machine)) {
        lab.down(cluster)?;
        return Ok(());
    }
    let claim = lab.claim(cluster).map_err(dev::cluster::ClusterError::from)?;
    for machine in machines.iter().filter(is_unwanted) {
        claim.remove_machine(machine).map_err(dev::cluster::ClusterError::from)?;
    }
    Ok(())
}

/// Lists the machines with their tags and SSH settings, and writes their host keys to `known_hosts`.
fn tell(
    command: &Command<'_>,
    lab: &Lab,
    cluster: &ClusterName,
    machines: &[Machine],
) -> Result<Vec<provider::Machine>, DevError> {
    let (key, known) = (key(lab, cluster), lab.cluster_directory(cluster).join("known_hosts"));
    let (mut found, mut keys) = (Vec::new(), String::new());
    for machine in machines {
        // A machine without a valid tag is incomplete. It is not listed, so that it is created again.
        let Ok(tag) = machine.read_file(TAG) else { continue };
        let Ok(tag) = serde_json::from_slice::<provider::Machine>(&tag) else { continue };
        let address = machine.addresses().v4.to_string();
        keys.push_str(&format!("{address} {}", String::from_utf8_lossy(&machine.read_file(HOST_KEY)?)));
        let ssh = Ssh {
            address: Some(address),
            user: Some("root".into()),
            key: Some(key.display().to_string()),
            options: [("UserKnownHostsFile".to_owned(), known.display().to_string())].into(),
            ..Ssh::default()
        };
        found.push(provider::Machine { ssh: Some(ssh), ..tag });
    }
    if !found.is_empty() {
        command.context.host.write_file(&FileSpec::new(&known, 0o644, keys.as_bytes()))?;
    }
    Ok(found)
}

/// The settings that nodes on this host need. Pod traffic is routed without a network add-on.
fn settings(lab: &Lab) -> Result<Value, DevError> {
    let oddities = Oddities::observe(&lab.dirs().state).map_err(dev::cluster::ClusterError::from)?;
    let documents = render_component_configs(&oddities);
    let documents = documents.split("---\n").filter(|text| !text.trim().is_empty());
    let documents = documents.filter_map(|text| Some(yaml::parse(text).ok()?.root.to_json()));
    let networking = json!({ "podSubnet": IpFamilies::Ipv4.pod_subnet() });
    let cluster = json!({
        "apiVersion": "kubeadm.k8s.io/v1beta4",
        "kind": "ClusterConfiguration",
        "networking": networking,
    });
    let ignored = if oddities.cgroup_v1.is_odd() { vec!["SystemVerification"] } else { Vec::new() };
    Ok(json!({
        "network": null,
        "kubeadm": documents.chain([cluster]).collect::<Vec<_>>(),
        "ignorePreflightErrors": ignored,
    }))
}
