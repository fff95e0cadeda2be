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
        let distance = strsim::levenshtein(&typed, &lower);
        if distance <= typed.len() / 4 + 1 && best.is_none_or(|(least, _)| distance < least) {
            best = Some((distance, name));
        }
        let before = lower.strip_suffix(&typed).filter(|before| !before.ends_with(char::is_alphanumeric));
        ends_with_it = ends_with_it.or(before.map(|_| name));
    }
    best.map(|(_, name)| name).or(ends_with_it)
}

#[cfg(test)]
mod tests {
    use super::*;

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
