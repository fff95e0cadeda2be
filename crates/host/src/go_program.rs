//! Reads the build information of a Go program without running it.
//!
//! Corresponds to Go's `debug/buildinfo`. The information lies in a writable segment: at its start if Go has linked the program, and
//! anywhere in it if a C linker has, as for containerd.

use std::ops::Range;
use std::path::Path;

use crate::{HostError, Observe};

/// The start of the 32-byte header that precedes the build information.
const MAGIC: &[u8] = b"\xff Go buildinf:";
/// The header flag that says that the strings follow the header directly, as they do since Go 1.18.
const INLINE: u8 = 2;
/// At most this many bytes of a segment are searched.
const LONGEST: usize = 64 << 20;
/// The header lies at a multiple of this in the file.
const ALIGNMENT: usize = 16;
/// Bytes to read from the start of the file: enough for the ELF header and the program headers.
const HEADERS: usize = 4096;

/// The lines that list modules and build flags. `None` if the program has none or is not a 64-bit
/// little-endian ELF file.
pub fn build_info(host: &dyn Observe, program: &Path) -> Result<Option<String>, HostError> {
    let headers = host.read_part(program, 0, HEADERS)?;
    for segment in writable_segments(&headers).unwrap_or_default() {
        if let Some(information) = parse(&host.read_part(program, segment.start as u64, segment.len())?) {
            return Ok(Some(information));
        }
    }
    Ok(None)
}

/// Like [`build_info`], for a program in memory.
pub fn build_info_in(program: &[u8]) -> Option<String> {
    writable_segments(program)?.into_iter().find_map(|segment| parse(program.get(segment)?))
}

/// The writable segments of an ELF file, each from an aligned offset.
fn writable_segments(headers: &[u8]) -> Option<Vec<Range<usize>>> {
    const ELF_64_BIT_LITTLE_ENDIAN: &[u8] = b"\x7fELF\x02\x01";
    const LOADED: u64 = 1;
    const WRITABLE: u64 = 2;
    if !headers.starts_with(ELF_64_BIT_LITTLE_ENDIAN) {
        return None;
    }
    let start = usize::try_from(number(headers, 0x20, 8)?).ok()?;
    let (size, count) = (number(headers, 0x36, 2)?, number(headers, 0x38, 2)?);
    let segments =
        (0..count).filter_map(|index| headers.get(start.checked_add(usize::try_from(index * size).ok()?)?..));
    let range = |segment: &[u8]| {
        let is_writable = number(segment, 0, 4)? == LOADED && number(segment, 4, 4)? & WRITABLE != 0;
        let (offset, length) =
            (usize::try_from(number(segment, 8, 8)?).ok()?, usize::try_from(number(segment, 32, 8)?).ok()?);
        is_writable.then_some(offset - offset % ALIGNMENT..offset.checked_add(length.min(LONGEST))?)
    };
    Some(segments.filter_map(range).collect())
}

/// Reads a little-endian integer of `length` bytes at the offset `at`.
fn number(bytes: &[u8], at: usize, length: usize) -> Option<u64> {
    let bytes = bytes.get(at..at + length)?;
    Some(bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)))
}

/// Returns the second of the two strings after the header. The first is the Go version.
fn parse(data: &[u8]) -> Option<String> {
    let start = data.chunks(ALIGNMENT).position(|chunk| chunk.starts_with(MAGIC))? * ALIGNMENT;
    if data.get(start + 15)? & INLINE == 0 {
        return None;
    }
    let (_version, rest) = text(data.get(start + 32..)?)?;
    let (info, _) = text(rest)?;
    Some(String::from_utf8_lossy(info).into_owned())
}

/// Splits off a string that is prefixed with its length as a varint.
fn text(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let digits = bytes.iter().take(9).position(|byte| byte & 0x80 == 0)? + 1;
    let (length, rest) = bytes.split_at_checked(digits)?;
    let length = length.iter().rev().fold(0, |length, byte| length << 7 | usize::from(byte & 0x7f));
    rest.split_at_checked(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_second_text_is_taken() {
        let mut data = vec![0; 48];
        data.extend(MAGIC);
        data.extend([8, INLINE]);
        data.resize(48 + 32, 0);
        data.extend(b"\x04go1.");
        data.extend([0x83, 0x01]);
        data.extend([b'x'; 131]);
        data.extend(b"more");
        assert_eq!(parse(&data), Some("x".repeat(131)));
        data.truncate(100);
        assert_eq!(parse(&data), None);
    }

    #[test]
    fn a_c_linker_puts_the_information_far_into_its_segment() {
        let mut program = vec![0; 1 << 20];
        let mut put = |at: usize, bytes: &[u8]| program[at..at + bytes.len()].copy_from_slice(bytes);
        put(0, b"\x7fELF\x02\x01");
        // One program header at 64: loaded and writable, from 0x1008, with 0xf0000 bytes.
        [(0x20, 64), (0x36, 56), (0x38, 1), (64, 1), (68, 6), (72, 8), (73, 0x10), (98, 0x0f)]
            .into_iter()
            .for_each(|(at, byte)| put(at, &[byte]));
        put(0x50000, &[MAGIC, &[8, INLINE], &[0; 16], b"\x01g\x04info"].concat());
        assert_eq!(build_info_in(&program).as_deref(), Some("info"));
    }

    #[test]
    fn what_is_no_program_has_no_data() {
        for bytes in [&b""[..], b"#!/bin/sh\n", b"\x7fELF\x02\x01", &[0x7f; 100]] {
            assert_eq!(writable_segments(bytes), None);
        }
    }
}
