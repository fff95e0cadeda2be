//! Stands in for `kernel.rs` on a Mac, where no command builds components.

use std::fs::File;

use rustix::io::Errno;

pub(super) fn syncfs(_: &File) -> Result<(), Errno> {
    Err(Errno::NOSYS)
}

pub(super) fn open_inside(_: &File, _: &str) -> Result<File, Errno> {
    Err(Errno::NOSYS)
}
