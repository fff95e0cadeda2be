//! Copies of an upgrade's input files, which the guard reads after a power loss.
//!
//! By then the originals may be gone, as everything in `/tmp` is, or may belong to another user. The guard therefore uses
//! copies. It also ignores a kubeconfig that others can change, because its exec plugins would run as root.

use std::path::{Path, PathBuf};

use host::files::FileSpec;
use host::{HostError, KeepTop};

use super::request::UpgradeRequest;
use crate::Context;
use crate::actions::unit;
use crate::observed::facts;

const CONFIG: &str = "config.yaml";
const PATCHES: &str = "patches";

/// The directory of the copies.
fn directory(context: Context<'_>) -> PathBuf {
    context.state_directory.join("upgrade-files")
}

/// Copies the configuration and the patches, replacing the copies of an earlier upgrade.
pub(super) fn keep(
    context: Context<'_>,
    config: Option<&Path>,
    patches: Option<&str>,
) -> Result<(), HostError> {
    forget(context)?;
    let (host, directory) = (context.host, directory(context));
    let write = |path: &Path, content: &[u8]| {
        host.create_directories(path.parent().unwrap_or(&directory), 0o700)?;
        host.write_file(&FileSpec::new(path, 0o600, content))
    };
    if let Some(content) = config.map(|path| host.read_text(path)).transpose()?.flatten() {
        write(&directory.join(CONFIG), content.as_bytes())?;
    }
    let Some(patches) = patches.filter(|patches| !patches.is_empty()) else { return Ok(()) };
    let copies = directory.join(PATCHES);
    host.create_directories(&copies, 0o700)?;
    for file in facts::files_below(host, Path::new(patches))?.unwrap_or_default() {
        write(&copies.join(&file.path), &file.content)?;
    }
    Ok(())
}

/// Points the request at the copies, and drops a kubeconfig that users other than root can change.
pub(super) fn use_kept(context: Context<'_>, request: &mut UpgradeRequest<'_>) -> Result<(), HostError> {
    let (host, directory) = (context.host, directory(context));
    let kept = |name| {
        let path = directory.join(name);
        Ok::<_, HostError>(host.info(&path)?.map(|_| path))
    };
    if let Some(config) = kept(CONFIG)? {
        request.common.config = Some(config);
    }
    if let Some(patches) = kept(PATCHES)? {
        request.patches = Some(patches.display().to_string());
    }
    if let Some(kubeconfig) = &request.common.kubeconfig {
        let is_roots = match host.canonical(kubeconfig)? {
            Some(path) => unit::exposed(host, &path)?.is_none(),
            None => false,
        };
        if !is_roots {
            request.common.kubeconfig = None;
        }
    }
    Ok(())
}

/// Removes the copies.
pub(super) fn forget(context: Context<'_>) -> Result<(), HostError> {
    context.host.remove_tree(&directory(context), KeepTop::Remove)
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;
    use crate::upgrade::{Care, CommonRequest, Edits, Scope};

    #[test]
    fn the_guard_reads_what_the_upgrade_was_given_at_first() {
        let mut machine = FakeHost::ready();
        machine.file("/tmp/upgrade.yaml", "first").file("/tmp/patches/etcd.json", "[]");
        machine.file("/tmp/admin.conf", "").owned("/tmp", 0, 0, 0o1777);
        Testbed::new(machine).run(async |context| {
            let host = context.host;
            let (config, patches) = (Path::new("/tmp/upgrade.yaml"), "/tmp/patches");
            keep(context, Some(config), Some(patches)).unwrap();
            host.write_file(&FileSpec::new(config, 0o644, b"second")).unwrap();
            let mut request = UpgradeRequest {
                scope: Scope::Node,
                common: CommonRequest {
                    config: Some(config.into()),
                    kubeconfig: Some("/tmp/admin.conf".into()),
                    ..CommonRequest::default()
                },
                patches: Some(patches.into()),
                skip_phases: Vec::new(),
                phase: None,
                yes: true,
                edits: Edits::Stop,
                care: Care::default(),
                words: Vec::new(),
                answers: &mut io::empty(),
            };
            use_kept(context, &mut request).unwrap();
            let read = |path: &Path| host.read(path).unwrap();
            assert_eq!(read(&request.common.config.unwrap()).as_deref(), Some(&b"first"[..]));
            assert_eq!(
                read(&Path::new(&request.patches.unwrap()).join("etcd.json")).as_deref(),
                Some(&b"[]"[..])
            );
            assert_eq!(request.common.kubeconfig, None);
            forget(context).unwrap();
            assert_eq!(host.info(&directory(context)).unwrap(), None);
        });
    }
}
