//! The environment variables of a service, in the format of systemd's `EnvironmentFile`.
//!
//! A proxy's address may contain a password, and units are world-readable, so the variables go into a private file.

use std::path::Path;

use host::files::FileSpec;
use host::{Host, HostError, Observe};

/// Names and values of environment variables, in the order in which they were set.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Variables(Vec<(String, String)>);

impl Variables {
    /// Reads a file that [`Self::save`] has written. A missing file has no variables.
    pub fn load(host: &dyn Observe, path: &Path) -> Result<Self, HostError> {
        Ok(Self::parse(&host.read_text(path)?.unwrap_or_default()))
    }

    /// Writes the file, or removes it if there are no variables.
    pub fn save(&self, host: &dyn Host, path: &Path) -> Result<(), HostError> {
        if self.0.is_empty() {
            return host.remove_file(path).map(drop);
        }
        host.create_directories(path.parent().unwrap_or(path), 0o700)?;
        host.write_file(&FileSpec::new(path, 0o600, self.render().as_bytes()))
    }

    /// Replaces the variables that `given` has, in upper and lower case alike. An empty value only removes a variable.
    pub fn updated(mut self, given: &[(String, String)]) -> Self {
        self.0.retain(|(name, _)| given.iter().all(|(other, _)| !other.eq_ignore_ascii_case(name)));
        self.0.extend(given.iter().filter(|(_, value)| !value.is_empty()).cloned());
        self.0.sort();
        self
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }

    pub fn into_pairs(self) -> Vec<(String, String)> {
        self.0
    }

    fn render(&self) -> String {
        let quoted = |value: &str| value.replace('\\', r"\\").replace('"', r#"\""#);
        self.0.iter().map(|(name, value)| format!("{name}=\"{}\"\n", quoted(value))).collect()
    }

    fn parse(mut text: &str) -> Self {
        let mut variables = Vec::new();
        while let Some((before, rest)) = text.split_once("=\"") {
            let (mut characters, mut value) = (rest.chars(), String::new());
            while let Some(character) = characters.next().filter(|character| *character != '"') {
                value.extend(if character == '\\' { characters.next() } else { Some(character) });
            }
            variables.push((before.lines().last().unwrap_or_default().to_owned(), value));
            text = characters.as_str();
        }
        Self(variables)
    }
}

impl FromIterator<(String, String)> for Variables {
    fn from_iter<T: IntoIterator<Item = (String, String)>>(variables: T) -> Self {
        Self(variables.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect()
    }

    #[test]
    fn values_come_back_as_they_were() {
        let variables = Variables(pairs(&[("HTTPS_PROXY", r#"http://a:p"\w@proxy"#), ("HOME", "/a=\"\nb")]));
        assert!(variables.render().starts_with("HTTPS_PROXY=\"http://a:p\\\"\\\\w@proxy\"\nHOME="));
        assert_eq!(Variables::parse(&variables.render()).0, variables.0);
    }

    #[test]
    fn a_file_of_version_1_opens_whole() {
        let text = String::from_utf8(crate::testbed::stored("schedule/timer.env")).unwrap();
        assert_eq!(Variables::parse(&text).render(), text);
    }

    #[test]
    fn a_variable_stays_until_it_is_replaced_or_emptied() {
        let stored = Variables(pairs(&[("NO_PROXY", "a"), ("https_proxy", "old")]));
        let check = |given: &[(&str, &str)], expected: &[(&str, &str)]| {
            assert_eq!(stored.clone().updated(&pairs(given)).0, pairs(expected));
        };
        check(&[], &[("NO_PROXY", "a"), ("https_proxy", "old")]);
        check(&[("NO_PROXY", "b")], &[("NO_PROXY", "b"), ("https_proxy", "old")]);
        check(&[("HTTPS_PROXY", "new")], &[("HTTPS_PROXY", "new"), ("NO_PROXY", "a")]);
        check(&[("HTTPS_PROXY", "")], &[("NO_PROXY", "a")]);
    }
}
