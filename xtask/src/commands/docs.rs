//! `cargo xtask docs`: regenerates the pages that need no campaign.

use std::process::ExitCode;

use crate::arguments::{Arguments, Flag};
use crate::documents::{Generated, generate, in_tree, read, write};
use crate::error::Error;

pub const FLAGS: &[Flag] = &[];

pub fn run(_: Arguments) -> Result<ExitCode, Error> {
    for Generated { path, text } in generate()? {
        let file = in_tree(&path);
        if read(&file)? != text {
            write(&file, &text)?;
            println!("{path}");
        }
    }
    Ok(ExitCode::SUCCESS)
}
