//! Installs the two programs under comparison, each as `kubeadm` in its own root file system layer.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use dev::components::ComponentSet;
use rustix::fs::{CWD, FileType, Mode, makedev, mknodat};

use super::compare::Side;
use crate::sandbox::{Network, Plan, SandboxError};

/// The directory of the real kubeadm in every sandbox. Prepare scripts use it, so that both programs start from the same state.
pub const REFERENCE_DIRECTORY: &str = "/opt/reference";
/// This file is hidden in sandboxes, or kubeadm would try to talk to a systemd that is not running.
const SERVICE_MANAGER: &str = "usr/bin/systemctl";

const HOSTS: &str = "127.0.0.1 localhost\n::1 localhost ip6-localhost\n10.0.0.11 node-1\n";

/// The layers, in a temporary directory of this run.
#[derive(Debug)]
pub struct Arms {
    directory: PathBuf,
    lower: [PathBuf; 2],
    /// The kubeadm release, such as `v1.37.0`.
    release: String,
}

impl Arms {
    /// Creates the layers.
    pub fn prepare(
        set: &ComponentSet,
        release: &str,
        reference: &Path,
        ours: &Path,
    ) -> Result<Self, SandboxError> {
        let directory = std::env::temp_dir().join(format!("acceptance-{}", std::process::id()));
        let lower = [set.node_layer.clone(), set.rootfs.clone()];
        let arms = Self { directory, lower, release: release.to_owned() };
        let made = arms.lay_out(reference, ours);
        made.map_err(|source| SandboxError::Step { step: "lay out the programs".to_owned(), source })?;
        Ok(arms)
    }

    fn lay_out(&self, reference: &Path, ours: &Path) -> io::Result<()> {
        fs::create_dir_all(self.mount_point())?;
        for (side, program) in [(Side::Reference, reference), (Side::Ours, ours)] {
            install(program, &self.layer(side).join("usr/local/bin"))?;
        }
        let common = self.common();
        // No kubelet runs here, but both programs ask for its version, and neither accepts that of another release.
        let kubelet = common.join("usr/local/bin/kubelet");
        fs::create_dir_all(common.join("usr/local/bin"))?;
        fs::write(&kubelet, format!("#!/bin/sh\necho Kubernetes {}\n", self.release))?;
        fs::set_permissions(&kubelet, fs::Permissions::from_mode(0o755))?;
        install(reference, &common.join(REFERENCE_DIRECTORY.trim_start_matches('/')))?;
        fs::create_dir_all(common.join("etc"))?;
        fs::write(common.join("etc/hosts"), HOSTS)?;
        fs::write(common.join("etc/hostname"), "node-1\n")?;
        // In an overlay, a 0:0 character device (a whiteout) hides the file of the lower layers.
        fs::create_dir_all(common.join("usr/bin"))?;
        let absence = common.join(SERVICE_MANAGER);
        Ok(mknodat(CWD, &absence, FileType::CharacterDevice, Mode::empty(), makedev(0, 0))?)
    }

    /// Returns a plan for one of the programs, with no commands yet.
    pub fn plan(&self, side: Side) -> Plan {
        let own = [self.layer(side), self.common()];
        Plan {
            layers: own.into_iter().chain(self.lower.iter().cloned()).collect(),
            mount_point: self.mount_point(),
            network: Network::default(),
            seeds: Vec::new(),
            prepare: String::new(),
            environment: self.environment(),
            input: String::new(),
            commands: Vec::new(),
        }
    }

    /// Tells the program under test which kubeadm release to act as, whatever version a configuration names.
    pub fn environment(&self) -> BTreeMap<String, String> {
        BTreeMap::from([("KUBEWRIGHT_KUBEADM_VERSION".to_owned(), self.release.clone())])
    }

    /// The directory that sandboxes mount over. Each sandbox has its own view of it.
    pub fn mount_point(&self) -> PathBuf {
        self.directory.join("mount")
    }

    fn common(&self) -> PathBuf {
        self.directory.join("common")
    }

    fn layer(&self, side: Side) -> PathBuf {
        self.directory.join(if side == Side::Reference { "reference" } else { "ours" })
    }
}

impl Drop for Arms {
    fn drop(&mut self) {
        // An error cannot be reported from here, and the directory holds only temporary files.
        let _ = fs::remove_dir_all(&self.directory);
    }
}

fn install(program: &Path, directory: &Path) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let target = directory.join("kubeadm");
    fs::copy(program, &target)?;
    fs::set_permissions(&target, fs::Permissions::from_mode(0o755))
}
