//! Devices and pipes as output files: they are written to directly and never replaced.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use rustix::fs::{FileType, Mode, OFlags};

use crate::HostError;

/// Links in these directories lead to open file descriptors, such as `/dev/stdout` and the shell's `>(command)`.
const OPEN_FILES: [&str; 3] = ["/dev", "/dev/fd", "/proc/self/fd"];

/// Whether the path is a character device, a pipe or a link to an open descriptor. Other links are refused,
/// as in [`super::refuse_link`], and so are block devices and sockets.
pub(crate) fn is_stream(path: &Path) -> Result<bool, HostError> {
    let kind = match rustix::fs::lstat(path) {
        Ok(stat) => FileType::from_raw_mode(stat.st_mode),
        Err(rustix::io::Errno::NOENT) => return Ok(false),
        Err(e) => return Err(HostError::file("look at", path, e)),
    };
    match kind {
        FileType::CharacterDevice | FileType::Fifo => Ok(true),
        FileType::Symlink
            if path.parent().is_some_and(|at| OPEN_FILES.iter().any(|it| at == Path::new(it))) =>
        {
            Ok(true)
        }
        FileType::Symlink => Err(HostError::Link { path: path.into() }),
        FileType::BlockDevice | FileType::Socket => Err(not_a_file(path)),
        _ => Ok(false),
    }
}

/// Fails unless a regular file may be put at the path.
pub(crate) fn refuse_stream(path: &Path) -> Result<(), HostError> {
    if is_stream(path)? { Err(not_a_file(path)) } else { Ok(()) }
}

pub(crate) fn write(path: &Path, content: &[u8]) -> Result<(), HostError> {
    let flags = OFlags::WRONLY | OFlags::TRUNC | OFlags::NOCTTY | OFlags::CLOEXEC;
    let written = rustix::fs::open(path, flags, Mode::empty())
        .map_err(io::Error::from)
        .and_then(|stream| File::from(stream).write_all(content));
    written.map_err(|source| HostError::file("write", path, source))
}

fn not_a_file(path: &Path) -> HostError {
    HostError::file(
        "write",
        path,
        io::Error::other("it is a device, pipe or socket, which no file may replace"),
    )
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, reason = "the test looks at what stands on the disk")]
mod tests {
    use std::fs;
    use std::os::unix::fs::FileTypeExt;

    use super::*;
    use crate::files::{FileSpec, Growing, replace};

    #[test]
    fn a_pipe_takes_the_content_and_stays() {
        let directory = tempfile::tempdir().unwrap();
        let (pipe, file) = (directory.path().join("pipe"), directory.path().join("file"));
        rustix::fs::mkfifoat(rustix::fs::CWD, &pipe, Mode::from_raw_mode(0o600)).unwrap();
        let reader = std::thread::spawn({
            let pipe = pipe.clone();
            move || fs::read_to_string(pipe).unwrap()
        });
        crate::files::write(&[FileSpec::new(&file, 0o600, b"a"), FileSpec::new(&pipe, 0o600, b"b")]).unwrap();
        assert_eq!((reader.join().unwrap().as_str(), fs::read(&file).unwrap().as_slice()), ("b", &b"a"[..]));

        assert!(replace(&file, &pipe).is_err());
        assert!(Growing::create(&pipe, 0o600).is_err());
        assert!(fs::symlink_metadata(&pipe).unwrap().file_type().is_fifo());
    }

    #[test]
    fn devices_and_open_files_are_streams_and_other_links_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name| directory.path().join(name);
        std::os::unix::fs::symlink("/dev/null", at("link")).unwrap();
        let _socket = std::os::unix::net::UnixListener::bind(at("socket")).unwrap();
        assert!(is_stream(Path::new("/dev/null")).unwrap());
        assert!(is_stream(Path::new("/dev/stdout")).unwrap());
        assert!(!is_stream(&at("new")).unwrap());
        assert!(matches!(is_stream(&at("link")), Err(HostError::Link { .. })));
        assert!(is_stream(&at("socket")).is_err());
    }
}
