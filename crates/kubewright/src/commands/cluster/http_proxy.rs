//! The field `httpProxy` on the workstation, which may be in another network than the hosts.

use cluster::api::http_proxy::HttpProxy;
use fleet::file::ClusterFile;
use kubeadm::context::http_proxy::{ProxyTrouble, names_proxy};
use kubeadm::{Context, Environment, Event};

use crate::commands::{Command, Failure};

/// Runs a download through the proxy of the file, unless this machine has its own, or cannot reach that of the file.
pub(super) fn download_through<T>(
    command: &Command<'_>,
    proxy: Option<&HttpProxy>,
    download: impl FnOnce(&Command<'_>) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let context = command.context;
    let has_own =
        context.environment.proxies.iter().any(|(name, _)| name.eq_ignore_ascii_case("HTTPS_PROXY"));
    let Some(proxy) = proxy.filter(|_| !has_own) else { return download(command) };
    match ProxyTrouble::observe(context.host, proxy) {
        None => {
            let environment = &Environment { proxies: proxy.variables(), ..context.environment.clone() };
            download(&Command { context: Context { environment, ..context }, ..*command })
        }
        // The download may be in the cache, or need no proxy.
        Some(trouble) => download(command).inspect_err(|_| {
            let message = format!(
                "{}. So this machine has tried without it; check httpProxy in the file",
                trouble.message(proxy)
            );
            context.tell(Event::warning(message));
        }),
    }
}

/// Warns if this machine has a proxy, and the hosts of a new cluster get none.
pub(super) fn warn_of_variable(command: &Command<'_>, file: &ClusterFile) {
    if file.http_proxy.is_none() && !file.names_cluster() && names_proxy(&command.context.environment.proxies)
    {
        let message = "HTTPS_PROXY applies only to this machine. If the hosts need a proxy too, set httpProxy in the file";
        command.context.tell(Event::warning(message));
    }
}
