//! The floor of a time: what the components alone need, without any installer.

use std::time::Duration;

use dev::machine::Machine;

use super::BenchError;
use super::pairs::Pair;
use super::statistics::Summary;
use crate::error::Error;

const FLOORS: &str = include_str!("floors.sh");
const TIMEOUT: Duration = Duration::from_secs(180);

/// The name under which the floor of a quantity is kept.
pub fn of(quantity: &str) -> String {
    format!("floor of {quantity}")
}

/// The median of the floors that were measured for a quantity.
pub fn median(pairs: &[Pair], quantity: &str) -> Option<f64> {
    let floors: Vec<f64> = pairs.iter().filter_map(|pair| pair.ours.get(&of(quantity)).copied()).collect();
    Summary::of(&floors).map(|summary| summary.median)
}

/// Runs a function of `floors.sh`, and returns its seconds. The machine's shell measures, so entering it is not counted.
pub fn time(machine: &Machine, call: &[&str]) -> Result<f64, Error> {
    let script = format!("{FLOORS}\nTIMEFORMAT=%R; {{ time \"$@\" >&3 2>&3; }} 3>&2 2>&1");
    let command = [&["bash", "-c", &script, "bash"], call].concat();
    let found = machine.command(&command).timeout(TIMEOUT).succeed()?.text();
    Ok(found.trim().parse().map_err(|_| BenchError::Unexpected { what: "time", found })?)
}
