//! `cluster doctor`: runs `doctor` on all hosts, and prints one report.

use fleet::file::State;
use host::Code;

use super::hosts::connect_only;
use super::{Command, Failure, file};
use crate::commands::doctor::print;
use crate::commands::format::format;

pub(super) fn run(command: &Command<'_>) -> Result<(), Failure> {
    let format = format(command)?;
    let (_, file) = file(command)?;
    let found = connect_only(command, &file, |host| host.state == State::Present)?.diagnose();
    print(command, &format, &found)?;
    if found.is_broken() { Err(Failure::shown(Code("doctor.broken"))) } else { Ok(()) }
}
