//! One upgrade round: creates a cluster of the earlier release, upgrades it to the later one, and checks the result.

use std::cell::RefCell;
use std::path::Path;
use std::time::{Duration, Instant};

use dev::cluster::{Cluster, ClusterSpec, ControlPlaneJoins, Kubeadm, Role};
use dev::components::ComponentSet;
use dev::machine::{Lab, Machine};
use lab::cluster::TestCluster as _;

use super::outcome::Outcome;
use crate::commands::bench::floor;
use crate::commands::bench::pairs::{Arm, Sample};
use crate::commands::expect;
use crate::commands::writer::Writer;
use crate::error::Error;
use crate::fixture::{eventually, prepared_machines};

const CLUSTER: &str = "upgrades";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const KUBEADM: &str = "/usr/bin/kubeadm";
const KUBELET: &str = "/usr/bin/kubelet";
/// These machines have cgroup v1, which kubeadm rejects.
const IGNORED: &str = "--ignore-preflight-errors=SystemVerification";

/// The setup that all rounds share.
pub struct Stand<'a> {
    pub lab: &'a Lab,
    pub earlier: &'a ComponentSet,
    pub later: &'a ComponentSet,
    pub program: &'a Path,
    pub workers: u8,
    /// The state that the first upgrade left.
    pub outcome: RefCell<Outcome>,
}

impl Stand<'_> {
    /// Creates a cluster, upgrades every node, and checks that it works. Returns the timings in seconds.
    pub fn upgrade(&self, arm: Arm, tell: &mut dyn FnMut(&str)) -> Result<Sample, Error> {
        let spec = ClusterSpec {
            workers: self.workers,
            further_images: self.later.images.clone(),
            ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Reference)
        };
        let cluster = prepared_machines(self.lab, self.earlier, &spec)?;
        cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut |_: &str| {})?;
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?;
        let kubeadm = match arm {
            Arm::Reference => &self.later.kubeadm_reference,
            Arm::Ours => self.program,
        };
        for machine in cluster.machines() {
            machine.copy_in(kubeadm, KUBEADM, 0o755)?;
        }
        let mut sample = self.upgrade_all(&cluster)?;
        self.outcome.borrow_mut().check(&cluster)?;
        if arm == Arm::Ours {
            sample.insert(floor::of("apply"), floor::time(cluster.first()?, &["restart"])?);
        }
        tell(&format!("{arm}: {sample:.1?}"));
        Ok(sample)
    }

    fn upgrade_all(&self, cluster: &Cluster<'_>) -> Result<Sample, Error> {
        let version = self.later.version.as_str();
        let first = cluster.first()?;
        let client = Writer::begin(cluster)?;
        let mut sample = Sample::new();
        sample.insert("plan".into(), timed(first, &["upgrade", "plan", version, IGNORED])?);
        sample.insert("apply".into(), timed(first, &["upgrade", "apply", version, "--yes", IGNORED])?);
        for worker in cluster.machines_of(Role::Worker) {
            sample.insert("node".into(), timed(worker, &["upgrade", "node", IGNORED])?);
        }
        for machine in cluster.machines() {
            machine.copy_in(&self.later.kubelet, KUBELET, 0o755)?;
            machine.command(&["systemctl", "restart", "kubelet"]).succeed()?;
        }
        self.wait_for_version(cluster)?;
        cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?;
        sample.insert("outage".into(), client.end(cluster)?.outage.as_secs_f64());
        Ok(sample)
    }

    /// Waits until every kubelet reports the later version and is Ready.
    fn wait_for_version(&self, cluster: &Cluster<'_>) -> Result<(), Error> {
        const VERSIONS: [&str; 4] =
            ["get", "nodes", "--output", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}"];
        eventually(STEP_TIMEOUT, || {
            let found = cluster.kubectl(&VERSIONS)?.text();
            let right = found.split(' ').filter(|version| *version == self.later.version).count();
            expect(
                &format!("all nodes run {}", self.later.version),
                right == cluster.machines().len(),
                &found,
            )
        })?;
        Ok(cluster.wait_for_nodes(STEP_TIMEOUT)?)
    }
}

/// Runs the kubeadm of a machine, and returns how long that took.
fn timed(machine: &Machine, arguments: &[&str]) -> Result<f64, Error> {
    let command = [&["kubeadm"], arguments].concat();
    let begin = Instant::now();
    machine.command(&command).timeout(STEP_TIMEOUT).succeed()?;
    Ok(begin.elapsed().as_secs_f64())
}
