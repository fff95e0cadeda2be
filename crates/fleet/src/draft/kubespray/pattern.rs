//! Parses host patterns: ranges such as `node[01:20].example.org`, and ports such as `node1:2222`.
//!
//! Follows Ansible's `parse_address` and `expand_hostname_range`.

/// The limit on the number of hosts, above the size of any cluster.
pub const MAX_HOSTS: usize = 20_000;

/// The hosts that a pattern expands to.
#[derive(Debug, PartialEq, Eq)]
pub struct Hosts {
    pub names: Vec<String>,
    /// The SSH port, if the pattern has one.
    pub port: Option<u16>,
}

/// Parses a pattern, or returns what is wrong with it.
pub fn parse(pattern: &str) -> Result<Hosts, String> {
    let (name, port) = port(pattern);
    if port.is_none() && name.ends_with(':') {
        return Err(format!("{pattern:?} ends with a colon, after which a port is missing"));
    }
    Ok(Hosts { names: expand(name)?, port })
}

/// Splits off a port: `node1:22`, `[fd00::1]:22`. An IPv6 address without brackets has none.
fn port(pattern: &str) -> (&str, Option<u16>) {
    let without = (pattern, None);
    let Some((name, port)) = pattern.rsplit_once(':') else { return without };
    let Ok(port) = port.parse() else { return without };
    let in_brackets = name.strip_prefix('[').and_then(|name| name.strip_suffix(']'));
    if let Some(name) = in_brackets.filter(|name| !name.contains('[') || name.ends_with(']')) {
        return (name, Some(port));
    }
    let mut is_in_range = false;
    let has_other = name.chars().any(|c| {
        is_in_range = c == '[' || (is_in_range && c != ']');
        c == ':' && !is_in_range
    });
    // A number after a colon inside brackets is the end of a range, not a port.
    if has_other || is_in_range { without } else { (name, Some(port)) }
}

/// Expands the ranges of a pattern into names.
fn expand(pattern: &str) -> Result<Vec<String>, String> {
    let mut names = vec![String::new()];
    let mut rest = pattern;
    while let Some((before, range, after)) = first_range(rest) {
        let values = values(range).map_err(|reason| format!("{pattern:?} {reason}"))?;
        if names.len().saturating_mul(values.len()) > MAX_HOSTS {
            return Err(format!("{pattern:?} stands for more than {MAX_HOSTS} hosts"));
        }
        names = names
            .iter()
            .flat_map(|name| values.iter().map(move |value| format!("{name}{before}{value}")))
            .collect();
        rest = after;
    }
    names.iter_mut().for_each(|name| name.push_str(rest));
    Ok(names)
}

/// Splits a text at its first range: the part before, the range, and the part after.
fn first_range(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_once('[')?;
    let (range, after) = rest.split_once(']')?;
    range.contains(':').then_some((before, range, after))
}

/// Expands an inclusive range: `01:20`, `a:f` or, with a step, `0:20:5`.
fn values(range: &str) -> Result<Vec<String>, &'static str> {
    const FORM: &str = "has a range that is not written like [1:20] or [a:f]";
    let mut parts = range.split(':');
    let (first, last) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let step = parts.next().map_or(Some(1), |step| step.parse().ok()).filter(|step| *step > 0).ok_or(FORM)?;
    if parts.next().is_some() || last.is_empty() {
        return Err(FORM);
    }
    let first = if first.is_empty() { "0" } else { first };
    if let (Ok(from), Ok(to)) = (first.parse::<u32>(), last.parse::<u32>()) {
        // Leading zeros set the width of the numbers.
        let width = if first.starts_with('0') && first.len() > 1 { first.len() } else { 0 };
        if width > 0 && width != last.len() {
            return Err("has a range whose ends differ in length");
        }
        if usize::try_from(to.saturating_sub(from)).unwrap_or(usize::MAX) / step > MAX_HOSTS {
            return Err("stands for too many hosts");
        }
        return Ok((from..=to).step_by(step).map(|number| format!("{number:0width$}")).collect());
    }
    let letters = ('a'..='z').chain('A'..='Z');
    let position = |end: &str| letters.clone().position(|letter| end.chars().eq([letter]));
    match (position(first), position(last)) {
        (Some(from), Some(to)) if from <= to => {
            Ok(letters.skip(from).take(to - from + 1).step_by(step).map(String::from).collect())
        }
        _ => Err(FORM),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_stands_for_names() {
        let check =
            |pattern: &str, expected: &[&str]| assert_eq!(expand(pattern).unwrap(), expected, "{pattern}");
        check("node1", &["node1"]);
        check("node[1:3]", &["node1", "node2", "node3"]);
        check("node[08:10].example.org", &["node08.example.org", "node09.example.org", "node10.example.org"]);
        check("n[0:4:2]", &["n0", "n2", "n4"]);
        check("db-[a:c]", &["db-a", "db-b", "db-c"]);
        check("r[1:2]n[1:2]", &["r1n1", "r1n2", "r2n1", "r2n2"]);
        check("node[3:1]", &[]);
    }

    #[test]
    fn a_port_may_follow() {
        let check = |pattern: &str, name: &str, port: Option<u16>| {
            let expected = Hosts { names: vec![name.into()], port };
            assert_eq!(parse(pattern), Ok(expected), "{pattern}");
        };
        check("cp1.example.org:2222", "cp1.example.org", Some(2222));
        check("10.0.0.1:22", "10.0.0.1", Some(22));
        check("[fd00::1]:2222", "fd00::1", Some(2222));
        check("fd00::1", "fd00::1", None);
        check("node[1:1]", "node1", None);
        check("node[1:1]:22", "node1", Some(22));
    }

    #[test]
    fn what_ansible_refuses_is_refused() {
        for pattern in
            ["node1:", "node[1:]", "node[08:100]", "node[1:2:0]", "n[1:2:3:4]", "n[c:a]", "n[1:4000000000]"]
        {
            assert!(parse(pattern).is_err(), "{pattern}");
        }
        assert!(parse("a[1:200]b[1:200]").is_err());
    }
}
