//! `man`: manual pages.

use std::path::Path;

use host::files::FileSpec;
use kubeadm::CalledAs;

use super::{Command, Failure};
use crate::cli::names;
use crate::cli::{Edition, ManualPage, manual};
use crate::render;

const FILE_MODE: u32 = 0o644;
const DIRECTORY_MODE: u32 = 0o755;

/// Writes all pages to a directory. Without a directory, prints the program's main page.
pub fn run(command: &Command<'_>) -> Result<(), Failure> {
    let called_as = match command.invocation.flags.string(names::NAME) {
        "kubeadm" => CalledAs::Kubeadm,
        _ => CalledAs::Kubewright,
    };
    let pages = manual(Edition { called_as, release: command.context.release });
    match command.invocation.positionals.first() {
        None => pages.take(1).for_each(|page| render::print(&page.text)),
        Some(directory) => {
            let written = write(command, Path::new(directory), pages)?;
            render::print(&format!("{written} manual pages are in {directory}\n"));
        }
    }
    Ok(())
}

fn write(
    command: &Command<'_>,
    directory: &Path,
    pages: impl Iterator<Item = ManualPage>,
) -> Result<usize, Failure> {
    let host = command.context.host;
    host.create_directories(directory, DIRECTORY_MODE).map_err(|e| Failure::of(&e))?;
    let mut written = 0;
    for ManualPage { file_name, text } in pages {
        let path = directory.join(file_name);
        host.write_file(&FileSpec::new(&path, FILE_MODE, text.as_bytes())).map_err(|e| Failure::of(&e))?;
        written += 1;
    }
    Ok(written)
}
