//! The components for the oldest upgrade. Their Kubernetes is as conda-forge has built it, which saves a quarter of an hour for
//! each release.

use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::process::Command;

use dev::components::cache::{Cache, Entry, Key};
use dev::components::go::{Go, require_version};
use dev::components::program::{ETCD, KUBERNETES};
use dev::components::programs::Programs;
use dev::components::release::Release;
use dev::components::workspace::answer;
use dev::components::{
    ComponentSet, ComponentsError, Debian, Tools, assemble, begin, files, news, pause, releases, rootfs,
};
use dev::progress::Progress;

const INSTALLER: &str = "micromamba";
const PACKAGES: [&str; 3] = ["kubernetes-server", "kubernetes-node", "kubernetes-client"];

/// The release before the oldest one. Kubewright upgrades its clusters, and creates none.
pub(super) const FORMER: Release = Release {
    kubernetes: Cow::Borrowed("1.33.4"),
    etcd: Cow::Borrowed("3.5.21"),
    coredns: "1.12.0",
    pause: "3.10",
    agnhost: "2.53",
};

/// What a position-independent program needs, even if it loads no library.
const LOADER: Tools = Tools { programs: &["usr/lib64/ld-linux-x86-64.so.2"], links: &[], extensions: &[] };

/// The components for the oldest upgrade that Kubewright makes: of v1.33.4, and of v1.34.3.
///
/// Kubernetes comes from conda-forge if `micromamba` is installed. CoreDNS and agnhost are the programs of the newest
/// release, under the tags of these.
pub fn ensure_oldest_upgrade(
    cache: &Path,
    progress: &mut dyn Progress,
) -> Result<[ComponentSet; 2], ComponentsError> {
    let (newest, go, root) = begin(cache, &releases().next().unwrap_or_default(), &KUBERNETES, progress)?;
    news::follow(progress, |reporter| {
        let cache = Cache::new(&root, reporter);
        let set = |release: Release| {
            let programs = with_release(Programs::ensure(&cache, &go, &newest)?, &cache, &go, &release)?;
            assemble(&cache, &go, &release, rootfs::ensure(&cache, Debian::USUAL)?, &programs)
        };
        Ok([set(FORMER)?, set(Release::find("v1.34.3")?)?])
    })
}

/// These programs, with Kubernetes, etcd and pause of another release. Kubernetes is compiled only if no package can be had.
fn with_release(
    programs: Programs,
    cache: &Cache,
    go: &Go,
    release: &Release,
) -> Result<Programs, ComponentsError> {
    let is_packaged = are_packages_available(go);
    let kubernetes =
        if is_packaged { ensure_packaged(cache, release)? } else { go.ensure(cache, release, &KUBERNETES)? };
    let (etcd, pause) = (go.ensure(cache, release, &ETCD)?, pause::ensure(cache, go, release)?);
    Ok(Programs { kubernetes, etcd, pause, kubernetes_tools: is_packaged.then_some(&LOADER), ..programs })
}

/// Whether this host can install the packages.
fn are_packages_available(go: &Go) -> bool {
    go.architecture == "amd64" && answer(Command::new(INSTALLER).arg("--version")).is_ok()
}

/// Returns the directory with the programs. Unlike compiled ones, they need the system's loader.
fn ensure_packaged(cache: &Cache, release: &Release) -> Result<PathBuf, ComponentsError> {
    let packages = PACKAGES.map(|name| format!("{name}=={}", release.kubernetes));
    let name = format!("kubernetes-packaged-{}", release.tag());
    cache.ensure(&Entry { kind: "programs", name, key: Key::of(&packages) }, |workspace| {
        let prefix = workspace.scratch.join("prefix");
        let mut install = workspace.contained(INSTALLER);
        install.args(["create", "--yes", "--channel", "conda-forge", "--prefix"]).arg(&prefix);
        workspace.run(install.args(&packages))?;
        for program in KUBERNETES.programs {
            let installed = workspace.result.join(program.name);
            files::link_or_copy(&prefix.join("bin").join(program.name), &installed)?;
            require_version(&installed, &program.probe, release)?;
        }
        Ok(())
    })
}
