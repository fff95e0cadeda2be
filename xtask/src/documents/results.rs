//! Prints the report of a campaign, and writes it to the file that `--write` names.

use std::path::Path;

use super::{origin, write};
use crate::arguments::{Arguments, Flag};
use crate::error::Error;

pub const WRITE: Flag =
    Flag { name: "--write", value: Some("FILE"), help: "also write the report to this file, replacing it" };

/// The report of one run of a campaign, in Markdown.
pub struct CampaignReport<'a> {
    arguments: &'a Arguments,
    campaign: &'a str,
    sections: Vec<String>,
}

impl<'a> CampaignReport<'a> {
    pub fn new(arguments: &'a Arguments, campaign: &'a str) -> Self {
        Self { arguments, campaign, sections: Vec::new() }
    }

    /// Prints a section with its origin. The file is written after each section, so a later failure loses nothing.
    pub fn add(&mut self, title: &str, body: &str) -> Result<(), Error> {
        let origin = origin::describe(self.campaign, self.arguments);
        let section = format!("# {title}\n\n{origin}\n\n{}\n", body.trim());
        print!("\n{section}");
        self.sections.push(section);
        let Some(path) = self.arguments.text(WRITE.name) else { return Ok(()) };
        write(Path::new(path), &self.sections.join("\n"))
    }
}

/// Prints and writes a report that has a single section.
pub fn publish(arguments: &Arguments, campaign: &str, title: &str, body: &str) -> Result<(), Error> {
    CampaignReport::new(arguments, campaign).add(title, body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_all_sections_of_the_last_run() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let line = ["--write".to_owned(), path.display().to_string()];
        let arguments = Arguments::parse(line.into_iter(), &[WRITE]).unwrap();
        publish(&arguments, "upgrades", "A", "earlier run").unwrap();
        let mut report = CampaignReport::new(&arguments, "upgrades");
        report.add("B", "first").unwrap();
        report.add("C", "second").unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.starts_with("# B\n\n`cargo xtask campaign upgrades`, 2"), "{text}");
        assert!(text.contains("\n\nfirst\n\n# C\n") && text.ends_with("\n\nsecond\n"), "{text}");
    }
}
