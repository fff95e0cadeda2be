//! Reads the build information of a Go program without running it.
//!
//! Corresponds to Go's `debug/buildinfo`. The linker puts the information at the start of the writable data segment.

use std::path::Path;

use crate::{HostError, Observe};

/// The start of the 32-byte header that precedes the build information.
const MAGIC: &[u8] = b"\xff Go buildinf:";
/// The header flag that says that the strings follow the header directly, as they do since Go 1.18.
const INLINE: u8 = 2;
/// Bytes to read from the data segment. This covers the range in which Go searches for the header, and a long module list.
const LONGEST: usize = 1 << 17;
/// Bytes to read from the start of the file: enough for the ELF header and the program headers.
const HEADERS: usize = 4096;

/// The lines that list modules and build flags. `None` if the program has none or is not a 64-bit
/// little-endian ELF file.
pub fn build_info(host: &dyn Observe, program: &Path) -> Result<Option<String>, HostError> {
    let headers = host.read_part(program, 0, HEADERS)?;
    let Some(offset) = writable_data(&headers) else { return Ok(None) };
    Ok(parse(&host.read_part(program, offset, LONGEST)?))
}

/// Like [`build_info`], for a program in memory.
pub fn build_info_in(program: &[u8]) -> Option<String> {
    let data = program.get(usize::try_from(writable_data(program)?).ok()?..)?;
    parse(data.get(..LONGEST).unwrap_or(data))
}

/// The file offset of the first writable segment of an ELF file.
fn writable_data(headers: &[u8]) -> Option<u64> {
    const ELF_64_BIT_LITTLE_ENDIAN: &[u8] = b"\x7fELF\x02\x01";
    const LOADED: u64 = 1;
    const WRITABLE: u64 = 2;
    if !headers.starts_with(ELF_64_BIT_LITTLE_ENDIAN) {
        return None;
    }
    let start = usize::try_from(number(headers, 0x20, 8)?).ok()?;
    let (size, count) = (number(headers, 0x36, 2)?, number(headers, 0x38, 2)?);
    let mut segments =
        (0..count).filter_map(|index| headers.get(start + usize::try_from(index * size).ok()?..));
    let data = segments.find(|segment| {
        number(segment, 0, 4) == Some(LOADED) && number(segment, 4, 4).is_some_and(|f| f & WRITABLE != 0)
    })?;
    number(data, 8, 8)
}

/// Reads a little-endian integer of `length` bytes at the offset `at`.
fn number(bytes: &[u8], at: usize, length: usize) -> Option<u64> {
    let bytes = bytes.get(at..at + length)?;
    Some(bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte)))
}

/// Returns the second of the two strings after the header. The first is the Go version.
fn parse(data: &[u8]) -> Option<String> {
    let start = data.windows(MAGIC.len()).position(|window| window == MAGIC)?;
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
    fn what_is_no_program_has_no_data() {
        for bytes in [&b""[..], b"#!/bin/sh\n", b"\x7fELF\x02\x01", &[0x7f; 100]] {
            assert_eq!(writable_data(bytes), None);
        }
    }
}
