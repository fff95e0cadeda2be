//! The backup that comes before an irreversible step.

use std::pin::Pin;

use host::HostError;

/// Takes the backup when it is awaited. The operation does that after its checks and the user's consent, and before its first
/// change. The caller supplies it, because backups are a layer above most operations.
pub type BackupFirst<'a> = Pin<Box<dyn Future<Output = Result<(), HostError>> + 'a>>;

/// For a run that takes no backup.
pub fn without_backup() -> BackupFirst<'static> {
    Box::pin(std::future::ready(Ok(())))
}
