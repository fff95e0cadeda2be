//! The release notes of each version, from `CHANGELOG.md`.

use std::fmt::Write as _;

use super::Commit;

/// The width of a line in a package's changelog, without its indentation.
const WIDTH: usize = 75;

/// The sections of `CHANGELOG.md`, newest first.
pub struct Changes(Vec<Version>);

struct Version {
    number: String,
    /// The section's text, unchanged.
    text: String,
    /// Each change on one line.
    notes: Vec<String>,
}

impl Changes {
    /// Reads the sections: `## 0.2.0`, and below it groups and bullets.
    pub fn parse(text: &str) -> Changes {
        let mut versions: Vec<Version> = Vec::new();
        for line in text.lines() {
            if let Some(number) = line.strip_prefix("## ") {
                versions.push(Version {
                    number: number.trim().to_owned(),
                    text: String::new(),
                    notes: Vec::new(),
                });
                continue;
            }
            let Some(version) = versions.last_mut() else { continue };
            let _ = writeln!(version.text, "{line}");
            match (line.strip_prefix("- "), version.notes.last_mut()) {
                (Some(note), _) => version.notes.push(note.to_owned()),
                (None, Some(note)) if line.starts_with("  ") => *note += &format!(" {}", line.trim()),
                _ => {}
            }
        }
        Changes(versions)
    }

    /// The section of a version.
    pub fn of(&self, number: &str) -> Option<&str> {
        self.find(number).map(|version| version.text.trim())
    }

    /// A version in development has the section "Unreleased".
    fn find(&self, number: &str) -> Option<&Version> {
        let title = if number.ends_with("-dev") { "Unreleased" } else { number };
        self.0.iter().find(|version| version.number == title)
    }

    /// The changelog of a version for packages, in nfpm's format. It is written as JSON, which is valid YAML.
    pub fn for_packages(&self, number: &str, commit: &Commit) -> String {
        let notes = self.find(number).into_iter().flat_map(|version| &version.notes);
        let notes = notes.map(|note| serde_json::json!({ "note": fold(&note.replace('`', "")) }));
        serde_json::json!([{
            "semver": number,
            "date": commit.date,
            "packager": "Kubewright <kubewright@example.org>",
            "deb": { "urgency": "medium", "distributions": ["stable"] },
            "changes": notes.collect::<Vec<_>>(),
        }])
        .to_string()
    }
}

/// Breaks a note into the short lines that changelogs of packages have.
fn fold(note: &str) -> String {
    let mut lines = vec![String::new()];
    for word in note.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.is_empty() => line.push_str(word),
            Some(line) if line.len() + word.len() < WIDTH => *line += &format!(" {word}"),
            _ => lines.push(word.to_owned()),
        }
    }
    lines.join("\n    ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::packages::VERSION;
    use crate::documents::{in_tree, read};

    #[test]
    fn notes_over_several_lines_are_whole() {
        let changes =
            Changes::parse("# Changes\n\n## 0.2.0\n\n### Added\n\n- One\n  thing.\n- Another.\n\n## 0.1.0\n");
        assert_eq!(changes.0[0].notes, ["One thing.", "Another."]);
        assert_eq!(changes.of("0.2.0"), Some("### Added\n\n- One\n  thing.\n- Another."));
        assert_eq!(changes.of("0.3.0"), None);
    }

    #[test]
    fn notes_of_packages_have_short_lines() {
        assert_eq!(fold("short"), "short");
        let folded = fold(&"word ".repeat(30));
        assert!(folded.lines().count() == 2 && folded.lines().all(|line| line.len() < 80), "{folded}");
    }

    #[test]
    fn today_s_version_has_a_section() {
        let changes = Changes::parse(&read(&in_tree("CHANGELOG.md")).unwrap());
        assert!(changes.of(VERSION).is_some_and(|text| !text.is_empty()));
    }
}
