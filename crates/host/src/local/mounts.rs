//! Mount points, and finding the mount that contains a directory.

use std::ffi::OsString;
use std::fs::File;
use std::io::Read;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use rustix::fs::{CWD, Mode, OFlags, Statx, StatxFlags};
use rustix::io::Errno;

use crate::facts::Mount;

/// Reads `/proc/self/mountinfo` (proc(5)).
pub(super) fn parse_mountinfo(bytes: &[u8]) -> Vec<Mount> {
    bytes.split(|b| *b == b'\n').filter_map(parse_line).collect()
}

fn parse_line(line: &[u8]) -> Option<Mount> {
    let fields: Vec<&[u8]> = line.split(|b| *b == b' ').collect();
    let separator = fields.iter().position(|field| *field == b"-")?;
    Some(Mount {
        target: PathBuf::from(unescape(fields.get(4)?)),
        kind: String::from_utf8_lossy(fields.get(separator + 1)?).into_owned(),
        source: unescape(fields.get(separator + 2)?).to_string_lossy().into_owned(),
    })
}

/// Decodes a path from the kernel's mount table, where space, tab, newline and backslash are octal escapes.
pub fn unescape(field: &[u8]) -> OsString {
    let mut out = Vec::with_capacity(field.len());
    let mut rest = field;
    while let Some((first, tail)) = rest.split_first() {
        let octal = (*first == b'\\')
            .then(|| tail.get(..3))
            .flatten()
            .and_then(|digits| std::str::from_utf8(digits).ok())
            .and_then(|digits| u8::from_str_radix(digits, 8).ok());
        match octal {
            Some(byte) => {
                out.push(byte);
                rest = &tail[3..];
            }
            None => {
                out.push(*first);
                rest = tail;
            }
        }
    }
    OsString::from_vec(out)
}

/// The ID of the mount that contains a directory, given its `statx` result. A device number would not
/// distinguish bind mounts.
pub(super) fn mount_of(directory: BorrowedFd<'_>, stat: &Statx) -> Result<u64, Errno> {
    // Linux before 5.8 does not fill in this field, which only the mask reveals.
    if stat.stx_mask & StatxFlags::MNT_ID.bits() != 0 {
        return Ok(stat.stx_mnt_id);
    }
    let path = format!("/proc/self/fdinfo/{}", directory.as_raw_fd());
    let opened = rustix::fs::openat(CWD, path, OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?;
    let mut text = String::new();
    File::from(opened)
        .read_to_string(&mut text)
        .map_err(|e| Errno::from_io_error(&e).unwrap_or(Errno::IO))?;
    let number = text.lines().find_map(|line| line.strip_prefix("mnt_id:")?.trim().parse().ok());
    number.ok_or(Errno::OPNOTSUPP)
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd;

    use rustix::fs::AtFlags;

    use super::*;

    #[test]
    fn a_kernel_that_does_not_tell_the_mount_is_not_believed() {
        let mounts = ["/", "/proc"].map(|path| {
            let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
            let directory = rustix::fs::open(path, flags, Mode::empty()).unwrap();
            let mut answer =
                rustix::fs::statx(&directory, "", AtFlags::EMPTY_PATH, StatxFlags::MNT_ID).unwrap();
            let told = mount_of(directory.as_fd(), &answer).unwrap();
            answer.stx_mask &= !StatxFlags::MNT_ID.bits();
            answer.stx_mnt_id = 0;
            assert_eq!(mount_of(directory.as_fd(), &answer).unwrap(), told, "{path}");
            told
        });
        assert_ne!(mounts[0], mounts[1]);
    }
}
