//! `cargo xtask campaign machine-cleanup`: proves that a killed `up` leaves nothing behind that `down` does not remove.

use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use lab::machine::campaign::{Campaign, run as run_campaign};

use super::{DEFAULT_VERSION, VERSION, open_lab};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;
use crate::progress::Progress;

pub const FLAGS: &[Flag] = &[
    VERSION,
    Flag { name: "--kills", value: Some("N"), help: "how often (default: 20)" },
    Flag { name: "--nodes", value: None, help: "kill on the whole way to nodes that are Ready" },
    Flag { name: "--seed", value: Some("N"), help: "the seed of an earlier campaign, to repeat it" },
];

const CLUSTER: &str = "campaign";

pub fn run(arguments: Arguments) -> Result<ExitCode, Error> {
    let progress = Progress::begin();
    let mut tell = |line: &str| progress.tell(line);
    let lab = open_lab()?;
    let version = arguments.text(VERSION.name).unwrap_or(DEFAULT_VERSION);
    // Build the components first, because the build is not what the campaign should kill.
    dev::components::ensure(&lab.dirs().cache, version, &mut &progress)?;
    let end = if arguments.has("--nodes") { "" } else { " --bare" };
    let words = |line: String| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let campaign = Campaign {
        lab: &lab,
        cluster: CLUSTER.parse()?,
        up: &words(format!("up {CLUSTER} --kubeadm upstream --kubernetes-version {version}{end}")),
        down: &words(format!("down {CLUSTER}")),
        kills: arguments.count("--kills", 20)?,
        seed: arguments.number("--seed", now.as_secs())?,
    };
    run_campaign(&campaign, &mut tell)?;
    println!("nothing was left in any case");
    Ok(ExitCode::SUCCESS)
}
