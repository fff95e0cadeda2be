//! `dev up --machine-tree`: takes the Debian tree of machines from a release of Kubewright, instead of building it.

use std::path::{Path, PathBuf};

use dev::components::{self, Debian};
use downloads::{DownloadError, FileRequest, Mirrors, Patience, Source, TransferQueue};

use super::error::DevError;
use crate::cli::names;
use crate::commands::private_cache::private_cache;
use crate::commands::{Command, Failure, wait};

/// The file of a release that has the digests of all others.
const DIGESTS: &str = "SHA256SUMS";
const LARGEST_DIGESTS: u64 = 1 << 20;
const LARGEST_TREE: u64 = 1 << 30;

/// Puts the tree into the cache. It runs before anything else is downloaded, so that a host without apt fails at once.
pub(super) fn ensure(command: &Command<'_>, cache: &Path) -> Result<(), Failure> {
    let failed = |e| Failure::of(&DevError::from(e));
    let named = command.invocation.flags.string(names::MACHINE_TREE);
    if components::has_debian(cache, Debian::USUAL) {
        return Ok(());
    }
    if named.is_empty() {
        return components::require_tree_builder().map_err(|e| failed(e.into()));
    }
    let archive = match named.split_once("://") {
        Some(("https", _)) => {
            let file = private_cache(command.context)?.join("downloads/machine-tree.tar.gz");
            command.progress().tell("downloading the machine tree");
            wait(download(command, named, &file))?.map_err(|e| Failure::of(&e))?;
            file
        }
        None if command.context.host.exists(Path::new(named)) => PathBuf::from(named),
        _ => {
            let message = format!("--machine-tree {named:?} is neither an existing file nor an https URL");
            return Err(Failure::of(&DevError::Usage(message)));
        }
    };
    components::unpack_tree(cache, &archive, &mut command.progress()).map_err(failed)
}

/// Downloads a file of a release, and compares it with the list of digests beside it.
async fn download(command: &Command<'_>, url: &str, file: &Path) -> Result<(), DownloadError> {
    let proxies = |host: &str, port: u16| command.context.proxy_for(host, port);
    let source = Source {
        proxies: &proxies,
        mirrors: &Mirrors::default(),
        patience: Patience::USUAL,
        queue: &TransferQueue::default(),
        follower: &|_| (),
        pauses: &|_, _| (),
    };
    let (release, name) = url.rsplit_once('/').unwrap_or_default();
    let list = format!("{release}/{DIGESTS}");
    let digests = host::text::lossy(&source.read(&list, LARGEST_DIGESTS).await?);
    let unlisted = || DownloadError::Form { url: list.clone(), reason: format!("it does not list {name}") };
    let sha256 = Some(digest_of(name, &digests).ok_or_else(unlisted)?);
    let request = FileRequest { what: name, url, sha256, largest: LARGEST_TREE, authorization: None };
    source.save(&request, file).await.map(drop)
}

/// Finds the digest of a file in the output of `sha256sum`.
fn digest_of<'a>(name: &str, digests: &'a str) -> Option<&'a str> {
    let mut entries = digests.lines().filter_map(|line| line.split_once(' '));
    entries.find(|(_, file)| file.trim_start_matches([' ', '*']) == name).map(|(digest, _)| digest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_is_found_by_the_whole_name_of_its_file() {
        let digests = "1a  other-tree.tar.gz\r\n2b *tree.tar.gz\r\n";
        assert_eq!(digest_of("tree.tar.gz", digests), Some("2b"));
        assert_eq!(digest_of("tree", digests), None);
    }
}
