//! Removes the settings with passwords from a prepared host. Settings without one stay until `node unprepare`.

use std::path::Path;

use cluster::api::http_proxy::HttpProxySetting;
use host::Secret;
use host::packages::PackageManager;
use kubeadm::Context;
use kubeadm::actions::bundled::error::PrepareError;
use kubeadm::context::http_proxy::stored;

use super::earlier::Earlier;
use super::http_proxy;
use super::registries::{self, HOSTS};
use super::repository::{APT_LOGIN, list_path};

/// Removes the files with a login that Kubewright has written for containerd, which reads them for each pull.
pub(crate) fn forget_registries(context: Context<'_>) -> Result<(), PrepareError> {
    let host = context.host;
    let Some(earlier) = Earlier::load(host, context.state_directory)? else { return Ok(()) };
    let directory = registries::directory(context)?;
    for name in host.list(&directory)?.unwrap_or_default() {
        let path = directory.join(name).join(HOSTS);
        if earlier.has_written(&path) {
            let content = Secret::new(host.read(&path)?.unwrap_or_default());
            if host::text::lossy(content.expose()).contains("authorization") {
                host.remove_file(&path)?;
            }
        }
    }
    Ok(())
}

/// Removes the login for the repository of packages, and the repository, which would fail every update without it.
pub(crate) fn forget_repository(context: Context<'_>) -> Result<(), PrepareError> {
    let host = context.host;
    let Some(earlier) = Earlier::load(host, context.state_directory)? else { return Ok(()) };
    for path in lists().into_iter().chain([APT_LOGIN]).map(Path::new).filter(|path| earlier.has_written(path))
    {
        host.remove_file(path)?;
    }
    Ok(())
}

/// Whether [`forget_repository`] has left a prepared host without its repository.
pub(crate) fn lacks_repository(context: Context<'_>) -> bool {
    let Ok(Some(earlier)) = Earlier::load(context.host, context.state_directory) else { return false };
    lists().map(Path::new).iter().any(|path| earlier.has_written(path) && !context.host.exists(path))
}

fn lists() -> [&'static str; 3] {
    [PackageManager::Apt, PackageManager::Zypper, PackageManager::Dnf].map(list_path)
}

/// Removes the stored HTTP proxy if it has a password.
pub(crate) async fn forget_proxy(context: Context<'_>) -> Result<(), PrepareError> {
    if stored(context.host)?.is_some_and(|proxy| proxy.credentials().is_some()) {
        http_proxy::set(context, &HttpProxySetting::None, false).await?;
    }
    Ok(())
}
