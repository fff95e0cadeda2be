//! The only reader of the process environment.

use std::ffi::OsString;
use std::path::PathBuf;

use cluster::artifacts::environment::is_proxy_variable;
use kubeadm::{Clock, Environment};

use crate::cli::kube_up;
use crate::commands::system::IS_WINDOWS;

/// The environment variables that the program uses.
#[derive(Clone, Debug)]
pub struct Surroundings {
    /// The variables that operations read.
    pub environment: Environment,
    /// `PATH`.
    pub search_path: Option<String>,
    /// `KUBEWRIGHT_KUBEADM_VERSION`: the kubeadm release to act as, unless the command line names one.
    pub kubeadm_version: Option<String>,
    /// The variables of `kube-up.sh` that are set.
    pub kube_up: Vec<(String, String)>,
}

impl Surroundings {
    pub fn read() -> Self {
        let variable = |name: &str| {
            #[allow(clippy::disallowed_methods, reason = "this is the only reader")]
            std::env::var(name).ok().filter(|value| !value.is_empty())
        };
        let path = |name: &str| variable(name).map(PathBuf::from);
        #[allow(clippy::disallowed_methods, reason = "this is the only reader")]
        let all = std::env::vars_os()
            .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
        let kube_up =
            kube_up::VARIABLES.iter().filter_map(|(name, _)| Some(((*name).to_owned(), variable(name)?)));
        Self {
            kube_up: kube_up.collect(),
            environment: Environment {
                // An empty variable stays, because it removes a proxy that a timer has stored.
                proxies: all.filter(|(name, _)| is_proxy_variable(name)).collect(),
                init_dry_run_directory: path("KUBEADM_INIT_DRYRUN_DIR"),
                join_dry_run_directory: path("KUBEADM_JOIN_DRYRUN_DIR"),
                kubeconfig: variable("KUBECONFIG"),
                home: path("HOME").or_else(|| path("USERPROFILE").filter(|_| IS_WINDOWS)),
                sudo_user: variable("SUDO_USER").filter(|user| user != "root"),
            },
            search_path: variable("PATH"),
            kubeadm_version: variable("KUBEWRIGHT_KUBEADM_VERSION"),
        }
    }
}

/// Reads a variable that another tool's file refers to.
pub fn variable(name: &str) -> Option<String> {
    #[allow(clippy::disallowed_methods, reason = "this is the only reader")]
    std::env::var(name).ok()
}

/// The system-wide cache, for users without a home directory.
pub const SYSTEM_CACHE: &str = "/var/cache/kubewright";

/// The default cache directory: `$KUBEWRIGHT_CACHE`, or `kubewright` in the user's cache directory.
pub fn default_cache_dir() -> PathBuf {
    #[allow(clippy::disallowed_methods, reason = "this is the only reader")]
    cache_dir(|name| std::env::var_os(name))
}

fn cache_dir(variable: impl Fn(&str) -> Option<OsString>) -> PathBuf {
    let path = |name| variable(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    path("KUBEWRIGHT_CACHE")
        .or_else(|| Some(path("XDG_CACHE_HOME")?.join("kubewright")))
        .or_else(|| Some(path("HOME")?.join(".cache/kubewright")))
        .unwrap_or_else(|| PathBuf::from(SYSTEM_CACHE))
}

/// Sets up failpoints for campaigns. `KUBEWRIGHT_TRACE` is the file in which mutations are traced, and `KUBEWRIGHT_KILL` the
/// point at which the process dies. `KUBEWRIGHT_PAUSE` is the point at which it waits until `<trace>.paused` is removed.
#[cfg(feature = "failpoints")]
pub fn arm_failpoints() -> Result<(), String> {
    use host::mutation::failpoints;
    #[allow(clippy::disallowed_methods, reason = "this is the only reader")]
    let variable = |name: &str| std::env::var(name).ok();
    let Some(trace) = variable("KUBEWRIGHT_TRACE") else { return Ok(()) };
    let kill = variable("KUBEWRIGHT_KILL").map(|point| point.parse()).transpose()?;
    let sign = format!("{trace}.paused").into();
    let pause = variable("KUBEWRIGHT_PAUSE").map(|words| failpoints::Pause { words, sign });
    failpoints::arm(std::path::Path::new(&trace), kill, pause).map_err(|e| e.to_string())
}

/// The clock of this machine.
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> jiff::Timestamp {
        jiff::Timestamp::now()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cache_is_where_the_most_specific_variable_says() {
        let check = |variables: &[(&str, &str)], expected: &str| {
            let find = |name: &str| variables.iter().find(|(known, _)| *known == name);
            assert_eq!(cache_dir(|name| find(name).map(|(_, value)| value.into())), PathBuf::from(expected));
        };
        check(&[("KUBEWRIGHT_CACHE", "/a"), ("XDG_CACHE_HOME", "/b"), ("HOME", "/c")], "/a");
        check(&[("XDG_CACHE_HOME", "/b"), ("HOME", "/c")], "/b/kubewright");
        check(&[("KUBEWRIGHT_CACHE", ""), ("HOME", "/c")], "/c/.cache/kubewright");
        check(&[], "/var/cache/kubewright");
    }
}
