//! The cases of the campaign, as `faults.toml` lists them.

use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::error::Error;

/// The files are read when the campaign runs, so a changed fault needs no build.
const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/commands/diagnoses");
/// The machine on which most faults are made.
pub const CONTROL_PLANE: &str = "cp1";

/// The contents of `faults.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CaseFile {
    fault: Vec<Fault>,
    pair: Vec<Pair>,
    healthy: Vec<Healthy>,
}

/// A fault, which the head of `faults.toml` explains.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    pub name: String,
    pub code: String,
    #[serde(default)]
    pub shows: String,
    #[serde(default = "control_plane")]
    pub on: String,
    pub inject: String,
    pub person: Option<String>,
    pub after: Option<String>,
    #[serde(default)]
    pub changes_cluster: bool,
    #[serde(default)]
    pub needs_flannel: bool,
}

#[derive(Deserialize)]
struct Pair {
    faults: [String; 2],
}

/// A cluster in which `doctor` must find no error.
#[derive(Deserialize)]
pub struct Healthy {
    pub name: String,
    /// The flags for `dev up`.
    pub flags: String,
}

/// A test case.
pub enum Case {
    /// The faults are made in this order, because the API server may be gone after the last.
    Faults(Vec<Fault>),
    Healthy(Healthy),
}

fn control_plane() -> String {
    CONTROL_PLANE.into()
}

/// The path of one of the campaign's files.
pub fn path(name: &str) -> PathBuf {
    Path::new(DIRECTORY).join(name)
}

/// The text of one of the campaign's files.
pub fn text(name: &str) -> Result<String, Error> {
    fs::read_to_string(path(name)).map_err(|source| Error::File { path: path(name), source })
}

/// All cases: single faults, then pairs, then healthy clusters.
pub fn load() -> Result<Vec<Case>, Error> {
    let wrong = |found: String| Error::Scenario { fact: "faults.toml lists faults".into(), found };
    let CaseFile { fault, pair, healthy } =
        toml::from_str(&text("faults.toml")?).map_err(|e| wrong(e.to_string()))?;
    let find = |name: &String| {
        fault
            .iter()
            .find(|fault| fault.name == *name)
            .cloned()
            .ok_or_else(|| wrong(format!("no fault is called {name:?}")))
    };
    let mut cases: Vec<Case> = fault.iter().map(|fault| Case::Faults(vec![fault.clone()])).collect();
    for Pair { faults } in &pair {
        cases.push(Case::Faults(faults.iter().map(find).collect::<Result<_, _>>()?));
    }
    cases.extend(healthy.into_iter().map(Case::Healthy));
    Ok(cases)
}

impl Case {
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Faults(faults) if faults.len() == 1 => "single",
            Self::Faults(_) => "pair",
            Self::Healthy(_) => "healthy",
        }
    }

    pub fn name(&self) -> String {
        match self {
            Self::Faults(faults) => Vec::from_iter(faults.iter().map(|fault| fault.name.as_str())).join("; "),
            Self::Healthy(healthy) => healthy.name.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    /// Lower this number whenever a test begins to follow the advice of a code. Never raise it: write the test.
    const UNTESTED: usize = 48;

    #[derive(Deserialize)]
    struct Coverage {
        without_advice: BTreeSet<String>,
        untested: BTreeSet<String>,
        elsewhere: BTreeMap<String, PathBuf>,
    }

    #[test]
    fn no_name_is_given_twice() {
        let cases = load().unwrap();
        assert_eq!(cases.iter().map(Case::name).collect::<BTreeSet<_>>().len(), cases.len());
    }

    #[test]
    fn advice_that_no_test_runs_is_listed_and_the_list_only_shrinks() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let mut codes = BTreeSet::new();
        for entry in fs::read_dir(root.join("crates/lifecycle/src/doctor/rules")).unwrap() {
            let source = fs::read_to_string(entry.unwrap().path()).unwrap();
            codes.extend(
                source.split("Code(\"").skip(1).map(|rest| rest.split('"').next().unwrap().to_owned()),
            );
        }
        let Coverage { without_advice, untested, elsewhere } =
            toml::from_str(&text("advice.toml").unwrap()).unwrap();
        let CaseFile { fault, .. } = toml::from_str(&text("faults.toml").unwrap()).unwrap();
        assert!(elsewhere.values().all(|test| root.join(test).exists()), "{elsewhere:?}");
        for code in fault.iter().map(|fault| &fault.code).chain(elsewhere.keys()).chain(&without_advice) {
            codes.remove(code);
        }
        assert_eq!(codes, untested);
        assert_eq!(untested.len(), UNTESTED);
    }
}
