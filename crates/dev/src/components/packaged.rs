//! The programs of Kubernetes as conda-forge has built them, which saves a quarter of an hour for each release.

use std::path::PathBuf;
use std::process::Command;

use super::cache::{Cache, Entry, Key};
use super::go::{Go, require_version};
use super::program::KUBERNETES;
use super::release::Release;
use super::workspace::answer;
use super::{ComponentsError, files};

const INSTALLER: &str = "micromamba";
const PACKAGES: [&str; 3] = ["kubernetes-server", "kubernetes-node", "kubernetes-client"];

/// Whether this host can install the packages.
pub(super) fn are_available(go: &Go) -> bool {
    go.architecture == "amd64" && answer(Command::new(INSTALLER).arg("--version")).is_ok()
}

/// Returns the directory with the programs. Unlike compiled ones, they need the system's loader.
pub(super) fn ensure(cache: &Cache, release: &Release) -> Result<PathBuf, ComponentsError> {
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
