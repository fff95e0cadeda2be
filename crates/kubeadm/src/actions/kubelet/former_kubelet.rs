//! The kubelet from before an upgrade, which is kept for as long as a rollback of the control plane may need it.
//!
//! A kubelet of another release restarts all static Pods. So a drained node gets it together with the new manifests, and restarts its
//! control plane once. No kubelet may be newer than its API server, so a rollback of the manifests takes the former kubelet along.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::api::version::KubernetesVersion;
use host::{Host, HostError, Observe};
use tokio::time::sleep;

use super::new_settings::has_ended;
use crate::actions::bundled::layout::Layout;
use crate::actions::bundled::{Bundled, KUBELET};

/// How often the service is asked whether the new kubelet has exited.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The beginnings of the names of the two copies. The version of the upgrade follows.
const FORMER: &str = "kubelet.before-";
const STAGED: &str = "kubelet.for-";

/// Where the kubelet is, and where the former one is kept during one upgrade.
#[derive(Clone, Debug)]
pub struct FormerKubelet {
    program: PathBuf,
    /// Beside the program, so that a rollback needs no free space.
    pub copy: PathBuf,
    /// The new kubelet is copied here first, so that the service lacks its program only between two renames.
    staging: PathBuf,
}

impl FormerKubelet {
    /// The paths for the upgrade to `version`; `None` if it is unknown which program is the kubelet.
    pub(crate) fn locate(host: &dyn Observe, version: &str) -> Result<Option<Self>, HostError> {
        let with_copy = |program: PathBuf| Self {
            copy: program.with_file_name(format!("{FORMER}{version}")),
            staging: program.with_file_name(format!("{STAGED}{version}")),
            program,
        };
        Ok(Layout::observe(host)?.place(KUBELET).map(with_copy))
    }

    /// Whether an upgrade has replaced the kubelet, and has not ended.
    pub(crate) fn is_kept(&self, host: &dyn Observe) -> Result<bool, HostError> {
        Ok(host.info(&self.copy)?.is_some())
    }

    /// Installs the new kubelet. The former one keeps running. Returns `false` if that fails, as on a full disk: a later step reports why the new one cannot be installed.
    pub(crate) fn replace(&self, host: &dyn Host, new: &Bundled) -> Result<bool, HostError> {
        if new.package.install(host, &new.entry, &self.staging, new.entry.mode).is_err() {
            return Ok(false);
        }
        if !self.is_kept(host)? {
            host.rename(&self.program, &self.copy)?;
        }
        host.replace_file(&self.staging, &self.program).map(|()| true)
    }

    /// Puts the former kubelet back for the next start of the service. Returns whether one was kept.
    pub(crate) fn restore(&self, host: &dyn Host) -> Result<bool, HostError> {
        host.remove_file(&self.staging)?;
        let is_kept = self.is_kept(host)?;
        if is_kept {
            host.replace_file(&self.copy, &self.program)?;
        }
        Ok(is_kept)
    }
}

/// Removes the copies of all upgrades, also of one that was abandoned.
pub(crate) fn remove_copies(host: &dyn Host) -> Result<(), HostError> {
    let program = Layout::observe(host)?.place(KUBELET);
    let Some(directory) = program.as_deref().and_then(Path::parent) else { return Ok(()) };
    for name in host.list(directory)?.unwrap_or_default() {
        let text = name.to_string_lossy();
        let version = [FORMER, STAGED].into_iter().find_map(|prefix| text.strip_prefix(prefix));
        if version.is_some_and(|version| version.parse::<KubernetesVersion>().is_ok()) {
            host.remove_file(&directory.join(&name))?;
        }
    }
    Ok(())
}

/// Returns when the kubelet has exited. A new one does so if it needs settings or a container runtime that later steps bring.
pub(crate) async fn wait_for_exit(host: &dyn Observe) {
    loop {
        sleep(CHECK_INTERVAL).await;
        if has_ended(host) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::actions::bundled::{BundleRelease, Package, Pin};
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn only_the_copies_of_upgrades_are_removed() {
        let mut machine = FakeHost::ready();
        let paths = ["", ".before-patch", ".before-v1.37.1", ".for-v1.38.0"]
            .map(|end| format!("/usr/bin/kubelet{end}"));
        for path in &paths {
            machine.file(path, "");
        }
        let (left, _) = Testbed::new(machine).run(async |context| {
            remove_copies(context.host).unwrap();
            paths.each_ref().map(|path| context.host.exists(Path::new(path)))
        });
        assert_eq!(left, [true, true, false, false]);
    }

    #[test]
    fn the_first_kubelet_comes_back_after_any_number_of_attempts() {
        let source = bundle::Source::Text("new".into());
        let kubelet = bundle::Content { path: format!("root/{KUBELET}"), mode: 0o755, source };
        let mut bytes = Vec::new();
        bundle::write(&mut bytes, "v1.37.1", "amd64", &[kubelet]).unwrap();
        let mut machine = FakeHost::ready();
        machine.file("/bundle", bytes).file("/usr/bin/kubelet", "old");
        Testbed::new(machine).run(async |context| {
            let (host, bundle) = (context.host, Path::new("/bundle"));
            let package =
                Package::open(context, bundle, &Pin::Unpinned, "amd64", BundleRelease::Any).unwrap();
            let new =
                Bundled { entry: package.verified().manifest.files[0].clone(), package: Arc::new(package) };
            let former = FormerKubelet::locate(host, "v1.37.1").unwrap().unwrap();
            let installed = || host.read_text(Path::new("/usr/bin/kubelet")).unwrap().unwrap();
            assert!(former.replace(host, &new).unwrap() && former.replace(host, &new).unwrap());
            assert_eq!(installed(), "new");
            assert!(!FormerKubelet::locate(host, "v1.38.0").unwrap().unwrap().restore(host).unwrap());
            assert!(former.restore(host).unwrap() && !former.restore(host).unwrap());
            assert_eq!(installed(), "old");
            host.write_file(&host::files::FileSpec::new(bundle, 0o600, b"damaged")).unwrap();
            assert!(!former.replace(host, &new).unwrap());
            assert_eq!(installed(), "old");
        });
    }
}
