//! `cargo xtask campaign upgrade-choices`: an upgrade must preserve the etcd, the cgroup driver and the certificates that
//! the administrators chose. Before the upgrade, a node joins with the newer program.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use dev::cluster::kubeadm_config::{PATH, add_fields};
use dev::cluster::{Cluster, ClusterSpec, KUBEWRIGHT, Kubeadm, Role};
use dev::components::{self, ComponentSet};
use dev::machine::Machine;

use super::test::expect;
use super::{BUILD, DEFAULT_VERSION, build, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::documents::results::{WRITE, publish};
use crate::error::Error;
use crate::fixture::{prepared_machines, shell};
use crate::progress::Progress;
use crate::story::Story;

const FROM: Flag =
    Flag { name: "--from", value: Some("VERSION"), help: "the release that there is (default: v1.36.8)" };
pub const FLAGS: &[Flag] = &[FROM, BUILD, WRITE];

const CLUSTER: &str = "upgrade-choices";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const KUBEADM: &str = "/usr/bin/kubeadm";
/// These machines have cgroup v1, which kubeadm rejects.
const IGNORED: &str = "--ignore-preflight-errors=SystemVerification";
/// Switches the runtime to the cgroupfs driver. The kubelet's configuration must match.
const CGROUPFS: &str = "sed -i 's/SystemdCgroup = true/SystemdCgroup = false/' /etc/containerd/config.toml && systemctl restart containerd";
/// Removes a permission that older clusters lack: that of a joining node to look for an existing node with its name.
const FORGET: &str = "export KUBECONFIG=/etc/kubernetes/admin.conf; \
    kubectl delete clusterrole/kubeadm:get-nodes clusterrolebinding/kubeadm:get-nodes";
const CERTIFICATES: &str = "cd /etc/kubernetes && sha256sum $(find pki -name '*.crt') *.conf";
/// Prints the PID and start time of etcd.
const ETCD: &str = "ps -o pid=,lstart= -C etcd";
const DRIVERS: &str = "grep '^cgroupDriver: ' /var/lib/kubelet/config.yaml";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let lab = open_lab()?;
    let from = arguments.text(FROM.name).unwrap_or("v1.36.8");
    let earlier = components::ensure(&lab.dirs().cache, from, &mut &progress)?;
    let later = components::ensure(&lab.dirs().cache, DEFAULT_VERSION, &mut &progress)?;
    let program = build::chosen(&arguments)?;
    let spec = ClusterSpec {
        etcd_hosts: 1,
        further_images: later.images.clone(),
        ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Reference)
    };
    let mut story = Story::begin(&progress);
    let cluster = prepared_machines(&lab, &earlier, &spec)?;
    let first = make(&cluster, &program)?;
    for machine in cluster.machines() {
        machine.copy_in(&program, KUBEADM, 0o755)?;
    }
    join_first(&cluster, first, &mut story)?;
    upgrade(&cluster, first, &later, &mut story)?;
    let body = format!(
        "kubeadm {from} has made a cluster with an etcd on a machine of its own and the cgroup driver `cgroupfs`. Kubewright upgrades it to {}.\n\n\
         | what happens | result |\n|---|---|\n{}",
        later.version,
        story.rows()
    );
    publish(&arguments, "upgrade-choices", "What administrators have chosen", &body)?;
    Ok(ExitCode::SUCCESS)
}

/// Initializes the first node with the kubeadm of the earlier release.
fn make<'a>(cluster: &'a Cluster<'_>, program: &Path) -> Result<&'a Machine, Error> {
    let etcd = cluster.provide_etcd(program, None)?;
    for machine in
        cluster.machines().iter().filter(|machine| Role::of(&machine.identity().name) != Role::Etcd)
    {
        machine.command(&["sh", "-c", CGROUPFS]).succeed()?;
    }
    let config = add_fields(&cluster.init_config()?, "ClusterConfiguration", &etcd);
    cluster.init_with(&add_fields(&config, "KubeletConfiguration", "cgroupDriver: cgroupfs\n"))?;
    Ok(cluster.first()?)
}

/// The newer program joins a worker before the control plane is upgraded, once joining nodes have the permissions it expects.
fn join_first(cluster: &Cluster<'_>, first: &Machine, story: &mut Story<'_>) -> Result<(), Error> {
    let worker = cluster.machines_of(Role::Worker).next().unwrap_or(first);
    first.command(&["sh", "-c", FORGET]).succeed()?;
    let ticket = cluster.join_ticket(false)?;
    cluster.write_join_config(worker, cluster.discovery_by(&ticket)?, None)?;
    let join = ["kubeadm", "join", "--config", PATH];
    let refused = worker.command(&join).timeout(STEP_TIMEOUT).run()?;
    let said = refused.error_text();
    let is_named = !refused.success() && said.contains("init phase bootstrap-token");
    expect("join names the phase that gives newcomers their rights", is_named, &said)?;
    first.command(&["kubeadm", "init", "phase", "bootstrap-token", "--config", PATH]).succeed()?;
    worker.command(&join).timeout(STEP_TIMEOUT).succeed()?;
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    story.tell(
        "a worker joins with the newer program, and newcomers lack a right",
        "refused with the phase of `init` that grants it; joins after that",
    );
    Ok(())
}

fn upgrade(
    cluster: &Cluster<'_>,
    first: &Machine,
    later: &ComponentSet,
    story: &mut Story<'_>,
) -> Result<(), Error> {
    let etcd = cluster.machines_of(Role::Etcd).next().unwrap_or(first);
    let before = (shell(first, CERTIFICATES)?, shell(etcd, ETCD)?);
    let apply =
        ["kubeadm", "upgrade", "apply", &later.version, "--yes", "--certificate-renewal=false", IGNORED];
    first.command(&apply).timeout(STEP_TIMEOUT).succeed()?;
    let certificates = shell(first, CERTIFICATES)?;
    expect("no certificate is renewed", certificates == before.0, &certificates)?;
    story.tell(
        "`upgrade apply --certificate-renewal=false`",
        "all certificates and kubeconfig files are the same",
    );
    let process = shell(etcd, ETCD)?;
    expect("etcd runs on", process == before.1 && !process.trim().is_empty(), &process)?;
    story.tell("the external etcd", "is the same process with the same version");
    for machine in
        cluster.machines().iter().filter(|machine| Role::of(&machine.identity().name) != Role::Etcd)
    {
        if machine.name() != first.name() {
            machine.command(&["kubeadm", "upgrade", "node", IGNORED]).timeout(STEP_TIMEOUT).succeed()?;
        }
        machine.copy_in(&later.kubelet, "/usr/bin/kubelet", 0o755)?;
        machine.command(&["systemctl", "restart", "kubelet"]).succeed()?;
        let driver = shell(machine, DRIVERS)?;
        expect("the cgroup driver is what it was", driver.trim() == "cgroupDriver: cgroupfs", &driver)?;
    }
    cluster.wait_for_nodes(STEP_TIMEOUT)?;
    cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?;
    story.tell("the cgroup driver `cgroupfs`", "stays on every node");
    let host = format!("{}={}", etcd.name(), etcd.addresses().v4);
    first.command(&[KUBEWRIGHT, "etcd", "upgrade", &host]).timeout(STEP_TIMEOUT).succeed()?;
    let image = shell(etcd, "grep image: /etc/kubernetes/manifests/etcd.yaml")?;
    let wanted = later.images.iter().find(|image| image.reference.contains("/etcd:"));
    let wanted = wanted.map(|image| image.reference.as_str()).unwrap_or_default();
    expect("etcd has the image of the new version", image.trim().ends_with(wanted), &image)?;
    expect("etcd was restarted", shell(etcd, ETCD)? != process, &process)?;
    cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?;
    story.tell(
        "`etcd upgrade`",
        &format!("{} runs {}", etcd.name(), wanted.rsplit('/').next().unwrap_or_default()),
    );
    Ok(())
}
