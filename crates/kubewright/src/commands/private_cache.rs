//! The cache for files that are later bundled or executed. Other users must not be able to change it.

use std::path::{Path, PathBuf};

use host::{Code, HostError, Observe, ShellWord};
use kubeadm::Context;
use kubeadm::observed::private_place::exposed;

use super::Failure;
use crate::env::{SYSTEM_CACHE, default_cache_dir, variable};

const VARIABLE: &str = "KUBEWRIGHT_CACHE";
/// The sticky bit, which marks shared directories such as `/tmp`.
const STICKY: u32 = 0o1000;

/// Returns the cache directory, which may not exist yet.
pub fn private_cache(context: Context<'_>) -> Result<PathBuf, Failure> {
    let is_named = variable(VARIABLE).is_some_and(|value| !value.is_empty());
    private(context.host, default_cache_dir(), is_named)
}

fn private(host: &dyn Observe, usual: PathBuf, is_named: bool) -> Result<PathBuf, Failure> {
    let failed = |e: HostError| Failure::of(&e);
    let Some(place) = exposed(host, &usual).map_err(failed)? else { return Ok(usual) };
    let uid = host.facts().map_err(failed)?.uid;
    // If `sudo` keeps another user's home directory, root uses the system cache instead.
    let system = Path::new(SYSTEM_CACHE);
    if uid == 0 && !is_named && exposed(host, system).map_err(failed)?.is_none() {
        return Ok(system.to_owned());
    }
    let info = host.info(&place).map_err(failed)?;
    let help = if info.is_some_and(|info| info.uid == uid && info.mode & STICKY == 0) {
        format!("take this permission from them: chmod go-w {}", ShellWord::of(&place))
    } else {
        format!("name a directory that only you can change: export {VARIABLE}=DIRECTORY")
    };
    let message = format!(
        "{} cannot be used as the cache: other users can change what is in {}",
        usual.display(),
        place.display()
    );
    Err(Failure::plain(Code("download.cache"), message, Some(help)))
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "files of the tests themselves")]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use host::local::LocalHost;

    use super::*;

    #[test]
    fn a_cache_that_others_can_change_is_refused_with_the_command_that_helps() {
        let directory = tempfile::tempdir().unwrap();
        let (shared, cache) = (directory.path().join("shared"), directory.path().join("shared/cache"));
        fs::create_dir(&shared).unwrap();
        let find = |mode| {
            fs::set_permissions(&shared, Permissions::from_mode(mode)).unwrap();
            private(&LocalHost::new(None), cache.clone(), true)
        };
        assert_eq!(find(0o755).unwrap(), cache);
        for mode in [0o777, 0o757] {
            let refused = find(mode).unwrap_err().diagnostic;
            assert!(refused.help.unwrap().ends_with(&format!("chmod go-w {}", shared.display())));
        }
        // As in /tmp.
        assert_eq!(find(0o1777).unwrap(), cache);
        let refused = private(&LocalHost::new(None), shared, true).unwrap_err().diagnostic;
        assert!(refused.help.unwrap().contains(VARIABLE));
    }
}
