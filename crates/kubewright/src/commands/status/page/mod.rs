//! `--html`: a cluster on one page. It is made only of the JSON of `status`, from one host or from all.

mod overview;
mod template;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::{Code, FileKind, HostError};
use serde_json::Value;

use crate::cli::names;
use crate::commands::{Command, Failure};
use crate::render;

const CODE: Code = Code("status.page");

/// What a host has said.
pub struct HostStatus {
    pub name: String,
    /// How it differs from the cluster file.
    pub complaint: Option<String>,
    /// Its `status -o json`, or why there is none.
    pub status: Result<Value, String>,
}

/// Where the page goes.
pub struct PageFile(PathBuf);

impl PageFile {
    /// Checks the value of `--html`, if there is one.
    pub fn wanted(command: &Command<'_>) -> Result<Option<Self>, Failure> {
        let (flags, host) = (&command.invocation.flags, command.context.host);
        if !flags.changed(names::HTML) {
            return Ok(None);
        }
        let given = flags.string(names::HTML);
        let refused = |reason: &str| {
            let help = "name a file of its own, such as: --html cluster.html";
            Err(Failure::invalid(
                CODE,
                format!("the page cannot be written to {given:?}: {reason}"),
                Some(help.into()),
            ))
        };
        if matches!(given, "" | "-") {
            return refused("that is no file name");
        }
        let path =
            std::path::absolute(given).map_err(|e| Failure::of(&HostError::file("write", given, e)))?;
        let real = |path: &Path| host.canonical(path).ok().flatten();
        match host.info(&path).map_err(|e| Failure::of(&e))? {
            Some(info) if info.kind != FileKind::File => refused("it is a directory, a link or a device"),
            Some(_) if command.invocation.positionals.iter().any(|it| real(it.as_ref()) == real(&path)) => {
                refused("it is the cluster file")
            }
            _ => Ok(Some(Self(path))),
        }
    }

    /// Replaces the file in one step, so that a web server never reads half of it.
    pub fn write(&self, command: &Command<'_>, hosts: &[HostStatus]) -> Result<(), Failure> {
        let now = command.context.clock.now();
        let page = template::render(&overview::of(hosts), now).map_err(|e| {
            Failure::plain(
                CODE,
                format!("the page cannot be made: {e}"),
                Some("-o json has the same values".into()),
            )
        })?;
        command
            .context
            .host
            .write_file(&FileSpec::new(&self.0, 0o644, page.as_bytes()))
            .map_err(|e| Failure::of(&e))?;
        render::print_error(&format!("The page is in {}.\n", self.0.display()));
        Ok(())
    }
}
