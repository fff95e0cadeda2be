//! `cargo xtask campaign bare-host`: the time from a bare host to a Ready node behind a slow link, beside upstream's way.

use std::fmt::Write as _;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use dev::cluster::{CONFLIST, IpFamilies, render_conflist};
use dev::machine::Machine;

use super::readme::serve;
use crate::arguments::{Arguments, Flag};
use crate::commands::bench::floor;
use crate::commands::bench::pairs::{self, Arm, Pair, Sample};
use crate::commands::bench::statistics::{Ratio, Summary};
use crate::commands::{BUILD, Ground, build};
use crate::documents::results::{MISSED, WRITE, publish};
use crate::error::Error;
use crate::fixture::{init_config, plain_machines, shell};

const PAIRS: Flag = Flag { name: "--pairs", value: Some("N"), help: "measure so many pairs of runs (3)" };
pub const FLAGS: &[Flag] = &[PAIRS, WRITE, BUILD];

const FUNCTIONS: &str = include_str!("bare_host.sh");
const FUNCTION_TIMEOUT: Duration = Duration::from_secs(600);
/// In Mbit/s.
const BANDWIDTH: f64 = 100.0;
const CONNECTION_BANDWIDTH: f64 = 30.0;
const ROUND_TRIP_MILLISECONDS: u32 = 50;

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let ground = Ground::prepare(&arguments)?;
    let program = build::chosen(&arguments)?;
    let sites = ground.lab.dirs().state.join("bare-host-sites");
    super::publish(&ground.set, &sites)?;
    let pairs =
        pairs::measure(arguments.count(PAIRS.name, 3)?, &mut |line| ground.progress.tell(line), |arm| {
            measure(&ground, &program, &sites, arm)
        });
    std::fs::remove_dir_all(&sites).map_err(|source| Error::File { path: sites, source })?;
    let report = render(&pairs?)
        .ok_or_else(|| Error::Scenario { fact: "a pair of runs".into(), found: "none".into() })?;
    publish(&arguments, "bare-host", &report, true)
}

fn measure(
    Ground { lab, set, .. }: &Ground,
    program: &Path,
    sites: &Path,
    arm: Arm,
) -> Result<Sample, Error> {
    let (_claim, machines) = plain_machines(lab, &set.rootfs, &"bare-host".parse()?, &["plain"])?;
    let [machine] = &machines[..] else { return Err(Error::MissingMachine) };
    machine.write_file("/root/kubeadm.yaml", init_config(lab, machine, &set.version)?.as_bytes(), 0o600)?;
    let network = render_conflist(IpFamilies::Ipv4, &machine.identity().pod_ranges());
    machine.write_file(CONFLIST, network.as_bytes(), 0o644)?;
    let (binary, name, prepare) = match arm {
        Arm::Ours => (program, "kubewright", "prepare_by_kubewright"),
        Arm::Reference => {
            machine.send(&set.node_layer.join("etc/containerd"), "/etc")?;
            machine.send(&set.node_layer.join("usr/lib/systemd"), "/usr/lib")?;
            (set.kubeadm_reference.as_path(), "kubeadm", "prepare_by_curl")
        }
    };
    machine.copy_in(binary, &format!("/usr/local/bin/{name}"), 0o755)?;
    serve(machine, sites, &format!("{BANDWIDTH} {CONNECTION_BANDWIDTH} {ROUND_TRIP_MILLISECONDS}"))?;
    shell(machine, "sync")?;

    let begin = Instant::now();
    let memory = call(machine, prepare)?;
    let mut sample = vec![("prepared", begin.elapsed().as_secs_f64())];
    call(machine, &format!("create {name}"))?;
    sample.push(("ready", begin.elapsed().as_secs_f64()));
    if arm == Arm::Ours {
        let megabytes = number(call(machine, "size")?)? / 1e6;
        floor::time(machine, &["keep_files"])?;
        shell(machine, "kubewright reset --force")?;
        floor::time(machine, &["restore_files"])?;
        let floor = 8.0 * megabytes / BANDWIDTH + floor::time(machine, &["control_plane"])?;
        sample.extend([("size", megabytes), ("floor", floor), ("memory", number(memory)? / 1024.0)]);
    }
    Ok(sample.into_iter().map(|(name, value)| (name.into(), value)).collect())
}

fn call(machine: &Machine, line: &str) -> Result<String, Error> {
    Ok(machine
        .command(&["bash", "-c", &format!("{FUNCTIONS}\n{line}")])
        .timeout(FUNCTION_TIMEOUT)
        .succeed()?
        .text())
}

fn number(found: String) -> Result<f64, Error> {
    found.trim().parse().map_err(|_| Error::Scenario { fact: "a number".into(), found })
}

fn render(pairs: &[Pair]) -> Option<String> {
    let median =
        |value: fn(&Pair) -> f64| Some(Summary::of(&Vec::from_iter(pairs.iter().map(value)))?.median);
    let ratio_to = |other: fn(&Pair) -> f64| {
        Some(Ratio::of(&Vec::from_iter(pairs.iter().map(|it| (other(it), it.ours["ready"]))))?.median)
    };
    let mut text = format!(
        "A bare host downloads {:.0} MB and becomes a Ready node. The link has {BANDWIDTH} Mbit/s in all, {CONNECTION_BANDWIDTH} Mbit/s for each \
         connection, and a round trip of {ROUND_TRIP_MILLISECONDS} ms. The values are medians of {} pairs.\n\n| measure | value | target |\n|---|---|---|\n",
        median(|it| it.ours["size"])?,
        pairs.len()
    );
    for (name, value, target) in [
        ("`curl`, then `kubeadm init`, which pulls (s)", median(|it| it.reference["ready"])?, None),
        ("`node prepare`, then `init` (s)", median(|it| it.ours["ready"])?, None),
        ("of that, `node prepare` (s)", median(|it| it.ours["prepared"])?, None),
        (
            "floor: bytes over bandwidth, and the start of the components (s)",
            median(|it| it.ours["floor"])?,
            None,
        ),
        ("ratio to `curl` and kubeadm", ratio_to(|it| it.reference["ready"])?, Some(0.5)),
        ("ratio to the floor", ratio_to(|it| it.ours["floor"])?, Some(1.35)),
        ("peak memory of `node prepare` (MiB)", median(|it| it.ours["memory"])?, Some(64.0)),
    ] {
        let verdict =
            target.map(|target| format!("{target}, {}", if value <= target { "met" } else { MISSED }));
        let _ = writeln!(text, "| {name} | {value:.2} | {} |", verdict.unwrap_or_default());
    }
    Some(text)
}
