//! Hands a file to the parser of its syntax. The parsers' own errors are never shown, because they may quote a secret.

use std::collections::BTreeMap;

use configparser::ini::{Ini, IniDefault};
use dotenv_ng_core::{EnvLoader, EnvSequence, Error};
use serde_json::{Deserializer, Value};

/// Stands in a value for a variable that no earlier line sets. A text with this character is refused.
pub(super) const UNSET: char = '\0';
/// Each reference can nest in another, or double the size of a value.
const MOST_REFERENCES: usize = 32;

/// Values by their names, as the file spells them.
pub(super) type Entries = BTreeMap<String, String>;

/// The variables of a shell or of a systemd environment file.
pub(super) fn parse_variables(text: &str) -> Result<Entries, String> {
    let assignments: Vec<_> = text.lines().map(|line| if sets_nothing(line) { "" } else { line }).collect();
    if assignments.iter().flat_map(|line| line.matches('$')).count() > MOST_REFERENCES {
        return Err(format!("it has more than {MOST_REFERENCES} dollar signs; keep only the lines for S3"));
    }
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let loaded = EnvLoader::with_reader(assignments.join("\n").into_bytes().as_slice())
        .sequence(EnvSequence::InputOnly)
        .multiline(false)
        .substitution(true)
        .substitutions(words.map(|name| (name, UNSET)))
        .load();
    loaded.map(Entries::from_iter).map_err(|error| match error {
        Error::Parse(error, _) => format!("line {} is not of the form NAME=VALUE", error.line()),
        _ => "a line is not of the form NAME=VALUE".into(),
    })
}

/// Whether a line is a comment, sets options of the shell, or exports the variables of other lines.
fn sets_nothing(line: &str) -> bool {
    let begins = |start: &str| line.trim_start().starts_with(start);
    begins("#") || begins(";") || ["set -", "set +", "export "].into_iter().any(begins) && !line.contains('=')
}

/// A JSON object, and the variables below it.
pub(super) fn parse_json(text: &str) -> Result<Entries, String> {
    let mut stream = Deserializer::from_str(text).into_iter::<BTreeMap<String, Value>>();
    let object = stream.next().transpose().map_err(|e| format!("line {} is not valid JSON", e.line()))?;
    let (json, rest) = text.split_at_checked(stream.byte_offset()).unwrap_or((text, ""));
    // The empty lines keep the line numbers in errors right.
    let variables = parse_variables(&("\n".repeat(json.matches('\n').count()) + rest))?;
    let fields = object.into_iter().flatten().filter(|(_, value)| !value.is_null());
    let fields = fields.map(|(name, value)| (name, value.as_str().map_or(value.to_string(), String::from)));
    Ok(fields.chain(variables).collect())
}

/// The sections of an INI file, without the word `profile` in their names. The lines above the first heading have an empty name.
/// A setting that is indented below `s3 =` is called `s3.NAME`.
pub(super) fn parse_sections(text: &str) -> Result<BTreeMap<String, Entries>, String> {
    let mut sections = BTreeMap::<_, Entries>::new();
    for (heading, name, value) in parse_ini(text, true)? {
        let heading = heading.strip_prefix("profile ").unwrap_or(&heading).trim();
        let entries = sections.entry(heading.into()).or_default();
        let (first, indented) = value.split_once('\n').unwrap_or((&value, ""));
        let block = if first.trim().is_empty() { format!("{name}.") } else { String::new() };
        let inner = parse_ini(indented, false)?.into_iter();
        entries.extend(inner.map(|(_, name, value)| (format!("{block}{name}"), value)));
        entries.insert(name, first.into());
    }
    Ok(sections)
}

/// The heading, name and value of each setting.
fn parse_ini(text: &str, has_blocks: bool) -> Result<Vec<(String, String, String)>, &'static str> {
    const MALFORMED: &str = "a line of the profile is neither [HEADING] nor NAME = VALUE";
    let mut options = IniDefault::default();
    options.default_section = String::new();
    options.case_sensitive = true;
    options.enable_inline_comments = false;
    options.multiline = has_blocks;
    let mut settings = Vec::new();
    for (heading, entries) in Ini::new_from_defaults(options).read(text.into()).map_err(|_| MALFORMED)? {
        for (name, value) in entries {
            let value = value.filter(|_| !name.contains(char::is_whitespace)).ok_or(MALFORMED)?;
            let unquoted = value.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
            settings.push((heading.clone(), name, unquoted.unwrap_or(&value).to_owned()));
        }
    }
    // The parser's order is random, and `[a]` and `[profile a]` may have the same setting.
    settings.sort();
    Ok(settings)
}
