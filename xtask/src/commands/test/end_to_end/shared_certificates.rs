//! The ways in which additional control-plane nodes get the certificates of the first one.

use std::thread;
use std::time::Duration;

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::{JoinTicket, Role};
use dev::machine::Machine;
use lab::cluster::{TestCluster as _, add_fields};

use super::printed::{ODDITY, join_commands};
use super::stage::{STEP_TIMEOUT, Stage, expect};
use crate::error::Error;

const PKI: &str = "/etc/kubernetes/pki";
/// How long the second node's `join` runs before `init` starts on the first.
const HEAD_START: Duration = Duration::from_secs(8);

/// A control-plane node joins with the exact command that `init --upload-certs` prints.
pub fn printed(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let [first, second, ..] = nodes(stage)?;
    reset_all(stage)?;
    first.write_file(PATH, cluster.init_config()?.as_bytes(), 0o600)?;
    let printed = cluster.kubeadm(first, &["init", "--config", PATH, "--upload-certs"])?.text();
    let fact = "init says that the key gives access, and for how long";
    expect(
        fact,
        printed.contains("access to cluster sensitive data") && printed.contains("two hours"),
        &printed,
    )?;
    let (control_plane, _) = join_commands(&printed);
    expect(
        "the command is for a control plane",
        control_plane.contains("--certificate-key"),
        &control_plane,
    )?;
    stage.run(second, &["sh", "-c", &(control_plane + ODDITY)])?;
    expect_control_planes(stage, &[first, second])
}

/// A node that was given the whole certificate directory, not just the shared files, has another node's certificates. `join`
/// fails and says so, and succeeds once they are deleted.
pub fn copied(stage: &mut Stage<'_>) -> Result<(), Error> {
    const SHARED: &str = "cd /etc/kubernetes/pki && find . -type f ! -name 'ca.*' ! -name 'front-proxy-ca.*' ! -name 'sa.*' -delete";
    let cluster = stage.cluster;
    let [first, _, third] = nodes(stage)?;
    let files = stage.run(first, &["find", PKI, "-type", "f"])?;
    for path in files.lines() {
        third.write_file(path, &first.read_file(path)?, 0o600)?;
    }
    let ticket = JoinTicket { certificate_key: Some(String::new()), ..cluster.join_ticket(false)? };
    cluster.write_join_config(third, cluster.discovery_by(&ticket)?, ticket.certificate_key.as_deref())?;
    let join = ["kubeadm", "join", "--config", PATH];
    stage.refused(third, &join, &format!("not {}", third.name()))?;
    stage.run(third, &["sh", "-c", SHARED])?;
    stage.run(third, &join)?;
    expect_control_planes(stage, &nodes(stage)?)
}

/// A control-plane node whose `join` starts before the first node's `init` waits for it, and then downloads the certificates.
pub fn awaited(stage: &mut Stage<'_>) -> Result<(), Error> {
    let cluster = stage.cluster;
    let [first, second, ..] = nodes(stage)?;
    reset_all(stage)?;
    let make = |command: &[&str]| Ok::<_, Error>(stage.run(first, command)?.trim().to_owned());
    let token = make(&["kubeadm", "token", "generate"])?;
    let key = make(&["kubeadm", "certs", "certificate-key"])?;
    let fields = format!("bootstrapTokens: [{{token: \"{token}\"}}]\ncertificateKey: \"{key}\"\n");
    let config = add_fields(&cluster.init_config()?, "InitConfiguration", &fields);
    first.write_file(PATH, config.as_bytes(), 0o600)?;
    cluster.kubeadm(first, &["init", "phase", "certs", "ca", "--config", PATH])?;
    let pin = make(&["sh", "-c", super::unattended::PIN])?;
    let ticket = JoinTicket { token, ca_hash: format!("sha256:{pin}"), certificate_key: Some(key) };
    thread::scope(|scope| {
        let joining = scope.spawn(|| cluster.join(second, &ticket));
        thread::sleep(HEAD_START);
        let made = cluster.kubeadm(first, &["init", "--config", PATH, "--upload-certs"]);
        let joined = joining.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        made.and(joined)
    })?;
    expect_control_planes(stage, &[first, second])
}

fn nodes<'a>(stage: &Stage<'a>) -> Result<[&'a Machine; 3], Error> {
    let found: Vec<_> = stage.cluster.machines_of(Role::ControlPlane).collect();
    let missing =
        |_| Error::Scenario { fact: "three control planes".into(), found: "there are fewer".into() };
    found.try_into().map_err(missing)
}

/// Resets every machine, the first one last.
fn reset_all(stage: &Stage<'_>) -> Result<(), Error> {
    for machine in stage.cluster.machines().iter().rev() {
        stage.cluster.kubeadm(machine, &["reset", "--force"])?;
    }
    Ok(())
}

/// Checks that these nodes are Ready, and that etcd has one voting member for each.
fn expect_control_planes(stage: &Stage<'_>, machines: &[&Machine]) -> Result<(), Error> {
    let limit = format!("--timeout={}s", STEP_TIMEOUT.as_secs());
    for machine in machines {
        let node = format!("node/{}", machine.name());
        stage.cluster.kubectl(&["wait", "--for=condition=Ready", &node, &limit])?;
    }
    let members = stage.cluster.etcd_members()?;
    let voters = members.iter().filter(|member| member.votes()).count();
    expect("every node has a member of etcd that votes", voters == machines.len(), &format!("{members:?}"))
}
