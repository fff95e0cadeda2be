//! The cluster that is upgraded repeatedly, and the check of which version it runs.

use std::path::Path;
use std::time::{Duration, Instant};

use dev::cluster::{Cluster, ClusterSpec, ControlPlaneJoins, Kubeadm};
use dev::components::ComponentSet;
use dev::machine::{Lab, Machine, Output};
use lab::cluster::TestCluster as _;
use lab::machine::TestMachine as _;

use super::watch::Watch;
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::{Temporary, eventually, prepared_machines};

const CLUSTER: &str = "upgrade-faults";
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const PROGRAM: &str = "/usr/local/bin/kubewright";
/// These machines have cgroup v1, which kubeadm rejects.
const IGNORED: &str = "--ignore-preflight-errors=SystemVerification";
const TRACE: &str = "/root/trace";
const GUARD: &str = "/etc/systemd/system/kubewright-upgrade.service";
const MANIFESTS: &str = "etc/kubernetes/manifests";
/// Prints the image and readiness of the API server, controller manager and scheduler Pods.
const VERSIONS: [&str; 8] = [
    "get",
    "pods",
    "--namespace",
    "kube-system",
    "--selector",
    "tier=control-plane,component!=etcd",
    "--output",
    "jsonpath={range .items[*]}{.spec.containers[0].image}={.status.containerStatuses[0].ready} {end}",
];

/// A cluster that starts on the earlier version.
pub struct Stage<'a> {
    cluster: Temporary<Cluster<'a>>,
    machine: Machine,
    later: &'a str,
    earlier: &'a str,
    revision: u64,
}

/// The version that runs after an upgrade attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Earlier,
    Later,
}

impl<'a> Stage<'a> {
    /// Creates a single-node cluster.
    pub fn new(
        lab: &'a Lab,
        earlier: &'a ComponentSet,
        later: &'a ComponentSet,
        program: &Path,
    ) -> Result<Self, Error> {
        let spec = ClusterSpec {
            workers: 0,
            further_images: later.images.clone(),
            ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.to_owned()))
        };
        let cluster = prepared_machines(lab, earlier, &spec)?;
        cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut |_: &str| {})?;
        cluster.wait_for_nodes(STEP_TIMEOUT)?;
        cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?;
        let machine = cluster.first()?.clone();
        machine.copy_in(program, PROGRAM, 0o755)?;
        cluster.kubectl(&["create", "configmap", "canary"])?;
        let (earlier, later) = (earlier.version.as_str(), later.version.as_str());
        let mut stage = Self { cluster, machine, later, earlier, revision: 0 };
        stage.write()?;
        Ok(stage)
    }

    /// Runs a shell command on the node.
    pub fn shell(&self, line: &str) -> Result<Output, Error> {
        Ok(self.machine.command(&["sh", "-c", line]).timeout(STEP_TIMEOUT).succeed()?)
    }

    /// Runs an upgrade, and kills it at the point `kill` if one is given.
    pub fn upgrade(&self, kill: Option<&str>, flags: &[&str]) -> Result<Output, Error> {
        let usual = [PROGRAM, "upgrade", "apply", self.later, "--yes", IGNORED];
        let command = [&usual[..], flags].concat();
        let command = self.machine.command(&command).timeout(STEP_TIMEOUT).env("KUBEWRIGHT_TRACE", TRACE);
        let command = match kill {
            Some(point) => command.env("KUBEWRIGHT_KILL", point),
            None => command,
        };
        Ok(command.run()?)
    }

    /// The trace of the last upgrade, up to where it stopped.
    pub fn trace(&self) -> Result<String, Error> {
        Ok(String::from_utf8_lossy(&self.machine.read_file(TRACE)?).into_owned())
    }

    pub fn watch(&self) -> Result<Watch, Error> {
        Watch::begin(&self.machine.root()?.join(MANIFESTS))
    }

    /// Waits until the upgrade's guard service is gone and the expected version runs. Returns how long that took.
    pub fn settle(&mut self, end: End) -> Result<Duration, Error> {
        let begin = Instant::now();
        let wanted = match end {
            End::Earlier => self.earlier,
            End::Later => self.later,
        };
        let ready = format!(":{wanted}=true");
        eventually(STEP_TIMEOUT, || {
            let guarded = self.machine.command(&["test", "-e", GUARD]).run()?.success();
            let found = self.cluster.kubectl(&VERSIONS).map(|output| output.text()).unwrap_or_default();
            let runs = found.split_whitespace().filter(|pod| pod.ends_with(&ready)).count() == 3
                && found.split_whitespace().count() == 3;
            expect(
                &format!("the control plane runs {wanted}"),
                runs && !guarded,
                &format!("{found}; guarded: {guarded}"),
            )
        })?;
        let took = begin.elapsed();
        self.write()?;
        Ok(took)
    }

    /// Writes to the cluster, and checks that etcd's revision has advanced.
    fn write(&mut self) -> Result<(), Error> {
        let data = format!("{{\"data\":{{\"after\":\"{}\"}}}}", self.revision);
        let patch = [
            "patch",
            "configmap",
            "canary",
            "--patch",
            &data,
            "--output",
            "jsonpath={.metadata.resourceVersion}",
        ];
        let text = self.cluster.kubectl(&patch)?.text();
        let revision: u64 = text.trim().parse().unwrap_or_default();
        expect("etcd's revision does not go back", revision > self.revision, &text)?;
        self.revision = revision;
        Ok(())
    }
}
