//! A directory of this machine as a target.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use host::{FileKind, Host, HostError, is_temporary};

use crate::{Object, StorageError};

/// This much of a file is copied at once.
const PIECE_SIZE: usize = 1 << 20;

pub(crate) struct Directory(pub PathBuf);

impl Directory {
    /// The path that an object has.
    pub fn file(&self, object: &Object) -> PathBuf {
        self.0.join(object.path())
    }

    /// The names in the directory. It is never created here, because a disk that is not mounted may lack it.
    fn names(&self, host: &dyn Host) -> Result<Vec<String>, StorageError> {
        let names = host.list(&self.0)?.ok_or_else(|| StorageError::NoLocalDirectory(self.0.clone()))?;
        Ok(names.into_iter().filter_map(|name| name.into_string().ok()).collect())
    }

    pub fn list(&self, host: &dyn Host, wanted: Option<&str>) -> Result<Vec<Object>, StorageError> {
        let mut objects = Vec::new();
        for folder in self.names(host)?.into_iter().filter(|name| wanted.is_none_or(|it| it == name)) {
            let path = self.0.join(&folder);
            if host.info(&path)?.is_none_or(|info| info.kind != FileKind::Directory) {
                continue;
            }
            for name in host.list(&path)?.unwrap_or_default().iter().filter_map(|name| name.to_str()) {
                let file = host.info(&path.join(name))?.filter(|info| info.kind == FileKind::File);
                objects.extend(file.and_then(|info| Object::at(&format!("{folder}/{name}"), info.size)));
            }
        }
        Ok(objects)
    }

    /// Creates a folder, which only root can read.
    pub fn create_folder(&self, host: &dyn Host, folder: &str) -> Result<(), StorageError> {
        self.names(host)?;
        Ok(host.create_directories(&self.0.join(folder), 0o700)?)
    }

    /// Removes the temporary files that killed runs have left.
    pub fn sweep(
        &self,
        host: &dyn Host,
        folder: &str,
        is_abandoned: impl Fn(&str) -> bool,
    ) -> Result<(), HostError> {
        let folder = self.0.join(folder);
        for name in host.list(&folder)?.unwrap_or_default().iter().filter(|name| is_temporary(name)) {
            let text = name.to_string_lossy();
            if text.trim_start_matches('.').split_once(".kubewright-").is_some_and(|(it, _)| is_abandoned(it))
            {
                host.remove_file(&folder.join(name))?;
            }
        }
        Ok(())
    }
}

/// Copies a file in constant memory. The copy has the mode 0600, and appears only when it is complete.
pub(crate) fn copy(host: &dyn Host, from: &Path, to: &Path) -> Result<(), StorageError> {
    host.info(from)?.ok_or_else(|| HostError::file("read", from, ErrorKind::NotFound))?;
    let (mut file, mut offset) = (host.begin_file(to, 0o600)?, 0);
    loop {
        let piece = host.read_part(from, offset, PIECE_SIZE)?;
        if piece.is_empty() {
            return Ok(file.complete(&[])?);
        }
        file.append(&piece)?;
        offset += piece.len() as u64;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::disallowed_methods, reason = "tests prepare and inspect real files")]

    use std::fs;

    use host::local::LocalHost;

    use super::*;
    use crate::{Access, Address, Target};

    #[test]
    fn a_directory_keeps_objects_and_leaves_other_files_alone() {
        let (place, host) = (tempfile::tempdir().unwrap(), LocalHost::new(None));
        let [directory, file, fetched] = ["backups", "file", "fetched"].map(|name| place.path().join(name));
        fs::write(&file, "1234").unwrap();
        let target = Target::open(&host, &Address::Directory(directory.clone()), Access::default()).unwrap();
        let object = Object::at("cluster/a", 4).unwrap();
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
            assert!(matches!(target.put(&object, &file).await, Err(StorageError::NoLocalDirectory(_))));
            fs::create_dir(&directory).unwrap();
            fs::write(directory.join("etcd.db"), "of an earlier release").unwrap();
            target.put(&object, &file).await.unwrap();
            assert_eq!(target.list(None).await.unwrap(), std::slice::from_ref(&object));
            assert!(target.holds(&object, &file).await.unwrap());
            target.get(&object, &fetched).await.unwrap();
            target.delete(&[&object]).await.unwrap();
            assert_eq!(target.list(Some("cluster")).await.unwrap(), []);
        });
        assert_eq!(fs::read(fetched).unwrap(), b"1234");
        assert!(directory.join("etcd.db").exists());
    }
}
