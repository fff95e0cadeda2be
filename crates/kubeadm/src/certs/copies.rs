//! The copies of `admin.conf` that users keep in `~/.kube/config`.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use host::files::FileSpec;
use host::{FileKind, Host, HostError, Observe, ShellWord};
use pki::Certificate;

use crate::Context;
use crate::actions::host::replacement::replace as replace_file;

const HOMES: &str = "/home";
const HOME_OF_ROOT: &str = "/root";
const COPY: &str = ".kube/config";

/// Returns a warning if the current user's copy has an outdated certificate. Administrators of other clusters have the same
/// subject, so the copy counts only if the same CA signed both certificates.
pub(super) fn outdated(context: Context<'_>) -> Option<String> {
    let copy = context.environment.home.as_ref()?.join(COPY);
    let (_, current) = read(context.host, Path::new(ADMIN_KUBECONFIG))?;
    let (file, copied) = context.host.failed_reads().ignore_for_hint(|| read(context.host, &copy))?;
    let is_former = copied != current
        && copied.subject() == current.subject()
        && !copied.authority_key_id().is_empty()
        && copied.authority_key_id() == current.authority_key_id();
    is_former.then(|| {
        let remedy = match file.contexts.len() {
            1 => format!("replace it: cp {ADMIN_KUBECONFIG} {}", ShellWord::of(&copy)),
            _ => format!("take over client-certificate-data and client-key-data from {ADMIN_KUBECONFIG}"),
        };
        format!("{} still contains the old administrator certificate; {remedy}", copy.display())
    })
}

/// Finds the byte-for-byte copies of a kubeconfig in home directories.
pub fn exact(context: Context<'_>, path: &Path) -> Vec<PathBuf> {
    let host = context.host;
    let Ok(Some(content)) = host.read(path) else { return Vec::new() };
    // Root may be denied in home directories, as on NFS. A copy that is missed costs its owner one `cp`.
    host.failed_reads().ignore_for_hint(|| in_homes(context, &content))
}

fn in_homes(context: Context<'_>, content: &[u8]) -> Vec<PathBuf> {
    let host = context.host;
    let homes = host.list(Path::new(HOMES)).ok().flatten().unwrap_or_default();
    let homes = homes.iter().map(|name| Path::new(HOMES).join(name));
    let own = context.environment.home.clone();
    let mut copies: Vec<PathBuf> =
        homes.chain([HOME_OF_ROOT.into()]).chain(own).map(|home| home.join(COPY)).collect();
    copies.sort();
    copies.dedup();
    // Check type and size before reading: a user can put anything there, such as a pipe that blocks forever.
    let is_like_it = |path: &Path| {
        let info = host.info(path).ok().flatten();
        info.is_some_and(|info| info.kind == FileKind::File && info.size == content.len() as u64)
    };
    copies.retain(|copy| is_like_it(copy) && host.read(copy).is_ok_and(|it| it.as_deref() == Some(content)));
    copies
}

/// Overwrites the copies with the kubeconfig's current content. Their owners and modes are kept.
pub fn replace(host: &dyn Host, path: &Path, copies: &[PathBuf]) -> Result<(), HostError> {
    let content = host.read(path)?.unwrap_or_default();
    copies.iter().try_for_each(|copy| replace_file(host, FileSpec::new(copy, 0o600, &content)))
}

fn read(host: &dyn Observe, path: &Path) -> Option<(Kubeconfig, Certificate)> {
    let text = String::from_utf8(host.read(path).ok()??).ok()?;
    let file = Kubeconfig::parse(&text).ok()?;
    let certificate = Certificate::from_pem(&file.current_user()?.certificate_data()).ok()?;
    Some((file, certificate))
}
