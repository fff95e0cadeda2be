//! The files in `tests/scenarios`, whose README describes their form.

use std::path::{Path, PathBuf};

use super::guide::GuideBlocks;
use crate::documents::{in_tree, read};
use crate::error::Error;
use crate::fixture::Needs;

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/scenarios");

/// The life of one cluster.
pub struct Scenario {
    pub name: String,
    /// The name of its folder.
    pub area: String,
    pub needs: Needs,
    pub claims: Vec<Claim>,
}

/// A sentence about the product, and the steps that show it.
pub struct Claim {
    pub text: String,
    pub steps: Vec<Step>,
}

/// A script on a machine.
pub struct Step {
    pub line: usize,
    pub machine: String,
    pub verb: Verb,
    pub script: String,
    /// Texts that its output must contain.
    pub says: Vec<String>,
}

/// What is expected of a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// It succeeds.
    Does,
    /// It succeeds sooner or later.
    Awaits,
    /// It fails, and changes nothing.
    Refuses,
    /// The script is the name of a page, which a browser compares with its JSON.
    Shows,
    /// There is no script: the machine loses power.
    IsOff,
    /// The machine boots again.
    IsOn,
    /// The machine is destroyed, and an empty one gets its name and address.
    IsNew,
    /// Pods on all machines reach each other.
    ChecksNetwork,
}

impl Scenario {
    /// Reads all scenarios, sorted by area and name.
    pub fn all() -> Result<Vec<Self>, Error> {
        files()?.iter().map(|path| Self::read(path)).collect()
    }

    /// Reads the scenario of this name.
    pub fn named(name: &str) -> Result<Self, Error> {
        let path = files()?.into_iter().find(|path| path.file_stem() == Some(name.as_ref()));
        Self::read(&path.ok_or_else(|| Error::UnexpectedWord { word: name.into() })?)
    }

    /// Whether a word of the command line names this scenario or its area.
    pub fn is_named_by(&self, word: &str) -> bool {
        word == self.name || word.trim_end_matches('/') == self.area
    }

    /// The name of its cluster for `kubewright dev`.
    pub fn cluster_name(&self) -> String {
        format!("test-{}", self.name)
    }

    fn read(path: &Path) -> Result<Self, Error> {
        let text = read(path)?.lines().map(with_shared_steps).collect::<Result<Vec<_>, _>>()?.join("\n");
        let area = path.parent().and_then(Path::file_name).unwrap_or_default().display().to_string();
        Ok(Self { area, ..Self::parse(&path.file_stem().unwrap_or_default().to_string_lossy(), &text)? })
    }

    fn parse(name: &str, text: &str) -> Result<Self, Error> {
        let malformed = |found| Error::Scenario { fact: format!("{name}.txt is a scenario"), found };
        let head: Vec<&str> = text.lines().take_while(|line| !line.starts_with("= ")).collect();
        let needs = toml::from_str(&head.join("\n")).map_err(|error| malformed(error.to_string()))?;
        let mut claims = Vec::new();
        let mut guide = GuideBlocks::default();
        for (number, line) in (1..).zip(text.lines()).skip(head.len()) {
            if let Some(page) = line.strip_prefix("@ ") {
                guide.require_end().map_err(malformed)?;
                guide = GuideBlocks::parse(&read(&in_tree(page))?);
            } else {
                let step = guide.insert_into(line.trim()).map_err(malformed)?;
                add(&mut claims, number, &step).ok_or_else(|| malformed(format!("line {number}: {line}")))?;
            }
        }
        guide.require_end().map_err(malformed)?;
        if claims.is_empty() || claims.iter().any(|claim| claim.steps.is_empty()) {
            return Err(malformed("no claim, or a claim without steps".into()));
        }
        Ok(Self { name: name.into(), area: String::new(), needs, claims })
    }
}

/// The files of all areas, sorted.
fn files() -> Result<Vec<PathBuf>, Error> {
    let mut files = Vec::new();
    for area in entries(Path::new(DIRECTORY))?.iter().filter(|it| it.is_dir() && !it.ends_with("shared")) {
        files.extend(entries(area)?);
    }
    files.retain(|path| path.extension() == Some("txt".as_ref()));
    files.sort();
    Ok(files)
}

fn entries(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    let entries = directory.read_dir().map_err(|source| Error::File { path: directory.into(), source })?;
    Ok(entries.flatten().map(|entry| entry.path()).collect())
}

/// Replaces a line `+ NAME` by the text of `shared/NAME.txt`.
fn with_shared_steps(line: &str) -> Result<String, Error> {
    let Some(name) = line.strip_prefix("+ ") else { return Ok(line.into()) };
    read(&Path::new(DIRECTORY).join("shared").join(name).with_extension("txt"))
}

/// Returns `None` if the line is malformed.
fn add(claims: &mut Vec<Claim>, line: usize, text: &str) -> Option<()> {
    match text.split_once(' ').unwrap_or((text, "")) {
        ("" | "#", _) => {}
        ("=", text) if claims.iter().any(|claim| claim.text == text) => return None,
        ("=", text) => claims.push(Claim { text: text.into(), steps: Vec::new() }),
        (">", text) => {
            let steps =
                claims.last_mut()?.steps.chunk_by_mut(|one, next| one.line == next.line).next_back()?;
            steps.iter_mut().for_each(|step| step.says.push(text.into()));
        }
        (machines, rest) => {
            let (verb, script) = match rest.trim_start().split_once(' ')? {
                ("does", script) => (Verb::Does, script),
                ("awaits", script) => (Verb::Awaits, script),
                ("refuses", script) => (Verb::Refuses, script),
                ("shows", name) => (Verb::Shows, name),
                ("is", "off") => (Verb::IsOff, rest),
                ("is", "on") => (Verb::IsOn, rest),
                ("is", "new") => (Verb::IsNew, rest),
                ("checks", "network") => (Verb::ChecksNetwork, rest),
                _ => return None,
            };
            let step = |machine: &str| Step {
                line,
                machine: machine.into(),
                verb,
                script: script.trim().into(),
                says: Vec::new(),
            };
            claims.last_mut()?.steps.extend(machines.split(',').map(step));
        }
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_has_steps_and_a_text_of_its_own() {
        for text in ["", "= A", "= A\ncp1 does a\n= A\ncp1 does b"] {
            assert!(Scenario::parse("name", text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_word_names_one_scenario_or_one_area_and_fits_a_cluster() {
        let scenarios = Scenario::all().unwrap();
        for scenario in &scenarios {
            let named = scenarios.iter().filter(|it| it.is_named_by(&scenario.name));
            assert_eq!(named.count(), 1, "{}", scenario.name);
            scenario.cluster_name().parse::<dev::machine::ClusterName>().unwrap();
        }
    }

    #[test]
    fn a_text_is_expected_of_each_machine_of_its_line() {
        let scenario = Scenario::parse("name", "= A\ncp1 does a\ncp1,w1 does b\n> c").unwrap();
        assert_eq!(Vec::from_iter(scenario.claims[0].steps.iter().map(|it| it.says.len())), [0, 1, 1]);
    }

    #[test]
    fn every_planned_operation_is_tried_while_a_member_is_down() {
        let scenarios = Scenario::all().unwrap();
        let claims: Vec<_> =
            scenarios.iter().filter(|it| it.name.starts_with("quorum")).flat_map(|it| &it.claims).collect();
        let page = include_str!("../../../../docs/reference/operations.md");
        let planned: Vec<_> = page.lines().filter(|row| row.ends_with("| under the lock |")).collect();
        assert!(!planned.is_empty());
        for command in planned.iter().map(|row| row.split('|').nth(1).unwrap().trim()) {
            assert!(claims.iter().any(|claim| claim.text.contains(command)), "{command}");
        }
    }
}
