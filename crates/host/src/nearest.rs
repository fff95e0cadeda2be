//! Suggests the known name that was probably meant by an unknown one.

/// The known name that is closest to what was typed: one that differs by a few typos, or else one that ends
/// with it, as `certs/apiserver` ends with `apiserver`. Case is ignored.
pub fn nearest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let typed = typed.to_lowercase();
    if typed.is_empty() {
        return None;
    }
    let mut best: Option<(usize, &str)> = None;
    let mut ends_with_it = None;
    for name in known {
        let lower = name.to_lowercase();
        let distance = distance(&typed, &lower);
        if distance <= typed.len() / 4 + 1 && best.is_none_or(|(least, _)| distance < least) {
            best = Some((distance, name));
        }
        let before = lower.strip_suffix(&typed).filter(|before| !before.ends_with(char::is_alphanumeric));
        ends_with_it = ends_with_it.or(before.map(|_| name));
    }
    best.map(|(_, name)| name).or(ends_with_it)
}

/// The Levenshtein distance between two strings, counted in bytes.
pub fn distance(a: &str, b: &str) -> usize {
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.bytes().enumerate() {
        // The value to the upper left of the one being computed.
        let mut diagonal = i;
        let mut left = i + 1;
        for (cell, y) in row.iter_mut().skip(1).zip(b.bytes()) {
            let next = if x == y { diagonal } else { 1 + diagonal.min(*cell).min(left) };
            diagonal = *cell;
            *cell = next;
            left = next;
        }
        if let Some(first) = row.first_mut() {
            *first = i + 1;
        }
    }
    row.last().copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distance_counts_edits() {
        let check = |a: &str, b: &str, expected: usize| assert_eq!(distance(a, b), expected, "{a} {b}");
        check("", "", 0);
        check("", "init", 4);
        check("init", "", 4);
        check("init", "init", 0);
        check("inti", "init", 2);
        check("flaw", "lawn", 2);
        check("kitten", "sitting", 3);
    }

    #[test]
    fn a_name_is_meant_that_is_spelled_alike_or_ends_alike() {
        let known = ["certs", "certs/ca", "certs/apiserver", "control-plane/apiserver", "Swap"];
        let check =
            |typed: &str, expected: Option<&str>| assert_eq!(nearest(typed, known), expected, "{typed}");
        check("crets", Some("certs"));
        check("certs/apisrver", Some("certs/apiserver"));
        check("SWAPP", Some("Swap"));
        check("ca", Some("certs/ca"));
        check("apiserver", Some("certs/apiserver"));
        check("server", None);
        check("kubelet-start", None);
        check("", None);
    }
}
