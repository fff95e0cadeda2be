//! The services and programs that the host's configuration of needrestart excludes from restarts.
//!
//! That configuration is a Perl program. It is never run: only the patterns of three settings are read.

use std::path::Path;

use host::{HostError, Observe};
use regex::{Regex, RegexBuilder};

const DIRECTORY: &str = "/etc/needrestart";

/// Empty on a host without needrestart.
#[derive(Debug, Default)]
pub(super) struct Exclusions {
    units: Vec<Regex>,
    programs: Vec<Regex>,
    /// An exclusion was not understood, so it may stand for any service.
    pub is_incomplete: bool,
}

impl Exclusions {
    pub fn load(host: &dyn Observe) -> Result<Self, HostError> {
        let (directory, mut exclusions) = (Path::new(DIRECTORY), Self::default());
        let parts = directory.join("conf.d");
        let files = host.list(&parts)?.unwrap_or_default().into_iter().map(|name| parts.join(name));
        let is_read = |file: &Path| file.extension().is_some_and(|extension| extension == "conf");
        for file in files.filter(|file| is_read(file)).chain([directory.join("needrestart.conf")]) {
            let content = host.read_lossy(&file)?.unwrap_or_default();
            let code = content.lines().map(without_comment).collect::<Vec<_>>().join("\n");
            code.split(';').for_each(|statement| exclusions.add(statement));
        }
        Ok(exclusions)
    }

    pub fn has_unit(&self, unit: &str) -> bool {
        self.units.iter().any(|pattern| pattern.is_match(unit))
    }

    pub fn has_program(&self, path: &str) -> bool {
        self.programs.iter().any(|pattern| pattern.is_match(path))
    }

    fn add(&mut self, statement: &str) {
        let setting = statement.split_once("$nrconf{").and_then(|(_, rest)| rest.split_once('}'));
        let Some((name, value)) = setting else { return };
        let patterns = match name.trim_matches([' ', '\'', '"']) {
            "override_rc" | "blacklist_rc" => &mut self.units,
            "blacklist" => &mut self.programs,
            _ => return,
        };
        let mut rest = value;
        while let Some((pattern, after)) = next_literal(rest) {
            rest = after;
            // In `override_rc`, the value 1 asks for a restart.
            if after.trim_start_matches(['i', ' ', '\t', '\n', '}', '=', '>']).starts_with('1') {
                continue;
            }
            match RegexBuilder::new(pattern).case_insensitive(after.starts_with('i')).build() {
                Ok(pattern) => patterns.push(pattern),
                Err(_) => self.is_incomplete = true,
            }
        }
        // Perl computes the pattern, as in `{$name} = 0`.
        self.is_incomplete |= rest.len() == value.len() && value.contains(char::is_alphanumeric);
    }
}

/// A `#` inside a pattern follows no space.
fn without_comment(line: &str) -> &str {
    let is_comment = |(index, _): &(usize, &str)| {
        line.get(..*index).is_some_and(|before| before.is_empty() || before.ends_with([' ', '\t', ',', ';']))
    };
    line.match_indices('#').find(is_comment).and_then(|(index, _)| line.get(..index)).unwrap_or(line)
}

/// The content of the next `qr(...)`, `q(...)` or quoted string, and what follows it. Perl allows any delimiter.
fn next_literal(code: &str) -> Option<(&str, &str)> {
    let start = code.get(code.find(['q', '\'', '"'])?..)?;
    let mut characters = start.trim_start_matches(['q', 'r']).trim_start().chars();
    let opening = characters.next()?;
    let pairs = [('(', ')'), ('{', '}'), ('[', ']'), ('<', '>')];
    let closing = pairs.into_iter().find(|(it, _)| *it == opening).map_or(opening, |(_, it)| it);
    let (content, mut depth, mut is_escaped) = (characters.as_str(), 0_usize, false);
    for (index, character) in content.char_indices() {
        match character {
            _ if is_escaped => {}
            it if it == closing && depth == 0 => {
                return content.get(..index).zip(content.get(index + closing.len_utf8()..));
            }
            it if it == closing => depth -= 1,
            it if it == opening => depth += 1,
            _ => {}
        }
        is_escaped = character == '\\' && !is_escaped;
    }
    None
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use kubeadm::testbed::fake_host::FakeHost;

    use super::*;

    const FILE: &str = "/etc/needrestart/conf.d/own.conf";

    fn load(text: &str) -> Exclusions {
        Exclusions::load(FakeHost::ready().file(FILE, text)).unwrap()
    }

    #[test]
    fn an_exclusion_is_read_however_it_is_written() {
        for text in [
            r"$nrconf{override_rc}{qr(^(redis|valkey)\.service$)} = 0;",
            "$nrconf{override_rc}->{qr/^Redis/i} = 0; # it's in use",
            "\u{feff}$nrconf{'override_rc'}{'redis.service'}=0\r\n",
            "$nrconf{override_rc} = {\n  # don't; ever\n  qr(^cron) => 1,\n  qr#^redis# => 0,\n};",
            r"push @{$nrconf{blacklist_rc}}, qr{^redis(\@\d{1,2})?\.};",
            "$nrconf{restart} = 'l';\n$nrconf{blacklist_rc} = [\n  q(^redis),\n];",
        ] {
            let found = load(text);
            assert!(found.has_unit("redis.service") && !found.has_unit("cron.service"), "{text}");
            assert!(!found.is_incomplete, "{text}");
        }
        assert!(
            load("push @{$nrconf{blacklist}}, qr(^/usr/bin/redis);").has_program("/usr/bin/redis-server")
        );
    }

    #[test]
    fn other_settings_and_comments_exclude_nothing() {
        let text = "#$nrconf{blacklist_rc} = [qr(.)];\n$nrconf{blacklist_mappings} = [qr(.)];\n$nrconf{blacklist_rc} = [];";
        let found = load(text);
        assert!(!found.has_unit("a.service") && !found.has_program("/a") && !found.is_incomplete);
        let mut host = FakeHost::ready();
        host.file(&format!("{FILE}.dpkg-old"), "$nrconf{blacklist_rc} = [qr(.)];");
        assert!(!Exclusions::load(&host).unwrap().has_unit("a.service"));
    }

    #[test]
    fn an_exclusion_that_is_not_understood_is_not_absent() {
        for text in ["$nrconf{override_rc}{qr(^(?!cron))} = 0;", "$nrconf{override_rc}{$name} = 0;"] {
            assert!(load(text).is_incomplete, "{text}");
        }
        assert!(Exclusions::load(FakeHost::ready().unreadable(FILE, ErrorKind::Other)).is_err());
    }
}
