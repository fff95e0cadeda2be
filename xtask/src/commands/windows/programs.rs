//! Puts the program, the fakes and two bundles into `C:\test`.

use std::path::Path;
use std::process::Command;

use dev::components::files::write;

use super::wine::{Wine, copy};
use crate::commands::packages::answer;
use crate::error::Error;

/// The fakes that are not part of a bundle.
const TOOLS: [&str; 3] = ["describe.exe", "kube-proxy/kube-proxy.exe", "old-server.exe"];
const FAKES_IN_BUNDLE: [&str; 3] = ["k/containerd.exe", "k/flanneld.exe", "k/kubelet.exe"];
/// The programs of a bundle that nothing runs here. They are texts.
const NEVER_RUN: [&str; 5] = [
    "k/containerd-shim-runhcs-v1.exe",
    "k/ctr.exe",
    "opt/cni/bin/flannel.exe",
    "opt/cni/bin/host-local.exe",
    "opt/cni/bin/win-overlay.exe",
];

/// The Kubernetes versions of the node.
pub struct Versions {
    /// The version with which it joins.
    pub old: String,
    /// The version of the cluster, to which it is upgraded.
    pub new: String,
}

impl Versions {
    pub fn up_to(new: &str) -> Self {
        let older = dev::components::releases().skip_while(|release| release != new).nth(1);
        Self { old: older.unwrap_or_else(|| new.to_owned()), new: new.to_owned() }
    }
}

/// Writes `kubewright.exe`, the tools, and for each version `VERSION.bundle` with its contents in `VERSION\root`.
pub fn provide(
    wine: &Wine,
    versions: &Versions,
    (linux, windows): (&Path, &Path),
    log_runner: &Path,
) -> Result<(), Error> {
    let (test, fake) = (wine.path("test"), wine.path("test/fake.exe"));
    copy(windows, &test.join("kubewright.exe"))?;
    for version in [&versions.old, &versions.new] {
        compile_fake(version, &fake)?;
        let root = test.join(version).join("root");
        copy(&log_runner.join("kube-log-runner.exe"), &root.join("k/kube-log-runner.exe"))?;
        FAKES_IN_BUNDLE.iter().try_for_each(|name| copy(&fake, &root.join(name)))?;
        NEVER_RUN.iter().try_for_each(|name| write(&root.join(name), version.as_bytes()))?;
        let mut create = Command::new(linux);
        create.args(["bundle", "create", "--os", "windows", "--kubernetes-version", version]);
        create.arg(format!("--source=dir:{}", test.join(version).display()));
        answer(create.arg("--output").arg(test.join(format!("{version}.bundle"))))?;
    }
    TOOLS.iter().try_for_each(|name| copy(&fake, &test.join(name)))
}

/// Replaces the programs of which Wine has only stubs. Wine writes those at its first start.
pub fn replace_system_programs(wine: &Wine) -> Result<(), Error> {
    let replace = |name: &str| copy(&wine.path("test/fake.exe"), &wine.path("windows/system32").join(name));
    ["dism.exe", "netsh.exe"].into_iter().try_for_each(replace)
}

fn compile_fake(version: &str, program: &Path) -> Result<(), Error> {
    let mut build = Command::new("go");
    build.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src/commands/windows/fake"));
    build.envs([("CGO_ENABLED", "0"), ("GOOS", "windows"), ("GOARCH", "amd64")]);
    build.args([
        "build",
        "-trimpath",
        "-buildvcs=false",
        "-ldflags",
        &format!("-s -w -X main.version={version}"),
    ]);
    answer(build.arg("-o").arg(program)).map(drop)
}
