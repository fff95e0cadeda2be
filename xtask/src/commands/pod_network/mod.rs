//! `cargo xtask campaign pod-network`: `init --network` installs the real Flannel, compiled here, on clusters of two nodes.

mod plain;
mod windows;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::kubeadm_config::PATH;
use dev::cluster::scenario::check_network;
use dev::cluster::{ClusterError, ClusterSpec, ControlPlaneJoins, IpFamilies, Kubeadm};
use dev::components::ensure_flannel;
use dev::machine::{Machine, Stage};

use super::test::expect;
use super::{BUILD, Ground, VERSION, build};
use crate::arguments::{Arguments, Flag, SAMPLE};
use crate::error::Error;
use crate::fixture::prepared_machines;

pub const FLAGS: &[Flag] = &[SAMPLE, VERSION, BUILD];

const CLUSTER: &str = "pod-network";
const STEP_TIMEOUT: Duration = Duration::from_secs(400);

/// Each case is a network, the IP families and the Pod ranges. The switch between the machines has no route to these ranges,
/// so only the network plugin can deliver packets there.
const CASES: [(&str, IpFamilies, Option<&str>); 3] = [
    ("flannel", IpFamilies::Ipv4, None),
    ("flannel", IpFamilies::DualStack, Some("10.42.0.0/16,fd42::/48")),
    ("flannel-host-gw", IpFamilies::Ipv4, Some("10.42.0.0/16")),
];

/// Removes the CNI configuration that the lab's machines have by default.
const REMOVE_CONFIGURATION: &str = "rm /etc/cni/net.d/*";

/// A DaemonSet that looks like a network plugin.
const SECOND: &str = "apiVersion: apps/v1
kind: DaemonSet
metadata: {name: second, namespace: kube-system}
spec:
  selector: {matchLabels: {app: second}}
  template:
    metadata: {labels: {app: second}}
    spec:
      hostNetwork: true
      volumes: [{name: cni, hostPath: {path: /etc/cni/net.d}}]
      containers: [{name: second, image: 'registry.invalid/second:v1'}]
";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let Ground { progress, lab, set } = Ground::prepare(&arguments)?;
    let further_images = ensure_flannel(&lab.dirs().cache, &set.version, &mut &progress)?;
    let program = build::chosen(&arguments)?;
    plain::run(&lab, &set, &further_images, &program, &progress)?;
    for (network, families, ranges) in arguments.cases(CASES)? {
        let spec = ClusterSpec {
            families,
            further_images: further_images.clone(),
            ..ClusterSpec::new(CLUSTER.parse()?, Kubeadm::Program(program.clone()))
        };
        let cluster = prepared_machines(&lab, &set, &spec)?;
        for machine in cluster.machines() {
            machine.command(&["sh", "-c", REMOVE_CONFIGURATION]).succeed()?;
        }
        let first = cluster.first()?;
        first.write_file(PATH, with_ranges(&cluster.init_config()?, ranges).as_bytes(), 0o600)?;
        let begin = Instant::now();
        run_program(first, &["init", "--config", PATH, "--network", network])?;
        progress
            .tell(&format!("{families:?}: init --network {network}: {:.1} s", begin.elapsed().as_secs_f64()));
        cluster.claim().reached(first, Stage::Member).map_err(ClusterError::from)?;
        run_program(first, &["network", "status"])?;
        cluster.bootstrap(ControlPlaneJoins::OneByOne, &mut &progress)?;
        run_program(first, &["network", "status", "--wait", "5m"])?;
        check_network(&cluster, &mut &progress)?;

        let again = run_program(first, &["network", "apply", network])?;
        expect("the same network again changes nothing", again.contains("nothing was changed"), &again)?;
        first.write_file("/root/second.yaml", SECOND.as_bytes(), 0o600)?;
        let second = first.command(&["kubewright", "network", "apply", "/root/second.yaml"]).run()?;
        let said = second.error_text();
        expect("a second network is refused", said.starts_with("error[network.second]"), &said)?;
        match (network, families) {
            ("flannel", IpFamilies::Ipv4) => windows::switch(&cluster, &progress)?,
            _ => windows::refuse(&cluster)?,
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Replaces the Pod ranges, or removes them so that the program has to choose.
pub(super) fn with_ranges(config: &str, ranges: Option<&str>) -> String {
    let lines =
        config.lines().filter_map(|line| match (line.trim_start().starts_with("podSubnet:"), ranges) {
            (false, _) => Some(line.to_owned()),
            (true, Some(ranges)) => Some(format!("  podSubnet: \"{ranges}\"")),
            (true, None) => None,
        });
    lines.map(|line| line + "\n").collect()
}

fn run_program(machine: &Machine, arguments: &[&str]) -> Result<String, Error> {
    let command = [&["kubewright"], arguments].concat();
    Ok(machine.command(&command).timeout(STEP_TIMEOUT).succeed()?.text())
}
