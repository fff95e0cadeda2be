//! The encodings in which users save text files: UTF-8, and UTF-16, which `>` writes in PowerShell.

/// Converts UTF-16 to UTF-8. Input that has no UTF-16 byte-order mark, or is not valid UTF-16, is returned
/// unchanged, so that the parser can reject it.
pub(crate) fn to_utf8(bytes: Vec<u8>) -> Vec<u8> {
    let unit: fn([u8; 2]) -> u16 = match bytes.as_slice() {
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => return bytes,
    };
    let (units, half) = bytes.as_chunks::<2>();
    let text =
        char::decode_utf16(units.iter().skip(1).map(|bytes| unit(*bytes))).collect::<Result<String, _>>();
    match text {
        Ok(text) if half.is_empty() => text.into_bytes(),
        _ => bytes,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn utf_16_is_known_by_its_mark() {
        let text = "kind: \u{1f40b}\r\n";
        let units = || std::iter::once(0xfeff).chain(text.encode_utf16());
        assert_eq!(to_utf8(units().flat_map(u16::to_le_bytes).collect()), text.as_bytes());
        assert_eq!(to_utf8(units().flat_map(u16::to_be_bytes).collect()), text.as_bytes());
    }

    #[test]
    fn everything_else_stays_as_it_is() {
        let (half, lone_surrogate) = (b"\xff\xfea\0b", b"\xff\xfe\0\xd8");
        for bytes in [&b""[..], b"\xff", b"kind: x", b"\xef\xbb\xbfkind: x", half, lone_surrogate] {
            assert_eq!(to_utf8(bytes.to_vec()), bytes);
        }
    }
}
