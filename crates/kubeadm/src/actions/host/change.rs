//! Changes of files, users and timers.

use std::path::{Path, PathBuf};

use cluster::artifacts::static_pod::SystemUsers;
use host::files::FileSpec;
use host::{Host, Observe};

use super::etcd_user::{self, EtcdOwnership};
use super::files::{self, FileContent};
use super::replacement::replace;
use super::system_users::{self, Owner};
use crate::actions::act::{Act, DryRun, Executor};
use crate::actions::bundled::{Bundled, doing};
use crate::actions::certificates::pki_files;
use crate::actions::error::ChangeError;
use crate::actions::packages::{PackageUpgrade, diversion};
use crate::actions::unit::timer::Timer;
use crate::context::event::Notice;
use crate::context::event::node::NodeNotice;
use crate::observed::packages::KUBELET_PROGRAM;
use crate::plan::{Survey, Touch};

/// The verb in the record for installing packages.
pub(crate) const INSTALL: &str = "install";
/// The verb with which the record names a package that was held before the installation.
pub(crate) const HOLD: &str = "hold";

/// A change of the host itself.
#[derive(Clone, Debug)]
pub enum HostChange {
    /// Creates a directory.
    Directory {
        path: PathBuf,
        /// The mode, if the directory has to be created.
        mode: u32,
    },
    /// Writes a file with exactly this content.
    File(FileContent),
    /// Replaces the content of a file that belongs to another program, and keeps its owner and mode.
    Rewrite { path: &'static str, content: Vec<u8> },
    /// Copies a file: as a backup, or to where a dry run looks for a file that the user provides.
    CopyFile { from: PathBuf, to: PathBuf },
    /// Installs a file from a bundle, or imports its images into the container runtime.
    Bundled(Bundled),
    /// Downloads the Kubernetes packages of another version.
    DownloadPackages(PackageUpgrade),
    /// Only records that a package is held, so that a resumed run holds it again.
    RecordHold(String),
    /// Installs the Kubernetes packages of another version.
    InstallPackages(PackageUpgrade),
    /// Tells dpkg that a file of a package is about to be replaced by a bundle's.
    Divert { path: PathBuf },
    /// Removes a file.
    RemoveFile { path: PathBuf },
    /// Adds the users that control-plane components run as.
    SystemUsers(Box<SystemUsers>),
    /// Gives a path to the user of a component.
    Own(Owner),
    /// Sets up a separate user for etcd.
    EtcdUser(EtcdOwnership),
    /// Installs a systemd timer that runs a Kubewright command periodically.
    Timer(Timer),
}

impl HostChange {
    /// Makes the change through `host`. Changes that only write files work on an overlay too.
    pub(crate) fn write(&self, host: &dyn Host) -> Result<(), ChangeError> {
        match self {
            Self::Directory { path, mode } => Ok(host.create_directories(path, *mode)?),
            Self::File(file) => files::perform(host, file),
            Self::Rewrite { path, content } => {
                Ok(replace(host, FileSpec::new(Path::new(path), 0o644, content))?)
            }
            Self::CopyFile { from, to } => pki_files::copy(host, from, to),
            Self::RemoveFile { path } => Ok(host.remove_file(path).map(drop)?),
            Self::SystemUsers(users) => Ok(system_users::add(host, users)?),
            Self::Own(owner) => system_users::own(host, owner),
            Self::EtcdUser(wanted) => etcd_user::perform(host, wanted),
            Self::Timer(timer) => Ok(timer.install(host)?),
            Self::Bundled(bundled) => Ok(bundled.perform(host)?),
            Self::RecordHold(_) => Ok(()),
            // Only a run makes these, because they report what they wait for.
            Self::DownloadPackages(_) | Self::InstallPackages(_) | Self::Divert { .. } => Ok(()),
        }
    }
}

impl Act for HostChange {
    fn touch(&self) -> Option<Touch> {
        let path = |path: &Path| path.display().to_string();
        Some(match self {
            Self::Directory { path: directory, .. } => Touch::new("make-directory", path(directory)),
            Self::File(file) => Touch::new("write", path(&file.path)),
            Self::CopyFile { to, .. } => Touch::new("write", path(to)),
            Self::Bundled(bundled) => Touch::new("write", &bundled.entry.path),
            Self::DownloadPackages(_) => return None,
            Self::RecordHold(package) => Touch::new(HOLD, package),
            Self::InstallPackages(_) => Touch::new(INSTALL, KUBELET_PROGRAM),
            Self::Divert { path: file } => Touch::new("divert", path(file)),
            Self::Rewrite { path, .. } => Touch::new("write", *path),
            Self::RemoveFile { path: file } => Touch::new("remove", path(file)),
            Self::SystemUsers(_) => Touch::new("add-users", "/etc/passwd"),
            Self::Own(owner) => Touch::new("chown", path(&owner.path)),
            Self::EtcdUser(wanted) => Touch::new("chown", path(&wanted.data)),
            Self::Timer(timer) => Touch::new("enable", format!("{}.timer", timer.name)),
        })
    }

    fn survey(&self, host: &dyn Observe) -> Result<Survey, ChangeError> {
        let is_done = match self {
            Self::File(file) => return files::survey(host, file),
            Self::Rewrite { path, content } => host.read(Path::new(path))?.as_ref() == Some(content),
            Self::Directory { path, .. } => host.info(path)?.is_some(),
            Self::RemoveFile { path } => host.info(path)?.is_none(),
            Self::Timer(timer) => timer.is_running(host)?,
            _ => false,
        };
        Ok(if is_done { Survey::Done } else { Survey::Needed })
    }

    async fn dry_run(&self, run: &mut DryRun<'_>) -> Result<(), ChangeError> {
        match self {
            Self::Bundled(bundled) => run.would(format!("Would install {}", bundled.entry.path)),
            Self::DownloadPackages(packages) => {
                run.would(format!("Would download the packages of v{}", packages.version()))
            }
            Self::InstallPackages(packages) => {
                run.would(format!("Would install and hold the packages of v{}", packages.version()))
            }
            Self::Divert { path } => run.would(format!("Would divert the package's {}", path.display())),
            Self::EtcdUser(_) => run.would("Would run etcd as a dedicated user"),
            Self::Timer(timer) => run.would(format!("Would enable and start {}.timer", timer.name)),
            Self::Directory { .. }
            | Self::File(_)
            | Self::Rewrite { .. }
            | Self::CopyFile { .. }
            | Self::RemoveFile { .. }
            | Self::RecordHold(_)
            | Self::SystemUsers(_)
            | Self::Own(_) => self.write(run.progress.context.host)?,
        }
        Ok(())
    }

    async fn perform(&self, run: &mut Executor<'_>) -> Result<(), ChangeError> {
        let context = run.progress.context;
        match self {
            Self::Bundled(bundled) => context.tell(doing(&format!("install {}", bundled.entry.path))),
            Self::DownloadPackages(packages) => return Ok(packages.download(context).await?),
            Self::InstallPackages(packages) => return Ok(packages.install(context)?),
            Self::Divert { path } => return Ok(diversion::add(context, path)?),
            Self::Rewrite { path, .. } => context.tell(Notice::from(NodeNotice::Writing(path)).into()),
            _ => {}
        }
        self.write(context.host)
    }
}
