//! The variables that a timer's service passes on to the user's programs. A command in a shell uses the same ones, so that it
//! works exactly if the timer does.

use std::path::Path;

use host::{HostError, Observe};

use super::timer::{Timer, environment_file};
use super::{Variables, proof};
use crate::Context;
use crate::context::http_proxy::{of_process, with_stored, without_superseded};
use crate::observed::service::{Service, is_self};

/// The variables for the programs of an installed timer. In its service, or in that of one of its `relatives`, they are those that
/// systemd has given this process. Elsewhere they are those that the unit and its drop-ins name. The stored proxy of the
/// host applies, unless they name another one.
pub fn passed_on(
    context: Context<'_>,
    timer: &str,
    relatives: &[&str],
) -> Result<Vec<(String, String)>, HostError> {
    let host = context.host;
    let mut units =
        [&timer].into_iter().chain(relatives).flat_map(|name| [(*name).to_owned(), proof::name_of(name)]);
    if units.any(|name| is_self(host, &format!("{name}.service"))) {
        return with_proxy_of_host(host, wanted(of_process(host, Path::new("/proc/self"))?));
    }
    // The units of earlier releases store no proxies, so those of the shell have to do.
    let has_stored = host.info(&environment_file(timer))?.is_some();
    let of_shell = context.environment.proxies.iter().filter(|_| !has_stored).cloned();
    with_proxy_of_host(host, Variables::from_iter(of_shell).updated(&of_unit(host, timer)).into_pairs())
}

impl Timer {
    /// The variables that the user's programs would get after [`Self::begin`].
    pub fn passed_on(&self, context: Context<'_>) -> Result<Vec<(String, String)>, HostError> {
        let installed = Variables::from_iter(of_unit(context.host, self.name));
        let stored = self.variables(context)?.into_pairs();
        with_proxy_of_host(
            context.host,
            installed.updated(&context.environment.proxies).updated(&stored).into_pairs(),
        )
    }
}

fn with_proxy_of_host(
    host: &dyn Observe,
    own: Vec<(String, String)>,
) -> Result<Vec<(String, String)>, HostError> {
    with_stored(host, &without_superseded(host, own)?)
}

fn of_unit(host: &dyn Observe, timer: &str) -> Vec<(String, String)> {
    wanted(Service::observe(host, &format!("{timer}.service")).unwrap_or_default().environment)
}

fn wanted(all: impl IntoIterator<Item = (String, String)>) -> Vec<(String, String)> {
    let is_wanted = |name: &str| {
        ["HOME", "PATH", "SSH_AUTH_SOCK"].contains(&name) || name.to_lowercase().ends_with("_proxy")
    };
    all.into_iter().filter(|(name, _)| is_wanted(name)).collect()
}
