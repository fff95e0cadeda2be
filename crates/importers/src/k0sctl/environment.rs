//! Substitutes environment variables, as k0sctl does before it parses its files.
//!
//! Follows the library `envsubst`, which k0sctl uses. An unset variable stays in the text, so that the user can see
//! what is missing.

use std::collections::BTreeSet;

/// A text after substitution.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Filled {
    pub text: String,
    /// The unset variables, as written in the text: `$ADDRESS`.
    pub unset: BTreeSet<String>,
}

/// Substitutes the variables in a text.
pub fn fill(text: &str, variable: &dyn Fn(&str) -> Option<String>) -> Filled {
    let mut filled = Filled::default();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        filled.text.push_str(before);
        // `$$` is an escaped dollar sign.
        if let Some(after) = after.strip_prefix('$') {
            filled.text.push('$');
            rest = after;
            continue;
        }
        let Some((expression, after)) = expression(after) else {
            filled.text.push('$');
            rest = after;
            continue;
        };
        match value(expression, variable) {
            Some(value) => filled.text.push_str(&value),
            None => {
                let missing = format!("${expression}");
                filled.text.push_str(&missing);
                filled.unset.insert(missing);
            }
        }
        rest = after;
    }
    filled.text.push_str(rest);
    filled
}

/// Splits off what follows a dollar sign: `NAME`, or `{NAME:-default}` on one line. Also returns the rest of the text.
fn expression(text: &str) -> Option<(&str, &str)> {
    let Some(inner) = text.strip_prefix('{') else {
        return Some(name(text)).filter(|(name, _)| !name.is_empty() && *name != "_");
    };
    let end = inner
        .find(['}', '\n', '\r'])
        .filter(|end| inner.get(*end..).is_some_and(|it| it.starts_with('}')))?;
    // The expression includes both braces.
    (!name(inner).0.is_empty()).then(|| text.split_at(end + 2))
}

/// Splits a text into a leading variable name and the rest.
fn name(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(text.len()))
}

fn value(expression: &str, variable: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let inner = expression.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(expression);
    let (name, rest) = name(inner);
    let found = variable(name);
    let counts_if_empty = !rest.starts_with(':');
    let rest = rest.strip_prefix(':').unwrap_or(rest);
    // The default or alternative value may itself be a variable.
    let other = |text: &str| match text.strip_prefix('$') {
        Some(name) => variable(name),
        None => Some(text.to_owned()),
    };
    match (rest.get(..1), rest.get(1..)) {
        (Some("-" | "="), Some(text)) => {
            found.filter(|it| counts_if_empty || !it.is_empty()).or_else(|| other(text))
        }
        (Some("+"), Some(text)) => found.map_or(Some(String::new()), |_| other(text)),
        _ => found,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_read_as_k0sctl_reads_them() {
        let check = |text: &str, expected: &str, unset: &[&str]| {
            let variable = |name: &str| match name {
                "USER" => Some("admin".to_owned()),
                "EMPTY" => Some(String::new()),
                _ => None,
            };
            let unset = unset.iter().map(ToString::to_string).collect();
            assert_eq!(fill(text, &variable), Filled { text: expected.into(), unset }, "{text}");
        };
        check("a: $USER\nb: ${USER}x", "a: admin\nb: adminx", &[]);
        check("${NONE:-root} ${NONE-root} ${NONE:=root}", "root root root", &[]);
        check("${EMPTY:-root} ${EMPTY-root}|", "root |", &[]);
        check("${USER:+yes} ${NONE+yes}|${NONE:-$USER}", "yes |admin", &[]);
        check("$ADDRESS ${ADDRESS}", "$ADDRESS ${ADDRESS}", &["$ADDRESS", "${ADDRESS}"]);
        check("pa$$word $(date) $", "pa$word $(date) $", &[]);
        check("${USER\n} ${} ${", "${USER\n} ${} ${", &[]);
    }
}
