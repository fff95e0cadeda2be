//! One control-plane node, a machine for the simulator, and a machine that joins for real.

use std::io::Read;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::{Cluster, ClusterSpec, KUBEWRIGHT, Kubeadm};
use dev::components::ComponentSet;
use dev::machine::{Lab, Machine};
use lab::cluster::TestCluster as _;

use crate::commands::BenchError;
use crate::commands::bench::statistics::Summary;
use crate::commands::test::expect;
use crate::error::Error;
use crate::fixture::{Temporary, eventually, prepared_machines};
use crate::memory;
use crate::story::Story;

pub const STEP_TIMEOUT: Duration = Duration::from_secs(900);
/// Leases are renewed less often than by kubelets, because control plane and simulator share two processors.
pub const HEARTBEAT: &str = "--heartbeat=35s";
/// Contains the Pod range of the test machines, and has room for 4096 nodes.
const POD_RANGE: &str = "10.240.0.0/12";
/// Gives the controller manager the limits that `capacity` proposes, and waits until it runs with them.
const TUNE: &str = r#"sed --in-place '/^    - kube-controller-manager$/a\    - --kube-api-qps=100\n    - --kube-api-burst=100' \
        /etc/kubernetes/manifests/kube-controller-manager.yaml
    timeout 120 sh -c 'until pgrep --full "kube-api-qp[s]=100"; do sleep 1; done'"#;

pub struct Stand<'a> {
    pub cluster: Temporary<Cluster<'a>>,
    pub simulator: Machine,
    pub story: Story<'a>,
    /// A row has failed. The campaign continues, and fails at its end.
    pub has_failed: bool,
}

/// One run of Kubewright.
pub struct Measured {
    pub seconds: f64,
    pub mebibytes: f64,
    pub status: i32,
    pub output: String,
}

impl<'a> Stand<'a> {
    pub fn up(lab: &'a Lab, set: &ComponentSet, program: &Path, story: Story<'a>) -> Result<Self, Error> {
        let spec = ClusterSpec {
            workers: 2,
            ..ClusterSpec::new("storm".parse()?, Kubeadm::Program(program.into()))
        };
        let cluster = prepared_machines(lab, set, &spec)?;
        cluster.machines().iter().try_for_each(|machine| machine.copy_in(program, KUBEWRIGHT, 0o755))?;
        let first = cluster.first()?;
        let config = cluster.init_config()?.replace(&spec.families.pod_subnet(), POD_RANGE);
        first.write_file(PATH, config.as_bytes(), 0o600)?;
        first.command(&[KUBEWRIGHT, "init", "--config", PATH]).timeout(STEP_TIMEOUT).succeed()?;
        let simulator = cluster.machine("w1")?;
        simulator.write_file("/root/.kube/config", &first.read_file("/etc/kubernetes/admin.conf")?, 0o600)?;
        cluster.wait_for_pods(&["--namespace", "kube-system"], STEP_TIMEOUT)?;
        Ok(Self { cluster, simulator, story, has_failed: false })
    }

    pub fn tune(&self) -> Result<(), Error> {
        self.cluster.first()?.command(&["sh", "-c", TUNE]).timeout(STEP_TIMEOUT).succeed()?;
        // One join shows that the new controller manager holds the Lease.
        self.simulator
            .command(&[KUBEWRIGHT, "dev", "nodes", "1", "--yes"])
            .timeout(STEP_TIMEOUT)
            .succeed()?;
        Ok(())
    }

    /// Adds a row. If its result is wrong, however long that took, the campaign fails and publishes no figures.
    pub fn tell(&mut self, what: &str, seen: &str, has_worked: bool) {
        self.story.tell(what, &format!("{seen}{}", if has_worked { "" } else { ": **failed**" }));
        self.has_failed |= !has_worked;
    }

    /// Waits until kube-proxy has so many Pods, all of them Ready.
    pub fn wait_for_proxies(&self, counts: RangeInclusive<u32>) -> Result<(), Error> {
        const COUNTS: &str = "--output=jsonpath={.status.desiredNumberScheduled} {.status.numberReady}";
        eventually(STEP_TIMEOUT, || {
            let found =
                self.cluster.kubectl(&["-n", "kube-system", "get", "daemonset/kube-proxy", COUNTS])?.text();
            let is_complete = counts.clone().any(|count| found == format!("{count} {count}"));
            expect(&format!("kube-proxy runs on {counts:?} nodes"), is_complete, &found)
        })
    }

    /// How many requests the API server has had from anonymous clients and bootstrap tokens.
    pub fn requests_of_joins(&self) -> Result<u64, Error> {
        const METRIC: &str =
            r#"apiserver_flowcontrol_dispatched_requests_total{flow_schema="global-default""#;
        let metrics = self.cluster.kubectl(&["get", "--raw", "/metrics"])?.text();
        let line = metrics.lines().find(|line| line.starts_with(METRIC));
        // kubectl's own requests are in this class too, and equally many each time.
        Ok(line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or_default())
    }
}

/// Runs Kubewright in a machine, and measures its time and peak memory.
pub fn measure(machine: &Machine, arguments: &[&str]) -> Result<Measured, Error> {
    let failed = |source| BenchError::Io { what: format!("run {}", arguments.join(" ")), source };
    let command = [&["sh", "-c", r#""$@" 2>&1"#, "sh", KUBEWRIGHT], arguments].concat();
    let (begin, over) = (Instant::now(), AtomicBool::new(false));
    let mut running = machine.command(&command).spawn()?;
    let (helper, mut output) = (running.child().id(), String::new());
    let (status, seconds, peak) = thread::scope(|scope| {
        let peak = scope.spawn(|| memory::peak_below(helper, "kubewright", Duration::from_millis(10), &over));
        let read =
            running.child().stdout.take().map_or(Ok(0), |mut stream| stream.read_to_string(&mut output));
        let status = read.and_then(|_| running.wait());
        let seconds = begin.elapsed().as_secs_f64();
        over.store(true, Ordering::SeqCst);
        (status, seconds, peak.join().unwrap_or_default())
    });
    Ok(Measured { seconds, mebibytes: peak as f64 / 1024.0, status: status.map_err(failed)?, output })
}

/// Without values, the median is not a number, which meets no target.
pub fn median(values: Vec<f64>) -> f64 {
    Summary::of(&values).map_or(f64::NAN, |summary| summary.median)
}
