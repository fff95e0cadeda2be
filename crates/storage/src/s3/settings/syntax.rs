//! The lines of a file with credentials: variables of a shell, of PowerShell or of a systemd unit, an INI file, or flat YAML or JSON.

/// The words that may precede the name of a variable.
const KEYWORDS: [&str; 10] =
    ["EXPORT", "SET", "SETX", "DECLARE", "TYPESET", "X", "READONLY", "ENV", "LOCAL", "ARG"];
/// What separates two assignments, or surrounds them in JSON and YAML.
const PUNCTUATION: &str = "{},;&\\-";
const QUOTES: [char; 2] = ['"', '\''];
/// The profile that counts among several, and that of the lines above the first heading.
pub(super) const DEFAULT_PROFILE: &str = "default";

/// A name with its value. Further text of a line is a value without a name.
#[derive(Clone)]
pub(super) struct Assignment<'a> {
    /// Counted from 1.
    pub line: usize,
    /// The heading above the line, without the word `profile`.
    pub section: &'a str,
    /// The words of the name, in upper case. `AWS_ENDPOINT_URL` and `awsEndpointUrl` have the same.
    pub words: Vec<String>,
    /// The name of the block in which the line is indented, as below `s3 =` in AWS's configuration.
    pub block: Option<String>,
    pub value: &'a str,
}

/// The assignments that have a value, in their order. No error quotes the text.
pub(super) fn parse(text: &str) -> Result<Vec<Assignment<'_>>, String> {
    let (mut all, mut section, mut block) = (Vec::new(), DEFAULT_PROFILE, None::<(usize, String)>);
    let lines = text.lines().flat_map(|line| line.trim_end_matches('\r').split('\r'));
    for (number, whole) in (1..).zip(lines) {
        let line = whole.trim_start_matches('\u{feff}').trim();
        if line.is_empty() || line.starts_with(['#', ';']) || is_without_values(line) {
            continue;
        }
        if let Some(name) = heading(line) {
            (section, block) = (name.strip_prefix("profile ").unwrap_or(name).trim(), None);
            continue;
        }
        let indent = whole.len() - whole.trim_start().len();
        block = block.filter(|(outer, _)| indent > *outer);
        let pairs = pairs(line).ok_or_else(|| format!("line {number} is not of the form NAME=VALUE"))?;
        for (name, value) in pairs {
            if !name.is_empty() && (!value.is_ascii() || value.contains(char::is_control)) {
                return Err(format!(
                    "the value in line {number} has a character that is not ASCII, such as a curly quote"
                ));
            }
            let words = words(name);
            if value.is_empty() {
                block = block.or(Some((indent, words.concat())));
            } else {
                let block = block.as_ref().map(|(_, name)| name.clone());
                all.push(Assignment { line: number, section, words, block, value });
            }
        }
    }
    Ok(all)
}

/// Whether a line of a script only exports variables that other lines set.
fn is_without_values(line: &str) -> bool {
    let is_name = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || "_ ".contains(c);
    matches!(line, "set -a" | "set +a")
        || line.strip_prefix("export ").is_some_and(|it| it.chars().all(is_name))
}

fn heading(line: &str) -> Option<&str> {
    let (name, rest) = line.strip_prefix('[')?.split_once(']')?;
    (rest.is_empty() || rest.trim_start().starts_with(['#', ';'])).then(|| name.trim())
}

/// The names and values of a line. `None` if the line does not begin with an assignment.
fn pairs(line: &str) -> Option<Vec<(&str, &str)>> {
    let (mut rest, mut pairs) = (line.strip_prefix("Environment=").unwrap_or(line), Vec::new());
    while !is_comment(rest) {
        rest = rest.trim_start_matches(|c: char| c.is_whitespace() || PUNCTUATION.contains(c));
        if rest.is_empty() || rest.starts_with('#') {
            break;
        }
        let Some((name, after)) = split_name(rest) else {
            if pairs.is_empty() {
                return None;
            }
            pairs.push(("", rest));
            break;
        };
        let (value, after) = split_value(name, after);
        pairs.push((name, value));
        rest = after;
    }
    Some(pairs)
}

/// After a value, a semicolon begins a comment in an INI file, and the next command in a shell.
fn is_comment(rest: &str) -> bool {
    rest.trim_start().strip_prefix(';').map(str::trim_start).is_some_and(|next| {
        let name = next.strip_prefix("export ").unwrap_or(next).split_once('=').map(|(name, _)| name);
        !name.is_some_and(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'))
    })
}

/// Splits at the first `=`, or at a colon that cannot be a part of an address.
fn split_name(text: &str) -> Option<(&str, &str)> {
    let (end, _) = text.match_indices(['=', ':']).find(|(at, sign)| {
        let after = &text[at + 1..];
        *sign == "="
            || after.is_empty()
            || after.starts_with(char::is_whitespace)
            || text[..*at].ends_with(QUOTES)
    })?;
    Some((&text[..end], &text[end + 1..])).filter(|(name, _)| !name.contains("://"))
}

/// The value at the beginning of a text, and what follows it.
fn split_value<'a>(name: &str, text: &'a str) -> (&'a str, &'a str) {
    let text = text.trim_start();
    let until = |quote: char, text: &'a str| text.split_once(quote).unwrap_or((text, ""));
    // In `set "NAME=VALUE"`, the quote opens before the name.
    if let Some(quote) = QUOTES.into_iter().find(|quote| name.matches(*quote).count() % 2 == 1) {
        return until(quote, text);
    }
    if let Some((value, rest)) =
        QUOTES.into_iter().find_map(|quote| Some(until(quote, text.strip_prefix(quote)?)))
    {
        return (value.trim(), rest);
    }
    match text.split_once(char::is_whitespace).unwrap_or((text, "")) {
        ("#", _) => ("", ""),
        // A secret may end with a semicolon, unless another command follows.
        (value, rest) if !rest.trim_start().starts_with('#') && !rest.is_empty() => {
            (value.trim_end_matches([';', ',']), rest)
        }
        last => last,
    }
}

fn words(name: &str) -> Vec<String> {
    let (mut spaced, mut previous) = (String::new(), ' ');
    for character in name.chars() {
        if character.is_ascii_uppercase() && (previous.is_ascii_lowercase() || previous.is_ascii_digit()) {
            spaced.push(' ');
        }
        spaced.push(if character.is_ascii_alphanumeric() { character.to_ascii_uppercase() } else { ' ' });
        previous = character;
    }
    spaced.split_whitespace().skip_while(|word| KEYWORDS.contains(word)).map(String::from).collect()
}
