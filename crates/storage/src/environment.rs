//! The environment in which `sftp` and a user's program run.

use std::path::Path;
use std::time::Duration;

use host::action::Action;
use host::commands::DEFAULT_SEARCH_PATH;
use host::{Host, HostError, Observe, Secret};

use crate::Access;

/// Ubuntu adds this directory to the `PATH` of every service.
const SNAP_PROGRAMS: &str = "/snap/bin";
const USUAL_HOME_OF_ROOT: &str = "/root";

pub(crate) struct Environment {
    variables: Vec<(String, Secret<String>)>,
    pub is_unattended: bool,
}

impl Environment {
    pub fn of(host: &dyn Observe, access: Access<'_>) -> Result<Self, HostError> {
        let mut variables = access.variables.to_vec();
        if access.is_unattended {
            let search_path = format!("{DEFAULT_SEARCH_PATH}:{SNAP_PROGRAMS}");
            let defaults = [("HOME".to_owned(), home_of_root(host)?), ("PATH".to_owned(), search_path)];
            let is_missing = |name: &String| access.variables.iter().all(|(given, _)| given != name);
            variables.extend(defaults.into_iter().filter(|(name, _)| is_missing(name)));
        }
        let variables = variables.into_iter().map(|(name, value)| (name, Secret::new(value))).collect();
        Ok(Self { variables, is_unattended: access.is_unattended })
    }

    /// Runs a program, and returns what it has printed.
    pub fn run(
        &self,
        host: &dyn Host,
        program: &str,
        arguments: &[String],
        input: &[u8],
        limit: Duration,
    ) -> Result<String, HostError> {
        let (variables, is_unattended) = (&self.variables, self.is_unattended);
        let program = if is_unattended { &self.find(host, program)? } else { program };
        let transfer = Action::Transfer { program, arguments, input, limit, variables, is_unattended };
        host.act_and_read(transfer).map_err(|error| match error {
            HostError::Failed { command, status, stderr } => {
                HostError::Failed { command, status, stderr: self.without_passwords(stderr) }
            }
            other => other,
        })
    }

    /// Finds a program where a timer would, whatever the caller's `PATH` is.
    fn find(&self, host: &dyn Observe, program: &str) -> Result<String, HostError> {
        if program.contains('/') {
            return Ok(program.into());
        }
        let searched = self.variables.iter().find(|(name, _)| name == "PATH");
        let searched = searched.map_or(DEFAULT_SEARCH_PATH, |(_, value)| value.expose());
        let mut candidates = searched.split(':').map(|directory| format!("{directory}/{program}"));
        let found = candidates.find(|path| host.find_program(path).is_some());
        found.ok_or_else(|| HostError::NoProgram { program: program.into(), searched: searched.into() })
    }

    /// A program that cannot reach its proxy may print the proxy's whole address.
    fn without_passwords(&self, text: String) -> String {
        let passwords = self.variables.iter().filter_map(|(_, value)| {
            let address = value.expose().split_once("://").map_or(value.expose().as_str(), |(_, rest)| rest);
            Some(address.rsplit_once('@')?.0.split_once(':')?.1)
        });
        passwords.fold(text, |text, password| text.replace(&format!(":{password}@"), ":xxxxx@"))
    }
}

/// A path that names the same file in every working directory.
pub(crate) fn absolute(path: &Path) -> Result<String, HostError> {
    let absolute = std::path::absolute(path).map_err(|e| HostError::file("find", path, e))?;
    Ok(absolute.to_string_lossy().into_owned())
}

fn home_of_root(host: &dyn Observe) -> Result<String, HostError> {
    let users = host.read(Path::new("/etc/passwd"))?.unwrap_or_default();
    let users = String::from_utf8_lossy(&users);
    let home = users.lines().find_map(|line| line.strip_prefix("root:")?.split(':').nth(4));
    Ok(home.filter(|home| home.starts_with('/')).unwrap_or(USUAL_HOME_OF_ROOT).into())
}
