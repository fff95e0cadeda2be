//! Keeps a copy of a file with keys before it is replaced. Nothing has shown that its keys are no longer needed.

use std::path::{Path, PathBuf};

use host::{Host, HostError};

use super::kept_file::KeptFile;
use crate::{Event, Reporter};

/// Copies a file to `NAME.former-N`, unless it is missing or already has the `new` content.
pub fn keep(host: &dyn Host, reporter: &dyn Reporter, path: &Path, new: &[u8]) -> Result<(), HostError> {
    let Some(mut old) = KeptFile::observe(host, path)?.filter(|old| old.content() != new) else {
        return Ok(());
    };
    if old.was_link() {
        // The copy lies beside the link, and the directory of the target may have kept others out.
        old.mode &= 0o600;
    }
    let copy = old.save_once(host, |number| name(path, number))?;
    reporter.event(&Event::warning(format!(
        "{} is replaced; its former content stays in {}",
        path.display(),
        copy.display()
    )));
    Ok(())
}

/// The file of which `path` is such a copy.
pub(crate) fn original(path: &Path) -> Option<PathBuf> {
    let number = path.extension()?.to_str()?.strip_prefix("former-")?;
    number.parse::<u32>().ok().map(|_| path.with_extension(""))
}

fn name(path: &Path, number: u32) -> PathBuf {
    path.with_added_extension(format!("former-{number}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testbed::Testbed;
    use crate::testbed::fake_host::FakeHost;

    #[test]
    fn no_copy_replaces_another() {
        let mut machine = FakeHost::ready();
        machine.file("/pki/keys.yaml", "second").file("/pki/keys.yaml.former-1", "first");
        Testbed::new(machine).run(async |context| {
            let path = Path::new("/pki/keys.yaml");
            (0..2).for_each(|_| keep(context.host, context.reporter, path, b"third").unwrap());
            let copies: Vec<_> =
                (1..).map_while(|number| context.host.read(&name(path, number)).unwrap()).collect();
            assert_eq!(copies, [b"first".as_slice(), b"second"]);
        });
    }

    #[test]
    fn the_copy_of_a_key_behind_a_link_is_closed_to_others() {
        let mut machine = FakeHost::ready();
        machine.file("/root/keys.yaml", "first").owned("/root/keys.yaml", 0, 0, 0o644);
        machine.link("/pki/keys.yaml", "/root/keys.yaml");
        Testbed::new(machine).run(async |context| {
            let path = Path::new("/pki/keys.yaml");
            keep(context.host, context.reporter, path, b"second").unwrap();
            assert_eq!(context.host.info(&name(path, 1)).unwrap().unwrap().mode, 0o600);
        });
    }
}
