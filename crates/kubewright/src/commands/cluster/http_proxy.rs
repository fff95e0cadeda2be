//! The field `httpProxy` on the workstation, which may be in another network than the hosts.

use cluster::api::http_proxy::HttpProxy;
use fleet::file::ClusterFile;
use kubeadm::context::http_proxy::{names_proxy, require_working};
use kubeadm::{Context, Environment, Event};

use crate::commands::{Command, Failure};

/// The way of this machine's downloads.
pub(super) struct DownloadRoute {
    environment: Environment,
    /// The trouble that the proxy of the file has, and what follows from it.
    explanation: Option<String>,
}

impl DownloadRoute {
    /// Chooses the proxy of the file, unless this machine has its own, or cannot use that of the file.
    pub fn choose(context: Context<'_>, proxy: Option<&HttpProxy>) -> Self {
        let mut route = Self { environment: context.environment.clone(), explanation: None };
        let has_own =
            route.environment.proxies.iter().any(|(name, _)| name.eq_ignore_ascii_case("HTTPS_PROXY"));
        if let Some(proxy) = proxy.filter(|_| !has_own) {
            route.explanation = match require_working(context.host, proxy) {
                Ok(doubt) => {
                    route.environment.proxies = proxy.variables();
                    doubt.map(|doubt| {
                        format!("{doubt}. To download without the proxy of the file, set HTTPS_PROXY=''")
                    })
                }
                // The download may be in the cache, or need no proxy.
                Err(error) => Some(format!(
                    "{error}. So this machine has tried without it; check httpProxy in the file"
                )),
            };
        }
        route
    }

    /// The context for the downloads.
    pub fn context<'a>(&'a self, context: Context<'a>) -> Context<'a> {
        Context { environment: &self.environment, ..context }
    }

    /// Names any trouble of the proxy, after a download has failed.
    pub fn explain_failure(&self, context: Context<'_>) {
        if let Some(explanation) = &self.explanation {
            context.tell(Event::warning(explanation.clone()));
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
