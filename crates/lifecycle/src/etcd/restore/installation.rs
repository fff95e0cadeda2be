//! Writes the files of an [`EmptyHostPlan`]: on the host for a restore, and in memory for a drill.

use std::path::Path;

use cluster::artifacts::static_pod::Component;
use host::files::FileSpec;
use host::{Host, HostError, KeepTop};
use kubeadm::actions::etcd::member_host::DATA;
use kubeadm::actions::host::former_copy;
use kubeadm::init::{InitError, write_restored_files};
use kubeadm::observed::restored::{self, CONFIGURATION, Workloads};
use kubeadm::plan::overlay::Overlay;
use kubeadm::{Context, Event, Reporter};

use super::{BackupContents, EmptyHostPlan, MountSource};
use crate::etcd::restore_notes::RestoreNotes;

/// The files from which `init` takes the IDs for the users that it creates.
const USER_FILES: [&str; 3] = ["/etc/passwd", "/etc/group", "/etc/login.defs"];

/// What happens in memory is no news for the user.
struct Silence;

impl Reporter for Silence {
    fn event(&self, _: &Event) {}
}

impl EmptyHostPlan<'_> {
    /// Writes all that `init` needs beside etcd's data.
    pub(super) fn install(&self, context: Context<'_>, backup: &BackupContents<'_>) -> Result<(), HostError> {
        let (host, saved) = (context.host, context.state_directory.join(restored::MANIFESTS));
        // Only the record of a `cluster restore --practice` asks for a practice run.
        let is_practice = RestoreNotes::observe(context).record.is_some_and(|record| record.is_practice);
        host.create_directories(context.state_directory, 0o700)?;
        host.remove_tree(&saved, KeepTop::Remove)?;
        host.create_directories(&saved, 0o700)?;
        for file in &self.files {
            host.create_directories(file.path.parent().unwrap_or(&file.path), 0o755)?;
            former_copy::keep(host, context.reporter, &file.path, file.content().expose())?;
            host.write_file(&FileSpec::new(&file.path, file.mode(), file.content().expose()))?;
        }
        self.node_files.install(context, is_practice)?;
        for directory in self.mounts.with_source(MountSource::EmptyDirectory).filter(|it| !host.exists(it)) {
            host.create_directories(directory, 0o700)?;
        }
        for file in self.mounts.with_source(MountSource::EmptyFile).filter(|file| !host.exists(file)) {
            host.create_directories(file.parent().unwrap_or(file), 0o700)?;
            host.write_file(&FileSpec::new(file, 0o600, &[]))?;
        }
        let write = |path: &Path, text: &str| host.write_file(&FileSpec::new(path, 0o600, text.as_bytes()));
        let workloads = if is_practice { Workloads::Hold } else { Workloads::Start };
        write(&restored::workloads_order(context), workloads.word())?;
        write(Path::new(CONFIGURATION), &self.configuration)?;
        if backup.manifest(Component::KubeApiServer).is_some() {
            write(&restored::saved_configuration(context), &self.stored_cluster)?;
        }
        Ok(())
    }

    /// Gives an empty host in memory the files, users and owners that the restore and its `init` would. etcd's data is left out.
    pub async fn install_in_memory(
        &self,
        context: Context<'_>,
        backup: &BackupContents<'_>,
        empty_host: &Overlay<'_>,
    ) -> Result<(), InitError> {
        // With this host's users, no process of a drill gets the ID of another service.
        for path in USER_FILES.map(Path::new) {
            let content = context.host.read(path)?.unwrap_or_default();
            empty_host.write_file(&FileSpec::new(path, 0o644, &content))?;
        }
        let context = Context { host: empty_host, reporter: &Silence, ..context };
        self.install(context, backup)?;
        if let Some(member) = &self.member {
            empty_host.create_directories(&member.directory.join(DATA), 0o700)?;
        }
        write_restored_files(context, self.config.clone()).await
    }
}
