//! Compares two directory trees that were collected elsewhere, for example from two machines, in the same way as the files
//! of a sandbox.

use std::path::Path;
use std::process::ExitCode;

use super::compare::{Documents, compare, render};
use super::differences::Differences;
use super::documents::{Periods, file_documents};
use super::mask::{Mask, Reference};
use super::meaning::Reader;
use super::{DATA, VERSION};
use crate::arguments::Arguments;
use crate::error::Error;
use crate::sandbox::{SandboxError, read_tree};

pub const FLAGS: &[&str] = &["--test", "--release", "--left", "--right"];

/// Compares the trees, and prints the lines that only one of them has: `-` for the left one, `+` for the right one.
pub fn compare_trees(arguments: &Arguments) -> Result<ExitCode, Error> {
    let path = |flag| arguments.path(flag).ok_or(Error::NoValue { flag });
    let data = Path::new(DATA);
    let mask = Mask::load(&data.join("mask.toml"), Reference::Newest)?;
    let release = arguments.text("--release").unwrap_or(VERSION);
    let differences = Differences::load(&data.join("differences.toml"), release)?;
    let odd = compare(&mask, &read(&path("--left")?)?, &read(&path("--right")?)?);
    let lines = render(&differences.unexplained(arguments.text("--test").unwrap_or_default(), odd));
    lines.iter().for_each(|line| println!("{line}"));
    Ok(if lines.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn read(directory: &Path) -> Result<Documents, SandboxError> {
    let entries = read_tree(directory, &[])?;
    let reader = Reader::new(&entries, std::iter::empty());
    Ok(file_documents(&entries, &reader, Periods::Alone))
}
