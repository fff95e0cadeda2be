//! Lets a bundle's programs take the place of a package's, so that dpkg neither overwrites them nor reports them as damaged.

use std::path::{Path, PathBuf};

use host::HostError;
use host::files::FileSpec;
use host::packages::{PackageAction, PackageManager};

use super::lock;
use crate::Context;
use crate::observed::packages::{self, DIVERTED_SUFFIX};

/// Tells dpkg that the package's version of a file lies beside it from now on. The file itself stays until it is replaced.
pub(crate) fn add(context: Context<'_>, path: &Path) -> Result<(), HostError> {
    let (host, aside) = (context.host, aside(path));
    if packages::diverted(host)?.iter().any(|diverted| diverted == path) {
        return Ok(());
    }
    if let (Some(info), Some(content)) = (host.info(path)?, host.read(path)?) {
        host.write_file(&FileSpec::new(&aside, info.mode, &content))?;
    }
    lock::run(context, PackageManager::Apt, PackageAction::Divert { path, aside: &aside }).map(drop)
}

/// Gives all files that [`add`] has diverted back to their packages.
pub(super) fn remove_all(context: Context<'_>) -> Result<(), HostError> {
    for path in packages::diverted(context.host)? {
        if context.host.info(&aside(&path))?.is_some() {
            context.host.replace_file(&aside(&path), &path)?;
        }
        lock::run(context, PackageManager::Apt, PackageAction::EndDiversion(&path))?;
    }
    Ok(())
}

fn aside(path: &Path) -> PathBuf {
    format!("{}{DIVERTED_SUFFIX}", path.display()).into()
}
