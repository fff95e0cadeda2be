//! The copies of `admin.conf` that people are told to make for themselves.

use std::path::{Path, PathBuf};

use cluster::artifacts::kubeconfig::Kubeconfig;
use cluster::artifacts::layout::ADMIN_KUBECONFIG;
use host::files::FileSpec;
use host::{FileKind, Host, HostError, Observe, ShellWord};
use pki::Certificate;

use crate::Context;
use crate::actions::host::replacement::replace as replace_file;

/// Where people have their home directories.
const HOMES: &str = "/home";
const HOME_OF_ROOT: &str = "/root";
const COPY: &str = ".kube/config";

/// What a person should know if the copy of whoever runs the program has a former certificate. Administrators of other clusters have the same
/// name, so it has to be one of the authority that has signed the present one.
pub(super) fn outdated(context: Context<'_>) -> Option<String> {
    let copy = context.environment.home.as_ref()?.join(COPY);
    let (_, current) = read(context.host, Path::new(ADMIN_KUBECONFIG))?;
    let (file, copied) = read(context.host, &copy)?;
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

/// The copies of a kubeconfig in home directories that are the same to the last byte.
pub fn exact(context: Context<'_>, path: &Path) -> Vec<PathBuf> {
    let host = context.host;
    let Ok(Some(content)) = host.read(path) else { return Vec::new() };
    let homes = host.list(Path::new(HOMES)).ok().flatten().unwrap_or_default();
    let homes = homes.iter().map(|name| Path::new(HOMES).join(name));
    let own = context.environment.home.clone();
    let mut copies: Vec<PathBuf> =
        homes.chain([HOME_OF_ROOT.into()]).chain(own).map(|home| home.join(COPY)).collect();
    copies.sort();
    copies.dedup();
    // Users can put anything there, also a pipe that nobody writes to.
    let is_like_it = |path: &Path| {
        let info = host.info(path).ok().flatten();
        info.is_some_and(|info| info.kind == FileKind::File && info.size == content.len() as u64)
    };
    copies.retain(|copy| is_like_it(copy) && host.read(copy).is_ok_and(|it| it.as_ref() == Some(&content)));
    copies
}

/// Makes copies what the kubeconfig is now. Their owners and modes stay.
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
