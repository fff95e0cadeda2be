//! Prints `docs/reference/cluster-file.md`.

#![allow(clippy::disallowed_macros, clippy::print_stdout, reason = "the page is its output")]

fn main() {
    print!("{}", fleet::file::reference());
}
