//! Formats sizes for people.

const UNITS: [&str; 4] = ["B", "KiB", "MiB", "GiB"];

/// Formats bytes in the largest unit that gives a number of at least 1.
pub fn text(bytes: i64) -> String {
    let mut size = bytes as f64;
    let mut units = UNITS.iter().peekable();
    while let Some(unit) = units.next() {
        if size < 1024.0 || units.peek().is_none() {
            let digits = usize::from(*unit != "B");
            return format!("{size:.digits$} {unit}");
        }
        size /= 1024.0;
    }
    String::new()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_unit_that_fits_is_used() {
        let check = |bytes: i64, expected: &str| assert_eq!(text(bytes), expected);
        check(0, "0 B");
        check(1023, "1023 B");
        check(1536, "1.5 KiB");
        check(25 << 20, "25.0 MiB");
        check(5 << 40, "5120.0 GiB");
    }
}
