//! The settings of a file, whichever tool it is written for.

use std::collections::BTreeMap;

use super::syntax::{Entries, UNSET, parse_json, parse_sections, parse_variables};
use super::tools::{AWS, JSON, Key, RCLONE, S3CMD, Tool, VARIABLES};

pub(super) struct Setting {
    pub name: &'static str,
    pub value: String,
}

pub(super) struct Profile {
    settings: BTreeMap<Key, Setting>,
    /// Why the file may be meant for a server that is not among the settings.
    pub doubt: Option<String>,
}

impl Profile {
    pub fn parse(file: &str) -> Result<Self, String> {
        if file.contains(UNSET) {
            return Err("it is not text; save it as UTF-8".into());
        }
        let text = file.replace("\r\n", "\n").replace('\r', "\n");
        // s3cmd needs no heading.
        let is_of_profile =
            |line: &str| line.starts_with('[') || line.split([' ', '\t', '=']).next() == Some("access_key");
        if text.trim_start().starts_with('{') {
            Self::of(&JSON, &parse_json(&text)?, is_like_server)
        } else if text.lines().map(str::trim_start).any(is_of_profile) {
            Self::choose(parse_sections(&text)?)
        } else {
            Self::of(&VARIABLES, &parse_variables(&text)?, |_, _| true)
        }
    }

    pub fn get(&self, key: Key) -> Option<&Setting> {
        self.settings.get(&key)
    }

    pub fn value(&self, key: Key) -> Option<&str> {
        self.get(key).map(|it| it.value.as_str())
    }

    pub fn is_off(&self, key: Key) -> bool {
        self.value(key).is_some_and(|it| ["false", "no", "off", "0"].contains(&it.to_lowercase().as_str()))
    }

    /// Takes the only section with keys, or else `default`.
    fn choose(mut sections: BTreeMap<String, Entries>) -> Result<Self, String> {
        // rclone keeps remotes of all kinds in one file. A variable at the end of that file may land in any of them.
        for remote in
            sections.values_mut().filter(|it| it.get("type").is_some_and(|kind| !kind.starts_with("s3")))
        {
            remote.retain(|name, _| name.starts_with("AWS_"));
        }
        let tool_of = |entries: &Entries| {
            [&S3CMD, &RCLONE, &AWS]
                .into_iter()
                .find(|tool| find(tool, entries).any(|(key, _)| key == Key::Id))
        };
        let with_keys: Vec<_> =
            sections.iter().filter_map(|(name, it)| Some((name.clone(), tool_of(it)?))).collect();
        let (name, tool) = match with_keys.as_slice() {
            [] => {
                return Err(
                    "no profile has aws_access_key_id, rclone's access_key_id or s3cmd's access_key".into()
                );
            }
            [only] => only,
            all => all
                .iter()
                .find(|(name, _)| name == "default")
                .ok_or("it has several profiles, and none is called default")?,
        };
        let mut entries = sections.remove("").unwrap_or_default();
        entries.extend(sections.remove(name).unwrap_or_default());
        let services = entries.get("services").and_then(|name| sections.remove(&format!("services {name}")));
        entries.extend(services.unwrap_or_default());

        let mut profile = Self::of(tool, &entries, is_like_server)?;
        let elsewhere =
            sections.values().find_map(|other| possible_servers(tool, other, is_like_server).next());
        profile.doubt = profile
            .doubt
            .or(elsewhere.map(|it| format!("{} in another profile may name a server", shown(it))));
        let from_environment = profile.settings.values().find(|it| it.value.starts_with('$'));
        match from_environment.filter(|_| entries.contains_key("access_key")) {
            Some(Setting { name, .. }) => {
                Err(format!("s3cmd takes {name} from its environment; write the value itself"))
            }
            None => Ok(profile),
        }
    }

    fn of(tool: &Tool, entries: &Entries, may_be_server: fn(&str, &str) -> bool) -> Result<Self, String> {
        let settings: BTreeMap<_, _> = find(tool, entries).chain(find(&VARIABLES, entries)).collect();
        settings.iter().try_for_each(|(key, setting)| check(*key, setting))?;
        let names = tool.keys.iter().chain(VARIABLES.keys).flat_map(|(_, names)| *names);
        let unread = possible_servers(tool, entries, may_be_server)
            .find(|(name, _)| !names.clone().any(|it| it.eq_ignore_ascii_case(name)));
        let unread = unread.map(|it| format!("{} is not read, and may name a server", shown(it)));
        let is_empty = entries.get("AWS_ENDPOINT_URL").is_some_and(|it| it.trim().is_empty());
        Ok(Self { settings, doubt: unread.or(is_empty.then(|| "AWS_ENDPOINT_URL is empty".into())) })
    }
}

/// The settings of a tool that have a value.
fn find(tool: &Tool, entries: &Entries) -> impl Iterator<Item = (Key, Setting)> {
    let setting = |name: &&'static str| {
        let (_, value) =
            entries.iter().find(|(it, value)| it.eq_ignore_ascii_case(name) && !value.trim().is_empty())?;
        Some(Setting { name, value: value.trim().into() })
    };
    tool.keys.iter().filter_map(move |(key, names)| Some((*key, names.iter().find_map(setting)?)))
}

/// Profiles and JSON have many settings that change nothing here. Among variables, by contrast, any name may be that of a server.
fn is_like_server(name: &str, value: &str) -> bool {
    name.contains("endpoint") || name.contains("host") || value.contains(['.', ':'])
}

/// The entries that are not known to be harmless.
fn possible_servers<'a>(
    tool: &Tool,
    entries: &'a Entries,
    may_be_server: fn(&str, &str) -> bool,
) -> impl Iterator<Item = (&'a String, &'a String)> {
    entries.iter().filter(move |(name, value)| {
        let name = name.to_lowercase();
        let is_harmless = tool.unused.iter().chain(VARIABLES.unused).any(|start| name.starts_with(start));
        !value.is_empty() && may_be_server(&name, value) && (!is_harmless || hides_variable(value))
    })
}

/// The name of an entry, unless the line may be a piece of a secret, such as the end of a token in Base64.
fn shown((name, value): (&String, &String)) -> String {
    let is_name =
        name.chars().all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c)) && !value.starts_with('=');
    if is_name { name.clone() } else { "a line".into() }
}

/// Whether a shell would find another assignment in the value.
fn hides_variable(value: &str) -> bool {
    value.split_once([' ', '\t', ';']).is_some_and(|(_, rest)| rest.contains('='))
}

fn check(key: Key, Setting { name, value }: &Setting) -> Result<(), String> {
    let may_have_spaces = matches!(key, Key::Secret | Key::NoProxy | Key::CaBundle);
    let fault = if value.contains(UNSET) {
        "uses a variable that no earlier line sets; if the $ belongs to the value, put the value in single quotes"
    } else if value.starts_with("$(") || value.starts_with('`') && value.ends_with('`') {
        "is the output of a command, and Kubewright runs none; write the value itself"
    } else if !value.is_ascii() || value.contains(char::is_control) {
        "has a character that is not printable ASCII, such as a curly quote"
    } else if hides_variable(value) || value.contains(' ') && !may_have_spaces {
        "has more text after its value; write each setting and each comment on a separate line"
    } else {
        return Ok(());
    };
    Err(format!("{name} {fault}"))
}
