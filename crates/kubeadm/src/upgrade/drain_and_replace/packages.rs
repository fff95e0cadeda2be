//! What an upgrade does about the Kubernetes packages of a node.

use std::path::PathBuf;

use cluster::api::version::KubernetesVersion;
use host::{HostError, Observe};

use crate::actions::host::change::HostChange;
use crate::actions::packages::PackageUpgrade;
use crate::actions::packages::error::PackageError;
use crate::change::Change;
use crate::config::release_choice::kubelet_version;
use crate::observed::packages;
use crate::observed::service::Service;
use crate::plan::Fold;
use crate::{Context, Event};

/// The upgrade of the packages to a version; `None` if they have it, and the kubelet runs in it.
pub(super) fn upgrade(
    host: &dyn Observe,
    version: &KubernetesVersion,
    resumed: Option<&Fold>,
) -> Result<Option<PackageUpgrade>, PackageError> {
    let upgrade =
        PackageUpgrade::of(host, version.clone(), resumed.map_or(&[][..], |run| run.touched.as_slice()))?;
    let is_older = kubelet_version(host).is_none_or(|found| found.is_older_than(version));
    Ok((upgrade.is_resumed() || is_older || !upgrade.is_done(host)? || runs_replaced_kubelet(host))
        .then_some(upgrade))
}

/// Whether the running kubelet is from before its package was upgraded.
pub(super) fn runs_replaced_kubelet(host: &dyn Observe) -> bool {
    Service::observe(host, "kubelet")
        .and_then(|service| service.executable)
        .is_some_and(|path| !host.exists(&path))
}

/// Warns if a bundle replaces files of packages, and returns the changes that tell dpkg of it. rpm has no diversions.
pub(super) fn diversions(context: Context<'_>, mut replaced: Vec<PathBuf>) -> Result<Vec<Change>, HostError> {
    if !packages::is_kubelet_packaged(context.host)? {
        return Ok(Vec::new());
    }
    let of_dpkg = packages::files_of_dpkg(context.host)?;
    let consequence = if of_dpkg.is_empty() {
        "the package manager will report them as changed, and overwrites them at its next upgrade"
    } else {
        "dpkg keeps its own beside them"
    };
    context.tell(Event::warning(format!(
        "the kubelet of this node comes from a package, and the bundle replaces its files; {consequence}. To upgrade the \
         packages instead, use --packages, or name no bundle in the cluster file"
    )));
    replaced.retain(|path| of_dpkg.contains(path));
    Ok(replaced.into_iter().map(|path| Change::Host(HostChange::Divert { path })).collect())
}
