//! Updates the server address in the kubeconfigs of this node when the control-plane endpoint changes.

use std::path::Path;
use std::time::Duration;

use cluster::api::endpoint::parse_host_port;
use cluster::artifacts::kubeconfig_files::KUBECONFIG_FILES;
use cluster::artifacts::layout::{KUBELET_KUBECONFIG, KUBERNETES_DIR, join};
use host::files::FileSpec;
use kubeadm::Context;
use kubeadm::actions::kubelet::service::restart_kubelet;

use super::EndpointError;
use super::endpoint_host::{EndpointHost, read};

/// Timeout for the kubelet to become healthy after its restart.
const KUBELET_RESTART_TIMEOUT: Duration = Duration::from_secs(240);

/// Points each kubeconfig of a control-plane node to the server that `init` would choose: the endpoint, or
/// the local API server.
pub(super) async fn point_all(
    site: &EndpointHost<'_>,
    stays: &dyn Fn(&str) -> bool,
) -> Result<(), EndpointError> {
    for spec in &KUBECONFIG_FILES {
        let path = join(KUBERNETES_DIR, spec.file);
        if site.context.host.info(Path::new(&path))?.is_none()
            || read(site.context, Path::new(&path))?.clusters.values().any(|it| stays(it.server()))
        {
            continue;
        }
        let (url, _) = spec.server(&site.cluster, &site.local)?;
        if path == KUBELET_KUBECONFIG {
            point_kubelet(site.context, &url).await?;
        } else {
            point(site.context, Path::new(&path), &url)?;
        }
    }
    Ok(())
}

/// Changes the kubelet's kubeconfig and restarts the kubelet, which reads the file only at start. The restart
/// is unconditional, because an earlier run may have been killed before it. Containers keep running.
pub(super) async fn point_kubelet(context: Context<'_>, url: &str) -> Result<(), EndpointError> {
    point(context, Path::new(KUBELET_KUBECONFIG), url)?;
    Ok(restart_kubelet(context, KUBELET_RESTART_TIMEOUT).await?)
}

/// Whether any kubeconfig of this node has `host` as its server, on any port.
pub(super) fn lead_to(context: Context<'_>, host: &str) -> Result<bool, EndpointError> {
    for spec in &KUBECONFIG_FILES {
        let path = join(KUBERNETES_DIR, spec.file);
        if context.host.info(Path::new(&path))?.is_none() {
            continue;
        }
        let is_there = |server: &str| {
            let address = server.trim_start_matches("https://");
            parse_host_port(address).is_ok_and(|(found, _)| found == host)
        };
        if read(context, Path::new(&path))?.clusters.values().any(|cluster| is_there(cluster.server())) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Points all clusters in a kubeconfig to `url`. The file is written only if that changes it.
fn point(context: Context<'_>, path: &Path, url: &str) -> Result<(), EndpointError> {
    let mut kubeconfig = read(context, path)?;
    if kubeconfig.clusters.values().any(|cluster| cluster.server() != url) {
        kubeconfig.clusters.values_mut().for_each(|cluster| cluster.set_server(url));
        context.host.write_file(&FileSpec::new(path, 0o600, kubeconfig.render().as_bytes()))?;
    }
    Ok(())
}
