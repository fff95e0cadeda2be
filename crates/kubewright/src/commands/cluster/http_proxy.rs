//! The field `httpProxy` on the workstation, which may be in another network than the hosts.

use cluster::api::http_proxy::HttpProxy;
use fleet::file::ClusterFile;
use kubeadm::context::http_proxy::{names_proxy, require_working};
use kubeadm::{Context, Environment, Event};

use crate::commands::{Command, Failure};

/// The way of this machine's downloads.
pub(super) struct DownloadRoute {
    environment: Environment,
    /// Why the proxy of the file is not used.
    obstacle: Option<String>,
}

impl DownloadRoute {
    /// Chooses the proxy of the file, unless this machine has its own, or cannot use that of the file.
    pub fn choose(context: Context<'_>, proxy: Option<&HttpProxy>) -> Self {
        let mut route = Self { environment: context.environment.clone(), obstacle: None };
        let has_own =
            route.environment.proxies.iter().any(|(name, _)| name.eq_ignore_ascii_case("HTTPS_PROXY"));
        if let Some(proxy) = proxy.filter(|_| !has_own) {
            match require_working(context.host, proxy) {
                Ok(_) => route.environment.proxies = proxy.variables(),
                // The download may be in the cache, or need no proxy.
                Err(error) => route.obstacle = Some(error.to_string()),
            }
        }
        route
    }

    /// The context for the downloads.
    pub fn context<'a>(&'a self, context: Context<'a>) -> Context<'a> {
        Context { environment: &self.environment, ..context }
    }

    /// Says why the proxy was not used, after a download has failed.
    pub fn explain_failure(&self, context: Context<'_>) {
        if let Some(obstacle) = &self.obstacle {
            context.tell(Event::warning(format!(
                "{obstacle}. So this machine has tried without it; check httpProxy in the file"
            )));
        }
    }
}

/// Runs a download on the [`DownloadRoute`] for this proxy.
pub(super) fn download_through<T>(
    command: &Command<'_>,
    proxy: Option<&HttpProxy>,
    download: impl FnOnce(&Command<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let route = DownloadRoute::choose(command.context, proxy);
    download(&Command { context: route.context(command.context), ..*command })
        .inspect_err(|_| route.explain_failure(command.context))
}

/// Warns if this machine has a proxy, and the hosts of a new cluster get none.
pub(super) fn warn_of_variable(command: &Command<'_>, file: &ClusterFile) {
    if file.http_proxy.is_none() && !file.names_cluster() && names_proxy(&command.context.environment.proxies)
    {
        let message = "HTTPS_PROXY applies only to this machine. If the hosts need a proxy too, set httpProxy in the file";
        command.context.tell(Event::warning(message));
    }
}
