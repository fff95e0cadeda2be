//! Gives machines the build options of the host's kernel, which they run. The preflight checks of `init` and `join` need them,
//! and the kernels of Debian, Ubuntu and Fedora do not offer them in `/proc`.

use std::path::Path;

use crate::machine::{Content, SeedFile};

/// Where distributions keep the build options of the kernel `RELEASE`.
const PLACES: [&str; 3] =
    ["boot/config-RELEASE", "usr/lib/modules/RELEASE/config", "usr/lib/kernel/config-RELEASE"];

/// A copy of the running kernel's build options, if the host has them in a file.
pub fn kernel_config() -> Option<SeedFile> {
    find(Path::new("/"), &rustix::system::uname().release().to_string_lossy())
}

fn find(root: &Path, release: &str) -> Option<SeedFile> {
    let mut places = PLACES.iter().map(|place| root.join(place.replace("RELEASE", release)));
    let content = Content::CopyOf(places.find(|path| path.is_file())?);
    Some(SeedFile { path: format!("/boot/config-{release}").into(), mode: 0o644, content })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_options_of_the_running_kernel_are_copied_to_boot() {
        for place in ["boot/config-6.12.1", "usr/lib/modules/6.12.1/config"] {
            let root = tempfile::tempdir().unwrap();
            let file = root.path().join(place);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, "CONFIG_NAMESPACES=y\n").unwrap();

            let found = find(root.path(), "6.12.1").unwrap();
            assert_eq!(found.path, Path::new("/boot/config-6.12.1"));
            assert!(matches!(found.content, Content::CopyOf(source) if source == file), "{place}");
            assert!(find(root.path(), "6.12.2").is_none(), "{place}");
        }
    }
}
